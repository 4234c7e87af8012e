import { expect, it } from 'vitest';
import type { ByteWriter } from '../../../../../src/lib/bytes.ts';
import { consumerId, queueId } from '../../../../../src/lib/ids.ts';
import { VERSIONS } from '../../../../../src/lib/versions.ts';
import { writeCommand, writeContinue } from '../../../../../src/queue/commands/command-table.ts';
import { writeSettle } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import { countOf, failuresIn, STEP_SHARES } from '../../../../../src/queue/commands/limits.ts';
import { ShardMachine } from '../../../../../src/queue/shard-machine.ts';
import { ShardState } from '../../../../../src/queue/state/shard-state.ts';
import { expectToReach } from '../../../../harness/expect-to-reach.ts';
import { checkInvariants } from '../../../../harness/queue/invariants.ts';
import {
  ALICE,
  BOB,
  consume,
  declare,
  enqueue,
  get,
  outcomes,
  QUEUE,
  ShardDriver,
  settle,
} from '../../../../harness/queue/shard-driver.ts';

const lose = (consumer: number) => (out: ByteWriter) =>
  writeCommand(out, { kind: 'close', consumer: consumerId(consumer) });

it('hands a message that lost two consumers to one that holds nothing else, and that one nothing else', () => {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, { deliveryLimit: 20 }), enqueue('poison'), enqueue('a'), enqueue('b'));
  for (const consumer of [1, 2]) {
    expect(driver.bodies(driver.run(ALICE, consume(consumer, { prefetch: 3 })))).toEqual(['poison', 'a', 'b']);
    driver.run(ALICE, lose(consumer));
  }
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 3, resting: 0 });
  expect(driver.bodies(driver.run(ALICE, consume(3, { prefetch: 3 })))).toEqual(['poison']);
  driver.run(ALICE, enqueue('c'));
  driver.restore();
  // Only one suspect is out at a time.
  expect(driver.bodies(driver.run(BOB, consume(1, { prefetch: 3 })))).toEqual(['c']);
  expect(driver.machine.suspectHolders(QUEUE)).toMatchObject([{ node: ALICE, consumer: 3 }]);
  const next = driver.run(ALICE, settle(Settlement.settle, 3, 1, 1));
  expect(driver.deliveries(next)).toMatchObject([{ node: ALICE, body: 'a' }]);
});

it('isolates nothing in a queue without a delivery limit', () => {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(), enqueue('a'), enqueue('b'), enqueue('c'));
  for (const consumer of [1, 2, 3, 4]) {
    expect(driver.bodies(driver.run(ALICE, consume(consumer)))).toEqual(['a', 'b', 'c']);
    driver.restore();
    expect(driver.machine.suspectHolders(QUEUE)).toEqual([]);
    driver.run(ALICE, lose(consumer));
  }
});

it('gives up a message that kills its consumers, and counts the others with it no further', () => {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, { deliveryLimit: 3 }), enqueue('poison'), enqueue('harmless'));
  for (let consumer = 1; consumer <= 4; consumer++) {
    driver.run(ALICE, consume(consumer, { prefetch: 10 }));
    driver.run(ALICE, lose(consumer));
  }
  const left = driver.deliveries(driver.run(BOB, consume(1, { prefetch: 10 })));
  expect(left.map(({ body }) => body)).toEqual(['harmless']);
});

it.each([1, 2])('spares the messages with such a one when the limit is %i', deliveryLimit => {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, { deliveryLimit }), enqueue('poison'), enqueue('a'), enqueue('b'));
  for (let consumer = 1; consumer <= deliveryLimit + 1; consumer++) {
    driver.run(ALICE, consume(consumer, { prefetch: 10 }));
    driver.run(ALICE, lose(consumer));
  }
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 2 });
  expect(driver.bodies(driver.run(ALICE, consume(10, { prefetch: 10 })))).toEqual(['a']);
  expect(driver.bodies(driver.run(ALICE, settle(Settlement.settle, 10, 1, 1)))).toEqual(['b']);
});

function isolating(...bodies: string[]): ShardDriver {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, { deliveryLimit: 20 }), ...bodies.map(body => enqueue(body)));
  for (const consumer of [1, 2]) {
    driver.run(ALICE, consume(consumer));
    driver.run(ALICE, lose(consumer));
  }
  return driver;
}

function after(driver: ShardDriver, ms: number): string[] {
  driver.restore();
  driver.waitedMs += ms;
  return driver.bodies(driver.lead(writeContinue));
}

it('ends an isolation a minute after a message was last isolated or delivered alone', () => {
  const driver = isolating('a', 'b', 'c');
  after(driver, 50_000);
  expect(driver.bodies(driver.run(ALICE, consume(3), enqueue('d')))).toEqual(['a']);
  expect(after(driver, 50_000)).toEqual([]);
  expect(driver.bodies(driver.run(ALICE, settle(Settlement.settle, 3, 1, 1)))).toEqual(['b']);
  expect(after(driver, 59_000)).toEqual([]);
  expect(after(driver, 1_000)).toEqual(['c', 'd']);
  driver.restore();
  expect(driver.machine.suspectHolders(QUEUE)).toEqual([]);
});

