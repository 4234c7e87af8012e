import { expect, it } from 'vitest';
import { digestOf } from '../../../../../src/lib/digest.ts';
import { VERSIONS } from '../../../../../src/lib/versions.ts';
import { type JobFields, type ProducerSequence, TRACKED_ID } from '../../../../../src/message/message-block.ts';
import { SHOVEL_TAG } from '../../../../../src/message/shovel-tags.ts';
import { writeCommand } from '../../../../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import { ShardMachine } from '../../../../../src/queue/shard-machine.ts';
import { ShardState } from '../../../../../src/queue/state/shard-state.ts';
import { checkInvariants } from '../../../../harness/queue/invariants.ts';
import {
  ALICE,
  consume,
  declare,
  message,
  outcomes,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../../../../harness/queue/shard-driver.ts';

const DAY = { ms: 86_400_000, idsMax: 1_000 };
const JOB = { queue: QUEUE, id: digestOf('pay') };
const RUN = { origin: { isScheduled: true, isFixedRun: true } };
const SEQUENCE: ProducerSequence = { publisher: [7, 7], number: 1, settledTo: 0 };

const send =
  (fields: JobFields, producerSequence?: ProducerSequence): Write =>
  out => {
    const ids = ['message-id', TRACKED_ID].map(header => ({ header, digest: JOB.id }));
    writeEnqueue(out, [QUEUE], { ...message('pay'), ids, ...fields, producerSequence });
  };

/** A job queue with one job. Its machine is restored from a checkpoint after each step. */
function jobQueue(version: number = VERSIONS.v75) {
  const driver = new ShardDriver();
  driver.machine = new ShardMachine(new ShardState(version));
  const run = (...writes: Write[]) => {
    const [outcome] = outcomes(driver.run(ALICE, ...writes));
    checkInvariants(driver.machine);
    driver.restore();
    return outcome;
  };
  run(declare(QUEUE, { track: DAY, deduplication: { header: 'message-id', window: DAY } }), send({}));
  return { driver, run, stored: () => driver.machine.queueTraffic(QUEUE)!.published };
}

it.each([
  ['the next run', RUN, '', Settlement.settle],
  ['a dead letter', { origin: { isDeadLetter: true } }, '', Settlement.discard],
  ['a moved job', { origin: { isShovelled: true } }, SHOVEL_TAG, Settlement.settle],
] as const)('stores %s only when all nodes are upgraded', (_, fields, tag, how) => {
  const counts = [VERSIONS.v74, VERSIONS.v75].map(version => {
    const { run, stored } = jobQueue(version);
    run(consume(1, { tag }));
    expect(run(settle(how, 1, 1, 1), send(fields))).toBeUndefined();
    return stored();
  });
  expect(counts).toEqual([1, 2]);
});

it('tells a client of its duplicate again if the answer was lost', () => {
  const { driver, run } = jobQueue();
  driver.waitedMs += 4 * DAY.ms;
  for (let i = 0; i < 2; i++)
    expect(run(send({ origin: { isUnique: true } }, SEQUENCE))).toEqual({ kind: 'duplicate', isLate: true });
});

it('does not store a skipped run that another node repeats', () => {
  const { run, stored } = jobQueue();
  expect(run(send(RUN, SEQUENCE), consume(1))).toMatchObject({ kind: 'duplicate' });
  run(settle(Settlement.settle, 1, 1, 1), send(RUN, SEQUENCE));
  expect(stored()).toBe(1);
});

it('names the cancelled delivery of a job that runs again', () => {
  const { run } = jobQueue();
  run(consume(5));
  run(out => writeCommand(out, { kind: 'cancel-job', ...JOB, number: 1, isRevoked: false, freesId: true }), send({}));
  expect(run(out => writeCommand(out, { kind: 'message-status', ...JOB, isCancelled: false }))).toMatchObject({
    status: { state: 'running', isCancelled: false, cancelledDeliveries: [expect.stringMatching(/\.5\/1$/)] },
  });
});

it('wakes the watch of a cancelled handler although a job with its id waits both before and after', () => {
  const { driver, run } = jobQueue();
  run(consume(5, { prefetch: 1 }));
  driver.waitedMs += 2 * DAY.ms;
  run(send({}));
  const mark = () => driver.machine.browser.statusMark(QUEUE, JOB.id);
  const before = mark();
  run(out => writeCommand(out, { kind: 'cancel-job', ...JOB, number: 1, isRevoked: false, freesId: true }), send({}));
  expect([before, mark()].map(text => text.split(',')[0])).toEqual(['waiting', 'waiting']);
  expect(mark()).not.toBe(before);
});

const KEYED = { origin: { isUnique: true }, isKeyed: true };

it('drops a keyed job exactly while its twin waits or runs, whatever the window knows', () => {
  const { run, stored } = jobQueue(VERSIONS.v1_1_0);
  const dropped = { kind: 'duplicate', isLate: false };
  expect(run(send(KEYED))).toEqual(dropped);
  run(consume(1));
  expect(run(send(KEYED))).toEqual(dropped);
  expect(run(settle(Settlement.settle, 1, 1, 1), send(KEYED))).toBeUndefined();
  expect(stored()).toBe(2);
});

it.each([
  [VERSIONS.v76, 2],
  [VERSIONS.v1_1_0, 1],
])('has, in version %i, %i ids in its window after a keyed job', (version, ids) => {
  const { driver, run } = jobQueue(version);
  const other = ['message-id', TRACKED_ID].map(header => ({ header, digest: digestOf('page') }));
  run(out => writeEnqueue(out, [QUEUE], { ...message('page'), ids: other, ...KEYED }));
  run(out => writeEnqueue(out, [QUEUE], { ...message('page'), ids: other }));
  expect(driver.machine.queueTraffic(QUEUE)!.published).toBe(4 - ids);
});
