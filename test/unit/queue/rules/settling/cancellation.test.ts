import { expect, it } from 'vitest';
import { retryStageOf } from '../../../../../src/broker/session/publishing/job-fields.ts';
import { publishIdsOf } from '../../../../../src/broker/session/publishing/publish-ids.ts';
import { digestOf } from '../../../../../src/lib/digest.ts';
import { REVOKED } from '../../../../../src/message/job-id.ts';
import { type JobStage, RESTARTED } from '../../../../../src/message/job-stage.ts';
import { TRACKED_ID } from '../../../../../src/message/message-block.ts';
import { encodeProperties } from '../../../../../src/message/properties.ts';
import { writeCommand, writeContinue } from '../../../../../src/queue/commands/command-table.ts';
import { writeEnqueue, writeSettle } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import type { QueueConfig } from '../../../../../src/queue/commands/queue-config.ts';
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
import { statusOfId } from '../../../../harness/queue/shard-views.ts';

const HOUR = { ms: 3_600_000, idsMax: 1_000 };
const WORKER = 1;
const JOB = { queue: QUEUE, id: digestOf('pay') };
const DEDUPLICATED = { deduplication: { header: 'message-id', window: HOUR } };

/** A queue whose machine is restored from a checkpoint after each step. */
function queueWith(config: Partial<QueueConfig> = {}) {
  const driver = new ShardDriver();
  const run = (...writes: Write[]) => {
    driver.waitedMs += 10;
    const [outcome] = outcomes(driver.run(ALICE, ...writes));
    checkInvariants(driver.machine);
    driver.restore();
    return outcome;
  };
  run(declare(QUEUE, { track: HOUR, ...config }));
  return {
    driver,
    run,
    state: () => statusOfId(driver.machine, QUEUE, JOB.id)!.state,
    counts: () => driver.machine.queueCounts(QUEUE)!,
  };
}

function send(messageId: string, stage?: JobStage, notBeforeMs?: number): Write {
  const properties = encodeProperties({ messageId });
  const ids = publishIdsOf({ headers: () => undefined }, properties, ['message-id', TRACKED_ID]);
  return out =>
    writeEnqueue(out, [QUEUE], {
      ...message(messageId),
      ids,
      stage: stage ?? retryStageOf(properties),
      notBeforeMs,
      isDeferred: notBeforeMs !== undefined,
      isMoved: stage === RESTARTED,
    });
}

const cancel =
  (number: number, isRevoked = false, freesId = false): Write =>
  out =>
    writeCommand(out, { kind: 'cancel-job', ...JOB, number, isRevoked, freesId });
const isLifted =
  (number: number, ageMs = 1_000): Write =>
  out =>
    writeCommand(out, { kind: 'is-lifted', ...JOB, number, ageMs, isRetry: true });
const acknowledge =
  (delivery: number, reason = 'retried after OSError'): Write =>
  out =>
    writeSettle(out, Settlement.settle, WORKER as never, [delivery, delivery], {
      pauseMs: 0,
      attempt: { worker: 'pay-2', reason },
    });

it.each([undefined, 2 ** 46])(
  'cancels the retry of a cancelled attempt when the node has checked the mark (due at %s)',
  dueMs => {
    const { run, state, counts } = queueWith({ ...DEDUPLICATED, groupHeader: 'customer' });
    run(send('pay'), consume(WORKER), cancel(7));
    expect(run(send('pay#retry-1', undefined, dueMs))).toMatchObject({ kind: 'cancelled', number: 7 });
    expect(run(send('pay#retry-1', { kind: 'holds', retry: 1, cancellation: 0 }, dueMs))).toBeUndefined();
    run(acknowledge(1));
    expect([state(), counts().ready, counts().unacked]).toEqual(['cancelled', 0, 0]);
  },
);

