import { expect, it } from 'vitest';
import type { MessageFields } from '../../../../../src/message/message-block.ts';
import { writeCommand } from '../../../../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import type { QueueConfig } from '../../../../../src/queue/commands/queue-config.ts';
import { ON_HOLD_MS } from '../../../../../src/queue/commands/shard-time.ts';
import { expectToReach } from '../../../../harness/expect-to-reach.ts';
import { checkInvariants } from '../../../../harness/queue/invariants.ts';
import {
  ALICE,
  consume,
  declare,
  get,
  message,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../../../../harness/queue/shard-driver.ts';

/** The first letter of the body names the group; a digit stands for none. */
const job =
  (body: string, more: Partial<MessageFields> = {}): Write =>
  out => {
    const messageGroups = /^\d/.test(body) ? undefined : [{ header: 'customer', number: body.charCodeAt(0) }];
    writeEnqueue(out, [QUEUE], { ...message(body), messageGroups, ...more });
  };
const retry =
  (position: number, failures: number): Write =>
  out =>
    writeCommand(out, { kind: 'retry-now', queue: QUEUE, retries: [{ position, failures }] });

function holding(config: Partial<QueueConfig> = {}) {
  const driver = new ShardDriver();
  const deadLetter = { exchange: 'dead', atMostOnce: false };
  driver.run(
    ALICE,
    declare(QUEUE, { groupHeader: 'customer', holdsFailed: true, deliveryLimit: 1, deadLetter, ...config }),
  );
  /** Returns the delivered bodies. The next step begins with a checkpoint. */
  const run = (...writes: Write[]): string[] => {
    const bodies = driver.bodies(driver.run(ALICE, ...writes));
    checkInvariants(driver.machine);
    driver.restore();
    return bodies;
  };
  return { run, driver, counts: () => driver.machine.queueCounts(QUEUE) };
}

it('keeps the order of a group through a failure, and gives a retried job all its attempts', () => {
  expectToReach('shard.job-on-hold');
  const { run, driver, counts } = holding();
  expect(run(job('a1'), job('a2'), consume(1))).toEqual(['a1']);
  for (const first of [1, 4]) {
    expect(run(settle(Settlement.failed, 1, first, first))).toEqual(['a1']);
    expect(run(settle(Settlement.failed, 1, first + 1, first + 1), job('b'))).toEqual(['b']);
    run(settle(Settlement.settle, 1, first + 2, first + 2));
    expect(counts()).toMatchObject({
      ready: 1,
      resting: 1,
      onHold: 1,
      retrying: 0,
      deadLetters: 0,
      restsUntilMs: undefined,
    });
    expect([...driver.machine.browser.jobsOnHold()]).toEqual([{ queue: QUEUE, jobs: 1, groups: 1 }]);
    // An operator has chosen the job while it still waited for a retry.
    expect(run(retry(0, 1))).toEqual([]);
    expect(run(retry(0, 2))).toEqual(['a1']);
  }
  expect(run(settle(Settlement.settle, 1, 7, 7))).toEqual(['a2']);
});

it('holds a barrier back, but not the other jobs of a parallel group', () => {
  const { run } = holding({ groupConcurrency: 2 });
  expect(run(job('a1'), job('a2'), job('a3'), job('all', { isBarrier: true }), consume(1))).toEqual(['a1', 'a2']);
  expect(run(settle(Settlement.discard, 1, 1, 1))).toEqual(['a3']);
  expect(run(settle(Settlement.settle, 1, 2, 3))).toEqual([]);
  expect(run(retry(0, 1))).toEqual(['a1']);
  expect(run(settle(Settlement.settle, 1, 4, 4))).toEqual(['all']);
});

it('dead-letters a job without a group', () => {
  const { run, counts } = holding();
  run(job('1'), consume(1));
  run(settle(Settlement.discard, 1, 1, 1));
  expect(counts()).toMatchObject({ onHold: 0, deadLetters: 1 });
});

it('keeps a job on hold that an operator takes and returns, and dead-letters one that the operator rejects', () => {
  const { run, counts } = holding();
  run(job('a1'), job('a2'), consume(1));
  run(settle(Settlement.discard, 1, 1, 1));
  run(get(2, QUEUE, false, 0));
  expect(counts()).toMatchObject({ unacked: 1, onHold: 0 });
  expect(run(settle(Settlement.spared, 2, 1, 1))).toEqual([]);
  expect(counts()).toMatchObject({ onHold: 1 });
  run(get(2, QUEUE, false, 0));
  expect(run(settle(Settlement.discard, 2, 2, 2))).toEqual(['a2']);
  expect(counts()).toMatchObject({ onHold: 0, deadLetters: 1 });
});

it('puts a job of a backup on hold, and forgets it in a purge', () => {
  const { run, counts } = holding();
  const restored = { notBeforeMs: ON_HOLD_MS, again: { deliveryCount: 0, isAboveLimit: true } };
  expect(run(job('a1', restored), job('b1', restored), job('a2'), consume(1))).toEqual([]);
  expect(run(retry(0, 0))).toEqual(['a1']);
  run(out => writeCommand(out, { kind: 'purge', queue: QUEUE }));
  expect(counts()).toMatchObject({ resting: 0, onHold: 0 });
  expect(run(job('b2'))).toEqual(['b2']);
});