it('gives a worker that polls its suspects first, and other messages beside one after a minute', () => {
  const driver = isolating('a');
  const next = (): string => {
    const got = outcomes(driver.run(BOB, get(5))).at(-1)!;
    return got.kind === 'message' ? driver.bodyOf(got.body) : got.kind;
  };
  driver.run(ALICE, enqueue('b'));
  expect([next(), next()]).toEqual(['a', 'empty']);
  after(driver, 60_000);
  expect(next()).toBe('b');
});

it('ends an isolation when a policy removes the delivery limit', () => {
  const driver = isolating('a', 'b');
  expect(driver.bodies(driver.run(ALICE, consume(3)))).toEqual(['a']);
  expect(driver.bodies(driver.run(ALICE, declare(QUEUE, { revision: 1 })))).toEqual(['b']);
});

it('gives nothing out of a paused queue, and purges what is delayed', () => {
  const driver = new ShardDriver();
  const pause = (isPaused: boolean) => (out: ByteWriter) =>
    writeCommand(out, { kind: 'pause', queue: QUEUE, isPaused });
  driver.run(ALICE, declare(), pause(true), enqueue('x'));
  expect(driver.bodies(driver.run(ALICE, consume(1)))).toEqual([]);
  driver.restore();
  expect(outcomes(driver.run(BOB, get(1)))).toEqual([{ kind: 'empty' }]);
  expect(driver.bodies(driver.run(ALICE, pause(false)))).toEqual(['x']);
  driver.run(ALICE, out => writeSettle(out, Settlement.postponed, consumerId(1), [1, 1], { pauseMs: 1_000 }));
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 0, resting: 1 });
  driver.run(ALICE, out => writeCommand(out, { kind: 'purge', queue: QUEUE }));
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 0, resting: 0, unacked: 0 });
});

it('counts no failure of a message that consumers release, however often, and delays it as long as they want', () => {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, { deliveryLimit: 1 }), enqueue('x'));
  const release = (number: number, pauseMs = 0) =>
    driver.run(ALICE, out => writeSettle(out, Settlement.released, consumerId(1), [number, number], { pauseMs }));
  let last = driver.run(ALICE, consume(1));
  expect(last.deliveries.deliveryCounts).toEqual([0]);
  for (let number = 1; number <= 70_000; number++) last = release(number);
  expect(last.deliveries.deliveryCounts).toEqual([countOf(0, 0xfffe)]);
  const failed = driver.run(ALICE, settle(Settlement.failed, 1, 70_001, 70_001));
  expect(failed.deliveries.deliveryCounts.map(failuresIn)).toEqual([1]);
  release(70_002, 1_000);
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 0, resting: 1 });
  driver.restore();
  driver.waitedMs = 1_100;
  expect(driver.lead(writeContinue).deliveries.deliveryCounts.map(failuresIn)).toEqual([1]);
  driver.run(ALICE, settle(Settlement.failed, 1, 70_003, 70_003));
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 0, resting: 0, unacked: 0 });
});

it('makes messages ready in steps when more are due than one entry may handle, also over a restart', () => {
  expectToReach('shard.rests-left-over');
  const driver = new ShardDriver({ ...STEP_SHARES, expiries: 2 });
  const bodies = ['a', 'b', 'c', 'd', 'e'];
  driver.run(ALICE, declare(), ...bodies.map(body => enqueue(body)), consume(1));
  driver.run(ALICE, out => writeSettle(out, Settlement.postponed, consumerId(1), [1, 5], { pauseMs: 1_000 }));
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 0, resting: 5 });
  driver.waitedMs = 2_000;
  const step = () => [driver.bodies(driver.lead(writeContinue)), driver.machine.continuationWanted];
  expect(step()).toEqual([['a', 'b'], true]);
  driver.restore();
  expect(step()).toEqual([['c', 'd'], true]);
  expect(step()).toEqual([['e'], false]);
  checkInvariants(driver.machine);
});

it('releases the holders of suspects in an upgrade in the same order after a checkpoint', () => {
  const upgraded = (isRestored: boolean): string[] => {
    const driver = new ShardDriver();
    driver.machine = new ShardMachine(new ShardState(VERSIONS.v0_4_0));
    for (const id of [8, 7]) {
      const queue = queueId(id);
      driver.run(ALICE, declare(queue, { deliveryLimit: 20 }), enqueue('suspect', queue));
      for (const consumer of [1, 2]) {
        driver.run(ALICE, consume(consumer, { queue }));
        driver.run(ALICE, lose(consumer));
      }
      expect(driver.bodies(driver.run(ALICE, consume(id, { queue }), enqueue(`${id}`, queue)))).toEqual(['suspect']);
    }
    if (isRestored) driver.restore();
    return driver.bodies(driver.lead(out => writeCommand(out, { kind: 'set-version', version: VERSIONS.v0_5_0 })));
  };
  expect(upgraded(false)).toEqual(upgraded(true));
  expect(upgraded(false)).toEqual(['7', '8']);
});
