import { describe, expect, it } from 'vitest';
import { consumerId, queueId } from '../../../../../src/lib/ids.ts';
import { VERSIONS } from '../../../../../src/lib/versions.ts';
import { writeCommand, writeContinue } from '../../../../../src/queue/commands/command-table.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import { STEP_SHARES } from '../../../../../src/queue/commands/limits.ts';
import { ShardMachine } from '../../../../../src/queue/shard-machine.ts';
import { ShardState } from '../../../../../src/queue/state/shard-state.ts';
import { checkInvariants } from '../../../../harness/queue/invariants.ts';
import {
  ALICE,
  BOB,
  consume,
  declare,
  dump,
  enqueue,
  get,
  outcomes,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../../../../harness/queue/shard-driver.ts';
import { shardOverview } from '../../../../harness/queue/shard-views.ts';

/** `count` messages, all of them with consumer 1 of Alice. */
function heldByAlice(count: number): ShardDriver {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(), consume(1));
  publish(driver, count);
  return driver;
}

function publish(driver: ShardDriver, count: number): void {
  for (let sent = 0; sent < count; sent += 1_000) {
    const size = Math.min(1_000, count - sent);
    driver.run(BOB, ...Array.from({ length: size }, (_, i) => enqueue(`${sent + i + 1}`)));
  }
}

const writeClose1: Write = out => writeCommand(out, { kind: 'close', consumer: consumerId(1) });

/** As the leader does: proposes `continue` until nothing is left over. Returns how often. */
function finish(driver: ShardDriver): number {
  let turns = 0;
  for (; driver.machine.continuationWanted; turns++) {
    driver.lead(writeContinue);
    checkInvariants(driver.machine);
  }
  return turns;
}

describe('a returned message', () => {
  it('goes back to its place, before all that follow it, and is marked as redelivered', () => {
    const driver = heldByAlice(3);
    driver.run(ALICE, writeClose1);
    publish(driver, 1);
    const deliveries = driver.deliveries(driver.run(BOB, consume(1)));
    expect(deliveries.map(({ body, redelivered }) => [body, redelivered])).toEqual([
      ['1', true],
      ['2', true],
      ['3', true],
      ['1', false],
    ]);
  });

  it('counts its attempts', () => {
    const driver = heldByAlice(1);
    const effects = driver.run(ALICE, settle(Settlement.return, 1, 1, 1));
    expect(effects.deliveries.deliveryCounts).toEqual([1]);
    expect(driver.run(ALICE, settle(Settlement.return, 1, 2, 2)).deliveries.deliveryCounts).toEqual([2]);
  });

  it('survives a purge that happened while it was held, also when the purged bodies are not released yet', () => {
    const driver = new ShardDriver();
    driver.run(ALICE, declare(), consume(1, { prefetch: 1 }));
    publish(driver, 3 * STEP_SHARES.settlements);
    const purged = driver.run(ALICE, out => writeCommand(out, { kind: 'purge', queue: QUEUE }));
    expect(purged.continuationWanted).toBe(true);
    driver.run(ALICE, writeClose1);
    finish(driver);
    expect(driver.bodies(driver.run(BOB, consume(1)))).toEqual(['1']);
  });
});

