import type { Lengths, MessageStats, NameInVhost, Rated, Sampled, Table } from './common.ts';
import type { QueueStats } from './queues.ts';

type Feature = { readonly name: string; readonly description: string; readonly enabled: boolean };

export type Overview = {
  readonly cluster_name: string;
  readonly product_name: string;
  readonly product_version: string;
  readonly management_version: string;
  readonly rabbitmq_version: string;
  readonly erlang_version: string;
  readonly erlang_full_version: string;
  readonly rates_mode: string;
  readonly exchange_types: readonly Feature[];
  readonly disable_stats: boolean;
  readonly enable_queue_totals: boolean;
  readonly statistics_db_event_queue: number;
  readonly churn_rates: Rated<
    `${'connection' | 'channel'}_${'created' | 'closed'}` | `queue_${'declared' | 'created' | 'deleted'}`
  >;
  /** The scope of the totals: the whole `cluster`, or only the `vhosts` that the user has access to. */
  readonly totals_of: 'cluster' | 'vhosts';
  readonly message_stats: MessageStats | QueueStats;
  /**
   * The numbers of messages in all queues. `messages_backlog` is `messages_ready` without stream queues; it is present only if the
   * query's `columns` names it.
   */
  readonly queue_totals: Lengths & Partial<Rated<'messages_backlog'>>;
  /** True while some queues have no leader that answers. `queue_totals` is then the last known sum, or lacks these queues. */
  readonly unavailable_queues?: boolean;
  readonly object_totals: Readonly<Record<'channels' | 'connections' | 'consumers' | 'exchanges' | 'queues', number>>;
  /** The name of the node that answers. Like `listeners` and `contexts`, it is present only for users with the tag `monitoring`. */
  readonly node?: string;
  readonly listeners?: readonly {
    readonly node: string;
    readonly protocol: string;
    readonly ip_address: string;
    readonly port: number;
    readonly tls: boolean;
    readonly socket_opts: Table;
  }[];
  readonly contexts?: readonly {
    readonly node: string;
    readonly description: string;
    readonly path: string;
    readonly port: string;
    readonly ssl_opts: readonly unknown[];
  }[];
};

export type MemoryUse = Readonly<Record<'messages' | 'streams' | 'histories' | 'states' | 'results' | 'ids', number>>;

/** A node of the cluster. The optional fields are absent if the node does not answer. */
export type NodeRow = Partial<Rated<'mem_used' | 'sockets_used' | 'proc_used'>> & {
  readonly name: string;
  readonly type: string;
  /** Whether the node is running. It is false while the node is shutting down. */
  readonly running: boolean;
  /** Present only while the node is shutting down. `waits_for` describes each worker whose running jobs the node waits for. */
  readonly stopping?: { readonly waits_for: readonly string[] };
  readonly mem_alarm: boolean;
  readonly disk_free_alarm: boolean;
  readonly partitions: readonly string[];
  readonly os_pid?: string;
  readonly uptime?: number;
  readonly processors?: number;
  readonly run_queue?: number;
  /** The memory limit in bytes. While `mem_used` (heap and buffers) is above it, the node blocks publishers. */
  readonly mem_limit?: number;
  /** The memory in bytes that the queues use, by kind of data. */
  readonly mem_by_kind?: MemoryUse;
  readonly mem_largest_queues?: readonly (MemoryUse & NameInVhost)[];
  /** The resident memory of the node's process in bytes, as the operating system reports it. */
  readonly mem_resident?: number | null;
  readonly mem_resident_details?: Sampled;
  readonly disk_free_details?: Sampled;
  readonly disk_free?: number;
  readonly disk_free_limit?: number;
  /** The trend of `mem_used`, in bytes per hour. Absent until the node has measured it. */
  readonly mem_used_per_hour?: number;
  /** The trend of `disk_free`, in bytes per hour. Absent until the node has measured it. */
  readonly disk_free_per_hour?: number;
  /** The estimated time in milliseconds until a memory alarm blocks publishers. Absent if the trend leads to no alarm. */
  readonly mem_alarm_in?: number;
  /** The estimated time in milliseconds until a disk alarm blocks publishers. Absent if the trend leads to no alarm. */
  readonly disk_free_alarm_in?: number;
  readonly fd_used?: number;
  readonly fd_total?: number;
  readonly sockets_total?: number;
  readonly client_connections?: number;
  readonly proc_total?: number;
  readonly net_ticktime?: number;
  readonly rates_mode?: string;
  readonly db_dir?: string;
  readonly being_drained?: boolean;
  readonly enabled_plugins?: readonly string[];
  readonly log_files?: readonly string[];
  readonly config_files?: readonly string[];
  readonly applications?: readonly { readonly name: string; readonly description: string; readonly version: string }[];
  readonly exchange_types?: readonly Feature[];
  readonly auth_mechanisms?: readonly Feature[];
  readonly contexts?: readonly unknown[];
  readonly cluster_links?: readonly unknown[];
};

/** The memory of a node in bytes, by the categories of RabbitMQ's API. */
export type NodeMemory = {
  readonly memory:
    | 'not_available'
    | {
        readonly [category: string]: unknown;
        readonly other_proc: number;
        readonly binary: number;
        readonly strategy: string;
        readonly total: { readonly erlang: number; readonly rss: number; readonly allocated: number };
      };
};

export type Health = { readonly status: string };

export type FeatureFlag = Readonly<Record<'name' | 'desc' | 'doc_url' | 'state' | 'stability' | 'provided_by', string>>;

