import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { consumerId } from '../../src/lib/ids.ts';
import { writeCommand, writeContinue } from '../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../src/queue/commands/commands.ts';
import type { ShardEffects } from '../../src/queue/commands/effects.ts';
import { CIRCUIT_PAUSE_MAX_MS } from '../../src/queue/commands/limits.ts';
import type { QueueConfig } from '../../src/queue/commands/queue-config.ts';
import type { ShardMachine } from '../../src/queue/shard-machine.ts';
import { checkInvariants } from '../harness/queue/invariants.ts';
import {
  ALICE,
  consume,
  declare,
  dump,
  expectEqualPages,
  message,
  newMachine,
  QUEUE,
  restoreMachine,
  ShardDriver,
  settle,
  type Write,
} from '../harness/queue/shard-driver.ts';
import { runs } from '../harness/runs.ts';

const RETRY_MS = 3_000;

const configArb = fc.record({
  circuitBreaker: fc.integer({ min: 2, max: 4 }),
  deliveryLimit: fc.constantFrom(undefined, 0, 1, 4),
  maxPriority: fc.constantFrom(undefined, undefined, 3),
  retries: fc.constantFrom(undefined, undefined, { minMs: RETRY_MS }),
  rate: fc.constantFrom(undefined, undefined, { perSecond: 2, burst: 1 }),
  groupHeader: fc.constantFrom(undefined, 'account'),
});

const stepArb = fc.oneof(
  { weight: 3, arbitrary: fc.record({ do: fc.constant('publish' as const), count: fc.integer({ min: 1, max: 9 }) }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('consume' as const), prefetch: fc.constantFrom(0, 1, 1, 3) }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('end' as const), which: fc.nat() }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('purge' as const) }) },
  {
    weight: 1,
    arbitrary: fc.record({ do: fc.constant('change' as const), circuitBreaker: fc.constantFrom(undefined, 2, 5) }),
  },
  {
    weight: 12,
    arbitrary: fc.record({
      do: fc.constant('settle' as const),
      which: fc.nat(),
      how: fc.constantFrom(
        Settlement.settle,
        Settlement.failed,
        Settlement.failed,
        Settlement.failed,
        Settlement.return,
        Settlement.released,
        Settlement.discard,
        Settlement.unseen,
      ),
    }),
  },
  {
    weight: 6,
    arbitrary: fc.record({ do: fc.constant('wait' as const), ms: fc.constantFrom(1, 1_000, 5_000, 70_000) }),
  },
);
type Step = typeof stepArb extends fc.Arbitrary<infer S> ? S : never;

const publishTo =
  (account: number): Write =>
  out =>
    writeEnqueue(out, [QUEUE], { ...message('x'), messageGroups: [{ header: 'account', number: account }] });

/** A queue with a circuit breaker, and clients that do whatever the steps say. */
class FailingQueue {
  readonly driver = new ShardDriver();
  held: { readonly consumer: number; readonly number: number }[] = [];
  consumers: number[] = [];
  readonly #config: Partial<QueueConfig>;
  #last = 0;
  #revision = 0;

  constructor(config: Partial<QueueConfig>) {
    this.#config = config;
    this.run(declare(QUEUE, config));
  }

  run(...writes: readonly Write[]): void {
    if (writes.length > 0) this.#take(this.driver.run(ALICE, ...writes));
  }

  do(step: Step): void {
    if (step.do === 'wait') this.wait(step.ms);
    else this.run(...this.#writesOf(step));
  }

  #writesOf(step: Exclude<Step, { do: 'wait' }>): Write[] {
    switch (step.do) {
      case 'publish':
        return Array.from({ length: step.count }, (_, i) => publishTo(1 + (i % 3)));
      case 'consume':
        this.consumers.push(++this.#last);
        return [consume(this.#last, { prefetch: step.prefetch })];
      case 'end': {
        const ended = this.consumers.splice(step.which % (this.consumers.length || 1), 1);
        this.held = this.held.filter(({ consumer }) => !ended.includes(consumer));
        return ended.map(consumer => out => writeCommand(out, { kind: 'close', consumer: consumerId(consumer) }));
      }
      case 'change':
        return [declare(QUEUE, { ...this.#config, circuitBreaker: step.circuitBreaker, revision: ++this.#revision })];
      case 'purge':
        return [out => writeCommand(out, { kind: 'purge', queue: QUEUE })];
      case 'settle': {
        const settled = this.held.splice(step.which % (this.held.length || 1), 1);
        return settled.map(({ consumer, number }) => settle(step.how, consumer, number, number));
      }
    }
  }

  /** Moves the time, and stops at each deadline of the machine. */
  wait(ms: number): void {
    const { driver } = this;
    const endMs = driver.index + driver.waitedMs + ms;
    while (driver.machine.nextDeadlineMs < endMs) {
      driver.waitedMs = Math.max(driver.waitedMs, driver.machine.nextDeadlineMs - driver.index);
      this.#take(driver.lead(writeContinue));
    }
    driver.waitedMs = Math.max(driver.waitedMs, endMs - driver.index);
  }

  #take(effects: ShardEffects): void {
    this.held.push(...this.driver.deliveries(effects));
    checkInvariants(this.driver.machine);
  }

  get left(): number {
    const { ready, unacked, resting } = this.driver.machine.queueCounts(QUEUE)!;
    return ready + unacked + resting;
  }
}

it('a circuit is never open longer than its longest pause once its consumers succeed, whatever happened before', async () => {
  await fc.assert(
    fc.property(configArb, fc.array(stepArb, { minLength: 1, maxLength: 80, size: 'max' }), (config, steps) => {
      const queue = new FailingQueue(config);
      for (const step of steps) queue.do(step);
      if (queue.consumers.length === 0) queue.do({ do: 'consume', prefetch: 1 });
      while (queue.left > 0) {
        if (queue.held.length === 0) queue.wait(CIRCUIT_PAUSE_MAX_MS + RETRY_MS);
        expect(queue.held.length).toBeGreaterThan(0);
        queue.do({ do: 'settle', which: 0, how: Settlement.settle });
      }
    }),
    { numRuns: runs(500) },
  );
});

it('a replica continues from a checkpoint at any entry as if it had never stopped', async () => {
  await fc.assert(
    fc.property(configArb, fc.array(stepArb, { minLength: 1, maxLength: 40, size: 'max' }), (config, steps) => {
      const queue = new FailingQueue(config);
      for (const step of steps) queue.do(step);
      const { driver } = queue;
      const straight = newMachine();
      const restored: ShardMachine[] = [];
      for (const [index, payload] of driver.log) {
        for (const machine of [straight, ...restored]) machine.apply({ index, term: 1 }, payload);
        restored.push(restoreMachine(dump(straight, index), { term: 1, index }));
      }
      for (const machine of restored) expectEqualPages(dump(machine, driver.index), dump(driver.machine, driver.index));
    }),
    { numRuns: runs(50) },
  );
});
