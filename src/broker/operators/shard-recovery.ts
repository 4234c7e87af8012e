export interface ShardRecoveryRequest {
  readonly shard: number;
  /** False: nothing is changed. */
  readonly acceptsLoss: boolean;
}

/** How a shard that has lost its majority continues. */
export interface ShardRecovery {
  readonly shard: number;
  /** The node from which the shard continues. */
  readonly node: string;
  /** The end of that node's log. Null: no replica has survived, and the shard starts empty. */
  readonly lastEntry: { readonly term: number; readonly index: number } | null;
  /** Nodes whose replicas are lost or cannot be reached. */
  readonly absent: readonly string[];
  /** Running nodes with a damaged replica. */
  readonly damaged: readonly string[];
  readonly queues: readonly { readonly vhost: string; readonly name: string }[];
}
