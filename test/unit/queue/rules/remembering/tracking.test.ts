import { describe, expect, it } from 'vitest';
import type { Digest } from '../../../../../src/lib/digest.ts';
import { type ResultOf, TRACKED_ID } from '../../../../../src/message/message-block.ts';
import { writeCommand, writeContinue } from '../../../../../src/queue/commands/command-table.ts';
import { writeEnqueue, writeSettle } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import { IDS_PER_PAGE } from '../../../../../src/queue/commands/limits.ts';
import type { QueueConfig } from '../../../../../src/queue/commands/queue-config.ts';
import { FAILURE_TEXTS_MAX } from '../../../../../src/queue/state/queue-failures.ts';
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

const HOUR_MS = 3_600_000;
const WORKER = 1;
const idOf = (number: number): Digest => [number * 65_537, number, 1];

const send =
  (number: number): Write =>
  out =>
    writeEnqueue(out, [QUEUE], { ...message(`${number}`), ids: [{ header: TRACKED_ID, digest: idOf(number) }] });

function driverWith(config: Partial<QueueConfig> = {}): ShardDriver {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, { track: { ms: HOUR_MS, idsMax: 100_000 }, ...config }));
  return driver;
}

const stateOf = ({ machine }: ShardDriver, number: number) => statusOfId(machine, QUEUE, idOf(number))!;

function cancel(driver: ShardDriver, number: number) {
  const [answer] = outcomes(
    driver.run(ALICE, out =>
      writeCommand(out, { kind: 'message-status', queue: QUEUE, id: idOf(number), isCancelled: true }),
    ),
  );
  return answer?.kind === 'status' ? answer.status : undefined;
}

