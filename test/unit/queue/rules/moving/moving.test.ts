import { describe, expect, it } from 'vitest';
import { digestOf } from '../../../../../src/lib/digest.ts';
import { consumerId, groupId, incarnation, type QueueId } from '../../../../../src/lib/ids.ts';
import { VERSIONS } from '../../../../../src/lib/versions.ts';
import { LASTING } from '../../../../../src/message/message-block.ts';
import { writeCommand, writeContinue } from '../../../../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../../../../src/queue/commands/command-writers.ts';
import { DeadLetterEnd, Settlement } from '../../../../../src/queue/commands/commands.ts';
import { CIRCUIT_PAUSE_MS, FOLLOW_MS_MAX } from '../../../../../src/queue/commands/limits.ts';
import type { QueueConfig } from '../../../../../src/queue/commands/queue-config.ts';
import { NEVER } from '../../../../../src/queue/commands/shard-time.ts';
import { moveNumberOf } from '../../../../../src/queue/rules/moving/moving.ts';
import { ShardMachine } from '../../../../../src/queue/shard-machine.ts';
import { ShardState } from '../../../../../src/queue/state/shard-state.ts';
import { expectToReach } from '../../../../harness/expect-to-reach.ts';
import { checkInvariants } from '../../../../harness/queue/invariants.ts';
import {
  adopt,
  count,
  credit,
  deadLetter,
  depart,
  followed,
  marked,
  move,
  NO_CREDIT,
  OTHER,
  readyOf,
  SOURCE,
  stateOf,
} from '../../../../harness/queue/moves-driver.ts';
import {
  ALICE,
  BOB,
  consume,
  declare,
  dump,
  enqueue,
  expectEqualPages,
  get,
  message,
  outcomes,
  PageStore,
  pagesOf,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../../../../harness/queue/shard-driver.ts';

describe('a queue that moves to another shard', () => {
  it('stays while it has a message, also an unacknowledged one', () => {
    const shard = new ShardDriver();
    shard.run(ALICE, declare(), enqueue('a'));
    expect(depart(shard, ALICE)).toEqual([{ queue: QUEUE, obstacle: 'messages' }]);
    shard.run(ALICE, consume(1));
    expect(depart(shard, ALICE)).toEqual([{ queue: QUEUE, obstacle: 'messages' }]);
    shard.run(ALICE, settle(Settlement.settle, 1, 1, 1));
    expect(depart(shard, ALICE)).toEqual([{ queue: QUEUE, obstacle: undefined }]);
  });

  it('stays while a sender may have publishes under way to it', () => {
    const shard = new ShardDriver();
    shard.run(ALICE, declare());
    shard.run(BOB, count);
    expect(depart(shard, ALICE)).toEqual([{ queue: QUEUE, obstacle: 'publishes' }]);
    const { incarnation: started, nextSequence } = shard.sender(BOB);
    const ahead = [
      { node: ALICE, incarnation: incarnation(1), through: 1 },
      { node: BOB, incarnation: started, through: nextSequence },
    ];
    const proposed = shard.lead(out =>
      writeCommand(out, { kind: 'depart', queue: QUEUE, to: groupId(2), senders: ahead }),
    );
    expect(proposed.departures).toEqual([{ queue: QUEUE, obstacle: 'publishes' }]);
  });

  it('stays if it ends with its last consumer', () => {
    const shard = new ShardDriver();
    shard.run(ALICE, declare(QUEUE, { autoDelete: true }), consume(1));
    expect(depart(shard, ALICE)).toEqual([{ queue: QUEUE, obstacle: 'auto-delete' }]);
  });

  it('stays with its history', () => {
    const shard = new ShardDriver();
    shard.run(ALICE, declare(QUEUE, { history: { maxBytes: 1_000, maxAgeMs: undefined } }));
    expect(depart(shard, ALICE)).toEqual([{ queue: QUEUE, obstacle: 'history' }]);
  });

  it('takes along its numbers and its pause', () => {
    const [from, to] = [new ShardDriver(), new ShardDriver()];
    from.run(ALICE, declare(), enqueue('a'), enqueue('b'), consume(1));
    from.run(ALICE, settle(Settlement.settle, 1, 1, 2), out =>
      writeCommand(out, { kind: 'pause', queue: QUEUE, isPaused: true }),
    );
    const [before, traffic] = [from.machine.queueCounts(QUEUE), from.machine.queueTraffic(QUEUE)];
    expect(traffic).toMatchObject({ published: 2, settled: 2 });
    move(from, to);
    expect(to.machine.queueCounts(QUEUE)).toEqual(before);
    expect(to.machine.queueTraffic(QUEUE)).toEqual(traffic);
    to.run(ALICE, enqueue('c'));
    to.restore();
    expect(to.machine.queueTraffic(QUEUE)).toEqual({ ...traffic, published: 3 });
    expect(from.machine.queueCounts(QUEUE)).toBeUndefined();
  });

  it.each([
    ['ahead of', 0, 5_000],
    ['behind', 5_000, 0],
  ])('keeps its ids and its rate in a shard whose time is %s that of the old one', (_, fromMs, toMs) => {
    const identified: Write = out =>
      writeEnqueue(out, [QUEUE], { ...message('a'), ids: [{ header: 'id', digest: digestOf('a') }] });
    const deduplication = { header: 'id', window: { ms: 2_000, idsMax: 100 } };
    const [from, to] = [new ShardDriver(), new ShardDriver()];
    from.waitedMs = 3_000 + fromMs;
    to.waitedMs = 3_000 + toMs;
    from.run(ALICE, declare(QUEUE, { deduplication, rate: { perSecond: 1, burst: 1 } }), consume(1), identified);
    from.run(ALICE, settle(Settlement.settle, 1, 1, 1));
    move(from, to);
    expect(to.run(ALICE, consume(2), followed, identified, enqueue('b')).deliveries).toHaveLength(0);
    expect(readyOf(to)).toBe(1);
    to.waitedMs += 1_100;
    expect(to.run(ALICE, count).deliveries).toHaveLength(1);
    to.waitedMs += 1_100;
    to.run(ALICE, identified);
    expect(to.machine.queueTraffic(QUEUE)?.published).toBe(3);
    expect(to.machine.queueEndings(QUEUE)?.deduplicated).toBe(1);
  });

  it('is tried soon after an outage, although the time of its old shard is an hour ahead', () => {
    const [from, to] = [new ShardDriver(), new ShardDriver()];
    from.waitedMs = 3_600_000;
    to.waitedMs = 10_000;
    from.run(ALICE, declare(QUEUE, { circuitBreaker: 2 }), enqueue('a'), enqueue('b'), consume(1));
    from.run(ALICE, settle(Settlement.failed, 1, 1, 2));
    from.waitedMs += 2_000;
    expect(from.run(ALICE, count).deliveries).toHaveLength(1);
    from.run(ALICE, settle(Settlement.failed, 1, 3, 3));
    from.run(ALICE, out => writeCommand(out, { kind: 'purge', queue: QUEUE }));
    move(from, to);
    expect(to.run(ALICE, consume(2), followed, enqueue('c')).deliveries).toHaveLength(0);
    to.waitedMs += 2 * CIRCUIT_PAUSE_MS;
    expect(to.run(ALICE, count).deliveries).toHaveLength(1);
  });

  it('has nothing done with it in its old shard, and no message goes past it', () => {
    const shard = new ShardDriver();
    shard.run(ALICE, declare(), declare(OTHER));
    depart(shard, ALICE);
    const moving = { kind: 'moving' };
    const asked = [
      declare(),
      enqueue('a'),
      enqueue('b', QUEUE, OTHER),
      deadLetter(1, OTHER, QUEUE),
      count,
      get(3),
      consume(4),
    ];
    expect(outcomes(shard.run(ALICE, ...asked))).toEqual(asked.map(() => moving));
    expect(readyOf(shard, OTHER)).toBe(0);
  });

  it('is adopted once, and not after it was deleted', () => {
    const [from, to] = [new ShardDriver(), new ShardDriver()];
    from.run(ALICE, declare());
    move(from, to);
    to.run(ALICE, enqueue('a'));
    expect(outcomes(to.run(BOB, adopt(stateOf(from))))).toEqual([]);
    expect(readyOf(to)).toBe(1);
    to.run(ALICE, out => writeCommand(out, { kind: 'delete-queue', queue: QUEUE, ifUnused: false, ifEmpty: false }));
    expect(outcomes(to.run(BOB, adopt(stateOf(from))))).toEqual([{ kind: 'no-such-queue' }]);
  });

  it('comes back from a leader that knows where it was, and not by a late repetition', () => {
    const [from, to] = [new ShardDriver(), new ShardDriver()];
    from.run(ALICE, declare());
    from.run(BOB, count);
    move(from, to);
    from.lead(out => writeCommand(out, { kind: 'departed', queue: QUEUE, topologyIndex: 5 }));
    expect(depart(to, ALICE)).toEqual([{ queue: QUEUE, obstacle: undefined }]);
    expect(outcomes(from.run(ALICE, adopt(stateOf(to))))).toEqual([{ kind: 'moving' }]);
    from.sender(ALICE).topologyIndex = 5;
    from.run(ALICE, count);
    expect(outcomes(from.run(BOB, adopt(stateOf(to))))).toEqual([{ kind: 'moving' }]);
    expect(outcomes(from.run(ALICE, adopt(stateOf(to)), enqueue('a')))).toEqual([]);
    expect(readyOf(from)).toBe(1);
    from.restore();
    checkInvariants(from.machine);
  });

  it.each([
    ['publish', marked],
    ['dead letter', deadLetter],
  ])('takes a %s once that comes again, whatever other queues have had', (_what, publish) => {
    const [from, to] = [new ShardDriver(), new ShardDriver()];
    from.run(ALICE, declare(), publish(1, QUEUE), consume(1));
    from.run(ALICE, settle(Settlement.settle, 1, 1, 1));
    to.run(ALICE, declare(OTHER));
    // The second one has reached the other queue, but not yet this one.
    to.run(BOB, publish(2, OTHER));
    move(from, to);
    expect(outcomes(to.run(ALICE, publish(1, QUEUE, OTHER), publish(2, QUEUE, OTHER)))).toEqual([]);
    expect([readyOf(to, QUEUE), readyOf(to, OTHER)]).toEqual([1, 2]);
    expect(outcomes(to.run(ALICE, publish(1, QUEUE, OTHER), publish(2, OTHER, QUEUE)))).toEqual([]);
    expect([readyOf(to, QUEUE), readyOf(to, OTHER)]).toEqual([1, 2]);
    to.run(ALICE, out => writeCommand(out, { kind: 'letters-over', source: SOURCE, through: 9 }));
    checkInvariants(to.machine);
  });

  describe('and its consumers', () => {
    const ttl = { messageTtlMs: 0 };
    const follow = (consumer: number): Write[] => [consume(consumer, NO_CREDIT), credit(consumer), followed];

    /** Alice has the consumer 1, Bob 2 and 3. */
    function moved(config: Partial<QueueConfig> = {}) {
      const [from, to] = [new ShardDriver(), new ShardDriver()];
      from.run(ALICE, declare(QUEUE, config), consume(1));
      from.run(BOB, consume(2), consume(3));
      move(from, to);
      return { from, to };
    }

    it('has them in its new shard before their nodes ask for them', () => {
      const { to } = moved();
      const ifUnused: Write = out =>
        writeCommand(out, { kind: 'delete-queue', queue: QUEUE, ifUnused: true, ifEmpty: false });
      expect(outcomes(to.run(ALICE, count, ifUnused, consume(9, { exclusive: true })))).toEqual([
        { kind: 'counted', ready: 0, consumers: 3 },
        { kind: 'in-use' },
        { kind: 'exclusive-refused' },
      ]);
    });

    it('keeps messages without time or room until the last consumer is there, and gives them to the first in order', () => {
      const { to } = moved({ ...ttl, length: { maxMessages: 0, maxBytes: undefined, overflow: 'drop-head' } });
      const received = [to.run(BOB, ...follow(2)), to.run(BOB, enqueue('a')), to.run(ALICE, enqueue('b'))];
      to.restore();
      checkInvariants(to.machine);
      expect(received.flatMap(effects => to.bodies(effects))).toEqual([]);
      // Bob has not asked for the consumer 3: its client has gone while the queue was on its way.
      expect(outcomes(to.run(ALICE, count))).toEqual([{ kind: 'counted', ready: 2, consumers: 2 }]);
      expect(to.bodies(to.run(ALICE, ...follow(1)))).toEqual(['a', 'b']);
      checkInvariants(to.machine);
      expect(to.machine.nextDeadlineMs).toBe(NEVER);
    });

    it('does not wait for a node that has ended, and for others no longer than a few seconds', () => {
      expectToReach('shard.consumers-have-not-followed');
      for (const end of ['fence', 'time'] as const) {
        const { to } = moved(ttl);
        to.run(ALICE, ...follow(1), enqueue('a'));
        if (end === 'time') to.waitedMs = FOLLOW_MS_MAX;
        const effects = to.lead(
          end === 'time'
            ? writeContinue
            : out => writeCommand(out, { kind: 'fence', node: BOB, incarnation: incarnation(1) }),
        );
        expect(to.bodies(effects)).toEqual(['a']);
        checkInvariants(to.machine);
        to.run(ALICE, consume(4));
        expect(readyOf(to)).toBe(0);
      }
    });

    it('ignores commands from before it had left, and tells a consumer that asks too late that it is deleted', () => {
      const { from, to } = moved();
      from.lead(out => writeCommand(out, { kind: 'departed', queue: QUEUE, topologyIndex: 1 }));
      to.run(ALICE, followed);
      to.run(BOB, followed);
      from.run(BOB, count);
      to.run(ALICE, consume(5));
      move(to, from);
      from.run(ALICE, credit(5), out => writeCommand(out, { kind: 'close', consumer: consumerId(5) }));
      expect(outcomes(from.run(ALICE, count))).toEqual([{ kind: 'counted', ready: 0, consumers: 1 }]);
      from.run(BOB, out => writeCommand(out, { kind: 'delete-queue', queue: QUEUE, ifUnused: false, ifEmpty: false }));
      checkInvariants(from.machine);
      expect(outcomes(from.run(ALICE, consume(5, NO_CREDIT)))).toEqual([{ kind: 'no-such-queue' }]);
    });

    it('does not call a queue empty that has left', () => {
      const { from } = moved();
      const grant: Write = out =>
        writeCommand(out, {
          kind: 'grant',
          consumer: consumerId(1),
          prefetch: 0,
          deliverThrough: 5,
          bytesThrough: 10_000,
        });
      expect(outcomes(from.run(ALICE, grant))).toEqual([{ kind: 'moving' }]);
    });

    it('counts its moves', () => {
      const { from, to } = moved();
      expect(moveNumberOf(stateOf(from))).toBe(1);
      depart(to, ALICE, BOB);
      expect(moveNumberOf(stateOf(to))).toBe(2);
    });

    it('leaves them behind in shards of the version before', () => {
      const [from, to] = [new ShardDriver(), new ShardDriver()];
      for (const shard of [from, to]) shard.machine = new ShardMachine(new ShardState(VERSIONS.failureReasons));
      from.run(ALICE, declare(), consume(1));
      depart(from, ALICE);
      expect(moveNumberOf(stateOf(from))).toBeUndefined();
      expect(outcomes(to.run(ALICE, adopt(stateOf(from)), count))).toEqual([
        { kind: 'counted', ready: 0, consumers: 0 },
      ]);
    });
  });

  it('leaves the checkpoint of its new shard as it was when a known publish comes for a queue that does not exist', () => {
    const [from, to] = [new ShardDriver(), new ShardDriver()];
    const lasting =
      (queue: QueueId): Write =>
      out =>
        writeEnqueue(out, [queue], {
          ...message('one'),
          producerSequence: { publisher: [7, LASTING], number: 1, settledTo: 0 },
        });
    from.run(ALICE, declare(), lasting(QUEUE), out => writeCommand(out, { kind: 'purge', queue: QUEUE }));
    move(from, to);
    const store = new PageStore();
    store.write(dump(to.machine, to.index));
    to.run(ALICE, lasting(OTHER));
    const cut = to.machine.cut('changes', { term: 1, index: to.index });
    store.write(pagesOf(cut));
    cut.completed();
    expectEqualPages(store.sorted(), dump(to.machine, to.index));
  });

  it('goes on with the numbers of its dead letters', () => {
    const [from, to] = [new ShardDriver(), new ShardDriver()];
    const deadLetter = { exchange: 'dead', routingKey: undefined, atMostOnce: true };
    from.run(ALICE, declare(QUEUE, { deadLetter }), enqueue('a'), consume(1));
    from.run(ALICE, settle(Settlement.discard, 1, 1, 1));
    expect(depart(from, ALICE)).toEqual([{ queue: QUEUE, obstacle: 'letters' }]);
    from.lead(out =>
      writeCommand(out, { kind: 'letters-done', queue: QUEUE, how: DeadLetterEnd.delivered, numbers: [1] }),
    );
    from.run(BOB, count);
    move(from, to);
    to.run(ALICE, enqueue('b'), consume(1));
    to.run(ALICE, settle(Settlement.discard, 1, 1, 1));
    expect(to.machine.deadLetterBox(QUEUE)?.firstNumber).toBe(2);
  });
});
