import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { consumerId } from '../../src/lib/ids.ts';
import { writeCommand, writeContinue } from '../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../src/queue/commands/commands.ts';
import type { ShardEffects } from '../../src/queue/commands/effects.ts';
import type { QueueConfig } from '../../src/queue/commands/queue-config.ts';
import { checkInvariants } from '../harness/queue/invariants.ts';
import {
  ALICE,
  consume,
  declare,
  get,
  message,
  outcomes,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../harness/queue/shard-driver.ts';
import { runsAfter } from '../harness/runs.ts';

const RUNS = 1_000;

/** In their order. As texts, 1.10 would come before 1.9. */
const RELEASES = ['1.9', '1.10', '1.10.1', '2'];
const MINUTE_MS = 60_000;

const configArb = fc.record({
  maxPriority: fc.constantFrom(undefined, undefined, 2),
  groupHeader: fc.constantFrom(undefined, 'account'),
  groupConcurrency: fc.constantFrom(undefined, 2),
  fairTurns: fc.boolean(),
  circuitBreaker: fc.constantFrom(undefined, undefined, 2),
  deliveryLimit: fc.constantFrom(undefined, 3),
  length: fc.constantFrom(undefined, undefined, { maxMessages: 5, overflow: 'drop-head' as const }),
  retries: fc.constantFrom(undefined, { minMs: 1_000 }),
  releaseStart: fc.constantFrom(undefined, undefined, 5),
});

const stepArb = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      do: fc.constant('publish' as const),
      needs: fc.integer({ min: -1, max: RELEASES.length - 1 }),
      priority: fc.nat({ max: 2 }),
      account: fc.nat({ max: 2 }),
      ttlMs: fc.constantFrom(undefined, undefined, 0, 500),
    }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      do: fc.constant('start' as const),
      release: fc.integer({ min: -1, max: RELEASES.length - 1 }),
      prefetch: fc.constantFrom(1, 1, 3),
    }),
  },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('end' as const), which: fc.nat() }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('get' as const), release: fc.nat({ max: 3 }) }) },
  {
    weight: 8,
    arbitrary: fc.record({
      do: fc.constant('settle' as const),
      which: fc.nat(),
      how: fc.constantFrom(
        Settlement.settle,
        Settlement.settle,
        Settlement.failed,
        Settlement.released,
        Settlement.unseen,
      ),
    }),
  },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('wait' as const), ms: fc.constantFrom(1, 600, MINUTE_MS) }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('restore' as const) }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('forget' as const), release: fc.nat({ max: 3 }) }) },
);
type Step = typeof stepArb extends fc.Arbitrary<infer S> ? S : never;

/** The second job leaves room in the share of the new release, which can then take the first one. */
const SUSPECT_FOR_NEW_RELEASE: [typeof configArb extends fc.Arbitrary<infer C> ? C : never, Step[]] = [
  {
    maxPriority: undefined,
    groupHeader: undefined,
    groupConcurrency: undefined,
    fairTurns: false,
    circuitBreaker: undefined,
    deliveryLimit: undefined,
    length: undefined,
    retries: undefined,
    releaseStart: 5,
  },
  [
    { do: 'start', release: 0, prefetch: 1 },
    { do: 'publish', needs: 1, priority: 0, account: 0, ttlMs: undefined },
    { do: 'get', release: 1 },
    { do: 'get', release: 1 },
    { do: 'start', release: 1, prefetch: 1 },
    { do: 'publish', needs: 0, priority: 0, account: 0, ttlMs: undefined },
  ],
];

/** A queue whose jobs and workers have releases, by their places in `RELEASES`; -1: none. */
class Deploys {
  readonly driver = new ShardDriver();
  /** The release of each worker. */
  readonly workers = new Map<number, number>();
  held: { readonly consumer: number; readonly number: number }[] = [];
  #forgotten = new Set<string>();
  #last = 0;
  #jobs = 0;

  constructor(config: Partial<QueueConfig>) {
    this.run(declare(QUEUE, config));
  }

  run(...writes: readonly Write[]): void {
    this.#take(this.driver.run(ALICE, ...writes));
  }

