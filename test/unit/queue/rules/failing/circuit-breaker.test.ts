import { describe, expect, it } from 'vitest';
import { consumerId } from '../../../../../src/lib/ids.ts';
import { VERSIONS } from '../../../../../src/lib/versions.ts';
import { writeCommand, writeContinue } from '../../../../../src/queue/commands/command-table.ts';
import { writeEnqueue, writeSettle } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import type { ShardEffects } from '../../../../../src/queue/commands/effects.ts';
import { isProbeIn } from '../../../../../src/queue/commands/limits.ts';
import { ShardMachine } from '../../../../../src/queue/shard-machine.ts';
import { ShardState } from '../../../../../src/queue/state/shard-state.ts';
import {
  ALICE,
  consume,
  declare,
  enqueue,
  message,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../../../../harness/queue/shard-driver.ts';
import { type Call, type CallEnd, jobs, Workforce } from '../../../../harness/queue/workforce.ts';

const SECOND = 1_000;
const MINUTE = 60 * SECOND;
const HOUR = 60 * MINUTE;

const CONFIG = { circuitBreaker: 10 };
const done = (ms: number = SECOND): CallEnd => ({ ms, isDone: true });
const failed = (ms: number = SECOND): CallEnd => ({ ms, isDone: false });
const isInvalid = ({ job }: Call): boolean => job.startsWith('invalid');

const callsBetween = ({ calls }: Workforce, fromMs: number, toMs: number): readonly Call[] =>
  calls.filter(({ atMs }) => atMs >= fromMs && atMs < toMs);

it.each([
  [1, 1],
  [2, 1],
  [5, 1],
  [1, SECOND],
  [2, SECOND],
])('%d of ten consumers that fail each message within %d ms get few, and none is given up', (broken, ms) => {
  const all = new Workforce(10, CONFIG, ({ worker }) => (worker <= broken ? failed(ms) : done()));
  all.publish(...jobs(3_000));
  all.workUntil(HOUR);
  expect(all.done.size).toBe(3_000);
  expect(all.parked).toBe(0);
  expect(all.calls.length - 3_000).toBeLessThan(15 * broken + all.nowMs / (5 * SECOND));
  // The others are never idle for long.
  expect(all.nowMs).toBeLessThan((3_000 / (10 - broken)) * SECOND * 1.1);
});

it('gives a consumer all messages again after one success', () => {
  const all = new Workforce(2, CONFIG, ({ worker, atMs }) => (worker === 1 && atMs < MINUTE ? failed(1) : done()));
  all.publish(...jobs(1_000));
  all.workUntil(HOUR);
  const after = callsBetween(all, 3 * MINUTE, 4 * MINUTE).filter(({ worker }) => worker === 1);
  expect(after.length).toBeGreaterThanOrEqual(59);
});

describe.each([
  [10, 50_000, 10 * MINUTE, SECOND, 100],
  [10, 1_000, 10 * MINUTE, 1, 100],
  [10, 1_000, 10 * MINUTE, 30 * SECOND, 100],
  [10, 1_000, HOUR, SECOND, 150],
  [10, 3, HOUR, SECOND, 150],
  [1, 12, HOUR, SECOND, 150],
  [2, 2, HOUR, SECOND, 150],
])(
  'the provider of %d consumers with %d messages is down for %d ms, and calls fail after %d ms',
  (workers, count, forMs, ms, most) => {
    it('is called rarely, no message is given up, and the queue continues within its longest pause', () => {
      const fromMs = 5 * SECOND;
      const endMs = fromMs + forMs;
      const all = new Workforce(workers, CONFIG, ({ atMs }) => (atMs < fromMs || atMs >= endMs ? done() : failed(ms)));
      all.workUntil(fromMs);
      all.nowMs = fromMs;
      all.publish(...jobs(count));
      all.workUntil(endMs);
      expect(callsBetween(all, fromMs, endMs).length).toBeLessThan(most);
      all.workUntil(endMs + 5 * MINUTE);
      expect(all.parked).toBe(0);
      expect(callsBetween(all, endMs, endMs + MINUTE + 1).length).toBeGreaterThan(0);
      // From then on, all consumers are busy.
      expect(all.done.size).toBeGreaterThanOrEqual(Math.min(count, 3 * 60 * workers));
    });
  },
);

it('follows the timeline of docs/use/circuit-breaker.md', () => {
  const all = new Workforce(1, CONFIG, ({ atMs }) => (atMs < 30 * MINUTE ? failed(1) : done(1)));
  all.publish(...jobs(1_000));
  all.workUntil(31 * MINUTE);
  expect(new Set(callsBetween(all, 0, SECOND).map(({ job }) => job)).size).toBe(11);
  expect(callsBetween(all, SECOND, 51 * SECOND)).toHaveLength(10);
  expect(callsBetween(all, 11 * MINUTE, 30 * MINUTE)).toHaveLength(19);
  expect(all.done.size).toBe(1_000);
});

it('notices an outage also while a consumer is broken', () => {
  const isDown = ({ atMs }: Call): boolean => atMs >= 2 * MINUTE && atMs < 12 * MINUTE;
  const all = new Workforce(10, CONFIG, call => (call.worker === 1 || isDown(call) ? failed() : done()));
  all.publish(...jobs(3_000));
  all.workUntil(12 * MINUTE);
  expect(callsBetween(all, 2 * MINUTE, 12 * MINUTE).length).toBeLessThan(100);
  all.workUntil(24 * HOUR);
  expect(all.done.size).toBe(3_000);
});

describe('200 invalid messages in a row', () => {
  it.each([
    ['first', 0, 1_000, SECOND],
    ['in the middle', 500, 500, SECOND],
    ['in the middle of quick ones', 500, 500, 10],
    ['in the middle of long ones', 500, 500, 30 * SECOND],
    ['which fail at once, in the middle', 500, 500, SECOND, 1],
  ])('are all given up, and the others are processed: %s', (_, before, after, ms, failMs = ms) => {
    const all = new Workforce(10, CONFIG, call => (isInvalid(call) ? failed(failMs) : done(ms)));
    all.publish(...jobs(before, 'before'), ...jobs(200, 'invalid'), ...jobs(after, 'after'));
    // Each invalid message is tried five times, and the others once: at most four times as long as without pauses.
    all.workUntil((2_000 / 10) * ms * 4 + MINUTE);
    expect(all.done.size).toBe(before + after);
    expect(all.parked).toBe(200);
  });
});

it.each([1, 20])(
  'one customer, %d of whose jobs fail at a time, delays others by at most two probes',
  groupConcurrency => {
    const config = {
      fairTurns: true,
      ...CONFIG,
      groupHeader: 'customer',
      groupConcurrency: groupConcurrency === 1 ? undefined : groupConcurrency,
    };
    const all = new Workforce(10, config, call => (isInvalid(call) ? failed() : done()));
    all.publishOf(1, ...jobs(200, 'invalid'));
    for (let minute = 1; minute <= 10; minute++) {
      all.workUntil(minute * MINUTE);
      all.nowMs = minute * MINUTE;
      all.publishOf(2, `job-${minute}`);
      all.workUntil(minute * MINUTE + 13 * SECOND);
      expect(all.done.size).toBe(minute);
    }
  },
);

describe.each([
  ['three minutes', () => 3 * MINUTE],
  ['1, 2 and 4 seconds', (retries: number) => 2 ** retries * SECOND],
])('workers that publish three retries, after %s', (_, pauseMs) => {
  it.each([
    ['at once, without customers', 0, 0],
    ['at once, of 5 customers', 0, 5],
    ['at once, of 100 customers', 0, 100],
    ['one each second, without customers', SECOND, 0],
    ['one each second, of 100 customers', SECOND, 100],
  ])('lose none of 100 payments in an outage of ten minutes, while a chord polls: %s', (_, everyMs, customers) => {
    const customerOf = (payment: number) => (customers === 0 ? undefined : 1 + (payment % customers));
    const all = new Workforce(4, { ...CONFIG, groupHeader: 'customer' }, ({ job, atMs }) => {
      if (job === 'poll') return { ...done(5), successor: { job, afterMs: SECOND, isNeutral: true } };
      if (atMs >= 10 * MINUTE) return done(100);
      const [payment, retries] = job.split(' ').map(Number) as [number, number];
      expect(retries).toBeLessThan(3);
      const successor = { job: `${payment} ${retries + 1}`, afterMs: pauseMs(retries), customer: customerOf(payment) };
      return { ...failed(100), successor };
    });
    all.publish('poll');
    for (let payment = 0; payment < 100; payment++) {
      all.workUntil(payment * everyMs);
      const customer = customerOf(payment);
      if (customer === undefined) all.publish(`${payment} 0`);
      else all.publishOf(customer, `${payment} 0`);
    }
    all.workUntil(14 * MINUTE);
    const calls = callsBetween(all, 0, 10 * MINUTE).filter(({ job }) => job !== 'poll');
    expect(calls.length).toBeLessThan(60);
    expect(all.done.size).toBe(101);
  });
});

const TURNS = { ...CONFIG, groupHeader: 'customer', fairTurns: true, groupConcurrency: 5 };

it('opens in an outage while only one customer has jobs that could run', () => {
  const all = new Workforce(3, TURNS, ({ atMs }) => (atMs < 10 * MINUTE ? failed() : done()));
  const reminder = { ...message('reminder'), messageGroups: [{ header: 'customer', number: 2 }], notBeforeMs: HOUR };
  all.driver.run(ALICE, out => writeEnqueue(out, [QUEUE], reminder));
  all.publishOf(1, ...jobs(200));
  all.workUntil(20 * MINUTE);
  expect([all.done.size, all.parked]).toEqual([200, 0]);
});

it('tries the good job of a customer behind more invalid ones than may run at once', () => {
  const all = new Workforce(3, TURNS, call => (isInvalid(call) ? failed() : done()));
  all.publishOf(1, ...jobs(14, 'invalid'), 'good');
  all.workUntil(5 * MINUTE);
  expect([...all.done]).toEqual(['good']);
});

it.each([
  ['deferred', { notBeforeMs: 30 * SECOND, isDeferred: true }],
  ['delayed', { notBeforeMs: HOUR }],
])('tries the good job of a customer behind invalid ones and a %s one', (_, terms) => {
  const all = new Workforce(3, TURNS, call => (isInvalid(call) ? failed() : done()));
  all.publishOf(1, ...jobs(12, 'invalid'));
  const later = { ...message('invalid-later'), messageGroups: [{ header: 'customer', number: 1 }], ...terms };
  all.driver.run(ALICE, out => writeEnqueue(out, [QUEUE], later));
  all.workUntil(MINUTE);
  all.publishOf(1, 'good');
  all.workUntil(5 * MINUTE);
  expect([...all.done]).toEqual(['good']);
});

it('tries a good job again that has failed in an outage, behind more invalid ones than may run at once', () => {
  const all = new Workforce(3, TURNS, call => (isInvalid(call) || call.atMs < 5 * MINUTE ? failed() : done()));
  all.publishOf(1, ...jobs(10, 'invalid'), 'good');
  all.workUntil(16 * MINUTE);
  expect([...all.done]).toEqual(['good']);
});

it('keeps invalid jobs until others succeed, and then gives them up', () => {
  const all = new Workforce(3, CONFIG, call => (isInvalid(call) ? failed() : done()));
  all.publish(...jobs(10, 'invalid'));
  all.workUntil(MINUTE);
  expect(all.parked).toBe(0);
  for (let minute = 2; minute <= 6; minute++) {
    all.publish(`good-${minute}`);
    all.workUntil(minute * MINUTE);
  }
  expect(all.parked).toBe(10);
});

it('counts an acknowledgement with a reason as a failure', () => {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, { circuitBreaker: 2 }), enqueue('a'), enqueue('b'), consume(1));
  const terms = { pauseMs: 0, attempt: { worker: 'shop', reason: 'the bank is closed' } };
  driver.run(ALICE, out => writeSettle(out, Settlement.settle, consumerId(1), [1, 2], terms));
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({
    unacked: 0,
    resting: 0,
    circuitOpenSinceMs: expect.any(Number),
  });
});

