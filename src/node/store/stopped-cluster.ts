import { askAllLocations, type Received } from '../../admin/collect/ask-leader.ts';
import { backupResponses } from '../../admin/collect/leader-responses.ts';
import { MessageReader } from '../../admin/collect/message-reader.ts';
import { exportDefinitions } from '../../admin/definitions/export.ts';
import { BackupReader } from '../../admin/messages/stored-messages.ts';
import type { AskLeader } from '../../broker/operators/leader-queries.ts';
import { locationsOf, type QueueHome, type QueueRecord } from '../../broker/records/topology-records.ts';
import type { TopologyView } from '../../broker/topology/topology.ts';
import { copyIdOf } from '../../cluster/metadata/formation.ts';
import { inspectSurvivor, type Survivor } from '../../cluster/recovery/sole-survivor.ts';
import { emptyShard, openStoppedShard, type StoppedShard } from '../../cluster/recovery/stopped-shard.ts';
import { inspectStandby } from '../../cluster/standby/promotion.ts';
import type { Clock } from '../../lib/clock.ts';
import type { GroupId } from '../../lib/ids.ts';
import type { Logger } from '../../lib/logger.ts';
import { failed, succeeded } from '../../lib/result.ts';
import type { NodeStore } from '../../replication/replica/node-store.ts';
import { VERSION } from '../config/version.ts';
import { workOnDisk } from './recover.ts';

/**
 * The cluster as the data directory of a stopped node has it, for a backup. The machines are those that a promotion or a recovery would
 * continue with, but they exist only in memory, and get no further entry. They serve the queries of a backup instead of the leaders.
 */

/** The backup reports damage itself. */
const SILENT: Logger = { info: () => {}, warn: () => {}, error: () => {} };
const MODE = { isForReal: false, asCopy: true, mendsTables: true };

/** Reads the directory for `work`, as it was at the last recovery point until `untilMs`. No file of the directory changes. */
export const readStoppedCluster = <Report extends object>(
  { dataDir, untilMs }: { readonly dataDir: string; readonly untilMs: number | undefined },
  work: (cluster: StoppedCluster) => Promise<Report>,
) =>
  workOnDisk<Report>({ dataDir }, MODE, SILENT, async (store, clock) => {
    const standby = await inspectStandby(store, untilMs);
    if (!standby.ok && untilMs !== undefined) return failed(`--at needs a recovery point, but ${standby.error}`);
    if (standby.ok && untilMs !== undefined && untilMs > Math.max(standby.value.lastMs, clock.wallMs()))
      return failed(`--at is ${new Date(untilMs).toISOString()}, which is in the future; name the date, too`);
    const survivor = standby.ok ? succeeded(standby.value.survivor) : await inspectSurvivor(store);
    if (!survivor.ok) return survivor;
    const atMs = standby.ok ? standby.value.moment.atMs : undefined;
    return succeeded(
      await work(new StoppedCluster(survivor.value, await openShards(survivor.value, store), atMs, clock)),
    );
  });

async function openShards({ whole, recovered }: Survivor, store: NodeStore): Promise<Map<GroupId, StoppedShard>> {
  const shards = new Map<GroupId, StoppedShard>();
  for (const group of whole) {
    const shard = await openStoppedShard(recovered.get(group)!, store);
    if (shard !== undefined) shards.set(group, shard);
  }
  return shards;
}

export class StoppedCluster {
  /** The time of the standby's recovery point. Undefined: each shard ends with its own last entry. */
  readonly atMs: number | undefined;
  readonly topology: TopologyView;
  readonly stored: BackupReader;
  readonly #survivor: Survivor;
  readonly #shards: ReadonlyMap<GroupId, StoppedShard>;
  readonly #empty = emptyShard();

  constructor(survivor: Survivor, shards: ReadonlyMap<GroupId, StoppedShard>, atMs: number | undefined, clock: Clock) {
    const { metadata } = survivor;
    this.#survivor = survivor;
    this.#shards = shards;
    this.atMs = atMs;
    this.topology = metadata.topology;
    const topology = () => this.topology;
    const responses = backupResponses<StoppedShard>(new MessageReader(topology, clock), () => 0);
    const jobStates = async (shard: StoppedShard, request: Received<'job-states'>) => {
      const page = await responses['job-states'](shard, request);
      // A page ends at a result that cannot be read, because a leader would find a newer one in its place.
      return page.next === request.from ? { ...page, next: request.from + 1 } : page;
    };
    const all = { ...responses, 'job-states': jobStates };
    const askOne = async (name: keyof typeof all, { id, home, isPart }: Parameters<AskLeader>[1], request: object) =>
      all[name](this.#shardOf(home), { ...request, queue: id, isPart } as never);
    const queries = {
      ask: askAllLocations(topology, askOne as AskLeader),
      shards: () => [...shards.keys()],
      homes: () => [...shards.keys()].map(group => ({ kind: 'shard', group }) as const),
    };
    this.stored = new BackupReader({ queries, gateway: metadata, clock });
  }

  /** The id in backups. That of a copy is its own, so that its backup replaces none of the original. */
  get clusterId(): string {
    const { metadata, formation } = this.#survivor;
    return copyIdOf(formation) ?? metadata.clusterId ?? formation.clusterId;
  }

  definitions(): Iterable<string> {
    const { access, topology, parameters } = this.#survivor.metadata;
    return exportDefinitions({ access, topology, parameters, clusterName: '', version: VERSION }, undefined);
  }

  async queueRows() {
    return ({ id, home }: QueueRecord) => ({ counts: this.#shardOf(home).machine.queueCounts(id) });
  }

  /** The share of a queue's messages that the directory has. Queues that are not durable were only in the memory of a node. */
  shareOf(queue: QueueRecord): 'all' | 'some' | 'none' | 'volatile' {
    if (queue.home.kind === 'volatile') return 'volatile';
    const areThere = locationsOf(queue).map(({ home }) => this.#shardOf(home) !== this.#empty);
    if (!areThere.includes(false)) return 'all';
    return areThere.includes(true) ? 'some' : 'none';
  }

  /** The gaps of the backup, apart from whole queues. The number of lost bodies is complete when all messages are read. */
  get damage() {
    const { metadata, doubtful, formation } = this.#survivor;
    const shards = [...this.#shards.values()];
    return {
      absentShards: metadata.shards.count - shards.length,
      doubtfulLogs: this.atMs === undefined ? doubtful.length : 0,
      lostEntries: shards.reduce((sum, { lostEntries }) => sum + lostEntries, 0),
      lostBodies: shards.flatMap(({ lostBodies }) => [...lostBodies.values()]).reduce((sum, count) => sum + count, 0),
      wasCatchingUp: formation.isStandby === true && this.atMs === undefined,
    };
  }

  #shardOf(home: QueueHome): StoppedShard {
    return (home.kind === 'shard' ? this.#shards.get(home.group) : undefined) ?? this.#empty;
  }
}
