import { expect, it } from 'vitest';
import { consumerId, incarnation } from '../../../../../src/lib/ids.ts';
import { VERSIONS } from '../../../../../src/lib/versions.ts';
import { writeCommand } from '../../../../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import type { QueueConfig } from '../../../../../src/queue/commands/queue-config.ts';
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
  message,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../../../../harness/queue/shard-driver.ts';

const SECOND_MS = 1_000;

interface Delivery {
  readonly consumer: number;
  readonly number: number;
}

/** Workers of two releases, which work at the same speed while the test moves the time. */
class Fleet {
  readonly driver = new ShardDriver();
  held: Delivery[] = [];
  /** The messages that each release got. */
  readonly given = new Map<string, number>();
  readonly #releases = new Map<number, string>();
  #ended = 0;

  constructor(config: Partial<QueueConfig> = {}) {
    this.run(declare(QUEUE, { releaseStart: 5, ...config }));
  }

  run(...writes: readonly Write[]): void {
    for (const { consumer, number } of this.driver.deliveries(this.driver.run(ALICE, ...writes))) {
      const release = this.#releases.get(consumer)!;
      this.given.set(release, (this.given.get(release) ?? 0) + 1);
      this.held.push({ consumer, number });
    }
    if (this.driver.index % 20 === 0) checkInvariants(this.driver.machine);
  }

  start(release: string, workers: number, prefetch = 1, credit = {}): void {
    for (let i = 0; i < workers; i++) {
      const consumer = this.#releases.size + 1;
      this.#releases.set(consumer, release);
      this.run(consume(consumer, { prefetch, worker: `shop@${release}`, ...credit }));
    }
  }

  stop(release: string): void {
    for (const [consumer, own] of this.#releases) {
      if (own !== release) continue;
      this.held = this.held.filter(one => one.consumer !== consumer);
      this.run(out => writeCommand(out, { kind: 'close', consumer: consumerId(consumer) }));
    }
  }

  /** All workers end their messages, and `failing` fails each third one. */
  work(failing?: string): void {
    for (const { consumer, number } of this.held.splice(0)) {
      const hasFailed = this.#releases.get(consumer) === failing && ++this.#ended % 3 === 0;
      this.run(settle(hasFailed ? Settlement.failed : Settlement.settle, consumer, number, number));
    }
  }

  /** A queue with this number of messages a minute. Returns the share of the release in each minute. */
  minutes(count: number, perMinute: number, failing?: string): number[] {
    const canary: number[] = [];
    for (let minute = 0; minute < count; minute++) {
      const before = this.given.get('1.43') ?? 0;
      for (let i = 0; i < perMinute; i++) {
        this.driver.waitedMs += (60 * SECOND_MS) / perMinute;
        this.run(enqueue('x'));
        this.work(failing);
      }
      canary.push(((this.given.get('1.43') ?? 0) - before) / perMinute);
      if (minute % 3 === 2) this.driver.restore();
    }
    return canary;
  }

  get rows() {
    return this.driver.machine.browser.releasesOf(QUEUE);
  }
}

it('gives a new release 5 % of the messages, and everything that it can take within ten minutes if it works', () => {
  expectToReach('shard.release-grows');
  const fleet = new Fleet();
  fleet.start('1.42', 4);
  fleet.minutes(1, 100);
  fleet.start('1.43', 4);
  const [first, ...others] = fleet.minutes(10, 100);
  expect(first).toBeGreaterThanOrEqual(0.04);
  expect(first).toBeLessThanOrEqual(0.06);
  expect(others.at(-1)).toBeGreaterThan(0.4);
  expect(fleet.rows).toMatchObject([
    { release: '1.42', share: 100 },
    { release: '1.43', share: 100 },
  ]);
});

it('keeps the share over 2,000 messages with a prefetch of 10', () => {
  const fleet = new Fleet();
  fleet.start('1.42', 4, 10);
  fleet.run(...Array.from({ length: 2_000 }, () => enqueue('x')));
  fleet.start('1.43', 4, 10);
  // No time passes, so the share does not grow.
  while (fleet.held.length > 0) fleet.work();
  const share = fleet.given.get('1.43')! / 2_000;
  expect(share).toBeGreaterThan(0.04);
  expect(share).toBeLessThan(0.06);
});

