import { expect, it } from 'vitest';
import { parseInstant } from '../../../../src/admin/messages/instant.ts';

it.each([
  ['2026-12-01T08:00:00Z', Date.UTC(2026, 11, 1, 8)],
  ['2026-12-01 08:00+01:30', Date.UTC(2026, 11, 1, 6, 30)],
  ['2026-12-01 08:00 -0130', Date.UTC(2026, 11, 1, 9, 30)],
  ['2026-12-01 08:00 utc', Date.UTC(2026, 11, 1, 8)],
  ['2026-12-01t08:00:30.25z', Date.UTC(2026, 11, 1, 8, 0, 30, 250)],
])('%s is the same time everywhere', (text, ms) => {
  expect(parseInstant(text)).toEqual({ ms, hasZone: true });
});

it.each([
  ['2026-12-01', new Date(2026, 11, 1)],
  ['2026-12-01 08:00', new Date(2026, 11, 1, 8)],
  ['2026-07-01T23:59:59', new Date(2026, 6, 1, 23, 59, 59)],
])('%s is a time of this machine', (text, date) => {
  expect(parseInstant(text)).toEqual({ ms: date.getTime(), hasZone: false });
});

it.each([
  '',
  'yesterday',
  '2026-02-30',
  '2026-13-01',
  '2026-12-01 25:00',
  '2026-12-01 08',
  '2026-12-01 08:00+25:00',
  '2026-12-01 08:00:60',
  '1.12.2026',
  '2026-12-01Z',
  '12345',
])('%j is no time', text => {
  expect(parseInstant(text)).toBeUndefined();
});
