import type { ChannelDetails, ConsumerRow, HolderRow } from './clients.ts';
import type { Lengths, Rated, Sampled, Table } from './common.ts';
import type { Declared } from './topology.ts';

/** The statistics of a queue, which docs/reference/queue-metrics.md describes. They are absent while the queue has no leader. */
export type QueueNumbers = {
  readonly messages_ready?: number;
  /** The number of ready messages that wait for earlier messages of their message group. */
  readonly messages_behind?: number;
  /** The number of ready messages that need a version of the worker (`x-needs-release`) which no consumer has. */
  readonly messages_without_release?: number;
  readonly messages_unacknowledged?: number;
  /** The number of jobs that workers could be doing now, including the running ones. Use it for autoscaling. */
  readonly messages_runnable?: number;
  /** The number of delayed messages, which wait for a retry or for their delivery time. */
  readonly messages_resting?: number;
  /** The number of delayed messages that wait for a retry. `messages_resting` includes them. */
  readonly messages_retrying?: number;
  /** The delayed messages that have failed for good, and hold up their groups (`x-on-failure: hold`). */
  readonly messages_on_hold?: number;
  /** The number of the queue's dead letters that have not reached their target queues yet. */
  readonly messages_dlx?: number;
  readonly message_bytes?: number;
  readonly message_bytes_unacknowledged?: number;
  /** The total size of the delayed messages, in bytes. */
  readonly message_bytes_resting?: number;
  /** The number of message groups (`x-group-header`) that have messages in the queue. */
  readonly groups?: number;
  readonly consumers?: number;
  /** The number of consumers that the circuit breaker limits to one message at a time, because only their messages failed. */
  readonly consumers_on_trial?: number;
  readonly consumer_capacity?: number;
  /** The maximum number of messages that the queue delivers per second, by its settings or as an operator has set it. */
  readonly rate_limit?: number;
  /** When the next delayed message becomes ready or expires. Absent if no message is delayed. */
  readonly resting_until?: string;
  /** When the queue was paused. Absent if it is not paused. */
  readonly paused_since?: string;
  /** When the rate limit allows the next delivery. Absent while no consumer waits for that. */
  readonly rate_limited_until?: string;
  /** When the queue's circuit breaker opened, because all messages failed. Absent while it is closed. */
  readonly circuit_open_since?: string;
  /** When the oldest ready or unacknowledged message arrived, accurate to a few percent of its age. */
  readonly waiting_since?: string;
  readonly idle_since?: string;
  /** The start of the period, up to now, for which the queue remembers the states of ended jobs. */
  readonly states_since?: string;
  /** The start of the period, up to now, for which the queue remembers message ids for deduplication. */
  readonly ids_since?: string;
};

/** The size of a queue's history, which is the copy that it keeps of its past messages. */
export type HistoryNumbers = {
  /** The number of messages in the history. */
  readonly messages?: number;
  /** The disk space of the history on each replica, in bytes. */
  readonly bytes?: number;
  /** The memory of the history on each replica, in bytes. */
  readonly memory?: number;
  /** When the oldest message in the history arrived. */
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
    /** The id of the shard (a replication group of queues) that stores the queue. Absent for a queue that is only in memory. */
    readonly shard?: number;
    readonly node?: string;
    readonly leader?: string;
    /** The names of the nodes that have a replica of the queue. Absent for a queue that exists only in the memory of one node. */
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
    /** The size of the copy that the queue keeps of its past messages. Absent if it keeps none. */
    readonly history?: HistoryNumbers;
    /** Whether the queue contains dead letters of other queues. Present only if the query names this field, for example in `columns`. */
    readonly has_dead_letters?: boolean;
    /**
     * The numbers of successful and failed attempts at jobs in the last day. Present only with `?attempts=true`, and if there was an
     * attempt.
     */
    readonly attempts?: AttemptCounts;
  };

/** A time series of the attempts at a queue's jobs. `done` and `failed` have one count for each period, the oldest period first. */
export type AttemptCounts = {
  /** The end of the last period, in milliseconds since 1970. That period is still in progress. */
  readonly until: number;
  /** The length of each period in milliseconds. */
  readonly every_ms: number;
  readonly done: readonly number[];
  /** The number of failed attempts in each period. A job that has failed three times counts three times. */
  readonly failed: readonly number[];
};

export type QueueConsumer = ConsumerRow & {
  /**
   * True if the consumer holds a message that is suspected of having crashed earlier consumers. It gets no other message until it has
   * settled that one.
   */
  readonly holds_suspect?: boolean;
};

/** The name of a job queue's dead-letter queue, and the number of messages in it. Empty if there is no such queue. */
export type FailedJobs = { readonly queue?: string; readonly messages?: number };

