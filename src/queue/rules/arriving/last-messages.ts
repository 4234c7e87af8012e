import { reached } from '../../../lib/reached.ts';
import type { FailedAttempt } from '../../../message/failure-reason.ts';
import { replacedBy } from '../../../message/job-key.ts';
import { keepsLast } from '../../commands/queue-config.ts';
import { NEVER } from '../../commands/shard-time.ts';
import { ReferenceState } from '../../pages/chunk-storage.ts';
import { NOT_FOUND } from '../../pages/id-table.ts';
import { keyedIdAt } from '../../pages/key-columns.ts';
import type { ReferenceChunk } from '../../pages/reference-chunks.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { releaseReference } from '../leaving/drop-reference.ts';
import { listAllExpiries } from '../leaving/expiry-tracking.ts';
import { removeReady } from '../leaving/give-up.ts';
import { claimKeyHolder, keepsLastJob } from '../remembering/job-keys.ts';
import { trackEnd } from '../remembering/tracking.ts';
import { wake } from '../waiting/delayed-messages.ts';
import { countDuplicate, idOf } from './deduplication.ts';

/**
 * A change that comes while its job runs must not be lost. So a queue can keep the last message with each id, and a job with `keepsLast`
 * asks the same for its key:
 *
 * | the earlier message | the new one |
 * | --- | --- |
 * | waits or is delayed, also as a follower | replaces it, and takes its position, so that frequent changes cannot starve it |
 * | is with a consumer | is its follower (`QueuedIds`): it waits until that one has left, and runs instead of its retry |
 *
 * In a queue with message groups, positions are the order of a group. So the new job goes to the end, and the one that it replaces leaves.
 */

/** The position of the waiting message that the arriving one replaces; `NOT_FOUND`: there is none. */
function findReplaced(state: ShardState, queue: QueueState): number {
  const position = keepsLastJob(state, queue) ? claimKeyHolder(state, queue) : findSameId(state, queue);
  if (position === NOT_FOUND) return NOT_FOUND;
  const chunk = queue.messages.chunkOfHeld(position);
  return chunk.storage!.states[chunk.slotOf(position)] === ReferenceState.checkedOut ? NOT_FOUND : position;
}

function findSameId(state: ShardState, { config, queuedIds }: QueueState): number {
  const id = queuedIds && keepsLast(config) ? idOf(state, config.deduplication!) : undefined;
  return id === undefined ? NOT_FOUND : queuedIds!.find(id);
}

/** The position that the arriving message takes, because it replaces the message there; `NOT_FOUND`: it needs a new one. */
export function replaceWaiting(state: ShardState, queue: QueueState): number {
  const position = findReplaced(state, queue);
  if (position === NOT_FOUND) return NOT_FOUND;
  if (queue.messages.isAside(position)) wake(state, queue, position);
  const successor = keepsLastJob(state, queue)
    ? { worker: '', reason: replacedBy(state.arriving.key!.jobId) }
    : undefined;
  if (successor !== undefined && queue.grouped !== undefined) {
    removeReady(state, queue, position, 'replaced', successor);
    return NOT_FOUND;
  }
  replace(state, queue, position, successor);
  return position;
}

/** Replaces the message at `position` with the arriving one, which is ready. */
function replace(state: ShardState, queue: QueueState, position: number, successor: FailedAttempt | undefined): void {
  reached('shard.waiting-message-replaced');
  const { messages } = queue;
  const { arriving } = state;
  const chunk = messages.chunkOfHeld(position);
  state.tracker.touch(chunk);
  const slot = chunk.slotOf(position);
  const { tracked, times } = chunk.storage!;
  if (tracked !== undefined) trackEnd(state, queue, chunk, slot, 'replaced', successor);
  if (times !== undefined || arriving.timeMs !== NEVER) listAllExpiries(state, queue);
  messages.readyBytes += arriving.length - arriving.uncountedBytes - chunk.storage!.sizeAt(slot);
  releaseReference(state, chunk, slot);
  chunk.replace(state.pool, slot, arriving);
  countDuplicate(state, queue);
}

/**
 * The time until which the arriving message at `position` is delayed. The first waiting message with its id has set the latest possible
 * time.
 */
export function delayedUntilMs(state: ShardState, queue: QueueState, position: number, askedMs: number): number {
  const { deduplication } = queue.config;
  if (deduplication?.delayMaxMs === undefined || !keepsLast(queue.config)) return askedMs;
  if (idOf(state, deduplication) === undefined) return askedMs;
  const chunk = queue.messages.chunkOfHeld(position);
  const slot = chunk.slotOf(position);
  const ends = chunk.storage!.delayEndColumn();
  ends[slot] ||= Math.max(askedMs, state.timeMs + deduplication.delayMaxMs);
  return Math.min(askedMs, ends[slot]!);
}

/** Whether a later message with the same id or key waits for this one, which a consumer has. */
export const isOutdated = (queue: QueueState, chunk: ReferenceChunk, slot: number): boolean =>
  queue.followerOf(chunk, slot) !== undefined;

/** The reason in the state of a running job that is replaced by its follower. Undefined: the two share an id, not a key. */
export function replacedByFollower(
  { messages, tracking }: QueueState,
  chunk: ReferenceChunk,
  slot: number,
): string | undefined {
  const position = tracking?.keys.followerOf(chunk, slot);
  if (position === undefined) return undefined;
  const other = messages.chunkOfHeld(position);
  return replacedBy(keyedIdAt(other.storage!, other.slotOf(position)));
}
