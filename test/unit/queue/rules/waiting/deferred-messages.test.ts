import { describe, expect, it } from 'vitest';
import type { MessageFields } from '../../../../../src/message/message-block.ts';
import { writeContinue } from '../../../../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import { CHUNK_REFERENCES } from '../../../../../src/queue/commands/limits.ts';
import type { QueueConfig } from '../../../../../src/queue/commands/queue-config.ts';
import { expectToReach } from '../../../../harness/expect-to-reach.ts';
import { checkInvariants } from '../../../../harness/queue/invariants.ts';
import { divide, move } from '../../../../harness/queue/moves-driver.ts';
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

const HOUR = 3_600_000;
const ACME = { messageGroups: [{ header: 'customer', number: 1 }] };
const LATER = { notBeforeMs: HOUR, isDeferred: true };

const send =
  (body: string, more: Partial<MessageFields> = {}): Write =>
  out =>
    writeEnqueue(out, [QUEUE], { ...message(body), ...more });

function driverWith(config: Partial<QueueConfig>, ...writes: Write[]): ShardDriver {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, config), ...writes);
  return driver;
}

const bodies = (driver: ShardDriver, ...writes: Write[]): string[] => driver.bodies(driver.run(ALICE, ...writes));

/** Returns the messages that are handed out after this time, and after a restart of the replica. */
function bodiesAfter(driver: ShardDriver, ms: number): string[] {
  driver.restore();
  driver.waitedMs += ms;
  const delivered = driver.bodies(driver.lead(writeContinue));
  checkInvariants(driver.machine);
  return delivered;
}

describe.each([{}, { fairTurns: true }])('a deferred message of a group (%o)', turns => {
  const config = { groupHeader: 'customer', ...turns };

  it('holds up no other, and joins the end of its group when it is due', () => {
    expectToReach('shard.deferred-message-moves');
    const driver = driverWith(config, send('reminder', { ...ACME, ...LATER }), send('a', ACME), send('b', ACME));
    expect(bodies(driver, consume(1))).toEqual(['a']);
    expect(bodiesAfter(driver, HOUR)).toEqual([]);
    driver.run(ALICE, send('c', ACME));
    const next = [1, 2, 3].flatMap(number => bodies(driver, settle(Settlement.settle, 1, number, number)));
    expect(next).toEqual(['b', 'reminder', 'c']);
  });

  it('is still deferred after an operator has taken and returned it', () => {
    const driver = driverWith(config, send('reminder', { ...ACME, ...LATER }));
    expect(outcomes(driver.run(ALICE, get(9, QUEUE, false, 0)))).toMatchObject([{ kind: 'message' }]);
    driver.restore();
    driver.run(ALICE, settle(Settlement.unseen, 9, 1, 1));
    expect(bodies(driver, send('a', ACME), consume(1))).toEqual(['a']);
    expect(bodiesAfter(driver, HOUR)).toEqual([]);
    expect(bodies(driver, settle(Settlement.settle, 1, 1, 1))).toEqual(['reminder']);
  });

  it('keeps its queue in the shard until it has joined its group', () => {
    const driver = driverWith(config, send('reminder', { ...ACME, ...LATER }));
    expect(divide(driver, ALICE)).toEqual([{ queue: QUEUE, obstacle: 'deferred' }]);
    bodiesAfter(driver, HOUR);
    const to = new ShardDriver();
    move(driver, to, divide);
    expect(bodies(to, send('a', ACME), consume(1))).toEqual([]);
    expect(bodies(driver, consume(1))).toEqual(['reminder']);
  });

  it('moves to another chunk, and keeps its body', () => {
    const names = Array.from({ length: CHUNK_REFERENCES + 100 }, (_, i) => `${i}`);
    const dueMs = (name: string): number => HOUR - Number(name);
    const driver = driverWith(
      config,
      ...names.map(name => send(name, { ...ACME, ...LATER, notBeforeMs: dueMs(name) })),
    );
    bodiesAfter(driver, HOUR);
    expect(bodies(driver, consume(1))).toEqual([names.at(-1)]);
    expect(bodies(driver, settle(Settlement.settle, 1, 1, 1))).toEqual([names.at(-2)]);
    expect(driver.machine.queueTraffic(QUEUE)).toMatchObject({ published: names.length });
  });
});

it("counts the queue's time to live from the due time, and the message's own from the start", () => {
  const own = send('own', { ...LATER, ttlMs: HOUR / 2 });
  const driver = driverWith(
    { messageTtlMs: 60_000 },
    send('deferred', LATER),
    send('delayed', { notBeforeMs: HOUR }),
    own,
  );
  bodiesAfter(driver, HOUR + 59_000);
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 1, resting: 0 });
  bodiesAfter(driver, 1_000);
  expect(driver.machine.queueEndings(QUEUE)).toMatchObject({ expired: 3 });
});

it('reaches a waiting consumer although messages expire at once', () => {
  expect(bodiesAfter(driverWith({ messageTtlMs: 0 }, consume(1), send('deferred', LATER)), HOUR)).toEqual(['deferred']);
});

it('is neither dropped by drop-head, nor makes it drop others', () => {
  const retry = send('delayed', { notBeforeMs: 2 * HOUR });
  const length = { maxMessages: 1, overflow: 'drop-head' } as const;
  const driver = driverWith({ length }, send('1', LATER), send('2', LATER), retry, retry);
  expect(driver.machine.queueEndings(QUEUE)).toMatchObject({ maxlen: 1 });
  driver.run(ALICE, consume(1));
  expect(bodiesAfter(driver, HOUR)).toEqual(['1', '2']);
});

it.each([{}, { maxPriority: 3 }])('is the newest message for drop-head when it is due (%o)', config => {
  const length = { maxMessages: 2, overflow: 'drop-head' } as const;
  const driver = driverWith({ length, ...config }, send('deferred', LATER), send('a'), send('b'));
  bodiesAfter(driver, HOUR);
  expect(bodies(driver, consume(1))).toEqual(['b', 'deferred']);
});

it('is delivered by the old shard of a queue without groups that has moved', () => {
  const from = driverWith({ length: { maxMessages: 1_000, overflow: 'drop-head' } }, send('reminder', LATER));
  move(from, new ShardDriver(), divide);
  const end = from.machine.browser.partitionEnd(QUEUE);
  from.run(ALICE, consume(1));
  expect(bodiesAfter(from, HOUR)).toEqual(['reminder']);
  expect(from.machine.browser.partitionEnd(QUEUE)).toBe(end);
});

it('counts for reject-publish', () => {
  const driver = driverWith({ length: { maxMessages: 1, overflow: 'reject-publish' } }, send('deferred', LATER));
  expect(outcomes(driver.run(ALICE, send('now')))).toEqual([{ kind: 'refused' }]);
});
