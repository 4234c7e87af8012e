import { expect, it } from 'vitest';
import { derivedUuid, digestOf } from '../../src/lib/digest.ts';
import { SeededRandom } from '../../src/lib/random.ts';
import { TRACKED_ID } from '../../src/message/message-block.ts';
import { writeCommand, writeContinue } from '../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../src/queue/commands/commands.ts';
import { checkInvariants } from '../harness/queue/invariants.ts';
import {
  ALICE,
  consume,
  declare,
  message,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../harness/queue/shard-driver.ts';
import { seeds } from '../harness/runs.ts';

const DAY = { ms: 86_400_000, idsMax: 100_000 };
const JOBS = { track: DAY, deduplication: { header: 'message-id', window: DAY }, groupHeader: 'customer' };
const ENDS = [Settlement.settle, Settlement.settle, Settlement.failed, Settlement.discard, Settlement.spared];
const [STEPS, KEYS] = [120, 3];

/** The jobs are numbered, and their numbers are their bodies. Each step is also applied to a machine that was just restored. */
function play(seed: number): void {
  const random = new SeededRandom(seed);
  const maybe = <Value>(chance: number, value: Value) => (random.next() < chance ? value : undefined);
  const drivers = [new ShardDriver(), new ShardDriver()] as const;
  /** The key of each job, the last job that has begun for each key, and the running jobs by delivery. */
  const [keys, begun, running] = [[] as (number | undefined)[], new Map<number, number>(), new Map<number, number>()];
  const mayNotRun = new Set<number>();
  const canExpire = random.next() < 0.2;
  let [deliveries, revision] = [0, 0];

  const step = (write: Write | undefined, waitMs = 0): void => {
    const [bodies, others] = drivers.map(driver => {
      driver.waitedMs += waitMs;
      const delivered = driver.bodies(write ? driver.run(ALICE, write) : driver.lead(writeContinue));
      checkInvariants(driver.machine);
      return delivered;
    });
    drivers[1].restore();
    expect(others).toEqual(bodies);
    for (const job of bodies!.map(Number)) {
      const key = keys[job];
      if (key !== undefined) {
        expect([...running.values()].map(other => keys[other])).not.toContain(key);
        if (!canExpire && mayNotRun.size === 0) expect(job).toBe(keys.lastIndexOf(key));
        begun.set(key, job);
      }
      running.set(++deliveries, job);
    }
  };
  const configure = (): void => {
    const drawn = {
      groupConcurrency: maybe(0.5, random.integer(2, 3)),
      fairTurns: maybe(0.5, true),
      holdsFailed: maybe(0.5, true),
      deliveryLimit: maybe(0.5, 1),
      messageTtlMs: canExpire ? 3_000 : undefined,
    };
    step(declare(QUEUE, { ...JOBS, ...drawn, revision: ++revision }));
  };
  const publish = (): void => {
    const key = maybe(0.75, random.integer(1, KEYS));
    const job = keys.push(key) - 1;
    const jobId = derivedUuid(`${job}`);
    const fields = {
      ...message(`${job}`),
      ids: ['message-id', TRACKED_ID].map(header => ({ header, digest: digestOf(jobId) })),
      messageGroups: maybe(0.8, [{ header: 'customer', number: random.integer(1, 2) }]),
      isBarrier: random.next() < 0.1,
      ...maybe(0.2, { notBeforeMs: Math.ceil(drivers[0].machine.timeMs) + 1_500, isDeferred: random.next() < 0.7 }),
      ...(key && { key: { digest: digestOf(`${key}`), jobId }, isKeyed: true, keepsLast: true }),
    };
    step(out => writeEnqueue(out, [QUEUE], fields));
  };
  const end = (delivery: number, how: Settlement): void => {
    running.delete(delivery);
    step(settle(how, 1, delivery, delivery));
  };
  const cancel = (job: number): void => {
    mayNotRun.add(job);
    const id = digestOf(derivedUuid(`${job}`));
    step(out => writeCommand(out, { kind: 'message-status', queue: QUEUE, id, isCancelled: true }));
  };

  configure();
  step(consume(1, { prefetch: random.integer(1, 6) }));
  for (let i = 0; i < STEPS; i++) {
    const draw = random.integer(1, 100);
    const delivery = [...running.keys()][random.integer(0, Math.max(0, running.size - 1))];
    if (draw <= 50) publish();
    else if (draw <= 85 && delivery !== undefined) end(delivery, ENDS[random.integer(0, ENDS.length - 1)]!);
    else if (draw <= 94) step(undefined, 1_000);
    else if (draw <= 97) configure();
    else if (seed % 2 === 0) continue;
    else if (draw <= 99) cancel(Math.max(0, keys.length - random.integer(1, 5)));
    else {
      for (const job of keys.keys()) mayNotRun.add(job);
      step(out => writeCommand(out, { kind: 'purge', queue: QUEUE }));
    }
  }

  // Jobs on hold have run before, and would hold up their groups for ever.
  const isOnHold = (job: number): boolean =>
    drivers[0].machine.browser.statusMark(QUEUE, digestOf(derivedUuid(`${job}`))).includes('on_hold');
  for (let round = 0; round < 2; round++) {
    for (const job of keys.keys()) if (isOnHold(job)) cancel(job);
    step(undefined, 2_000);
    for (const [delivery] of running) end(delivery, Settlement.settle);
  }
  expect(drivers[0].machine.queueCounts(QUEUE)).toMatchObject({ ready: 0, resting: 0, unacked: 0 });
  for (let key = 1; key <= KEYS && !canExpire; key++) {
    const last = keys.lastIndexOf(key);
    if (last >= 0 && !mayNotRun.has(last)) expect(begun.get(key)).toBe(last);
  }
}

it.each(seeds(10))('in groups, the last job with a key runs, and none runs beside another (seed %i)', play);
