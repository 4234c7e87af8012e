import { describe, expect, it } from 'vitest';
import type { QueueSample } from '../../../../src/cluster/shard/queue-curve.ts';
import { QueueSamples } from '../../../../src/cluster/shard/queue-samples.ts';
import type { QueueId } from '../../../../src/lib/ids.ts';

const QUEUE = 7 as QueueId;
const lookAt = (atMs: number, ready: number): QueueSample => ({
  atMs,
  ready,
  unacked: 0,
  resting: 0,
  published: ready,
  delivered: 0,
  got: 0,
  returned: 0,
  settled: 0,
  timed: 0,
  workedMs: 0,
});

it('is taken over by a node whose clock is another one, over what it saw while it caught up', () => {
  const [old, fresh] = [new QueueSamples(), new QueueSamples()];
  old.add(QUEUE, lookAt(1_000, 10));
  old.add(QUEUE, lookAt(6_000, 20));
  fresh.add(QUEUE, lookAt(100, 3));
  fresh.add(QUEUE, lookAt(150, 20));
  const page = JSON.parse(JSON.stringify(old.page([QUEUE], 11_000)));
  fresh.learn(page, 200);
  expect(fresh.sampleBefore(QUEUE, 200)?.ready).toBe(20);
  expect(fresh.sampleBefore(QUEUE, 200 - 6_000)?.ready).toBe(10);
  expect(fresh.sampleBefore(QUEUE, 200 - 10_001)).toBeUndefined();
  // A shorter history changes nothing.
  const short = new QueueSamples();
  short.add(QUEUE, lookAt(0, 99));
  fresh.learn(short.page([QUEUE], 1), 300);
  expect(fresh.sampleBefore(QUEUE, 300)?.ready).toBe(20);
});

it('keeps what a node has seen last, which the other one has not seen yet', () => {
  const [slow, fast] = [new QueueSamples(), new QueueSamples()];
  slow.add(QUEUE, lookAt(0, 0));
  fast.add(QUEUE, lookAt(1_000, 0));
  fast.add(QUEUE, lookAt(6_000, 5_000));
  fast.learn(slow.page([QUEUE], 7_000), 7_000);
  expect([0, 5_999, 6_000].map(atMs => fast.sampleBefore(QUEUE, atMs)?.ready)).toEqual([0, 0, 5_000]);
});

it('is told in pages', () => {
  const samples = new QueueSamples();
  const queues = Array.from({ length: 5_000 }, (_, i) => (i + 1) as QueueId);
  for (const queue of queues) samples.add(queue, lookAt(0, queue));
  const seen: number[] = [];
  for (let wanted = queues; wanted.length > 0;) {
    const page = samples.page(wanted, 0);
    expect(page.queues.length).toBeLessThanOrEqual(2_000);
    seen.push(...page.queues.map(([queue]) => queue));
    wanted = wanted.slice(page.count);
  }
  expect(seen).toEqual(queues);
  expect(samples.page([9_999 as QueueId], 0)).toEqual({ queues: [], count: 1 });
});

describe('samples of a queue', () => {
  const RATE = 47;
  const WALL_MS = 1_200_000;
  const range = (nowMs: number, ageMs = 60_000, everyMs = 5_000) => ({ nowMs: WALL_MS + nowMs, ageMs, everyMs });
  /** A node that looks when it can, at a queue that gets 47 messages each second. */
  const seenAt = (...times: readonly number[]): QueueSamples => {
    const samples = new QueueSamples();
    for (const atMs of times) samples.add(QUEUE, lookAt(atMs, (atMs / 1_000) * RATE));
    return samples;
  };
  const told = (samples: QueueSamples, nowMs: number, ...args: readonly number[]) =>
    samples.samples(QUEUE, lookAt(nowMs, 99_999), range(nowMs, ...args));

  it('have the rate that there was, whenever nodes have looked, and are the same on all of them', () => {
    const punctual = told(seenAt(0, 5_000, 10_000, 15_000, 20_000, 25_000), 27_000);
    const late = told(seenAt(0, 5_900, 9_100, 21_000, 25_500), 27_000);
    expect(punctual.timesMs).toEqual([25_000, 20_000, 15_000, 10_000, 5_000, 0].map(ms => WALL_MS + ms));
    expect(punctual.numbers.publish).toEqual([1_175, 940, 705, 470, 235, 0]);
    expect(punctual.rates!.publish!.slice(0, -1)).toEqual([47, 47, 47, 47, 47]);
    expect(late).toEqual(punctual);
  });

  it('stay as they were told', () => {
    const samples = seenAt(0, 4_000, 9_000);
    const before = told(samples, 12_000);
    expect(before.timesMs[0]).toBe(WALL_MS + 5_000);
    samples.add(QUEUE, lookAt(14_000, 5_000));
    const after = told(samples, 17_000);
    expect(after.timesMs[0]).toBe(WALL_MS + 10_000);
    expect(after.numbers.publish!.slice(1)).toEqual(before.numbers.publish);
  });

  it('distinguish an idle queue from one without samples', () => {
    const samples = seenAt(0);
    for (let atMs = 5_000; atMs <= 30_000; atMs += 5_000) samples.add(QUEUE, lookAt(atMs, 0));
    samples.add(QUEUE, lookAt(35_000, 500));
    expect(told(samples, 36_000, 20_000).rates!.publish).toEqual([100, 0, 0, 0, 0]);
  });

  it('have peaks in addition to means for longer times', () => {
    const samples = new QueueSamples();
    for (let atMs = 0; atMs <= 120_000; atMs += 5_000) samples.add(QUEUE, lookAt(atMs, atMs < 90_000 ? 0 : 600));
    const { numbers, rates, peaks } = told(samples, 121_000, 60_000, 60_000);
    expect([numbers.messages_ready, peaks!.messages_ready]).toEqual([
      [325, 0],
      [600, 0],
    ]);
    expect([rates!.publish, peaks!.publish]).toEqual([
      [10, 0],
      [120, 0],
    ]);
  });

  it('have no dips while a replica that has started catches up', () => {
    const [old, fresh] = [seenAt(0, 5_000, 10_000), new QueueSamples()];
    fresh.add(QUEUE, lookAt(8_000, 1), true);
    fresh.learn(JSON.parse(JSON.stringify(old.page([QUEUE], 11_000))), 11_000);
    fresh.add(QUEUE, lookAt(15_000, 300), true);
    fresh.add(QUEUE, lookAt(20_000, 20 * RATE), true);
    old.add(QUEUE, lookAt(15_000, 15 * RATE));
    old.add(QUEUE, lookAt(20_000, 20 * RATE));
    expect(told(fresh, 21_000)).toEqual(told(old, 21_000));
  });

  it.each([4_999, 5_001])('have no rate for the time before the first one, taken at %d ms', firstMs => {
    const { timesMs } = seenAt(firstMs, 10_000, 15_000).samples(QUEUE, lookAt(16_000, 16 * RATE), range(16_000));
    expect(timesMs).toEqual([WALL_MS + 15_000, WALL_MS + 10_000]);
  });
});
