import { expect, it } from 'vitest';
import { failureReason, normalizeReason, REASON_BYTES_MAX, reasonFilter } from '../../../src/message/failure-reason.ts';

it('keeps what is said, and at most its first bytes, in whole characters', () => {
  expect(failureReason('  timeout\n')).toBe('timeout');
  expect(failureReason(' \n')).toBeUndefined();
  expect(failureReason('x'.repeat(REASON_BYTES_MAX + 1))).toBe('x'.repeat(REASON_BYTES_MAX));
  expect(failureReason('€'.repeat(REASON_BYTES_MAX))).toBe('€'.repeat(Math.floor(REASON_BYTES_MAX / 3)));
});

it.each([
  ['timeout after 30012 ms', 'timeout after # ms'],
  ['2026-12-01T10:02:13.120Z: no answer from 10.1.2.3:443', '#: no answer from #'],
  ['invalid IBAN DE89370400440532013000', 'invalid IBAN #'],
  ['order 9b2f1c1e-77aa-4f0e-9d0b-2a6a0f1f7c11 not found', 'order # not found'],
  ['pay-7 of 1,234.50 EUR', '# of # EUR'],
  ['no such address', 'no such address'],
])('leaves numbers and ids out of %j', (reason, alike) => {
  expect(normalizeReason(reason)).toBe(alike);
  expect(normalizeReason(alike)).toBe(alike);
});

const LONG = 'x '.repeat(200);

it.each([
  ['status 402', 'status 402', 'named'],
  ['status 402', 'status 4020', 'similar'],
  ['status 402 of order #', 'status 402 of order ORD-7', 'named'],
  ['status 402 of order #', 'status 503 of order 7', 'similar'],
  ['refused by #:443', 'refused by 10.0.0.7:443', 'named'],
  ['refused by #:443', 'refused by 10.0.0.7:8443', 'similar'],
  ['order #17', 'order #517', 'similar'],
  ['order ##', 'order #517', 'named'],
  ['fetch failed', 'fetch failed: refused', 'similar'],
  ['raised ValueError: not paid', 'raised ValueError: not paid (caused by OSError: no route)', 'similar'],
  ['raised ValueError: not paid', 'raised ValueError: not paid (not stored as its result)', 'similar'],
  ['raised ValueError: not paid', 'raised ValueError: not paid (twice)', undefined],
  ['x'.repeat(250), `${'x'.repeat(250)} (caused by OSError)`, 'similar'],
  ['fetch', 'fetch failed', undefined],
  ['404 Not Found', '410 Not Found', undefined],
  [`${LONG}declined`, `${LONG}timeout`, 'similar'],
  [normalizeReason(LONG), `${LONG}timeout`, 'named'],
])('compares the filter %j with the reason %j', (filter, reason, found) => {
  expect(reasonFilter(filter)(reason)).toBe(found);
});
