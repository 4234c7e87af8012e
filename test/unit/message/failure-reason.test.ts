import { expect, it } from 'vitest';
import { failureReason, normalizeReason, REASON_BYTES_MAX } from '../../../src/message/failure-reason.ts';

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
