import type { ChannelDetails, ConsumerRow, HolderRow } from './clients.ts';
import type { Lengths, Rated, Sampled, Table } from './common.ts';
import type { Declared } from './topology.ts';

/** The numbers that docs/reference/queue-metrics.md explains. They are missing while the queue has no leader. */
export type QueueNumbers = {
  readonly messages_ready?: number;
  readonly messages_behind?: number;
  readonly messages_without_release?: number;
  readonly messages_unacknowledged?: number;
  readonly messages_runnable?: number;
  readonly messages_resting?: number;
  readonly messages_dlx?: number;
  readonly message_bytes?: number;
  readonly message_bytes_unacknowledged?: number;
  readonly message_bytes_resting?: number;
  readonly groups?: number;
  readonly consumers?: number;
  readonly consumers_on_trial?: number;
  readonly consumer_capacity?: number;
  readonly rate_limit?: number;
  readonly resting_until?: string;
  readonly paused_since?: string;
  readonly rate_limited_until?: string;
  readonly circuit_open_since?: string;
  readonly waiting_since?: string;
  readonly idle_since?: string;
  readonly states_since?: string;
  readonly ids_since?: string;
};

export type HistoryNumbers = {
  readonly messages?: number;
  readonly bytes?: number;
  readonly memory?: number;
  readonly since?: string;
};

type Flow = 'publish' | 'deliver' | 'get' | 'redeliver' | 'ack';

type Ending = 'expired' | 'maxlen' | 'rejected' | 'delivery_limit' | 'purged' | 'cancelled' | 'moved' | 'truncated';

type OtherTotal = 'dead_lettered' | 'dropped' | 'cycled' | 'deduplicated' | 'refused' | 'timed' | 'worked_ms';

// The generator of the schemas misreads a `Record` whose keys are a union of named unions.
export type QueueTotals = Readonly<Partial<Record<Flow, number> & Record<Ending, number> & Record<OtherTotal, number>>>;

export type QueueStats = QueueTotals &
  Partial<Rated<Flow> & Rated<'deliver_get'>> & {
    readonly timed_details?: Sampled;
    readonly worked_ms_details?: Sampled;
  };

export type QueueSums = Lengths & { readonly message_stats: QueueStats };

export type QueueRow = Declared &
  QueueNumbers &
  Partial<QueueSums> & {
    readonly state: string;
    readonly exclusive: boolean;
    readonly exclusive_owner?: string;
    readonly shard?: number;
    readonly node?: string;
    readonly leader?: string;
    /** The nodes with replicas. Missing for a queue in the memory of one node. */
    readonly members?: readonly string[];
    readonly online?: readonly string[];
    readonly operator_policy: string | null;
    readonly effective_policy_definition?: Table;
    readonly messages_ram?: number;
    readonly messages_persistent?: number;
    readonly message_bytes_ready?: number;
    readonly message_bytes_ram?: number;
    readonly message_bytes_persistent?: number;
    readonly consumer_utilisation?: number;
    readonly memory?: number;
    readonly history?: HistoryNumbers;
    /** Whether the queue contains dead letters of other queues. Only if the query names this field. */
    readonly has_dead_letters?: boolean;
  };

export type QueueConsumer = ConsumerRow & {
  /** The consumer holds a message that was lost with earlier consumers, and gets no other before it has acknowledged this one. */
  readonly holds_suspect?: boolean;
};

/** The dead-letter queue of a job queue, and its length. Empty if there is none. */
export type FailedJobs = { readonly queue?: string; readonly messages?: number };

export type QueueDetails = QueueRow & {
  /** Only for a job queue, and if the query names this field. */
  readonly failed_jobs?: FailedJobs;
  readonly consumer_details: readonly QueueConsumer[];
  /** Clients that hold messages without a consumer, because they used `basic.get`. */
  readonly getter_details: readonly HolderRow[];
  readonly deliveries: readonly {
    readonly channel_details: ChannelDetails;
    readonly stats: Rated<'deliver_get' | 'deliver' | 'deliver_no_ack' | 'ack'>;
  }[];
  readonly incoming: readonly unknown[];
  readonly head_message_timestamp: number | null;
  readonly exclusive_consumer_tag: string | null;
  readonly single_active_consumer_tag: string | null;
  /** Only for queues with `x-parts`. */
  readonly parts?: readonly PartitionRow[];
};

export type PartitionRow = Pick<
  QueueRow,
  'shard' | 'node' | 'state' | 'messages' | 'messages_ready' | 'messages_unacknowledged' | 'message_bytes'
>;

export type Replica = {
  readonly 'Node Name': string;
  readonly 'Raft State': string;
  readonly Membership: string;
  readonly 'Commit Index'?: number;
  readonly Term?: number;
};

type OfConsumer = { readonly consumer_tag?: string; readonly connection_name?: string; readonly client_name?: string };

/** A reason why messages wait, or why a consumer gets none. */
export type Explained = OfConsumer & {
  readonly of: 'messages' | 'consumer';
  readonly reason: string;
  readonly text: string;
  readonly messages?: number;
};

export type GroupRow = OfConsumer & {
  readonly name: string;
  readonly messages: number;
  readonly out: number;
  readonly first: 'held' | 'resting' | 'paced' | 'ready';
  readonly held_ms?: number;
  readonly waits_ms?: number;
  readonly ready_ms?: number;
  readonly connection?: string;
};

export type LeaseRow = {
  readonly lease: number;
  readonly worker: string;
  readonly messages: number;
  /** The ids of the first messages. */
  readonly job_ids: readonly string[];
  readonly released: boolean;
  /** The time until the messages return to the queue, unless the lease is renewed. */
  readonly left_ms: number;
  /** The number of all leases. If it is above the number of rows, the list is cut. */
  readonly total: number;
};

export type ReleaseRow = {
  readonly release: string;
  readonly workers: number;
  readonly waiting: number;
  /** In queues with `x-release-start`. */
  readonly share?: number;
  readonly done?: number;
  readonly failed?: number;
};

export type StoredOffset = { readonly name: string; readonly offset: number };

/** The things that the deletion of queues affects. */
export type Usage = {
  readonly messages: number;
  readonly messages_ready: number;
  readonly messages_resting: number;
  readonly consumers: number;
  /** Queues whose leader does not answer. */
  readonly uncounted_queues: number;
  /** Some of the queues that send dead letters to these queues. */
  readonly dead_letter_sources: readonly string[];
  readonly dead_letter_source_count: number;
};

export type QueueNumber = {
  /** The field in the row of a queue, such as `message_stats.expired`. */
  readonly field: string;
  readonly unit: 'messages' | 'bytes' | 'time' | 'duration' | 'consumers' | 'groups' | 'share';
  readonly meaning: string;
  /** Null: another part of the queue's page shows it. */
  readonly panel: string | null;
  readonly title: string | null;
};
