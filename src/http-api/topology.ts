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
  /** Routing keys of the latest messages that reached no queue. */
  readonly unroutable_keys?: readonly string[];
};

export type BindingRow = {
  readonly vhost: string;
  readonly source: string;
  readonly destination: string;
  readonly destination_type: 'queue' | 'exchange';
  readonly routing_key: string;
  readonly arguments: Table;
  /** The last part of the binding's path. */
  readonly properties_key: string;
};

export type RouteEnd = { readonly kind: 'exchange' | 'queue'; readonly name: string };

export type RouteStep = {
  readonly from: RouteEnd;
  readonly to: RouteEnd;
  readonly reason: string;
  /** Whether the message takes this step. `reason` explains it. */
  readonly taken: boolean;
};

export type RouteTrace = {
  readonly steps: readonly RouteStep[];
  /** Names of the queues that receive the message. */
  readonly queues: readonly string[];
  readonly outcome: string;
};

/** A probable mistake in a topology. */
export type Finding = {
  readonly kind: 'unconsumed' | 'never-matches' | 'dead-letters-nowhere' | 'cycle' | 'ignored-argument';
  readonly text: string;
  readonly about: RouteEnd;
};

export type FindingRow = Finding & { readonly vhost: string };

export type TopologyNode = {
  readonly id: string;
  readonly vhost: string;
  readonly kind: 'exchange' | 'queue' | 'cluster';
  /** For a group, the common part of the names, such as `payments.*.*`. */
  readonly name: string;
  readonly type: string;
  readonly messages?: number;
  readonly consumers?: number;
  /** The number of similar queues or exchanges that the node stands for. */
  readonly members?: number;
  readonly publish_rate?: number;
  readonly deliver_rate?: number;
};

export type TopologyEdge = {
  readonly from: string;
  readonly to: string;
  readonly kind: 'binding' | 'alternate' | 'dead-letter' | 'federation';
  readonly label: string;
  /** The number of bindings that are drawn as one. */
  readonly count: number;
};

export type Topology = {
  readonly nodes: readonly TopologyNode[];
  readonly edges: readonly TopologyEdge[];
  /** The number of exchanges and queues beyond the maximum. */
  readonly left_out: number;
};
