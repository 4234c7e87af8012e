import { describe, expect, it } from 'vitest';
import { consumerId } from '../../../../../src/lib/ids.ts';
import { VERSIONS } from '../../../../../src/lib/versions.ts';
import { writeCommand, writeContinue } from '../../../../../src/queue/commands/command-table.ts';
import { writeEnqueue, writeSettle } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import { groupNumber } from '../../../../../src/queue/commands/group-number.ts';
import type { QueueConfig } from '../../../../../src/queue/commands/queue-config.ts';
import { ShardMachine } from '../../../../../src/queue/shard-machine.ts';
import { ShardState } from '../../../../../src/queue/state/shard-state.ts';
import { checkInvariants } from '../../../../harness/queue/invariants.ts';
import { divide, move } from '../../../../harness/queue/moves-driver.ts';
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

/** A message of a group; of none with 0. */
const send =
  (body: string, number: number, more: { readonly ttlMs?: number; readonly notBeforeMs?: number } = {}): Write =>
  out =>
    writeEnqueue(out, [QUEUE], {
      ...message(body),
      ...more,
      messageGroups: number === 0 ? undefined : [{ header: 'account', number }],
    });

function driverWith(config: Partial<QueueConfig> = {}): ShardDriver {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, { groupHeader: 'account', ...config }));
  return driver;
}

/** Returns the messages that an entry with these commands hands out. */
function bodies(driver: ShardDriver, ...writes: Write[]): string[] {
  return driver.deliveries(driver.run(ALICE, ...writes)).map(({ body }) => body);
}

/** Returns the messages that are handed out after this time. */
function bodiesAfter(driver: ShardDriver, ms: number): string[] {
  driver.waitedMs += ms;
  return driver.deliveries(driver.lead(writeContinue)).map(({ body }) => body);
}

describe('groups of messages', () => {
  it('have one message out each, in their order, while others go on', () => {
    const driver = driverWith();
    driver.run(ALICE, send('a1', 1), send('a2', 1), send('b1', 2), send('free', 0), send('a3', 1), send('b2', 2));
    expect(bodies(driver, consume(1))).toEqual(['a1', 'b1', 'free']);
    expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 3, behind: 3, unacked: 3, groups: 2 });
    expect(bodies(driver, settle(Settlement.settle, 1, 3, 3))).toEqual([]);
    expect(bodies(driver, settle(Settlement.settle, 1, 2, 2))).toEqual(['b2']);
    expect(bodies(driver, settle(Settlement.discard, 1, 1, 1))).toEqual(['a2']);
    checkInvariants(driver.machine);
  });

  it('keep their order when a message comes back, and over a restart of the replica', () => {
    const driver = driverWith();
    driver.run(ALICE, send('a1', 1), send('a2', 1), send('b1', 2));
    expect(bodies(driver, consume(1, { prefetch: 1 }))).toEqual(['a1']);
    driver.restore();
    expect(bodies(driver, settle(Settlement.return, 1, 1, 1))).toEqual(['a1']);
    driver.restore();
    expect(bodies(driver, settle(Settlement.settle, 1, 2, 2))).toEqual(['a2']);
    expect(bodies(driver, settle(Settlement.settle, 1, 3, 3))).toEqual(['b1']);
  });

  it('wait for a delayed message of theirs, and no other group does', () => {
    const driver = driverWith();
    driver.run(ALICE, send('a1', 1), send('a2', 1), send('b1', 2), send('b2', 2), consume(1));
    driver.run(ALICE, out => writeSettle(out, Settlement.postponed, consumerId(1), [1, 1], { pauseMs: 5_000 }));
    expect(bodies(driver, settle(Settlement.settle, 1, 2, 2))).toEqual(['b2']);
    expect(bodiesAfter(driver, 4_000)).toEqual([]);
    expect(bodiesAfter(driver, 1_000)).toEqual(['a1']);
    expect(bodies(driver, settle(Settlement.settle, 1, 4, 4))).toEqual(['a2']);
  });

  it('start again after a purge, behind the messages that a consumer still has', () => {
    const driver = driverWith();
    driver.run(ALICE, send('a1', 1), send('a2', 1), send('b1', 2), consume(1, { prefetch: 1 }));
    driver.run(ALICE, out => writeCommand(out, { kind: 'purge', queue: QUEUE }), send('a3', 1));
    checkInvariants(driver.machine);
    expect(bodies(driver, settle(Settlement.settle, 1, 1, 1))).toEqual(['a3']);
  });

  it('keep the order of what consumers have over a purge, in whatever order they took it', () => {
    const driver = driverWith();
    driver.run(ALICE, send('a1', 1), send('a2', 1), get(1, QUEUE, false, 1), get(1));
    driver.run(ALICE, out => writeCommand(out, { kind: 'purge', queue: QUEUE }));
    checkInvariants(driver.machine);
    driver.run(ALICE, out => writeCommand(out, { kind: 'close', consumer: consumerId(1) }));
    expect(bodies(driver, consume(2))).toEqual(['a1']);
  });

  it('lose messages that expire before their turn', () => {
    const driver = driverWith();
    driver.run(ALICE, send('a1', 1), send('a2', 1, { ttlMs: 100 }), send('a3', 1), send('a4', 1, { ttlMs: 0 }));
    driver.run(ALICE, consume(1));
    expect(bodiesAfter(driver, 200)).toEqual([]);
    expect(driver.machine.queueEndings(QUEUE)).toMatchObject({ expired: 2 });
    expect(bodies(driver, settle(Settlement.settle, 1, 1, 1))).toEqual(['a3']);
  });

  it('make room from their oldest messages', () => {
    const driver = driverWith({ length: { maxMessages: 2, maxBytes: undefined, overflow: 'drop-head' } });
    driver.run(ALICE, send('a1', 1), consume(1));
    driver.run(ALICE, send('a2', 1), send('a3', 1), send('a4', 1));
    expect(driver.machine.queueEndings(QUEUE)).toMatchObject({ maxlen: 1 });
    expect(bodies(driver, settle(Settlement.settle, 1, 1, 1))).toEqual(['a3']);
  });
});