export type QueueDetails = QueueRow & {
  /** The dead-letter queue of a job queue. Present only if the query names this field. */
  readonly failed_jobs?: FailedJobs;
  readonly consumer_details: readonly QueueConsumer[];
  /** The clients that have fetched messages with `basic.get`, and have not acknowledged them yet. */
  readonly getter_details: readonly HolderRow[];
  readonly deliveries: readonly {
    readonly channel_details: ChannelDetails;
    readonly stats: Rated<'deliver_get' | 'deliver' | 'deliver_no_ack' | 'ack'>;
  }[];
  readonly incoming: readonly unknown[];
  readonly head_message_timestamp: number | null;
  readonly exclusive_consumer_tag: string | null;
  readonly single_active_consumer_tag: string | null;
  /** The partitions of the queue. Present only for a queue with `x-parts`. */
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

/** One reason why the messages of a queue are not delivered, or why a consumer gets none. */
export type Explained = OfConsumer & {
  /** Whether the reason concerns the queue's messages or one consumer. */
  readonly of: 'messages' | 'consumer';
  readonly reason: string;
  /** The reason, as a text for people. */
  readonly text: string;
  readonly messages?: number;
};

/** A message group: the messages of a queue that have the same value in the group header. */
export type GroupRow = OfConsumer & {
  /** The value of the group header, such as a customer's id. */
  readonly name: string;
  /** The number of the group's messages in the queue. */
  readonly messages: number;
  /** The number of the group's messages that are delivered but not acknowledged. */
  readonly out: number;
  /** The state of the group's first message: `held` by a consumer, `resting` (delayed), `paced` (rate-limited), `ready`, or `failed` (on hold). */
  readonly first: 'held' | 'resting' | 'paced' | 'ready' | 'failed';
  /** How long a consumer has held the group's first message, in milliseconds. */
  readonly held_ms?: number;
  /** The time in milliseconds until the group's first message can be delivered. */
  readonly waits_ms?: number;
  /** How long the group's next undelivered message has been ready, in milliseconds. */
  readonly ready_ms?: number;
  /** The id of the connection whose consumer holds the group's first message. Absent if no client holds it. */
  readonly connection?: string;
};

/** The answer to the renewal of leases. */
export type LeasedDeliveries = {
  /** The deliveries of the request that have no outcome, and are held by a lease. */
  readonly leased: readonly {
    /** The header `x-receipt` of the delivery. */
    readonly receipt: string;
    /** The acknowledgement timeout of the queue in milliseconds, which the worker must now enforce itself; 0 is unlimited. */
    readonly timeout_ms: number;
  }[];
};

/** A lease, by which a worker keeps its running jobs after it has lost its connection. */
export type LeaseRow = {
  /** The id of the lease. */
  readonly lease: number;
  /** The name of the worker that holds the lease. */
  readonly worker: string;
  /** The number of messages that the worker holds by this lease. */
  readonly messages: number;
  /** The ids of the first of these messages. */
  readonly job_ids: readonly string[];
  /** True if an operator has ended the lease, so that its messages are about to be requeued. */
  readonly released: boolean;
  /** The time in milliseconds until the messages are requeued, unless the worker renews the lease. */
  readonly left_ms: number;
  /** The number of all leases of the queue. If it is above the number of rows, the list is truncated. */
  readonly total: number;
};

/** A version (release) of the application whose workers consume from a queue. */
export type ReleaseRow = {
  /** The version, such as `1.43`. It is empty for the consumers that have named none. */
  readonly release: string;
  /** The number of the queue's workers that have this version. */
  readonly workers: number;
  /** The number of messages that wait for a worker with this version or a later one. */
  readonly waiting: number;
  /** The percentage of the messages that this version gets as a canary. Present only in queues with `x-release-start`. */
  readonly share?: number;
  readonly done?: number;
  readonly failed?: number;
};

/** The offset that a consumer of a stream queue has stored under a name. */
export type StoredOffset = { readonly name: string; readonly offset: number };

/** The messages, consumers and other queues that deleting some queues would affect. */
export type Usage = {
  /** The number of ready, delayed and unacknowledged messages in these queues. */
  readonly messages: number;
  /** The number of messages in these queues that are ready for delivery. */
  readonly messages_ready: number;
  /** The number of delayed messages in these queues, which wait for a retry or for their delivery time. */
  readonly messages_resting: number;
  /** The number of consumers of these queues. */
  readonly consumers: number;
  /** The number of queues that are missing from the counts, because their leader does not answer. */
  readonly uncounted_queues: number;
  /** The names of some of the queues that send dead letters to these queues. `dead_letter_source_count` counts all. */
  readonly dead_letter_sources: readonly string[];
  /** The number of all queues that send dead letters to these queues. */
  readonly dead_letter_source_count: number;
};

/** The description of one statistic of queues. */
export type QueueNumber = {
  /** The name of the statistic's field in a queue object, such as `message_stats.expired`. */
  readonly field: string;
  /** The kind of quantity that the statistic measures. */
  readonly unit: 'messages' | 'bytes' | 'time' | 'duration' | 'consumers' | 'groups' | 'share';
  /** What the statistic measures, as a text for people. */
  readonly meaning: string;
  /** The title of the panel in which the web UI shows the statistic. Null if it is shown elsewhere. */
  readonly panel: string | null;
  readonly title: string | null;
};
