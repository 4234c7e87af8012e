import type { OnOutcome } from '../../broker/gateway/gateway.ts';
import type { ByteWriter } from '../../lib/bytes.ts';
import type { ConsumerId } from '../../lib/ids.ts';
import { type Credit, writeCommand } from '../../queue/commands/command-table.ts';
import { isDone, Settlement } from '../../queue/commands/commands.ts';
import type { FetchRequest, ShardDelivery } from './shard-link.ts';

/**
 * The node's part of reading a stream (R39). It keeps what a shard keeps for other consumers: the position, the credit and
 * the unsettled deliveries. From these follows the fetch, which it sends after each change and to each new leader.
 */

export interface FetchingReaderDependencies {
  /** Sends a command to the shard. `rides`: it is not urgent. */
  readonly request: (write: (out: ByteWriter) => void, onOutcome?: OnOutcome, rides?: boolean) => void;
  /** Called when the leader needs a new fetch. */
  readonly changed: (reader: FetchingReader) => void;
  /** Called when there is something to report. */
  readonly progressed: (reader: FetchingReader) => void;
}

interface Question {
  readonly number: number;
  readonly deliverThrough: number;
  readonly onOutcome: OnOutcome;
}

export class FetchingReader {
  readonly #consumer: ConsumerId;
  readonly #deps: FetchingReaderDependencies;
  /** False when the consumer is gone. */
  #isFetching = true;
  #credit: Credit;
  /** The position: see `FetchRequest`. */
  #offset = 0;
  #last = 0;
  #bytes = 0;
  /** The size of the last delivery. */
  #lastBytes = 0;
  readonly #unsettled = new Set<number>();
  /** The numbers of messages since the last report. */
  #delivered = 0;
  #settled = 0;
  /** Whether the shard was told that the client is suspended. */
  #isSuspended: boolean;
  /** The number of such commands without an answer. */
  #awaited = 0;
  #hasBegun = false;
  #questions: Question[] = [];
  #lastQuestion = 0;
  /** The last question that the leader may answer. */
  #asked = 0;

  constructor(consumer: ConsumerId, credit: Credit, deps: FetchingReaderDependencies) {
    this.#consumer = consumer;
    this.#credit = credit;
    this.#isSuspended = this.#hasNoRoom;
    this.#deps = deps;
  }

  get isFetching(): boolean {
    return this.#isFetching;
  }

  /** The credit in the shard. It permits no delivery, and shows only whether the client is suspended: see `QueueConsumer.isSuspended`. */
  get shardCredit(): Credit {
    return { prefetch: 0, deliverThrough: 0, bytesThrough: this.#isSuspended ? 0 : 1 };
  }

  /** Whether the reader must get nothing, because another one may have become the single active one. */
  get isHeld(): boolean {
    return this.#isFetching && (this.#isSuspended || this.#awaited > 0);
  }

  get #hasNoRoom(): boolean {
    return this.#last + this.#credit.deliverThrough + this.#credit.bytesThrough === 0;
  }

  /** The last delivery that the credit and the prefetch permit. */
  get #deliverThrough(): number {
    const { prefetch, deliverThrough } = this.#credit;
    return prefetch === 0 ? deliverThrough : Math.min(deliverThrough, this.#last + prefetch - this.#unsettled.size);
  }

