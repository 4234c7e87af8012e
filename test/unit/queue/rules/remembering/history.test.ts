import { describe, expect, it } from 'vitest';
import { incarnation, queueId } from '../../../../../src/lib/ids.ts';
import { messageBlockBytes } from '../../../../../src/message/message-block.ts';
import { writeCommand, writeContinue } from '../../../../../src/queue/commands/command-table.ts';
import { writeAssembledEnqueue, writeEnqueue, writePiece } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import { historyId } from '../../../../../src/queue/commands/histories.ts';
import type { QueueConfig, Retention } from '../../../../../src/queue/commands/queue-config.ts';
import { checkInvariants } from '../../../../harness/queue/invariants.ts';
import {
  ALICE,
  BOB,
  consume,
  declare,
  enqueue,
  get,
  message,
  outcomes,
  QUEUE,
  ShardDriver,
  settle,
} from '../../../../harness/queue/shard-driver.ts';
import { consumerViews } from '../../../../harness/queue/shard-views.ts';

const HISTORY = historyId(QUEUE);
const OTHER = queueId(8);
const ALL: Retention = {};
const BLOCK_BYTES = messageBlockBytes(message('a'));

function keeping(history: Retention | undefined, ...bodies: string[]): ShardDriver {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, { history }));
  for (const body of bodies) driver.run(ALICE, enqueue(body));
  return driver;
}

let readers = 900;
const read = (driver: ShardDriver, queue = HISTORY): string[] => {
  const offset = { from: 'first' } as const;
  return driver.bodies(driver.run(BOB, consume(++readers, { queue, offset })));
};
const change = (driver: ShardDriver, revision: number, config: Partial<QueueConfig>): void => {
  driver.run(ALICE, declare(QUEUE, { revision, ...config }));
  checkInvariants(driver.machine);
};
const livingBytes = (driver: ShardDriver): number =>
  [...driver.machine.liveReferences(0, Number.MAX_SAFE_INTEGER)]
    .flatMap(({ accounted }) => accounted)
    .reduce((sum, bytes) => sum + bytes, 0);

