import { describe, expect, it } from 'vitest';
import { queueId } from '../../../../../src/lib/ids.ts';
import { writeCommand, writeContinue } from '../../../../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../../../../src/queue/commands/command-writers.ts';
import { DeadLetterEnd, Settlement } from '../../../../../src/queue/commands/commands.ts';
import { DEAD_LETTER_STUCK_MS, DEAD_LETTERS_MOVING_MS, STEP_SHARES } from '../../../../../src/queue/commands/limits.ts';
import type { LengthLimit, QueueConfig } from '../../../../../src/queue/commands/queue-config.ts';
import { expectToReach } from '../../../../harness/expect-to-reach.ts';
import { checkInvariants } from '../../../../harness/queue/invariants.ts';
import {
  ALICE,
  consume,
  declare,
  enqueue,
  get,
  message,
  outcomes,
  publish,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../../../../harness/queue/shard-driver.ts';
import { shardOverview } from '../../../../harness/queue/shard-views.ts';

const deadLetter = { exchange: 'letters', routingKey: undefined, atMostOnce: false };
const SOURCE = queueId(99);
const OTHER = queueId(8);

const messages = (driver: ShardDriver) => shardOverview(driver.machine).messages;
const deadLettersOf = (driver: ShardDriver) =>
  [...driver.machine.deadLetterBoxes()].flatMap(box =>
    [...box.all()].map(letter => ({
      number: letter.number,
      reason: letter.reason,
      body: driver.bodyOf(driver.machine.bodyOf(letter)),
    })),
  );
const done =
  (how: DeadLetterEnd, ...numbers: number[]): Write =>
  out =>
    writeCommand(out, { kind: 'letters-done', queue: QUEUE, how, numbers });

function queueWith(config: Partial<QueueConfig>, shares = STEP_SHARES): ShardDriver {
  const driver = new ShardDriver(shares);
  driver.run(ALICE, declare(QUEUE, config));
  return driver;
}

function wait(driver: ShardDriver, ms: number): void {
  driver.waitedMs += ms;
  driver.lead(writeContinue);
}

describe('a message that its queue gives up', () => {
  it('waits with its reason until it is told to be where it should, and is released then', () => {
    const driver = queueWith({ deadLetter, deliveryLimit: 1, messageTtlMs: 1_000 });
    const published = driver.run(ALICE, enqueue('rejected'), enqueue('tried'), consume(1));
    driver.run(ALICE, settle(Settlement.discard, 1, 1, 1), settle(Settlement.return, 1, 2, 2));
    const effects = driver.run(ALICE, settle(Settlement.return, 1, 3, 3), publish('late', 5));
    expect(effects.deadLetters).toEqual([QUEUE]);
    driver.run(ALICE, settle(Settlement.return, 1, 4, 4));
    wait(driver, 2_000);
    expect(deadLettersOf(driver)).toEqual([
      { number: 1, reason: 'rejected', body: 'rejected' },
      { number: 2, reason: 'delivery_limit', body: 'tried' },
    ]);
    driver.restore();
    expect(messages(driver)).toMatchObject({ dead: 2, discarded: 0 });
    const { bodiesReleased } = driver.lead(done(DeadLetterEnd.delivered, 1, 2), done(DeadLetterEnd.delivered, 1));
    expect(bodiesReleased.bytes.reduce((a, b) => a + b)).toBe(published.bodiesAdded.bytes.reduce((a, b) => a + b));
    expect(messages(driver)).toMatchObject({ dead: 0, deadLettered: 2 });
    checkInvariants(driver.machine);
  });

  it('is kept only at the delivery limit if the queue has a target only for that, also when the room is used up', () => {
    const failedTarget = { exchange: '', routingKey: 'jobs.failed', atMostOnce: false };
    const driver = queueWith({ failedTarget, deliveryLimit: 0 }, { ...STEP_SHARES, letters: 1 });
    driver.run(ALICE, enqueue('rejected'), enqueue('a'), enqueue('b'), consume(1));
    driver.restore();
    driver.run(ALICE, settle(Settlement.discard, 1, 1, 1), settle(Settlement.return, 1, 2, 3));
    driver.restore();
    expect(deadLettersOf(driver)).toMatchObject([{ reason: 'delivery_limit', body: 'a' }, { body: 'b' }]);
    expect(driver.machine.deadLetterBox(QUEUE)!.target).toMatchObject(failedTarget);
    expect(messages(driver)).toMatchObject({ dead: 2, discarded: 1 });
    wait(driver, DEAD_LETTERS_MOVING_MS);
    expect(outcomes(driver.run(ALICE, enqueue('c')))).toEqual([{ kind: 'refused' }]);
    checkInvariants(driver.machine);
  });

  it('is not lost with its queue', () => {
    const driver = queueWith({ deadLetter, autoDelete: true });
    driver.run(ALICE, enqueue('a'), consume(1));
    driver.run(ALICE, settle(Settlement.discard, 1, 1, 1));
    driver.run(ALICE, out =>
      writeCommand(out, { kind: 'delete-queue', queue: QUEUE, ifUnused: false, ifEmpty: false }),
    );
    driver.restore();
    expect(deadLettersOf(driver)).toMatchObject([{ body: 'a' }]);
    driver.lead(done(DeadLetterEnd.cycle, 1));
    expect([...driver.machine.deadLetterBoxes()]).toEqual([]);
    expect(messages(driver)).toMatchObject({ dead: 0, cycled: 1 });
    checkInvariants(driver.machine);
  });

  it('lets the queue refuse publishes when too many wait, and others take them', () => {
    const driver = queueWith({ deadLetter }, { ...STEP_SHARES, letters: 2 });
    driver.run(ALICE, declare(OTHER), enqueue('a'), enqueue('b'), enqueue('c'), consume(1));
    driver.run(ALICE, settle(Settlement.discard, 1, 1, 2));
    wait(driver, DEAD_LETTERS_MOVING_MS);
    expect(outcomes(driver.run(ALICE, enqueue('d', QUEUE, OTHER)))).toEqual([{ kind: 'refused' }]);
    expect(driver.machine.queueCounts(OTHER)).toMatchObject({ ready: 1 });
    expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 0, unacked: 1 });
    driver.lead(done(DeadLetterEnd.delivered, 1));
    expect(outcomes(driver.run(ALICE, enqueue('e')))).toEqual([]);
    checkInvariants(driver.machine);
  });

  it('holds back deliveries instead of publishes while the dead letters are moving', () => {
    const driver = queueWith({ deadLetter }, { ...STEP_SHARES, letters: 2 });
    const counts = () => driver.machine.queueCounts(QUEUE);
    driver.run(ALICE, enqueue('a'), enqueue('b'), enqueue('c'), consume(1));
    driver.run(ALICE, settle(Settlement.discard, 1, 1, 3));
    for (const number of [1, 2]) {
      wait(driver, DEAD_LETTERS_MOVING_MS / 3);
      expect(outcomes(driver.run(ALICE, enqueue('new')))).toEqual([]);
      expect(counts()).toMatchObject({ ready: number, unacked: 0 });
      expect(driver.machine.browser.explain(QUEUE, 10)!.waiting).toMatchObject([{ reason: 'dead-letters' }]);
      driver.lead(done(DeadLetterEnd.delivered, number));
    }
    expect(counts()).toMatchObject({ ready: 0, unacked: 2 });
    driver.run(ALICE, settle(Settlement.discard, 1, 4, 5), enqueue('last'));
    driver.restore();
    expect(counts()).toMatchObject({ ready: 1 });
    // A trickle does not prolong the wait.
    wait(driver, DEAD_LETTERS_MOVING_MS - 1_000);
    driver.lead(done(DeadLetterEnd.delivered, 3));
    wait(driver, 2_000);
    expect(counts()).toMatchObject({ ready: 0, unacked: 1 });
    checkInvariants(driver.machine);
  });

  it('expires only while there is room; the queue refuses publishes when nothing has moved for a minute', () => {
    const driver = queueWith({ deadLetter, messageTtlMs: 10 }, { ...STEP_SHARES, letters: 10 });
    for (let i = 0; i < 20; i++) driver.run(ALICE, enqueue(`${i}`));
    wait(driver, 50);
    expect(messages(driver)).toMatchObject({ dead: 9, ready: 11 });
    expect(driver.machine.continuationWanted).toBe(false);
    expect(outcomes(driver.run(ALICE, get(1)))).toEqual([{ kind: 'empty' }]);
    expect(outcomes(driver.run(ALICE, enqueue('still taken')))).toEqual([]);
    wait(driver, DEAD_LETTER_STUCK_MS);
    expect(outcomes(driver.run(ALICE, enqueue('refused')))).toEqual([{ kind: 'refused' }]);
    driver.lead(done(DeadLetterEnd.delivered, 1, 2, 3));
    expect(messages(driver)).toMatchObject({ dead: 9, ready: 9 });
    checkInvariants(driver.machine);
  });

  it('holds up no message behind it when it is too much before there is room', () => {
    const length = { maxMessages: 1, overflow: 'drop-head' } as const;
    const driver = queueWith({ deadLetter, length, messageTtlMs: 10 }, { ...STEP_SHARES, letters: 10 });
    for (let i = 0; i < 10; i++) driver.run(ALICE, enqueue(`${i}`));
    wait(driver, DEAD_LETTERS_MOVING_MS);
    expect(messages(driver)).toMatchObject({ dead: 9, ready: 1 });
    const effects = driver.run(ALICE, consume(1), enqueue('next'));
    expect(driver.deliveries(effects).map(({ body }) => body)).toEqual(['next']);
  });

  it('is dropped at once if the owner would rather lose it than wait', () => {
    const driver = queueWith({ deadLetter: { ...deadLetter, atMostOnce: true } }, { ...STEP_SHARES, letters: 1 });
    driver.run(ALICE, enqueue('a'), enqueue('b'), consume(1));
    driver.run(ALICE, settle(Settlement.discard, 1, 1, 2));
    expect(messages(driver)).toMatchObject({ dead: 1, discarded: 1 });
    expect(outcomes(driver.run(ALICE, enqueue('c')))).toEqual([]);
  });
});

