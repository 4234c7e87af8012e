import { expect, it } from 'vitest';
import { msUntilExhausted, trendOf } from '../../../../src/broker/operators/trend.ts';

const MINUTE_MS = 60_000;
const GB = 1e9;

/** One value a minute, the newest first. */
const trend = (valueAt: (minute: number) => number, minutes = 60) => {
  const all = Array.from({ length: minutes }, (_, i) => minutes - i);
  return trendOf({ timesMs: all.map(minute => minute * MINUTE_MS), numbers: { free: all.map(valueAt) } }, 'free');
};

it('says when the disk is full, although some space returns from time to time', () => {
  const perHour = trend(minute => 78 * GB - (minute / 60) * GB + (minute % 5) * 0.02 * GB)!;
  expect(perHour / GB).toBeCloseTo(-1, 1);
  expect(msUntilExhausted(72 * GB, perHour)! / (60 * MINUTE_MS)).toBeCloseTo(72, -1);
});

it('sees no trend in numbers that go up and down, or stay', () => {
  expect(trend(minute => (minute % 7) * GB)).toBe(0);
  expect(trend(() => 5 * GB)).toBe(0);
  expect(msUntilExhausted(GB, 0)).toBeUndefined();
});

it('waits half an hour before it says anything', () => {
  expect(trend(minute => minute * GB, 29)).toBeUndefined();
  expect(msUntilExhausted(GB, undefined)).toBeUndefined();
});
