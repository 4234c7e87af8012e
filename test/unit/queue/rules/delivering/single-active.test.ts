import { describe, expect, it } from 'vitest';
import { consumerId, incarnation, type NodeId, queueId } from '../../../../../src/lib/ids.ts';
import { writeCommand } from '../../../../../src/queue/commands/command-table.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import { STEP_SHARES } from '../../../../../src/queue/commands/limits.ts';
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
import { consumerViews, shardOverview } from '../../../../harness/queue/shard-views.ts';

const cancel =
  (consumer: number): Write =>
  out =>
    writeCommand(out, { kind: 'cancel', consumer: consumerId(consumer) });
const release =
  (consumer: number): Write =>
  out =>
    writeCommand(out, { kind: 'close', consumer: consumerId(consumer) });
const fence =
  (node: NodeId): Write =>
  out =>
    writeCommand(out, { kind: 'fence', node, incarnation: incarnation(1) });
const goOn: Write = out => writeCommand(out, { kind: 'continue' });

/** A queue with a single active consumer, and these consumers of Alice. */
function alone(...writes: Write[]): ShardDriver {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, { singleActive: true }), ...writes);
  return driver;
}

const statesOf = (driver: ShardDriver, node: NodeId = ALICE): string[] =>
  consumerViews(driver.machine, node, driver.sender(node).incarnation).map(
    ({ consumer, state }) => `${consumer} ${state}`,
  );
const servedBy = (driver: ShardDriver, ...writes: Write[]): number[] =>
  driver.deliveries(driver.run(BOB, ...writes)).map(({ consumer }) => consumer);

