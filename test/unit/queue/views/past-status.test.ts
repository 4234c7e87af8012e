import { describe, expect, it } from 'vitest';
import type { Digest } from '../../../../src/lib/digest.ts';
import { TRACKED_ID } from '../../../../src/message/message-block.ts';
import { writeEnqueue } from '../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../src/queue/commands/commands.ts';
import { IDS_PER_PAGE } from '../../../../src/queue/commands/limits.ts';
import {
  ALICE,
  consume,
  declare,
  message,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../../../harness/queue/shard-driver.ts';

const HOUR_MS = 3_600_000;
const WORKER = 1;
const idOf = (number: number): Digest => [number * 65_537, number, 1];

const enqueue =
  (number: number, isReplayed = false, priority = 0): Write =>
  out =>
    writeEnqueue(out, [QUEUE], {
      ...message('job'),
      isReplayed,
      priority,
      ids: [{ header: TRACKED_ID, digest: idOf(number) }],
    });

/** A queue with a history, and a worker that gets all messages at once. Each step takes time. */
function queueWithHistory(maxPriority?: number) {
  const driver = new ShardDriver();
  driver.run(
    ALICE,
    declare(QUEUE, { track: { ms: HOUR_MS, idsMax: 100_000 }, history: { maxAgeMs: 24 * HOUR_MS }, maxPriority }),
  );
  driver.run(ALICE, consume(WORKER, { worker: 'pay-2' }));
  const run = (...writes: Write[]): void => {
    driver.waitedMs += 10;
    driver.run(ALICE, ...writes);
  };
  const stateAt = (offset: number, id = 1): string | undefined => {
    const past = driver.machine.browser.pastStatuses(QUEUE).of(idOf(id), offset);
    return past && `${past.status.state}${past.isRepeated ? ', repeated' : ''}`;
  };
  return {
    driver,
    run,
    stateAt,
    states: (count: number) => Array.from({ length: count }, (_, offset) => stateAt(offset)),
    ack: (first: number, last = first) => run(settle(Settlement.settle, WORKER, first, last)),
    reject: (first: number, last = first) => run(settle(Settlement.discard, WORKER, first, last)),
  };
}

describe('messages of a history with the same id', () => {
  it('keep their own ends, also after a restart', () => {
    const { driver, run, states, ack, reject } = queueWithHistory();
    run(enqueue(1));
    reject(1);
    expect(states(1)).toEqual(['rejected']);
    run(enqueue(1));
    expect(states(2)).toEqual(['rejected, repeated', 'running']);
    ack(2);
    run(enqueue(1));
    reject(3);
    driver.restore();
    expect(states(3)).toEqual(['rejected, repeated', 'done', 'rejected']);
  });

  it('are told apart if they arrive in one entry, and end in another order', () => {
    const { run, states, ack, reject } = queueWithHistory();
    run(enqueue(1), enqueue(1), enqueue(1));
    ack(3);
    expect(states(3)).toEqual(['running', 'running', 'done']);
    reject(1);
    expect(states(3)).toEqual(['rejected', 'running', 'done']);
    ack(2);
    expect(states(3)).toEqual(['rejected', 'done', 'done']);
  });

  it('give the state of a replay to the last one', () => {
    const { run, states, ack, reject } = queueWithHistory();
    run(enqueue(1), enqueue(1));
    reject(1, 2);
    expect(states(2)).toEqual(['rejected', 'rejected']);
    run(enqueue(1, true));
    expect(states(2)).toEqual(['rejected, repeated', 'running']);
    ack(3);
    expect(states(2)).toEqual(['rejected, repeated', 'done']);
    run(enqueue(1));
    reject(4);
    expect(states(3).at(-1)).toBe('rejected');
  });

  it('give the state of the same one of several running replays after a restart', () => {
    const { driver, run, ack } = queueWithHistory(2);
    run(enqueue(2));
    for (const priority of [1, 2, 0]) run(enqueue(1, true, priority));
    run(enqueue(1));
    ack(5);
    const past = () => driver.machine.browser.pastStatuses(QUEUE).of(idOf(1), 1);
    const before = past();
    expect(before?.status.state).toBe('running');
    driver.restore();
    expect(past()).toEqual(before);
  });

  it('have no state if their own end is forgotten', () => {
    const { driver, run, states, ack, reject } = queueWithHistory();
    run(enqueue(1));
    reject(1);
    driver.waitedMs += 2 * HOUR_MS;
    run(enqueue(1));
    ack(2);
    expect(states(2)).toEqual([undefined, 'done']);
  });

  it('are found across pages of ends', () => {
    const { driver, run, stateAt, ack, reject } = queueWithHistory();
    run(enqueue(1));
    reject(1);
    for (let id = 2; id < IDS_PER_PAGE + 2; id += 64) {
      run(...Array.from({ length: 64 }, (_, i) => enqueue(id + i)));
      ack(id, id + 63);
    }
    run(enqueue(1));
    ack(IDS_PER_PAGE + 2);
    const seen = () => [stateAt(0), stateAt(100, 101), stateAt(IDS_PER_PAGE + 1)];
    expect(seen()).toEqual(['rejected, repeated', 'done', 'done']);
    driver.restore();
    expect(seen()).toEqual(['rejected, repeated', 'done', 'done']);
  });
});
