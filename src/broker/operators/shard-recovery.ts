export interface ShardRecoveryRequest {
  readonly shard: number;
  /** False: nothing is changed. */
  readonly acceptsLoss: boolean;
}

type Named = { readonly vhost: string; readonly name: string };

/** The kinds of objects that depend on a shard without being its queues. */
export const DEPENDENTS = {
  'delayed-exchange': { about: 'exchange', text: 'delayed exchanges that may keep messages in it' },
  exchange: { about: 'exchange', text: 'exchanges that route messages to it' },
  'dead-letter-source': { about: 'queue', text: 'queues whose dead letters may go to it' },
  'shared-limit': { about: 'queue', text: 'queues that share a limit with its queues' },
  shovel: { about: 'shovel', text: 'shovels, webhooks and outboxes that use it' },
  schedule: { about: 'schedule', text: 'schedules that may publish to it' },
} as const;

export type Dependent = Named & { readonly kind: keyof typeof DEPENDENTS };

/** A shard that has lost its majority, and everything that waits for it. */
export interface LostShard {
  readonly shard: number;
  readonly queues: readonly Named[];
  readonly dependents: readonly Dependent[];
  readonly hasAuditTrail: boolean;
  /** All standbys, because a recovery point needs the leaders of all shards (R35). */
  readonly standbys: readonly string[];
}

/** How a shard that has lost its majority continues. */
export interface ShardRecovery extends LostShard {
  /** The node from which the shard continues. */
  readonly node: string;
  /** The end of that node's log. Null: no replica has survived, and the shard starts empty. */
  readonly lastEntry: { readonly term: number; readonly index: number } | null;
  /** Nodes whose replicas are lost or cannot be reached. */
  readonly absent: readonly string[];
  /** Running nodes with a damaged replica. */
  readonly damaged: readonly string[];
  /** Queues with a move into or out of the shard that the survivor may lack. */
  readonly movedQueues: readonly Named[];
}