describe('a queue with a single active consumer', () => {
  it('serves the first that came, whatever priorities the later ones have', () => {
    const driver = alone(consume(1), consume(2), consume(3, { priority: 7 }));
    expect(statesOf(driver)).toEqual(['1 active', '2 waiting', '3 waiting']);
    expect(servedBy(driver, enqueue('a'), enqueue('b'))).toEqual([1, 1]);
  });

  it('holds its messages back when the active one has no credit', () => {
    const driver = alone(consume(1, { prefetch: 1 }), consume(2));
    expect(servedBy(driver, enqueue('a'), enqueue('b'))).toEqual([1]);
    expect(shardOverview(driver.machine).queues).toMatchObject([{ ready: 1, unacked: 1, consumers: 2 }]);
  });

  it('passes over consumers whose clients are suspended, and takes them up again in their order', () => {
    expectToReach('shard.resting-consumer-passed-over');
    const delayed = { deliverThrough: 0, bytesThrough: 0 };
    const driver = alone(consume(1, delayed), consume(2, delayed));
    expect(statesOf(driver)).toEqual(['1 active', '2 waiting']);
    driver.run(ALICE, consume(3), consume(4));
    expect(statesOf(driver)).toEqual(['1 waiting', '2 waiting', '3 active', '4 waiting']);
    checkInvariants(driver.machine);
    driver.restore();
    driver.run(ALICE, cancel(3));
    expect(statesOf(driver)).toContain('4 active');
    driver.run(ALICE, cancel(4));
    expect(statesOf(driver)).toContain('1 active');
    const room = { prefetch: 0, deliverThrough: 9, bytesThrough: 999 };
    driver.run(ALICE, out => writeCommand(out, { kind: 'credit', consumer: consumerId(2), ...room }));
    expect(servedBy(driver, enqueue('a'))).toEqual([2]);
    checkInvariants(driver.machine);
  });

  it('does not take up a suspended consumer again that has gone and is not removed yet', () => {
    const other = queueId(8);
    const driver = new ShardDriver({ ...STEP_SHARES, settlements: 1 });
    const delayed = { deliverThrough: 0, bytesThrough: 0 };
    driver.run(ALICE, declare(QUEUE, { singleActive: true }), consume(1, delayed), consume(2, delayed));
    driver.run(ALICE, declare(other), consume(9, { queue: other }), enqueue('a', other));
    driver.run(ALICE, settle(Settlement.settle, 9, 1, 1), release(1), consume(3));
    checkInvariants(driver.machine);
    driver.lead(goOn);
    checkInvariants(driver.machine);
    expect(statesOf(driver)).toEqual(['2 waiting', '3 active', '9 active']);
    expect(shardOverview(driver.machine).queues).toMatchObject([{ consumers: 2 }, { consumers: 1 }]);
  });

  it('goes on at once with the next when the active one is cancelled: by priority, then by age', () => {
    const driver = alone(
      consume(1, { prefetch: 1 }),
      consume(2),
      consume(3, { priority: 7 }),
      consume(4),
      enqueue('a'),
    );
    expect(driver.bodies(driver.run(ALICE, enqueue('b'), cancel(1)))).toEqual(['b']);
    expect(statesOf(driver)).toEqual(['1 cancelled', '2 waiting', '3 active', '4 waiting']);
    driver.run(ALICE, cancel(3));
    expect(statesOf(driver)).toContain('2 active');
    driver.run(ALICE, cancel(2));
    expect(servedBy(driver, enqueue('c'))).toEqual([4]);
  });

  it('leaves with a cancelled consumer what it holds, and gives what it returns to the next', () => {
    const driver = alone(consume(1), consume(2), enqueue('a'), enqueue('b'));
    driver.run(ALICE, cancel(1), enqueue('c'));
    expect(shardOverview(driver.machine).queues).toMatchObject([{ unacked: 3 }]);
    const returned = driver.deliveries(driver.run(ALICE, settle(Settlement.return, 1, 2, 2)));
    expect(returned).toMatchObject([{ consumer: 2, body: 'b', redelivered: true }]);
    // The end of the first consumer activates no other one.
    driver.run(ALICE, release(1));
    expect(statesOf(driver)).toEqual(['2 active']);
  });

  it('gives the next everything in its order that the one before had not settled when it went', () => {
    const driver = alone(consume(1), consume(2), enqueue('a'), enqueue('b'));
    const deliveries = driver.deliveries(driver.run(ALICE, enqueue('c'), release(1)));
    expect(deliveries.map(({ consumer, body, redelivered }) => [consumer, body, redelivered])).toEqual([
      [2, 'a', true],
      [2, 'b', true],
      [2, 'c', false],
    ]);
  });

  it('goes on with a consumer of another node when the incarnation of the active one is fenced', () => {
    const driver = alone(consume(1), consume(2, { priority: 1 }), enqueue('a'));
    driver.run(BOB, consume(1));
    const deliveries = driver.deliveries(driver.lead(fence(ALICE)));
    expect(deliveries).toMatchObject([{ node: BOB, consumer: 1, body: 'a', redelivered: true }]);
    expect(statesOf(driver, BOB)).toEqual(['1 active']);
  });

  it.each([
    ['goes', (driver: ShardDriver) => driver.run(ALICE, release(1))],
    ['is fenced', (driver: ShardDriver) => driver.lead(fence(ALICE))],
  ])('waits with the next until all is back when one that holds very much %s, over a restart too', (_how, end) => {
    const driver = alone(consume(1));
    driver.run(BOB, consume(1));
    const count = STEP_SHARES.settlements + 1_000;
    for (let sent = 0; sent < count; sent += 1_000)
      driver.run(BOB, ...Array.from({ length: 1_000 }, () => enqueue('m')));
    driver.run(BOB, enqueue('new'));
    const begun = end(driver);
    expect(begun.deliveries.length).toBe(0);
    expect(begun.continuationWanted).toBe(true);
    checkInvariants(driver.machine);
    driver.restore();
    const bodies = driver.bodies(driver.lead(goOn)).concat(driver.bodies(driver.lead(goOn)));
    checkInvariants(driver.machine);
    expect(bodies).toHaveLength(count + 1);
    expect(bodies.indexOf('new')).toBe(count);
  });

  it('knows who is active and who is next after a restart', () => {
    const driver = alone(consume(1), consume(2), consume(3, { priority: -1 }));
    driver.restore();
    driver.run(BOB, consume(4));
    expect(statesOf(driver, BOB)).toEqual(['4 waiting']);
    expect(servedBy(driver, enqueue('a'))).toEqual([1]);
    driver.run(ALICE, release(1));
    expect(statesOf(driver)).toEqual(['2 active', '3 waiting']);
    driver.run(ALICE, release(2));
    expect(statesOf(driver, BOB)).toEqual(['4 active']);
  });

  it('forgets those who go while they wait', () => {
    const driver = alone(consume(1), consume(2), consume(3));
    driver.run(ALICE, release(2), cancel(1));
    expect(statesOf(driver)).toEqual(['1 cancelled', '3 active']);
    expect(servedBy(driver, enqueue('a'))).toEqual([3]);
  });

  it('starts over with the next consumer when all are gone', () => {
    const driver = alone(consume(1), consume(2));
    driver.run(ALICE, cancel(2), cancel(1), enqueue('a'));
    expect(driver.deliveries(driver.run(BOB, consume(9)))).toMatchObject([{ consumer: 9, body: 'a' }]);
  });

  it('counts waiting consumers, and is deleted with the last of them if it is auto-delete', () => {
    const driver = new ShardDriver();
    driver.run(ALICE, declare(QUEUE, { singleActive: true, autoDelete: true }), consume(1), consume(2));
    expect(outcomes(driver.run(BOB, out => writeCommand(out, { kind: 'count', queue: QUEUE })))).toMatchObject([
      { consumers: 2 },
    ]);
    driver.run(ALICE, release(1));
    expect(shardOverview(driver.machine).queues).toHaveLength(1);
    driver.run(ALICE, release(2));
    expect(shardOverview(driver.machine).queues).toEqual([]);
  });

  it('tells those who wait, too, when it is deleted', () => {
    const driver = alone(consume(1), consume(2));
    const effects = driver.run(BOB, out =>
      writeCommand(out, { kind: 'delete-queue', queue: QUEUE, ifUnused: false, ifEmpty: false }),
    );
    expect(effects.consumersCancelled.map(({ consumer }) => consumer)).toEqual([1, 2]);
    checkInvariants(driver.machine);
  });

  it('refuses an exclusive consumer, and lets anybody get a message', () => {
    const driver = alone();
    expect(outcomes(driver.run(ALICE, consume(1, { exclusive: true })))).toEqual([{ kind: 'exclusive-refused' }]);
    driver.run(ALICE, consume(1, { prefetch: 1 }), enqueue('a'), enqueue('b'));
    expect(outcomes(driver.run(BOB, get(5)))).toMatchObject([{ kind: 'message', readyLeft: 0 }]);
  });
});
