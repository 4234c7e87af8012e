import { STATUS_CODES } from 'node:http';
import type { Result } from '../../lib/result.ts';
import { shortened } from '../../message/text.ts';
import { type SentSecrets, withoutSecrets } from './sent-secrets.ts';

/** The size of the beginning of a body from which a reason is made. */
export const RESPONSE_TEXT_BYTES = 64 * 1024;

/** The response of an endpoint. */
export interface EndpointResponse {
  readonly status: number;
  /** The beginning of the body. */
  readonly text: string;
  /** The value of the header `retry-after`. */
  readonly retryAfter: string | undefined;
}

/**
 * Why there was no response. `refused`: the configuration does not allow the address, so there was no call. `connection`: no connection to the
 * host was made. `call`: the call failed on a connection.
 */
export interface NoResponse {
  readonly reason: string;
  readonly stage: 'refused' | 'connection' | 'call';
}

export type CallResult = Result<EndpointResponse, NoResponse>;

/**
 * The effect of a response on the message. `down`: the host or the URL could not do its work, whatever the message was. `later`: the endpoint
 * wants no calls, for `pauseMs` if it has named a time.
 */
export type Verdict =
  | { readonly how: 'settle'; readonly status: number }
  | { readonly how: 'later'; readonly pauseMs: number | undefined; readonly reason: string }
  | { readonly how: 'discard'; readonly reason: string }
  | { readonly how: 'fail'; readonly reason: string; readonly down: 'host' | 'url' | undefined };

const TEXT_BYTES = 200;
const [TOO_MANY, UNAVAILABLE, GONE] = [429, 503, 410];
const [PAUSE_MS_MIN, PAUSE_MS_MAX] = [1_000, 86_400_000];

/** The statuses with which an endpoint refuses one message, and may accept others (RFC 9110, 15.5). */
const OF_MESSAGE: ReadonlySet<number> = new Set([400, 409, GONE, 413, 415, 422]);

export const blamesMessage = (response: CallResult): boolean => response.ok && OF_MESSAGE.has(response.value.status);

/** Only 2xx acknowledges a message. The reason leaves out the secrets of the request, which many servers repeat in their errors. */
export function verdictOf(response: CallResult, sent: SentSecrets, nowMs: number): Verdict {
  if (!response.ok)
    return { how: 'fail', reason: response.error.reason, down: response.error.stage === 'call' ? 'url' : 'host' };
  const { status, text, retryAfter } = response.value;
  if (status >= 200 && status < 300) return { how: 'settle', status };
  const said = shortened(
    withoutSecrets(text, sent)
      .replace(/[\s\p{Cc}]+/gu, ' ')
      .trim(),
    TEXT_BYTES,
  );
  const name = STATUS_CODES[status] ?? 'Unknown Status';
  const reason = said === '' || said === name ? `${status} ${name}` : `${status} ${name}: ${said}`;
  const pauseMs = pauseIn(retryAfter, nowMs);
  if (status === TOO_MANY || (status === UNAVAILABLE && pauseMs !== undefined))
    return { how: 'later', pauseMs, reason };
  if (status === GONE) return { how: 'discard', reason };
  return { how: 'fail', reason, down: status >= 500 ? 'url' : undefined };
}

/** Reads `retry-after`: a number of seconds or a date (RFC 9110, 10.2.3). */
function pauseIn(value = '', nowMs: number): number | undefined {
  const pauseMs = /^\d+$/.test(value) ? Number(value) * 1_000 : dateIn(value, nowMs) - nowMs;
  return Number.isNaN(pauseMs) ? undefined : Math.min(Math.max(pauseMs, PAUSE_MS_MIN), PAUSE_MS_MAX);
}

const MONTHS = ['jan', 'feb', 'mar', 'apr', 'may', 'jun', 'jul', 'aug', 'sep', 'oct', 'nov', 'dec'];
/** The three forms of RFC 9110, 5.6.7. Some servers write UTC or an offset instead of GMT. */
const DATES = [
  /^[a-z]+, (?<day>\d\d?)[ -](?<month>[a-z]{3})[ -](?<year>\d{4}|\d\d) (?<time>\d\d:\d\d:\d\d) (?:GMT|UTC|(?<zone>[+-]\d{4}))$/i,
  /^[a-z]{3} (?<month>[a-z]{3}) {1,2}(?<day>\d\d?) (?<time>\d\d:\d\d:\d\d) (?<year>\d{4})$/i,
];
/** A year with two digits is at most this far ahead. */
const YEARS_AHEAD = 50;

/** NaN if the text is no date. `Date.parse` would read the last form in the time zone of the node, and would take `1.5` for a date. */
function dateIn(text: string, nowMs: number): number {
  const found = DATES.map(form => form.exec(text)?.groups).find(Boolean);
  const { day, month = '', year = '', time = '', zone = '+0000' } = found ?? {};
  const monthIndex = MONTHS.indexOf(month.toLowerCase());
  if (monthIndex < 0) return Number.NaN;
  const latest = new Date(nowMs).getUTCFullYear() + YEARS_AHEAD;
  const fullYear = year.length === 4 ? Number(year) : latest - ((latest - Number(year)) % 100);
  const [hours = 0, minutes = 0, seconds = 0] = time.split(':').map(Number);
  const aheadMinutes = Math.trunc(Number(zone) / 100) * 60 + (Number(zone) % 100);
  return Date.UTC(fullYear, monthIndex, Number(day), hours, minutes - aheadMinutes, seconds);
}
