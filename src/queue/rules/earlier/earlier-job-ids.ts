import { trackedDigestIn } from '../../../message/message-block.ts';
import type { MessageStatus } from '../../commands/message-status.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { isLiving, lastStatus, statusInQueue } from '../remembering/tracking.ts';

/** Before version 78, the key of a job was also its id, and so was the id of a schedule for all of its runs. */

/**
 * Whether the queue has a waiting, delayed or running job whose id is the key of the arriving message. It returns false for a message
 * restored from a backup (a restore sets `isAboveLimit`), and for an edited copy that replaces its original in this queue.
 */
export function isSharedKeyTaken(state: ShardState, queue: QueueState): boolean {
  const { ids, again } = state.arriving;
  const key = trackedDigestIn(ids);
  if (key === undefined || again?.isAboveLimit || again?.replaces?.queue === queue.id) return false;
  return queue.tracking!.positionsOf(key).some(position => isLiving(statusInQueue(state, queue, position, false)));
}

/** A run of a schedule is skipped while the last one is in the queue. A job that comes back is stored, whatever its id has become since. */
export function isDuplicateOfSharedId(state: ShardState, queue: QueueState): boolean {
  const { ids, origin } = state.arriving;
  return !origin.sharesId && isLiving(lastStatus(state, queue.id, trackedDigestIn(ids)!, false)!);
}

/** Before version 78, a job kept its id beyond the window only while it waited, and only if the window was at least a day. */
export const tookIdEarlier = ({ config }: QueueState, { state }: MessageStatus): boolean =>
  (state === 'waiting' || state === 'delayed') && config.deduplication!.window!.ms >= 86_400_000;