const crash: Write = out => writeCommand(out, { kind: 'close', consumer: consumerId(1) });

it.each([
  ['after a crash', [crash, consume(2)], 2, ['a', 'b'], true],
  ['only once in a row', [settle(Settlement.failed, 1, 1, 1)], 1, ['a'], false],
])('counts a job whose failure is acknowledged %s', (_, first, consumer, bodies, isOpen) => {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, { circuitBreaker: 2 }), ...bodies.map(body => enqueue(body)), consume(1));
  driver.run(ALICE, ...first);
  const terms = { pauseMs: 0, attempt: { worker: 'shop', reason: 'the bank is closed' } };
  driver.run(ALICE, out => writeSettle(out, Settlement.settle, consumerId(consumer), [1, 2], terms));
  const { ready, unacked, circuitOpenSinceMs, consumersOnTrial = 0 } = driver.machine.queueCounts(QUEUE)!;
  expect([ready, unacked, consumersOnTrial, circuitOpenSinceMs !== undefined]).toEqual([0, 0, 0, isOpen]);
});

it('gives up a single message as before', () => {
  const all = new Workforce(10, CONFIG, () => failed());
  all.publish('invalid');
  all.workUntil(HOUR);
  expect(all.parked).toBe(1);
  expect(all.calls.length).toBe(5);
});

