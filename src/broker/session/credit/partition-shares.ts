import type { CreditLeft } from './client-credit.ts';
import type { ClosingPartitions } from './closing-partitions.ts';
import type { PartitionCredit } from './partition-credit.ts';
import { SharedPrefetch } from './shared-prefetch.ts';

/**
 * A prefetch is divided equally if each partition gets at least this many messages. Messages can then wait for fast clients on their node, which
 * a shared prefetch does not permit. A smaller one is shared, because one partition may have all the messages.
 */
const SHARE_MIN = 16;

/** Divides the prefetch of a client's consumer among the partitions of its queue. A queue with one partition gets all of it. */
export class PartitionShares {
  readonly #closingPartitions: ClosingPartitions;
  /** The prefetch of the channel. Undefined if it does not apply. */
  readonly #ofChannel: SharedPrefetch | undefined;
  /** The credit of a client that has not granted any. Undefined if the client grants no credit. */
  readonly #noCredit: CreditLeft | undefined;
  /** If the queue has moved, the closing partition comes first. */
  #partitions: readonly PartitionCredit[] = [];
  /** The prefetch of the client; 0 is unlimited. */
  #prefetch: number;
  /** The prefetch or the credit that the partitions of a queue with `x-parts` share. Undefined if each has its own limit. */
  #ofPartitions: SharedPrefetch | undefined;
  /** Whether the prefetch will be divided, as soon as the client holds no more messages of any partition than its share. */
  #isDividedLater = false;

  constructor(
    prefetch: number,
    session: SharedPrefetch | undefined,
    isCredited: boolean,
    closingPartitions: ClosingPartitions,
  ) {
    this.#prefetch = prefetch;
    this.#ofChannel = session;
    this.#noCredit = isCredited ? { messages: 0, onEmpty: undefined } : undefined;
    this.#closingPartitions = closingPartitions;
  }

  get prefetch(): number {
    return this.#prefetch;
  }

  /**
   * Called when the partitions have changed. `isInOrder`: the client takes nothing from the open partition of a moved queue before the closing
   * one has ended. `credit`: what a former partition has left of the credit that the client grants.
   */
  setPartitions(partitions: readonly PartitionCredit[], isInOrder: boolean, credit: CreditLeft | undefined): void {
    this.#partitions = partitions;
    if (partitions.some(({ consumer }) => consumer.queue.id !== partitions[0]!.consumer.queue.id))
      this.#takeFromAll(credit);
    else this.#takeInTurn(isInOrder, credit);
  }

  /** The queue has one partition, or has moved. The client takes from one partition at a time, beginning with the closing one (R33). */
  #takeInTurn(isInOrder: boolean, credit: CreditLeft | undefined): void {
    const [first, next] = this.#partitions as [PartitionCredit, PartitionCredit?];
    const left = (this.#ofPartitions !== undefined || first.hasShare ? this.#pauseAll() : undefined) ?? credit;
    for (const partition of this.#partitions) {
      partition.hasShare = false;
      partition.twin = partition === first ? next : first;
      partition.limitTo(this.#prefetch, this.#ofChannel);
    }
    this.#setOfPartitions(undefined);
    first.hasSuccessor = next !== undefined && !isInOrder;
    if (this.#partitions.every(partition => partition.isPaused)) first.resume(first.pause() ?? left ?? this.#noCredit);
    if (next !== undefined) this.#closingPartitions.add(first, next, isInOrder);
  }

  /**
   * The queue has `x-parts`, which send at once (R34). Each gets an equal share of a large prefetch. They share a small one (`SharedPrefetch`), or the
   * credit that the client grants.
   */
  #takeFromAll(credit: CreditLeft | undefined): void {
    const left = this.#pauseAll() ?? credit ?? this.#noCredit;
    const isSmall = this.#prefetch > 0 && this.#prefetch < SHARE_MIN * this.#partitions.length;
    this.#isDividedLater = left === undefined && !isSmall && !this.#areWithinShares;
    const isShared = isSmall || this.#isDividedLater;
    const common = left ? SharedPrefetch.forClientCredit() : isShared ? new SharedPrefetch(this.#ofChannel) : undefined;
    if (left === undefined) common?.setLimit(this.#prefetch);
    for (const [i, partition] of this.#partitions.entries()) {
      partition.hasShare = true;
      partition.limitTo(common === undefined ? this.#shareOf(i) : 0, common ?? this.#ofChannel);
      partition.resume();
    }
    this.#setOfPartitions(common);
    if (left !== undefined) this.setCredit(left.messages, left.onEmpty);
  }

  /** The share of a partition in the prefetch. No share is 0, because that would mean no limit. */
  #shareOf(partition: number): number {
    const { length } = this.#partitions;
    if (this.#prefetch === 0) return 0;
    return Math.max(1, Math.floor(this.#prefetch / length) + (partition < this.#prefetch % length ? 1 : 0));
  }

  get #areWithinShares(): boolean {
    return this.#prefetch === 0 || this.#partitions.every((partition, i) => partition.unacked <= this.#shareOf(i));
  }

  /** Ends all credit. Returns what is left of that of the client. */
  #pauseAll(): CreditLeft | undefined {
    let left = this.#ofPartitions?.creditLeft;
    for (const partition of this.#partitions) {
      this.#closingPartitions.remove(partition);
      partition.twin = undefined;
      partition.hasSuccessor = false;
      left = partition.pause() ?? left;
    }
    return left;
  }

  #setOfPartitions(common: SharedPrefetch | undefined): void {
    this.#ofPartitions?.clear();
    this.#ofPartitions = common;
  }

  setPrefetch(prefetch: number): void {
    this.#prefetch = prefetch;
    if (this.#noCredit !== undefined) return;
    if (this.#partitions.some(({ hasShare }) => hasShare)) this.#takeFromAll(undefined);
    else for (const partition of this.#partitions) partition.setPrefetch(prefetch);
  }

  /** See `BrokerSession.setCredit`. */
  setCredit(messages: number, onEmpty: (() => void) | undefined): void {
    if (this.#ofPartitions?.creditLeft !== undefined) this.#ofPartitions.setCredit(messages, onEmpty);
    else for (const partition of this.#partitions) partition.client?.set(messages, onEmpty);
  }

  /** Called when the client has settled messages. */
  settled(): void {
    if (this.#isDividedLater && this.#areWithinShares) this.#takeFromAll(undefined);
  }

  /** Called when the client could not receive a message, so that another one may replace it. */
  setAside(): void {
    this.#ofPartitions?.setAside();
  }

  /** Must be called regularly: see `SharedPrefetch`. */
  check(): void {
    this.#ofPartitions?.check();
  }

  /** The client takes no more messages. */
  clear(): void {
    this.#isDividedLater = false;
    this.#setOfPartitions(undefined);
  }
}
