/** The retry options of a single job: its number of attempts and its retry delays. They are sent as headers, and the queue applies them. */

import { DELAY_MAX_MS } from '../../message/delay-header.ts';
import { OWN_NUMBER_MAX, RETRY_HEADERS, readOwnRetries } from '../../message/own-retries.ts';
import { type Checks, integer, milliseconds } from '../values/checks.ts';
import type { Value } from '../values/fields.ts';

/** The options of `Jobs.publish` for the retries of one job. */
export interface RetryRules {
  /**
   * The maximum number of attempts for this job. It must not be above the queue's `attempts`, and a crash of the worker uses
   * an attempt, as an error does.
   */
  readonly attempts?: number;
  /** The delay before this job's first retry, in milliseconds. Default: the queue's retry delay. */
  readonly retryAfterMs?: number;
  /** The whole number by which this job's retry delay is multiplied after each failure. Default: the queue's multiplier. */
  readonly retryMultiplier?: number;
}

/** The queue argument that limits the attempts. */
export interface RetryArguments {
  readonly 'x-delivery-limit'?: number;
}

export const ATTEMPTS = integer(1, OWN_NUMBER_MAX);

export const RETRY_RULES: Checks<RetryRules> = {
  attempts: ATTEMPTS,
  retryAfterMs: milliseconds(DELAY_MAX_MS),
  retryMultiplier: integer(1),
};

type Headers = Readonly<Record<string, Value>>;

export function addRetryHeaders(headers: Record<string, Value>, rules: RetryRules): void {
  const { attempts, retryAfterMs, retryMultiplier } = rules;
  if (attempts !== undefined) headers[RETRY_HEADERS.attempts] = attempts;
  if (retryAfterMs !== undefined) headers[RETRY_HEADERS.retryAfterMs] = retryAfterMs;
  if (retryMultiplier !== undefined) headers[RETRY_HEADERS.retryMultiplier] = retryMultiplier;
}

/** Returns the job's own limit of attempts from its headers, or Infinity if the job sets none. */
export const ownAttempts = (headers: Headers): number =>
  readOwnRetries(name => headers[name]).attempts ?? Number.POSITIVE_INFINITY;

/** Returns the number of attempts that a queue with these arguments allows per job, or Infinity if there is no limit. */
export function attemptsOf({ 'x-delivery-limit': retries = -1 }: RetryArguments): number {
  return retries < 0 ? Number.POSITIVE_INFINITY : retries + 1;
}
