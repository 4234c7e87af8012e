import { VERSIONS } from '../../../lib/versions.ts';
import { SEVERAL } from '../../../message/failure-reason.ts';
import { Settlement } from '../../commands/commands.ts';
import { REPEATED_MIN } from '../../commands/limits.ts';
import { knowsRetries } from '../../commands/queue-config.ts';
import { WAS_DEFERRED } from '../../pages/chunk-storage.ts';
import { AttemptHistory } from '../../state/attempt-history.ts';
import type { QueueState } from '../../state/queue-state.ts';
import { INTERRUPTION_GAP_MS, RecentAttempts, type RecentFailure } from '../../state/recent-attempts.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { countsAsAttempt, hasFailed } from '../failing/retry-pause.ts';
import type { Fate } from './fate.ts';

/** Consumers also release messages when they shut down. So a release without a reason is a failure only after this number of returns. */
const FREE_RELEASES = 2;

/** Records a success or a failure in `RecentAttempts` and `AttemptHistory`. It is called before the settlement changes the message. */
export function recordAttempt(state: ShardState, fate: Fate): void {
  const { timeMs } = state;
  const { kind, consumer, chunk, i, outcome, failure: attempt } = fate;
  if (consumer.state === 'operator') return;
  const queue = consumer.queue!;
  queue.attempts ??= new RecentAttempts();
  const { attempts } = queue;
  if (outcome === Settlement.settle || outcome === Settlement.taken) {
    attempts.succeededMs = timeMs;
    countInHistory(state, queue, false);
  }
  recordInterruption(attempts, fate, timeMs);
  if (!isFailure(fate)) return;
  countInHistory(state, queue, true);

  const storage = chunk.storage!;
  const position = chunk.positionAt(i);
  const end = kind === 'requeued' || kind === 'acknowledged' ? kind : 'gone';
  // Shovels and webhooks have reports of their own.
  const isOfShovel = consumer.role.isInNode;
  const isReleased = !isOfShovel && !countsAsAttempt(queue.config, outcome);
  const releases = isReleased ? (storage.pardons?.[i] ?? 0) + 1 : 0;
  const failure: RecentFailure = { priority: chunk.priority, position, atMs: timeMs, outcome, attempt, releases, end };
  if (end === 'requeued' && Math.max(storage.failuresAt(i, 0) + 1, releases) >= REPEATED_MIN)
    attempts.repeated = failure;
  if (isOfShovel) return;
  attempts.last = failure;
  if (end === 'requeued' && hasFailed(outcome)) attempts.acknowledgedReason = undefined;
  if (end === 'acknowledged') {
    attempts.acknowledgedReason = attempt?.reason;
    // The retry that a framework has published is no further job. It is marked, or was the newest message at the last such failure.
    const isMarked = knowsRetries(queue.config) ? storage.retriesAt(i) > 0 : storage.deferrals?.[i] === WAS_DEFERRED;
    const isRetry = isMarked || position === attempts.retryPosition;
    attempts.retryPosition = fate.isRetried ? queue.messages.tail - 1 : undefined;
    if (isRetry) return;
  }
  attempts.jobs = [...attempts.jobs.filter(job => job.position !== position), failure].slice(-SEVERAL);
}

function countInHistory(state: ShardState, queue: QueueState, isFailed: boolean): void {
  if (state.version < VERSIONS.v1_1_0) return;
  const totals = state.totalsOf(queue);
  totals.attempts ??= new AttemptHistory();
  totals.attempts.count(state.dayTimes.dayMs(state.timeMs), isFailed);
}

function recordInterruption(attempts: RecentAttempts, { kind, chunk, i, outcome }: Fate, timeMs: number): void {
  const known = attempts.interrupted;
  const isInterrupted = kind === 'requeued' && (outcome === Settlement.spared || outcome === Settlement.ended);
  if (known === undefined && !isInterrupted) return;
  const position = chunk.positionAt(i);
  const isCurrent = known !== undefined && timeMs - known.atMs < INTERRUPTION_GAP_MS;
  if (isCurrent && known.position !== position) return;
  if (isInterrupted)
    attempts.interrupted = { priority: chunk.priority, position, atMs: timeMs, count: isCurrent ? known.count + 1 : 1 };
  else if (kind !== 'requeued' || !isCurrent) attempts.interrupted = undefined;
}

function isFailure({ outcome, failure, chunk, i }: Fate): boolean {
  if (outcome === Settlement.released && failure === undefined) return chunk.storage!.counts[i]! >= FREE_RELEASES;
  return hasFailed(outcome) || outcome === Settlement.lost || outcome === Settlement.discard;
}
