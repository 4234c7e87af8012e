import { describe, expect, it } from 'vitest';
import { consumerId, type QueueId } from '../../../../../src/lib/ids.ts';
import { writeCommand, writeContinue } from '../../../../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../../../../src/queue/commands/command-writers.ts';
import { DeadLetterEnd, Settlement } from '../../../../../src/queue/commands/commands.ts';
import type { DepartureRefusal } from '../../../../../src/queue/commands/effects.ts';
import { HELD_GROUPS_MAX } from '../../../../../src/queue/commands/limits.ts';
import { withPartition } from '../../../../../src/queue/commands/partition-numbers.ts';
import type { QueueConfig } from '../../../../../src/queue/commands/queue-config.ts';
import { expectToReach } from '../../../../harness/expect-to-reach.ts';
import { checkInvariants } from '../../../../harness/queue/invariants.ts';
import {
  adopt,
  count,
  credit,
  divide,
  followed,
  move,
  NO_CREDIT,
  OTHER,
  readyOf,
  SOURCE,
  stateOf,
  told,
} from '../../../../harness/queue/moves-driver.ts';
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
  type Write,
} from '../../../../harness/queue/shard-driver.ts';

describe('a queue that moves with its messages', () => {
  const deadLetter = { exchange: 'dead', routingKey: undefined, atMostOnce: true };
  const ended: Write = out => writeCommand(out, { kind: 'end-part', queue: QUEUE, topologyIndex: 9 });

  /** The old shard keeps one unacknowledged message and two others. */
  function divided(config: Partial<QueueConfig> = { deadLetter }) {
    const [from, to] = [new ShardDriver(), new ShardDriver()];
    from.run(ALICE, declare(QUEUE, config), enqueue('a'), enqueue('b'), enqueue('c'));
    from.run(ALICE, consume(1, { prefetch: 1 }));
    from.run(BOB, count);
    move(from, to, divide);
    return { from, to };
  }

  it('counts deliveries of the old shard for its rate, but waits only briefly for those from before it had one', () => {
    const { from, to } = divided();
    from.run(ALICE, consume(2), settle(Settlement.return, 2, 1, 2));
    for (let i = 3; i < 200; i++) from.run(ALICE, settle(Settlement.return, 2, i, i));
    to.run(ALICE, followed, out => writeCommand(out, { kind: 'set-rate', queue: QUEUE, perSecond: 10 }));
    expect(to.bodies(to.run(ALICE, told(from), consume(3), enqueue('d')))).toEqual([]);
    to.waitedMs += 1_200;
    expect(to.bodies(to.lead(writeContinue))).toEqual(['d']);
  });

  it('leaves them behind, takes new ones in the new shard only, and moves once at a time', () => {
    const { from, to } = divided();
    expect([readyOf(from), readyOf(to)]).toEqual([2, 0]);
    expect(outcomes(from.run(ALICE, enqueue('d'), enqueue('e', QUEUE, OTHER)))).toEqual([
      { kind: 'moving' },
      { kind: 'moving' },
    ]);
    expect(divide(from, ALICE, BOB)).toEqual([{ queue: QUEUE, obstacle: 'gone' }]);
    expect(outcomes(from.run(ALICE, adopt(stateOf(from))))).toEqual([{ kind: 'moving' }]);
    expect(outcomes(to.run(ALICE, enqueue('d')))).toEqual([]);
    expect(readyOf(to)).toBe(1);
  });

  it('is counted and emptied in the old shard only by nodes that know of the move', () => {
    const { from } = divided();
    expect(outcomes(from.run(ALICE, count, get(5)))).toEqual([{ kind: 'moving' }, { kind: 'moving' }]);
    from.lead(out => writeCommand(out, { kind: 'departed', queue: QUEUE, topologyIndex: 5 }));
    expect(outcomes(from.run(ALICE, count))).toEqual([{ kind: 'moving' }]);
    from.sender(ALICE).topologyIndex = 5;
    expect(outcomes(from.run(ALICE, count))).toEqual([{ kind: 'counted', ready: 2, consumers: 1 }]);
    const remove: Write = out =>
      writeCommand(out, { kind: 'delete-queue', queue: QUEUE, ifUnused: false, ifEmpty: true });
    expect(outcomes(from.run(ALICE, remove))).toEqual([{ kind: 'not-empty' }]);
  });

  it('numbers dead letters in each shard so that no target takes them for the same', () => {
    const { from, to } = divided();
    const discard = settle(Settlement.discard, 1, 1, 1);
    from.run(ALICE, discard);
    expect(from.machine.deadLetterBox(QUEUE)?.firstNumber).toBe(1);
    to.run(ALICE, enqueue('d'), consume(1), followed);
    to.run(ALICE, discard);
    expect(to.machine.deadLetterBox(QUEUE)?.firstNumber).toBe(4);
  });

  it('ends in the old shard with the last message and dead letter, and is remembered there', () => {
    expectToReach('shard.queue-adopted', 'shard.part-ended');
    const { from, to } = divided();
    const left = () => [...from.machine.leftPartitions()].map(one => one.left);
    from.lead(out => writeCommand(out, { kind: 'departed', queue: QUEUE, topologyIndex: 5 }));
    from.run(ALICE, credit(1));
    expect(left()).toEqual(['messages']);
    from.run(ALICE, settle(Settlement.settle, 1, 1, 2), settle(Settlement.discard, 1, 3, 3));
    expect(left()).toEqual(['letters']);
    from.lead(out =>
      writeCommand(out, { kind: 'letters-done', queue: QUEUE, how: DeadLetterEnd.delivered, numbers: [1] }),
    );
    expect(left()).toEqual([undefined]);
    from.restore();
    from.lead(ended);
    from.restore();
    checkInvariants(from.machine);
    expect([left(), readyOf(from)]).toEqual([[], undefined]);
    expect(outcomes(from.run(ALICE, enqueue('d')))).toEqual([{ kind: 'moving' }]);
    expect(to.machine.queueTraffic(QUEUE)).toMatchObject({ published: 0, delivered: 1 });
  });

  it('keeps its messages in the old shard, unless it was deleted', () => {
    const { from } = divided();
    from.lead(out => writeCommand(out, { kind: 'departed', queue: QUEUE, topologyIndex: 5 }));
    from.lead(ended);
    expect(readyOf(from)).toBe(2);
    from.lead(out => writeCommand(out, { kind: 'drop-part', queue: QUEUE, topologyIndex: 9 }));
    expect(readyOf(from)).toBeUndefined();
  });

  it('does not move again while it has messages in the old shard', () => {
    const { to } = divided();
    to.run(ALICE, followed);
    expect(divide(to, ALICE)).toEqual([{ queue: QUEUE, obstacle: 'parts' }]);
  });

  it.each<[string, DepartureRefusal, Partial<QueueConfig>]>([
    ['ids of its messages', 'ids', { deduplication: { header: 'id' } }],
    ['messages that expire at once', 'ttl', { messageTtlMs: 10 }],
  ])('stays with %s', (_what, obstacle, config) => {
    const shard = new ShardDriver();
    shard.run(ALICE, declare(QUEUE, config), enqueue('a'));
    expect(shard.machine.divisionOf(QUEUE)).toBe(obstacle);
    expect(divide(shard, ALICE)).toEqual([{ queue: QUEUE, obstacle }]);
  });

  it('leaves no circuit breaker open in the numbers of the new shard', () => {
    const { from, to } = divided({ circuitBreaker: 3 });
    from.run(ALICE, credit(1));
    from.run(ALICE, settle(Settlement.return, 1, 1, 3));
    const state = () => {
      const { circuitOpenSinceMs, consumersOnTrial } = from.machine.browser.partitionNumbers(QUEUE);
      return [circuitOpenSinceMs > 0, consumersOnTrial];
    };
    expect(state()).toEqual([true, 0]);
    from.lead(out => writeCommand(out, { kind: 'departed', queue: QUEUE, topologyIndex: 1 }));
    from.sender(ALICE).topologyIndex = 1;
    from.run(ALICE, out => writeCommand(out, { kind: 'purge', queue: QUEUE }));
    expect([...from.machine.leftPartitions()]).toEqual([{ queue: QUEUE, move: 1, left: undefined }]);
    expect(state()).toEqual([false, 0]);
    expect(readyOf(to)).toBe(0);
  });

  it('keeps the active one of several consumers', () => {
    const [from, to] = [new ShardDriver(), new ShardDriver()];
    from.run(ALICE, declare(QUEUE, { singleActive: true }));
    from.run(ALICE, consume(1, NO_CREDIT), consume(2, NO_CREDIT), consume(3, { ...NO_CREDIT, priority: 5 }));
    from.run(ALICE, out => writeCommand(out, { kind: 'close', consumer: consumerId(1) }), enqueue('a'));
    from.run(BOB, count);
    expect(from.machine.singleActive(QUEUE)?.consumer).toBe(3);
    move(from, to, divide);
    expect(to.machine.singleActive(QUEUE)?.consumer).toBe(3);
  });

  it.each<[string, Partial<QueueConfig>]>([
    ['priorities', { maxPriority: 3 }],
    ['a length limit that drops messages', { length: { maxMessages: 1_000, overflow: 'drop-head' } }],
  ])('has its surplus for a moment with %s', (_what, config) => {
    const shard = new ShardDriver();
    shard.run(ALICE, declare(QUEUE, config), enqueue('a'));
    expect(shard.machine.divisionOf(QUEUE)).toBe('surplus');
    expect(divide(shard, ALICE)).toEqual([{ queue: QUEUE, obstacle: undefined }]);
  });

  it('keeps its messages together if an operator has set its rate, which each shard would deliver', () => {
    const shard = new ShardDriver();
    const setRate = (perSecond: number) => {
      shard.run(ALICE, out => writeCommand(out, { kind: 'set-rate', queue: QUEUE, perSecond }));
      return shard.machine.divisionOf(QUEUE);
    };
    shard.run(ALICE, declare(QUEUE), enqueue('a'));
    expect([setRate(10), setRate(0)]).toEqual(['rate', 'free']);
  });

  it('should be empty if it soon refuses or drops messages', () => {
    const shard = new ShardDriver();
    const divisionWith = (length: QueueConfig['length'], queue: QueueId) => {
      shard.run(ALICE, declare(queue, { length }));
      return shard.machine.divisionOf(queue);
    };
    expect(divisionWith({ maxMessages: 999, overflow: 'reject-publish' }, QUEUE)).toBe('messages');
    expect(divisionWith({ maxMessages: 0, overflow: 'drop-head' }, QUEUE)).toBe('messages');
    expect(divisionWith({ maxBytes: 1_000, overflow: 'reject-publish' }, OTHER)).toBe('messages');
    expect(divisionWith({ maxMessages: 1_000, overflow: 'reject-publish' }, SOURCE)).toBe('free');
  });

  it('refuses publishes above its length limit, which includes the messages that it has left behind', () => {
    const { from, to } = divided({ length: { maxMessages: 4, overflow: 'reject-publish' } });
    to.run(ALICE, consume(1, NO_CREDIT), followed);
    expect(outcomes(to.run(ALICE, enqueue('d'), enqueue('e')))).toEqual([]);
    expect(outcomes(to.run(ALICE, enqueue('f')))).toEqual([{ kind: 'refused' }]);
    from.run(ALICE, settle(Settlement.settle, 1, 1, 1), credit(1));
    to.run(ALICE, told(from));
    expect(outcomes(to.run(ALICE, enqueue('fits')))).toEqual([]);
  });

  it('is in use while a client gets the messages that it has left behind', () => {
    const { from, to } = divided({ expiresMs: 1_000 });
    to.run(ALICE, followed);
    const wait = (ms: number): void => {
      to.waitedMs += ms;
      to.lead(writeContinue);
    };
    wait(900);
    from.lead(out => writeCommand(out, { kind: 'departed', queue: QUEUE, topologyIndex: 1 }));
    from.run(ALICE, get(5));
    to.run(ALICE, told(from));
    wait(900);
    expect(to.machine.queueCounts(QUEUE)).toBeDefined();
    wait(200);
    expect(to.machine.queueCounts(QUEUE)).toBeUndefined();
  });

  it.each<[string, Partial<QueueConfig>]>([
    ['a rate of groups', { groupHeader: 'g', groupRate: 5 }],
    ['a rate', { rate: { perSecond: 100, burst: 100 } }],
    ['a circuit breaker', { circuitBreaker: 5 }],
    ['a single active consumer', { singleActive: true }],
  ])('makes new messages wait for all of them with %s', (_what, config) => {
    const { from, to } = divided({ ...config, deadLetter });
    expect([readyOf(from), readyOf(to)]).toEqual([2, 0]);
    to.run(ALICE, enqueue('d'));
    to.restore();
    checkInvariants(to.machine);
  });

  describe.each<[string, Partial<QueueConfig>]>([
    ['groups', { groupHeader: 'g' }],
    ['groups that take turns', { groupHeader: 'g', fairTurns: true }],
    ['groups with several places', { groupHeader: 'g', groupConcurrency: 3 }],
  ])('with %s', (_what, config) => {
    const job =
      (body: string, messageGroup: number): Write =>
      out =>
        writeEnqueue(out, [QUEUE], { ...message(body), messageGroups: [{ header: 'g', number: messageGroup }] });
    const got = (shard: ShardDriver, ...writes: Write[]): string[] => {
      const bodies = shard.bodies(shard.run(ALICE, ...writes));
      checkInvariants(shard.machine);
      shard.restore();
      checkInvariants(shard.machine);
      return bodies;
    };

    it('holds back the groups that have messages in the old shard', () => {
      const [from, to] = [new ShardDriver(), new ShardDriver()];
      from.run(ALICE, declare(QUEUE, config), consume(1, { prefetch: 2 }), job('a1', 1), job('b1', 2), job('a2', 1));
      from.run(BOB, count);
      move(from, to, divide);
      to.run(ALICE, consume(1), followed);
      expect(got(to, job('a3', 1), job('b2', 2), job('c1', 3), job('a4', 1), enqueue('alone'))).toEqual([
        'c1',
        'alone',
      ]);
      const isNext = config.groupConcurrency === undefined;
      expect(got(from, settle(Settlement.settle, 1, 2, 2))).toEqual(isNext ? [] : ['a2']);
      expect(got(to, told(from))).toEqual(['b2']);
      expect(got(from, settle(Settlement.settle, 1, 1, 1))).toEqual(isNext ? ['a2'] : []);
      expect(got(to, told(from))).toEqual([]);
      from.run(ALICE, settle(Settlement.settle, 1, 3, 3));
      expect(got(to, told(from))[0]).toBe('a3');
      got(to, settle(Settlement.settle, 1, 1, 4));
      expect(readyOf(to)).toBe(0);
    });

    it('delivers nothing while the old shard has too many groups to name them', () => {
      const [from, to] = [new ShardDriver(), new ShardDriver()];
      const messageGroups = Array.from({ length: HELD_GROUPS_MAX + 1 }, (_, i) => i + 1);
      from.run(
        ALICE,
        declare(QUEUE, config),
        ...messageGroups.map(messageGroup => job(`${messageGroup}`, messageGroup)),
      );
      from.run(BOB, count);
      move(from, to, divide);
      to.run(ALICE, consume(1), followed);
      expect(got(to, job('first', 1), job('second', 2), job('new', HELD_GROUPS_MAX + 2), get(5))).toEqual([]);
      from.run(ALICE, consume(1, { prefetch: 1 }));
      from.run(ALICE, settle(Settlement.settle, 1, 1, 1));
      expect(got(to, told(from)).sort()).toEqual(['first', 'new']);
      expect(got(to, settle(Settlement.settle, 1, 1, 2), told(from))).toEqual([]);
      from.run(ALICE, out => writeCommand(out, { kind: 'purge', queue: QUEUE }), settle(Settlement.settle, 1, 2, 2));
      expect(got(to, told(from))).toEqual(['second']);
    });
  });

  it.each<[string, DepartureRefusal | undefined, Write]>([
    ['moves while a client holds one that it got without a consumer', undefined, get(5)],
    [
      'stays while a task holds one',
      'taken',
      out => writeCommand(out, { kind: 'get', queue: QUEUE, consumer: consumerId(5), autoSettle: false, position: 1 }),
    ],
  ])('%s', (_what, obstacle, take) => {
    const shard = new ShardDriver();
    shard.run(ALICE, declare(), consume(1, { deliverThrough: 0 }), enqueue('a'), enqueue('b'), take);
    expect(divide(shard, ALICE)).toEqual([{ queue: QUEUE, obstacle }]);
  });

  const whole = ({ machine }: ShardDriver) =>
    withPartition({ ...machine.queueCounts(QUEUE), ...machine.queueTraffic(QUEUE) }, machine.otherPartition(QUEUE));
  it('has positions that name one message, whichever shard has it', () => {
    const [from, to] = [new ShardDriver(), new ShardDriver()];
    from.run(ALICE, declare(), enqueue('a'), enqueue('b'), consume(1, NO_CREDIT));
    move(from, to, divide);
    to.run(ALICE, enqueue('c'));
    const places = ({ machine }: ShardDriver) =>
      machine.browser.messages(QUEUE, undefined, { countMax: 10, bytesMax: 1_000 }).messages;
    const [old, young] = [places(from), places(to)].map(all => all.map(({ position }) => position));
    expect(old).toEqual([0, 1]);
    expect(young![0]).toBeGreaterThanOrEqual(from.machine.browser.partitionEnd(QUEUE)!);
    expect(to.machine.browser.partitionEnd(QUEUE)).toBeUndefined();
  });

  it('has the numbers of all its messages in its new shard, also when the last one has left the old one', () => {
    const [from, to] = [new ShardDriver(), new ShardDriver()];
    from.run(ALICE, declare(), enqueue('a'), enqueue('b'), enqueue('c'), consume(1, { prefetch: 2 }));
    from.run(ALICE, settle(Settlement.settle, 1, 1, 1));
    const before = whole(from);
    move(from, to, divide);
    expect(whole(to)).toEqual(before);
    to.run(ALICE, enqueue('d'));
    from.run(ALICE, settle(Settlement.settle, 1, 2, 2));
    const early = told(from);
    from.run(ALICE, settle(Settlement.settle, 1, 3, 3));
    to.run(ALICE, told(from));
    const after = { ready: 1, unacked: 0, published: 4, delivered: 3, settled: 3 };
    expect(whole(to)).toMatchObject(after);
    // What an earlier leader tells late, or of another move, changes nothing.
    to.run(BOB, early, told(from, 2));
    to.restore();
    expect(whole(to)).toMatchObject(after);
    const [next, last] = [new ShardDriver(), new ShardDriver()];
    to.run(ALICE, consume(1), followed);
    move(to, next, divide);
    expect(whole(next)).toMatchObject({ ...after, ready: 0, unacked: 1, delivered: 4 });
    to.run(ALICE, settle(Settlement.settle, 1, 1, 1));
    next.run(ALICE, told(to, 2), enqueue('e'));
    move(next, last, divide);
    expect(whole(last)).toMatchObject({ ready: 1, unacked: 0, published: 5, delivered: 4, settled: 4 });
  });
});
