import { expect, it } from 'vitest';
import { ByteReader, ByteWriter } from '../../../../src/lib/bytes.ts';
import { SeededRandom } from '../../../../src/lib/random.ts';
import { DayTimes } from '../../../../src/queue/pages/day-times.ts';
import { seeds } from '../../../harness/runs.ts';

type Entry = readonly [timeMs: number, lagMs: number, aheadMs?: number];

/** Returns the page after these entries and a restart. `previousMs`: the time of the last entry without an offset. */
function after(entries: readonly Entry[], previousMs = 0): DayTimes {
  const [times, restored, out] = [new DayTimes(), new DayTimes(), new ByteWriter()];
  for (const [i, [timeMs, lagMs, aheadMs = 0]] of entries.entries())
    times.add({ touch() {} }, entries[i - 1]?.[0] ?? previousMs, timeMs, { lagMs, aheadMs });
  times.encode(out);
  expect(out.length).toBeLessThan(13_000);
  restored.decode(new ByteReader(out.finish()));
  return restored;
}

it('changes only the start of a range before an entry has an offset', () => {
  const times = after([]);
  expect([times.dayMs(700), times.dueMs(700), times.untilMs(700)]).toEqual([700, 700, 700]);
  expect(times.start({ from: 'time', timeMs: 700 }, 900)).toEqual({ from: 'time', timeMs: 700 });
  expect(times.sinceMs(90_000)).toBe(85_000);
});

it('remembers a lag that has ended', () => {
  const times = after([
    [100_000, 1_800],
    [110_000, 1_800],
    [120_000, 0],
  ]);
  expect([times.dayMs(105_000), times.dayMs(125_000)]).toEqual([106_800, 125_000]);
  expect([times.sinceMs(106_800), times.untilMs(106_800)]).toEqual([104_992, 105_008]);
  expect(times.sinceMs(121_000)).toBe(120_992);
  expect(times.start({ from: 'age', ageMs: 15_000 }, 121_800)).toEqual({ from: 'age', ageMs: 16_800 });
});

it('finds the message of the example at the top of day-times.ts', () => {
  const times = after([
    [100_000, 1_800],
    [105_000, 1_800],
    [120_000, 0],
  ]);
  expect([times.dayMs(105_000), times.sinceMs(106_000)]).toEqual([106_800, 104_192]);
});

it('allows for a lag that was noticed late, and for the clocks of readers', () => {
  const times = after([
    [100_000, 0],
    [110_000, 0],
    [110_100, 30],
  ]);
  expect(times.sinceMs(110_030)).toBe(109_992);
  expect(times.start({ from: 'time', timeMs: 120_030 }, 130_000)).toEqual({ from: 'time', timeMs: 119_952 });
});

it('allows for the largest lag in entries without an offset', () => {
  const times = after([[100_000, 0]], 99_000);
  expect([times.sinceMs(90_000), times.untilMs(90_000), times.sinceMs(101_000)]).toEqual([84_992, 90_008, 100_992]);
});

it('converts delivery times, also while shard time runs slower', () => {
  expect([0, 200_000].map(ms => after([[100_000, 1_800]]).dueMs(ms))).toEqual([0, 198_200]);
  expect([100_000, 300_000].map(ms => after([[100_000, 0, 10_000]]).dueMs(ms))).toEqual([109_005, 300_000]);
});

it.each(seeds(5))('has each entry in the range of its time of day after more changes than it keeps (seed %i)', seed => {
  const random = new SeededRandom(seed);
  const entries = Array.from({ length: 400 }, (_, i) => {
    const aheadMs = random.next() < 0.1 ? random.integer(1, 20_000) : 0;
    return [1e9 + i * 10_000, random.integer(0, 5_000), aheadMs] as const;
  });
  const times = after(entries);
  const missed = entries.filter(([timeMs, lagMs, aheadMs]) => {
    const dayMs = timeMs + lagMs - aheadMs;
    return times.sinceMs(dayMs) > timeMs || times.untilMs(dayMs) <= timeMs;
  });
  expect(missed).toEqual([]);
});

it.each([
  ['before the shard began', 50_000],
  ['while the shard was idle', 150_000],
  ['in the present period', 250_000],
])('finds a restored message that arrived %s', (_, dayMs) => {
  const times = after([
    [100_000, 0],
    [200_000, 700],
  ]);
  const timeMs = times.adopt({ touch() {} }, dayMs);
  times.adopt({ touch() {} }, dayMs + 1_000);
  expect(times.dayMs(timeMs)).toBe(dayMs);
  expect(timeMs - times.sinceMs(dayMs)).toBeGreaterThanOrEqual(0);
  expect(times.sinceMs(dayMs + 100)).toBeGreaterThan(timeMs);
  expect([times.untilMs(dayMs - 100) < timeMs, times.untilMs(dayMs) > timeMs]).toEqual([true, true]);
});