/** A shard: a set of queues that are replicated together in one Raft log. */
export type Shard = {
  readonly id: number;
  /** The name of the node that leads the shard. Null while there is no leader that answers. */
  readonly leader: string | null;
  /** The names of the nodes that have a replica of the shard. */
  readonly replicas: readonly string[];
  /** The shard's current Raft term, which increases with each leader election. */
  readonly term: number;
  /** The shard's Raft commit index: the number of the last log entry that a majority has stored. */
  readonly commit: number;
  /** The number of log entries by which the slowest replica is behind the leader. Null without a leader. */
  readonly lag: number | null;
  /** Why the shard has no leader, as a text for people. Null if it has one, or if the cause is unknown. */
  readonly problem: string | null;
};

type TroubledQueue = { readonly vhost: string; readonly queue: string; readonly reason: string };

export type ClusterStatus = {
  readonly cluster: {
    readonly id: string;
    readonly name: string;
    /** Only in a cluster that was made with `--as-copy`, whose `id` is that of the original: the id in its backups. */
    readonly copyId?: string;
  };
  readonly nodes: readonly {
    readonly name: string;
    readonly address: string;
    readonly id: number;
    readonly up: boolean;
    /** When a node that is down was last reached, in milliseconds since 1970. Absent if no running node knows that. */
    readonly downSinceMs?: number;
    readonly diskAlarm: boolean;
    readonly memoryAlarm: boolean;
    readonly pid: number | null;
    readonly connections: number | null;
  }[];
  readonly shards: readonly Shard[];
  readonly upgrade: { readonly version: number; readonly newestVersion: number; readonly waitsFor: readonly string[] };
  readonly queueCount: number;
  /** The number of messages that are ready for delivery, in all queues. Null while a shard has no leader. */
  readonly ready: number | null;
  /** The number of unacknowledged messages in all queues. Null while a shard has no leader. */
  readonly unacked: number | null;
  /** Why the answering node cannot serve clients yet. Null while it serves clients. */
  readonly waiting: string | null;
  /** The pairs of running nodes that cannot connect to each other. `over` names a node that relays their traffic. */
  readonly brokenLinks: readonly { readonly node: string; readonly other: string; readonly over: string | null }[];
  /** The queues whose dead letters cannot reach their target. */
  readonly stuckQueues: readonly (TroubledQueue & { readonly exchange: string; readonly deadLetters: number })[];
  /** The queues that have dropped messages within the last hour. */
  readonly droppingQueues: readonly (TroubledQueue & { readonly dropped: number; readonly failed: boolean })[];
};

/** A node of the cluster, and its part in the replication of queues. */
export type Member = {
  readonly name: string;
  readonly address: string;
  /** The node's availability zone. Empty if it has none. */
  readonly zone: string;
  readonly id: number;
  /** The number of shards of which the node has a replica, or is assigned one. */
  readonly shards: number;
  /** The number of shards of which the node is the leader. */
  readonly leads: number;
  /** The number of shards whose replica on this node is still catching up. */
  readonly filling: number;
  /** Whether the node is running and answers. It is false while the node is shutting down. */
  readonly up: boolean;
  /** Whether the node is being drained: its shards are moving to other nodes. */
  readonly leaving: boolean;
  readonly stopping: boolean;
  /** Descriptions of the workers whose running jobs the node waits for before it shuts down. */
  readonly waitsFor: readonly string[];
  /** The resource that is or was too slow for the node to lead shards: `disk`, `cpu` or `network`. Empty if the node is not slow. */
  readonly slow: string;
  /** The ids of the shards that would have no majority without this node. 0 stands for the cluster's metadata. */
  readonly neededBy: readonly number[];
};

export type Standby = {
  readonly name: string;
  readonly address: string;
  readonly state: 'unknown' | 'down' | 'being filled' | 'ready';
  readonly has_everything_until: string | null;
  readonly can_return_to: string | null;
  readonly behind_ms: number;
  readonly delay_ms: number;
  /** The phase of a switchover to this standby. Absent if none is in progress. */
  readonly switchover?: 'waiting' | 'handed over';
  /** The number of unacknowledged messages that the switchover still waits for. */
  readonly awaited_messages?: number | null;
};

export type SwitchoverPreview = {
  readonly dropping_queues: readonly (NameInVhost & { readonly reasons: readonly string[] })[];
};

export type RecoveredShard = {
  readonly shard: number;
  /** The name of the node from whose data the shard is recovered. */
  readonly node: string;
  /** The last entry in that node's Raft log. Null if no replica has survived, so that the shard starts empty. */
  readonly lastEntry: { readonly term: number; readonly index: number } | null;
  readonly absent: readonly string[];
  readonly damaged: readonly string[];
  readonly queues: readonly NameInVhost[];
  readonly movedQueues: readonly NameInVhost[];
  readonly dependents: readonly (NameInVhost & {
    readonly kind: 'delayed-exchange' | 'exchange' | 'dead-letter-source' | 'shared-limit' | 'shovel' | 'schedule';
  })[];
  readonly hasAuditTrail: boolean;
  readonly standbys: readonly string[];
};

/** A problem that an operator should look at. */
export type Attention = {
  readonly level: 'error' | 'warning' | 'note';
  readonly text: string;
  /** The recommended next step, as a text for people. */
  readonly next: string;
  /** A command that carries out the next step, if there is one. */
  readonly command?: string;
  readonly kind?: string;
  /** A time that `text` refers to, in milliseconds since 1970. */
  readonly at?: number;
  readonly about?: {
    readonly kind:
      | 'node'
      | 'shard'
      | 'queue'
      | 'exchange'
      | 'connection'
      | 'user'
      | 'shovel'
      | 'link'
      | 'schedule'
      | 'task';
    readonly vhost?: string;
    readonly name: string;
    /** The routing key of a message that the exchange could not route. */
    readonly key?: string;
    /** The tab of the web UI that shows the problem, on the page of this object. */
    readonly part?: string;
  };
};
