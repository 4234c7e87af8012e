import { describe, expect, it } from 'vitest';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import { writeCommand, writeContinue } from '../../../../src/queue/commands/command-table.ts';
import { DeadLetterEnd, Settlement } from '../../../../src/queue/commands/commands.ts';
import type { QueueConfig } from '../../../../src/queue/commands/queue-config.ts';
import { ShardMachine } from '../../../../src/queue/shard-machine.ts';
import {
  ALICE,
  consume,
  declare,
  enqueue,
  get,
  publish,
  QUEUE,
  ShardDriver,
  settle,
} from '../../../harness/queue/shard-driver.ts';

const TO_DEAD_LETTERS = { deadLetter: { exchange: 'letters', routingKey: undefined, atMostOnce: false } };

/** Two messages that leave a queue in each way, and one that stays. */
function useUp(driver: ShardDriver, config: Partial<QueueConfig>): void {
  const bodies = (...texts: string[]) => texts.map(text => enqueue(text));
  driver.run(ALICE, declare(QUEUE, { ...config, deliveryLimit: 0 }), consume(1, { prefetch: 8, deliverThrough: 8 }));
  driver.run(ALICE, ...bodies('a', 'b', 'c', 'd', 'e', 'f', 'g', 'h'));
  driver.run(ALICE, settle(Settlement.settle, 1, 1, 2), settle(Settlement.discard, 1, 3, 4));
  driver.run(ALICE, settle(Settlement.return, 1, 5, 6), settle(Settlement.moved, 1, 7, 8));
  driver.run(ALICE, publish('i', 3_000), publish('j', 3_000));
  driver.waitedMs += 3_000;
  driver.lead(writeContinue);
  driver.run(ALICE, ...bodies('k', 'l'), out =>
    writeCommand(out, { kind: 'remove-messages', queue: QUEUE, positions: [10] }),
  );
  driver.run(ALICE, out => writeCommand(out, { kind: 'purge', queue: QUEUE }));
  const length = { maxMessages: 1, overflow: 'drop-head' } as const;
  driver.run(ALICE, declare(QUEUE, { ...config, length, revision: 1 }), ...bodies('m', 'n', 'o'));
}

const EACH_WAY = {
  moved: 2,
  purged: 2,
  cancelled: 0,
  truncated: 0,
  expired: 2,
  maxlen: 2,
  rejected: 2,
  deliveryLimit: 2,
  deduplicated: 0,
  refused: 0,
};