describe('the state of a message by its id', () => {
  it('is a failure if the worker acknowledges the message with a reason', () => {
    const driver = driverWith();
    driver.run(ALICE, send(1), consume(WORKER));
    const attempt = { worker: 'pay-2', reason: 'card declined' };
    driver.run(ALICE, out => writeSettle(out, Settlement.settle, WORKER as never, [1, 1], { pauseMs: 0, attempt }));
    expect(stateOf(driver, 1)).toMatchObject({ state: 'rejected', attempts: 1, ...attempt });
  });

  it('follows its life, and tells the worker and the attempts', () => {
    const driver = driverWith({ retries: { minMs: 50 } });
    const seen = [stateOf(driver, 1).state];
    const note = () => seen.push(stateOf(driver, 1).state);
    driver.run(ALICE, send(1));
    note();
    driver.run(ALICE, consume(WORKER, { worker: 'pay-2' }));
    note();
    const attempt = { worker: 'pay-2', reason: 'card declined' };
    driver.run(ALICE, out => writeSettle(out, Settlement.failed, WORKER as never, [1, 1], { pauseMs: 0, attempt }));
    note();
    expect(stateOf(driver, 1)).toMatchObject({ attempts: 1, reason: 'card declined' });
    driver.waitedMs += 60;
    driver.lead(writeContinue);
    note();
    driver.restore();
    driver.run(ALICE, settle(Settlement.settle, WORKER, 2, 2));
    note();
    expect(seen).toEqual(['unknown', 'waiting', 'running', 'delayed', 'running', 'done']);
    expect(stateOf(driver, 1)).toMatchObject({ attempts: 2, worker: 'pay-2', reason: undefined });
  });

  it('tells how long the last attempt took, and the queue adds these times up', () => {
    const driver = driverWith();
    driver.run(ALICE, consume(WORKER, { deliverThrough: 3 }), send(1), send(2), send(3));
    driver.waitedMs += 400;
    driver.run(ALICE, settle(Settlement.settle, WORKER, 1, 1));
    driver.restore();
    driver.waitedMs += 300;
    driver.run(ALICE, settle(Settlement.discard, WORKER, 2, 2), settle(Settlement.moved, WORKER, 3, 3));
    driver.restore();
    expect([1, 2, 3].map(number => stateOf(driver, number).tookMs)).toEqual([401, 702, undefined]);
    expect(driver.machine.queueTraffic(QUEUE)).toMatchObject({ timed: 2, workedMs: 1_103 });
  });

  it('remembers each failed attempt, and the worker that was lost with its message', () => {
    const driver = driverWith();
    const attempt = { worker: 'pay-1', reason: 'order 17: bank closed' };
    driver.run(ALICE, send(1), consume(WORKER, { worker: 'pay-1' }));
    driver.waitedMs += 200;
    driver.run(ALICE, out => writeSettle(out, Settlement.failed, WORKER as never, [1, 1], { pauseMs: 0, attempt }));
    driver.restore();
    driver.waitedMs += 300;
    driver.run(
      ALICE,
      out => writeCommand(out, { kind: 'close', consumer: WORKER as never }),
      consume(2, { worker: 'pay-2' }),
    );
    const failed = [
      { worker: 'pay-1', reason: 'order 17: bank closed', tookMs: 201 },
      { worker: 'pay-1', reason: 'consumer disconnected', tookMs: 301 },
    ];
    const attempts = () => driver.machine.browser.failedAttempts(QUEUE, idOf(1));
    expect(attempts()).toMatchObject(failed);
    driver.run(ALICE, settle(Settlement.settle, 2, 1, 1));
    driver.restore();
    expect(attempts()).toMatchObject(failed);
    expect(stateOf(driver, 1)).toMatchObject({ state: 'done', attempts: 3, worker: 'pay-2' });
    expect(driver.machine.browser.earlierRecords(QUEUE, idOf(1))).toEqual({ attempts: [], ends: [] });
    // A later message with this id has attempts of its own.
    driver.run(ALICE, send(1));
    expect(attempts()).toEqual([]);
    const earlier = { attempts: failed, ends: [{ state: 'done', attempts: 3, worker: 'pay-2' }] };
    expect(driver.machine.browser.earlierRecords(QUEUE, idOf(1))).toMatchObject(earlier);
    checkInvariants(driver.machine);
  });

  it('is that of the message that came last, whichever of two ends first', () => {
    const driver = driverWith();
    driver.run(ALICE, consume(WORKER, { deliverThrough: 2 }), send(1), send(1));
    driver.run(ALICE, settle(Settlement.settle, WORKER, 2, 2));
    expect(stateOf(driver, 1).state).toBe('done');
    driver.restore();
    driver.run(ALICE, settle(Settlement.discard, WORKER, 1, 1));
    expect(stateOf(driver, 1).state).toBe('done');
    driver.run(ALICE, send(1));
    expect(stateOf(driver, 1).state).toBe('waiting');
  });

  it('is known for a time and a number of messages, and the answer says since when', () => {
    const driver = driverWith({ track: { ms: HOUR_MS, idsMax: 2 } });
    driver.run(ALICE, consume(WORKER), send(1), send(2), send(3));
    for (const number of [1, 2, 3]) driver.run(ALICE, settle(Settlement.taken, WORKER, number, number));
    expect([1, 2, 3].map(number => stateOf(driver, number).state)).toEqual(['unknown', 'delivered', 'delivered']);
    expect(stateOf(driver, 1).knownSinceMs).toBe(stateOf(driver, 2).atMs);
    driver.waitedMs += HOUR_MS + 10;
    driver.lead(writeContinue);
    expect(stateOf(driver, 3).state).toBe('unknown');
    expect(driver.machine.nextDeadlineMs).toBe(Number.POSITIVE_INFINITY);
  });

  it.each([
    ['has ended', Settlement.discard, { exchange: 'failed' }, IDS_PER_PAGE + 1],
    ['waits for a retry', Settlement.failed, {}, FAILURE_TEXTS_MAX + 1],
  ])(
    'has the worker and the beginning of the reason of each job that %s, however many differ',
    (_, how, target, count) => {
      const driver = driverWith({ retries: { minMs: 600_000 }, deadLetter: { exchange: 'failed', atMostOnce: false } });
      const numbers = Array.from({ length: count }, (_, i) => i + 1);
      const nameOf = (number: number) => String(number).replace(/./g, digit => 'aeioulmnrß'[Number(digit)]!);
      const fail = (number: number): Write => {
        const attempt = {
          worker: `pay-${number}`,
          reason: `${nameOf(number)} has no order ${number}`.padEnd(300, '.'),
        };
        return out => writeSettle(out, how, WORKER as never, [number, number], { pauseMs: 0, attempt });
      };
      driver.run(ALICE, consume(WORKER), ...numbers.map(send));
      for (let from = 0; from < numbers.length; from += 2_200) {
        driver.run(ALICE, ...numbers.slice(from, from + 2_200).map(fail));
        driver.restore();
      }
      const told = numbers.map(number => stateOf(driver, number));
      expect(told.map(({ worker, reason }) => `${worker} ${reason?.split('.', 1)}`)).toEqual(
        numbers.map(number => `pay-${number} ${nameOf(number)} has no order ${number}`),
      );
      expect(told.at(-2)).toMatchObject(target);
    },
  );
});

