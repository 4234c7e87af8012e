import { DELAY_MAX_MS } from './delay-header.ts';
import { type FieldTable, quantityOf, textOf } from './field-table.ts';

/** The attempts and delays that one job asks for in its headers. They override those of its queue. */
export interface OwnRetries {
  /** The maximum number of attempts. The queue's limit still applies if it is lower. */
  readonly attempts?: number | undefined;
  /** The delay before the first retry. */
  readonly retryAfterMs?: number | undefined;
  /** The factor from one delay to the next one. */
  readonly retryMultiplier?: number | undefined;
}

export const RETRY_HEADERS = {
  attempts: 'x-warren-attempts',
  retryAfterMs: 'x-warren-retry-after-ms',
  retryMultiplier: 'x-warren-retry-multiplier',
} as const satisfies Record<keyof OwnRetries, string>;

/** The maximum of `attempts` and `retryMultiplier`. A higher number has the same effect, so it is read as this one. */
export const OWN_NUMBER_MAX = 2 ** 31;

/**
 * Reads the headers, whose values `valueOfHeader` returns. Numeric strings are accepted, because some protocols have no other values.
 * Anything but an integer in the range of its option is ignored.
 */
export function readOwnRetries(valueOfHeader: (name: string) => unknown): OwnRetries {
  const read = (option: keyof OwnRetries, min: number, max: number): number | undefined => {
    const value = valueOfHeader(RETRY_HEADERS[option]);
    const isNumeral =
      typeof value === 'number' || typeof value === 'bigint' || (typeof value === 'string' && value !== '');
    const number = isNumeral ? Number(value) : Number.NaN;
    return Number.isInteger(number) && number >= min ? Math.min(number, max) : undefined;
  };
  return {
    attempts: read('attempts', 1, OWN_NUMBER_MAX),
    retryAfterMs: read('retryAfterMs', 0, DELAY_MAX_MS),
    retryMultiplier: read('retryMultiplier', 1, OWN_NUMBER_MAX),
  };
}

export const ownRetriesOf = (headers: FieldTable | undefined): OwnRetries =>
  readOwnRetries(name => quantityOf(headers?.get(name)) ?? textOf(headers?.get(name)));

/** Whether the job must not run twice, as a payment. No circuit breaker excuses its failure. */
export const isSingleAttempt = (own: OwnRetries | undefined): boolean => own?.attempts === 1;

/** Whether a job that has failed this number of times has no attempt left by its own limit. */
export const hasUsedOwnAttempts = (own: OwnRetries | undefined, failures: number): boolean =>
  own?.attempts !== undefined && failures >= own.attempts;
