import { expect, it } from 'vitest';
import { consumerId } from '../../../../../src/lib/ids.ts';
import { SeededRandom } from '../../../../../src/lib/random.ts';
import { writeCommand, writeContinue } from '../../../../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import { STEP_SHARES } from '../../../../../src/queue/commands/limits.ts';
import type { QueueConfig } from '../../../../../src/queue/commands/queue-config.ts';
import { checkInvariants } from '../../../../harness/queue/invariants.ts';
import {
  ALICE,
  consume,
  declare,
  dump,
  expectEqualPages,
  get,
  message,
  outcomes,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../../../../harness/queue/shard-driver.ts';
import { shareOf } from '../../../../harness/runs.ts';

const send =
  (body: string, number: number, isBarrier = false): Write =>
  out =>
    writeEnqueue(out, [QUEUE], {
      ...message(body),
      messageGroups: number === 0 ? undefined : [{ header: 'account', number }],
      isBarrier,
    });

const close =
  (consumer: number): Write =>
  out =>
    writeCommand(out, { kind: 'close', consumer: consumerId(consumer) });

/** A queue with groups whose settings change again and again. */
class Regrouped {
  readonly driver = new ShardDriver();
  #revision = 0;

  constructor(config: Partial<QueueConfig> = {}) {
    this.change(config);
  }

  change(config: Partial<QueueConfig>): string[] {
    const revision = ++this.#revision;
    return this.run(declare(QUEUE, { groupHeader: 'account', revision, ...config }));
  }

  run(...writes: Write[]): string[] {
    const bodies = this.driver.bodies(this.driver.run(ALICE, ...writes));
    checkInvariants(this.driver.machine);
    return bodies;
  }
}

it('speeds up the backlog of a group, and slows it down again without taking anything back', () => {
  const queue = new Regrouped();
  const jobs = Array.from({ length: 9 }, (_, i) => `a${i}`);
  queue.run(...jobs.map(body => send(body, 1)), send('b0', 2), send('b1', 2));
  expect(queue.run(consume(1))).toEqual(['a0', 'b0']);
  expect(queue.change({ groupConcurrency: 4 })).toEqual(['a1', 'a2', 'a3', 'b1']);
  expect(queue.change({ groupConcurrency: 2 })).toEqual([]);
  expect(queue.run(settle(Settlement.settle, 1, 1, 1), settle(Settlement.settle, 1, 3, 3))).toEqual([]);
  expect(queue.run(settle(Settlement.settle, 1, 4, 4))).toEqual(['a4']);
  expect(queue.change({})).toEqual([]);
  expect(queue.run(settle(Settlement.settle, 1, 5, 5))).toEqual([]);
  expect(queue.run(settle(Settlement.settle, 1, 7, 7))).toEqual(['a5']);
});

it.each([
  ['before', false],
  ['after', false],
  ['before', true],
  ['after', true],
])(
  'runs one job of a group at a time if the concurrency is lowered %s they are isolated (fair: %s)',
  (when, fairTurns) => {
    const queue = new Regrouped({ groupConcurrency: 3, deliveryLimit: 20 });
    const lower = (): string[] => queue.change({ deliveryLimit: 20, fairTurns });
    queue.run(send('a0', 1), send('a1', 1), send('a2', 1), consume(1));
    expect(queue.run(close(1), consume(2))).toEqual(['a0', 'a1', 'a2']);
    if (when === 'before') lower();
    queue.run(close(2));
    if (when === 'after') lower();
    queue.driver.waitedMs += 60_000;
    queue.driver.lead(writeContinue);
    expect(queue.run(consume(3))).toEqual(['a0']);
    expect(queue.run(settle(Settlement.settle, 3, 1, 1))).toEqual(['a1']);
    expect(queue.run(settle(Settlement.settle, 3, 2, 2))).toEqual(['a2']);
  },
);

it.each<Partial<QueueConfig>>([
  { groupConcurrency: 20 },
  { groupConcurrency: 2, fairTurns: true },
  {},
  { fairTurns: true },
])('keeps jobs isolated that have a place in their groups with %o', config => {
  const queue = new Regrouped({ groupConcurrency: 2, deliveryLimit: 2 });
  queue.run(send('poison', 1), send('b', 2), send('c', 3), consume(1));
  expect(queue.run(close(1), consume(2))).toEqual(['poison', 'b', 'c']);
  queue.run(close(2));
  queue.change({ deliveryLimit: 2, ...config });
  expect(queue.run(consume(3))).toEqual(['poison']);
  expect(queue.run(close(3), consume(4))).toEqual(['b']);
  expect(queue.run(settle(Settlement.settle, 4, 1, 1))).toEqual(['c']);
});

it('gives small groups their turn when the turns become fair', () => {
  const queue = new Regrouped({ groupConcurrency: 2 });
  queue.run(...Array.from({ length: 6 }, (_, i) => send(`large${i}`, 1)), send('small', 2));
  expect(queue.run(consume(1, { prefetch: 1 }))).toEqual(['large0']);
  queue.change({ groupConcurrency: 2, fairTurns: true });
  expect(queue.run(settle(Settlement.settle, 1, 1, 1))).toEqual(['large1']);
  expect(queue.run(settle(Settlement.settle, 1, 2, 2))).toEqual(['small']);
});

it('keeps a message that waits for all earlier ones waiting when the concurrency grows', () => {
  const queue = new Regrouped();
  queue.run(send('part', 1), send('part', 1), send('end', 1, true), send('later', 1), consume(1));
  expect(queue.change({ groupConcurrency: 5 })).toEqual(['part']);
  expect(queue.run(settle(Settlement.settle, 1, 1, 2))).toEqual(['end']);
});

it('lines up a backlog in bounded steps, and delivers when it has finished', () => {
  const queue = new Regrouped();
  const { driver } = queue;
  driver.run(ALICE, ...Array.from({ length: 2.5 * STEP_SHARES.regroups }, (_, i) => send(`${i}`, 1)));
  expect(queue.run(consume(1))).toEqual(['0']);
  expect(queue.change({ groupConcurrency: 3, fairTurns: true })).toEqual([]);
  const meanwhile = driver.run(ALICE, settle(Settlement.settle, 1, 1, 1), send('new', 2), get(2));
  expect([driver.bodies(meanwhile), outcomes(meanwhile)]).toEqual([[], [{ kind: 'late' }]]);
  expect(driver.machine.browser.explain(QUEUE, 1)).toMatchObject({ consumers: [{ reason: 'regrouping' }] });
  driver.restore();
  expect(driver.machine.continuationWanted).toBe(true);
  expect(driver.bodies(driver.lead(writeContinue))).toEqual(['1', 'new', '2', '3']);
  expect(driver.machine.continuationWanted).toBe(false);
});

const CONFIGS: readonly Partial<QueueConfig>[] = [
  {},
  { groupConcurrency: 2 },
  { groupConcurrency: 5 },
  { fairTurns: true },
  { groupConcurrency: 3, fairTurns: true },
  { groupRate: 50 },
];

it.each(shareOf(Array.from({ length: 30 }, (_, seed) => seed)))(
  'loses and duplicates nothing, and a restored replica is the same (%i)',
  seed => {
    const random = new SeededRandom(seed);
    const queue = new Regrouped();
    const { driver } = queue;
    const held: number[] = [];
    const done = new Set<string>();
    let [sent, last] = [0, 0];
    const bodies = new Map<number, string>();
    const run = (...writes: Write[]): void => {
      for (const body of queue.run(...writes)) {
        held.push(++last);
        bodies.set(last, body);
      }
    };
    run(consume(1, { prefetch: 12 }));
    for (let step = 0; step < 250 || done.size < sent; step++) {
      driver.waitedMs += random.integer(0, 30);
      const chance = random.next();
      if (chance < 0.1) run(...[]);
      if (step < 250 && chance < 0.5) run(send(`${++sent}`, random.integer(0, 4), random.next() < 0.1));
      else if (held.length > 0) {
        const [number] = held.splice(random.integer(0, held.length - 1), 1);
        const isDone = random.next() < 0.8;
        if (isDone && done.has(bodies.get(number!)!)) throw new Error(`${bodies.get(number!)} came twice`);
        if (isDone) done.add(bodies.get(number!)!);
        run(settle(isDone ? Settlement.settle : Settlement.failed, 1, number!, number!));
      } else run(...[]);
      if (step < 250 && random.next() < 0.1) {
        for (const body of queue.change(CONFIGS[random.integer(0, CONFIGS.length - 1)]!)) {
          held.push(++last);
          bodies.set(last, body);
        }
      }
      if (random.next() < 0.05) {
        const before = dump(driver.machine, driver.index);
        driver.restore();
        expectEqualPages(dump(driver.machine, driver.index), before);
      }
      if (step > 5_000) throw new Error(`${sent - done.size} messages are missing`);
    }
    expect(done.size).toBe(sent);
  },
);
