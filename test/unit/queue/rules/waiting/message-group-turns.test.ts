import { describe, expect, it } from 'vitest';
import { consumerId } from '../../../../../src/lib/ids.ts';
import { writeCommand, writeContinue } from '../../../../../src/queue/commands/command-table.ts';
import { writeEnqueue, writeSettle } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import type { QueueConfig } from '../../../../../src/queue/commands/queue-config.ts';
import { checkInvariants } from '../../../../harness/queue/invariants.ts';
import {
  ALICE,
  consume,
  declare,
  get,
  message,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../../../../harness/queue/shard-driver.ts';

/** The first letter of a body is its group; `free` ones have none, and those that end with `!` wait for all before them. */
const send =
  (body: string, notBeforeMs?: number): Write =>
  out =>
    writeEnqueue(out, [QUEUE], {
      ...message(body),
      notBeforeMs,
      messageGroups: body.startsWith('free') ? undefined : [{ header: 'account', number: body.charCodeAt(0) }],
      isBarrier: body.endsWith('!'),
    });

function driverWith(config: Partial<QueueConfig>, ...messages: readonly string[]): ShardDriver {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, { groupHeader: 'account', ...config }), ...messages.map(body => send(body)));
  return driver;
}

/** Returns the messages that an entry with these commands hands out. */
const bodies = (driver: ShardDriver, ...writes: Write[]): string[] =>
  driver.deliveries(driver.run(ALICE, ...writes)).map(({ body }) => body);

const done = (...numbers: number[]): Write[] => numbers.map(number => settle(Settlement.settle, 1, number, number));

/** Returns the messages of one consumer that takes them one at a time. */
function inTurn(driver: ShardDriver, count: number): string[] {
  const taken = bodies(driver, consume(1, { prefetch: 1 }));
  for (let number = 1; number < count; number++) {
    taken.push(...bodies(driver, ...done(number)));
    driver.restore();
  }
  return taken;
}

describe('groups with several messages out', () => {
  it('have no more out than they may while suspects have their places', () => {
    const driver = driverWith({ groupConcurrency: 2, deliveryLimit: 20 }, 'a1', 'a2', 'a3');
    driver.run(ALICE, consume(1, { prefetch: 2 }));
    driver.run(ALICE, out => writeSettle(out, Settlement.postponed, consumerId(1), [1, 1], { pauseMs: 60_000 }));
    // The others are lost twice.
    for (const consumer of [1, 2]) {
      driver.run(ALICE, consume(consumer + 1, { prefetch: 2 }));
      driver.run(ALICE, out => writeCommand(out, { kind: 'close', consumer: consumerId(consumer) }));
    }
    driver.run(ALICE, out => writeCommand(out, { kind: 'close', consumer: consumerId(3) }));
    driver.waitedMs += 60_000;
    driver.lead(writeContinue);
    checkInvariants(driver.machine);
    expect(bodies(driver, consume(4), consume(5), consume(6))).toEqual(['a2', 'a3']);
  });

  it('start in their order, finish in any, and have no more out than they may', () => {
    const driver = driverWith({ groupConcurrency: 2 }, 'a1', 'a2', 'a3', 'a4', 'b1');
    expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 5, behind: 2 });
    expect(bodies(driver, consume(1))).toEqual(['a1', 'a2', 'b1']);
    driver.restore();
    expect(bodies(driver, ...done(2))).toEqual(['a3']);
    expect(bodies(driver, settle(Settlement.return, 1, 1, 1))).toEqual(['a1']);
    expect(bodies(driver, ...done(4))).toEqual(['a4']);
  });

  it('go on while one of their messages is delayed, which comes first again', () => {
    const driver = driverWith({ groupConcurrency: 2 }, 'a1', 'a2', 'a3', 'a4', 'a5');
    bodies(driver, consume(1));
    const postpone: Write = out => writeSettle(out, Settlement.postponed, consumerId(1), [1, 2], { pauseMs: 1_000 });
    expect(bodies(driver, postpone)).toEqual(['a3', 'a4']);
    driver.waitedMs += 1_000;
    expect(driver.deliveries(driver.lead(writeContinue))).toEqual([]);
    driver.restore();
    expect(bodies(driver, ...done(3))).toEqual(['a1']);
    expect(bodies(driver, ...done(4, 5))).toEqual(['a2', 'a5']);
  });

  it('keep to their rate', () => {
    const driver = driverWith({ groupConcurrency: 5, groupRate: 2 }, 'a1', 'a2', 'a3', 'b1');
    expect(bodies(driver, consume(1))).toEqual(['a1', 'b1']);
    driver.waitedMs += 500;
    expect(driver.deliveries(driver.lead(writeContinue)).map(({ body }) => body)).toEqual(['a2']);
  });

  it('count what an operator takes out of the line', () => {
    const driver = driverWith({ groupConcurrency: 2 }, 'a1', 'a2', 'a3');
    driver.run(ALICE, get(2, QUEUE, false, 2));
    expect(bodies(driver, consume(1))).toEqual(['a1']);
  });
});