it('stores a retry whose cancellation another queue has lifted, unless the job was cancelled once more', () => {
  const { run, state } = queueWith();
  run(cancel(7), cancel(8));
  expect(run(send('pay#retry-1', { kind: 'lifted', retry: 1, cancellation: 7 }))).toMatchObject({
    kind: 'cancelled',
    number: 8,
  });
  run(send('pay#retry-1', { kind: 'lifted', retry: 1, cancellation: 8 }));
  expect(state()).toBe('waiting');
});

it('lets a submission lift all earlier cancellations, and no later one', () => {
  const { run, state } = queueWith();
  run(send('pay'), cancel(7), cancel(8), send('pay'), cancel(8));
  expect(state()).toBe('waiting');
  run(cancel(9));
  expect([6, 7, 8, 9].filter(number => run(isLifted(number)))).toEqual([7, 8]);
});

it('lifts a cancellation of which it has no mark if an attempt has begun since', () => {
  const { driver, run } = queueWith();
  run(send('pay'), consume(WORKER));
  driver.waitedMs += 5_000;
  expect([1_000, 10_000].filter(ageMs => run(isLifted(7, ageMs)))).toEqual([10_000]);
});

it('frees the id of a cancelled job for as long as it remembers the id', () => {
  const { driver, run, state } = queueWith({ ...DEDUPLICATED, track: { ...HOUR, ms: 60_000 } });
  run(send('pay'), cancel(7, false, true));
  driver.waitedMs += 120_000;
  driver.lead(writeContinue);
  run(send('pay'));
  expect(state()).toBe('waiting');
});

it('keeps a job that is rescheduled during an attempt, and drops the retry of that attempt', () => {
  const { run, state, counts } = queueWith();
  run(send('pay'), consume(WORKER), cancel(7), send('pay', undefined, 2 ** 46));
  run(send('pay#retry-1'), acknowledge(1));
  expect([state(), counts().unacked]).toEqual(['delayed', 0]);
});

it('frees the id of a cancelled job once, and only on request, unless the job has run', () => {
  const { run, state, counts } = queueWith(DEDUPLICATED);
  run(send('pay'), cancel(7), send('pay'));
  expect(state()).toBe('cancelled');
  run(cancel(8, false, true), send('pay'), send('pay'));
  expect(counts().ready).toBe(1);
  run(consume(WORKER), cancel(9, false, true), settle(Settlement.settle, WORKER, 1, 1), send('pay'));
  expect(state()).toBe('done');
});

it('cancels the submission of a revoked job, also after a restore, but not its replay', () => {
  const old = queueWith();
  old.run(cancel(7, true), cancel(8));
  const { marks } = old.driver.machine.browser.knownCancellations(QUEUE, 0);
  const { run, state } = queueWith();
  run(out => writeCommand(out, { kind: 'remember-marks', queue: QUEUE, marks }), send('pay'));
  expect(state()).toBe('cancelled');
  run(send('pay', RESTARTED));
  expect(state()).toBe('waiting');
});

it.each([
  { how: Settlement.discard, isCancelledToo: false, deadLetters: 1 },
  { how: Settlement.failed, isCancelledToo: false, deadLetters: 0 },
  { how: Settlement.discard, isCancelledToo: true, deadLetters: 0 },
])('dead-letters a running job that is given up after `revoke-job`: %j', ({ how, isCancelledToo, deadLetters }) => {
  const { driver, run, state, counts } = queueWith({
    deadLetter: { exchange: '', routingKey: 'failed', atMostOnce: false },
  });
  run(send('pay'), consume(WORKER), out => writeCommand(out, { kind: 'revoke-job', ...JOB, number: 7 }));
  if (isCancelledToo) run(cancel(8));
  run(settle(how, WORKER, 1, 1));
  expect([state(), counts().deadLetters]).toEqual(['cancelled', deadLetters]);
  run(send('pay'));
  expect(state()).toBe('cancelled');
  expect(driver.machine.browser.knownCancellations(QUEUE, 0).marks[0]).toMatchObject({ how: 'revoked' });
});

