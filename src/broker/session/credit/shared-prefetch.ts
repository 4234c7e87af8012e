/**
 * The prefetch of a whole channel (`global`) limits consumers whose queues may be in different shards. No shard can
 * count for all of them, so the client's node does (R26). A prefetch of 10 has ten slots, and each unacknowledged
 * message fills one.
 *
 * 1. The node grants the free slots as credit to consumers whose queues have messages, each slot to one consumer.
 * 2. Consumers with empty queues get the same credit in addition, so that a new message can be delivered at once.
 * 3. More messages may therefore arrive than the client may have. The node withdraws the excess at once: a message goes
 *    back to its position for any consumer, without an effect on `redelivered` and `x-delivery-count`.
 * 4. When all slots are filled, the remaining credit is withdrawn, so that other clients can have the messages.
 *
 * A sole consumer needs none of this: the node delegates the prefetch to its shard. Messages with automatic
 * acknowledgement fill no slot, but wait like the others while none is free, as in RabbitMQ.
 *
 * The partitions of a queue with `x-parts` share the prefetch of one consumer by the same steps (`partition-shares.ts`). That of
 * the channel is then its parent, and both apply. They also share credit that the client grants, as in AMQP 1.0: then
 * each delivery fills a slot for good, and the client adds new slots.
 *
 * Withdrawn messages are not `redelivered`. Without a shared prefetch, all messages of a consumer that ends return
 * as `redelivered`, whether or not the client has seen them, as in RabbitMQ. Other consumers may have received later
 * messages in the meantime; messages that are not `redelivered` arrive in order.
 */

import type { CreditLeft } from './client-credit.ts';

/** The maximum number of consumers that lose unused credit at once when the prefetch is used up. The others return messages that arrive. */
const WITHDRAWN_AT_ONCE_MAX = 8;

/** The credit of a consumer that shares the prefetch. `PartitionCredit` implements it, and explains the counts. */
export interface PrefetchMember {
  readonly autoAck: boolean;
  readonly unacked: number;
  readonly received: number;
  readonly spare: number;
  readonly grantedThrough: number | undefined;
  /** Whether new credit would be useful. */
  readonly mayTakeMore: boolean;
  /** Lets the shard apply this prefetch, without grants; 0: only the consumer's own prefetch applies. */
  delegate(prefetch: number): void;
  /** The consumer receives nothing until it has a grant. */
  waitForGrant(): void;
  /**
   * Permits this number of further deliveries, or as many as the socket has room for. `onLeft` is called with the last delivery if the
   * queue has fewer messages. Returns the last delivery with credit.
   */
  grant(count: number, onLeft: ((last: number) => void) | undefined, mayWait?: boolean): number;
  withdraw(first?: number): void;
}

interface Member {
  readonly consumer: PrefetchMember;
  /** The last delivery that is expected soon. Further credit is for new messages of the queue. */
  expectedThrough: number;
  /** Whether the queue had no messages for the last credit of the consumer. */
  isIdle: boolean;
  /** The last delivery at the time of the last check, if more were expected. */
  waitedAt: number | undefined;
  /** Whether the next grant is the first one of a drain: see `PartitionCredit.askForRest`. */
  mayWait?: boolean;
}

/** A prefetch that consumers share. */
export class SharedPrefetch {
  readonly #parent: SharedPrefetch | undefined;
  /** This prefetch and its children. The next one in turn comes first. */
  readonly #groups = new Set<SharedPrefetch>([this]);
  /** The next consumer in turn comes first. */
  readonly #members = new Map<PrefetchMember, Member>();
  #limit = 0;
  /** The number of filled slots. They are not counted while there is no limit. */
  #filled = 0;
  /** Whether the limit is credit that the client grants. */
  #isCredit = false;
  /** Set while the client drains its credit. */
  #onEmpty: (() => void) | undefined;
  /** The only consumer, if it holds all messages that count. Its shard then applies the limit. */
  #sole: PrefetchMember | undefined;

  constructor(parent?: SharedPrefetch) {
    this.#parent = parent;
    if (parent !== undefined) parent.#groups.add(this);
  }

  /** Returns shared credit of a client that has not granted any yet. */
  static forClientCredit(): SharedPrefetch {
    const credit = new SharedPrefetch();
    credit.#isCredit = true;
    // A limit of 0 would mean no limit.
    credit.setLimit(1, 1);
    return credit;
  }