describe('a delivery that has reached no client', () => {
  const withdraw =
    (first: number, last: number): Write =>
    out =>
      writeCommand(out, { kind: 'withdraw', consumer: consumerId(1), first, last });
  const credit = (deliverThrough: number) => ({
    consumer: consumerId(1),
    prefetch: 0,
    deliverThrough,
    bytesThrough: 1_000,
  });

  it('goes back to its place, neither marked nor counted; what the client has stays with it', () => {
    const driver = new ShardDriver();
    driver.run(ALICE, declare(), consume(1, { deliverThrough: 3 }));
    publish(driver, 4);
    driver.run(ALICE, withdraw(2, 3));
    checkInvariants(driver.machine);
    const deliveries = driver.deliveries(driver.run(BOB, consume(1)));
    expect(deliveries.map(({ body, redelivered }) => [body, redelivered])).toEqual([
      ['2', false],
      ['3', false],
      ['4', false],
    ]);
    driver.run(ALICE, settle(Settlement.settle, 1, 1, 1));
    expect(shardOverview(driver.machine).messages).toMatchObject({ settled: 1, checkedOut: 3 });
  });

  it('uses its number up, and with it all credit that was given, so that a later delivery cannot be taken for it', () => {
    const driver = new ShardDriver();
    driver.run(ALICE, declare(), consume(1, { deliverThrough: 10 }));
    publish(driver, 2);
    expect(driver.run(ALICE, withdraw(2, 10)).deliveries.length).toBe(0);
    const again = driver.run(ALICE, out => writeCommand(out, { kind: 'credit', ...credit(12) }));
    expect(driver.deliveries(again).map(({ number, body }) => [number, body])).toEqual([[11, '2']]);
  });

  it('gives back the bytes that it took of the credit', () => {
    const driver = new ShardDriver();
    driver.run(ALICE, declare(), consume(1, { deliverThrough: 1, bytesThrough: 1 }));
    publish(driver, 1);
    const again = driver.run(ALICE, withdraw(1, 1), out =>
      writeCommand(out, { kind: 'credit', ...credit(2), bytesThrough: 1 }),
    );
    expect(driver.deliveries(again).map(({ number, body }) => [number, body])).toEqual([[2, '1']]);
  });

  it('is in its place before the next consumer of a queue with a single active one gets anything', () => {
    const driver = new ShardDriver();
    driver.run(ALICE, declare(QUEUE, { singleActive: true }), consume(1, { deliverThrough: 2 }), consume(2));
    publish(driver, 3);
    const effects = driver.run(ALICE, withdraw(1, 2), out =>
      writeCommand(out, { kind: 'close', consumer: consumerId(1) }),
    );
    expect(driver.bodies(effects)).toEqual(['1', '2', '3']);
  });

  const cancel: Write = out => writeCommand(out, { kind: 'cancel', consumer: consumerId(1) });
  const grant: Write = out => writeCommand(out, { kind: 'grant', ...credit(10) });

  /** Consumer 1 has three of four messages, consumer 2 waits for its turn, and an entry settles one message. */
  function withSuccessor(version: number = VERSIONS.v74): ShardDriver {
    const shares = { ...STEP_SHARES, settlements: 1 };
    const driver = new ShardDriver(shares);
    driver.machine = new ShardMachine(new ShardState(version), shares);
    driver.run(ALICE, declare(QUEUE, { singleActive: true }), consume(1, { deliverThrough: 3 }), consume(2));
    publish(driver, 4);
    return driver;
  }

  it.each([
    { taker: 'its consumer', next: grant, version: VERSIONS.v74, order: '1234' },
    { taker: 'the next active consumer', next: cancel, version: VERSIONS.v74, order: '1234' },
    { taker: 'its consumer', next: grant, version: VERSIONS.v73, order: '1423' },
  ])('reaches $taker in the order $order in version $version if its return takes several entries', one => {
    const driver = withSuccessor(one.version);
    const bodies = driver.bodies(driver.run(ALICE, withdraw(1, 3), one.next));
    driver.restore();
    while (driver.machine.continuationWanted) {
      checkInvariants(driver.machine);
      bodies.push(...driver.bodies(driver.lead(writeContinue)));
    }
    expect(bodies.join('')).toBe(one.order);
  });

  it('is neither overtaken by a get nor hidden from a grant while its return is left over', () => {
    const effects = withSuccessor().run(ALICE, withdraw(1, 3), grant, get(3));
    expect(outcomes(effects)).toEqual([{ kind: 'late' }, { kind: 'late' }]);
  });

  it('does not hide the last delivery from a node that stops its consumer while the return is left over', () => {
    const stop: Write = out => writeCommand(out, { kind: 'grant', ...credit(10), bytesThrough: 0 });
    expect(outcomes(withSuccessor().run(ALICE, withdraw(1, 3), stop))).toEqual([{ kind: 'credit-left', last: 3 }]);
  });

  it.each([{ messageTtlMs: 0 }, { length: { maxMessages: 0, overflow: 'drop-head' } }] as const)(
    'costs a queue with %j no new message while its return is left over',
    config => {
      const driver = new ShardDriver({ ...STEP_SHARES, settlements: 1 });
      driver.run(ALICE, declare(QUEUE, config), consume(1, { deliverThrough: 3 }));
      publish(driver, 3);
      const bodies = driver.bodies(driver.run(ALICE, withdraw(1, 3), grant, enqueue('new')));
      while (driver.machine.continuationWanted) bodies.push(...driver.bodies(driver.lead(writeContinue)));
      expect(bodies).toContain('new');
    },
  );

  it('holds up no other queue while its return is left over', () => {
    const [driver, queue] = [withSuccessor(), queueId(QUEUE + 1)];
    driver.run(ALICE, declare(queue), consume(3, { queue }));
    expect(driver.bodies(driver.run(ALICE, withdraw(1, 3), grant, enqueue('other', queue)))).toEqual(['other']);
  });

  it.each([
    { version: VERSIONS.v74, redelivered: true },
    { version: VERSIONS.v73, redelivered: false },
  ])('has redelivered $redelivered in version $version if the next active consumer has begun', one => {
    const driver = withSuccessor(one.version);
    expect(driver.bodies(driver.run(ALICE, cancel))).toEqual(['4']);
    const late = driver.deliveries(driver.run(ALICE, withdraw(3, 3)));
    expect(late).toMatchObject([{ body: '3', redelivered: one.redelivered }]);
  });

  it('is told from unneeded credit', () => {
    const driver = new ShardDriver();
    driver.run(ALICE, declare(), consume(1, { deliverThrough: 0 }));
    publish(driver, 3);
    expect(outcomes(driver.run(ALICE, out => writeCommand(out, { kind: 'grant', ...credit(2) })))).toEqual([]);
    expect(outcomes(driver.run(ALICE, out => writeCommand(out, { kind: 'grant', ...credit(5) })))).toEqual([
      { kind: 'credit-left', last: 3 },
    ]);
  });
});

