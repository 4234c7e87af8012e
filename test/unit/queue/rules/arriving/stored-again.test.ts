import { expect, it } from 'vitest';
import type { ProducerSequence, StoredAgain } from '../../../../../src/message/message-block.ts';
import { writeEnqueue } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import { countOf, NEVER_FAILED } from '../../../../../src/queue/commands/limits.ts';
import type { LengthLimit, QueueConfig } from '../../../../../src/queue/commands/queue-config.ts';
import { checkInvariants } from '../../../../harness/queue/invariants.ts';
import {
  ALICE,
  BOB,
  consume,
  declare,
  enqueue,
  message,
  outcomes,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../../../../harness/queue/shard-driver.ts';

const MARK: ProducerSequence = { publisher: [1, 2], number: 1, settledTo: 0 };

/** A message that was in a queue before. The first character of its body is its id. */
const again =
  (body: string, past: Partial<StoredAgain> = {}, producerSequence?: ProducerSequence): Write =>
  out => {
    const ids = [{ header: 'customer', digest: [body.charCodeAt(0), 0, 1] as const }];
    writeEnqueue(out, [QUEUE], { ...message(body), ids, producerSequence, again: { deliveryCount: 0, ...past } });
  };
const send =
  (body: string): Write =>
  out => {
    const ids = [{ header: 'customer', digest: [body.charCodeAt(0), 0, 1] as const }];
    writeEnqueue(out, [QUEUE], { ...message(body), ids });
  };

function queueWith(config: Partial<QueueConfig>, ...writes: readonly Write[]): ShardDriver {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, config), ...writes);
  return driver;
}

const rest = (driver: ShardDriver): string[] => {
  checkInvariants(driver.machine);
  return driver.bodies(driver.run(BOB, consume(1)));
};

it.each(['drop-head', 'reject-publish', 'reject-publish-dlx'] as const)(
  'makes no other message leave: %s',
  overflow => {
    const length: LengthLimit = { maxMessages: 2, overflow };
    const deadLetter = { exchange: 'letters', atMostOnce: false };
    const driver = queueWith({ length, deadLetter }, enqueue('a'), enqueue('b'));
    expect(outcomes(driver.run(ALICE, again('c', {}, MARK)))).toEqual([{ kind: 'refused' }]);
    expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 2, deadLetters: 0 });
    // The same number is no repeat, because nothing was stored.
    driver.run(BOB, consume(1, { prefetch: 1 }));
    expect(outcomes(driver.run(ALICE, again('c', {}, MARK)))).toEqual([]);
    expect(outcomes(driver.run(ALICE, again('c', {}, MARK)))).toEqual([]);
    expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 2, unacked: 1 });
  },
);

it('keeps the id of a message that an operator has corrected', () => {
  const driver = queueWith({ deduplication: { header: 'customer', window: undefined } }, send('a'));
  const entry = driver.machine.applied;
  driver.run(BOB, consume(1, { prefetch: 1 }));
  driver.run(ALICE, again('a, corrected', { replaces: { queue: QUEUE, entry } }));
  driver.restore();
  driver.run(BOB, settle(Settlement.settle, 1, 1, 1));
  driver.run(ALICE, send('a, once more'));
  expect(driver.machine.queueEndings(QUEUE)).toMatchObject({ deduplicated: 1 });
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 0, unacked: 1 });
  driver.run(BOB, settle(Settlement.settle, 1, 2, 2));
  driver.run(ALICE, send('a, another job'));
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ unacked: 1 });
  checkInvariants(driver.machine);
});

it('keeps more messages of a backup than its limit allows, until they have left', () => {
  const length: LengthLimit = { maxMessages: 2, overflow: 'drop-head' };
  const driver = queueWith({ length });
  driver.run(ALICE, ...['a', 'b', 'c', 'd'].map(body => again(body, { isAboveLimit: true })));
  driver.restore();
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 4 });
  driver.run(ALICE, enqueue('e'));
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 4 });
  driver.run(BOB, consume(1, { prefetch: 3 }), settle(Settlement.settle, 1, 1, 3));
  driver.run(ALICE, enqueue('f'), enqueue('g'), enqueue('h'));
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 2 });
});

