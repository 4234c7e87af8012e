import { expect, it } from 'vitest';
import { consumerId } from '../../../../../src/lib/ids.ts';
import { writeCommand, writeContinue } from '../../../../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import type { Deduplication, QueueConfig } from '../../../../../src/queue/commands/queue-config.ts';
import { checkInvariants } from '../../../../harness/queue/invariants.ts';
import {
  ALICE,
  consume,
  declare,
  get,
  message,
  outcomes,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../../../../harness/queue/shard-driver.ts';

/** A change of the customer that begins the body. */
const send =
  (body: string, more: { readonly ttlMs?: number; notBeforeMs?: number; isMoved?: boolean } = {}): Write =>
  out => {
    const ids = [{ header: 'customer', digest: [body.charCodeAt(0), 0, 1] as const }];
    writeEnqueue(out, [QUEUE], { ...message(body), ids, ...more });
  };

function driverWith(config: Partial<QueueConfig> = {}, more: Partial<Deduplication> = {}): ShardDriver {
  const driver = new ShardDriver();
  const deduplication = { header: 'customer', isLastKept: true, ...more };
  driver.run(ALICE, declare(QUEUE, { deduplication, ...config }));
  return driver;
}

/** Returns the messages that an entry with these commands hands out. */
function bodies(driver: ShardDriver, ...writes: Write[]): string[] {
  const found = driver.deliveries(driver.run(ALICE, ...writes)).map(({ body }) => body);
  checkInvariants(driver.machine);
  return found;
}

function bodiesAfter(driver: ShardDriver, ms: number): string[] {
  driver.waitedMs += ms;
  return driver.deliveries(driver.lead(writeContinue)).map(({ body }) => body);
}

it('puts the last message in the place of the waiting one', () => {
  const driver = driverWith();
  driver.run(ALICE, send('a1'), send('b1'), send('a2'), send('a3'));
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 2 });
  expect(driver.machine.queueEndings(QUEUE)).toMatchObject({ deduplicated: 2 });
  driver.restore();
  expect(bodies(driver, consume(1))).toEqual(['a3', 'b1']);
});

it('delivers the last change when the consumer has done the earlier one', () => {
  const driver = driverWith();
  driver.run(ALICE, send('a1'), send('b1'));
  expect(bodies(driver, consume(1), consume(2))).toEqual(['a1', 'b1']);
  expect(bodies(driver, send('a2'), send('a3'))).toEqual([]);
  driver.restore();
  expect(bodies(driver, send('a4'))).toEqual([]);
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 1, unacked: 2 });
  expect(bodies(driver, settle(Settlement.settle, 1, 1, 1))).toEqual(['a4']);
});

it.each([
  ['returned', settle(Settlement.return, 1, 1, 1)],
  ['rejected', settle(Settlement.discard, 1, 1, 1)],
  ['lost with its consumer', (out => writeCommand(out, { kind: 'close', consumer: consumerId(1) })) as Write],
])('delivers only the last change when the earlier one was %s', (_, end) => {
  const driver = driverWith();
  driver.run(ALICE, send('a1'), consume(1, { prefetch: 1 }), send('a2'));
  expect(bodies(driver, end, consume(2))).toEqual(['a2']);
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 0, unacked: 1 });
});

it('delivers a message that was returned if it is the last one', () => {
  const driver = driverWith();
  driver.run(ALICE, send('a1'), consume(1));
  expect(bodies(driver, settle(Settlement.return, 1, 1, 1))).toEqual(['a1']);
});

it('waits until the changes pause', () => {
  const driver = driverWith();
  driver.run(ALICE, consume(1));
  driver.run(ALICE, send('a1', { notBeforeMs: 1_000 }));
  driver.waitedMs = 900;
  driver.run(ALICE, send('a2', { notBeforeMs: 1_900 }));
  expect(bodiesAfter(driver, 900)).toEqual([]);
  expect(bodiesAfter(driver, 100)).toEqual(['a2']);
});

it('waits for a pause only as long as its settings permit, over restarts', () => {
  const driver = driverWith({}, { delayMaxMs: 2_500 });
  driver.run(ALICE, consume(1));
  for (let change = 1; change <= 4; change++) {
    driver.run(ALICE, send(`a${change}`, { notBeforeMs: driver.waitedMs + 1_000 }));
    driver.restore();
    if (change < 4) expect(bodiesAfter(driver, 700)).toEqual([]);
  }
  expect(bodiesAfter(driver, 500)).toEqual(['a4']);
});

it('expires with the time to live of the last change', () => {
  const driver = driverWith();
  driver.run(ALICE, send('a1', { ttlMs: 100 }), send('b1', { ttlMs: 150 }), send('a2', { ttlMs: 500 }));
  expect(bodiesAfter(driver, 200)).toEqual([]);
  expect(driver.machine.queueEndings(QUEUE)).toMatchObject({ expired: 1 });
  expect(bodies(driver, consume(1))).toEqual(['a2']);
});

it('still knows after a purge what a consumer has', () => {
  const driver = driverWith();
  driver.run(ALICE, send('a1'), consume(1), send('a2'));
  expect(bodies(driver, out => writeCommand(out, { kind: 'purge', queue: QUEUE }), send('a3'))).toEqual([]);
  expect(bodies(driver, settle(Settlement.settle, 1, 1, 1))).toEqual(['a3']);
});

it('does not store an earlier change that comes back from another queue', () => {
  const driver = driverWith();
  driver.run(ALICE, send('a2'), send('a1', { isMoved: true }), send('b1', { isMoved: true }));
  expect(bodies(driver, consume(1))).toEqual(['a2', 'b1']);
});

it('does not let operators take a change while a consumer has an earlier one', () => {
  const driver = driverWith();
  driver.run(ALICE, send('a1'), consume(1), send('a2'));
  expect(outcomes(driver.run(ALICE, get(2, QUEUE, false, 1)))).toEqual([{ kind: 'empty' }]);
});

it('drops the changes that wait for others first if the queue is too long', () => {
  const driver = driverWith({ length: { maxMessages: 1, overflow: 'drop-head' } });
  driver.run(ALICE, send('a1'), send('b1'), consume(1, { prefetch: 2 }));
  driver.run(ALICE, send('b2'), send('c1'));
  checkInvariants(driver.machine);
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 1 });
});

it('delivers a change that waited for an earlier one when the queue gets other settings', () => {
  const driver = driverWith();
  driver.run(ALICE, send('a1'), consume(1), send('a2'));
  expect(bodies(driver, declare(QUEUE, { revision: 1, deduplication: { header: 'payment' } }))).toEqual(['a2']);
});
