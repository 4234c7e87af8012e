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
  /** `vhosts`: the totals are those of the virtual hosts that the user can open. */
  readonly totals_of: 'cluster' | 'vhosts';
  readonly message_stats: MessageStats | QueueStats;
  /** `messages_backlog` is `messages_ready` without the content of streams. Only if the query names it. */
  readonly queue_totals: Lengths & Partial<Rated<'messages_backlog'>>;
  readonly object_totals: Readonly<Record<'channels' | 'connections' | 'consumers' | 'exchanges' | 'queues', number>>;
  /** Only with the tag `monitoring`, like `listeners` and `contexts`. */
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

/** The optional fields are missing if the node does not answer. */
export type NodeRow = Partial<Rated<'mem_used' | 'sockets_used' | 'proc_used'>> & {
  readonly name: string;
  readonly type: string;
  /** False for a node that is stopping, too. */
  readonly running: boolean;
  /** Absent unless the node is stopping. It has a text for each worker whose running jobs the node waits for. */
  readonly stopping?: { readonly waits_for: readonly string[] };
  readonly mem_alarm: boolean;
  readonly disk_free_alarm: boolean;
  readonly partitions: readonly string[];
  readonly os_pid?: string;
  readonly uptime?: number;
  readonly processors?: number;
  readonly run_queue?: number;
  /** Publishers are stopped while `mem_used`, the heap and the buffers, is above this limit. */
  readonly mem_limit?: number;
  /** The bytes for what the queues keep, by kind. */
  readonly mem_by_kind?: MemoryUse;
  readonly mem_largest_queues?: readonly (MemoryUse & NameInVhost)[];
  /** The memory of the process as the operating system counts it. */
  readonly mem_resident?: number | null;
  readonly mem_resident_details?: Sampled;
  readonly disk_free_details?: Sampled;
  readonly disk_free?: number;
  readonly disk_free_limit?: number;
  /** Bytes per hour. Missing until the node knows them. */
  readonly mem_used_per_hour?: number;
  readonly disk_free_per_hour?: number;
  /** The time until publishers are stopped, in ms. Missing if nothing points to it. */
  readonly mem_alarm_in?: number;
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

/** The bytes in each category of RabbitMQ. */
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

export type Shard = {
  readonly id: number;
  readonly leader: string | null;
  readonly replicas: readonly string[];
  readonly term: number;
  readonly commit: number;
  readonly lag: number | null;
  readonly problem: string | null;
};

type TroubledQueue = { readonly vhost: string; readonly queue: string; readonly reason: string };

export type ClusterStatus = {
  readonly cluster: { readonly id: string; readonly name: string };
  readonly nodes: readonly {
    readonly name: string;
    readonly address: string;
    readonly id: number;
    readonly up: boolean;
    /** When a node that does not answer was last reached, if a running node knows that. */
    readonly downSinceMs?: number;
    readonly diskAlarm: boolean;
    readonly memoryAlarm: boolean;
    readonly pid: number | null;
    readonly connections: number | null;
  }[];
  readonly shards: readonly Shard[];
  readonly upgrade: { readonly version: number; readonly newestVersion: number; readonly waitsFor: readonly string[] };
  readonly queueCount: number;
  readonly ready: number | null;
  readonly unacked: number | null;
  readonly waiting: string | null;
  readonly brokenLinks: readonly { readonly node: string; readonly other: string; readonly over: string | null }[];
  readonly stuckQueues: readonly (TroubledQueue & { readonly exchange: string; readonly deadLetters: number })[];
  readonly droppingQueues: readonly (TroubledQueue & { readonly dropped: number; readonly failed: boolean })[];
};

export type Member = {
  readonly name: string;
  readonly address: string;
  /** Empty if the node has no zone. */
  readonly zone: string;
  readonly id: number;
  readonly shards: number;
  readonly leads: number;
  readonly filling: number;
  /** False for a node that is stopping, too. */
  readonly up: boolean;
  readonly leaving: boolean;
  readonly stopping: boolean;
  /** The workers whose running jobs a stopping node waits for. */
  readonly waitsFor: readonly string[];
  /** `disk`, `cpu` or `network` while the node leads nothing because it is or was slow; otherwise empty. */
  readonly slow: string;
  /** Groups that have no majority without this node. 0 is the metadata. */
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
  /** Only during a switchover to this standby. */
  readonly switchover?: 'waiting' | 'handed over';
  readonly awaited_messages?: number | null;
};

export type SwitchoverPreview = {
  readonly dropping_queues: readonly (NameInVhost & { readonly reasons: readonly string[] })[];
};

export type RecoveredShard = {
  readonly shard: number;
  /** The node from which the shard continues. */
  readonly node: string;
  /** The end of that node's log. Null: no replica has survived, and the shard starts empty. */
  readonly lastEntry: { readonly term: number; readonly index: number } | null;
  readonly absent: readonly string[];
  readonly damaged: readonly string[];
  readonly queues: readonly NameInVhost[];
  readonly movedQueues?: readonly NameInVhost[];
  readonly dependents?: readonly (NameInVhost & {
    readonly kind: 'delayed-exchange' | 'exchange' | 'dead-letter-source' | 'shared-limit' | 'shovel' | 'schedule';
  })[];
  readonly hasAuditTrail?: boolean;
  readonly standbys?: readonly string[];
};

/** A problem that an operator should look at. */
export type Attention = {
  readonly level: 'error' | 'warning' | 'note';
  readonly text: string;
  readonly next: string;
  /** The command for the next step. */
  readonly command?: string;
  readonly kind?: string;
  /** A time in the text. */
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
    /** The tab of the object's page. */
    readonly part?: string;
  };
};
