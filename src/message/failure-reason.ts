import { matchesPattern, shortened } from './text.ts';

/** The maximum length of a reason in bytes of UTF-8; longer ones are cut. */
export const REASON_BYTES_MAX = 1_024;
/** The maximum length of a reason after `withoutNumbers`, in bytes of UTF-8. */
export const ALIKE_BYTES_MAX = 256;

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

/** A number, an id, or several that form a time or an address, after each of their characters was replaced by `#`. */
const MASKED = /#+(?:[.,:]#+)*/g;
/** In `order #17`, the sign belongs to the number. */
const WILDCARD = /(?<=^|[.,:])#+(?=$|[.,:])/g;

/** Workers append these texts to an error: `warren-client` the first one, and `warren_celery` the others. */
const ADDITIONS = [': ', ' (caused by ', ' (not stored as its result)'];

/** Splits a reason into its numbers and ids, and the text around them. */
function numbersIn(reason: string): { readonly numbers: string[]; readonly around: string } {
  const numbers: string[] = [];
  const masked = reason.replace(WORD, word => (DIGIT.test(word) ? '#'.repeat(word.length) : word));
  const around = masked.replace(MASKED, ({ length }, at: number) => {
    numbers.push(reason.slice(at, at + length));
    return '#';
  });
  return { numbers, around };
}

/**
 * Returns the function that compares reasons with a filter. `named`: they are equal, except where the filter has `#` for a number or an id,
 * or the filter is the name of the reason's group. `similar`: the reason has other numbers, or ends with a cause that the filter lacks.
 */
export function reasonFilter(filter: string): (reason: string) => 'named' | 'similar' | undefined {
  const alike = normalizeReason(filter);
  const { numbers, around } = numbersIn(filter);
  const patterns = numbers.map(number => number.replace(WILDCARD, '*'));
  const beginnings = ADDITIONS.map(addition => shortened(alike + addition, ALIKE_BYTES_MAX));
  return reason => {
    const group = normalizeReason(reason);
    if (group !== alike) return beginnings.some(beginning => group.startsWith(beginning)) ? 'similar' : undefined;
    if (filter === group) return 'named';
    const own = numbersIn(reason);
    const isNamed = own.around === around && own.numbers.every((number, i) => matchesPattern(number, patterns[i]!));
    return isNamed ? 'named' : 'similar';
  };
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
