import { describe, expect, it } from 'vitest';
import { consumerId } from '../../../../../src/lib/ids.ts';
import { writeCommand, writeContinue } from '../../../../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import { countOf, ISOLATED, STEP_SHARES } from '../../../../../src/queue/commands/limits.ts';
import type { QueueConfig } from '../../../../../src/queue/commands/queue-config.ts';
import { checkInvariants } from '../../../../harness/queue/invariants.ts';
import {
  ALICE,
  BOB,
  consume,
  declare,
  enqueue,
  message,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../../../../harness/queue/shard-driver.ts';

const LAST = 1_000_000;

/** The commands with which a node ends a consumer in an orderly manner, shortly after its deliveries. */
const end = (consumer: number): Write[] => [
  out => writeCommand(out, { kind: 'withdraw', consumer: consumerId(consumer), first: LAST, last: LAST }),
  settle(Settlement.ended, consumer, 1, LAST),
  out => writeCommand(out, { kind: 'close', consumer: consumerId(consumer) }),
];

function queueOf(config: Partial<QueueConfig>, ...bodies: string[]): ShardDriver {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, config), ...bodies.map(body => enqueue(body)));
  return driver;
}

const waiting = ({ machine }: ShardDriver): number => machine.queueCounts(QUEUE)!.ready;

it('gives up a message that ends each of its consumers at the seventh end, and counts no other one', () => {
  const driver = queueOf({ deliveryLimit: 4 }, 'poison', 'a', 'b');
  const delivered = [];
  for (let consumer = 1; consumer <= 7; consumer++) {
    expect(waiting(driver)).toBe(3);
    delivered.push(driver.bodies(driver.run(ALICE, consume(consumer, { prefetch: 10 }))).join());
    driver.run(ALICE, ...end(consumer));
    driver.restore();
  }
  // From the third time on, all are suspects.
  expect(delivered).toEqual(['poison,a,b', 'poison,a,b', ...Array(5).fill('poison')]);
  const left = driver.run(BOB, consume(1, { prefetch: 10 }));
  expect(driver.bodies(left)).toEqual(['a']);
  expect(left.deliveries.deliveryCounts).toEqual([countOf(0, 2) + ISOLATED]);
});

it('gives up nothing if each consumer finishes a message before it ends', () => {
  const bodies = Array.from({ length: 20 }, (_, i) => `${i}`);
  const driver = queueOf({ deliveryLimit: 1 }, ...bodies);
  const finished = bodies.map((_, i) => {
    const [first] = driver.bodies(driver.run(ALICE, consume(i + 1, { prefetch: 10 })));
    driver.run(ALICE, settle(Settlement.settle, i + 1, 1, 1), ...end(i + 1));
    return first;
  });
  expect(finished).toEqual(bodies);
});

it.each([
  ['the limit is 0', { deliveryLimit: 0 }, {}],
  ['the consumer is exclusive', { deliveryLimit: 1 }, { exclusive: true }],
])('gives up only the first message, at the second end, if %s', (_, config, options) => {
  const driver = queueOf(config, 'a', 'b');
  for (let consumer = 1; consumer <= 2; consumer++) {
    expect(waiting(driver)).toBe(2);
    driver.run(ALICE, consume(consumer, options));
    driver.run(ALICE, ...end(consumer));
  }
  expect(driver.bodies(driver.run(BOB, consume(1)))).toEqual(['b']);
});

describe('a message whose consumers save progress', () => {
  const progress =
    (consumer: number, number: number): Write =>
    out =>
      writeEnqueue(out, [QUEUE], { ...message('half'), resultOf: { consumer, number, note: 'progress' } });

  it.each([
    ['', { deliveryLimit: 1 }, {}],
    [', with a limit of 0', { deliveryLimit: 0 }, {}],
    [', and are exclusive', { deliveryLimit: 1 }, { exclusive: true }],
  ])('is not given up by their orderly ends%s', (_, config, options) => {
    const driver = queueOf(config, 'report');
    for (let consumer = 1; consumer <= 20; consumer++) {
      const effects = driver.run(ALICE, consume(consumer, { ...options, prefetch: 10 }));
      expect(effects.deliveries.deliveryCounts).toEqual([countOf(0, consumer - 1)]);
      driver.run(ALICE, progress(consumer, 1));
      driver.restore();
      driver.run(ALICE, ...end(consumer));
      checkInvariants(driver.machine);
    }
  });

  it('is given up at the seventh end after its progress', () => {
    const driver = queueOf({ deliveryLimit: 4 }, 'report');
    for (let consumer = 1; consumer <= 8; consumer++) {
      expect(waiting(driver)).toBe(1);
      driver.run(ALICE, consume(consumer));
      if (consumer === 1) driver.run(ALICE, progress(consumer, 1));
      driver.run(ALICE, ...end(consumer));
    }
    expect(waiting(driver)).toBe(0);
  });

  it('has failed if the connection of its consumer breaks', () => {
    const driver = queueOf({ deliveryLimit: 1 }, 'report');
    for (let consumer = 1; consumer <= 2; consumer++) {
      driver.run(ALICE, consume(consumer));
      driver.run(ALICE, progress(consumer, 1), out =>
        writeCommand(out, { kind: 'close', consumer: consumerId(consumer) }),
      );
    }
    expect(waiting(driver)).toBe(0);
  });
});

it('counts an end for one message only, also if the machine continues it later', () => {
  const count = 3 * STEP_SHARES.settlements;
  const driver = queueOf({ deliveryLimit: 1 }, ...Array.from({ length: count }, (_, i) => `${i}`));
  for (let consumer = 1; consumer <= 4; consumer++) {
    driver.run(ALICE, consume(consumer, { deliverThrough: count }));
    driver.run(ALICE, ...end(consumer));
    for (; driver.machine.continuationWanted; driver.restore()) driver.lead(writeContinue);
    checkInvariants(driver.machine);
    expect(waiting(driver)).toBe(consumer < 4 ? count : count - 1);
  }
});
