import type { NameInVhost, Rated, Table } from './common.ts';

export type WithPolicies = { readonly policy: string | null; readonly additive_policies?: readonly string[] };

/** The fields that queues and exchanges have in common. */
export type Declared = NameInVhost &
  WithPolicies & {
    readonly type: string;
    readonly durable: boolean;
    readonly auto_delete: boolean;
    readonly arguments: Table;
  };

export type ExchangeRow = Declared & {
  readonly internal: boolean;
  readonly message_stats: Rated<'publish_in' | 'publish_out' | 'drop_unroutable' | 'return_unroutable'>;
  /** The routing keys of the latest messages that were routed to no queue. */
  readonly unroutable_keys?: readonly string[];
};

export type BindingRow = {
  readonly vhost: string;
  readonly source: string;
  readonly destination: string;
  readonly destination_type: 'queue' | 'exchange';
  readonly routing_key: string;
  readonly arguments: Table;
  /** The id of the binding among those between the same source and destination. It is the last segment of the binding's URL. */
  readonly properties_key: string;
};

export type RouteEnd = { readonly kind: 'exchange' | 'queue'; readonly name: string };

export type RouteStep = {
  readonly from: RouteEnd;
  readonly to: RouteEnd;
  readonly reason: string;
  /** Whether the message would take this step. `reason` says why. */
  readonly taken: boolean;
};

export type RouteTrace = {
  readonly steps: readonly RouteStep[];
  /** The names of the queues that would receive the message. */
  readonly queues: readonly string[];
  /** The queues on the route that are full, and would refuse the message. Absent if there are none. */
  readonly refusing?: readonly string[];
  readonly outcome: string;
};

/** A probable mistake in the routing of a virtual host. */
export type Finding = {
  readonly kind: 'unconsumed' | 'never-matches' | 'dead-letters-nowhere' | 'cycle' | 'ignored-argument';
  readonly text: string;
  readonly about: RouteEnd;
};

export type FindingRow = Finding & { readonly vhost: string };

/** A vertex of the routing graph: an exchange, a queue, another cluster, or several similar ones. */
export type TopologyNode = {
  readonly id: string;
  readonly vhost: string;
  readonly kind: 'exchange' | 'queue' | 'cluster';
  /** The name of the exchange or queue. For several similar ones, it is a pattern of their names, such as `payments.*.*`. */
  readonly name: string;
  readonly type: string;
  readonly messages?: number;
  readonly consumers?: number;
  /** The number of similar exchanges or queues that are merged into this vertex. Absent for a single one. */
  readonly members?: number;
  /** The number of messages that enter the queue per second. */
  readonly publish_rate?: number;
  /** The number of messages that the queue delivers per second. */
  readonly deliver_rate?: number;
};

export type TopologyEdge = {
  readonly from: string;
  readonly to: string;
  readonly kind: 'binding' | 'alternate' | 'dead-letter' | 'federation';
  readonly label: string;
  /** The number of bindings or other routes that are merged into this edge. */
  readonly count: number;
};

export type Topology = {
  readonly nodes: readonly TopologyNode[];
  readonly edges: readonly TopologyEdge[];
  /** The number of exchanges and queues that did not fit into the graph. */
  readonly left_out: number;
};
