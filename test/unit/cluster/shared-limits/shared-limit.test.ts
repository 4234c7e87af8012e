import { expect, it } from 'vitest';
import type { SharedLimitValues } from '../../../../src/broker/policies/shared-limits.ts';
import { SharedLimit } from '../../../../src/cluster/shared-limits/shared-limit.ts';
import { queueId } from '../../../../src/lib/ids.ts';
import { SeededRandom } from '../../../../src/lib/random.ts';
import { Wish } from '../../../../src/queue/state/permits.ts';

/** A queue with enough messages and workers. Its shard answers after some time, and each job takes some time. */
class BusyQueue {
  readonly #name: string;
  readonly #world: Bank;
  running = 0;
  #given = 0;
  #used = 0;
  /** Whether messages wait. */
  isBusy = true;
  /** The number of next messages that a webhook puts back without a call. */
  uncalled = 0;
  #returned = 0;

  constructor(name: string, world: Bank) {
    this.#name = name;
    this.#world = world;
  }

  tell(): void {
    const { limit, nowMs } = this.#world;
    const { running } = this;
    const numbers = { running, workers: running, since: 0, given: this.#given, used: this.#used, left: 0 };
    const wish = this.isBusy ? Wish.permit : Wish.none;
    limit.told(
      this.#name,
      { queue: queueId(1), vhost: '/', limit: 'bank', wish, returned: this.#returned, ...numbers },
      nowMs,
    );
  }

  permitted(count: number): void {
    this.#given += count;
    const used = this.isBusy ? Math.min(count, 3 + this.uncalled) : 0;
    this.#used += used;
    for (let i = 0; i < used; i++) {
      this.running++;
      const isCalled = this.uncalled === 0;
      if (isCalled) this.#world.started(this.#name);
      else this.uncalled--;
      this.#world.after(isCalled ? this.#world.jobMs() : 5, () => {
        if (!isCalled) this.#returned++;
        this.running--;
        this.tell();
      });
    }
  }
}

class Bank {
  readonly limit = new SharedLimit();
  readonly random = new SeededRandom(7);
  nowMs = 0;
  readonly queues = new Map<string, BusyQueue>();
  readonly starts: { readonly atMs: number; readonly queue: string }[] = [];
  mostAtOnce = 0;
  #tasks: { readonly atMs: number; readonly run: () => void }[] = [];
  readonly #answerMs: () => number;
  readonly jobMs: () => number;

  constructor(values: SharedLimitValues, answerMs: (random: SeededRandom) => number, jobMs: number) {
    this.limit.values = values;
    this.#answerMs = () => answerMs(this.random);
    this.jobMs = () => jobMs * (0.5 + this.random.next());
    for (const name of ['payments', 'refunds', 'statements']) {
      const queue = new BusyQueue(name, this);
      this.queues.set(name, queue);
      queue.tell();
    }
  }

  after(delayMs: number, run: () => void): void {
    this.#tasks.push({ atMs: this.nowMs + delayMs, run });
  }

  started(queue: string): void {
    this.starts.push({ atMs: this.nowMs, queue });
    const running = [...this.queues.values()].reduce((sum, one) => sum + one.running, 0);
    this.mostAtOnce = Math.max(this.mostAtOnce, running);
  }

  run(untilMs: number): void {
    for (; this.nowMs < untilMs; this.nowMs++) {
      const due = this.#tasks.filter(({ atMs }) => atMs <= this.nowMs);
      this.#tasks = this.#tasks.filter(({ atMs }) => atMs > this.nowMs);
      for (const { run } of due) run();
      for (let permit = this.limit.next(this.nowMs); permit !== undefined; permit = this.limit.next(this.nowMs)) {
        const { to, count } = permit;
        const queue = this.queues.get(to)!;
        this.after(this.#answerMs(), () => {
          queue.permitted(count);
          this.after(1, () => queue.tell());
        });
      }
    }
  }

  /** The maximum number of jobs that began within a second. */
  get mostPerSecond(): number {
    const times = this.starts.map(({ atMs }) => atMs);
    return Math.max(...times.map((first, i) => times.slice(i).filter(atMs => atMs < first + 1_000).length));
  }
}