it('tries all messages of a quiet queue in turns', () => {
  const isDown = ({ atMs }: Call): boolean => atMs < 10 * MINUTE;
  const all = new Workforce(2, CONFIG, call => (isDown(call) || isInvalid(call) ? failed() : done()));
  all.publish('invalid-1', 'invalid-2', 'good');
  all.workUntil(13 * MINUTE);
  expect([...all.done]).toEqual(['good']);
  all.workUntil(48 * HOUR);
  expect(all.parked).toBe(2);
});

it.each([1, 2, 3])('gives the good one of three jobs to a sound consumer if number %d of three is broken', broken => {
  const isDown = ({ atMs, worker }: Call): boolean => atMs < 10 * MINUTE || worker === broken;
  const all = new Workforce(3, CONFIG, call => (isDown(call) || isInvalid(call) ? failed() : done()));
  all.publish('invalid-1', 'invalid-2', 'good');
  all.workUntil(20 * MINUTE);
  expect([...all.done]).toEqual(['good']);
});

it('gives up the messages of a queue in which none has succeeded for a day', () => {
  const all = new Workforce(10, CONFIG, () => failed());
  all.publish(...jobs(20));
  all.workUntil(23 * HOUR);
  expect(all.parked).toBe(0);
  all.workUntil(27 * HOUR);
  expect(all.parked).toBe(20);
});

