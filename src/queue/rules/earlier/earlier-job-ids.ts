import type { Digest } from '../../../lib/digest.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { type JobAlias, trackedDigestIn } from '../../../message/message-block.ts';
import type { MessageStatus } from '../../commands/message-status.ts';
import { NOT_FOUND } from '../../pages/id-table.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';

/**
 * Before version 78, the key of a job was also its id, and so was the id of a schedule for all of its runs. Such jobs stay in their queues
 * after an upgrade, come back as dead letters, and arrive from nodes that have not yet learnt that the upgrade is finished.
 */

/** The position of the last job from before version 78 with this id. The queue does not know whether that id is a key. */
export function findSharedKey(
  { version, lastEntryOfSharedIds }: ShardState,
  queue: QueueState,
  key: Digest,
): number | undefined {
  const { messages, tracking } = queue;
  const isEarlier = (position: number): boolean => {
    const chunk = messages.chunkOfHeld(position);
    return version < VERSIONS.v2_0_0 || chunk.storage!.entries[chunk.slotOf(position)]! <= lastEntryOfSharedIds;
  };
  return tracking!.positionsOf(key).findLast(position => messages.isInQueue(position) && isEarlier(position));
}

/** The key of the arriving message if that is also its id. */
export function sharedKeyOf({ version, arriving: { ids, origin, isKeyed } }: ShardState): JobAlias | undefined {
  const isShared = (isKeyed || origin.sharesId || origin.isFixedRun) && version >= VERSIONS.v2_0_0;
  return isShared ? { digest: trackedDigestIn(ids)!, jobId: '' } : undefined;
}

/** A run of a schedule is skipped while the last one is in the queue. A job that comes back is stored, whatever its id has become since. */
export function isDuplicateOfSharedId({ arriving }: ShardState, { messages, tracking }: QueueState): boolean {
  if (arriving.origin.sharesId) return false;
  const id = trackedDigestIn(arriving.ids)!;
  const positions = [tracking!.living.find(id), tracking!.keys.find(id)];
  return positions.some(position => position !== NOT_FOUND && messages.isInQueue(position));
}

/** Before version 78, a job kept its id beyond the window only while it waited, and only if the window was at least a day. */
export const tookIdEarlier = ({ config }: QueueState, { state }: MessageStatus): boolean =>
  (state === 'waiting' || state === 'delayed') && config.deduplication!.window!.ms >= 86_400_000;
