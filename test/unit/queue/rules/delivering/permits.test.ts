import { expect, it } from 'vitest';
import { consumerId, queueId } from '../../../../../src/lib/ids.ts';
import { type Command, writeCommand } from '../../../../../src/queue/commands/command-table.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import type { ShardEffects } from '../../../../../src/queue/commands/effects.ts';
import { STEP_SHARES } from '../../../../../src/queue/commands/limits.ts';
import type { QueueConfig } from '../../../../../src/queue/commands/queue-config.ts';
import type { LimitUse } from '../../../../../src/queue/rules/delivering/permits.ts';
import { Wish } from '../../../../../src/queue/state/permits.ts';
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
  type Write,
} from '../../../../harness/queue/shard-driver.ts';
import { shardOverview } from '../../../../harness/queue/shard-views.ts';

const TERM = 5;

const command =
  (one: Command): Write =>
  out =>
    writeCommand(out, one);

/** A queue with a shared limit. Bob gives the permits. */
function limited(config: Partial<QueueConfig> = {}, ...writes: readonly Write[]): ShardDriver {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, { sharedLimit: 'bank', ...config }), ...writes);
  return driver;
}

function permit(driver: ShardDriver, count = 1, term = TERM): ShardEffects {
  const effects = driver.run(BOB, command({ kind: 'give-permits', term, to: QUEUE, count }));
  checkInvariants(driver.machine);
  return effects;
}

const use = (driver: ShardDriver): LimitUse | undefined => driver.machine.browser.limitUse(QUEUE);

it('delivers one message for each permit, and tells what it wants', () => {
  const driver = limited({}, enqueue('a'), enqueue('b'), enqueue('c'));
  const waiting = driver.run(ALICE, consume(1));
  expect(driver.bodies(waiting)).toEqual([]);
  expect(waiting.limited).toEqual([QUEUE]);
  expect(use(driver)).toMatchObject({ limit: 'bank', vhost: '/', running: 0, wish: Wish.permit });
  expect(driver.bodies(permit(driver))).toEqual(['a']);
  expect(use(driver)).toMatchObject({ running: 1, workers: 1, given: 1, used: 1, left: 0, wish: Wish.permit });
  driver.restore();
  expect(driver.bodies(permit(driver, 5))).toEqual(['b', 'c']);
  expect(use(driver)).toMatchObject({ running: 3, workers: 1, given: 6, used: 3, left: 0, wish: Wish.none });
  const settled = driver.run(ALICE, settle(Settlement.settle, 1, 1, 1));
  expect(settled.limited).toEqual([QUEUE]);
  expect(use(driver)).toMatchObject({ running: 2, wish: Wish.none });
});

it('asks for the next permit at once, also when an entry has made all its deliveries', () => {
  const driver = new ShardDriver({ ...STEP_SHARES, deliveries: 1 });
  driver.run(ALICE, declare(QUEUE, { sharedLimit: 'bank' }), enqueue('a'), enqueue('b'), consume(1));
  expect(driver.bodies(permit(driver))).toEqual(['a']);
  expect(use(driver)).toMatchObject({ used: 1, wish: Wish.permit });
  expect(driver.machine.continuationWanted).toBe(false);
});

it('drops a permit that nobody can use any more', () => {
  expectToReach('shard.unused-permits-dropped');
  const driver = limited({}, enqueue('a'), consume(1));
  driver.run(ALICE, command({ kind: 'cancel', consumer: consumerId(1) }));
  permit(driver);
  expect(use(driver)).toMatchObject({ given: 1, used: 0, left: 0, wish: Wish.none });
  driver.run(ALICE, consume(2), command({ kind: 'pause', queue: QUEUE, isPaused: true }));
  expect(use(driver)).toMatchObject({ wish: Wish.none });
});

it('refuses permits of an earlier term', () => {
  expectToReach('shard.old-permits-refused');
  const driver = limited({}, enqueue('a'), consume(1));
  expect(
    driver.run(BOB, command({ kind: 'give-permits', term: TERM + 1, to: queueId(0), count: 0 })).hasNewLimiter,
  ).toBe(true);
  driver.restore();
  expect(driver.bodies(permit(driver))).toEqual([]);
  const again = command({ kind: 'give-permits', term: TERM + 1, to: queueId(0), count: 0 });
  // The node that gives permits has begun again.
  expect(driver.run(BOB, again).hasNewLimiter).toBe(true);
  const now = permit(driver, 1, TERM + 1);
  expect(driver.bodies(now)).toEqual(['a']);
  expect(now.hasNewLimiter).toBe(false);
});

function wait(driver: ShardDriver, ms: number): void {
  driver.waitedMs += ms;
  driver.run(ALICE);
  checkInvariants(driver.machine);
}

