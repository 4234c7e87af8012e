import { expect, it } from 'vitest';
import { consumerId } from '../../../../src/lib/ids.ts';
import { SeededRandom } from '../../../../src/lib/random.ts';
import { NEWEST_VERSION, VERSIONS } from '../../../../src/lib/versions.ts';
import { writeCommand } from '../../../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../src/queue/commands/commands.ts';
import { CHUNK_REFERENCES } from '../../../../src/queue/commands/limits.ts';
import { ShardMachine } from '../../../../src/queue/shard-machine.ts';
import { ShardState } from '../../../../src/queue/state/shard-state.ts';
import { checkInvariants } from '../../../harness/queue/invariants.ts';
import {
  ALICE,
  consume,
  declare,
  dump,
  expectEqualPages,
  get,
  message,
  publish,
  QUEUE,
  ShardDriver,
  settle,
} from '../../../harness/queue/shard-driver.ts';

it('finds the next message at once, however many have come and gone behind the first', () => {
  for (const maxPriority of [undefined, 3]) {
    const state = new ShardState(NEWEST_VERSION);
    const driver = new ShardDriver();
    driver.machine = new ShardMachine(state);
    driver.run(ALICE, declare(QUEUE, { maxPriority }), publish('stays', undefined), publish('next', 1_000_000));
    for (let round = 0; round < 50; round++) {
      driver.run(ALICE, ...Array.from({ length: 1_000 }, () => publish('goes', 1)));
    }
    driver.run(ALICE, publish('last', undefined));
    const { messages } = state.queues.get(QUEUE)!;
    const { isReady } = messages;
    let asked = 0;
    messages.isReady = position => {
      asked++;
      return isReady.call(messages, position);
    };
    const taken = ['stays', 'next', 'last'].map(() => driver.run(ALICE, get(1)).answers[0]!.outcomes[0]!.outcome);
    expect(taken.map(outcome => outcome.kind === 'message' && driver.bodyOf(outcome.body))).toEqual([
      'stays',
      'next',
      'last',
    ]);
    expect(asked).toBeLessThan(3 * CHUNK_REFERENCES);
    checkInvariants(driver.machine);
  }
});

it('takes no more room for the few that stay than for as many that are alone', () => {
  const state = new ShardState(NEWEST_VERSION);
  const driver = new ShardDriver();
  driver.machine = new ShardMachine(state);
  driver.run(ALICE, declare(QUEUE));
  for (let i = 0; i < 20; i++) {
    const goes = Array.from({ length: CHUNK_REFERENCES / 2 }, () => publish('goes', 1));
    driver.run(ALICE, publish(`stays ${i}`, undefined), ...goes);
    driver.run(ALICE, ...goes);
  }
  driver.run(ALICE);
  const rooms = (): number[] =>
    [...state.queues.get(QUEUE)!.messages.chunks!.values()].map(({ storage }) => storage?.capacity ?? 0);
  expect(rooms().filter(capacity => capacity > 16).length).toBeLessThanOrEqual(2);
  const straight = dump(driver.machine, driver.index);
  driver.restore();
  expectEqualPages(dump(driver.machine, driver.index), straight);
  const { messages } = driver.machine.browser.messages(QUEUE, undefined, { countMax: 50, bytesMax: 1 << 20 });
  expect(messages.map(({ body }) => driver.bodyOf(body)).slice(0, 2)).toEqual(['stays 0', 'stays 1']);
  const bodies = driver.bodies(driver.run(ALICE, consume(1)));
  expect(bodies).toEqual(Array.from({ length: 20 }, (_, i) => `stays ${i}`));
});

it('keeps the order while messages of many chunks expire in another one, over returns, purges and restarts', () => {
  for (const seed of [1, 2, 3, 4]) keepsOrder(seed, seed % 2 === 0 ? 9 : undefined);
});

interface Waiting {
  readonly name: string;
  readonly endMs: number;
}

