import type { Digest } from '../../../lib/digest.ts';
import { BATCH_HEADER } from '../../../message/batch.ts';
import { isHistory, queueOfHistory } from '../../commands/histories.ts';
import { NOT_FOUND } from '../../pages/id-table.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { rescheduleExpiry } from '../leaving/expiry-tracking.ts';
import { joinsBatch, takesBatches } from '../waiting/final-jobs.ts';
import { arrivingGroup } from '../waiting/message-groups.ts';

/**
 * The final job of a batch needs the results of the parts, however long it waits. So the reference of such a result has the group of its
 * batch. While that group has a job in the queue, the result does not expire: its time begins again.
 */

/** Gives the arriving result the group of the job with this id, if that belongs to a batch and is in the queue. */
export function takeBatchOfJob(state: ShardState, queue: QueueState, id: Digest): void {
  const position = takesBatches(state, queue) ? queue.tracking!.living.find(id) : NOT_FOUND;
  const number = position === NOT_FOUND ? 0 : groupAt(queue, position);
  state.arriving.messageGroups = number === 0 ? undefined : [{ header: BATCH_HEADER, number }];
}

/** Called when the queue's `results` have stored the arriving result. One from a backup has brought its group along. */
export function storeBatchOfResult(state: ShardState, queue: QueueState, results: QueueState): void {
  if (!joinsBatch(state, queue)) return;
  const position = results.queuedIds!.find(state.arriving.ids![0]!.digest);
  const chunk = results.messages.chunkOfHeld(position);
  chunk.storage!.messageGroupColumns().messageGroups[chunk.slotOf(position)] = arrivingGroup(state, queue)!;
}

/** The group of the unfinished batch that needs the result at this position; 0: there is none, or the queue holds no results. */
export function batchNeeding(state: ShardState, results: QueueState, position: number): number {
  const batch = isHistory(results.id) ? groupAt(results, position) : 0;
  return batch !== 0 && state.queues.get(queueOfHistory(results.id))?.grouped?.headOf(batch) !== undefined ? batch : 0;
}

/** Lets the time of the result at this position begin again. */
export function renewResult(state: ShardState, { messages, messageTtlMs }: QueueState, position: number): void {
  const chunk = messages.chunkOfHeld(position);
  const timeMs = state.timeMs + messageTtlMs;
  state.tracker.touch(chunk);
  chunk.setTime(state.pool, chunk.slotOf(position), timeMs);
  rescheduleExpiry(messages, position, timeMs);
  state.hash.mix(position);
}

function groupAt({ messages }: QueueState, position: number): number {
  const chunk = messages.chunkOfHeld(position);
  return chunk.storage!.messageGroupOf(chunk.slotOf(position));
}