describe('a dead letter from elsewhere', () => {
  const letter =
    (number: number, ...queues: number[]): Write =>
    out =>
      writeEnqueue(out, queues.length > 0 ? queues.map(queueId) : [QUEUE], {
        ...message(`letter ${number}`),
        letter: { source: SOURCE, number },
      });

  it('enters once, however often and late it is sent', () => {
    const driver = queueWith({});
    driver.run(ALICE, letter(1), letter(2), letter(1));
    driver.restore();
    expect(outcomes(driver.run(ALICE, letter(2)))).toEqual([]);
    expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 2 });
    driver.run(
      ALICE,
      letter(7),
      letter(5),
      letter(6),
      out => writeCommand(out, { kind: 'letters-over', source: SOURCE, through: 4 }),
      letter(3),
    );
    driver.restore();
    driver.run(ALICE, letter(4), letter(6), letter(8));
    expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 6 });
  });

  it('is taken by all of its queues or by none', () => {
    expectToReach('shard.letter-refused');
    const length: LengthLimit = { maxMessages: 0, overflow: 'reject-publish' };
    const driver = queueWith({ length });
    driver.run(ALICE, declare(OTHER));
    expect(outcomes(driver.run(ALICE, letter(1, QUEUE, OTHER)))).toEqual([{ kind: 'refused' }]);
    expect(driver.machine.queueCounts(OTHER)).toMatchObject({ ready: 0 });
    expect(outcomes(driver.run(ALICE, letter(1, OTHER)))).toEqual([]);
  });
});