describe('rates', () => {
  it('keep the rate limit of a queue, also after a restart', () => {
    const driver = driverWith({ rate: { perSecond: 10, burst: 1 } });
    driver.run(ALICE, ...Array.from({ length: 100 }, (_, i) => send(`${i}`, 0)), consume(1));
    let count = 0;
    for (let turn = 0; turn < 100; turn++) {
      count += bodiesAfter(driver, 39).length;
      if (turn % 10 === 0) driver.restore();
      checkInvariants(driver.machine);
    }
    expect(count).toBe(40);
  });

  it('allow no second burst after a restart', () => {
    const driver = driverWith({ rate: { perSecond: 1, burst: 1 } });
    expect(bodies(driver, consume(1), send('a', 0))).toEqual(['a']);
    driver.restore();
    expect(bodies(driver, send('b', 0))).toEqual([]);
    expect(bodiesAfter(driver, 1_000)).toEqual(['b']);
  });

  it('postpone the next message of a queue by the time that the last one was late', () => {
    const driver = driverWith({ rate: { perSecond: 1, burst: 1 } });
    expect(bodies(driver, consume(1), send('a', 0), send('b', 0))).toEqual(['a']);
    driver.waitedMs += 500;
    const late = { queue: QUEUE, byMs: 500, sentMs: driver.index + driver.waitedMs, groups: [] };
    driver.lead(out => writeCommand(out, { kind: 'delivered-late', ...late }));
    expect(bodiesAfter(driver, 700)).toEqual([]);
    expect(bodiesAfter(driver, 300)).toEqual(['b']);
  });

  it('let some go at once after a pause, and one by one is given to who asks', () => {
    const driver = driverWith({ rate: { perSecond: 1, burst: 5 } });
    driver.run(ALICE, ...Array.from({ length: 20 }, (_, i) => send(`${i}`, 0)));
    expect(bodies(driver, consume(1))).toHaveLength(5);
    expect(bodiesAfter(driver, 3_000)).toHaveLength(3);
  });

  it('hold for each group', () => {
    const driver = driverWith({ groupRate: 2 });
    driver.run(ALICE, ...['1', '2', '3', '4'].flatMap(text => [send(`a${text}`, 1), send(`b${text}`, 2)]));
    expect(bodies(driver, consume(1))).toEqual(['a1', 'b1']);
    expect(bodies(driver, settle(Settlement.settle, 1, 1, 2))).toEqual([]);
    driver.restore();
    expect(bodiesAfter(driver, 490)).toEqual([]);
    expect(bodiesAfter(driver, 10)).toEqual(['a2', 'b2']);
    // A group that was empty for a moment waits, too.
    expect(
      bodies(
        driver,
        settle(Settlement.settle, 1, 3, 3),
        (out => writeCommand(out, { kind: 'purge', queue: QUEUE })) as Write,
        send('a5', 1),
      ),
    ).toEqual([]);
    expect(bodiesAfter(driver, 500)).toEqual(['a5']);
  });

  it('count from the time at which a message was sent, also for one that has come back', () => {
    const driver = driverWith({ groupRate: 10 });
    driver.run(ALICE, send('a1', 1), consume(1, { deliverThrough: 1 }));
    driver.waitedMs += 100;
    driver.run(ALICE, settle(Settlement.return, 1, 1, 1));
    const late = { queue: QUEUE, byMs: 100, sentMs: driver.index + driver.waitedMs, groups: [1] };
    driver.lead(out => writeCommand(out, { kind: 'delivered-late', ...late }));
    expect(bodies(driver, consume(2))).toEqual([]);
    checkInvariants(driver.machine);
    expect(bodiesAfter(driver, 100)).toEqual(['a1']);
  });

  it.each([
    [VERSIONS.v71, ['a3'], []],
    [VERSIONS.v72, [], ['a3']],
  ])('count from the last delivery if an earlier one is reported late, since 0.5.0 (%i)', (version, early, due) => {
    const driver = new ShardDriver();
    driver.machine = new ShardMachine(new ShardState(version));
    driver.run(ALICE, declare(QUEUE, { groupHeader: 'account', groupRate: 10 }));
    driver.run(ALICE, send('a1', 1), send('a2', 1), send('a3', 1), consume(1));
    driver.waitedMs += 100;
    expect(bodies(driver, settle(Settlement.settle, 1, 1, 1))).toEqual(['a2']);
    driver.lead(out => writeCommand(out, { kind: 'delivered-late', queue: QUEUE, byMs: 40, sentMs: 40, groups: [1] }));
    driver.run(ALICE, settle(Settlement.settle, 1, 2, 2));
    expect(bodiesAfter(driver, 50)).toEqual(early);
    expect(bodiesAfter(driver, 50)).toEqual(due);
  });

  it('do not hold back a message that was lost with its consumers: it goes to who holds nothing else', () => {
    const driver = driverWith({ groupRate: 100, deliveryLimit: 1, retries: { type: 'failed', minMs: 1 } });
    driver.run(ALICE, send('a1', 1), consume(1));
    driver.run(ALICE, out => writeCommand(out, { kind: 'close', consumer: consumerId(1) }));
    expect(bodies(driver, consume(2))).toEqual(['a1']);
  });

  it('do not count what is taken out by its place, as operators do', () => {
    const driver = driverWith({ rate: { perSecond: 1, burst: 1 }, groupRate: 1 });
    driver.run(ALICE, send('a1', 1), send('a2', 1), get(1, QUEUE, false, 1));
    expect(bodies(driver, consume(2))).toEqual(['a1']);
  });

  it('do not let a message that comes back make a queue longer than it may be', () => {
    const driver = driverWith({ groupRate: 1, length: { maxMessages: 1, overflow: 'drop-head' } });
    driver.run(ALICE, send('a1', 1), consume(1));
    driver.run(ALICE, send('free', 0, { notBeforeMs: 100 }));
    driver.run(ALICE, out => writeCommand(out, { kind: 'close', consumer: consumerId(1) }));
    expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 0, resting: 1 });
  });

  it('end when other settings come', () => {
    const driver = driverWith({ rate: { perSecond: 0.01, burst: 1 } });
    driver.run(ALICE, ...Array.from({ length: 5 }, (_, i) => send(`${i}`, 0)));
    expect(bodies(driver, consume(1))).toHaveLength(1);
    expect(bodies(driver, declare(QUEUE, { revision: 1 }))).toHaveLength(4);
  });
});