it('stops a release that fails a third of its messages, which the others then do', () => {
  expectToReach('shard.release-stopped');
  const fleet = new Fleet();
  fleet.start('1.42', 4);
  fleet.start('1.43', 4);
  fleet.minutes(10, 100, '1.43');
  expect(fleet.given.get('1.43')).toBeLessThan(100);
  expect([...fleet.driver.machine.browser.stoppedReleases()]).toMatchObject([
    { queue: QUEUE, release: '1.43', share: 0 },
  ]);
  expect(fleet.driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 0 });
  expect(fleet.minutes(1, 100)).toEqual([0]);
  fleet.run(out => writeCommand(out, { kind: 'share-release', queue: QUEUE, release: '1.43', hasAll: true }));
  expect(fleet.minutes(1, 100)[0]).toBeGreaterThan(0.4);
});

it('gives the new release everything when the others are gone, unless an operator has stopped it', () => {
  const fleet = new Fleet();
  fleet.start('1.42', 2);
  fleet.start('1.43', 2);
  fleet.run(enqueue('a'), enqueue('b'), enqueue('c'));
  fleet.stop('1.42');
  expect(fleet.driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 1, unacked: 2 });
  fleet.work();
  fleet.work();
  expect(fleet.driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 0, unacked: 0 });
  fleet.run(
    out => writeCommand(out, { kind: 'share-release', queue: QUEUE, release: '1.43', hasAll: false }),
    enqueue('d'),
  );
  expect(fleet.driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 1, unacked: 0 });
});

it('limits the new release while the others have no credit, but not while they are suspended', () => {
  const fleet = new Fleet();
  fleet.start('1.42', 1, 1, { deliverThrough: 0 });
  fleet.start('1.43', 2);
  fleet.run(enqueue('a'), enqueue('b'));
  expect(fleet.driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 2, unacked: 0 });
  const none = { prefetch: 1, deliverThrough: 0, bytesThrough: 0 };
  fleet.run(out => writeCommand(out, { kind: 'credit', consumer: consumerId(1), ...none }));
  expect(fleet.driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 0, unacked: 2 });
});

it('gives the new release one more message for each half minute in which the others take none', () => {
  const fleet = new Fleet();
  const { driver } = fleet;
  fleet.start('1.42', 2);
  fleet.run(enqueue('a'), enqueue('b'));
  fleet.held = [];
  fleet.start('1.43', 2);
  fleet.run(...Array.from({ length: 100 }, () => enqueue('x')));
  const given = [29, 2, 28, 3].map(seconds => {
    driver.waitedMs += seconds * SECOND_MS;
    driver.restore();
    fleet.run(enqueue('y'));
    while (fleet.held.length > 0) fleet.work();
    return fleet.given.get('1.43') ?? 0;
  });
  expect(given).toEqual([0, 1, 1, 2]);
});

it('limits a release by the one before it, also if that has not reached 100 %', () => {
  const fleet = new Fleet();
  fleet.start('1.41', 1);
  fleet.start('1.42', 2);
  fleet.stop('1.41');
  fleet.start('1.43', 2);
  fleet.run(...Array.from({ length: 400 }, () => enqueue('x')));
  while (fleet.held.length > 0) fleet.work();
  expect(Object.fromEntries(fleet.given)).toEqual({ '1.42': 380, '1.43': 20 });
});

it('limits a release that has failed by the one that replaces it', () => {
  const fleet = new Fleet();
  fleet.start('1.42', 2);
  fleet.start('1.43', 2);
  fleet.minutes(10, 100, '1.43');
  fleet.start('1.44', 2);
  fleet.stop('1.42');
  expect(fleet.minutes(1, 100)).toEqual([0]);
  expect(fleet.given.get('1.44')).toBe(100);
});

it('gives a limited release the jobs that no earlier one can do, also behind others', () => {
  const fleet = new Fleet();
  fleet.start('1.42', 1, 1, { deliverThrough: 0 });
  fleet.start('1.43', 1, 10);
  const needing =
    (release: string): Write =>
    out =>
      writeEnqueue(out, [QUEUE], { ...message(release), needs: { release, queue: 0 } });
  const effects = fleet.driver.run(ALICE, enqueue('plain'), needing('1.42'), needing('1.43'), needing('1.43'));
  expect(fleet.driver.bodies(effects)).toEqual(['1.43', '1.43']);
});

