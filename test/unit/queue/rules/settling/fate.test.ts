import { expect, it } from 'vitest';
import { digestOf } from '../../../../../src/lib/digest.ts';
import { consumerId } from '../../../../../src/lib/ids.ts';
import { VERSIONS } from '../../../../../src/lib/versions.ts';
import { TRACKED_ID } from '../../../../../src/message/message-block.ts';
import { writeCommand } from '../../../../../src/queue/commands/command-table.ts';
import { writeEnqueue, writeSettle } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import {
  ALICE,
  consume,
  declare,
  enqueue,
  message,
  newMachine,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../../../../harness/queue/shard-driver.ts';
import { statusOfId } from '../../../../harness/queue/shard-views.ts';

/** The recorded logs of releases do not reach these checks of the version. */

const ID = digestOf('job');
const job: Write = out => writeEnqueue(out, [QUEUE], { ...message('job'), ids: [{ header: TRACKED_ID, digest: ID }] });

function driverOf(version: number): ShardDriver {
  const driver = new ShardDriver();
  driver.machine = newMachine(undefined, version);
  return driver;
}

function trackingDriverOf(version: number): ShardDriver {
  const driver = driverOf(version);
  driver.run(ALICE, declare(QUEUE, { track: { ms: 3_600_000, idsMax: 10 } }), job, consume(1));
  return driver;
}

it.each([
  ['the task was revoked', VERSIONS.v73, 'rejected'],
  ['the task was revoked', VERSIONS.v74, 'cancelled'],
  ['the result is dropped: it is too large', VERSIONS.v74, 'rejected'],
  ['the result is dropped: it is too large', VERSIONS.v75, 'done'],
  ['the job may be incomplete: it was late', VERSIONS.v76, 'rejected'],
  ['the job may be incomplete: it was late', VERSIONS.v1_1_0, 'done'],
  ['the bank is down', VERSIONS.v2_0_0, 'rejected'],
])("ends a job that is acknowledged with '%s' in version %i as %s", (reason, version, state) => {
  const driver = trackingDriverOf(version);
  const terms = { pauseMs: 0, attempt: { worker: 'w', reason } };
  driver.run(ALICE, out => writeSettle(out, Settlement.settle, consumerId(1), [1, 1], terms));
  expect(statusOfId(driver.machine, QUEUE, ID)?.state).toBe(state);
});

it.each([
  [VERSIONS.v73, 'done'],
  [VERSIONS.v74, 'cancelled'],
])('ends a cancelled job with a neutral acknowledgement in version %i as %s', (version, state) => {
  const driver = trackingDriverOf(version);
  driver.run(ALICE, out => writeCommand(out, { kind: 'message-status', queue: QUEUE, id: ID, isCancelled: true }));
  driver.run(ALICE, settle(Settlement.neutral, 1, 1, 1));
  expect(statusOfId(driver.machine, QUEUE, ID)?.state).toBe(state);
});

it.each([
  [VERSIONS.v76, []],
  [VERSIONS.v1_1_0, ['poison']],
])('in version %i, the rate lets a suspect that returns unseen be followed at once by %j', (version, bodies) => {
  const driver = driverOf(version);
  driver.run(ALICE, declare(QUEUE, { deliveryLimit: 5, rate: { perSecond: 1, burst: 1 } }), enqueue('poison'));
  for (const consumer of [1, 2, 3]) {
    driver.waitedMs += 5_000;
    expect(driver.bodies(driver.run(ALICE, consume(consumer)))).toEqual(['poison']);
    if (consumer < 3) driver.run(ALICE, out => writeCommand(out, { kind: 'close', consumer: consumerId(consumer) }));
  }
  expect(driver.bodies(driver.run(ALICE, settle(Settlement.unseen, 3, 1, 1)))).toEqual(bodies);
});
