import type { ReplicaOptions } from '../../../src/replication/replica/replica.ts';
import type { Swarm } from './swarm.ts';

const HEARTBEAT_TICKS = 2;
const SLICE_MS = 8;
const COMMIT_LATE_MS = 10;
const CHECKPOINT_IDLE_MS = 5_000;
const CATCH_UP_SEGMENTS = 4;
const SNAPSHOT_CHUNKS_AHEAD = 2;
const SNAPSHOT_REPEAT_MS = 1_500;
const SNAPSHOT_IDLE_MS = 10_000;

export function replicaOptions({ limits, electionTicks, commitsRide, gatherMs }: Swarm): ReplicaOptions {
  const { segmentBytes, pageBytesMax: pageBytes } = limits;
  return {
    raft: {
      electionTimeoutTicks: electionTicks,
      heartbeatTicks: HEARTBEAT_TICKS,
      inflightEntriesMax: limits.inflightEntriesMax,
      inflightBytesMax: limits.inflightEntriesMax * limits.entryBytesMax,
      appendBytesMax: limits.appendBytesMax,
      cachedBytesMax: limits.cachedBytesMax,
      commitsRide: commitsRide === true,
      busyEntries: 1,
    },
    entryBytesMax: limits.entryBytesMax,
    proposalBytesMax: limits.proposalBytesMax,
    inflightEntriesMax: limits.inflightEntriesMax,
    sliceMs: SLICE_MS,
    commitLateMs: COMMIT_LATE_MS,
    gatherMs: gatherMs ?? 0,
    checkpoints: {
      entries: limits.checkpointEntries,
      bytes: limits.checkpointEntries * limits.entryBytesMax,
      idleMs: CHECKPOINT_IDLE_MS,
      trailingEntries: limits.trailingEntries,
      trailingBytesMax: segmentBytes,
      catchUpBytesMax: CATCH_UP_SEGMENTS * segmentBytes,
      pageBytes,
    },
    behindStandbyBytesMax: 0,
    snapshots: {
      chunkBytes: limits.snapshotChunkBytes,
      chunksAhead: SNAPSHOT_CHUNKS_AHEAD,
      pageBytes,
      keptBytesMax: 2 * CATCH_UP_SEGMENTS * segmentBytes,
      keptForStandbyBytesMax: 2 * CATCH_UP_SEGMENTS * segmentBytes,
      repeatMs: SNAPSHOT_REPEAT_MS,
      idleMs: SNAPSHOT_IDLE_MS,
    },
  };
}