describe('what became of the messages of a queue', () => {
  it('is counted by the way they left; without a dead-letter exchange, given up messages are lost', () => {
    const driver = new ShardDriver();
    useUp(driver, {});
    expect(driver.machine.queueTraffic(QUEUE)).toEqual({
      published: 15,
      delivered: 8,
      got: 0,
      returned: 0,
      settled: 2,
      timed: 0,
      workedMs: 0,
    });
    const ends = { deadLettered: 0, cycled: 0, dropped: 8 };
    expect(driver.machine.queueEndings(QUEUE)).toEqual({ ...EACH_WAY, ...ends });
  });

  it('is counted with a dead-letter exchange, too, and then what became of the dead letters', () => {
    const driver = new ShardDriver();
    useUp(driver, TO_DEAD_LETTERS);
    expect(driver.machine.queueEndings(QUEUE)).toEqual({ ...EACH_WAY, deadLettered: 0, cycled: 0, dropped: 0 });
    expect(driver.machine.queueCounts(QUEUE)!.deadLetters).toBe(8);
    driver.lead(
      out =>
        writeCommand(out, { kind: 'letters-done', queue: QUEUE, how: DeadLetterEnd.delivered, numbers: [1, 2, 3, 4] }),
      out => writeCommand(out, { kind: 'letters-done', queue: QUEUE, how: DeadLetterEnd.cycle, numbers: [5] }),
      // Told again by the next leader.
      out =>
        writeCommand(out, { kind: 'letters-done', queue: QUEUE, how: DeadLetterEnd.dropped, numbers: [4, 5, 6, 7] }),
    );
    expect(driver.machine.queueEndings(QUEUE)).toMatchObject({ deadLettered: 4, cycled: 1, dropped: 2 });
  });

  it('is truncated, for what a stream does not keep; who reads it takes nothing away', () => {
    const driver = new ShardDriver();
    driver.run(ALICE, declare(QUEUE, { stream: { maxBytes: 1 } }), consume(1, { offset: { from: 'first' } }));
    driver.run(ALICE, enqueue('a'));
    driver.run(ALICE, enqueue('b'));
    driver.run(ALICE, settle(Settlement.settle, 1, 1, 2));
    expect(driver.machine.queueTraffic(QUEUE)).toMatchObject({ published: 2, delivered: 2, settled: 2 });
    expect(driver.machine.queueEndings(QUEUE)).toMatchObject({ truncated: 1, expired: 0, dropped: 0 });
  });

  it('is part of the state: the next leader and a restarted node report the same', () => {
    const driver = new ShardDriver();
    useUp(driver, {});
    driver.run(ALICE, get(2));
    const before = [driver.machine.queueTraffic(QUEUE), driver.machine.queueEndings(QUEUE)];
    driver.restore();
    expect([driver.machine.queueTraffic(QUEUE), driver.machine.queueEndings(QUEUE)]).toEqual(before);
  });

  it('begins with the version that keeps it: before, each replica counts for itself', () => {
    const driver = new ShardDriver();
    driver.machine = new ShardMachine();
    driver.lead(out => writeCommand(out, { kind: 'set-version', version: VERSIONS.newerArguments }));
    useUp(driver, {});
    expect(driver.machine.queueEndings(QUEUE)).toMatchObject({ rejected: 2 });
    driver.restore();
    expect(driver.machine.queueEndings(QUEUE)).toMatchObject({ rejected: 0 });
    driver.run(ALICE, out => writeCommand(out, { kind: 'purge', queue: QUEUE }));
    driver.lead(out => writeCommand(out, { kind: 'set-version', version: VERSIONS.queueTotals }));
    expect(driver.machine.queueEndings(QUEUE)).toMatchObject({ purged: 0 });
    driver.run(ALICE, enqueue('p'), out => writeCommand(out, { kind: 'purge', queue: QUEUE }));
    driver.restore();
    expect(driver.machine.queueEndings(QUEUE)).toMatchObject({ purged: 1 });
  });
});

describe('what a leader hears of given up messages', () => {
  it('is their number by reason, and whether they are dead letters now', () => {
    const driver = new ShardDriver();
    driver.run(ALICE, declare(QUEUE), declare(QUEUE, { ...TO_DEAD_LETTERS, revision: 1 }), consume(1));
    driver.run(ALICE, enqueue('a'), enqueue('b'), enqueue('c'));
    const { givenUp } = driver.run(ALICE, settle(Settlement.discard, 1, 1, 3));
    expect(givenUp).toMatchObject([{ id: QUEUE, reason: 'rejected', isKept: true, count: 3 }]);
    const { deadLettersEnded } = driver.lead(out =>
      writeCommand(out, { kind: 'letters-done', queue: QUEUE, how: DeadLetterEnd.delivered, numbers: [1, 2, 9] }),
    );
    expect(deadLettersEnded).toMatchObject([{ id: QUEUE, how: DeadLetterEnd.delivered, count: 2 }]);
  });
});

it('counts refused publishes, and reports the queue until it has room and has refused none for a minute', () => {
  const driver = new ShardDriver();
  const fullAfter = (ms: number) => [...driver.machine.fullQueues(driver.machine.timeMs + ms)];
  driver.run(ALICE, declare(QUEUE, { length: { maxMessages: 1, overflow: 'reject-publish' } }), enqueue('a'));
  expect(fullAfter(0)).toEqual([]);
  driver.run(ALICE, enqueue('b'), enqueue('c'));
  expect([driver.machine.queueEndings(QUEUE)!.refused, fullAfter(3_600_000)]).toEqual([2, [QUEUE]]);
  driver.run(ALICE, out => writeCommand(out, { kind: 'purge', queue: QUEUE }));
  expect([fullAfter(50_000), fullAfter(60_000)]).toEqual([[QUEUE], []]);
});
