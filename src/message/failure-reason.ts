import { shortened } from './text.ts';

/** The maximum length of a reason in bytes of UTF-8; longer ones are cut. */
export const REASON_BYTES_MAX = 1_024;
/** The maximum length of a reason after `withoutNumbers`, in bytes of UTF-8. */
const ALIKE_BYTES_MAX = 256;

/** The reason that a consumer gave for a failure, shortened. Undefined: the consumer gave none. */
export const failureReason = (text: string): string | undefined =>
  shortened(text.trim(), REASON_BYTES_MAX).trimEnd() || undefined;

/** Only ASCII letters, because the other letters that Node.js knows depend on its version. */
const WORD = /[0-9A-Za-z_-]+/g;
const DIGIT = /[0-9]/;
/** Parts of a time, an address or a long number. */
const PARTS = /#(?:[.,:]#)+/g;
const STATUS = /^[1-5][0-9][0-9] (?=[A-Z])/;

/**
 * Replaces numbers and ids by `#`, so that reasons which differ only in them are counted together. Replicated machines store the result, so
 * a change needs a new version.
 */
export const withoutNumbers = (reason: string): string =>
  shortened(reason.replace(WORD, word => (DIGIT.test(word) ? '#' : word)).replace(PARTS, '#'), ALIKE_BYTES_MAX);

/** Like `withoutNumbers`, but keeps the HTTP status at the beginning of a reason such as `404 Not Found`. */
export function normalizeReason(reason: string): string {
  const [status = ''] = STATUS.exec(reason) ?? [];
  return shortened(status + withoutNumbers(reason.slice(status.length)), ALIKE_BYTES_MAX);
}

/** A failed attempt at a message. */
export interface FailedAttempt {
  /** The name of the client that had the message; may be empty. */
  readonly worker: string;
  /** The reason that the client gave; may be empty. */
  readonly reason: string;
}

/** This number of different failed jobs shows that the cause is not one invalid job. */
export const SEVERAL = 3;
