import { describe, expect, it } from 'vitest';
import { queueId } from '../../../../../src/lib/ids.ts';
import { writeCommand, writeContinue } from '../../../../../src/queue/commands/command-table.ts';
import { DeadLetterEnd, Settlement } from '../../../../../src/queue/commands/commands.ts';
import { STEP_SHARES, type StepShares } from '../../../../../src/queue/commands/limits.ts';
import type { LengthLimit, QueueConfig } from '../../../../../src/queue/commands/queue-config.ts';
import { checkInvariants } from '../../../../harness/queue/invariants.ts';
import {
  ALICE,
  BOB,
  consume,
  declare,
  enqueue,
  get,
  outcomes,
  publish,
  QUEUE,
  ShardDriver,
  settle,
} from '../../../../harness/queue/shard-driver.ts';
import { shardOverview } from '../../../../harness/queue/shard-views.ts';

const DEAD_LETTERS = { exchange: 'letters', routingKey: undefined, atMostOnce: false };
const atMost = (maxMessages: number): LengthLimit => ({ maxMessages, maxBytes: undefined, overflow: 'drop-head' });

/** A queue with these messages, whose settings come from index 10 of group 0's log. */
function queueWith(config: Partial<QueueConfig>, bodies: readonly string[], shares?: StepShares): ShardDriver {
  const driver = new ShardDriver(shares);
  driver.run(ALICE, declare(QUEUE, { revision: 10, ...config }), ...bodies.map(body => enqueue(body)));
  return driver;
}

function change(driver: ShardDriver, revision: number, config: Partial<QueueConfig>): void {
  driver.run(BOB, declare(QUEUE, { revision, ...config }));
  checkInvariants(driver.machine);
}

/** The leader has the shard go on until nothing is left over. Returns how many entries that took. */
function goOn(driver: ShardDriver): number {
  let entries = 0;
  for (; driver.machine.continuationWanted; entries++) driver.lead(writeContinue);
  checkInvariants(driver.machine);
  return entries;
}

const ready = (driver: ShardDriver): number => driver.machine.queueCounts(QUEUE)!.ready;
const counters = (driver: ShardDriver) => shardOverview(driver.machine).messages;
const wait = (driver: ShardDriver, ms: number): void => {
  driver.waitedMs += ms;
  driver.lead(writeContinue);
};

