import { beforeEach, expect, it } from 'vitest';
import { MemoryAlarm } from '../../../../src/node/health/memory-alarm.ts';
import { ManualClock } from '../../../harness/manual-clock.ts';
import { SetMemory } from '../../../harness/nodes/set-memory.ts';

let clock: ManualClock;
let memory: SetMemory;
let alarm: MemoryAlarm;
/** The share of the memory that records take. */
let records: number;
const recordBytes = () => records * memory.bytesMax;

beforeEach(() => {
  clock = new ManualClock();
  memory = new SetMemory();
  records = 0;
  alarm = new MemoryAlarm({ highWatermark: 0.6, checkMs: 1_000 }, { clock, gauge: memory, recordBytes });
});

/** One look for each share; whether memory was short after each. */
function looks(...shares: readonly number[]): boolean[] {
  return shares.map(share => {
    memory.share = share;
    clock.advance(1_000);
    return alarm.isShort;
  });
}

it('is short when the watermark was passed five times in a row', () => {
  expect(looks(0.59, 0.6, 0.61, 0.7, 0.65, 0.6)).toEqual([false, false, false, false, false, true]);
});

it('is not short when the collector keeps the heap below the watermark, however often it grows above', () => {
  const sawtooth = Array.from({ length: 100 }, (_, i) => 0.4 + (i % 5) * 0.09);
  expect(looks(...sawtooth)).not.toContain(true);
  expect(memory.pressCount).toBeGreaterThan(0);
});

it('has garbage collected when the watermark is reached, before it is taken for an alarm, and now and then during one', () => {
  looks(0.5);
  expect(memory.pressCount).toBe(0);
  looks(0.6);
  expect(memory.pressCount).toBe(1);
  looks(0.6, 0.6, 0.6, 0.6);
  expect([alarm.isShort, memory.pressCount]).toEqual([true, 1]);
  looks(...new Array<number>(10).fill(0.6));
  expect(memory.pressCount).toBe(3);
});

it('lets the heap double only while its garbage cannot reach the watermark', () => {
  looks(0.2);
  expect(memory.mayDouble).toBe(true);
  looks(0.3);
  expect(memory.mayDouble).toBe(false);
});

it('is short at once half way from the watermark to the limit', () => {
  expect(looks(0.5, 0.8)).toEqual([false, true]);
});

it('stays short until a tenth below the watermark', () => {
  looks(0.6, 0.6, 0.6, 0.6, 0.6);
  expect(looks(0.59, 0.55, 0.56, 0.59, 0.6, 0.55)).not.toContain(false);
  expect(looks(0.53)).toEqual([false]);
  expect(looks(0.6, 0.6, 0.6, 0.6, 0.6)).toEqual([false, false, false, false, true]);
});

it('does not take what was before an alarm for its end', () => {
  expect(looks(0.1, 0.1, 0.1, 0.9, 0.9, 0.9, 0.9, 0.9)).toEqual([false, false, false, true, true, true, true, true]);
});

it('looks no more once it is closed', () => {
  alarm.close();
  expect(clock.timerCount).toBe(0);
});

const stays = (share: number, seconds: number): boolean[] => looks(...new Array<number>(seconds).fill(share));

it('has a budget for records that no other memory changes', () => {
  stays(0.9, 100);
  expect(Math.round(alarm.recordBudget / 2 ** 20)).toBe(614 - 190);
});

it('does not take garbage for a shortage if V8 is slow to collect it', () => {
  Object.assign(memory, { share: 0.7, garbage: 0.3 });
  clock.advance(6_000);
  expect(alarm.isShort).toBe(false);
});

it.each([0.6, 0.9, 1])('ends an alarm at the watermark %d with full records and a million jobs', highWatermark => {
  alarm = new MemoryAlarm({ highWatermark, checkMs: 1_000 }, { clock, gauge: memory, recordBytes });
  records = alarm.recordBudget / memory.bytesMax;
  expect(looks(1.01)).toEqual([true]);
  expect(stays(records + 189 / 1_024, 10).at(-1)).toBe(false);
});

it('collects the garbage before an alarm, also while records keep the node above its watermark', () => {
  records = 0.1;
  stays(0.61, 5);
  Object.assign(memory, { share: 0.75, garbage: 0.14 });
  clock.advance(6_000);
  expect(alarm.isShort).toBe(false);
});