/** A message by its priority and number, which sort as the queue has to. */
const nameOf = (priority: number, number: number): string => `${9 - priority} ${String(number).padStart(6, '0')}`;
const byName = (a: Waiting, b: Waiting): number => (a.name < b.name ? -1 : 1);

function keepsOrder(seed: number, maxPriority: number | undefined): void {
  const random = new SeededRandom(seed);
  const driver = new ShardDriver();
  // From the next version on, messages with a short life wait for the credit of the consumer.
  driver.machine = new ShardMachine(new ShardState(VERSIONS.awaitedCredit - 1));
  driver.run(ALICE, declare(QUEUE, { maxPriority }), consume(1, { deliverThrough: 0 }));
  let waiting: Waiting[] = [];
  const held = new Map<number, Waiting>();
  let last = 0;
  let sent = 0;
  /** Messages that have expired by the next entry are gone. */
  const pass = (): number => {
    const nowMs = driver.index + driver.waitedMs;
    waiting = waiting.filter(({ endMs }) => endMs > nowMs);
    return nowMs;
  };
  for (let round = 0; round < 60; round++) {
    const nowMs = pass();
    const messages = Array.from({ length: random.integer(0, 1_000) }, () => {
      const priority = maxPriority === undefined ? 0 : random.integer(7, 9);
      // Most go soon, so that whole chunks do; some stay for long, and a few for ever.
      const kind = random.integer(0, 999);
      const ttlMs = kind === 0 ? undefined : kind < 4 ? random.integer(30, 200) : random.integer(1, 12);
      return { name: nameOf(priority, sent++), priority, ttlMs, endMs: nowMs + (ttlMs ?? Number.POSITIVE_INFINITY) };
    });
    driver.run(
      ALICE,
      ...messages.map(
        ({ name, priority, ttlMs }) =>
          (out: Parameters<ReturnType<typeof get>>[0]) =>
            writeEnqueue(out, [QUEUE], { ...message(name), priority, ttlMs }),
      ),
    );
    waiting = [...waiting, ...messages].sort(byName);
    if (random.integer(0, 9) === 0) driver.restore();
    if (random.integer(0, 2) > 0) driver.waitedMs += random.integer(0, 20);
    pass();
    const wanted = Math.min(random.integer(0, 3) === 0 ? random.integer(0, 300) : 0, waiting.length);
    const credit = { prefetch: 0, deliverThrough: last + wanted, bytesThrough: 2 ** 50 };
    const given = driver.deliveries(
      driver.run(ALICE, out => writeCommand(out, { kind: 'credit', consumer: consumerId(1), ...credit })),
    );
    const taken = waiting.splice(0, wanted);
    expect(
      given.map(({ body }) => body),
      `seed ${seed}, round ${round}`,
    ).toEqual(taken.map(({ name }) => name));
    given.forEach(({ number }, i) => {
      held.set(number, taken[i]!);
    });
    last = credit.deliverThrough;
    const ends = [...held].filter(() => random.integer(0, 3) > 0);
    const returned = ends.filter(() => random.integer(0, 1) === 0);
    for (const [number] of ends) held.delete(number);
    pass();
    driver.run(
      ALICE,
      settle(Settlement.settle, 1, ...ends.filter(one => !returned.includes(one)).flatMap(([at]) => [at, at])),
      settle(Settlement.return, 1, ...returned.flatMap(([at]) => [at, at])),
    );
    waiting = [...waiting, ...returned.map(([, one]) => one)].sort(byName);
    pass();
    if (random.integer(0, 29) === 0) {
      driver.run(ALICE, out => writeCommand(out, { kind: 'purge', queue: QUEUE }));
      waiting = [];
    }
    checkInvariants(driver.machine);
  }
  const straight = dump(driver.machine, driver.index);
  driver.restore();
  expectEqualPages(dump(driver.machine, driver.index), straight);
}
