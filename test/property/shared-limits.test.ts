import { expect, it } from 'vitest';
import { SharedLimit } from '../../src/cluster/shared-limits/shared-limit.ts';
import { consumerId, type QueueId, queueId } from '../../src/lib/ids.ts';
import { SeededRandom } from '../../src/lib/random.ts';
import { type Command, writeCommand, writeContinue } from '../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../src/queue/commands/commands.ts';
import type { ShardEffects } from '../../src/queue/commands/effects.ts';
import type { QueueConfig } from '../../src/queue/commands/queue-config.ts';
import { checkInvariants } from '../harness/queue/invariants.ts';
import {
  ALICE,
  BOB,
  consume,
  declare,
  get,
  message,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../harness/queue/shard-driver.ts';
import { seeds } from '../harness/runs.ts';

const RUNS = 30;
/** With this seed, the queues are empty while a permit is still kept for a `get`. */
const KEPT_PERMIT = 633_758_243;
const LIMIT = { atOnce: 3 };
const OTHER = queueId(8);

const write =
  (one: Command): Write =>
  out =>
    writeCommand(out, one);

/** Two queues that share a limit, with the node that gives their permits. */
class Limited {
  readonly driver = new ShardDriver();
  readonly #random: SeededRandom;
  #limit = new SharedLimit();
  #term = 1;
  /** Queues whose numbers the node does not know yet, and permits that have not arrived. */
  readonly #unreported = new Set<QueueId>();
  readonly #permits: Command[] = [];
  #revision = 0;
  #last = 0;
  #sent = 0;
  readonly #workers: number[] = [];
  #held: { readonly consumer: number; readonly number: number }[] = [];

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
    this.#limit.values = LIMIT;
    for (const queue of [QUEUE, OTHER]) this.run(declare(queue, { groupHeader: 'account', sharedLimit: 'bank' }));
  }

  #pick = <Value>(...values: readonly Value[]): Value => values[this.#random.integer(0, values.length - 1)]!;

  run(...writes: readonly Write[]): void {
    this.#take(this.driver.run(ALICE, ...writes));
    this.#permit();
  }

  /** Some reports and permits are late. Those of a queue keep their order. */
  #permit(isAll = this.#random.next() < 0.5): void {
    const { driver } = this;
    const { browser } = driver.machine;
    for (let i = 0; ; i++) {
      expect(i).toBeLessThan(100);
      const nowMs = driver.index + driver.waitedMs;
      for (const id of isAll || this.#random.next() < 0.5 ? this.#unreported : []) {
        this.#unreported.delete(id);
        const use = browser.limitUse(id);
        if (use === undefined) this.#limit.forget(String(id));
        else this.#limit.told(String(id), use, nowMs);
      }
      for (let permit = this.#limit.next(nowMs); permit !== undefined; permit = this.#limit.next(nowMs)) {
        const { to, count } = permit;
        this.#permits.push({ kind: 'give-permits', term: this.#term, to: queueId(Number(to)), count });
      }
      const permits = isAll || this.#random.next() < 0.5 ? this.#permits.splice(0) : [];
      if (permits.length === 0) return;
      this.#take(driver.run(BOB, ...permits.map(write)));
    }
  }

  #take(effects: ShardEffects): void {
    const { driver } = this;
    for (const { consumer, number } of driver.deliveries(effects)) this.#held.push({ consumer, number });
    checkInvariants(driver.machine);
    const told = effects.hasNewLimiter ? driver.machine.browser.limitedQueues() : effects.limited;
    for (const id of told) this.#unreported.add(id);
  }

  #config(): Partial<QueueConfig> {
    return {
      sharedLimit: this.#pick('bank', 'bank', 'bank', undefined),
      circuitBreaker: this.#pick(undefined, undefined, 2),
      releaseStart: this.#pick(undefined, undefined, 20),
      rate: this.#pick(undefined, undefined, { perSecond: 50, burst: 2 }),
      retries: this.#pick(undefined, { minMs: 20 }),
      length: this.#pick(undefined, undefined, { maxMessages: 5, overflow: 'drop-head' as const }),
      groupConcurrency: this.#pick(undefined, 2),
    };
  }

  step(): void {
    const random = this.#random;
    const queue = this.#pick(QUEUE, QUEUE, OTHER);
    const chance = random.next();
    if (chance < 0.3) {
      const group = random.integer(0, 3);
      const messageGroups = group === 0 ? undefined : [{ header: 'account', number: group }];
      const ttlMs = this.#pick(undefined, undefined, undefined, 30);
      this.run(out => writeEnqueue(out, [queue], { ...message(`${++this.#sent}`), messageGroups, ttlMs }));
    } else if (chance < 0.4) this.start(queue);
    else if (chance < 0.45) this.#end(random.integer(0, this.#workers.length));
    else if (chance < 0.5) {
      const getter = ++this.#last;
      this.run(get(getter, queue, random.next() < 0.3));
      if (random.next() < 0.5) this.run(get(getter, queue));
      this.run(write({ kind: 'close', consumer: consumerId(getter) }));
    } else if (chance < 0.8) {
      const { settle: done, failed, released, unseen } = Settlement;
      this.settle(this.#pick(done, done, failed, released, unseen));
    } else if (chance < 0.85) this.wait(this.#pick(1, 30, 2_000, 60_000));
    else if (chance < 0.88) this.run(write({ kind: 'pause', queue, isPaused: random.next() < 0.5 }));
    else if (chance < 0.9) this.run(write({ kind: 'purge', queue }));
    else if (chance < 0.93) this.driver.restore();
    else if (chance < 0.96) {
      // The queue may come back before anybody has noticed that it had left the limit.
      if (random.next() < 0.5) this.change(queue, { sharedLimit: undefined });
      this.change(queue, this.#config());
    } else if (chance < 0.98) {
      this.#limit = new SharedLimit();
      this.#limit.values = LIMIT;
      this.#term += random.integer(0, 1);
      this.#permits.length = 0;
      const begin = { kind: 'give-permits', term: this.#term, to: queueId(0), count: 0 } as const;
      this.#take(this.driver.run(BOB, write(begin)));
      this.#permit();
    }
  }

  change(queue: typeof QUEUE, config: Partial<QueueConfig>): void {
    const revision = ++this.#revision;
    this.run(declare(queue, { groupHeader: 'account', revision, ...config }));
  }

  start(queue: typeof QUEUE): void {
    this.#workers.push(++this.#last);
    this.run(consume(this.#last, { queue, prefetch: this.#pick(1, 1, 3), worker: this.#pick('a@1.0', 'b@2.0') }));
  }

  #end(which: number): void {
    const [ended] = this.#workers.splice(which, 1);
    if (ended === undefined) return;
    this.#held = this.#held.filter(({ consumer }) => consumer !== ended);
    this.run(write({ kind: 'close', consumer: consumerId(ended) }));
  }

  settle(how: Settlement): void {
    const [one] = this.#held.splice(this.#random.integer(0, this.#held.length), 1);
    if (one !== undefined) this.run(settle(how, one.consumer, one.number, one.number));
  }

  wait(ms: number): void {
    this.driver.waitedMs += ms;
    do this.#take(this.driver.lead(writeContinue));
    while (this.driver.machine.continuationWanted);
    this.#permit(true);
  }

  /** Returns what is left after all workers have done their best. */
  finish(): number {
    for (const queue of [QUEUE, OTHER]) {
      this.run(write({ kind: 'pause', queue, isPaused: false }));
      this.start(queue);
    }
    for (let i = 0; i < 500 && this.left > 0; i++) {
      while (this.#held.length > 0) this.settle(Settlement.settle);
      this.wait(1_000);
    }
    // A queue keeps a permit for a while after a `get` has missed one.
    this.wait(60_000);
    return this.left;
  }

  get left(): number {
    return [QUEUE, OTHER].reduce((sum, id) => {
      const { ready, unacked, resting } = this.driver.machine.queueCounts(id)!;
      return sum + ready + unacked + resting;
    }, 0);
  }

  get inUse(): number {
    return this.#limit.inUse;
  }
}

it('queues with a shared limit never stand still, whatever happened', () => {
  for (const seed of [KEPT_PERMIT, ...seeds(RUNS)]) {
    const queues = new Limited(seed);
    for (let i = 0; i < 150; i++) queues.step();
    expect(queues.finish(), `left with seed ${seed}`).toBe(0);
    expect(queues.inUse, `in use with seed ${seed}`).toBe(0);
  }
});