const LATE = (random: SeededRandom): number => (random.next() < 0.02 ? 900 : random.integer(2, 15));

it.each([
  ['punctual', () => 5, 0.98],
  ['sometimes late', LATE, 0.8],
])('keeps 20 a second when shards are %s, and gives each queue its turn', (_, answerMs, least) => {
  const bank = new Bank({ perSecond: 20, atOnce: 10 }, answerMs, 300);
  bank.run(60_000);
  expect(bank.mostPerSecond).toBeLessThanOrEqual(21);
  expect(bank.mostAtOnce).toBeLessThanOrEqual(10);
  expect(bank.starts.length).toBeGreaterThan(60 * 20 * least);
  for (const name of bank.queues.keys())
    expect(bank.starts.filter(({ queue }) => queue === name).length).toBeGreaterThan((60 * 20 * least) / 4);
});

it('fills the places that are free, and gives unused permits to others', () => {
  const bank = new Bank({ atOnce: 10 }, () => 4, 100);
  bank.run(10_000);
  expect(bank.mostAtOnce).toBe(10);
  expect(bank.starts.length).toBeGreaterThan((10_000 / 100) * 10 * 0.85);
  for (const queue of bank.queues.values()) queue.isBusy = false;
  bank.queues.get('refunds')!.isBusy = true;
  const before = bank.starts.length;
  bank.run(20_000);
  const later = bank.starts.slice(before + 20);
  expect(new Set(later.map(({ queue }) => queue))).toEqual(new Set(['refunds']));
  expect(later.length).toBeGreaterThan((10_000 / 100) * 10 * 0.5);
});

it('permits thousands a second', () => {
  const bank = new Bank({ perSecond: 2_000 }, () => 4, 1);
  bank.run(5_000);
  expect(bank.mostPerSecond).toBeLessThanOrEqual(2_001);
  expect(bank.starts.length).toBeGreaterThan(1_000);
});

it('gives nothing without values, and counts what clients have when they come back', () => {
  const bank = new Bank({ atOnce: 4 }, () => 4, 1_000);
  bank.run(100);
  expect(bank.limit.inUse).toBe(4);
  bank.limit.values = { atOnce: 2 };
  bank.run(3_000);
  expect(bank.limit.inUse).toBeLessThanOrEqual(2);
  bank.limit.values = undefined;
  bank.run(6_000);
  expect(bank.limit.inUse).toBe(0);
  for (const name of bank.queues.keys()) bank.limit.forget(name);
  expect(bank.limit.isUnused).toBe(true);
});

it('does not wait for a permit that came while its queue had left the limit', () => {
  const limit = new SharedLimit();
  limit.values = { atOnce: 1 };
  const none = { running: 0, workers: 0, since: 0, given: 0, used: 0, returned: 0, left: 0 };
  const use = { queue: queueId(1), vhost: '/', limit: 'bank', wish: Wish.permit, ...none };
  limit.told('payments', use, 0);
  expect([limit.next(0), limit.next(0)]).toEqual([{ to: 'payments', count: 1 }, undefined]);
  limit.told('payments', { ...use, since: 9 }, 5);
  expect(limit.next(5)).toEqual({ to: 'payments', count: 1 });
});

it('lets messages without a call pass quickly, and keeps the rate for the calls behind them', () => {
  const bank = new Bank({ perSecond: 10 }, () => 5, 50);
  for (const queue of bank.queues.values()) queue.uncalled = 300;
  bank.run(10_000);
  expect(bank.starts[0]!.atMs).toBeLessThan(3_000);
  expect(bank.starts.length).toBeGreaterThan(65);
  expect(bank.mostPerSecond).toBeLessThanOrEqual(11);
});