describe('a queue with a length limit', () => {
  const limited = (length: LengthLimit, config: Partial<QueueConfig> = {}) => queueWith({ length, ...config });

  it('drops its first messages, never has one too many, and gives to consumers before it drops', () => {
    const driver = limited({ maxMessages: 2, overflow: 'drop-head' });
    driver.run(ALICE, consume(1, { deliverThrough: 1 }), enqueue('a'), enqueue('b'), enqueue('c'), enqueue('d'));
    expect(messages(driver)).toMatchObject({ checkedOut: 1, ready: 2, discarded: 1 });
    driver.run(ALICE, settle(Settlement.return, 1, 1, 1));
    expect(messages(driver)).toMatchObject({ ready: 2, discarded: 2 });
    expect(driver.bodies(driver.run(ALICE, consume(2)))).toEqual(['c', 'd']);
    checkInvariants(driver.machine);
  });

  it('refuses what is one too many, but nothing that comes back', () => {
    const driver = limited({ maxMessages: 1, overflow: 'reject-publish' });
    const first = driver.run(ALICE, consume(1, { deliverThrough: 1 }), enqueue('a'), enqueue('b'), enqueue('c'));
    expect(outcomes(first)).toEqual([{ kind: 'refused' }]);
    driver.run(ALICE, settle(Settlement.return, 1, 1, 1));
    expect(messages(driver)).toMatchObject({ ready: 2, discarded: 0 });
  });

  it('passes on refused messages, if its settings say so', () => {
    const driver = limited({ maxMessages: 1, overflow: 'reject-publish-dlx' }, { deadLetter });
    expect(outcomes(driver.run(ALICE, enqueue('a'), enqueue('b')))).toEqual([{ kind: 'refused' }]);
    expect(deadLettersOf(driver)).toEqual([{ number: 1, reason: 'maxlen', body: 'b' }]);
    checkInvariants(driver.machine);
  });

  it.each(['drop-head', 'reject-publish'] as const)('counts only bodies, also after a restore: %s', overflow => {
    const driver = limited({ maxBytes: 40, overflow });
    const padded =
      (body: string): Write =>
      out =>
        writeEnqueue(out, [QUEUE], { ...message(body.repeat(20)), properties: new Uint8Array(100) });
    expect(outcomes(driver.run(ALICE, padded('a'), padded('b')))).toEqual([]);
    driver.restore();
    driver.run(ALICE, padded('c'));
    checkInvariants(driver.machine);
    const kept = overflow === 'drop-head' ? ['b', 'c'] : ['a', 'b'];
    expect(driver.bodies(driver.run(ALICE, consume(1)))).toEqual(kept.map(body => body.repeat(20)));
    checkInvariants(driver.machine);
  });

  it('counts the whole of a message that arrived before the limit of bytes', () => {
    const driver = queueWith({});
    driver.run(ALICE, enqueue('a'.repeat(20)));
    const length = { maxMessages: undefined, maxBytes: 40, overflow: 'drop-head' } as const;
    driver.run(ALICE, declare(QUEUE, { length, revision: 2 }), enqueue('b'.repeat(20)));
    checkInvariants(driver.machine);
    expect(driver.bodies(driver.run(ALICE, consume(1)))).toEqual(['b'.repeat(20)]);
  });
});
