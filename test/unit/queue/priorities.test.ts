import { describe, expect, it } from 'vitest';
import { consumerId } from '../../../src/lib/ids.ts';
import { SeededRandom } from '../../../src/lib/random.ts';
import { writeCommand, writeContinue } from '../../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../src/queue/commands/commands.ts';
import { STEP_SHARES } from '../../../src/queue/commands/limits.ts';
import type { QueueConfig } from '../../../src/queue/commands/queue-config.ts';
import { checkInvariants } from '../../harness/queue/invariants.ts';
import {
  ALICE,
  consume,
  declare,
  dump,
  expectEqualPages,
  message,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../../harness/queue/shard-driver.ts';
import { shardOverview } from '../../harness/queue/shard-views.ts';

const send =
  (body: string, priority?: number, ttlMs?: number): Write =>
  out =>
    writeEnqueue(out, [QUEUE], { ...message(body), priority, ttlMs });

function queueWith(config: Partial<QueueConfig>, ...writes: readonly Write[]): ShardDriver {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, config), ...writes);
  return driver;
}

const all = (driver: ShardDriver): string[] => driver.bodies(driver.run(ALICE, consume(1)));
const sum = ({ bytes }: { readonly bytes: readonly number[] }): number => bytes.reduce((all, one) => all + one, 0);
const counters = (driver: ShardDriver) => shardOverview(driver.machine).messages;

describe('a queue with priorities', () => {
  it('hands out the highest one first, and within it the message that came first', () => {
    const driver = queueWith({ maxPriority: 5 }, send('a'), send('b', 3), send('c', 5), send('d', 3), send('e', 0));
    expect(all(driver)).toEqual(['c', 'b', 'd', 'a', 'e']);
  });

  it('takes a higher one than it has for its highest', () => {
    const driver = queueWith({ maxPriority: 2 }, send('a', 2), send('b', 200), send('c', 1));
    expect(all(driver)).toEqual(['a', 'b', 'c']);
  });

  it('with a default one, hands out a message without a priority before one with a lower priority', () => {
    const config = { maxPriority: 31, defaultPriority: 4 };
    const driver = queueWith(config, send('a'), send('b', 0), send('c', 5), send('d', 3), send('e', 4), send('f', 200));
    driver.restore();
    expect(all(driver)).toEqual(['f', 'c', 'a', 'e', 'd', 'b']);
  });

  it('is the only one that looks at them', () => {
    const driver = queueWith({}, send('a'), send('b', 9));
    expect(all(driver)).toEqual(['a', 'b']);
  });

  it('has returned messages in their old places', () => {
    const driver = queueWith({ maxPriority: 9 }, send('a', 1), send('b', 1), send('c', 7), send('d', 7), send('e', 7));
    driver.run(ALICE, consume(1, { deliverThrough: 4 }));
    driver.restore();
    driver.run(ALICE, settle(Settlement.return, 1, 4, 4), settle(Settlement.return, 1, 2, 2));
    driver.restore();
    expect(driver.bodies(driver.run(ALICE, consume(2)))).toEqual(['d', 'a', 'b']);
  });

  it('gives up the first of the lowest priority when there are too many', () => {
    const length = { maxMessages: 3, maxBytes: undefined, overflow: 'drop-head' } as const;
    const driver = queueWith({ maxPriority: 9, length }, send('a', 5), send('b', 1), send('c', 1), send('d', 0));
    expect(counters(driver)).toMatchObject({ ready: 3, discarded: 1 });
    driver.run(ALICE, send('e', 9), send('f', 0));
    expect(all(driver)).toEqual(['e', 'a', 'c']);
  });

  it('lets messages expire wherever they stand, the earliest first', () => {
    const driver = queueWith({ maxPriority: 9 }, send('a', 9), send('b', 0, 50), send('c', 5, 100), send('d', 9, 50));
    driver.restore();
    driver.waitedMs += 60;
    driver.lead(writeContinue);
    expect(counters(driver)).toMatchObject({ ready: 2, expired: 2 });
    driver.waitedMs += 60;
    driver.lead(writeContinue);
    expect(all(driver)).toEqual(['a']);
  });

  it('is purged in steps, however many priorities have messages, and takes new ones in between', () => {
    const driver = new ShardDriver({ ...STEP_SHARES, drops: 50 });
    const sent = Array.from({ length: 1_000 }, (_, i) => send('x', i % 100));
    const added = sum(driver.run(ALICE, declare(QUEUE, { maxPriority: 255 }), ...sent).bodiesAdded);
    const bytes = added / 1_000;
    let released = sum(driver.run(ALICE, out => writeCommand(out, { kind: 'purge', queue: QUEUE })).bodiesReleased);
    expect(released).toBeLessThanOrEqual(60 * bytes);
    released += sum(driver.run(ALICE, send('new', 99), send('newer', 99)).bodiesReleased);
    checkInvariants(driver.machine);
    driver.restore();
    while (driver.machine.continuationWanted) released += sum(driver.lead(writeContinue).bodiesReleased);
    expect(released).toBe(added);
    checkInvariants(driver.machine);
    expect(all(driver)).toEqual(['new', 'newer']);
  });

  it('keeps the order over many thousands of messages, returns, purges and restarts', () => {
    for (const seed of [1, 2, 3]) keepsOrder(seed);
  });
});