it('long jobs from before an outage do not delay others after it', () => {
  const [long, short] = [20, 10];
  const endMs = MINUTE;
  const all = new Workforce(long + short, CONFIG, ({ job, atMs }) => {
    if (job.startsWith('long')) return done(10 * MINUTE);
    return atMs < endMs ? failed() : done();
  });
  all.publish(...jobs(long, 'long'));
  all.publish(...jobs(2_000));
  while (all.done.size === 0) all.workUntil(all.nowMs + SECOND);
  all.workUntil(endMs + 2 * MINUTE);
  expect(all.done.size).toBeGreaterThan(short * 30);
  all.workUntil(endMs + 15 * MINUTE);
  expect(all.parked).toBe(0);
  expect(all.done.size).toBe(long + 2_000);
});

it('does not try messages that have expired', () => {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, { circuitBreaker: 2 }), consume(1, { prefetch: 2 }));
  for (const body of ['a', 'b'])
    driver.run(ALICE, out => writeEnqueue(out, [QUEUE], { ...message(body), ttlMs: SECOND }));
  driver.waitedMs = MINUTE;
  expect(driver.deliveries(driver.run(ALICE, settle(Settlement.failed, 1, 1, 2)))).toEqual([]);
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 0, resting: 0, unacked: 0 });
});

