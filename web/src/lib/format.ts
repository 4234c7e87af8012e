import { now } from './clock.ts';
import type { Amount } from './counts.ts';

const whole = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
const fine = new Intl.NumberFormat('en', { maximumFractionDigits: 1 });

export const count = (value: Amount | undefined): string => (typeof value === 'number' ? whole.format(value) : '–');

/** A rate per second. */
export function rate(value: Amount | undefined): string {
  if (typeof value !== 'number') return '–';
  return Math.abs(value) < 10 ? fine.format(value) : whole.format(value);
}

export const perSecond = (value: number | undefined): string => (value === undefined ? '–' : `${rate(value)}/s`);

const UNITS = ['B', 'KB', 'MB', 'GB', 'TB'];

export function bytes(value: Amount | null | undefined): string {
  if (typeof value !== 'number') return '–';
  let [size, unit] = [value, 0];
  while (size >= 1_000 && unit < UNITS.length - 1) {
    size /= 1_000;
    unit++;
  }
  return `${size < 10 && unit > 0 ? fine.format(size) : whole.format(size)} ${UNITS[unit]}`;
}

const STEPS = [
  ['d', 86_400],
  ['h', 3_600],
  ['min', 60],
  ['s', 1],
] as const;

/** A duration in its two largest units: `2 d 4 h`. */
export function duration(ms: number): string {
  let seconds = Math.max(0, Math.round(ms / 1_000));
  const parts: string[] = [];
  for (const [unit, size] of STEPS) {
    if (seconds >= size || (unit === 's' && parts.length === 0)) {
      parts.push(`${Math.floor(seconds / size)} ${unit}`);
      seconds %= size;
    } else if (parts.length > 0) break;
    if (parts.length === 2) break;
  }
  return parts.join(' ');
}

/** The time that a job took: `40 ms`, `1.2 s`. */
export const runtime = (ms: number): string =>
  ms < 1_000 ? `${Math.round(ms)} ms` : ms < 10_000 ? `${Math.round(ms / 100) / 10} s` : duration(ms);

/** A duration in its largest unit: `2 d`. */
export const roughly = (ms: number): string => duration(ms).split(' ', 2).join(' ');

export const ago = (atMs: number): string => `${duration(now() - atMs)} ago`;

const DATE_TIME = new Intl.DateTimeFormat('en-GB', { dateStyle: 'medium', timeStyle: 'long' });

/** The only format of dates in the web UI, in the browser's time zone: `26 Dec 2026, 14:05:09 CET`. */
export function dateTime(atMs: number): string {
  // The timestamp of a message can be any number.
  return Number.isNaN(new Date(atMs).getTime()) ? 'an invalid date' : DATE_TIME.format(atMs);
}

/** The browser's time zone, such as `Europe/Berlin`. */
export const TIME_ZONE = DATE_TIME.resolvedOptions().timeZone;

/** A time in a sentence of the node. The word before it tells it from a name that looks like a time. */
const TIME_IN_TEXT = /(?<=\b(?:since|until|than|at|to|from|before|after|for) )\d{4}-\d\d-\d\dT[\d:.]{8,12}Z/g;

/** A sentence of the node, with its times in the format of `dateTime`. */
export const withDates = (text: string): string => text.replace(TIME_IN_TEXT, time => dateTime(Date.parse(time)));

/** A time in the format of an input field. */
export const localTime = (atMs: number): string =>
  new Date(atMs - new Date(atMs).getTimezoneOffset() * 60_000).toISOString().slice(0, -1);

export const plural = (number: Amount, one: string, many = `${one}s`): string =>
  `${count(number)} ${number === 1 ? one : many}`;

/** The name of a node as on the command line. The HTTP API adds a prefix that tools expect. */
export const nodeName = (name: string): string => name.replace(/^rabbit@/, '');

/** The text of an argument or a header. */
export const valueText = (value: unknown): string => (typeof value === 'string' ? value : JSON.stringify(value));

export const capitalized = (text: string): string => `${text.charAt(0).toUpperCase()}${text.slice(1)}`;

const NAMED_MAX = 8;

/** The first few names, and the number of the others: `a, b and c`. */
export function namesText(names: readonly string[]): string {
  const more = names.length > NAMED_MAX ? [`${count(names.length - NAMED_MAX)} more`] : [];
  return new Intl.ListFormat('en-GB').format([...names.slice(0, NAMED_MAX), ...more]);
}