describe('a purge of returned messages', () => {
  it('is remembered by a replica that is restored before their bodies are released', () => {
    const driver = heldByAlice(5 * STEP_SHARES.settlements);
    driver.run(ALICE, writeClose1);
    finish(driver);
    driver.run(ALICE, out => writeCommand(out, { kind: 'purge', queue: QUEUE }));
    expect(driver.machine.continuationWanted).toBe(true);
    driver.restore();
    expect(driver.bodies(driver.run(BOB, enqueue('new'), consume(1)))).toEqual(['new']);
    finish(driver);
  });
});

describe('settling', () => {
  it('a number that is not held is ignored and counted', () => {
    const driver = heldByAlice(2);
    driver.run(ALICE, settle(Settlement.settle, 1, 1, 1), settle(Settlement.settle, 1, 1, 1));
    driver.run(ALICE, settle(Settlement.settle, 1, 9, 9), settle(Settlement.settle, 4, 1, 1));
    expect(shardOverview(driver.machine).messages).toMatchObject({ settled: 1, checkedOut: 1, ignoredSettlements: 3 });
  });

  it('a discarded message is gone and counted as such', () => {
    const driver = heldByAlice(2);
    const effects = driver.run(ALICE, settle(Settlement.discard, 1, 1, 2));
    expect(shardOverview(driver.machine).messages).toMatchObject({ discarded: 2, checkedOut: 0 });
    expect(effects.bodiesReleased.entries).toEqual([2]);
  });

  it('a range above the bound of one entry goes on with later entries', () => {
    const driver = heldByAlice(2.5 * STEP_SHARES.settlements);
    const effects = driver.run(ALICE, settle(Settlement.settle, 1, 1, 2.5 * STEP_SHARES.settlements));
    expect(effects.continuationWanted).toBe(true);
    expect(shardOverview(driver.machine).messages.settled).toBe(STEP_SHARES.settlements);
    expect(finish(driver)).toBe(2);
    expect(shardOverview(driver.machine).messages).toMatchObject({
      settled: 2.5 * STEP_SHARES.settlements,
      checkedOut: 0,
    });
  });

  it('is not overtaken by the end of its consumer or of its node', () => {
    const count = 2.5 * STEP_SHARES.settlements;
    for (const end of ['close', 'fence']) {
      const driver = heldByAlice(count);
      driver.run(ALICE, settle(Settlement.settle, 1, 1, count - 1));
      if (end === 'close') driver.run(ALICE, writeClose1);
      else
        driver.lead(out =>
          writeCommand(out, { kind: 'fence', node: ALICE, incarnation: driver.sender(ALICE).incarnation }),
        );
      finish(driver);
      expect(shardOverview(driver.machine).messages).toMatchObject({ settled: count - 1, ready: 1, checkedOut: 0 });
    }
  });

  it('asks nothing more of a consumer that is being closed, also on a replica that is restored in the midst of it', () => {
    const later = {
      close: writeClose1,
      settle: settle(Settlement.settle, 1, 3, 4),
      discard: settle(Settlement.discard, 1, 4, 4),
    };
    for (const [name, again] of Object.entries(later)) {
      const driver = new ShardDriver({ ...STEP_SHARES, settlements: 1 });
      driver.run(ALICE, declare(), consume(1));
      publish(driver, 4);
      driver.run(ALICE, writeClose1, again);
      while (driver.machine.continuationWanted) {
        driver.lead(writeContinue);
        driver.restore();
      }
      const { ready, ignoredSettlements } = shardOverview(driver.machine).messages;
      expect([name, ready, ignoredSettlements]).toEqual([name, 4, name === 'close' ? 0 : 1]);
      checkInvariants(driver.machine);
    }
  });

  it('hands out nothing more to a getter that is being closed', () => {
    const driver = new ShardDriver({ ...STEP_SHARES, settlements: 1 });
    driver.run(ALICE, declare());
    publish(driver, 4);
    driver.run(ALICE, get(1), get(1), get(1));
    const { answers } = driver.run(ALICE, writeClose1, get(1));
    expect(answers[0]!.outcomes).toMatchObject([{ outcome: { kind: 'consumer-exists' } }]);
    finish(driver);
    expect(shardOverview(driver.machine).messages).toMatchObject({ ready: 4, checkedOut: 0 });
  });

  it('keeps no more than a page for one delivery that is never settled', () => {
    const driver = heldByAlice(20_000);
    driver.run(ALICE, settle(Settlement.settle, 1, 2, 10_000));
    driver.run(ALICE, settle(Settlement.settle, 1, 10_001, 20_000));
    finish(driver);
    const unsettledPages = dump(driver.machine, driver.index).filter(page => page.key.kind === 18);
    expect(unsettledPages.length).toBeLessThanOrEqual(2);
  });
});

describe('handing out', () => {
  it('stops at the bound of one entry and goes on with the next', () => {
    const driver = new ShardDriver();
    driver.run(ALICE, declare());
    publish(driver, 25_000);
    const effects = driver.run(ALICE, consume(1));
    expect(effects.deliveries.length).toBe(10_000);
    expect(effects.continuationWanted).toBe(true);
    expect(driver.lead(writeContinue).deliveries.length).toBe(10_000);
    const last = driver.lead(writeContinue);
    expect(last.deliveries.length).toBe(5_000);
    expect(last.continuationWanted).toBe(false);
  });
});