describe('fair turns', () => {
  it('serve the group that was served longest ago, and a new one after all others', () => {
    const driver = driverWith({ fairTurns: true }, 'a1', 'a2', 'a3', 'a4', 'b1', 'b2', 'c1', 'free', 'c2');
    expect(inTurn(driver, 5)).toEqual(['a1', 'b1', 'c1', 'free', 'a2']);
    driver.run(ALICE, send('d1'));
    expect([5, 6, 7, 8, 9].flatMap(number => bodies(driver, ...done(number)))).toEqual(['b2', 'c2', 'a3', 'd1', 'a4']);
  });

  it('go round with several messages of a group out, too', () => {
    const driver = driverWith({ fairTurns: true, groupConcurrency: 3 }, 'a1', 'a2', 'a3', 'a4', 'b1', 'b2', 'c1');
    expect(bodies(driver, consume(1))).toEqual(['a1', 'b1', 'c1', 'a2', 'b2', 'a3']);
  });

  it('let the oldest message go when there are too many', () => {
    const length = { maxMessages: 2, overflow: 'drop-head' } as const;
    const driver = driverWith({ fairTurns: true, length }, 'a1', 'a2', 'b1');
    expect(inTurn(driver, 2)).toEqual(['a2', 'b1']);
  });

  it('do not hide how old the oldest message is, whose turn comes later', () => {
    const driver = driverWith({ fairTurns: true }, 'a1', 'a2');
    const cameMs = driver.machine.timeMs;
    driver.waitedMs += 60_000;
    driver.run(ALICE, send('b1'), get(1));
    driver.run(ALICE, ...done(1));
    expect(driver.machine.browser.waitingSinceMs(QUEUE)).toBeLessThanOrEqual(cameMs + 10);
    expect(bodies(driver, consume(2))).toEqual(['b1', 'a2']);
  });
});

describe('a message that waits for all earlier ones of its group', () => {
  it('is alone, whatever the others do', () => {
    const driver = driverWith({ groupConcurrency: 5 }, 'a1', 'a2', 'a3!', 'a4', 'a5', 'b1');
    expect(bodies(driver, consume(1))).toEqual(['a1', 'a2', 'b1']);
    driver.run(ALICE, out => writeSettle(out, Settlement.postponed, consumerId(1), [1, 1], { pauseMs: 1_000 }));
    expect(bodies(driver, ...done(2))).toEqual([]);
    driver.restore();
    driver.waitedMs += 1_000;
    expect(driver.deliveries(driver.lead(writeContinue)).map(({ body }) => body)).toEqual(['a1']);
    expect(bodies(driver, settle(Settlement.discard, 1, 4, 4))).toEqual(['a3!']);
    expect(bodies(driver, settle(Settlement.return, 1, 5, 5))).toEqual(['a3!']);
    expect(bodies(driver, ...done(6))).toEqual(['a4', 'a5']);
  });

  it('holds back what comes after a purge that it has survived with its consumer', () => {
    const driver = driverWith({ groupConcurrency: 5 }, 'a1!', 'a2');
    bodies(driver, consume(1));
    expect(bodies(driver, out => writeCommand(out, { kind: 'purge', queue: QUEUE }), send('a3'))).toEqual([]);
    expect(bodies(driver, ...done(1))).toEqual(['a3']);
  });
});