  /** Undefined: the reader may not fetch yet. */
  fetch(): FetchRequest | undefined {
    if (!this.#isFetching || !this.#hasBegun) return undefined;
    const isHeld = this.#awaited > 0;
    return {
      consumer: this.#consumer,
      offset: this.#offset,
      last: this.#last,
      bytes: this.#bytes,
      deliverThrough: isHeld ? 0 : this.#deliverThrough,
      bytesThrough: this.#credit.bytesThrough,
      question: isHeld || this.#questions.length === 0 ? 0 : this.#asked,
    };
  }

  /** Called when the shard has accepted the reader. */
  begin(offset: number): void {
    this.#offset = offset;
    this.#hasBegun = true;
    this.#deps.changed(this);
  }

  received({ number, offset, content, more }: Readonly<ShardDelivery>): void {
    this.#last = number;
    this.#offset = offset + 1;
    this.#lastBytes = content.length;
    for (const piece of more) this.#lastBytes += piece.length;
    this.#bytes += this.#lastBytes;
    this.#unsettled.add(number);
    if (this.#isFetching && this.#delivered++ === 0) this.#deps.progressed(this);
  }

  // The next four methods are those of `Home`. They return false if the shard must get the command instead.

  setCredit(credit: Credit): boolean {
    this.#credit = credit;
    if (!this.#isFetching) return false;
    if (this.#isSuspended !== this.#hasNoRoom) this.#tellSuspension();
    this.#deps.changed(this);
    return true;
  }

  /** The question follows a command, so that the leader has all messages that were confirmed before, or published by this node (R1). */
  grant(credit: Credit, onOutcome: OnOutcome): boolean {
    if (!this.setCredit(credit)) return false;
    const number = ++this.#lastQuestion;
    this.#questions.push({ number, deliverThrough: credit.deliverThrough, onOutcome });
    this.#sendCredit(() => {
      this.#asked = number;
      this.#deps.changed(this);
    });
    return true;
  }

  /** Readers do not read ahead, so of the deliveries that have arrived, only the last one can be unseen. */
  withdraw(first: number, last: number): boolean {
    if (first === this.#last && this.#unsettled.delete(first)) {
      this.#offset--;
      this.#bytes -= this.#lastBytes;
    }
    this.#last = Math.max(this.#last, last);
    return this.setCredit(this.#credit);
  }

  /** Settling a delivery, in whatever way, only makes room for the next one. Numbers that the reader does not hold are ignored. */
  settle(how: Settlement, ranges: readonly number[]): boolean {
    const unsettled = this.#unsettled;
    const [held, through] = [unsettled.size, this.#deliverThrough];
    for (let i = 0; i < ranges.length; i += 2) {
      const [first, last] = [ranges[i]!, ranges[i + 1]!];
      if (last - first < unsettled.size) for (let number = first; number <= last; number++) unsettled.delete(number);
      else for (const number of unsettled) if (first <= number && number <= last) unsettled.delete(number);
    }
    if (!this.#isFetching) return false;
    if (isDone(how) || how === Settlement.discard) this.#settled += held - unsettled.size;
    this.#deps.progressed(this);
    if (this.#deliverThrough > through) this.#deps.changed(this);
    return true;
  }

  /** Called when the leader has sent all that it could for the fetch with this question. */
  fetched(question: number): void {
    const answered = this.#questions.filter(({ number }) => number <= question);
    this.#questions = this.#questions.slice(answered.length);
    for (const { deliverThrough, onOutcome } of answered)
      onOutcome(this.#last < deliverThrough ? { kind: 'credit-left', last: this.#last } : undefined);
  }

  /** Tells the shard how far the reader has come, for the numbers that operators see. */
  report(): void {
    if (this.#delivered + this.#settled === 0) return;
    const report = {
      consumer: this.#consumer,
      offset: this.#offset,
      delivered: this.#delivered,
      settled: this.#settled,
    };
    this.#delivered = 0;
    this.#settled = 0;
    this.#deps.request(out => writeCommand(out, { kind: 'report-reading', ...report }), undefined, true);
  }

  /** Called when the consumer is gone. As in a shard, its questions get the default outcome. */
  end(): void {
    this.report();
    this.#isFetching = false;
    for (const { onOutcome } of this.#questions.splice(0)) this.#sendCredit(onOutcome);
  }

  #tellSuspension(): void {
    this.#isSuspended = this.#hasNoRoom;
    this.#awaited++;
    this.#sendCredit(() => {
      if (--this.#awaited === 0) this.#deps.changed(this);
    });
  }

  #sendCredit(onOutcome: OnOutcome): void {
    const command = { kind: 'credit', consumer: this.#consumer, ...this.shardCredit } as const;
    this.#deps.request(out => writeCommand(out, command), onOutcome);
  }
}
