import type { QueueId } from '../../../lib/ids.ts';
import { writeCommand } from '../../../queue/commands/command-table.ts';
import type { Home } from '../../gateway/gateway.ts';
import type { PartitionCredit } from './partition-credit.ts';
import type { CreditDependencies } from './read-ahead.ts';

/**
 * A queue that has moved has earlier messages in its old shard, the closing partition, and new ones in the open partition (R33).
 * A consumer must get the earlier ones first, although neither shard knows the state of the other one. So the
 * consumer's node gives credit to one partition at a time:
 *
 * - A consumer takes from the closing partition until that has nothing for it, and only then from the open one. Its whole
 *   prefetch applies to that partition, without the messages that it holds of the other one.
 * - When messages return to the closing partition, for example after a retry delay, as many consumers go back as there are
 *   messages. A busy consumer goes back, too, however many messages wait in the open partition.
 * - Before a consumer goes back, it waits for the messages that are in flight to it. Otherwise another consumer
 *   would get them after later ones.
 *
 * A single active consumer and an exclusive one need one order of all messages, and a rate or a circuit breaker one
 * count. The consumers of such a queue stay in the closing partition while it has ready or unacknowledged messages. They take
 * from the open partition only while all remaining messages are delayed or wait for a release of the workers, because later
 * messages overtake these in any queue.
 */

/** The time between two checks of the closing partitions. After the last message of a closing partition, a consumer waits up to twice as long. */
const CHECK_MS = 50;
/** If nothing was ready, consumers stay away for this number of checks, because asking costs an entry in the shard's log. */
const AWAY = 4;
/** The maximum number of checks for which a consumer stays away after it found no message that it could take. */
const AWAY_MAX = 16;
/** The number of checks between two questions whether a queue with one order is stranded. Each costs an entry in the shard's log. */
const STRANDED_CHECKS = 10;
/** The maximum time for which a consumer waits for the answer of the new shard, which may have no leader. */
const ANSWER_MS = 1_000;
/** The time between two checks whether all deliveries have arrived, and their maximum number. Later ones return to the queue. */
const ARRIVAL_MS = 5;
const ARRIVAL_CHECKS = 200;

/** A client's consumer of a queue that has messages in two shards. It takes from one of them. */
interface Divided {
  readonly closing: PartitionCredit;
  readonly open: PartitionCredit;
  /** Whether the consumer leaves the closing partition only while that is stranded. */
  readonly isInOrder: boolean;
  isTurning: boolean;
  /** The last delivery at the last check, and at the arrival in the closing partition. */
  seen: number;
  came: number;
  /** The number of checks for which the consumer stays away, and how many are left. */
  away: number;
  awayLeft: number;
}

/** The consumers of this node whose queues have moved, and have left messages in the old shard. */
export class ClosingPartitions {
  readonly #queues = new Map<QueueId, Map<PartitionCredit, Divided>>();
  readonly #clock: Pick<CreditDependencies, 'after'>;
  /** Queues whose closing partitions are asked for messages. */
  readonly #asked = new Set<QueueId>();
  readonly #askedInOrder = new Set<QueueId>();
  #isChecking = false;
  #checks = 0;

  constructor(clock: Pick<CreditDependencies, 'after'>) {
    this.#clock = clock;
  }

  add(closing: PartitionCredit, open: PartitionCredit, isInOrder = false): void {
    const { id } = closing.consumer.queue;
    const others = this.#queues.get(id) ?? new Map<PartitionCredit, Divided>();
    const state = { isTurning: false, seen: closing.received, came: -1, away: 0, awayLeft: 0 };
    this.#queues.set(id, others.set(closing, { closing, open, isInOrder, ...state }));
    if (!this.#isChecking) this.#check();
  }

  /** Called when the consumer has ended, or the queue has only one partition again. */
  remove(closing: PartitionCredit): void {
    const { id } = closing.consumer.queue;
    const others = this.#queues.get(id);
    if (others?.delete(closing) && others.size === 0) this.#queues.delete(id);
  }

  #check(): void {
    this.#isChecking = this.#queues.size > 0;
    if (!this.#isChecking) return;
    const mayAsk = ++this.#checks % STRANDED_CHECKS === 0;
    for (const [queue, consumers] of this.#queues) {
      const all = [...consumers.values()];
      const inOrder = all.filter(one => one.isInOrder);
      const others = all.filter(one => !one.isInOrder);
      this.#checkOne(queue, others);
      if (mayAsk) void this.#checkInOrder(queue, inOrder);
    }
    this.#clock.after(CHECK_MS, () => this.#check());
  }

  #checkOne(queue: QueueId, consumers: readonly Divided[]): void {
    const present = consumers.filter(({ isTurning, closing }) => !isTurning && closing.consumer.isConsuming);
    const waiting = present.filter(({ closing, open }) => (closing.isPaused ? open : closing).isWaiting);
    for (const one of waiting) {
      if (one.closing.isPaused) continue;
      const { received } = one.closing;
      if (one.seen === received) void this.#leave(one);
      one.seen = received;
    }
    // The next message of a busy consumer comes from the closing partition, too, however many there are in the open one.
    const others = [...waiting, ...present.filter(one => !waiting.includes(one))];
    const free = others.filter(one => one.closing.isPaused && one.awayLeft-- <= 0);
    if (free.length > 0 && !this.#asked.has(queue)) void this.#return(queue, free);
  }

  async #checkInOrder(queue: QueueId, consumers: readonly Divided[]): Promise<void> {
    if (consumers.length === 0 || this.#askedInOrder.has(queue)) return;
    this.#askedInOrder.add(queue);
    const mayLeave = await isStranded(consumers[0]!.closing.consumer.home, queue);
    this.#askedInOrder.delete(queue);
    for (const one of consumers) {
      if (one.isTurning || one.closing.isPaused === mayLeave) continue;
      if (mayLeave === true) this.#turn(one, one.closing, one.open);
      else if (mayLeave === false) void this.#comeBack(one);
    }
  }

  async #leave(one: Divided): Promise<void> {
    const { closing, open } = one;
    one.isTurning = true;
    if (await isDry(closing)) {
      one.away = closing.received === one.came ? Math.min(one.away * 2 + 1, AWAY_MAX) : 0;
      one.awayLeft = one.away;
      this.#turn(one, closing, open);
    }
    one.isTurning = false;
  }