describe('the result of a message', () => {
  const give =
    (resultOf: ResultOf, number?: number): Write =>
    out => {
      const ids = number === undefined ? {} : { ids: [{ header: TRACKED_ID, digest: idOf(number) }] };
      writeEnqueue(out, [QUEUE], { ...message('result'), ...ids, resultOf });
    };
  const BY_ID = { consumer: 0, number: 0 };
  const resultOf = (driver: ShardDriver, number: number) => stateOf(driver, number).resultAt;

  it('belongs to the delivery, or to the id, and is stored beside the queue', () => {
    const driver = driverWith();
    driver.run(ALICE, consume(WORKER), send(1), send(2));
    const given = driver.run(ALICE, give({ consumer: WORKER, number: 1 }), give(BY_ID, 2), give(BY_ID, 3));
    expect(outcomes(given)).toEqual([{ kind: 'refused' }]);
    driver.run(ALICE, settle(Settlement.settle, WORKER, 1, 2));
    driver.restore();
    expect([1, 2].map(number => resultOf(driver, number))).toEqual([0, 1]);
    expect(driver.machine.messageCounts).toMatchObject({ ready: 0, unacked: 0 });
    // Celery gives results after the acknowledgement, too.
    driver.run(ALICE, give(BY_ID, 2));
    expect(resultOf(driver, 2)).toBe(1);
    checkInvariants(driver.machine);
  });

  it('is that of the present attempt and the present message', () => {
    const driver = driverWith();
    driver.run(ALICE, consume(WORKER), send(1));
    driver.run(ALICE, give({ consumer: WORKER, number: 1 }));
    expect(resultOf(driver, 1)).toBe(0);
    driver.run(ALICE, settle(Settlement.return, WORKER, 1, 1));
    expect(resultOf(driver, 1)).toBeUndefined();
    // The first attempt is over.
    expect(outcomes(driver.run(ALICE, give({ consumer: WORKER, number: 1 })))).toEqual([{ kind: 'refused' }]);
    driver.run(ALICE, give({ consumer: WORKER, number: 2 }), settle(Settlement.settle, WORKER, 2, 2));
    expect(resultOf(driver, 1)).toBe(1);
    driver.run(ALICE, send(1));
    driver.restore();
    expect(resultOf(driver, 1)).toBeUndefined();
  });

  it.each<[end: string, act: Write, isTaken: boolean]>([
    ['done', settle(Settlement.settle, WORKER, 1, 1), true],
    ['delivered', settle(Settlement.taken, WORKER, 1, 1), true],
    ['rejected', settle(Settlement.discard, WORKER, 1, 1), false],
    ['moved', settle(Settlement.moved, WORKER, 1, 1), false],
  ])('comes after the end only if the message has succeeded and has none: %s', (end, act, isTaken) => {
    const driver = driverWith();
    driver.run(ALICE, consume(WORKER), send(1));
    driver.run(ALICE, act);
    expect(stateOf(driver, 1).state).toBe(end);
    driver.restore();
    expect(outcomes(driver.run(ALICE, give(BY_ID, 1)))).toEqual(isTaken ? [] : [{ kind: 'refused' }]);
    expect(resultOf(driver, 1)).toBe(isTaken ? 0 : undefined);
    expect(outcomes(driver.run(ALICE, give(BY_ID, 1)))).toEqual([{ kind: 'refused' }]);
  });

  it('does not come after the message was cancelled, purged, dropped or has expired', () => {
    const driver = driverWith({ messageTtlMs: 50, length: { maxMessages: 3, overflow: 'drop-head' } });
    driver.run(ALICE, ...[1, 2, 3, 4].map(send));
    cancel(driver, 2);
    driver.run(ALICE, out => writeCommand(out, { kind: 'purge', queue: QUEUE }), send(5));
    driver.waitedMs += 60;
    driver.lead(writeContinue);
    const ends = ['maxlen', 'cancelled', 'purged', 'purged', 'expired'];
    expect(ends.map((_, i) => stateOf(driver, i + 1).state)).toEqual(ends);
    for (const number of ends.keys()) {
      expect(outcomes(driver.run(ALICE, give(BY_ID, number + 1)))).toEqual([{ kind: 'refused' }]);
    }
  });

  it('stays when the disk is full and histories are cut', () => {
    const driver = driverWith({ history: { maxAgeMs: HOUR_MS } });
    driver.run(ALICE, consume(WORKER), send(1), send(2), give(BY_ID, 1), give(BY_ID, 2));
    driver.run(ALICE, settle(Settlement.return, WORKER, 1, 1));
    const through = driver.machine.oldestRemembered(1_000_000)!;
    driver.lead(out => writeCommand(out, { kind: 'cut-histories', through }));
    expect([1, 2].map(number => resultOf(driver, number))).toEqual([undefined, 1]);
    expect(driver.machine.historyBytes).toBe(0);
    checkInvariants(driver.machine);
  });

  it('is deleted after the time for which ends are known, and with the queue', () => {
    const driver = driverWith();
    driver.run(ALICE, consume(WORKER), send(1), give(BY_ID, 1));
    driver.run(ALICE, settle(Settlement.settle, WORKER, 1, 1));
    driver.waitedMs += HOUR_MS + 10;
    driver.lead(writeContinue);
    expect(driver.machine.nextDeadlineMs).toBe(Number.POSITIVE_INFINITY);
    expect(stateOf(driver, 1)).toMatchObject({ state: 'unknown' });
    driver.run(ALICE, send(2), give(BY_ID, 2), out =>
      writeCommand(out, { kind: 'delete-queue', queue: QUEUE, ifUnused: false, ifEmpty: false }),
    );
    checkInvariants(driver.machine);
  });
});