it('keeps a mark for the time of x-track, although all states are older', () => {
  const { driver, run } = queueWith();
  const after = (ms: number) => {
    driver.waitedMs += ms;
    driver.lead(writeContinue);
    return run(send('pay#retry-1'), cancel(7))?.kind;
  };
  run(send('other'), consume(WORKER));
  run(settle(Settlement.settle, WORKER, 1, 1));
  driver.waitedMs += HOUR.ms / 2;
  run(cancel(7));
  expect([after(HOUR.ms - 1_000), after(2_000)]).toEqual(['cancelled', 'status']);
});

it('calls a job cancelled that its worker has skipped', () => {
  const { run, state } = queueWith();
  run(send('pay'), consume(WORKER));
  run(acknowledge(1, REVOKED));
  expect(state()).toBe('cancelled');
  run(send('pay'), cancel(7), settle(Settlement.neutral, WORKER, 2, 2));
  expect(state()).toBe('cancelled');
});

it('stores a retry once in each life of its job, although it has the same id', () => {
  const { run, counts } = queueWith(DEDUPLICATED);
  run(consume(WORKER));
  for (const [first, stage] of [
    [1, undefined],
    [3, RESTARTED],
  ] as const) {
    run(send('pay', stage));
    run(send('pay#retry-1'), send('pay#retry-1'), acknowledge(first));
    run(send('pay#retry-1'));
    expect(counts().unacked).toBe(1);
    run(settle(Settlement.discard, WORKER, first + 1, first + 1));
  }
});

it('stores the retry of a second life that comes after the acknowledgement of its attempt', () => {
  const { run, counts } = queueWith(DEDUPLICATED);
  run(send('pay'), consume(WORKER));
  run(acknowledge(1), send('pay#retry-1'));
  run(settle(Settlement.discard, WORKER, 2, 2), send('pay', RESTARTED));
  run(acknowledge(3), send('pay#retry-1'));
  run(send('pay#retry-1'));
  expect(counts().unacked).toBe(1);
});

const dropStates =
  (throughMs: number): Write =>
  out =>
    writeCommand(out, { kind: 'drop-records', queue: QUEUE, areResults: false, throughMs });

it.each(['dropped', 'cancelled'])('stores the retry of a second life once if the first one was %s', first => {
  const { driver, run, counts } = queueWith(DEDUPLICATED);
  run(send('pay'), consume(WORKER));
  run(send('pay#retry-1'), acknowledge(1));
  if (first === 'cancelled') run(cancel(7, false, true), send('pay'), settle(Settlement.return, WORKER, 2, 2));
  else {
    run(settle(Settlement.discard, WORKER, 2, 2));
    driver.lead(dropStates(driver.machine.timeMs));
    run(send('pay', RESTARTED));
  }
  run(send('pay#retry-1'), acknowledge(3));
  run(send('pay#retry-1'));
  expect(counts().unacked).toBe(1);
});

it('keeps the id of a job that was done before its cancellation, also without its state', () => {
  const { driver, run, state } = queueWith(DEDUPLICATED);
  run(send('pay'), consume(WORKER));
  run(settle(Settlement.settle, WORKER, 1, 1), cancel(7, false, true));
  driver.lead(dropStates(driver.machine.timeMs));
  run(send('pay'));
  expect(state()).toBe('unknown');
});

it('opens no circuit for the retries of one job, and knows their reason', () => {
  const { driver, run, counts } = queueWith({ track: undefined, circuitBreaker: 3 });
  run(send('pay'), consume(WORKER));
  for (let retry = 1; retry < 6; retry++) run(send(`pay#retry-47110${retry}`), acknowledge(retry));
  expect(counts().circuitOpenSinceMs).toBeUndefined();
  run(send('other'));
  driver.run(ALICE, acknowledge(7), acknowledge(6));
  expect(counts().circuitOpenSinceMs).toBeDefined();
  expect(driver.machine.frequentReason(QUEUE)).toBe('retried after OSError');
});