describe('the history of a queue', () => {
  it('has what came into the queue, in that order, when it has left', () => {
    const driver = keeping(ALL, 'a', 'b', 'c');
    driver.run(ALICE, consume(1));
    driver.run(ALICE, settle(Settlement.discard, 1, 2, 2), settle(Settlement.settle, 1, 1, 3));
    expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 0, unacked: 0, bytes: 0 });
    expect(read(driver)).toEqual(['a', 'b', 'c']);
    driver.restore();
    expect(read(driver)).toEqual(['a', 'b', 'c']);
    expect(driver.machine.messageCounts).toEqual({ ready: 0, unacked: 0, resting: 0 });
    expect([...driver.machine.queueIds()]).toEqual([QUEUE]);
    checkInvariants(driver.machine);
  });

  it('has a message once that comes back, and not what the queue has refused or had before', () => {
    const driver = new ShardDriver();
    const length = { maxMessages: 1, maxBytes: undefined, overflow: 'reject-publish' } as const;
    driver.run(ALICE, declare(QUEUE, { history: ALL, length, deduplication: { header: 'id' } }));
    const ids = [{ header: 'id', digest: [1, 2, 3] as const }];
    const job = (body: string) => (out: Parameters<typeof writeEnqueue>[0]) =>
      writeEnqueue(out, [QUEUE], { ...message(body), ids });
    driver.run(ALICE, job('a'));
    driver.run(ALICE, consume(1, { prefetch: 1 }));
    driver.run(ALICE, job('double'));
    driver.run(ALICE, enqueue('b'));
    expect(outcomes(driver.run(ALICE, enqueue('one too many')))).toEqual([{ kind: 'refused' }]);
    driver.run(ALICE, settle(Settlement.return, 1, 1, 1));
    expect(read(driver)).toEqual(['a', 'b']);
    checkInvariants(driver.machine);
  });

  it('does not have again what comes out of it', () => {
    const driver = keeping(ALL, 'a');
    driver.run(ALICE, out => writeEnqueue(out, [QUEUE], { ...message('again'), isReplayed: true }));
    expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 2 });
    expect(read(driver)).toEqual(['a']);
  });

  it('accounts for the whole body when the queue has let go of it', () => {
    const driver = keeping(ALL);
    driver.run(ALICE, declare(OTHER, { history: ALL }), enqueue('a', QUEUE, OTHER), enqueue('b'));
    driver.run(
      ALICE,
      out => writeCommand(out, { kind: 'purge', queue: QUEUE }),
      out => writeCommand(out, { kind: 'purge', queue: OTHER }),
    );
    expect(livingBytes(driver)).toBe(2 * BLOCK_BYTES);
    expect([read(driver), read(driver, historyId(OTHER))]).toEqual([['a', 'b'], ['a']]);
  });

  it('has messages that come in several pieces', () => {
    const driver = keeping(ALL);
    driver.run(
      ALICE,
      out => writePiece(out, 1, new TextEncoder().encode('piece')),
      out => writeAssembledEnqueue(out, [QUEUE], 1, message('')),
    );
    driver.run(ALICE, get(1, QUEUE, false), settle(Settlement.settle, 1, 1, 1));
    expect(read(driver)).toEqual(['piece']);
    checkInvariants(driver.machine);
    driver.run(ALICE, out =>
      writeCommand(out, { kind: 'delete-queue', queue: QUEUE, ifUnused: false, ifEmpty: false }),
    );
    expect(livingBytes(driver)).toBe(0);
  });

  it.each<[string, Retention, string[]]>([
    ['messages', { maxMessages: 2 }, ['c', 'd']],
    ['bytes', { maxBytes: 3 * BLOCK_BYTES }, ['b', 'c', 'd']],
    ['an age', { maxAgeMs: 2 }, ['d']],
  ])('keeps at most a number of %s', (_, history, expected) => {
    const driver = keeping(history, 'a', 'b', 'c', 'd');
    expect(read(driver)).toEqual(expected);
    expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 4 });
    checkInvariants(driver.machine);
  });

  it('is for readers alone: no other command can name it', () => {
    const driver = keeping(ALL, 'a');
    const effects = driver.run(
      BOB,
      enqueue('b', HISTORY),
      get(1, HISTORY),
      out => writeCommand(out, { kind: 'purge', queue: HISTORY }),
      out => writeCommand(out, { kind: 'delete-queue', queue: HISTORY, ifUnused: false, ifEmpty: false }),
      declare(HISTORY),
      out => writeCommand(out, { kind: 'count', queue: HISTORY }),
    );
    const no = { kind: 'no-such-queue' };
    expect(outcomes(effects)).toEqual([
      { kind: 'moving' },
      no,
      no,
      no,
      no,
      { kind: 'counted', ready: 1, consumers: 0 },
    ]);
    expect(read(driver)).toEqual(['a']);
  });

  it('stays when its queue is purged, and goes with it', () => {
    const driver = keeping(ALL, 'a', 'b');
    driver.run(ALICE, out => writeCommand(out, { kind: 'purge', queue: QUEUE }));
    driver.run(BOB, consume(1, { queue: HISTORY, offset: { from: 'first' } }));
    const effects = driver.run(ALICE, out =>
      writeCommand(out, { kind: 'delete-queue', queue: QUEUE, ifUnused: false, ifEmpty: false }),
    );
    expect(effects.consumersCancelled).toMatchObject([{ node: BOB, consumer: 1 }]);
    expect(effects.queuesDeleted).toMatchObject([{ id: QUEUE }]);
    expect(livingBytes(driver)).toBe(0);
    expect(outcomes(driver.run(BOB, consume(2, { queue: HISTORY })))).toEqual([{ kind: 'no-such-queue' }]);
    checkInvariants(driver.machine);
  });

  it('begins and ends while the queue lives, and goes on behind the offsets that were', () => {
    const driver = keeping(undefined, 'before');
    change(driver, 1, { history: ALL });
    driver.run(ALICE, enqueue('a'), enqueue('b'));
    driver.run(BOB, consume(1, { queue: HISTORY, offset: { from: 'first' }, deliverThrough: 1 }));
    change(driver, 2, {});
    expect(consumerViews(driver.machine, BOB, incarnation(1))).toMatchObject([{ state: 'dismissed', unsettled: 1 }]);
    expect(outcomes(driver.run(BOB, consume(2, { queue: HISTORY })))).toEqual([{ kind: 'no-such-queue' }]);
    driver.run(ALICE, enqueue('between'));
    driver.restore();
    change(driver, 3, { history: ALL });
    driver.run(ALICE, enqueue('c'));
    driver.run(BOB, out => writeCommand(out, { kind: 'close', consumer: 1 as never }));
    const effects = driver.run(BOB, consume(3, { queue: HISTORY, offset: { from: 'first' } }));
    expect([driver.bodies(effects), effects.deliveries.offsetAt(0)]).toEqual([['c'], 2]);
    driver.lead(writeContinue);
    checkInvariants(driver.machine);
    expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 5 });
  });
});