  /** 0 is unlimited. Then `admits` and `sent` are not called. */
  get limit(): number {
    return this.#limit;
  }

  /** The number of free slots. */
  get #free(): number {
    const own = this.#limit === 0 ? Infinity : this.#limit - this.#filled;
    return this.#parent === undefined ? own : Math.min(own, this.#parent.#free);
  }

  #fillsSlots({ autoAck }: PrefetchMember): boolean {
    return !autoAck || this.#isCredit;
  }

  /** `filled`: the number of unsettled deliveries that count towards the limit. */
  setLimit(limit: number, filled = this.#filled): void {
    this.#limit = limit;
    this.#filled = filled;
    this.reconcile();
    // A reconciliation changes the order of the groups.
    for (const child of [...this.#groups]) if (child !== this) child.reconcile();
  }

  /** Called before the shard knows the consumer. */
  join(consumer: PrefetchMember): void {
    this.#members.set(consumer, { consumer, expectedThrough: 0, isIdle: false, waitedAt: undefined });
    // With other consumers, a new one gets its first credit when the shard has accepted it.
    if (this.#limit > 0 && this.#members.size > 1) consumer.waitForGrant();
    this.reconcile();
  }

  /** The consumer receives no more messages. Those that it holds count until they are settled. */
  leave(consumer: PrefetchMember): void {
    if (this.#members.delete(consumer)) this.reconcile();
  }

  /** The consumer has ended, or counts elsewhere now, with its `unsettled` messages. */
  forget(consumer: PrefetchMember, unsettled: number): void {
    this.#members.delete(consumer);
    if (!consumer.autoAck && !this.#isCredit) this.#count(-unsettled);
    this.reconcile();
  }

  #count(messages: number): void {
    this.#filled += messages;
    if (this.#parent !== undefined) this.#parent.#count(messages);
  }

  /** Returns whether the client may have the delivery now. Otherwise it has been withdrawn. */
  admits(consumer: PrefetchMember, number: number): boolean {
    const member = this.#members.get(consumer);
    if (member !== undefined && !this.#isAnswered(member, number)) member.isIdle = false;
    if (this.#free <= 0) {
      consumer.withdraw(number);
      return false;
    }
    if (this.#fillsSlots(consumer)) this.#count(1);
    return true;
  }

  /** While all queues are asked whether they are empty, the answer also counts messages that were in flight. */
  #isAnswered(member: Member | undefined, number: number): boolean {
    return this.#onEmpty !== undefined && number <= (member?.expectedThrough ?? 0);
  }

  /** Called when an admitted delivery was sent to the client. */
  sent(consumer: PrefetchMember, number: number): void {
    if (this.#limit === 0 || this.#sole !== undefined) return;
    if (this.#onEmpty !== undefined && !this.#isAnswered(this.#members.get(consumer), number)) consumer.withdraw();
    if (this.#onEmpty !== undefined || this.#free === 0 || consumer.spare === 0) this.reconcile();
  }

  settled(count: number): void {
    if (this.#limit === 0 || this.#isCredit) return;
    this.#count(-count);
    this.reconcile();
  }

  /** Called about once a second. While the shard of a consumer does not answer, others get the places that it was granted. */
  check(): void {
    // A queue whose shard does not answer is not known to be empty.
    if (this.#onEmpty !== undefined) return;
    let isAnySilent = false;
    for (const member of this.#members.values()) {
      const waitsAt = expected(member) > 0 ? member.consumer.received : undefined;
      const isSilent = waitsAt !== undefined && waitsAt === member.waitedAt;
      member.waitedAt = waitsAt;
      if (!isSilent) continue;
      // The consumer keeps its credit, as for new messages of an empty queue.
      member.isIdle = true;
      member.expectedThrough = 0;
      isAnySilent = true;
    }
    if (isAnySilent) this.reconcile();
  }

  clear(): void {
    this.#members.clear();
    this.#onEmpty = undefined;
    if (this.#parent !== undefined) this.#parent.#groups.delete(this);
  }

  // ---- Credit that the client grants ----

  /** Undefined for a prefetch. */
  get creditLeft(): CreditLeft | undefined {
    return this.#isCredit ? { messages: this.#limit - this.#filled, onEmpty: this.#onEmpty } : undefined;
  }

  /** Called when the client could not receive a message, so that another one may replace it. */
  setAside(): void {
    if (this.#isCredit) this.setLimit(this.#limit + 1);
  }

  /** Asks all queues again if there is `onEmpty`, and calls it once when none has a message for the free slots, or when no slot is free. */
  setCredit(messages: number, onEmpty: (() => void) | undefined): void {
    this.#onEmpty = undefined;
    this.setLimit(this.#filled + messages);
    if (onEmpty === undefined) return;
    this.#onEmpty = onEmpty;
    for (const member of this.#members.values()) {
      member.consumer.withdraw();
      member.isIdle = false;
      member.mayWait = true;
      member.expectedThrough = 0;
    }
    this.reconcile();
  }

  #checkWhetherEmpty(free: number): void {
    const onEmpty = this.#onEmpty;
    if (onEmpty === undefined) return;
    const mayHaveMore = ({ isIdle, ...member }: Member): boolean => !isIdle || expected(member) > 0;
    if (free > 0 && [...this.#members.values()].some(mayHaveMore)) return;
    this.#onEmpty = undefined;
    this.setLimit(this.#filled);
    onEmpty();
  }

  // ---- Grants ----

  reconcile(): void {
    if (this.#parent !== undefined && this.#parent.#limit > 0) {
      this.#parent.reconcile();
      return;
    }
    const before = this.#sole;
    this.#sole = this.#findSole();
    if (this.#limit === 0 || this.#sole !== undefined) {
      for (const consumer of this.#members.keys()) consumer.delegate(this.#limit);
      return;
    }
    if (before !== undefined && this.#members.has(before)) before.withdraw();
    const free = this.#limit - this.#filled;
    if (free > 0) this.#grantInTurn(free);
    else for (const group of this.#groups) group.#withdraw();
    this.#checkWhetherEmpty(free);
  }

  #grantInTurn(free: number): void {
    let unclaimed = free;
    for (const group of this.#groups.size === 1 ? this.#groups : [...this.#groups]) {
      if (unclaimed <= 0) return;
      const own = group === this ? unclaimed : Math.min(unclaimed, group.#limit - group.#filled);
      if (own > 0) group.#grant(own);
      else group.#withdraw();
      let claimed = 0;
      for (const member of group.#members.values()) if (!member.isIdle) claimed += expected(member);
      unclaimed -= claimed;
      if (claimed === 0 || this.#groups.size === 1) continue;
      this.#groups.delete(group);
      this.#groups.add(group);
    }
  }

  #findSole(): PrefetchMember | undefined {
    if (this.#members.size !== 1 || this.#groups.size > 1) return undefined;
    const [consumer] = this.#members.keys();
    return consumer!.unacked === this.#filled ? consumer : undefined;
  }

  #withdraw(): void {
    let left = WITHDRAWN_AT_ONCE_MAX;
    for (const consumer of this.#members.keys()) {
      if (consumer.spare === 0) continue;
      if (left-- === 0) return;
      consumer.withdraw();
    }
  }

  #grant(free: number): void {
    let unclaimed = free;
    const busy: Member[] = [];
    for (const member of this.#members.values()) {
      const { consumer, isIdle } = member;
      if (!this.#fillsSlots(consumer)) consumer.delegate(0);
      else if (!isIdle) {
        unclaimed -= expected(member);
        if (consumer.mayTakeMore) busy.push(member);
      } else if (consumer.spare === 0 && consumer.mayTakeMore) consumer.grant(free, undefined);
    }
    for (const [i, member] of busy.entries()) {
      if (unclaimed <= 0) return;
      const share = Math.ceil(unclaimed / (busy.length - i));
      const coming = expected(member);
      // Too many commands for a few messages each would cost more than they bring.
      if (share < coming) continue;
      // The consumer still has this credit from when its queue was empty. The others get the slots.
      if (coming + share <= member.consumer.spare) continue;
      this.#grantTo(member, coming + share);
      unclaimed -= share;
    }
  }

  #grantTo(member: Member, count: number): void {
    const { consumer } = member;
    this.#members.delete(consumer);
    this.#members.set(consumer, member);
    const onLeft = (last: number): void => {
      // The answer does not concern later credit.
      if (consumer.grantedThrough !== through) return;
      member.expectedThrough = last;
      member.isIdle = true;
      this.reconcile();
    };
    const through = consumer.grant(count, onLeft, member.mayWait);
    member.mayWait = false;
    member.expectedThrough = through;
  }
}

const expected = ({ consumer, expectedThrough }: Pick<Member, 'consumer' | 'expectedThrough'>): number =>
  Math.max(0, expectedThrough - consumer.received);
