import { beforeEach, describe, expect, it } from 'vitest';
import type {
  Attempt,
  DeadLetterResult,
  OnDeadLetterResult,
  OutgoingDeadLetter,
} from '../../../../src/broker/service/dead-letter-publisher.ts';
import type { ShardLink } from '../../../../src/cluster/shard/shard-link.ts';
import { incarnation, queueId } from '../../../../src/lib/ids.ts';
import { writeCommand } from '../../../../src/queue/commands/command-table.ts';
import { Settlement } from '../../../../src/queue/commands/commands.ts';
import { LeadingShard } from '../../../harness/cluster/leading-shard.ts';
import {
  ALICE,
  consume,
  declare,
  enqueue,
  publish,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../../../harness/queue/shard-driver.ts';
import { shardOverview } from '../../../harness/queue/shard-views.ts';

const LATER = queueId(8);
/** Stands for the home of each target. */
const HOME = 'home' as never;

const NOBODY: ShardLink = {
  isCongested: false,
  attached: () => {},
  answered: () => {},
  deliver: () => {},
  consumerCancelled: () => {},
  fetched: () => {},
  refused: () => {},
  detached: () => {},
};

describe('the leader of a shard with dead letters', () => {
  let shard: LeadingShard;
  let sender: ShardDriver;
  /** The immediate result of a dead letter. */
  let resultOf: (number: number) => DeadLetterResult;
  let sent: number[];
  /** Dead letters that were to wait for longer. */
  let postponed: number[];
  /** The homes that were told which dead letters will not be sent again. */
  let told: unknown[];
  /** The target of a dead letter, and whether it takes anything. Undefined: there is none, and the result is known at once. */
  let targetOf: ((number: number) => { readonly to: number; readonly isFull: boolean }) | undefined;
  /** The routing key of a dead letter for which there is no queue. */
  let keyOf: (number: number) => string | undefined;

  beforeEach(() => {
    shard = new LeadingShard();
    sender = new ShardDriver();
    sent = [];
    postponed = [];
    told = [];
    targetOf = undefined;
    keyOf = () => undefined;
    const router = {
      send: ({ number }: OutgoingDeadLetter, done: OnDeadLetterResult): Attempt => {
        const { to, isFull } = targetOf?.(number) ?? { to: undefined, isFull: false };
        if (isFull) return { state: 'full', to: queueId(to!) };
        sent.push(number);
        if (to === undefined) {
          done(number, resultOf(number), [], resultOf(number) === 'no-route' ? keyOf(number) : undefined);
          return { state: 'over' };
        }
        shard.clock.after(1, () => done(number, resultOf(number), [HOME]));
        return { state: 'sent', to: queueId(to) };
      },
      postpone: ({ number }: OutgoingDeadLetter, _delayMs: number, done: OnDeadLetterResult): Attempt => {
        postponed.push(number);
        shard.clock.after(1, () => done(number, 'delivered', []));
        return { state: 'sent', to: QUEUE };
      },
      over: (_letters: object, homes: Iterable<unknown>) => void told.push(...homes),
    };
    const monotonicMs = (): number => shard.clock.monotonicMs();
    shard.deadLetters = {
      router: () => router,
      monotonicMs,
      onProblem: () => {},
      isOver: () => false,
      heard: () => {},
    };
    shard.changeLeader();
    const attach = { attach: 1, answeredThrough: 0, consumers: [] };
    shard.leader.attach({ node: ALICE, incarnation: incarnation(1), ...attach }, NOBODY);
    run(declare(QUEUE, { deadLetter: { exchange: 'letters', atMostOnce: false } }), consume(1));
  });

  function run(...writes: readonly Write[]): void {
    shard.leader.batch(ALICE, sender.batch(ALICE, writes));
    shard.commitAll();
  }

  /** Consumers may hold, and reject, any number of messages. */
  function reject(count: number): void {
    for (let left = count; left > 0; left -= 2_000) {
      run(...Array.from({ length: Math.min(left, 2_000) }, () => enqueue('x')));
    }
    run(settle(Settlement.discard, 1, 1, count));
  }

  /** `commitMs`: the time between two commits. The leader reviews its dead letters every 50 ms. */
  function wait(ms: number, commitMs = 50): void {
    for (let passed = 50; passed <= ms; passed += 50) {
      shard.clock.advance(50);
      shard.leader.reconcile();
      if (passed % commitMs === 0) shard.commitAll();
    }
  }

  const messages = () => shardOverview(shard.machine).messages;

  it('has the shard forget tens of thousands that come to their end at once, a part in each turn', () => {
    resultOf = () => 'cycle';
    reject(50_000);
    expect(sent.length).toBeLessThan(10_000);
    wait(5_000);
    expect(messages()).toMatchObject({ dead: 0, cycled: 50_000 });
  });

  it('tells the home of the target when a thousand dead letters will not be sent again', () => {
    resultOf = () => 'delivered';
    targetOf = () => ({ to: 9, isFull: false });
    reject(1_500);
    wait(2_000);
    expect(told).toEqual([HOME]);
  });

  it('sends all that had found no way as soon as the first of them has found one', () => {
    resultOf = () => 'no-route';
    reject(1_000);
    wait(5_000);
    expect(sent.length).toBeLessThanOrEqual(1_600);
    resultOf = () => 'delivered';
    wait(2_000);
    expect(messages()).toMatchObject({ dead: 0, deadLettered: 1_000 });
  });

  it('keeps the order of dead letters that a full queue has refused for a while', () => {
    targetOf = () => ({ to: 8, isFull: false });
    resultOf = () => 'refused';
    reject(300);
    wait(3_000);
    sent = [];
    resultOf = () => 'delivered';
    wait(3_000);
    expect(sent).toEqual(Array.from({ length: 300 }, (_, i) => i + 1));
  });

  it('lets others pass by a target that takes nothing, and goes on with it when it does', () => {
    resultOf = () => 'delivered';
    const isForSleeper = (number: number): boolean => number % 2 === 0;
    let sleeps = true;
    targetOf = number => ({ to: isForSleeper(number) ? 8 : 9, isFull: sleeps && isForSleeper(number) });
    reject(2_000);
    wait(1_000);
    expect(sent.filter(isForSleeper)).toEqual([]);
    expect(messages()).toMatchObject({ dead: 1_000, deadLettered: 1_000 });
    sleeps = false;
    wait(3_000);
    expect(messages()).toMatchObject({ dead: 0, deadLettered: 2_000 });
  });

  it('tries those for one target while those for another are refused again and again', () => {
    const isForFull = (number: number): boolean => number <= 1_500;
    targetOf = number => ({ to: isForFull(number) ? 8 : 9, isFull: false });
    resultOf = () => 'refused';
    reject(2_000);
    resultOf = number => (isForFull(number) ? 'refused' : 'delivered');
    wait(3_000);
    expect(messages()).toMatchObject({ dead: 1_500, deadLettered: 500 });
  });

  it('has a crowd of delayed messages that find no way wait for longer, and no other', () => {
    run(declare(LATER, { deadLetter: { exchange: 'later', atMostOnce: false }, delays: true }));
    const isForFull = (number: number): boolean => number <= 3_000;
    targetOf = number => ({ to: isForFull(number) ? 8 : 9, isFull: false });
    resultOf = number => (isForFull(number) ? 'refused' : 'delivered');
    for (let i = 0; i < 4; i++) run(...Array.from({ length: 1_000 }, () => publish('x', 1, LATER)));
    wait(5_000);
    expect(postponed.length).toBeGreaterThanOrEqual(2_000);
    expect(postponed.every(isForFull)).toBe(true);
    expect(messages().dead).toBeLessThanOrEqual(1_000);
  });

  it.each([50, 150, 1_000])('tries dead letters again that it has set aside, if a commit takes %i ms', commitMs => {
    keyOf = () => 'gone';
    resultOf = () => 'no-route';
    reject(1_000);
    shard.machine.deadLetterBox(QUEUE)!.sizeMax = 5_000;
    wait(3_000, commitMs);
    expect(shard.machine.deadLetterBox(QUEUE)!.aside.size).toBe(1_000);
    resultOf = () => 'delivered';
    wait(6_000, commitMs);
    expect(messages()).toMatchObject({ dead: 0, deadLettered: 1_000 });
  });

  it('gives the room of dead letters without an exchange to others, and sends them when it exists', () => {
    resultOf = () => 'no-exchange';
    reject(12_000);
    wait(3_000);
    expect(shard.machine.deadLetterBox(QUEUE)!.isFull({ timeMs: shard.timeMs, version: shard.machine.version })).toBe(
      false,
    );
    resultOf = () => 'delivered';
    wait(5_000);
    expect(messages()).toMatchObject({ dead: 0, deadLettered: 12_000 });
  });

  describe('when thousands have no route', () => {
    const isForGone = (number: number): boolean => number % 4 !== 0;
    const box = () => shard.machine.deadLetterBox(QUEUE)!;

    beforeEach(() => {
      keyOf = number => (isForGone(number) ? `gone-${number % 2}` : 'alive');
      resultOf = number => (isForGone(number) ? 'no-route' : 'delivered');
      reject(20_000);
      wait(5_000);
    });

    it('gives their room to others, and hardly tries them', () => {
      expect(messages()).toMatchObject({ dead: 15_000, deadLettered: 5_000 });
      expect([box().isCrowded, box().isFull({ timeMs: shard.timeMs, version: shard.machine.version })]).toEqual([
        false,
        false,
      ]);
      sent = [];
      wait(10_000);
      expect(new Set(sent).size).toBeGreaterThan(20);
      expect(sent.length).toBeLessThan(3_000);
    });

    it('sends them as soon as there is a route for them, also under the next leader, and no others', () => {
      shard.changeLeader();
      sent = [];
      wait(2_000);
      expect(sent.length).toBeLessThan(2_000);
      resultOf = number => (isForGone(number) && number % 2 === 0 ? 'no-route' : 'delivered');
      wait(3_000);
      expect(messages()).toMatchObject({ dead: 5_000, deadLettered: 15_000 });
      resultOf = () => 'delivered';
      wait(3_000);
      expect(messages()).toMatchObject({ dead: 0, deadLettered: 20_000 });
    });
  });

  it('tries those of a deleted queue less and less often, until one finds a way', () => {
    resultOf = () => 'no-route';
    reject(200);
    run(out => writeCommand(out, { kind: 'delete-queue', queue: QUEUE, ifUnused: false, ifEmpty: false }));
    wait(60_000);
    sent = [];
    wait(120_000);
    expect(sent.length).toBeGreaterThanOrEqual(100);
    expect(sent.length).toBeLessThanOrEqual(300);
    resultOf = () => 'delivered';
    wait(60_000);
    expect(messages()).toMatchObject({ dead: 0, deadLettered: 200 });
  });

  it('finds those that are left, however many have come and gone between them', () => {
    resultOf = () => 'no-route';
    reject(1);
    shard.machine.deadLetterBox(QUEUE)!.lastNumber = 2 ** 40;
    run(enqueue('x'));
    run(settle(Settlement.discard, 1, 2, 2));
    sent = [];
    shard.changeLeader();
    expect(sent).toEqual([1, 2 ** 40 + 1]);
  });
});
