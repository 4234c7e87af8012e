import { expect, it } from 'vitest';
import type { ByteWriter } from '../../../../../src/lib/bytes.ts';
import { consumerId } from '../../../../../src/lib/ids.ts';
import { writeCommand, writeContinue } from '../../../../../src/queue/commands/command-table.ts';
import { writeSettle } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import { countOf, failuresIn, STEP_SHARES } from '../../../../../src/queue/commands/limits.ts';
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

it('keeps the exact end of a delay over a restart', () => {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(), enqueue('x'), consume(1));
  driver.run(ALICE, out => writeSettle(out, Settlement.postponed, consumerId(1), [1, 1], { pauseMs: 1_000 }));
  driver.restore();
  driver.waitedMs = 995;
  expect(driver.bodies(driver.lead(writeContinue))).toEqual([]);
  driver.waitedMs = 1_000;
  expect(driver.bodies(driver.lead(writeContinue))).toEqual(['x']);
});