it('keeps permits for a moment for clients that ask with get, and then frees them for other queues', () => {
  const driver = limited({}, enqueue('a'), enqueue('b'), enqueue('c'));
  expect(outcomes(driver.run(ALICE, get(1), get(2)))).toEqual([{ kind: 'late' }, { kind: 'late' }]);
  permit(driver, 10);
  driver.restore();
  expect(outcomes(driver.run(ALICE, get(1), get(2))).slice(-2)).toMatchObject([
    { kind: 'message' },
    { kind: 'message' },
  ]);
  wait(driver, 100);
  expect(use(driver)).toMatchObject({ running: 2, left: 0, wish: Wish.none });
});

it('keeps its turn, and then one permit, for a client that polls every few seconds', () => {
  const driver = limited({ length: { maxMessages: 9, overflow: 'drop-head' } }, enqueue('a'), get(1));
  driver.run(ALICE, enqueue('b'));
  wait(driver, 400);
  expect(use(driver)).toMatchObject({ wish: Wish.permit });
  permit(driver, 10);
  wait(driver, 3_000);
  expect(use(driver)).toMatchObject({ left: 1 });
  expect(outcomes(driver.run(ALICE, get(1))).at(-1)).toMatchObject({ kind: 'message' });
  driver.run(ALICE, get(1));
  permit(driver);
  wait(driver, 5_000);
  expect(use(driver)).toMatchObject({ left: 0, given: 11, used: 1 });
});

it('lets a drain wait for a permit, unless the queue is empty, and keeps a late permit for the next drain', () => {
  const credit = { consumer: consumerId(1), prefetch: 0, bytesThrough: 2 ** 40 };
  const drain = command({ kind: 'drain', ...credit, deliverThrough: 1 });
  const driver = limited({}, consume(1, { deliverThrough: 0 }));
  expect(outcomes(driver.run(ALICE, drain)).at(-1)).toEqual({ kind: 'credit-left', last: 0 });
  expect(outcomes(driver.run(ALICE, enqueue('a'), drain)).at(-1)).toEqual({ kind: 'late' });
  driver.run(ALICE, command({ kind: 'credit', ...credit, deliverThrough: 0 }));
  wait(driver, 400);
  expect(use(driver)).toMatchObject({ wish: Wish.permit });
  expect(driver.bodies(permit(driver))).toEqual([]);
  expect(driver.bodies(driver.run(ALICE, drain))).toEqual(['a']);
});

it('lets a message with a TTL of 0 wait half a second for its permit, if a consumer has room for it', () => {
  const driver = limited({ messageTtlMs: 0 }, consume(1, { prefetch: 1 }), enqueue('a'), enqueue('no room'));
  wait(driver, 100);
  expect(driver.bodies(permit(driver, 2))).toEqual(['a']);
  driver.run(ALICE, settle(Settlement.settle, 1, 1, 1), enqueue('no permit'));
  wait(driver, 500);
  expect(shardOverview(driver.machine).messages).toMatchObject({ expired: 2, ready: 0 });
});

it.each([{ maxMessages: 0 }, { maxBytes: 0 }])('keeps a message for each consumer with room, above %j', limit => {
  const driver = limited({ length: { ...limit, overflow: 'drop-head' } }, enqueue('no consumer'));
  driver.run(ALICE, consume(1, { prefetch: 1 }), consume(2));
  driver.run(ALICE, enqueue('oldest'), enqueue('a'), enqueue('b'));
  driver.restore();
  expect(driver.bodies(permit(driver, 5))).toEqual(['a', 'b']);
  driver.run(ALICE, command({ kind: 'cancel', consumer: consumerId(2) }));
  driver.run(ALICE, enqueue('no room'));
  expect(shardOverview(driver.machine).messages).toMatchObject({ discarded: 3, ready: 0 });
});

it('asks for a permit only when the circuit breaker would deliver', () => {
  const driver = limited({ circuitBreaker: 2 }, ...['a', 'b', 'c', 'd'].map(body => enqueue(body)), consume(1));
  permit(driver, 2);
  driver.run(ALICE, settle(Settlement.failed, 1, 1, 1), settle(Settlement.failed, 1, 2, 2));
  const tried = permit(driver);
  expect(driver.bodies(tried)).toHaveLength(1);
  // The next probe is some seconds away.
  expect(use(driver)).toMatchObject({ wish: Wish.none });
});

it('tells that the limit has ended with the queue, or with a change of its settings', () => {
  const driver = limited({}, enqueue('a'), consume(1));
  const changed = driver.run(ALICE, declare(QUEUE, { revision: 1 }));
  expect(changed.limited).toEqual([QUEUE]);
  expect(driver.bodies(changed)).toEqual(['a']);
  // This permit was on its way.
  expect(permit(driver).limited).toEqual([QUEUE]);
  expect(use(driver)).toBeUndefined();
  driver.run(ALICE, declare(QUEUE, { sharedLimit: 'bank', revision: 2 }));
  driver.restore();
  expect(use(driver)).toMatchObject({ since: driver.index, given: 0 });
});
