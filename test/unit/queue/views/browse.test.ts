import { describe, expect, it } from 'vitest';
import { writeCommand } from '../../../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../src/queue/commands/commands.ts';
import { CHUNK_REFERENCES } from '../../../../src/queue/commands/limits.ts';
import type { QueueConfig } from '../../../../src/queue/commands/queue-config.ts';
import type { QueuePosition } from '../../../../src/queue/views/browse.ts';
import {
  ALICE,
  consume,
  declare,
  enqueue,
  message,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../../../harness/queue/shard-driver.ts';
import { shardOverview } from '../../../harness/queue/shard-views.ts';

function queueWith(config: Partial<QueueConfig>, ...writes: readonly Write[]): ShardDriver {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, config), ...writes);
  return driver;
}

/** Position, and `*` for what a consumer has, page by page. */
function pages(driver: ShardDriver, countMax: number): string[] {
  const found: string[] = [];
  let from: QueuePosition | undefined;
  do {
    const { messages, next } = driver.machine.browser.messages(QUEUE, from, { countMax, bytesMax: 1_000_000 });
    found.push(messages.map(({ position, isReady }) => `${position}${isReady ? '' : '*'}`).join(' '));
    from = next;
  } while (from !== undefined);
  return found;
}

describe('what is in a queue', () => {
  it('is seen in its order, with what consumers have, and nothing changes', () => {
    const driver = queueWith({}, ...['a', 'b', 'c', 'd', 'e'].map(body => enqueue(body)));
    driver.run(ALICE, consume(1, { deliverThrough: 3 }));
    driver.run(ALICE, settle(Settlement.settle, 1, 1, 1), settle(Settlement.return, 1, 2, 2));
    const before = JSON.stringify(shardOverview(driver.machine));
    expect(pages(driver, 2)).toEqual(['1 2*', '3 4']);
    expect(JSON.stringify(shardOverview(driver.machine))).toBe(before);
    const { messages } = driver.machine.browser.messages(QUEUE, undefined, { countMax: 9, bytesMax: 1 });
    expect(messages).toMatchObject([{ position: 1, returns: 1 }]);
  });

  it('comes by priority, the highest first', () => {
    const send =
      (body: string, priority: number): Write =>
      out =>
        writeEnqueue(out, [QUEUE], { ...message(body), priority });
    const driver = queueWith({ maxPriority: 5 }, send('a', 0), send('b', 5), send('c', 0), send('d', 5), send('e', 2));
    const at = (chunk: number, i: number): number => chunk * CHUNK_REFERENCES + i;
    expect(pages(driver, 3)).toEqual([`${at(1, 0)} ${at(1, 1)} ${at(2, 0)}`, `${at(0, 0)} ${at(0, 1)}`]);
  });

  it('is no more what was purged, and is all that a stream keeps', () => {
    const driver = queueWith({}, enqueue('a'), enqueue('b'), consume(1, { prefetch: 1 }));
    driver.run(ALICE, out => writeCommand(out, { kind: 'purge', queue: QUEUE }));
    driver.run(ALICE, enqueue('c'));
    expect(pages(driver, 5)).toEqual(['0* 2']);
    const stream = queueWith({ stream: {} }, enqueue('a'), enqueue('b'));
    stream.run(ALICE, consume(1, { offset: { from: 'first' }, prefetch: 0 }));
    expect(pages(stream, 5)).toEqual(['0 1']);
    expect(queueWith({}).machine.browser.messages(QUEUE, undefined, { countMax: 1, bytesMax: 1 }).messages).toEqual([]);
  });
});

describe('a time in a stream', () => {
  it('is a place: that of the first message which came then or later', () => {
    const driver = queueWith({ stream: {} });
    const timesMs = ['a', 'b', 'c'].map(body => {
      driver.waitedMs += 100;
      driver.run(ALICE, enqueue(body));
      return driver.machine.timeMs;
    });
    const [, second, last] = timesMs as [number, number, number];
    const offsets = (): unknown => driver.machine.browser.streamOffsets(QUEUE, [0, second, second + 1, last + 1]);
    expect(offsets()).toEqual({ first: 0, end: 3, since: [0, 1, 2, 3] });
    driver.run(ALICE, declare(QUEUE, { stream: { maxBytes: 1 }, revision: 1 }));
    expect(offsets()).toEqual({ first: 2, end: 3, since: [2, 2, 2, 3] });
  });

  it('is none in other queues', () => {
    expect(queueWith({}, enqueue('a')).machine.browser.streamOffsets(QUEUE, [0])).toBeUndefined();
  });
});