  do(step: Step): void {
    const { driver } = this;
    switch (step.do) {
      case 'publish': {
        const { needs, account, priority, ttlMs } = step;
        const needed = needs < 0 ? undefined : { release: RELEASES[needs]!, queue: 0 };
        const messageGroups = account === 0 ? undefined : [{ header: 'account', number: account }];
        const fields = { ...message(`${this.#jobs++} ${needs}`), needs: needed, messageGroups, priority, ttlMs };
        this.run(out => writeEnqueue(out, [QUEUE], fields));
        break;
      }
      case 'start':
        this.workers.set(++this.#last, step.release);
        this.run(consume(this.#last, { prefetch: step.prefetch, worker: nameOf(step.release) }));
        break;
      case 'end': {
        const ended = [...this.workers.keys()][step.which % (this.workers.size || 1)];
        if (ended === undefined) return;
        this.workers.delete(ended);
        this.held = this.held.filter(({ consumer }) => consumer !== ended);
        this.run(out => writeCommand(out, { kind: 'close', consumer: consumerId(ended) }));
        break;
      }
      case 'get': {
        const getter = ++this.#last;
        const effects = driver.run(ALICE, get(getter, QUEUE, false, undefined, undefined, nameOf(step.release)));
        const [got] = outcomes(effects);
        if (got?.kind === 'message') this.#check(driver.bodyOf(got.body), step.release);
        this.#take(effects);
        this.run(out => writeCommand(out, { kind: 'close', consumer: consumerId(getter) }));
        break;
      }
      case 'settle': {
        const [settled] = this.held.splice(step.which % (this.held.length || 1), 1);
        if (settled !== undefined) this.run(settle(step.how, settled.consumer, settled.number, settled.number));
        break;
      }
      case 'forget':
        // Jobs that are published later need their release again, but the check does not tell them apart.
        this.#forgotten.add(RELEASES[step.release]!);
        this.run(out => writeCommand(out, { kind: 'forget-release', queue: QUEUE, release: RELEASES[step.release]! }));
        break;
      case 'restore':
        driver.restore();
        break;
      case 'wait':
        this.wait(step.ms);
    }
  }

  wait(ms: number): void {
    this.driver.waitedMs += ms;
    do this.#take(this.driver.lead(writeContinue));
    while (this.driver.machine.continuationWanted);
  }

  #take(effects: ShardEffects): void {
    for (const { consumer, number, body } of this.driver.deliveries(effects)) {
      this.#check(body, this.workers.get(consumer)!);
      this.held.push({ consumer, number });
    }
    // Among other things, no job waits while a worker has its release and room for it.
    checkInvariants(this.driver.machine);
  }

  #check(body: string, release: number): void {
    const needs = Number(body.split(' ')[1]);
    if (needs >= 0 && !this.#forgotten.has(RELEASES[needs]!)) expect(release).toBeGreaterThanOrEqual(needs);
  }

  get left(): number {
    const { ready, unacked, resting } = this.driver.machine.queueCounts(QUEUE)!;
    return ready + unacked + resting;
  }
}

const nameOf = (release: number): string =>
  release < 0 ? 'worker' : `worker@${RELEASES[release]!.replace(/^2$/, 'v2')}`;

it('a job reaches no worker without its release, and all jobs are done when there is one, whatever happened before', async () => {
  await fc.assert(
    fc.property(configArb, fc.array(stepArb, { minLength: 1, maxLength: 60, size: 'max' }), (config, steps) => {
      const { maxPriority, ...others } = config;
      const grouped = others.groupHeader === undefined || maxPriority !== undefined ? {} : others;
      const deploys = new Deploys({
        ...others,
        groupConcurrency: undefined,
        fairTurns: undefined,
        ...grouped,
        maxPriority,
      });
      for (const step of steps) deploys.do(step);
      for (const worker of [...deploys.workers.keys()]) deploys.do({ do: 'end', which: worker });
      deploys.do({ do: 'start', release: RELEASES.length - 1, prefetch: 1 });
      for (let waits = 0; deploys.left > 0;) {
        if (deploys.held.length === 0) {
          deploys.wait(MINUTE_MS);
          expect(++waits).toBeLessThan(200);
        } else deploys.do({ do: 'settle', which: 0, how: Settlement.settle });
      }
    }),
    runsAfter([SUSPECT_FOR_NEW_RELEASE], RUNS),
  );
});
