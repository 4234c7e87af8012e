import { expect, it } from 'vitest';
import { Deferrals, retryDelayMs } from '../../../../src/services/webhooks/delays.ts';

it('the delays after failures grow from 5 seconds to 5 minutes, with a random part', () => {
  expect([0, 1, 20].map(failures => [retryDelayMs(failures, 1), retryDelayMs(failures, 0)])).toEqual([
    [3_750, 5_000],
    [7_500, 10_000],
    [225_000, 300_000],
  ]);
});

it('a message of a backlog returns rarely, and soon again when the backlog has ended', () => {
  const deferrals = new Deferrals();
  let [nowMs, returns] = [0, 0];
  while (nowMs < 3_600_000) nowMs += deferrals.delayMs('a', returns++, 0, nowMs, 0);
  expect(returns).toBeLessThan(30);
  expect(deferrals.delayMs('b', returns, 0, nowMs, 0)).toBe(1_000);
  expect(deferrals.delayMs('a', 0, 7_000, nowMs, 0)).toBe(7_000);
  expect(deferrals.delayMs('a', returns, 0, nowMs + 60_000, 0)).toBe(1_000);
});
