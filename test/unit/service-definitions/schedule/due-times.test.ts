import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  CronTimes,
  type DueTimes,
  IntervalTimes,
  intervalMs,
} from '../../../../src/service-definitions/schedule/due-times.ts';
import { valueOrError } from '../../../harness/results.ts';

const cron = (expression: string, zone = 'Europe/Berlin'): CronTimes => {
  const times = CronTimes.parse(expression, zone);
  if (!times.ok) throw new Error(times.error);
  return times.value;
};
const ms = (text: string): number => Date.parse(text);
const next = (times: DueTimes, after: string, count: number): string[] => {
  const found: string[] = [];
  for (let at = times.next(ms(after)); at !== undefined && found.length < count; at = times.next(at)) {
    found.push(new Date(at).toISOString().slice(5, 16));
  }
  return found;
};

describe('a cron expression', () => {
  it('is meant in its time zone', () => {
    expect(next(cron('0 3 * * *'), '2026-01-01T00:00:00Z', 2)).toEqual(['01-01T02:00', '01-02T02:00']);
    expect(next(cron('0 3 * * *', 'America/New_York'), '2026-01-01T00:00:00Z', 1)).toEqual(['01-01T08:00']);
    expect(next(cron('0 9 * * MON-FRI', 'UTC'), '2026-01-02T10:00:00Z', 2)).toEqual(['01-05T09:00', '01-06T09:00']);
  });

  it('is due once on a day on which its time is left out, right behind the gap', () => {
    expect(next(cron('30 2 * * *'), '2026-03-28T12:00:00Z', 2)).toEqual(['03-29T01:00', '03-30T00:30']);
  });

  it('is due once on a day on which its time comes twice, the first time', () => {
    expect(next(cron('30 2 * * *'), '2026-10-24T12:00:00Z', 2)).toEqual(['10-25T00:30', '10-26T01:30']);
    expect(next(cron('0 2,14 * * *'), '2026-10-24T12:30:00Z', 2)).toEqual(['10-25T00:00', '10-25T13:00']);
  });

  it('that means every few minutes goes on through both changes', () => {
    const [spring, autumn] = ['2026-03-29T00:29:00Z', '2026-10-25T00:29:00Z'];
    expect(next(cron('*/30 * * * *'), spring, 3)).toEqual(['03-29T00:30', '03-29T01:00', '03-29T01:30']);
    expect(next(cron('*/30 * * * *'), autumn, 3)).toEqual(['10-25T00:30', '10-25T01:00', '10-25T01:30']);
  });

  it.each([
    ['0 3 * *', 'five'],
    ['61 * * * *', 'minute'],
    ['0 0 30 2 *', 'never due'],
    ['2026-01-01T00:00:00', 'five fields'],
  ])('is refused if it makes no sense: %s', (expression, word) => {
    expect(valueOrError(CronTimes.parse(expression, 'UTC'))).toContain(word);
  });

  it('is refused with a time zone that there is not', () => {
    expect(valueOrError(CronTimes.parse('0 3 * * *', 'Europe/Nowhere'))).toBe(
      "there is no time zone 'Europe/Nowhere'; an example is Europe/Berlin",
    );
  });
});

it('an interval is due again and again, first one interval after the beginning', () => {
  const times = new IntervalTimes(ms('2026-01-01T00:00:10.500Z'), intervalMs('10m')!);
  expect(next(times, '2025-01-01T00:00:00Z', 2)).toEqual(['01-01T00:10', '01-01T00:20']);
  expect(times.next(0)).toBe(ms('2026-01-01T00:10:10Z'));
  expect(times.latest(5, ms('2026-01-01T00:05:00Z'))).toEqual([]);
  expect(['90s', '7d', '0m', '5', '1x', '-1s'].map(intervalMs)).toEqual([90_000, 604_800_000, ...Array(4)]);
});

it('the latest times are those that come one after the other', async () => {
  const times = fc.constantFrom<DueTimes>(
    new IntervalTimes(ms('2026-03-01T00:00:00Z'), 7_000),
    cron('*/7 * * * *'),
    cron('30 2 * * *'),
    cron('0 1-3 * * SUN'),
    cron('* * * * * *'),
  );
  const someTime = fc.integer({ min: ms('2026-03-27T00:00:00Z'), max: ms('2026-03-31T00:00:00Z') });
  await fc.assert(
    fc.property(times, someTime, fc.integer({ min: 1, max: 30 }), (one, throughMs, count) => {
      const latest = one.latest(count, throughMs);
      expect(latest).toHaveLength(count);
      expect(latest.at(-1)).toBeLessThanOrEqual(throughMs);
      expect(latest.slice(0, -1).map(at => one.next(at))).toEqual(latest.slice(1));
      expect(one.next(latest.at(-1)!)).toBeGreaterThan(throughMs);
    }),
  );
});
