import { expect, it } from 'vitest';
import type { ByteWriter } from '../../../../../src/lib/bytes.ts';
import { CONTINUED } from '../../../../../src/message/job-stage.ts';
import type { JobFields } from '../../../../../src/message/message-block.ts';
import { writeCommand } from '../../../../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import { expectToReach } from '../../../../harness/expect-to-reach.ts';
import { checkInvariants } from '../../../../harness/queue/invariants.ts';
import {
  ALICE,
  consume,
  declare,
  enqueue,
  message,
  outcomes,
  QUEUE,
  ShardDriver,
  settle,
} from '../../../../harness/queue/shard-driver.ts';

const retryNow =
  (failures: number, ...positions: number[]) =>
  (out: ByteWriter) =>
    writeCommand(out, {
      kind: 'retry-now',
      queue: QUEUE,
      retries: positions.map(position => ({ position, failures })),
    });

function withTwoRetries(): ShardDriver {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, { retries: { minMs: 60_000 } }), enqueue('a'), enqueue('b'), consume(1));
  driver.run(ALICE, settle(Settlement.failed, 1, 1, 2));
  driver.restore();
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ resting: 2, retrying: 2 });
  return driver;
}

it('delivers the named retry at once, and leaves its next delay to a repeated command', () => {
  expectToReach('shard.retry-runs-now');
  const driver = withTwoRetries();
  const first = driver.run(ALICE, retryNow(1, 1, 1, 7));
  expect([outcomes(first), driver.bodies(first)]).toEqual([[{ kind: 'retried', messages: 1 }], ['b']]);
  driver.run(ALICE, settle(Settlement.failed, 1, 3, 3));
  const second = driver.run(ALICE, retryNow(1, 1));
  expect([outcomes(second), driver.bodies(second)]).toEqual([[{ kind: 'retried', messages: 0 }], []]);
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ resting: 2, retrying: 2 });
  checkInvariants(driver.machine);
});

it('makes retries of a paused queue ready, and delivers none', () => {
  const driver = withTwoRetries();
  driver.run(ALICE, out => writeCommand(out, { kind: 'pause', queue: QUEUE, isPaused: true }));
  expect(driver.bodies(driver.run(ALICE, retryNow(1, 0, 1)))).toEqual([]);
  driver.restore();
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 2, resting: 0, retrying: 0 });
});

const deferred = (body: string, fields?: JobFields) => (out: ByteWriter) =>
  writeEnqueue(out, [QUEUE], { ...message(body), notBeforeMs: 3_600_000, isDeferred: true, ...fields });

it('delivers a retry that a worker has published, but no job for later', () => {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE), deferred('rent'), deferred('retry', { isDelayedRetry: true }), consume(1));
  driver.restore();
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ resting: 2, retrying: 1 });
  const effects = driver.run(ALICE, retryNow(0, 0, 1));
  expect([outcomes(effects), driver.bodies(effects)]).toEqual([[{ kind: 'retried', messages: 1 }], ['retry']]);
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ resting: 1, retrying: 0 });
  checkInvariants(driver.machine);
});

it('pushes no job out of a full queue with drop-head', () => {
  const driver = new ShardDriver();
  const retries = ['r', 's', 't'].map(body => deferred(body, { isDelayedRetry: true }));
  driver.run(ALICE, declare(QUEUE, { length: { maxMessages: 2, overflow: 'drop-head' } }), ...retries);
  driver.run(ALICE, enqueue('a'), enqueue('b'));
  expect(outcomes(driver.run(ALICE, retryNow(0, 0, 1, 2)))).toEqual([{ kind: 'retried', messages: 3 }]);
  driver.restore();
  checkInvariants(driver.machine);
  expect(driver.bodies(driver.run(ALICE, consume(1)))).toEqual(['a', 'b', 'r', 's', 't']);
});

it('still knows a published retry when the circuit has closed after an outage', () => {
  const driver = new ShardDriver();
  const retry = deferred('retry', { stage: { ...CONTINUED, retry: 1 }, isDelayedRetry: true });
  driver.run(ALICE, declare(QUEUE, { circuitBreaker: 2 }), retry, ...Array.from('abc', body => enqueue(body)));
  driver.run(ALICE, consume(1, { prefetch: 1 }));
  for (const delivery of [1, 2]) driver.run(ALICE, settle(Settlement.failed, 1, delivery, delivery));
  expect(driver.machine.queueCounts(QUEUE)!.circuitOpenSinceMs).toBeDefined();
  for (let delivery = 3; delivery <= 5; delivery++) {
    driver.waitedMs += 120_000;
    driver.lead();
    driver.run(ALICE, settle(Settlement.settle, 1, delivery, delivery));
  }
  driver.restore();
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ circuitOpenSinceMs: undefined, resting: 1, retrying: 1 });
  expect(driver.bodies(driver.run(ALICE, retryNow(0, 0)))).toEqual(['retry']);
});
