import { failed, type Result, succeeded } from '../lib/result.ts';
import { DURATION_EXAMPLES, parseDuration } from '../lib/typed-values.ts';

/** The clock of a test broker is at most this far ahead. A further `advance` is refused. */
const AHEAD_YEARS_MAX = 1_000;

/** Parses the time of `advance`, for a clock that is already `aheadMs` ahead. A number without a unit is in seconds. */
export function advanceMs(time: string, aheadMs = 0): Result<number, string> {
  const ms = parseDuration(/^[\d.\s]+$/.test(time) ? `${time}s` : time);
  if (ms === undefined) return failed(`"advance ${time}" is not known: use a time such as ${DURATION_EXAMPLES}`);
  return aheadMs + ms <= parseDuration(`${AHEAD_YEARS_MAX}y`)!
    ? succeeded(ms)
    : failed(`the time can advance by at most ${AHEAD_YEARS_MAX} years in total`);
}
