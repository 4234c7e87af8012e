import { reached } from '../../../lib/reached.ts';
import type { CommandOf } from '../../commands/command-table.ts';
import type { Outcome } from '../../commands/outcomes.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { scheduleDeadline } from '../next-deadline.ts';

/**
 * Ends the retry delays of messages at an operator's request. Only the due time changes. `wakeDueMessages` then treats each message like
 * any other whose delay is over. So message groups, a pause, a rate limit and a circuit breaker still apply, and a suspected poison message
 * stays suspected.
 *
 * A job on hold gets all its attempts back, as a dead letter does in a redrive.
 *
 * A message that has failed again since the operator chose it has a different number of failures, and keeps its new delay.
 */
export function retryNow(state: ShardState, queue: QueueState, { retries }: CommandOf<'retry-now'>): Outcome {
  const { messages } = queue;
  let ended = 0;
  for (const { position, failures } of retries) {
    if (!messages.isDelayed(position)) continue;
    const chunk = messages.chunkOfHeld(position);
    const [storage, slot] = [chunk.storage!, chunk.slotOf(position)];
    // There are two kinds of retry: a message that has failed in this queue, and a new message that a worker has published as a retry. The
    // second kind has 0 failures.
    const isOnHold = storage.isOnHold(slot);
    const isRetry = failures > 0 ? !storage.isDeferred(slot) : storage.isRetry(slot);
    const isMeant = (isOnHold || isRetry) && storage.failuresAt(slot, 1) === failures;
    if (!isMeant || storage.dueMs(slot) <= state.timeMs) continue;
    reached('shard.retry-runs-now');
    state.tracker.touch(chunk);
    messages.leaveAside(chunk, slot);
    if (isOnHold) storage.forgetAttempts(slot);
    messages.setAside(chunk, slot, state.timeMs);
    state.hash.mixWide(position);
    ended++;
  }
  scheduleDeadline(state, queue);
  return { kind: 'retried', messages: ended };
}
