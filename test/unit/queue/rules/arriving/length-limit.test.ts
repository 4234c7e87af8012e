import { expect, it } from 'vitest';
import { writeContinue } from '../../../../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import type { QueueConfig } from '../../../../../src/queue/commands/queue-config.ts';
import { checkInvariants } from '../../../../harness/queue/invariants.ts';
import {
  ALICE,
  consume,
  declare,
  message,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../../../../harness/queue/shard-driver.ts';

/** Five chunks of references. A search through all waiting messages for each dropped one would take minutes. */
const MANY = 20_000;

/** Ids and groups are digests, which are spread evenly. */
const digestOf = (number: number): number => Math.imul(number, 0x9e37_79b1) >>> 0;

const KEEPS_LAST = { deduplication: { header: 'customer', isLastKept: true } };

const change =
  (customer: number, body = `${customer}`, priority = 0): Write =>
  out =>
    writeEnqueue(out, [QUEUE], {
      ...message(body),
      priority,
      ids: [{ header: 'customer', digest: [digestOf(customer), digestOf(customer + 1), 1] }],
    });

const inGroup =
  (number: number): Write =>
  out =>
    writeEnqueue(out, [QUEUE], {
      ...message(`${number}`),
      messageGroups: [{ header: 'account', number: digestOf(number) }],
    });

const limitTo = (maxMessages: number, config: Partial<QueueConfig>): Write =>
  declare(QUEUE, { ...config, revision: 1, length: { maxMessages, overflow: 'drop-head' } });

function runAll(driver: ShardDriver, writes: readonly Write[]): void {
  for (let at = 0; at < writes.length; at += 1_000) driver.run(ALICE, ...writes.slice(at, at + 1_000));
}

/** Returns the messages that are delivered until then. */
function continueUntil(driver: ShardDriver, isDone: () => boolean): string[] {
  const bodies: string[] = [];
  while (!isDone()) bodies.push(...driver.bodies(driver.lead(writeContinue)));
  return bodies;
}

it.each([
  ['the last message with each id', KEEPS_LAST, (i: number) => change(i + 1)],
  ['the order of groups', { groupHeader: 'account' }, (i: number) => inGroup(i + 1)],
])('drops as many messages as a lowered limit demands from a queue that keeps %s', (_, config, send) => {
  const driver = new ShardDriver();
  const publishes = Array.from({ length: MANY }, (_, i) => send(i));
  driver.run(ALICE, declare(QUEUE, config));
  runAll(driver, publishes);
  driver.run(ALICE, consume(1));
  continueUntil(driver, () => driver.machine.queueCounts(QUEUE)!.unacked === MANY);
  runAll(driver, publishes);
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: MANY, behind: MANY, unacked: MANY });
  driver.run(ALICE, limitTo(10, config));
  continueUntil(driver, () => driver.machine.queueCounts(QUEUE)!.ready === 10);
  checkInvariants(driver.machine);
  expect(driver.machine.queueEndings(QUEUE)).toMatchObject({ maxlen: MANY - 10 });
  // The newest messages are left.
  const next = driver.bodies(driver.run(ALICE, settle(Settlement.settle, 1, 1, MANY)));
  next.push(...continueUntil(driver, () => driver.machine.queueCounts(QUEUE)!.ready === 0));
  expect(next).toEqual(Array.from({ length: 10 }, (_, i) => `${MANY - 9 + i}`));
});

it('drops messages that wait for others by their priority, then by their age', () => {
  const config = { ...KEEPS_LAST, maxPriority: 5 };
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, config));
  const customers = [1, 2, 3, 4, 5, 6];
  driver.run(ALICE, ...customers.map(customer => change(customer)), consume(1));
  const priorities = [4, 1, 4, 0, 1, 0];
  driver.run(ALICE, ...customers.map((customer, i) => change(customer, `${customer}`, priorities[i])));
  driver.run(ALICE, limitTo(3, config));
  // This one has a lower priority than the one that was dropped last.
  driver.run(ALICE, change(7, '7'), consume(1), change(4, '4'));
  expect(driver.bodies(driver.run(ALICE, settle(Settlement.settle, 1, 1, 6)))).toEqual(['1', '3', '5']);
});
