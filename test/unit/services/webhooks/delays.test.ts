import { expect, it } from 'vitest';
import { Deferrals } from '../../../../src/services/webhooks/delays.ts';

it('a message of a backlog returns rarely, and soon again when the backlog has ended', () => {
  const deferrals = new Deferrals();
  let [nowMs, returns] = [0, 0];
  while (nowMs < 3_600_000) nowMs += deferrals.delayMs('a', returns++, 0, nowMs, 0);
  expect(returns).toBeLessThan(30);
  expect(deferrals.delayMs('b', returns, 0, nowMs, 0)).toBe(1_000);
  expect(deferrals.delayMs('a', 0, 7_000, nowMs, 0)).toBe(7_000);
  expect(deferrals.delayMs('a', returns, 0, nowMs + 60_000, 0)).toBe(1_000);
});
