import { expect, it } from 'vitest';
import { consumerId } from '../../../../../src/lib/ids.ts';
import type { OwnRetries } from '../../../../../src/message/own-retries.ts';
import { writeCommand, writeContinue } from '../../../../../src/queue/commands/command-table.ts';
import { writeSettle } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import { CHUNK_REFERENCES, isProbeIn } from '../../../../../src/queue/commands/limits.ts';
import { checkInvariants } from '../../../../harness/queue/invariants.ts';
import {
  ALICE,
  consume,
  declare,
  enqueue,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../../../../harness/queue/shard-driver.ts';

const deadLetter = { exchange: 'dead', atMostOnce: false };
const own =
  (number: number, retries: OwnRetries): Write =>
  out =>
    writeCommand(out, { kind: 'set-own-retries', consumer: consumerId(1), number, retries });

it.each([false, true])('keeps the values of a job in a chunk that grows and is packed (restored: %s)', isRestored => {
  const driver = new ShardDriver();
  const run = (...writes: Write[]): string[] => {
    const bodies = driver.bodies(driver.run(ALICE, ...writes));
    checkInvariants(driver.machine);
    if (isRestored) driver.restore();
    return bodies;
  };
  run(declare(QUEUE, { deliveryLimit: 9, deadLetter }), enqueue('other'), enqueue('job'), consume(1));
  run(own(2, { attempts: 3, retryAfterMs: 10_000, retryMultiplier: 3 }), own(99, { attempts: 1 }));
  run(settle(Settlement.failed, 1, 2, 2));
  const last = CHUNK_REFERENCES + 2;
  run(...Array.from({ length: CHUNK_REFERENCES }, () => enqueue('other')));
  while (driver.machine.queueCounts(QUEUE)!.ready > 0) driver.lead(writeContinue);
  run(settle(Settlement.settle, 1, 1, last));
  const after = (waitMs: number): string[] => {
    driver.waitedMs += waitMs;
    return driver.bodies(driver.lead(writeContinue));
  };
  expect([after(9_000), after(1_000)]).toEqual([[], ['job']]);
  run(settle(Settlement.failed, 1, last + 1, last + 1));
  expect([after(29_000), after(1_000)]).toEqual([[], ['job']]);
  run(settle(Settlement.failed, 1, last + 2, last + 2));
  expect(driver.machine.queueEndings(QUEUE)).toMatchObject({ deliveryLimit: 1 });
});

it('opens the circuit for jobs with a single attempt, and excuses none of them', () => {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, { deliveryLimit: 9, circuitBreaker: 2, deadLetter }), consume(1, { prefetch: 1 }));
  driver.run(ALICE, ...['a', 'b', 'c', 'd'].map(body => enqueue(body)));
  const fail = (number: number): number =>
    driver.bodies(driver.run(ALICE, own(number, { attempts: 1 }), settle(Settlement.failed, 1, number, number))).length;
  // The third job is a probe, and the next probe must wait.
  expect([fail(1), fail(2), fail(3)]).toEqual([1, 1, 0]);
  expect(driver.machine.queueEndings(QUEUE)).toMatchObject({ deliveryLimit: 3 });
});

it('marks no probe as free in a queue with a single attempt', () => {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, { deliveryLimit: 0, circuitBreaker: 2, deadLetter }), consume(1, { prefetch: 1 }));
  driver.run(ALICE, ...['a', 'b', 'c'].map(body => enqueue(body)));
  driver.run(ALICE, settle(Settlement.failed, 1, 1, 1));
  const effects = driver.run(ALICE, settle(Settlement.failed, 1, 2, 2));
  expect([driver.bodies(effects), effects.deliveries.deliveryCounts.map(isProbeIn)]).toEqual([['c'], [false]]);
});

const keeping =
  (how: Settlement): Write =>
  out =>
    writeSettle(out, how, consumerId(1), [1, 1], { pauseMs: 0, keepsJob: true });
const crash: Write = out => writeCommand(out, { kind: 'close', consumer: consumerId(1) });

it.each([
  ['a failure of its last own attempt', [own(1, { attempts: 1 })], settle(Settlement.failed, 1, 1, 1), undefined],
  ['a crash in its last own attempt', [own(1, { attempts: 1 })], crash, undefined],
  ['a failure that must keep it', [], keeping(Settlement.failed), 0],
  ['a rejection that must keep it', [], keeping(Settlement.discard), undefined],
])(
  'puts a job on hold after %s, if its queue has just lost its dead-letter exchange',
  (_, before, end, deliveryLimit) => {
    const driver = new ShardDriver();
    driver.run(ALICE, declare(QUEUE, { deliveryLimit, deadLetter }), enqueue('job'), consume(1));
    driver.run(ALICE, ...before, declare(QUEUE, { deliveryLimit, revision: 1 }), end);
    checkInvariants(driver.machine);
    driver.restore();
    expect([...driver.machine.browser.jobsOnHold()]).toEqual([{ queue: QUEUE, jobs: 1, groups: 0 }]);
    const retry: Write = out =>
      writeCommand(out, { kind: 'retry-now', queue: QUEUE, retries: [{ position: 0, failures: 1 }] });
    expect(driver.bodies(driver.run(ALICE, consume(2), retry))).toEqual(['job']);
  },
);
