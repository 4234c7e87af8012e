import { assert } from '../../lib/assert.ts';

/**
 * The limits of the system, with their units and the effect of reaching them. They are constants, so that all nodes run with the
 * benchmarked values. Limits that operators may need to change are options in `config.ts`.
 */
export const LIMITS = {
  /** The maximum payload of one Raft entry. With its heads it fits into one message between nodes (R6, R8). */
  entryBytesMax: 240 * 1024,
  /** The maximum size of a batch of commands, unless it is one large command. */
  batchBytesMax: 128 * 1024,
  /** Bodies and commands that a node keeps until a shard has answered them. At the limit, their publishers must wait. */
  sendBufferBytesMax: 8 * 1024 * 1024,
  sendBufferCommandsMax: 65_536,
  /** Batches in a leader that wait for a place in an entry. At the limit, further ones stay with their senders. */
  proposalBytesMax: 16 * 1024 * 1024,
  /** Entries of one group that are proposed, but not committed. Later commands are combined into one entry (R6). */
  proposedEntriesMax: 16,
  /** Unanswered appends of one group to one peer. */
  inflightEntriesMax: 64,
  inflightBytesMax: 4 * 1024 * 1024,
  /** Entries of one group that stay in memory for followers and deliveries. */
  cachedBytesMax: 8 * 1024 * 1024,
  /** A node with less memory keeps only as many as can be in flight, because its memory alarm does not count them. */
  smallNodeBytes: 1024 * 1024 * 1024,
  /** Entries of one shard that were read from disk for deliveries, and stay in memory for a moment. */
  bodyCacheBytesMax: 4 * 1024 * 1024,
  /** Deliveries to a consumer that its socket has not taken (R26). */
  consumerAheadMessagesMax: 2_000,
  consumerAheadBytesMax: 4 * 1024 * 1024,
  /** The initial limit of bytes ahead of a consumer's socket, and the limit for all of a node. Beyond the latter, each gets 16 KiB. */
  consumerAheadBytesFirst: 256 * 1024,
  nodeAheadBytesMax: 256 * 1024 * 1024,
  /** The maximum size of combined deliveries to another node. An undivided message always fits. */
  deliveryFrameBytesMax: 224 * 1024,
  /** Bytes that wait for one peer. Beyond this, further batches for it wait in the send buffer. */
  peerQueueBytesMax: 8 * 1024 * 1024,
  /** Bodies of a node's exclusive and non-durable queues in memory. Beyond this, the oldest go to a file (R4). */
  volatileBytesMax: 64 * 1024 * 1024,
  /** A group is checkpointed after this number of entries or bytes. */
  checkpointEntries: 10_000,
  checkpointBytes: 32 * 1024 * 1024,
  /** The size of the pages that are encoded together and written with one sync. A page of messages is larger, and then stands alone. */
  checkpointSliceBytes: 64 * 1024,
  /** Applied entries of a group that stay in the log after a checkpoint, for followers that restart (R13). */
  trailingEntries: 20_000,
  trailingBytesMax: 32 * 1024 * 1024,
  /** Bytes of applied entries that stay in the log for a slow follower. Beyond this, it gets a snapshot. */
  catchUpBytesMax: 128 * 1024 * 1024,
  /** The size of one piece of a snapshot, with room for the largest entry, and the number of pieces that a follower accepts ahead (R17). */
  snapshotChunkBytes: 248 * 1024,
  snapshotChunksAhead: 16,
  /** Bytes per second that other nodes send to fill a node. The limit leaves CPU and disk time for publishers. */
  refillBytesPerSecond: 64 * 1024 * 1024,
  /** Entries with damaged records that are requested from other nodes at the same time. */
  entriesAskedMax: 32,
  /**
   * Bytes that a snapshot transfer keeps in the journal, including dead ones and the log after it. Beyond this, the transfer starts again.
   * While the disk has room, a group with more living bytes may keep as many as it has.
   */
  snapshotPinnedBytesMax: 1024 * 1024 * 1024,
  /**
   * `snapshotPinnedBytesMax` for a standby, whose line may be slow. When the disk fills, the transfer ends, and waits for room. Also the dead
   * bytes that a node keeps in its journal for a standby that is behind. Beyond this, or when the disk fills, the standby needs a snapshot.
   */
  standbyPinnedBytesMax: 8 * 1024 * 1024 * 1024,
  /** Messages that are moved out of a mostly dead segment with one sync (R13). */
  stragglerBatchBytes: 128 * 1024,
  /** Stragglers that are compared with the machine together, and dead ones that are remembered until a checkpoint covers them. */
  sweepPieceCount: 1_000,
  sweepDeadMax: 20_000,
  /** Messages per second of the whole cluster below which neither queues nor leaders move to balance the load. */
  busyPerSecond: 3_000,
  /** Entries in one tick from which a shard leaves one follower out: see `raft/replication.ts`. */
  busyEntries: 8,
  /** The maximum time for applying or replaying entries before other work of the event loop runs (R10). */
  sliceMs: 5,
  /** Spans that have not ended, for example of unacknowledged deliveries. Further operations have none. */
  spansOpenMax: 50_000,
  /** The size of one request to the collector of spans, and the number of waiting requests. Further spans are lost. */
  spanBatchBytesMax: 1024 * 1024,
  spanBatchesMax: 16,
  messageBytesCeiling: 128 * 1024 * 1024,
} as const;