it.each([1, 2, 5])(
  'notices the end of an outage during which one of three consumers with a prefetch of %d has broken',
  prefetch => {
    for (const broken of [1, 2, 3]) {
      const work = ({ worker, atMs }: Call) => (atMs < 10 * MINUTE || worker === broken ? failed() : done());
      const all = new Workforce(3, CONFIG, work, prefetch);
      all.publish(...jobs(100));
      all.workUntil(12 * MINUTE + 2 * SECOND);
      expect(all.done.size).toBeGreaterThan(0);
    }
  },
);

it('gives probes to all failing consumers, so a broken one does not keep another from its work', () => {
  for (const broken of [1, 2]) {
    const work = ({ worker, atMs }: Call) => (worker === broken || (worker < 3 && atMs < MINUTE) ? failed() : done());
    const all = new Workforce(5, CONFIG, work);
    all.publish(...jobs(1_500));
    all.workUntil(5 * MINUTE);
    const calls = callsBetween(all, 4 * MINUTE, 5 * MINUTE).filter(({ worker }) => worker === 3 - broken);
    expect(calls.length).toBeGreaterThan(30);
  }
});

it.each([1, 2, 3, 4])('gives probes to consumer %d of four, too, while the others need 90 s to fail theirs', sound => {
  const work = ({ worker, atMs }: Call) =>
    atMs < 11 * MINUTE ? failed() : worker === sound ? done() : failed(90 * SECOND);
  const all = new Workforce(4, CONFIG, work);
  all.publish(...jobs(100));
  all.workUntil(25 * MINUTE);
  expect(all.done.size).toBeGreaterThan(0);
});

it('continues with a circuit that release 0.5.0 has opened', () => {
  const driver = new ShardDriver();
  driver.machine = new ShardMachine(new ShardState(VERSIONS.v72));
  driver.run(
    ALICE,
    declare(QUEUE, { circuitBreaker: 2, deliveryLimit: 1 }),
    ...jobs(6).map(job => enqueue(job)),
    consume(1, { prefetch: 2 }),
  );
  const marks = ({ deliveries }: ShardEffects): boolean[] => deliveries.deliveryCounts.map(isProbeIn);
  expect(marks(driver.run(ALICE, settle(Settlement.failed, 1, 1, 2)))).toEqual([false]);
  expect(marks(driver.lead(out => writeCommand(out, { kind: 'set-version', version: VERSIONS.v73 })))).toEqual([]);
  driver.restore();
  driver.run(ALICE, settle(Settlement.failed, 1, 3, 3));
  driver.waitedMs += 5 * SECOND;
  expect(marks(driver.lead(writeContinue))).toEqual([true]);
  expect(marks(driver.run(ALICE, settle(Settlement.settle, 1, 4, 4)))).toEqual([false, false]);
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 3, unacked: 2, circuitOpenSinceMs: undefined });
});

it('blames no consumer that was only the first to meet an outage', () => {
  const all = new Workforce(3, CONFIG, ({ atMs, worker }) =>
    atMs < MINUTE ? failed(worker === 1 ? 1 : 20 * SECOND) : done(),
  );
  all.publish(...jobs(100));
  for (let ms = 0; ms < 2 * MINUTE; ms += 100) {
    all.workUntil(ms);
    expect(all.driver.machine.failingConsumers(QUEUE)).toEqual([]);
  }
  expect(all.done.size).toBe(100);
});
