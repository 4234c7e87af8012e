import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { ClusterPast } from '../admin/collect/cluster-past.ts';
import { clusterQueries } from '../admin/collect/cluster-queries.ts';
import { StatusCollector } from '../admin/collect/cluster-status.ts';
import { EndedLogins } from '../admin/collect/ended-logins.ts';
import { FailingJobs } from '../admin/collect/failing-jobs.ts';
import { Holders } from '../admin/collect/holders.ts';
import type { OwnWork } from '../admin/collect/running-lists.ts';
import { newStallWatch, type StallWatch } from '../admin/collect/stall-watch.ts';
import type { Management } from '../admin/management.ts';
import type { NodeFacts } from '../broker/operators/node-facts.ts';
import type { SampleRange, Samples } from '../broker/operators/samples.ts';
import type { BrokerService } from '../broker/service/broker-service.ts';
import { ClusterNode, type ClusterNodeListener } from '../cluster/cluster-node.ts';
import { StopTurns } from '../cluster/membership/stop-turns.ts';
import type { Formation } from '../cluster/metadata/formation.ts';
import { NamedClients } from '../cluster/named-clients.ts';
import type { Clock } from '../lib/clock.ts';
import { inTurn } from '../lib/loop-turn.ts';
import type { Random } from '../lib/random.ts';
import { DiskSpillFile } from '../storage/files/spill-file.ts';
import { accessProblems } from './access-problems.ts';
import { clusterOptions } from './cluster-options.ts';
import type { Config } from './config/config.ts';
import { cpuMs, LoopLoad } from './health/loop-load.ts';
import type { MemoryAlarm } from './health/memory-alarm.ts';
import type { RootLogger } from './log/logging.ts';
import type { NodeResources } from './resources.ts';

/** This node as a member of its cluster, with the data for operators and other nodes. */
export interface Membership {
  readonly cluster: ClusterNode;
  readonly queries: ReturnType<typeof clusterQueries>;
  readonly endedLogins: EndedLogins;
  readonly namedClients: NamedClients;
  readonly past: ClusterPast;
  readonly stalls: StallWatch;
  readonly stopTurns: StopTurns;
}

export interface MembershipDependencies {
  readonly clock: Clock;
  readonly logger: RootLogger;
  readonly random: Random;
  readonly memory: MemoryAlarm;
  readonly listener: ClusterNodeListener;
  /** Undefined while the node has no place in the cluster. */
  readonly service: () => BrokerService | undefined;
  readonly management: () => Management | undefined;
  readonly facts: () => NodeFacts;
  readonly samples: (range: SampleRange) => Samples;
  readonly work: OwnWork;
}

export function createMembership(
  config: Config,
  formation: Formation,
  { identity, pulse, store, newestEntryMs, tracing }: NodeResources,
  deps: MembershipDependencies,
): Membership {
  const { clock, listener, logger, memory, random, service } = deps;
  const self = formation.members.find(({ directoryId }) => directoryId === store.directoryId)!;
  const loop = new LoopLoad(() => clock.monotonicMs());
  const cluster = new ClusterNode({ ...clusterOptions(config), tracer: tracing?.tracer }, formation, self.id, {
    store,
    newestEntryMs,
    memory,
    problems: () => accessProblems(config, identity),
    loop,
    cpuMs,
    clock: pulse,
    random,
    logger: logger.child({ component: 'cluster' }),
    defer: callback => setImmediate(callback),
    inTurn,
    newToken: () => randomBytes(16).toString('hex'),
    newSpillFile: () => new DiskSpillFile(join(config.dataDir, `spill-${randomBytes(4).toString('hex')}`)),
    listener,
  });
  const holders = new Holders(cluster, service);
  const status: StatusCollector = new StatusCollector(cluster, {
    holders,
    pid: process.pid,
    clusterName: config.clusterName,
    connections: () => service()?.connectionCount ?? 0,
    facts: deps.facts,
    samples: deps.samples,
    clients: service,
    shovels: deps.work.shovels,
    stalled: () => stalls.stalled,
    repeatedJobs: () => jobs.repeated,
    isShortOfTime: () => loop.isHigh,
    wallMs: () => clock.wallMs(),
    monotonicMs: () => clock.monotonicMs(),
    nextTurn,
  });
  const queries = clusterQueries(cluster, { clients: service, clock, holders, nextTurn, status, work: deps.work });
  const jobs = new FailingJobs(cluster, { queries, nextTurn });
  const stalls = newStallWatch(cluster, jobs, { queries, management: deps.management, clock, logger, nextTurn });
  return {
    cluster,
    queries,
    stalls,
    endedLogins: new EndedLogins(cluster, clock),
    namedClients: new NamedClients(cluster, {
      displace: async client => service()?.displace(client),
      nextTurn,
    }),
    past: new ClusterPast(cluster, status, pulse),
    stopTurns: new StopTurns({
      self: self.id,
      calls: cluster.calls,
      members: () => cluster.replicas.metadata.machine.members.list(),
      versionOf: node => cluster.peers.link(node)?.peer.newestVersion,
      clock,
    }),
  };
}

export const nextTurn = (): Promise<void> => new Promise(resolve => setImmediate(resolve));
