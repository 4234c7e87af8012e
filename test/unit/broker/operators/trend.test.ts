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

it.each([40, 50, 60])('sees no trend after %i minutes in a journal that has grown only in the first 20', minutes => {
  expect(trend(minute => 10 * GB - Math.min(minute, 20) * 0.015 * GB, minutes)).toBe(0);
});

it('follows growth that has slowed down or turned back', () => {
  const thenPerMinute = (change: number) => trend(minute => (minute < 30 ? minute * 10 : 300 + (minute - 30) * change));
  expect(thenPerMinute(2)).toBe(120);
  expect(thenPerMinute(-1)).toBe(0);
});

it('sees growth that has begun recently, or comes in steps', () => {
  expect(trend(minute => 78 * GB - Math.max(0, minute - 35) * GB)).toBeLessThan(-20 * GB);
  for (let phase = 0; phase < 15; phase++)
    expect(trend(minute => 78 * GB - Math.floor((minute + phase) / 15) * GB)).toBeLessThan(-3 * GB);
});

it('waits half an hour before it says anything', () => {
  expect(trend(minute => minute * GB, 29)).toBeUndefined();
  expect(msUntilExhausted(GB, undefined)).toBeUndefined();
});
