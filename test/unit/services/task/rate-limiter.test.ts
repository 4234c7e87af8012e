import { expect, it } from 'vitest';
import { RateLimiter } from '../../../../src/services/task/rate-limiter.ts';

/** Returns the number of messages that pass in this time if one always waits. */
function gone(pace: RateLimiter, fromMs: number, toMs: number): number {
  let count = 0;
  for (let nowMs = fromMs; nowMs < toMs;) {
    const waitMs = pace.waitMs(nowMs);
    if (waitMs === 0) count++;
    nowMs += waitMs;
  }
  return count;
}

it('lets as many go as it is told, and does not make up for a rest', () => {
  for (const rate of [1, 50, 3_000]) {
    const pace = new RateLimiter(rate);
    expect(gone(pace, 0, 2_000)).toBeCloseTo(2 * rate, -1);
    expect(gone(pace, 60_000, 61_000)).toBeLessThan(rate * 1.2 + 2);
  }
});