describe('settings that change while a queue lives', () => {
  it('are not undone by older news, also not after a restart', () => {
    const driver = queueWith({}, ['a', 'b', 'c']);
    change(driver, 12, { length: atMost(2) });
    expect(ready(driver)).toBe(2);
    driver.restore();
    change(driver, 11, {});
    change(driver, 12, {});
    driver.run(ALICE, enqueue('d'));
    expect(ready(driver)).toBe(2);
    change(driver, 13, {});
    driver.run(ALICE, enqueue('e'));
    expect(ready(driver)).toBe(3);
  });

  it('wait for the queue if they are there before it: who introduces it late changes nothing', () => {
    const driver = new ShardDriver();
    change(driver, 12, { length: atMost(1) });
    driver.run(ALICE, declare(QUEUE, { revision: 10 }), enqueue('a'), enqueue('b'));
    expect(ready(driver)).toBe(1);
  });

  it('do not bring back a queue that was deleted', () => {
    const driver = queueWith({}, []);
    driver.run(ALICE, out =>
      writeCommand(out, { kind: 'delete-queue', queue: QUEUE, ifUnused: false, ifEmpty: false }),
    );
    expect(outcomes(driver.run(BOB, declare(QUEUE, { revision: 12 })))).toEqual([{ kind: 'no-such-queue' }]);
  });

  it('leave what the queue is', () => {
    const driver = queueWith({ singleActive: true, autoDelete: true }, []);
    change(driver, 11, { name: 'another', singleActive: false, autoDelete: false, stream: {} });
    change(driver, 12, { name: 'another', singleActive: false, autoDelete: false });
    driver.run(ALICE, consume(1), consume(2), enqueue('a'), enqueue('b'));
    expect(driver.machine.singleActive(QUEUE)).toMatchObject({ consumer: 1 });
    expect(shardOverview(driver.machine).queues).toMatchObject([{ name: `queue-${QUEUE}`, unacked: 2 }]);
  });

  it('have a long queue drop what is too much in steps, the first messages first', () => {
    const driver = queueWith({}, 'abcdefghij'.split(''), { ...STEP_SHARES, expiries: 3 });
    change(driver, 11, { length: atMost(2) });
    expect(ready(driver)).toBe(7);
    expect(goOn(driver)).toBe(2);
    expect(counters(driver)).toMatchObject({ ready: 2, discarded: 8 });
    expect(driver.bodies(driver.run(ALICE, consume(1)))).toEqual(['i', 'j']);
  });

  it('make no more dead letters at once than there is room for; the rest follows as they get away', () => {
    const driver = queueWith({}, 'abcdefghij'.split(''), { ...STEP_SHARES, letters: 3 });
    change(driver, 11, { length: atMost(2), deadLetter: DEAD_LETTERS });
    expect(goOn(driver)).toBe(0);
    expect(counters(driver)).toMatchObject({ ready: 7, dead: 3 });
    for (let first = 1; first < 9; first += 3) {
      driver.lead(out =>
        writeCommand(out, {
          kind: 'letters-done',
          queue: QUEUE,
          how: DeadLetterEnd.delivered,
          numbers: [first, first + 1, first + 2],
        }),
      );
      goOn(driver);
    }
    expect(counters(driver)).toMatchObject({ ready: 2, dead: 0, deadLettered: 8 });
  });

  it('send dead letters that wait to the new target, and to the last one if there is none any more', () => {
    const driver = queueWith({ deadLetter: DEAD_LETTERS }, ['a']);
    driver.run(ALICE, consume(1));
    driver.run(ALICE, settle(Settlement.discard, 1, 1, 1));
    const target = () => driver.machine.deadLetterBox(QUEUE)!.target.exchange;
    const news = driver.run(BOB, declare(QUEUE, { revision: 11, deadLetter: { ...DEAD_LETTERS, exchange: 'other' } }));
    expect(news.deadLetters).toEqual([QUEUE]);
    expect(target()).toBe('other');
    change(driver, 12, {});
    driver.restore();
    expect(target()).toBe('other');
    driver.run(ALICE, enqueue('b'));
    driver.run(ALICE, settle(Settlement.discard, 1, 2, 2));
    expect(counters(driver)).toMatchObject({ dead: 1, discarded: 1 });
  });

  it('let messages expire that come from then on; the others keep the end they came with', () => {
    const driver = queueWith({ messageTtlMs: 1_000 }, ['a', 'b']);
    change(driver, 11, { messageTtlMs: 100 });
    driver.run(ALICE, enqueue('c'));
    change(driver, 12, {});
    driver.run(ALICE, enqueue('d'), publish('e', 50));
    wait(driver, 500);
    expect(ready(driver)).toBe(3);
    wait(driver, 1_000);
    expect(driver.bodies(driver.run(ALICE, consume(1)))).toEqual(['d']);
  });

  it('start the time without use again', () => {
    const driver = queueWith({ expiresMs: 10_000 }, []);
    wait(driver, 9_000);
    change(driver, 11, { expiresMs: 5_000 });
    wait(driver, 4_900);
    expect(driver.machine.queueCounts(QUEUE)).toBeDefined();
    wait(driver, 200);
    expect(driver.machine.queueCounts(QUEUE)).toBeUndefined();
  });

  it('take the expiry of the queue away', () => {
    const driver = queueWith({ expiresMs: 1_000 }, []);
    change(driver, 11, {});
    wait(driver, 5_000);
    expect(driver.machine.queueCounts(QUEUE)).toBeDefined();
    expect(driver.machine.nextDeadlineMs).toBe(Number.POSITIVE_INFINITY);
  });

  it('hold for the next return of a message', () => {
    const driver = queueWith({}, ['a']);
    driver.run(ALICE, consume(1));
    driver.run(ALICE, settle(Settlement.return, 1, 1, 1));
    change(driver, 11, { deliveryLimit: 1 });
    driver.run(ALICE, settle(Settlement.return, 1, 2, 2));
    expect(counters(driver)).toMatchObject({ ready: 0, discarded: 1 });
  });

  it('have a stream drop what it may not keep any more', () => {
    const driver = queueWith({ stream: {} }, ['a', 'b', 'c']);
    wait(driver, 1_000);
    driver.run(ALICE, enqueue('d'));
    change(driver, 11, { stream: { maxAgeMs: 500 } });
    goOn(driver);
    expect(ready(driver)).toBe(1);
    change(driver, 12, { stream: {} });
    wait(driver, 5_000);
    expect(ready(driver)).toBe(1);
  });

  it('refuse publishes while the queue is too long', () => {
    const driver = queueWith({}, ['a', 'b', 'c']);
    change(driver, 11, { length: { ...atMost(2), overflow: 'reject-publish' } });
    expect(outcomes(driver.run(ALICE, enqueue('d')))).toEqual([{ kind: 'refused' }]);
    driver.run(ALICE, get(1, QUEUE, true), get(1, QUEUE, true));
    expect(outcomes(driver.run(ALICE, enqueue('e')))).not.toContainEqual({ kind: 'refused' });
  });

  it('are of one queue', () => {
    const driver = queueWith({}, []);
    const other = queueId(8);
    driver.run(ALICE, declare(other, { revision: 10 }), enqueue('a', QUEUE, other), enqueue('b', QUEUE, other));
    change(driver, 11, { length: atMost(1) });
    expect(driver.machine.queueCounts(other)).toMatchObject({ ready: 2 });
  });
});
