import { describe, expect, it } from 'vitest';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import type { MessageFields } from '../../../../src/message/message-block.ts';
import { writeContinue } from '../../../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../src/queue/commands/commands.ts';
import { CHUNK_REFERENCES } from '../../../../src/queue/commands/limits.ts';
import type { QueueConfig } from '../../../../src/queue/commands/queue-config.ts';
import {
  ALICE,
  consume,
  declare,
  message,
  newMachine,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../../../harness/queue/shard-driver.ts';

const HOUR = 3_600_000;
const ACME = { messageGroups: [{ header: 'customer', number: 1 }] };

const send =
  (more: Partial<MessageFields> = {}): Write =>
  out =>
    writeEnqueue(out, [QUEUE], { ...message('job'), ...more });

function driverWith(config: Partial<QueueConfig>, ...writes: Write[]): ShardDriver {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, config), ...writes);
  return driver;
}

function wait(driver: ShardDriver, hours: number): void {
  driver.waitedMs += hours * HOUR;
  driver.lead(writeContinue);
}

/** Returns the hour since which the oldest message has been due, as a replica knows it after a restart. */
function dueHour(driver: ShardDriver): number | undefined {
  driver.restore();
  const sinceMs = driver.machine.browser.waitingSinceMs(QUEUE);
  return sinceMs === undefined ? undefined : Math.round(sinceMs / HOUR);
}

describe.each([{}, { maxPriority: 3 }, { groupHeader: 'customer' }, { groupHeader: 'customer', fairTurns: true }])(
  'the oldest job, with %o,',
  config => {
    it.each([true, false])('waits from its due time, also while it runs; deferred: %s', isDeferred => {
      const driver = driverWith(config, send({ ...ACME, notBeforeMs: 72 * HOUR, isDeferred }));
      expect(dueHour(driver)).toBeUndefined();
      wait(driver, 75);
      expect(dueHour(driver)).toBe(72);
      driver.run(ALICE, consume(1));
      expect(dueHour(driver)).toBe(72);
      driver.run(ALICE, settle(Settlement.settle, 1, 1, 1));
      expect(dueHour(driver)).toBeUndefined();
    });

    it('is not hidden by an earlier job that became due later', () => {
      const driver = driverWith(config, send({ notBeforeMs: 9 * HOUR }), send({ notBeforeMs: 5 * HOUR }));
      wait(driver, 7);
      driver.run(ALICE, send());
      wait(driver, 3);
      expect(dueHour(driver)).toBe(5);
    });

    it('may be one without a delay in a later chunk', () => {
      const driver = driverWith(
        config,
        ...Array.from({ length: CHUNK_REFERENCES }, () => send({ notBeforeMs: 9 * HOUR })),
      );
      wait(driver, 2);
      driver.run(ALICE, send());
      wait(driver, 8);
      expect(dueHour(driver)).toBe(2);
    });
  },
);

it('a retry waits from the end of its delay, and the next job of its group from its arrival', () => {
  const driver = driverWith({ groupHeader: 'customer', retries: { minMs: 4 * HOUR } }, send(ACME), consume(1));
  driver.run(ALICE, settle(Settlement.failed, 1, 1, 1));
  wait(driver, 4);
  expect(dueHour(driver)).toBe(4);
  driver.run(ALICE, settle(Settlement.failed, 1, 2, 2));
  wait(driver, 1);
  driver.run(ALICE, send(ACME));
  wait(driver, 1);
  expect(dueHour(driver)).toBe(5);
});

it('a shard records no due time before the upgrade is finished, because release 1.1.0 could not read it', () => {
  const driver = new ShardDriver();
  driver.machine = newMachine(undefined, VERSIONS.v1_1_0);
  driver.run(ALICE, declare(QUEUE), send({ notBeforeMs: 5 * HOUR }));
  wait(driver, 6);
  expect(dueHour(driver)).toBe(0);
});
