import type { Administrator } from '../broker/access/initial-access.ts';
import type { ClusterOptions } from '../cluster/cluster-options.ts';
import { assert } from '../lib/assert.ts';
import type { PulseOptions } from '../lib/pulse.ts';
import { BUNDLE_SIZES } from '../queue/commands/limits.ts';
import type { LaneBounds } from '../replication/transport/grpc-link.ts';
import type { LinkControllerOptions } from '../replication/transport/link-controller.ts';
import { ENTRY_PAYLOAD_BYTES_MAX } from '../replication/transport/raft-wire.ts';
import { FRAME_PAYLOAD_BYTES_MAX } from '../replication/transport/transport.ts';
import { JOURNAL_DEFAULTS } from '../storage/journal/journal-work.ts';
import type { Config } from './config/config.ts';
import { LIMITS, TIMING } from './config/limits.ts';
import { usableBytes } from './health/process-memory.ts';
import { SystemPasswordHasher } from './password-hasher.ts';

/** Space for the heads of a frame and an append, in addition to the payload of an entry. */
const APPEND_HEAD_BYTES = 4096;
const appendBytesMax = FRAME_PAYLOAD_BYTES_MAX - APPEND_HEAD_BYTES;

assert(LIMITS.entryBytesMax <= ENTRY_PAYLOAD_BYTES_MAX, 'an entry must fit into one message between nodes');
assert(LIMITS.entryBytesMax <= appendBytesMax, 'an entry must fit into one append');

/** The maximum number of bytes that wait for a peer on each lane. Beyond it the link is closed, but `LIMITS` keep senders far below. */
export const transportBounds: LaneBounds = {
  control: 4 * 1024 * 1024,
  log: 128 * 1024 * 1024,
  // A delivery is queued as a whole: there is room for one of this node, and one that it forwards for another node.
  clients: 128 * 1024 * 1024 + 2 * LIMITS.messageBytesCeiling,
};

export const pulseOptions: PulseOptions = {
  stepMs: TIMING.tickMs,
  idleSteps: TIMING.idleTicks,
  quietSteps: TIMING.quietTicks,
};

export function linkControllerOptions(nodeName: string): LinkControllerOptions {
  const ticks = (ms: number): number => ms / TIMING.linkTickMs;
  return {
    nodeName,
    tickMs: TIMING.linkTickMs,
    silentTicks: ticks(TIMING.linkSilentMs),
    missingTicks: ticks(TIMING.linkMissingMs),
    wholeTicks: ticks(TIMING.linkWholeMs),
  };
}

