import type { CreditLeft } from './client-credit.ts';
import type { ClosingParts } from './closing-parts.ts';
import type { PartCredit } from './part-credit.ts';
import { SharedPrefetch } from './shared-prefetch.ts';

/**
 * From this number of messages for each part on, a prefetch is divided equally. Messages can then wait for fast clients on their node, which
 * a shared prefetch does not permit. A smaller one is shared, because one part may have all the messages.
 */
const SHARE_MIN = 16;

/** Divides the prefetch of a client's consumer among the parts of its queue. A queue with one part gets all of it. */
export class PartShares {
  readonly #closingParts: ClosingParts;
  /** The prefetch of the session. Undefined if it does not apply. */
  readonly #session: SharedPrefetch | undefined;
  /** The credit of a client that has not granted any. Undefined if the client grants no credit. */
  readonly #noCredit: CreditLeft | undefined;
  /** If the queue has moved, the closing part comes first. */
  #parts: readonly PartCredit[] = [];
  /** The prefetch of the client; 0 is unlimited. */
  #prefetch: number;
  /** The prefetch or the credit that the parts of a queue with `x-parts` share. Undefined if each has its own limit. */
  #common: SharedPrefetch | undefined;
  /** Whether the prefetch will be divided, as soon as the client holds no more messages of any part than its share. */
  #isDividedLater = false;

  constructor(prefetch: number, session: SharedPrefetch | undefined, isCredited: boolean, closingParts: ClosingParts) {
    this.#prefetch = prefetch;
    this.#session = session;
    this.#noCredit = isCredited ? { messages: 0, onEmpty: undefined } : undefined;
    this.#closingParts = closingParts;
  }

  get prefetch(): number {
    return this.#prefetch;
  }

  /**
   * Called when the parts have changed. `isInOrder`: the client takes nothing from the open part of a moved queue before the closing one has
   * ended. `credit`: what a former part has left of the credit that the client grants.
   */
  setParts(parts: readonly PartCredit[], isInOrder: boolean, credit: CreditLeft | undefined): void {
    this.#parts = parts;
    if (parts.some(({ consumer }) => consumer.queue.id !== parts[0]!.consumer.queue.id)) this.#takeFromAll(credit);
    else this.#takeInTurn(isInOrder, credit);
  }

  /** The queue has one part, or has moved. The client takes from one part at a time, beginning with the closing one (R33). */
  #takeInTurn(isInOrder: boolean, credit: CreditLeft | undefined): void {
    const [first, next] = this.#parts as [PartCredit, PartCredit?];
    const left = (this.#common !== undefined || first.hasShare ? this.#pauseAll() : undefined) ?? credit;
    for (const part of this.#parts) {
      part.hasShare = false;
      part.twin = part === first ? next : first;
      part.limitTo(this.#prefetch, this.#session);
    }
    this.#setCommon(undefined);
    first.hasSuccessor = next !== undefined && !isInOrder;
    if (this.#parts.every(part => part.isPaused)) first.resume(first.pause() ?? left ?? this.#noCredit);
    if (next !== undefined) this.#closingParts.add(first, next, isInOrder);
  }

  /**
   * The queue has `x-parts`, which send at once (R34). Each gets an equal share of a large prefetch. They share a small one (`SharedPrefetch`), or the
   * credit that the client grants.
   */
  #takeFromAll(credit: CreditLeft | undefined): void {
    const left = this.#pauseAll() ?? credit ?? this.#noCredit;
    const isSmall = this.#prefetch > 0 && this.#prefetch < SHARE_MIN * this.#parts.length;
    this.#isDividedLater = left === undefined && !isSmall && !this.#areWithinShares;
    const isShared = isSmall || this.#isDividedLater;
    const common = left ? SharedPrefetch.forClientCredit() : isShared ? new SharedPrefetch(this.#session) : undefined;
    if (left === undefined) common?.setLimit(this.#prefetch);
    for (const [i, part] of this.#parts.entries()) {
      part.hasShare = true;
      part.limitTo(common === undefined ? this.#shareOf(i) : 0, common ?? this.#session);
      part.resume();
    }
    this.#setCommon(common);
    if (left !== undefined) this.setCredit(left.messages, left.onEmpty);
  }

  /** The share of a part in the prefetch. No share is 0, because that would mean no limit. */
  #shareOf(part: number): number {
    const { length } = this.#parts;
    if (this.#prefetch === 0) return 0;
    return Math.max(1, Math.floor(this.#prefetch / length) + (part < this.#prefetch % length ? 1 : 0));
  }

  get #areWithinShares(): boolean {
    return this.#prefetch === 0 || this.#parts.every((part, i) => part.unacked <= this.#shareOf(i));
  }

  /** Ends all credit. Returns what is left of that of the client. */
  #pauseAll(): CreditLeft | undefined {
    let left = this.#common?.creditLeft;
    for (const part of this.#parts) {
      this.#closingParts.remove(part);
      part.twin = undefined;
      part.hasSuccessor = false;
      left = part.pause() ?? left;
    }
    return left;
  }

  #setCommon(common: SharedPrefetch | undefined): void {
    this.#common?.clear();
    this.#common = common;
  }

  setPrefetch(prefetch: number): void {
    this.#prefetch = prefetch;
    if (this.#noCredit !== undefined) return;
    if (this.#parts.some(({ hasShare }) => hasShare)) this.#takeFromAll(undefined);
    else for (const part of this.#parts) part.setPrefetch(prefetch);
  }

  /** See `BrokerSession.setCredit`. */
  setCredit(messages: number, onEmpty: (() => void) | undefined): void {
    if (this.#common?.creditLeft !== undefined) this.#common.setCredit(messages, onEmpty);
    else for (const part of this.#parts) part.client?.set(messages, onEmpty);
  }

  /** Called when the client has settled messages. */
  settled(): void {
    if (this.#isDividedLater && this.#areWithinShares) this.#takeFromAll(undefined);
  }

  /** Called when the client could not receive a message, so that another one may replace it. */
  setAside(): void {
    this.#common?.setAside();
  }

  /** Must be called regularly: see `SharedPrefetch`. */
  check(): void {
    this.#common?.check();
  }

  /** The client takes no more messages. */
  clear(): void {
    this.#isDividedLater = false;
    this.#setCommon(undefined);
  }
}