it('gives a message of a backup no TTL that it did not have', () => {
  const driver = queueWith({ messageTtlMs: 5 }, again('a', { isAboveLimit: true }), again('b'));
  driver.waitedMs = 10;
  expect(driver.bodies(driver.run(BOB, consume(1)))).toEqual(['a']);
});

it('continues the attempts of a message', () => {
  const driver = queueWith(
    { deliveryLimit: 3 },
    again('a', { deliveryCount: 2 }),
    again('b', { deliveryCount: NEVER_FAILED }),
    again('c'),
  );
  driver.restore();
  const effects = driver.run(BOB, consume(1));
  expect(effects.deliveries.deliveryCounts).toEqual([2, countOf(0, 1), 0]);
  driver.run(BOB, settle(Settlement.return, 1, 1, 1));
  driver.run(BOB, settle(Settlement.return, 1, 4, 4));
  expect(driver.machine.queueEndings(QUEUE)).toMatchObject({ deliveryLimit: 1 });
});

const last: Partial<QueueConfig> = { deduplication: { header: 'customer', isLastKept: true } };

it('keeps the last of the changes that come back, whose order is that of their arrival', () => {
  const driver = queueWith(last, again('a1'), again('a2'));
  driver.restore();
  expect(outcomes(driver.run(ALICE, again('a3')))).toEqual([]);
  expect(rest(driver)).toEqual(['a3']);
  // While a consumer has one, the last one waits.
  driver.run(ALICE, again('a4'), again('a5'));
  expect(driver.bodies(driver.run(BOB, settle(Settlement.settle, 1, 1, 1)))).toEqual(['a5']);
});

it('keeps a change that a client has published since, and says so', () => {
  const driver = queueWith(last, again('a1'), send('a2'));
  expect(outcomes(driver.run(ALICE, again('a1', {}, MARK)))).toEqual([{ kind: 'outdated' }]);
  expect(rest(driver)).toEqual(['a2']);
  expect(outcomes(driver.run(ALICE, again('a1', {}, MARK)))).toEqual([{ kind: 'outdated' }]);
  driver.run(BOB, settle(Settlement.settle, 1, 1, 1));
  expect(driver.bodies(driver.run(ALICE, again('a1', {}, MARK)))).toEqual(['a1']);
});

it('replaces the message from which it was made, but no later one', () => {
  const driver = queueWith(last, send('a1'));
  const replaces = { queue: QUEUE, entry: driver.index };
  driver.run(ALICE, again('a2', { replaces }));
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 1 });
  driver.run(ALICE, send('a3'));
  expect(outcomes(driver.run(ALICE, again('a4', { replaces })))).toEqual([{ kind: 'outdated' }]);
  expect(rest(driver)).toEqual(['a3']);
});

const restored =
  (publishedMs: number | undefined): Write =>
  out =>
    writeEnqueue(out, [QUEUE], { ...message('a'), publishedMs, again: { deliveryCount: 0, isAboveLimit: true } });

it('a stream keeps the times of restored messages, in their order and not in the future', () => {
  const driver = queueWith({ stream: {} });
  driver.waitedMs = 9_000;
  const nowMs = driver.index + driver.waitedMs;
  driver.run(ALICE, ...[100, 300, 200, undefined, 20_000].map(restored));
  checkInvariants(driver.machine);
  const stream = driver.machine.streamView(QUEUE)!;
  expect([0, 1, 2, 3, 4].map(offset => stream.messageAt(offset).arrivedMs)).toEqual([100, 300, 300, nowMs, nowMs]);
});

it('the max-age of restored messages counts from the restore, also after a restart', () => {
  const driver = queueWith({ stream: { maxAgeMs: 1_000 } });
  const countAt = (waitedMs: number): number => {
    driver.waitedMs = waitedMs;
    driver.apply();
    checkInvariants(driver.machine);
    return driver.machine.queueCounts(QUEUE)!.ready;
  };
  countAt(9_000);
  driver.run(ALICE, restored(100));
  expect(countAt(9_400)).toBe(1);
  driver.run(ALICE, restored(8_900));
  expect(countAt(10_200)).toBe(2);
  driver.run(ALICE, enqueue('new'));
  driver.restore();
  expect([countAt(10_300), countAt(10_500), countAt(11_300)]).toEqual([3, 1, 0]);
});
