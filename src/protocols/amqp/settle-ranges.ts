import type { BrokerSession, ConsumerHandle, SettleHow } from '../../broker/port/broker.ts';
import type { Announced } from './announced-reasons.ts';

interface Range {
  first: number;
  last: number;
  how: SettleHow;
  failure: Announced | undefined;
}

/** Whether two settlements can be merged into one range. One with a stack trace cannot, because the trace belongs to one message. */
const isSame = (one: Announced | undefined, other: Announced | undefined): boolean =>
  one?.reason === other?.reason &&
  one?.pauseMs === other?.pauseMs &&
  (one?.stackTrace ?? other?.stackTrace) === undefined;

/** Combines a consumer's settlements of consecutive numbers into one call, at `flush` or earlier, and keeps their order. */
export class SettleRanges {
  readonly #session: BrokerSession;
  readonly #ranges = new Map<ConsumerHandle, Range>();
  #lastConsumer: ConsumerHandle = 0;
  #lastRange: Range | undefined;

  constructor(session: BrokerSession) {
    this.#session = session;
  }

  add(consumer: ConsumerHandle, number: number, how: SettleHow, failure?: Announced): void {
    let range = consumer === this.#lastConsumer ? this.#lastRange : this.#ranges.get(consumer);
    if (range === undefined) {
      range = { first: number, last: number, how, failure };
      this.#ranges.set(consumer, range);
    } else if (range.how === how && range.last + 1 === number && isSame(range.failure, failure)) {
      range.last = number;
    } else {
      this.#settle(consumer, range);
      range.first = number;
      range.last = number;
      range.how = how;
      range.failure = failure;
    }
    this.#lastConsumer = consumer;
    this.#lastRange = range;
  }

  flush(): void {
    if (this.#lastRange === undefined) return;
    for (const [consumer, range] of this.#ranges) this.#settle(consumer, range);
    this.#ranges.clear();
    this.#lastRange = undefined;
    this.#lastConsumer = 0;
  }

  #settle(consumer: ConsumerHandle, { first, last, how, failure }: Range): void {
    this.#session.settle(consumer, first, last, how, failure);
  }

  /** Called when the broker has taken back the consumer's deliveries. */
  forget(consumer: ConsumerHandle): void {
    this.#ranges.delete(consumer);
    if (this.#lastConsumer !== consumer) return;
    this.#lastConsumer = 0;
    this.#lastRange = undefined;
    for (const [other, range] of this.#ranges) {
      this.#lastConsumer = other;
      this.#lastRange = range;
    }
  }
}
