import { expect, it } from 'vitest';
import { consumerId } from '../../../../src/lib/ids.ts';
import { writeCommand } from '../../../../src/queue/commands/command-table.ts';
import { writeEnqueue, writeSettle } from '../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../src/queue/commands/commands.ts';
import type { QueueConfig } from '../../../../src/queue/commands/queue-config.ts';
import type { MessageGroupLengths } from '../../../../src/queue/views/longest-message-groups.ts';
import { checkInvariants } from '../../../harness/queue/invariants.ts';
import {
  ALICE,
  consume,
  declare,
  message,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../../../harness/queue/shard-driver.ts';

/** Spread evenly, as digests are. */
const numberOf = (messageGroup: number): number => Math.imul(messageGroup, 0x9e3779b1) >>> 0;

const send =
  (messageGroup: number): Write =>
  out =>
    writeEnqueue(out, [QUEUE], {
      ...message('a'),
      messageGroups: [{ header: 'account', number: numberOf(messageGroup) }],
    });

/** A queue whose groups have these lengths. */
function driverWith(lengths: readonly number[], config: Partial<QueueConfig> = {}): ShardDriver {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, { groupHeader: 'account', ...config }));
  for (const [i, length] of lengths.entries()) {
    driver.run(ALICE, ...Array.from({ length }, () => send(i + 1)));
  }
  return driver;
}

/** `between` contains functions that are called between the steps. */
function longest(
  driver: ShardDriver,
  max = 10,
  between: readonly (() => void)[] = [],
): MessageGroupLengths | undefined {
  const steps = driver.machine.longestGroups(QUEUE, max);
  for (let step = 0; ; step++) {
    const { done, value } = steps.next();
    if (done) return value;
    between[step]?.();
  }
}

const lengthsOf = (driver: ShardDriver, max?: number): number[] =>
  longest(driver, max)!.longest.map(({ messages }) => messages);

it('tells the longest groups, and what their first messages wait for', () => {
  const driver = driverWith([3, 1, 5, 2], { groupRate: 0.1 });
  driver.run(ALICE, consume(1, { prefetch: 2, tag: 'worker' }));
  driver.waitedMs += 5_000;
  driver.run(ALICE, out => writeSettle(out, Settlement.postponed, consumerId(1), [2, 2], { pauseMs: 60_000 }));
  const startMs = driver.machine.timeMs;
  driver.restore();
  expect(longest(driver)).toMatchObject({
    groups: 4,
    longest: [
      { messages: 5, first: 'held', holder: { node: ALICE, consumer: 1, tag: 'worker' }, atMs: startMs },
      { messages: 3, first: 'held', holder: { node: ALICE, consumer: 1, tag: 'worker' } },
      { messages: 2, first: 'ready', holder: undefined, atMs: undefined },
      { messages: 1, first: 'resting', holder: undefined, atMs: startMs + 60_000 },
    ],
  });
  expect(longest(driver)!.longest[1]!.atMs).toBeLessThan(startMs - 4_900);
  driver.run(ALICE, settle(Settlement.settle, 1, 3, 3));
  expect(longest(driver)!.longest[0]).toMatchObject({ messages: 4, first: 'paced', atMs: startMs + 10_000 });
});

it('finds them among thousands', () => {
  const driver = driverWith(Array.from({ length: 5_000 }, (_, i) => (i % 1_000 === 0 ? 20 + i / 1_000 : 1)));
  expect(lengthsOf(driver, 5)).toEqual([24, 23, 22, 21, 20]);
  driver.run(ALICE, consume(1, { prefetch: 1 }), out => writeCommand(out, { kind: 'purge', queue: QUEUE }));
  expect(longest(driver)).toMatchObject({ groups: 1, longest: [{ messages: 1, first: 'held' }] });
});

it('goes on while messages come and go', () => {
  const driver = driverWith([2, 3]);
  const consumeAll = (): void =>
    void driver.run(ALICE, consume(1, { prefetch: 1 }), settle(Settlement.settle, 1, 1, 1));
  expect(
    longest(driver, 10, [
      consumeAll,
      () => void driver.run(ALICE, out => writeCommand(out, { kind: 'purge', queue: QUEUE })),
    ]),
  ).toBeDefined();
  checkInvariants(driver.machine);
});

it('says that a queue has none', () => {
  const driver = new ShardDriver();
  driver.run(ALICE, declare());
  expect(longest(driver)).toBeUndefined();
});