describe('cancelling', () => {
  it('deletes a message that waits, and one that a worker has when the worker returns it', () => {
    const driver = driverWith({ deadLetter: { exchange: 'letters', atMostOnce: false } });
    driver.run(ALICE, consume(WORKER, { deliverThrough: 2 }), send(1), send(2), send(3));
    expect(cancel(driver, 3)).toMatchObject({ state: 'cancelled' });
    expect(cancel(driver, 1)).toMatchObject({ state: 'running', isCancelled: true });
    expect(cancel(driver, 2)).toMatchObject({ state: 'running', isCancelled: true });
    driver.restore();
    driver.run(ALICE, settle(Settlement.discard, WORKER, 1, 1), settle(Settlement.settle, WORKER, 2, 2));
    expect([1, 2, 3].map(number => stateOf(driver, number).state)).toEqual(['cancelled', 'done', 'cancelled']);
    expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 0, unacked: 0, deadLetters: 0 });
    expect(driver.machine.queueEndings(QUEUE)).toMatchObject({ cancelled: 2, purged: 0 });
    expect(driver.machine.queueTraffic(QUEUE)).toMatchObject({ published: 3, settled: 1 });
    expect(cancel(driver, 2)).toMatchObject({ state: 'done' });
  });

  it('concerns all messages with the id', () => {
    const driver = driverWith();
    driver.run(ALICE, consume(WORKER, { deliverThrough: 2 }), send(1), send(1), send(1), send(1), send(2));
    driver.restore();
    expect(cancel(driver, 1)).toMatchObject({ state: 'running', isCancelled: true });
    expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 1, unacked: 2 });
    driver.run(ALICE, settle(Settlement.return, WORKER, 1, 1));
    driver.restore();
    expect(stateOf(driver, 1)).toMatchObject({ state: 'running', isCancelled: true });
    driver.run(ALICE, settle(Settlement.return, WORKER, 2, 2));
    expect(stateOf(driver, 1)).toMatchObject({ state: 'cancelled', isCancelled: false });
    expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 1, unacked: 0 });
    checkInvariants(driver.machine);
  });
});