/** Times of the protocol between nodes, in milliseconds on monotonic clocks. */
export const TIMING = {
  tickMs: 50,
  /** After `quietTicks` without work, a node combines `idleTicks` ticks into one. Heartbeats then also become less frequent. */
  idleTicks: 3,
  quietTicks: 4,
  /** Elections start after 10 to 20 ticks without a leader, or sooner if its process has ended. */
  electionTicks: 10,
  heartbeatTicks: 2,
  /** If an entry of a busy shard is not committed after this time, it is also sent to the replicas that were left out. */
  commitLateMs: 4,
  /** The minimum time between two entries of a shard, unless many commands wait. It is the maximum delay that this adds to a confirm. */
  gatherMs: 2,
  /** The interval at which nodes tell each other whom they hear, and the time without a message after which a link is closed. */
  linkTickMs: 500,
  linkSilentMs: 1_500,
  /**
   * After `linkMissingMs`, a node that only others can reach is reached through them. Its own link is used again after it has worked for
   * `linkWholeMs`.
   */
  linkMissingMs: 1_000,
  linkWholeMs: 10_000,
  /** How long a node may route without hearing from the leader of group 0 (R2). */
  routingLeaseMs: 2_000,
  /** How long the consumers of a silent node keep their messages (R24). */
  nodeLeaseMs: 10_000,
  /** How long the consumers of a node keep their messages after its process has ended. */
  goneGraceMs: 1_000,
  leaseRenewalMs: 500,
  /** A node disconnects its clients this long before its lease at group 0 ends. */
  leaseMarginMs: 1_000,
  /** Leaders move to their preferred node after it has been linked for this time. */
  balanceAfterMs: 5_000,
  /** An upgrade ends by itself after all nodes have run the new release for this time. */
  finishUpgradeAfterMs: 24 * 60 * 60 * 1_000,
  /** A starting node serves clients after this time, even if one of its shards has no leader. */
  leadersWaitMs: 10_000,
  /** An unanswered attach to a shard's leader is repeated after this time. */
  attachRepeatMs: 250,
  /** After this time without messages, a node's stream reports to the shard what it has received, so that the shard can forget it. */
  reportAfterMs: 5_000,
  requestRepeatMs: 1_000,
  /** An unanswered request for an incarnation is repeated after this time: a new leader refuses requests until it serves. */
  registerRepeatMs: 100,
  /** A request to group 0 fails with `unavailable` after this time. */
  requestTimeoutMs: 30_000,
  /** The maximum time until a changed group is checkpointed. */
  checkpointIdleMs: 60_000,
  /** The interval at which a node checks the size of its journal. */
  cleaningPeriodMs: 200,
  /**
   * A follower repeats its requests for a snapshot after `snapshotRepeatMs`. A leader ends a transfer without requests after
   * `snapshotIdleMs`.
   */
  snapshotRepeatMs: 2_000,
  snapshotIdleMs: 30_000,
  /** The time until a damaged entry is requested again. */
  entryRepeatMs: 500,
  /** The interval at which a node checks its memory. */
  memoryCheckMs: 1_000,
} as const;

assert(LIMITS.batchBytesMax < LIMITS.entryBytesMax, 'a batch must fit into an entry');
assert(LIMITS.deliveryFrameBytesMax < LIMITS.entryBytesMax, 'deliveries must fit into a message between nodes');
assert(TIMING.leaseRenewalMs * 3 < TIMING.routingLeaseMs, 'a routing lease must survive two lost renewals');
assert(TIMING.routingLeaseMs < TIMING.nodeLeaseMs, 'a node must stop routing before its consumers are taken away');
