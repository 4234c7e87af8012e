import { reached } from '../../../lib/reached.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import type { FailedAttempt } from '../../../message/failure-reason.ts';
import { Settlement } from '../../commands/commands.ts';
import { DELIVERY_COUNT_MAX } from '../../commands/limits.ts';
import { NEVER, ON_HOLD_MS } from '../../commands/shard-time.ts';
import { type ChunkStorage, ReferenceState } from '../../pages/chunk-storage.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { failureRulesOf } from '../failing/failure-rules.ts';
import { failureOfDeadLetter, storeFailure } from '../failing/failures.ts';
import { countCrash } from '../failing/isolation.ts';
import { countsAsAttempt, pauseMsOf } from '../failing/retry-pause.ts';
import { dropPurged } from '../leaving/drop-reference.ts';
import { rescheduleExpiry } from '../leaving/expiry-tracking.ts';
import { scheduleDeadline } from '../next-deadline.ts';
import { forgetResult } from '../remembering/results.ts';
import { delay, markSuspect } from '../waiting/delayed-messages.ts';
import { reserve, stampReadySince, turnMs, waitBehindGroup } from '../waiting/waiting.ts';
import type { Fate } from './fate.ts';

/**
 * Returns the message to its position, or delays it first. It carries `redelivered` from now on if a client may have seen it.
 *
 * A job on hold is delayed until `ON_HOLD_MS`. So it holds up its group and its barrier as a job does that waits for a retry, keeps its id
 * and its key, counts towards the length limit, and is no probe. Only `retryNow` makes it due.
 */
export function requeue(state: ShardState, fate: Fate, askedMs: number): void {
  const { consumer, chunk, i, countsAs } = fate;
  const queue = consumer.queue!;
  const failure = fate.kind === 'on-hold' ? lastFailureOf(state, fate) : fate.failure;
  const { messages } = queue;
  const position = chunk.positionAt(i);
  dropPurged(state, queue, chunk);
  state.tracker.touch(chunk);
  const storage = chunk.storage!;
  storage.endProgress(i);
  const isOnHold = fate.kind === 'on-hold' || storage.delayedAgainUntilMs(i) === ON_HOLD_MS;
  const delayMs = delayLeftMs(state, storage, i);
  const pauseMs = Math.max(countsAs === Settlement.unseen ? 0 : countAttempt(state, fate, askedMs), delayMs);
  if (failure !== undefined) storeFailure(state, queue, chunk, i, failure);
  if (storage.tracked !== undefined) forgetResult(state, queue, storage.idOf(i, 'tracked'));
  const timeMs = storage.times?.[i] ?? NEVER;
  // An expired message is not delayed.
  if ((isOnHold || pauseMs > 0 || storage.isDeferred(i)) && timeMs > state.timeMs) {
    reached('shard.returned-message-rests');
    delay(state, queue, position, isOnHold ? ON_HOLD_MS : state.timeMs + pauseMs);
    return;
  }
  if (storage.isSuspect(i) && timeMs > state.timeMs && failureRulesOf(state).mayIsolate(state, queue, chunk, i, true)) {
    markSuspect(state, queue, position);
    return;
  }
  if (turnMs(queue, chunk, i) > state.timeMs && timeMs > state.timeMs) {
    waitBehindGroup(state, queue, chunk, i);
    state.counters.ready++;
    return;
  }
  storage.states[i] = ReferenceState.ready;
  messages.readyBytes += storage.sizeAt(i);
  messages.putBack(position);
  stampReadySince(state, chunk, i);
  rescheduleExpiry(messages, position, timeMs);
  scheduleDeadline(state, queue);
  state.counters.ready++;
  state.pending.touch(queue);
  reserve(state, queue, chunk, i);
}

/** A job on hold has the reason that its dead letter would have. */
function lastFailureOf(state: ShardState, { consumer, chunk, i, countsAs, failure }: Fate): FailedAttempt {
  reached('shard.job-on-hold');
  const { worker = consumer.worker, reason } = failureOfDeadLetter(state, consumer.queue!, chunk, i, failure) ?? {};
  return { worker, reason: reason || (countsAs === Settlement.discard ? 'rejected' : 'delivery_limit') };
}

/** The time for which a message that an operator has taken is still delayed. */
function delayLeftMs({ timeMs }: ShardState, storage: ChunkStorage, i: number): number {
  const untilMs = storage.delayedAgainUntilMs(i);
  if (untilMs === 0) return 0;
  storage.setDelayedAgainUntilMs(i, 0);
  return untilMs - timeMs;
}

/** Messages may be released without limit. When the count has reached its maximum, further failures reduce the pardons instead. */
function countReturn({ version }: ShardState, storage: ChunkStorage, i: number, isFailure: boolean): void {
  const { counts } = storage;
  const isFull = version >= VERSIONS.releases && counts[i]! >= DELIVERY_COUNT_MAX - 1;
  if (!isFull) {
    counts[i] = Math.min(counts[i]! + 1, DELIVERY_COUNT_MAX);
    if (!isFailure) storage.pardonColumn()[i]!++;
  } else if (isFailure && storage.pardons?.[i]) storage.pardons[i]!--;
}

/** Counts the return of a message, and returns its delay. */
function countAttempt(state: ShardState, { consumer, chunk, i, countsAs }: Fate, askedMs: number): number {
  const queue = consumer.queue!;
  state.totalsOf(queue).returned++;
  const storage = chunk.storage!;
  countReturn(state, storage, i, countsAsAttempt(queue.config, countsAs));
  if (countsAs === Settlement.lost || countsAs === Settlement.ended) countCrash(consumer, storage, i);
  if (countsAs === Settlement.postponed || askedMs > 0) return askedMs;
  return pauseMsOf(queue.config, countsAs, storage.countedFailuresAt(i), chunk.positionAt(i), storage.ownRetriesAt(i));
}
