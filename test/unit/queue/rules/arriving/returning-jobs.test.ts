import { describe, expect, it } from 'vitest';
import { digestOf } from '../../../../../src/lib/digest.ts';
import { consumerId } from '../../../../../src/lib/ids.ts';
import { VERSIONS } from '../../../../../src/lib/versions.ts';
import { LASTING, type MessageFields, STEP_ID, TRACKED_ID } from '../../../../../src/message/message-block.ts';
import { writeCommand } from '../../../../../src/queue/commands/command-table.ts';
import { writeEnqueue, writeSettle } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import { checkInvariants } from '../../../../harness/queue/invariants.ts';
import {
  ALICE,
  consume,
  declare,
  message,
  newMachine,
  QUEUE,
  ShardDriver,
  type Write,
} from '../../../../harness/queue/shard-driver.ts';
import { statusOfId } from '../../../../harness/queue/shard-views.ts';

const JOB = digestOf('pay');
const TRACKED = { header: TRACKED_ID, digest: JOB };
const REDRIVEN = { again: { deliveryCount: 0 } };

const send =
  (more: Partial<MessageFields> = {}): Write =>
  out =>
    writeEnqueue(out, [QUEUE], { ...message('pay'), ids: [TRACKED], ...more });
const cancel: Write = out =>
  writeCommand(out, { kind: 'cancel-job', queue: QUEUE, id: JOB, number: 1, isRevoked: false, freesId: false });

describe.each([VERSIONS.v1_1_0, VERSIONS.v2_0_0])('a job that returns to its queue, at version %i', version => {
  const isUpgraded = version === VERSIONS.v2_0_0;

  /** The machine after these commands. It is restored from a checkpoint after each one. */
  function machineAfter(...writes: readonly Write[]) {
    const driver = new ShardDriver();
    driver.machine = newMachine(undefined, version);
    for (const write of [declare(QUEUE, { track: { ms: 3_600_000, idsMax: 1_000 } }), ...writes]) {
      driver.run(ALICE, write);
      checkInvariants(driver.machine);
      driver.restore();
    }
    return driver.machine;
  }

  it('stays cancelled after the upgrade if it is a repeated step of a workflow', () => {
    const step = send({ ids: [TRACKED, { header: STEP_ID, digest: digestOf('the step') }] });
    expect(statusOfId(machineAfter(step, cancel, step), QUEUE, JOB)?.state).toBe(isUpgraded ? 'cancelled' : 'waiting');
  });

  it('is left out after the upgrade if its replay waits', () => {
    const machine = machineAfter(send({ ...REDRIVEN, isReplayed: true }), send(REDRIVEN));
    expect(machine.queueCounts(QUEUE)?.ready).toBe(isUpgraded ? 1 : 2);
  });

  it('leaves the time of its restore after the upgrade', () => {
    const machine = machineAfter(
      send({ ...REDRIVEN, producerSequence: { publisher: [1, LASTING], number: 1, settledTo: 0 } }),
    );
    expect(machine.restoredAtMs(QUEUE)).toEqual(isUpgraded ? expect.any(Number) : undefined);
  });

  it("keeps its worker's reason after the upgrade if it was cancelled while it ran", () => {
    const attempt = { worker: 'pay-2', reason: 'stopped after 10 mails' };
    const fail: Write = out => writeSettle(out, Settlement.failed, consumerId(1), [1, 1], { pauseMs: 0, attempt });
    expect(statusOfId(machineAfter(send(), consume(1), cancel, fail), QUEUE, JOB)).toMatchObject({
      state: 'cancelled',
      reason: isUpgraded ? attempt.reason : undefined,
    });
  });
});
