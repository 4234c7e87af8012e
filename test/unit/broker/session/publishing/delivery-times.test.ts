import { expect, it } from 'vitest';
import { namedTimeIn } from '../../../../../src/broker/session/publishing/delivery-times.ts';
import type { FieldValue } from '../../../../../src/message/field-table.ts';

const NOW = 1_800_000_000_000;
const AUGUST = Date.UTC(2026, 7, 3, 12, 30, 15, 250);

it.each([
  ['milliseconds', { type: 'int64', value: BigInt(AUGUST) }, AUGUST],
  ['seconds', { type: 'int64', value: BigInt(Math.floor(AUGUST / 1_000)) }, AUGUST - 250],
  ["seconds with a fraction, such as Python's `time()`", { type: 'double', value: AUGUST / 1_000 }, AUGUST],
  ['a text with seconds', { type: 'string', value: String(AUGUST / 1_000) }, AUGUST],
  ['a text with milliseconds', { type: 'string', value: String(AUGUST) }, AUGUST],
  ['a timestamp', { type: 'timestamp', value: BigInt(Math.floor(AUGUST / 1_000)) }, AUGUST - 250],
  ['an aware time of Python', { type: 'string', value: '2026-08-03T14:30:15.250000+02:00' }, AUGUST],
  ['a time without a zone, which is in UTC', { type: 'string', value: '2026-08-03 12:30:15.25' }, AUGUST],
  ['a time in UTC', { type: 'string', value: '2026-08-03T12:30Z' }, AUGUST - 15_250],
  ['a date', { type: 'string', value: '2026-08-03' }, Date.UTC(2026, 7, 3)],
  ["Celery's header of a task without a time", { type: 'void' }, 0],
  ['no header', undefined, 0],
  ['more than a year', { type: 'string', value: '2030-01-01T00:00:00' }, undefined],
  ['a time that does not exist', { type: 'string', value: '2026-13-45T00:00:00' }, undefined],
  ['a word', { type: 'string', value: 'tomorrow' }, undefined],
] as [string, FieldValue | undefined, number | undefined][])(
  'reads %s in a header that a queue names',
  (_, value, expected) => {
    expect(namedTimeIn(value, () => NOW)).toBe(expected);
  },
);
