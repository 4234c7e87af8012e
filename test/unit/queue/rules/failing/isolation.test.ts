import { expect, it } from 'vitest';
import type { ByteWriter } from '../../../../../src/lib/bytes.ts';
import { consumerId, queueId } from '../../../../../src/lib/ids.ts';
import { VERSIONS } from '../../../../../src/lib/versions.ts';
import { writeCommand, writeContinue } from '../../../../../src/queue/commands/command-table.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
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
  expectEqualPages,
  get,
  outcomes,
  PageStore,
  pagesOf,
  QUEUE,
  ShardDriver,
  settle,
} from '../../../../harness/queue/shard-driver.ts';

const lose = (consumer: number) => (out: ByteWriter) =>
  writeCommand(out, { kind: 'close', consumer: consumerId(consumer) });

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

it('follows the timeline of docs/use/poison-messages.md', () => {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, { deliveryLimit: 4 }), enqueue('A'), enqueue('P'), enqueue('B'));
  const start = (consumer: number) => consume(consumer, { prefetch: 10 });
  const crash = (consumer: number) => [lose(consumer), start(consumer + 1)];
  const steps = [[start(1)], crash(1), crash(2), [settle(Settlement.settle, 3, 1, 1)], crash(3), crash(4), crash(5)];
  const held = steps.map(step => driver.bodies(driver.run(ALICE, ...step)).join(''));
  expect(held).toEqual(['APB', 'APB', 'A', 'P', 'P', 'P', 'B']);
  expect(driver.machine.queueEndings(QUEUE)).toMatchObject({ deliveryLimit: 1 });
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

it('gives each consumer one suspect, and other messages as usual, for any time', () => {
  const driver = isolating('a', 'b', 'c');
  expect(driver.bodies(driver.run(ALICE, consume(3), enqueue('d')))).toEqual(['a', 'd']);
  expect(after(driver, 3_600_000)).toEqual([]);
  expect(driver.bodies(driver.run(BOB, consume(1)))).toEqual(['b']);
  expect(driver.bodies(driver.run(ALICE, settle(Settlement.settle, 3, 1, 1)))).toEqual(['c']);
});

it('gives a barred consumer other messages but no suspect, also after a checkpoint', () => {
  const driver = isolating('a');
  const bar = (isBarred: boolean) => (out: ByteWriter) =>
    writeCommand(out, { kind: 'bar-suspects', consumer: consumerId(3), isBarred });
  expect(driver.bodies(driver.run(ALICE, consume(3), bar(true), enqueue('b')))).toEqual(['b']);
  driver.restore();
  expect(driver.bodies(driver.run(ALICE, enqueue('c')))).toEqual(['c']);
  const before = dump(driver.machine, driver.index);
  const cut = driver.machine.cut('all', { term: 1, index: driver.index });
  expect(driver.bodies(driver.run(ALICE, bar(false)))).toEqual(['a']);
  // A checkpoint that is being written has the state at its cut.
  const store = new PageStore();
  store.write(pagesOf(cut));
  expectEqualPages(store.sorted(), before);
});

it('gives a worker that polls a suspect first, and then other messages', () => {
  const driver = isolating('a', 'b');
  const next = (): string => {
    const got = outcomes(driver.run(BOB, get(5))).at(-1)!;
    return got.kind === 'message' ? driver.bodyOf(got.body) : got.kind;
  };
  driver.run(ALICE, enqueue('c'));
  expect([next(), next(), next()]).toEqual(['a', 'c', 'empty']);
});

it('delivers all suspects when a policy removes the delivery limit', () => {
  const driver = isolating('a', 'b', 'c');
  expect(driver.bodies(driver.run(ALICE, consume(3)))).toEqual(['a']);
  expect(driver.bodies(driver.run(ALICE, declare(QUEUE, { revision: 1 })))).toEqual(['b', 'c']);
});

it('protects the last attempt of a suspect that has used the others for ordinary failures', () => {
  const driver = isolating('a');
  driver.run(ALICE, declare(QUEUE, { deliveryLimit: 3, revision: 1 }), consume(3));
  expect(driver.bodies(driver.run(ALICE, settle(Settlement.failed, 3, 1, 1), enqueue('b')))).toEqual(['a']);
  expect(after(driver, 3_600_000)).toEqual([]);
  expect(driver.machine.suspectHolders(QUEUE)).toMatchObject([{ consumer: 3 }]);
  expect(driver.bodies(driver.run(ALICE, settle(Settlement.settle, 3, 2, 2)))).toEqual(['b']);
});

it.each([
  [20, ['d'], ['b']],
  [2, [], ['b', 'd']],
])('keeps the suspects of release 0.5.0 in an upgrade, with a limit of %d', (deliveryLimit, atOnce, afterwards) => {
  for (const isRestored of [false, true]) {
    const driver = new ShardDriver();
    driver.machine = new ShardMachine(new ShardState(VERSIONS.v72));
    driver.run(ALICE, declare(QUEUE, { deliveryLimit }), enqueue('a'), enqueue('b'));
    for (const consumer of [1, 2]) {
      driver.run(ALICE, consume(consumer));
      driver.run(ALICE, lose(consumer));
    }
    expect(driver.bodies(driver.run(ALICE, consume(3), enqueue('d')))).toEqual(['a']);
    if (isRestored) driver.restore();
    const upgraded = driver.lead(out => writeCommand(out, { kind: 'set-version', version: VERSIONS.v73 }));
    expect(driver.bodies(upgraded)).toEqual(atOnce);
    expect(after(driver, 120_000)).toEqual([]);
    const settled = [1, 2].flatMap(() => {
      const last = driver.machine.unsettledAfter(ALICE, driver.sender(ALICE).incarnation, consumerId(3), 0)!
        .numbers[0]!;
      return driver.bodies(driver.run(ALICE, settle(Settlement.settle, 3, last, last)));
    });
    expect(settled).toEqual(afterwards);
    checkInvariants(driver.machine);
  }
});

it('releases the holders of suspects in an upgrade in the same order after a checkpoint', () => {
  const upgraded = (isRestored: boolean): string[] => {
    const driver = new ShardDriver();
    driver.machine = new ShardMachine(new ShardState(VERSIONS.v71));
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
    return driver.bodies(driver.lead(out => writeCommand(out, { kind: 'set-version', version: VERSIONS.v72 })));
  };
  expect(upgraded(false)).toEqual(upgraded(true));
  expect(upgraded(false)).toEqual(['7', '8']);
});