describe('a job whose worker publishes its retries', () => {
  const RETRIED = 'retried after OSError';
  const acknowledge =
    (delivery: number, reason = RETRIED): Write =>
    out =>
      writeSettle(out, Settlement.settle, WORKER as never, [delivery, delivery], {
        pauseMs: 0,
        attempt: { worker: 'pay-2', reason },
      });

  it.each([
    ['before', (delivery: number) => [send(1), acknowledge(delivery)]],
    ['after', (delivery: number) => [acknowledge(delivery), send(1)]],
  ])('has all attempts if each retry arrives %s the acknowledgement', (_, retry) => {
    const driver = driverWith();
    driver.run(ALICE, send(1), consume(WORKER));
    for (const delivery of [1, 2]) driver.run(ALICE, ...retry(delivery));
    driver.restore();
    expect(stateOf(driver, 1)).toMatchObject({ state: 'running', attempts: 3, reason: RETRIED });
    driver.run(ALICE, settle(Settlement.settle, WORKER, 3, 3));
    expect(stateOf(driver, 1)).toMatchObject({ state: 'done', attempts: 3, reason: undefined });
    expect(driver.machine.browser.failedAttempts(QUEUE, idOf(1))).toHaveLength(2);
    expect(driver.machine.browser.earlierRecords(QUEUE, idOf(1))).toEqual({ attempts: [], ends: [] });
  });

  it('counts from 1 again after it was given up', () => {
    const driver = driverWith();
    driver.run(ALICE, send(1), consume(WORKER));
    driver.run(ALICE, send(1), acknowledge(1));
    driver.run(ALICE, settle(Settlement.discard, WORKER, 2, 2));
    expect(stateOf(driver, 1)).toMatchObject({ state: 'rejected', attempts: 2 });
    driver.run(ALICE, send(1));
    expect(stateOf(driver, 1)).toMatchObject({ state: 'running', attempts: 1 });
    expect(driver.machine.browser.earlierRecords(QUEUE, idOf(1)).attempts).toHaveLength(1);
  });

  it.each([
    [RETRIED, 'cancelled'],
    ['card declined', 'running'],
  ])('that is cancelled while it runs, and fails with "%s", leaves the next message %s', (reason, state) => {
    const driver = driverWith();
    driver.run(ALICE, send(1), consume(WORKER, { prefetch: 1 }));
    cancel(driver, 1);
    driver.run(ALICE, send(1), acknowledge(1, reason));
    expect(stateOf(driver, 1).state).toBe(state);
    checkInvariants(driver.machine);
  });
});