/** A message by its priority and number, which sort as the queue has to. */
const nameOf = (priority: number, number: number): string => `${9 - priority} ${String(number).padStart(6, '0')}`;

function keepsOrder(seed: number): void {
  const random = new SeededRandom(seed);
  const driver = queueWith({ maxPriority: 9 }, consume(1, { deliverThrough: 0 }));
  let waiting: string[] = [];
  const held = new Map<number, string>();
  let last = 0;
  let sent = 0;
  for (let round = 0; round < 60; round++) {
    const count = random.integer(0, 1_000);
    // With few priorities, each one fills several chunks, with others between them.
    const names = Array.from({ length: count }, () => nameOf(random.integer(0, 2), sent++));
    driver.run(ALICE, ...names.map(name => send(name, 9 - Number(name[0]))));
    waiting = [...waiting, ...names].sort();
    if (random.integer(0, 9) === 0) driver.restore();
    const wanted = Math.min(random.integer(0, 800), waiting.length);
    const credit = { prefetch: 0, deliverThrough: last + wanted, bytesThrough: 2 ** 50 };
    const effects = driver.run(ALICE, out => writeCommand(out, { kind: 'credit', consumer: consumerId(1), ...credit }));
    const given = driver.deliveries(effects);
    expect(
      given.map(({ body }) => body),
      `seed ${seed}, round ${round}`,
    ).toEqual(waiting.splice(0, wanted));
    for (const { number, body } of given) held.set(number, body);
    last = credit.deliverThrough;
    const ends = [...held].filter(() => random.integer(0, 3) > 0);
    const returned = ends.filter(() => random.integer(0, 3) === 0);
    for (const [number] of ends) held.delete(number);
    const settled = ends.filter(one => !returned.includes(one)).flatMap(([number]) => [number, number]);
    driver.run(
      ALICE,
      settle(Settlement.settle, 1, ...settled),
      settle(Settlement.return, 1, ...returned.flatMap(([number]) => [number, number])),
    );
    waiting = [...waiting, ...returned.map(([, name]) => name)].sort();
    if (random.integer(0, 14) === 0) {
      driver.run(ALICE, out => writeCommand(out, { kind: 'purge', queue: QUEUE }));
      waiting = [];
    }
  }
  checkInvariants(driver.machine);
  const straight = dump(driver.machine, driver.index);
  driver.restore();
  expectEqualPages(dump(driver.machine, driver.index), straight);
}