it.each(['shovel@*', '@v0', undefined])(
  'does not take the consumer %s for an earlier release, and does not limit it',
  worker => {
    const driver = new ShardDriver();
    driver.run(ALICE, declare(QUEUE, { releaseStart: 5 }), consume(1, { worker: 'shop@1.42', deliverThrough: 0 }));
    driver.run(ALICE, consume(2, { worker, prefetch: 2 }), consume(3, { worker: 'shop@1.43' }));
    expect(driver.bodies(driver.run(ALICE, enqueue('a'), enqueue('b'), enqueue('c'), enqueue('d')))).toHaveLength(3);
    const effects = driver.run(ALICE, out => writeCommand(out, { kind: 'close', consumer: consumerId(1) }));
    expect(driver.deliveries(effects)).toMatchObject([{ consumer: 3 }]);
  },
);

it('does not count the jobs that return because a node was lost', () => {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, { releaseStart: 50 }), consume(1, { worker: 'shop@1.42' }));
  driver.run(BOB, consume(1, { worker: 'shop@1.43' }), ...Array.from({ length: 100 }, () => enqueue('x')));
  driver.run(ALICE, settle(Settlement.settle, 1, 1, 50));
  driver.lead(out => writeCommand(out, { kind: 'fence', node: BOB, incarnation: incarnation(1) }));
  driver.run(ALICE, consume(2, { worker: 'shop@1.43' }));
  expect(driver.machine.browser.releasesOf(QUEUE)).toContainEqual(
    expect.objectContaining({ release: '1.43', share: 50, failed: 0 }),
  );
});

it('recognises the releases of connected workers when the cluster reaches the version', () => {
  const driver = new ShardDriver();
  driver.machine = new ShardMachine(new ShardState(VERSIONS.rateOfBoth));
  const job: Write = out => writeEnqueue(out, [QUEUE], { ...message('new'), needs: { release: '43', queue: 0 } });
  const before = driver.run(ALICE, declare(QUEUE, { releaseStart: 5 }), consume(1, { worker: 'shop@43' }), job);
  expect(driver.bodies(before)).toEqual([]);
  driver.restore();
  expect(driver.machine.browser.releasesOf(QUEUE)).toContainEqual(expect.objectContaining({ release: '', workers: 1 }));
  const after = driver.lead(out => writeCommand(out, { kind: 'set-version', version: VERSIONS.v71 }));
  expect(driver.bodies(after)).toEqual(['new']);
  expect(driver.machine.browser.releasesOf(QUEUE)).toMatchObject([{ release: '43', share: 100 }]);
});

it('gives a release that an operator has stopped no job that needs it, and no probe', () => {
  const fleet = new Fleet({ circuitBreaker: 2 });
  fleet.start('1.42', 1);
  fleet.start('1.43', 1);
  fleet.run(out => writeCommand(out, { kind: 'share-release', queue: QUEUE, release: '1.43', hasAll: false }));
  const needs = { release: '1.43', queue: 0 };
  fleet.run(out => writeEnqueue(out, [QUEUE], { ...message('new'), needs }));
  expect(fleet.driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 1, unacked: 0 });
  fleet.run(out => writeCommand(out, { kind: 'share-release', queue: QUEUE, release: '1.43', hasAll: true }));
  expect(fleet.driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 0, unacked: 1 });
});

it.each([
  ['an old worker that has connected last', {}, '1.1', Settlement.settle],
  ['an outage', { circuitBreaker: 2 }, '1.1', Settlement.failed],
  ['a rate and no old worker', { rate: { perSecond: 0.01, burst: 1 } }, '1.2', Settlement.settle],
])('does not search all consumers for each of 200 canaries, with %s', (_, config, last, how) => {
  const state = new ShardState(VERSIONS.v71);
  const driver = new ShardDriver();
  driver.machine = new ShardMachine(state);
  const worker = (id: number, release = '1.2') => consume(id, { prefetch: 1, worker: `shop@${release}` });
  const close: Write = out => writeCommand(out, { kind: 'close', consumer: consumerId(1) });
  const canaries = Array.from({ length: 200 }, (_, i) => worker(i + 2));
  driver.run(ALICE, declare(QUEUE, { releaseStart: 5, ...config }), worker(1, '1.1'), ...canaries);
  driver.run(ALICE, close, worker(202, last));
  const consumers = state.queues.get(QUEUE)!.consumers!;
  let searches = 0;
  consumers.values = () => {
    searches++;
    return Map.prototype.values.call(consumers);
  };
  let ends: Write[] = [];
  for (let minute = 0; minute < 10; minute++) {
    driver.waitedMs += 60 * SECOND_MS;
    const given = driver.deliveries(driver.run(ALICE, enqueue('a'), enqueue('b'), ...ends));
    ends = given.map(({ consumer, number }) => settle(how, consumer, number, number));
  }
  expect(searches).toBeLessThan(200);
});
