/**
 * The retry options of a single job: its number of attempts and its retry delays. The options are stored in message headers, and the worker
 * applies them when the handler throws. The queue does not read these headers, so after a worker crashes, only the queue's own limit of
 * attempts applies.
 */
import { DELAY_MAX_MS } from '../../message/delay-header.ts';
import { type Checks, milliseconds, whole } from '../values/checks.ts';
import type { Value } from '../values/fields.ts';

/** The options of `Jobs.publish` for the retries of one job. */
export interface RetryRules {
  /**
   * The maximum number of attempts for this job. It must not be above the queue's `attempts`, and counts only when the handler
   * throws. If the worker crashes instead, the job runs again up to the queue's limit.
   */
  readonly attempts?: number;
  /** The delay before this job's first retry, in milliseconds. Default: the queue's retry delay. */
  readonly retryAfterMs?: number;
  /** The whole number by which this job's retry delay is multiplied after each failure. Default: the queue's multiplier. */
  readonly retryMultiplier?: number;
}

/** The queue arguments that control retries. */
export interface RetryArguments {
  readonly 'x-delivery-limit'?: number;
  readonly 'x-delayed-retry-min'?: number;
  readonly 'x-delayed-retry-max'?: number;
  readonly 'x-delayed-retry-multiplier'?: number;
}

export const ATTEMPTS = whole(1, 2 ** 31);

export const RETRY_RULES: Checks<RetryRules> = {
  attempts: ATTEMPTS,
  retryAfterMs: milliseconds(DELAY_MAX_MS),
  retryMultiplier: whole(1),
};

export const RETRY_HEADERS = {
  attempts: 'x-warren-attempts',
  retryAfterMs: 'x-warren-retry-after-ms',
  retryMultiplier: 'x-warren-retry-multiplier',
} as const satisfies Record<keyof RetryRules, string>;

type Headers = Readonly<Record<string, Value>>;

export function addRetryHeaders(headers: Record<string, Value>, rules: RetryRules): void {
  const { attempts, retryAfterMs, retryMultiplier } = rules;
  if (attempts !== undefined) headers[RETRY_HEADERS.attempts] = attempts;
  if (retryAfterMs !== undefined) headers[RETRY_HEADERS.retryAfterMs] = retryAfterMs;
  if (retryMultiplier !== undefined) headers[RETRY_HEADERS.retryMultiplier] = retryMultiplier;
}

/**
 * Returns a retry option from a job's headers, or undefined unless it is a whole number of at least `min`. Numeric strings are accepted,
 * because publishers of other protocols may send them.
 */
function ruleIn(headers: Headers, rule: keyof RetryRules, min: number): number | undefined {
  const value = headers[RETRY_HEADERS[rule]];
  const isNumeral =
    typeof value === 'number' || typeof value === 'bigint' || (typeof value === 'string' && value !== '');
  return isNumeral && Number.isInteger(Number(value)) && Number(value) >= min ? Number(value) : undefined;
}

/** Returns the job's own limit of attempts from its headers, or Infinity if the job sets none. */
export const ownAttempts = (headers: Headers): number => ruleIn(headers, 'attempts', 1) ?? Number.POSITIVE_INFINITY;

/** Returns the number of attempts that a queue with these arguments allows per job, or Infinity if there is no limit. */
export function attemptsOf({ 'x-delivery-limit': retries = -1 }: RetryArguments): number {
  return retries < 0 ? Number.POSITIVE_INFINITY : retries + 1;
}

/**
 * Returns the retry delay after the given failed attempt, by the job's own options. Returns 0 if the job sets none, which means that the
 * queue's delay applies.
 */
export function ownDelayMs(headers: Headers, attempt: number, queue: RetryArguments): number {
  const [ownMs, ownMultiplier] = [ruleIn(headers, 'retryAfterMs', 0), ruleIn(headers, 'retryMultiplier', 1)];
  if (ownMs === undefined && ownMultiplier === undefined) return 0;
  const firstMs = ownMs ?? queue['x-delayed-retry-min'] ?? 0;
  if (firstMs === 0) return 1;
  const grownMs = firstMs * (ownMultiplier ?? queue['x-delayed-retry-multiplier'] ?? 1) ** (attempt - 1);
  return Math.min(grownMs, Math.max(firstMs, queue['x-delayed-retry-max'] ?? DELAY_MAX_MS), DELAY_MAX_MS);
}