  /** A job can need a release that only some of the consumers have, so one of each release asks. */
  async #return(queue: QueueId, others: readonly Divided[]): Promise<void> {
    this.#asked.add(queue);
    const releases = new Set(others.map(({ closing }) => closing.consumer.workerRelease));
    const some = Array.from(releases, release =>
      others.filter(({ closing }) => closing.consumer.workerRelease === release),
    );
    await Promise.all(some.map(equals => this.#returnSome(equals)));
    this.#asked.delete(queue);
  }

  /** Only as many consumers return as there are messages. */
  async #returnSome(others: readonly Divided[]): Promise<void> {
    const ready = await readyIn(others[0]!.closing);
    if (ready === 0) for (const one of others) one.awayLeft = AWAY;
    const free = others.filter(one => !one.isTurning && one.closing.isPaused);
    await Promise.all(free.slice(0, ready).map(one => this.#comeBack(one)));
  }

  async #comeBack(one: Divided): Promise<void> {
    // Nothing would resume the open partition.
    if (!this.#isDivided(one)) return;
    const { closing, open } = one;
    one.isTurning = true;
    // Another consumer would get the messages that are in flight to this one after later ones.
    const last = (await Promise.race([open.stop(), this.#pause(ANSWER_MS)])) ?? 0;
    for (let i = 0; i < ARRIVAL_CHECKS && closing.consumer.isConsuming && !open.hasAll(last); i++)
      await this.#pause(ARRIVAL_MS);
    this.#turn(one, open, closing);
    one.came = one.seen = closing.received;
    one.isTurning = false;
  }

  #pause(delayMs: number): Promise<undefined> {
    return new Promise(resolve => this.#clock.after(delayMs, () => resolve(undefined)));
  }

  #turn(one: Divided, from: PartitionCredit, to: PartitionCredit): void {
    if (this.#isDivided(one)) to.resume(from.pause());
  }

  /** While a shard is asked, the consumer may end, or the queue may get only one partition again. */
  #isDivided(one: Divided): boolean {
    const { closing } = one;
    return closing.consumer.isConsuming && this.#queues.get(closing.consumer.queue.id)?.get(closing) === one;
  }
}

/**
 * Whether the partition, in which the consumer waits, has no message for it, and none is in flight. Deliveries that arrive after the
 * question do not count as received: they may be parked, or be back in the partition, when the answer comes.
 */
function isDry(credit: PartitionCredit): Promise<boolean> {
  const { received } = credit;
  return new Promise(resolve =>
    credit.consumer.home.grant(credit.consumer.id, credit.current(), outcome =>
      resolve(outcome?.kind === 'credit-left' && outcome.last <= received),
    ),
  );
}

/** Without room for a byte, the shard would take the client for a suspended one. */
const NOTHING = { prefetch: 0, deliverThrough: 0, bytesThrough: 1 };

/** The number of messages that the partition could deliver to the consumer, which is paused there. */
const readyIn = ({ consumer: { id, home } }: PartitionCredit): Promise<number> =>
  new Promise(resolve =>
    home.grant(id, NOTHING, outcome => resolve(outcome?.kind === 'credit-held' ? outcome.ready : 0)),
  );

/** Whether all messages of a closing partition are delayed, or wait for a release that no consumer has. Undefined: the partition has ended. */
export const isStranded = (home: Home, queue: QueueId): Promise<boolean | undefined> =>
  new Promise(resolve =>
    home.request(
      out => writeCommand(out, { kind: 'is-stranded', queue }),
      outcome => resolve(outcome?.kind === 'empty' ? true : outcome?.kind === 'not-empty' ? false : undefined),
    ),
  );
