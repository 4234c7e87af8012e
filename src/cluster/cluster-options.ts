import type { Tracer } from '../broker/spans/tracer.ts';
import type { BundleSizes } from '../queue/commands/limits.ts';
import type { EntryExchangeOptions } from '../replication/replica/entry-exchange.ts';
import type { ReplicaOptions } from '../replication/replica/replica.ts';
import type { MetadataGroupOptions } from './metadata/metadata-group.ts';
import type { NodeSessionOptions } from './node-session/node-session.ts';
import type { ReplicasOptions } from './node-session/replicas.ts';
import type { VolatileShardOptions } from './shard/volatile-shard.ts';

/** The configuration of the cluster layer. Times are in milliseconds. */
export interface ClusterOptions {
  readonly replica: ReplicaOptions;
  readonly metadata: Omit<MetadataGroupOptions, 'formation'>;
  readonly cleaning: ReplicasOptions['cleaning'];
  readonly entries: Omit<EntryExchangeOptions, 'self'>;
  readonly nodeSession: Omit<NodeSessionOptions, 'self' | 'startedMs'>;
  readonly volatile: VolatileShardOptions;
  readonly bodyCacheBytesMax: number;
  readonly bundles: BundleSizes;
  /** The number of bytes queued for a peer above which no more batches are sent to it. */
  readonly queuedBytesMax: number;
  readonly deliveryFrameBytesMax: number;
  readonly tickMs: number;
  readonly leaseRenewalMs: number;
  readonly registerRepeatMs: number;
  readonly balanceAfterMs: number;
  /** See `PlacementOptions`. */
  readonly busyPerSecond: number;
  /** The zone of this node; empty if it has none. */
  readonly zone: string;
  /** The delay with which this node applies entries if it is a standby. */
  readonly standbyBehindMs: number;
  readonly refillBytesPerSecond: number;
  /** The time after which other nodes take over the replicas of an unreachable node. */
  readonly replaceAfterMs: number;
  readonly finishUpgradeAfterMs: number;
  /** The time that a starting node waits for shards without a leader. */
  readonly leadersWaitMs: number;
  /** Undefined if the node reports no spans. */
  readonly tracer?: Tracer | undefined;
}