describe.each([{}, { fairTurns: true }])('groups with %j', config => {
  const NARROW = 0xfedc_ba98;
  const [ONE, OTHER] = [groupNumber(NARROW, 0xffff_ffff), groupNumber(NARROW, 0x1234_5678)];

  it('differ also if their lower 32 bits are the same', () => {
    const driver = driverWith(config);
    driver.run(ALICE, send('a1', ONE), send('a2', ONE), send('b1', OTHER));
    driver.restore();
    expect(bodies(driver, consume(1))).toEqual(['a1', 'b1']);
    expect(bodies(driver, settle(Settlement.settle, 1, 1, 2))).toEqual(['a2']);
    checkInvariants(driver.machine);
  });

  it.each([
    [NARROW, ONE],
    [ONE, NARROW],
  ])('keep their order if %d is followed by %d in an upgrade', (first, second) => {
    const driver = driverWith(config);
    expect(bodies(driver, send('1', first), send('2', second), send('3', first), consume(1))).toEqual(['1']);
    driver.restore();
    expect(bodies(driver, settle(Settlement.settle, 1, 1, 1))).toEqual(['2']);
  });

  it.each([NARROW, ONE])('wait for the messages of %d in the former shard', left => {
    const [from, to] = [driverWith(config), new ShardDriver()];
    from.run(ALICE, send('a1', left));
    move(from, to, divide);
    to.run(ALICE, send('a2', ONE), send('b1', OTHER), send('c1', 7));
    to.restore();
    expect(bodies(to, consume(1))).toEqual(left === NARROW ? ['c1'] : ['b1', 'c1']);
    checkInvariants(to.machine);
  });

  it('lose their oldest message at a length limit, also if it waits for its group', () => {
    const driver = driverWith({ ...config, length: { maxMessages: 2, overflow: 'drop-head' } });
    driver.run(ALICE, send('a1', 1), consume(1, { prefetch: 1 }));
    driver.run(ALICE, send('later', 3, { notBeforeMs: 1e9 }), send('a2', 1), send('b1', 2));
    expect(bodies(driver, settle(Settlement.settle, 1, 1, 1))).toEqual(['b1']);
    expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 0, resting: 1 });
  });
});
