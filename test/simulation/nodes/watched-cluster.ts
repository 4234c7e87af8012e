import { clusterQueries } from '../../../src/admin/collect/cluster-queries.ts';
import { StatusCollector } from '../../../src/admin/collect/cluster-status.ts';
import { FailingJobs } from '../../../src/admin/collect/failing-jobs.ts';
import { Holders } from '../../../src/admin/collect/holders.ts';
import { newStallWatch } from '../../../src/admin/collect/stall-watch.ts';
import { Management, type ManagementDependencies } from '../../../src/admin/management.ts';
import type { RunningRows } from '../../../src/admin/rows/cluster-queries.ts';
import type { NodeFacts } from '../../../src/broker/operators/node-facts.ts';
import { STALLED } from '../../../src/broker/operators/problem.ts';
import { newScheduleController } from '../../../src/services/schedules/schedule-controller.ts';
import { newShovelController } from '../../../src/services/shovel-controller.ts';
import { newTaskController } from '../../../src/services/task-controller.ts';
import { noAudit } from '../../harness/broker/audit.ts';
import { NO_REMOTE_QUEUES } from '../../harness/broker/remote-queues.ts';
import type { ShellCluster } from './shell-cluster.ts';
import type { ShellNode } from './shell-node.ts';

const SILENT = { info: () => {}, warn: () => {}, error: () => {} };

type Rows = { readonly [Kind in keyof RunningRows]: RunningRows[Kind][] };

const NO_ROWS: Rows = { shovels: [], federation: [], schedules: [], jobs: [] };

/** Simulated nodes with their services and `warren status`, as `node.ts` and `membership.ts` connect them. */
export class WatchedCluster {
  readonly nodes: readonly ReturnType<typeof equip>[];
  /** Work that the last node reports besides its own: the simulator has no databases, other brokers or earlier releases. */
  readonly reported: Rows = { shovels: [], federation: [], schedules: [], jobs: [] };
  /** The lines that the watches have logged. */
  readonly logged: string[] = [];
  readonly #shell: ShellCluster;

  constructor(shell: ShellCluster) {
    this.#shell = shell;
    this.nodes = shell.names.map((name, i) =>
      equip(shell, shell.node(name), i === shell.names.length - 1 ? this.reported : NO_ROWS, this.logged),
    );
  }

  get management(): Management {
    return this.nodes[0]!.management;
  }

  /** The texts of the problems that the nodes find, without their times. */
  async problems(kind?: string): Promise<string[]> {
    const { problems } = await this.#shell.world.answer('the status', this.nodes[0]!.status.collect());
    const found = problems.filter(problem => kind === undefined || problem.kind === kind);
    return found.map(({ text }) => text.replace(/ since [\dT:-]+Z/, '')).sort();
  }

  stalled(): Promise<string[]> {
    return this.problems(STALLED);
  }
}

/** Gives a node its services and its management. A node that is started again needs new ones. */
export function equip({ world }: ShellCluster, node: ShellNode, reported = NO_ROWS, logged: string[] = []) {
  const { broker, clock, life } = node;
  const cluster = node.cluster!;
  const nextTurn = () => new Promise<void>(resolve => world.schedule(0, resolve, life));
  const kept = {
    broker,
    clock,
    gateway: () => (node.isReady ? cluster.nodeSession : undefined),
    others: () => cluster.peers.nodes(),
  };
  const schedules = newScheduleController({ ...kept, wallMs: () => cluster.members.wallMs(), nextTurn });
  const tasks = newTaskController({
    ...kept,
    isSuspended: () => cluster.standbys.clients.areSuspended,
    ask: (...query) => queries.ask(...query),
  });
  const shovels = newShovelController({
    ...kept,
    logger: SILENT,
    level: async () => undefined,
    messageBytesMax: 1024 * 1024,
    followers: () => cluster.standbys.answers,
    recoveries: () => [],
    pushHosts: ['127.0.0.1'],
  });
  const work = {
    shovels: () => [...shovels.works().map(({ row }) => row), ...reported.shovels],
    federation: () => reported.federation,
    schedules: () => [...schedules.works().flatMap(({ rows }) => rows), ...reported.schedules],
    jobs: () => [...tasks.works().map(({ row }) => row), ...reported.jobs],
  };
  const clients = () => broker.service;
  const holders = new Holders(cluster, clients);
  const status: StatusCollector = new StatusCollector(cluster, {
    holders,
    clients,
    nextTurn,
    pid: 1,
    clusterName: 'shell',
    connections: () => 0,
    facts: () => ({}) as NodeFacts,
    samples: () => ({}) as never,
    shovels: work.shovels,
    stalled: () => stalls.stalled,
    repeatedJobs: () => jobs.repeated,
    isShortOfTime: () => false,
    wallMs: () => clock.wallMs(),
    monotonicMs: () => clock.monotonicMs(),
  });
  const queries = clusterQueries(cluster, { clients, clock, holders, nextTurn, status, work });
  let lastTask = 0;
  const used: Partial<ManagementDependencies> = {
    audit: noAudit(),
    gateway: cluster.nodeSession!,
    queries,
    clock,
    nextTurn,
    beforeEntries: process => cluster.host.wakeClient({ process }),
    agreedMs: () => cluster.members.wallMs(),
    webhookRefusal: () => undefined,
    tasks: { ordered: () => tasks.check(), newId: () => `task-${++lastTask}` },
    remoteQueues: NO_REMOTE_QUEUES,
    openSession: vhost => broker.service!.openOperatorSession(vhost),
  };
  const management = new Management(used as ManagementDependencies);
  const logger = { ...SILENT, error: (_: object, text: string) => void logged.push(text) };
  const jobs = new FailingJobs(cluster, { queries, nextTurn });
  const stalls = newStallWatch(cluster, jobs, { queries, nextTurn, clock, logger, management: () => management });
  stalls.start();
  return { cluster, queries, management, status, schedules, shovels, tasks };
}
