import { describe, expect, it } from 'vitest';
import { ByteReader, ByteWriter } from '../../../../src/lib/bytes.ts';
import type { LogIndex } from '../../../../src/lib/ids.ts';
import { PageTracker } from '../../../../src/queue/pages/checkpoint-pages.ts';
import { EntryTimes } from '../../../../src/queue/pages/entry-times.ts';

const DAY_MS = 24 * 60 * 60_000;
const NOW_MS = 10 * DAY_MS;

/** An entry comes each second. */
const entryAt = (timeMs: number): number => timeMs / 1_000;

function lived(): EntryTimes {
  const [times, tracker] = [new EntryTimes(), new PageTracker()];
  for (let timeMs = 0; timeMs <= NOW_MS; timeMs += 1_000) times.add(tracker, entryAt(timeMs) as LogIndex, timeMs);
  return times;
}

describe('when an entry came', () => {
  it('is known to some percent of its age, in a page of 4 KB, also when that was stored', () => {
    const times = lived();
    const out = new ByteWriter();
    times.encode(out);
    const bytes = out.finish();
    expect(bytes.length).toBeLessThan(4_096);
    const restored = new EntryTimes();
    restored.decode(new ByteReader(bytes));
    for (const agoMs of [0, 4_000, 60_000, 600_000, 3_600_000, DAY_MS, 9 * DAY_MS]) {
      const known = restored.timeOf(entryAt(NOW_MS - agoMs))!;
      expect(known).toBe(times.timeOf(entryAt(NOW_MS - agoMs)));
      expect(NOW_MS - known).toBeGreaterThanOrEqual(agoMs);
      expect(NOW_MS - known).toBeLessThanOrEqual(Math.max(agoMs * 1.1, agoMs + 5_000));
    }
  });

  it('is known to the second for the last minutes, for operators', () => {
    const times = lived();
    for (const agoMs of [0, 1_000, 7_000, 100_000]) {
      expect(times.exactTimeOf(entryAt(NOW_MS - agoMs))).toBe(NOW_MS - agoMs);
    }
    expect(times.exactTimeOf(entryAt(DAY_MS))).toBe(times.timeOf(entryAt(DAY_MS)));
  });

  it('is the first known time for what was there before', () => {
    const times = new EntryTimes();
    expect(times.timeOf(5)).toBeUndefined();
    times.add(new PageTracker(), 100 as LogIndex, 7_000);
    expect([times.timeOf(5), times.timeOf(100), times.timeOf(101)]).toEqual([7_000, 7_000, 7_000]);
  });
});
