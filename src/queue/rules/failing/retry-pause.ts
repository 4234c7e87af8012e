import { DELAY_MAX_MS } from '../../../message/delay-header.ts';
import { hasUsedOwnAttempts, type OwnRetries } from '../../../message/own-retries.ts';
import { Settlement } from '../../commands/commands.ts';
import { CIRCUIT_RETRY_MS } from '../../commands/limits.ts';
import type { QueueConfig, Retries } from '../../commands/queue-config.ts';

const UNCOUNTED: ReadonlySet<Settlement> = new Set([Settlement.released, Settlement.spared, Settlement.ended]);

/** Whether a message that is returned in this way has failed once more. Does not apply to `unseen`. */
export const countsAsAttempt = ({ retries }: QueueConfig, how: Settlement): boolean =>
  !UNCOUNTED.has(how) && (retries?.type === undefined || how !== Settlement.return);

/** Whether the consumer could not process the message. Circuit breakers also count failures that do not count for the message. */
export const hasFailed = (how: Settlement): boolean =>
  how === Settlement.failed || how === Settlement.postponed || how === Settlement.return || how === Settlement.released;

/** Whether a message that is returned in this way is delayed. */
function isPaused({ type }: Retries, how: Settlement): boolean {
  if (how === Settlement.spared || how === Settlement.ended) return false;
  const isReturned = how === Settlement.return || how === Settlement.released;
  switch (type) {
    case undefined:
      return how !== Settlement.lost;
    case 'all':
      return true;
    case 'returned':
      return isReturned;
    case 'failed':
      return !isReturned;
    case 'disabled':
      return false;
  }
}

/** The queue's delays, overridden by those of the job. They apply even if the queue delays no failures, and are constant by default. */
function delaysOf(queue: Retries | undefined, own: OwnRetries | undefined): Retries | undefined {
  if (own === undefined || (own.retryAfterMs ?? own.retryMultiplier) === undefined) return queue;
  const minMs = own.retryAfterMs ?? queue?.minMs ?? 0;
  return {
    type: queue?.type === 'all' || queue?.type === 'failed' ? queue.type : undefined,
    minMs: minMs || undefined,
    multiplier: own.retryMultiplier ?? queue?.multiplier ?? 1,
    maxMs: Math.max(minMs, queue?.maxMs ?? DELAY_MAX_MS),
    jitter: queue?.jitter,
  };
}

/**
 * The delay of a returned message. `attempts`: the number of its failures, including this one. `position`: its place in the queue, from
 * which every replica derives the same random part.
 */
export function pauseMsOf(
  config: Pick<QueueConfig, 'retries' | 'circuitBreaker'>,
  how: Settlement,
  attempts: number,
  position: number,
  own?: OwnRetries,
): number {
  const retries = delaysOf(config.retries, own);
  const leastMs = config.circuitBreaker !== undefined && hasFailed(how) ? CIRCUIT_RETRY_MS : 0;
  if (retries?.minMs === undefined || !isPaused(retries, how)) return leastMs;
  const { type, minMs, multiplier, jitter = 0 } = retries;
  const step = Math.max(1, attempts);
  const wantedMs = multiplier === undefined ? minMs * step : minMs * multiplier ** (step - 1);
  const { maxMs = type !== undefined && multiplier === undefined ? minMs : DELAY_MAX_MS } = retries;
  const pauseMs = Math.min(wantedMs, maxMs, DELAY_MAX_MS);
  return Math.max(leastMs, Math.round(pauseMs * (1 - (jitter / 100) * jitterOf(position + attempts))));
}

/** A pseudo-random number from 0 to below 1. */
export const jitterOf = (seed: number): number => (Math.imul(seed, 0x9e3779b1) >>> 0) / 2 ** 32;

/**
 * The maximum delay of a message that is returned after `failed` earlier failures. The nodes of consumers use it, because they know neither
 * the place of the message nor the random part. 0: there is no delay, or the queue gives the message up.
 */
export function longestPauseMs(config: QueueConfig, how: Settlement, failed: number, own?: OwnRetries): number {
  const { deliveryLimit, retries } = config;
  const isFailure = countsAsAttempt(config, how);
  if (isFailure && deliveryLimit !== undefined && failed >= deliveryLimit) return 0;
  if (isFailure && hasUsedOwnAttempts(own, failed + 1)) return 0;
  return pauseMsOf({ ...config, retries: { ...retries, jitter: 0 } }, how, isFailure ? failed + 1 : failed, 0, own);
}
