import type { ClusterState } from '../../broker/operators/cluster-state.ts';
import type { IdForecast } from '../../broker/operators/id-forecast.ts';
import type { AskLeader } from '../../broker/operators/leader-queries.ts';
import type { LinkRow } from '../../broker/operators/link-row.ts';
import type { MemberRow } from '../../broker/operators/member-row.ts';
import type { QueueNumbers, QueueStatistics } from '../../broker/operators/queue-statistics.ts';
import type { SampleRange, Samples } from '../../broker/operators/samples.ts';
import type { ScheduleRow } from '../../broker/operators/schedule-row.ts';
import type { SharedLimitUse } from '../../broker/operators/shared-limit-use.ts';
import type { ShovelRow } from '../../broker/operators/shovel-row.ts';
import type { TaskRow } from '../../broker/operators/task-row.ts';
import type { ConnectionOwner, NodeStart, QueueHome, QueueRecord } from '../../broker/records/topology-records.ts';
import type { WorkerName } from '../../broker/session/consuming/suspended-workers.ts';
import type { ClientList, ClientRows, QueueClient } from '../../broker/session/listing/client-listing.ts';
import type { ExchangeTraffic } from '../../broker/topology/exchange.ts';
import type { AttemptCounts } from '../../http-api/queues.ts';
import type { ConsumerId, GroupId, NodeId, QueueId } from '../../lib/ids.ts';
import type { ReleaseCounts } from '../../queue/rules/waiting/needed-releases.ts';
import type { DelayedCursor, DelayedPage } from './delayed-messages.ts';

export interface QueueRow {
  readonly record: QueueRecord;
  /** Undefined while no node answers for the queue. */
  readonly counts: QueueStatistics | undefined;
  readonly leader: string | undefined;
}

/** A queue, or a partition of a queue with `x-parts`, that this node leads. */
export interface LedQueue {
  readonly record: QueueRecord;
  readonly numbers: QueueNumbers;
  /** The releases of the workers. Undefined: the queue has no `x-release-start`. */
  readonly releases?: readonly ReleaseCounts[] | undefined;
}

/** A lease in a queue that this node leads. */
export interface LedLease {
  readonly vhost: string;
  readonly queue: string;
  readonly worker: string;
  readonly messages: number;
  /** The longest time for which one of its jobs has made no progress. */
  readonly silentMs: number;
  /** Whether the queue has messages in other shards, too. */
  readonly isOfPartition: boolean;
}

export interface ClientPage<List extends ClientList> {
  readonly rows: readonly ClientRows[List][];
  readonly silentNode: string | undefined;
}

/** The messages of an exchange on all nodes. */
export interface ExchangeNumbers extends ExchangeTraffic {
  /** Routing keys of the latest messages that reached no queue. */
  readonly lostKeys: readonly string[];
}

/** Data of all nodes, and of the queues that this node leads. */
export interface ClusterLists {
  nodeName(node: NodeId): string | undefined;
  clients<List extends ClientList>(list: List): AsyncIterable<ClientPage<List>>;
  /** Returns the queues, and the partitions of queues, that this node leads. */
  ledQueues(): Iterable<LedQueue>;
  ledQueueCount(): number;
  /** Returns those in which messages wait, each with the time since which its oldest message has been due. */
  ledWaitingQueues(): Iterable<readonly [QueueId, sinceMs: number]>;
  ledLeases(): readonly LedLease[];
  queueStatistics(queues: readonly QueueId[]): Promise<ReadonlyMap<QueueId, QueueStatistics>>;
  /** Returns the numbers of each partition of a queue with `x-parts`; undefined for partitions without an answer. */
  statisticsOfPartitions(queue: QueueRecord): Promise<readonly (QueueStatistics | undefined)[]>;
  queueSamples(queues: readonly QueueId[], range: SampleRange): Promise<ReadonlyMap<QueueId, Samples>>;
  /** Returns each queue's attempt counts for the 24 hours up to `nowMs`. A queue is missing if it had no attempts or did not answer. */
  queueAttempts(queues: readonly QueueId[], nowMs: number): Promise<ReadonlyMap<QueueId, AttemptCounts>>;
  /** Returns what clients of all nodes have published to these exchanges. Exchanges without traffic are missing. */
  exchangeTraffic(exchanges: readonly number[]): Promise<ReadonlyMap<number, ExchangeNumbers>>;
  /** Returns the active consumer of each queue with a single active consumer. */
  singleActive(
    queues: readonly QueueId[],
  ): Promise<ReadonlyMap<QueueId, NodeStart & { readonly consumer: ConsumerId }>>;
  /** Returns consumers with a suspect message, which was lost with other consumers before. They receive no more until they settle it. */
  suspectHolders(queue: QueueId): Promise<readonly (NodeStart & { readonly consumer: ConsumerId })[]>;
  /** Returns the consumers of these queues, or partitions of a queue, by the nodes that answer. */
  clientsOf(queues: readonly QueueId[]): Promise<ReadonlyMap<NodeId, readonly QueueClient[]>>;
  /** Returns the releases of the workers of a queue, and those that its messages need. */
  workerReleases(queue: QueueId): Promise<readonly ReleaseCounts[]>;
  /** Gives clients with this name no messages for a time after they have connected again; 0 ends it. */
  suspendWorker(name: WorkerName, forMs: number): Promise<void>;
  /** Returns what queues use of their shared limits. Empty while no node gives permits. */
  sharedLimitUses(): Promise<readonly SharedLimitUse[]>;
  /** Returns a forecast for each queue that remembers ids, the most urgent first, and the names of the nodes that gave none. */
  idForecasts(): Promise<{ readonly forecasts: readonly IdForecast[]; readonly silentNodes: readonly string[] }>;
  closeConnection(owner: ConnectionOwner, reason: string): Promise<'closed' | 'unknown' | 'unreachable'>;
}

/** The work of nodes. Requests between nodes contain these names, so tasks keep the old name `jobs`. */
export interface RunningRows {
  readonly shovels: ShovelRow;
  readonly federation: LinkRow;
  readonly schedules: ScheduleRow;
  readonly jobs: TaskRow;
}

/** All queries that operators and tasks ask the cluster. */
export interface ClusterQueries {
  readonly ask: AskLeader;
  readonly lists: ClusterLists;
  /** Returns a page of the messages that an exchange delays. */
  readonly delayed: (exchange: number, from: DelayedCursor | undefined) => Promise<DelayedPage>;
  readonly shards: () => readonly GroupId[];
  /** Changes when numbers such as log indexes may be used again: with each promotion of a standby, and each recovery (R35, R37). */
  readonly lineage: () => string;
  /** Returns all shards, and the homes of the queues in the memory of each running node. */
  readonly homes: () => readonly QueueHome[];
  /** Returns the work of one kind on all nodes that answer. */
  readonly running: <Kind extends keyof RunningRows>(
    kind: Kind,
  ) => Promise<readonly (RunningRows[Kind] & { readonly node: NodeId })[]>;
  readonly state: (range?: SampleRange) => Promise<ClusterState>;
  readonly members: () => Promise<readonly MemberRow[]>;
}