/** Converts the limits and times of `limits.ts` for the cluster layer. */
export function clusterOptions(config: Config): ClusterOptions {
  const isSmall = (config.memoryBytesMax || usableBytes()) < LIMITS.smallNodeBytes;
  return {
    replica: {
      raft: {
        electionTimeoutTicks: TIMING.electionTicks,
        heartbeatTicks: TIMING.heartbeatTicks,
        busyEntries: LIMITS.busyEntries,
        inflightEntriesMax: LIMITS.inflightEntriesMax,
        inflightBytesMax: LIMITS.inflightBytesMax,
        appendBytesMax,
        cachedBytesMax: isSmall ? LIMITS.inflightBytesMax : LIMITS.cachedBytesMax,
        electsSoon: true,
      },
      entryBytesMax: LIMITS.entryBytesMax,
      proposalBytesMax: LIMITS.proposalBytesMax,
      inflightEntriesMax: LIMITS.proposedEntriesMax,
      sliceMs: LIMITS.sliceMs,
      commitLateMs: TIMING.commitLateMs,
      gatherMs: TIMING.gatherMs,
      checkpoints: {
        entries: LIMITS.checkpointEntries,
        bytes: LIMITS.checkpointBytes,
        idleMs: TIMING.checkpointIdleMs,
        trailingEntries: LIMITS.trailingEntries,
        trailingBytesMax: LIMITS.trailingBytesMax,
        catchUpBytesMax: LIMITS.catchUpBytesMax,
        pageBytes: LIMITS.checkpointSliceBytes,
      },
      behindStandbyBytesMax: LIMITS.standbyPinnedBytesMax,
      snapshots: {
        chunkBytes: LIMITS.snapshotChunkBytes,
        chunksAhead: LIMITS.snapshotChunksAhead,
        pageBytes: LIMITS.checkpointSliceBytes,
        keptBytesMax: LIMITS.snapshotPinnedBytesMax,
        keptForStandbyBytesMax: LIMITS.standbyPinnedBytesMax,
        repeatMs: TIMING.snapshotRepeatMs,
        idleMs: TIMING.snapshotIdleMs,
      },
    },
    metadata: {
      shardsPerNode: config.shardsPerNode,
      replicasPerShard: config.replicasPerShard,
      firstAccess: { administrator: administratorOf(config), vhost: config.defaultVhost },
      awaitsDefinitions: config.definitionsFile !== '',
      routingLeaseMs: TIMING.routingLeaseMs,
      nodeLeaseMs: TIMING.nodeLeaseMs,
      goneGraceMs: TIMING.goneGraceMs,
    },
    entries: { repeatMs: TIMING.entryRepeatMs, askedMax: LIMITS.entriesAskedMax },
    cleaning: {
      periodMs: TIMING.cleaningPeriodMs,
      batchBytes: LIMITS.stragglerBatchBytes,
      pieceCount: LIMITS.sweepPieceCount,
      deadMax: LIMITS.sweepDeadMax,
      segmentBytes: JOURNAL_DEFAULTS.segmentBytesMax,
      sliceMs: LIMITS.sliceMs,
    },
    nodeSession: {
      defaultQueueType: config.defaultQueueType === 'quorum' ? 'quorum' : undefined,
      client: {
        batchBytesMax: LIMITS.batchBytesMax,
        bytesMax: LIMITS.sendBufferBytesMax,
        commandsMax: LIMITS.sendBufferCommandsMax,
        attachTimeoutMs: TIMING.attachRepeatMs,
        reportAfterMs: TIMING.reportAfterMs,
      },
      metadata: { repeatMs: TIMING.requestRepeatMs, timeoutMs: TIMING.requestTimeoutMs },
      lease: {
        routingLeaseMs: TIMING.routingLeaseMs,
        nodeLeaseMs: TIMING.nodeLeaseMs,
        marginMs: TIMING.leaseMarginMs,
      },
    },
    volatile: {
      entryBytesMax: LIMITS.entryBytesMax,
      waitingBytesMax: LIMITS.proposalBytesMax,
      memoryBytesMax: LIMITS.volatileBytesMax,
      sliceMs: LIMITS.sliceMs,
    },
    bundles: BUNDLE_SIZES,
    bodyCacheBytesMax: LIMITS.bodyCacheBytesMax,
    refillBytesPerSecond: LIMITS.refillBytesPerSecond,
    queuedBytesMax: LIMITS.peerQueueBytesMax,
    deliveryFrameBytesMax: LIMITS.deliveryFrameBytesMax,
    tickMs: TIMING.tickMs,
    leaseRenewalMs: TIMING.leaseRenewalMs,
    registerRepeatMs: TIMING.registerRepeatMs,
    balanceAfterMs: TIMING.balanceAfterMs,
    busyPerSecond: LIMITS.busyPerSecond,
    replaceAfterMs: config.replaceAfterMs,
    zone: config.zone,
    standbyBehindMs: config.standbyBehindMs,
    finishUpgradeAfterMs: TIMING.finishUpgradeAfterMs,
    leadersWaitMs: TIMING.leadersWaitMs,
  };
}

function administratorOf({ defaultUser: user, defaultPassword }: Config): Administrator | undefined {
  if (defaultPassword === '') return undefined;
  return { user, password: new SystemPasswordHasher().hash(defaultPassword) };
}
