import { expect, it } from 'vitest';
import type { Message } from '../../../src/http-api/messages.ts';
import { dateTime } from '../../../web/src/lib/format.ts';
import { statusOf } from '../../../web/src/pages/queue/found.ts';
import { keptOf, type SearchFields, searchOf } from '../../../web/src/pages/queue/search-fields.ts';
import { searchText } from '../../../web/src/parts/searches.ts';

it.each<[SearchFields, object | undefined, string]>([
  [{ header: '', value: ' ', since: '' }, undefined, ''],
  [{ value: '4711 ' }, { where: { '': '4711' }, match: 'part' }, '“4711”'],
  [{ value: '4711', exact: 'true' }, { where: { '': '4711' } }, '4711 in a header or id'],
  [{ header: 'customer' }, { where: { customer: '' } }, 'a header customer'],
  [{ header: ' customer', value: '47' }, { where: { customer: '47' }, match: 'part' }, 'customer with “47”'],
  [{ header: 'customer', value: '4711', exact: 'true' }, { where: { customer: '4711' } }, 'customer = 4711'],
  [{ key: 'a.*', text: 'x' }, { key: 'a.*', text: 'x', match: 'part' }, 'key a.*, “x” in the body'],
  [
    { reason: 'expired', since: '1700000000000' },
    { reason: 'expired', since: 1_700_000_000_000 },
    `expired in a queue, failed since ${dateTime(1_700_000_000_000)}`,
  ],
])('looks for %j as %j, and says so', (fields, search, text) => {
  expect(searchOf(fields)).toEqual(search);
  expect(searchText(searchOf(fields) ?? {})).toBe(text);
});

it.each([
  [{ failure: 'invalid IBAN #', failed_in: 'payments' }, '“invalid IBAN #”, failed in payments'],
  [{ failure: 'invalid IBAN #' }, '“invalid IBAN #”'],
  [{ failed_in: 'payments' }, 'failed in payments'],
  [{ failure: 'expired', failed_in: 'payments' }, 'expired in payments'],
  [{ failure: 'expired' }, 'expired in a queue'],
])('says in which queue messages failed, not where they are now: %j', (search, text) => {
  expect(searchText(search)).toBe(text);
});

it('asks a history for the same, without the polls of chords', () => {
  expect(keptOf({ value: '4711', since: '5', until: '' })).toEqual({
    where: { '': '4711' },
    match: 'part',
    since: 5,
    without_polls: true,
  });
});

it('says which parts were not searched yet', () => {
  const some = { messages: Array<Message>(50), looked: 7_000, isAll: false, isLooking: false };
  const none = { ...some, messages: [] };
  expect([
    statusOf(some, 200_000, true),
    statusOf(none, 200_000, true),
    statusOf({ ...none, isLooking: true }, 200_000, true),
    statusOf({ ...none, isAll: true }, 200_000, true),
    // Some have come since they were counted.
    statusOf({ ...some, looked: 50 }, 10, false),
  ]).toEqual([
    'The first 50; 193,000 not searched yet.',
    'None; 193,000 not searched yet.',
    '0 found so far, 7,000 of 200,000 searched…',
    '0 found among 7,000.',
    'The first 50 of 50.',
  ]);
});
