import { LASTING, type ProducerSequence } from './message-block.ts';

/**
 * The maximum distance of a publisher's numbers from its first message that is in flight. Shards remember the last 1,000 ranges of a
 * publisher's numbers, which are at least 2,000 numbers. An outbox takes up to 1,000 more at once.
 */
const DISTANCE_MAX = 1_000;

/** Identifies a message for the shards, however often it is published. Numbers ascend over all publishers. */
export interface PublishNumber {
  readonly publisher: number;
  readonly number: number;
}

/** With this producer sequence, every queue stores the message once, and a refusal has no effect in any queue. */
export const producerSequenceOf = ({ publisher, number }: PublishNumber): ProducerSequence => ({
  publisher: [publisher, LASTING],
  number,
  settledTo: 0,
});

/**
 * Numbers messages that are published again until all of their queues have stored them. Messages that wait for a full queue keep their
 * numbers, and later ones get numbers of another publisher, so that no shard forgets which of its queues have such a message. No two objects
 * use the same publisher, because a number stands for one message for ever.
 */
export class PublishNumbers {
  readonly #newPublisher: () => number;
  #publisher: number;
  #last = 0;
  /** The numbers of messages that are in flight, in ascending order: those of the present publisher, and those of earlier ones. */
  #open = new Set<number>();
  readonly #earlier = new Set<number>();

  /** `newPublisher` returns a random number of 48 bits. */
  constructor(newPublisher: () => number) {
    this.#newPublisher = newPublisher;
    this.#publisher = newPublisher();
  }

  /** Called for numbers that an earlier reader of an outbox has used, so that new ones are higher. */
  continueAfter({ number }: PublishNumber): void {
    this.#last = Math.max(this.#last, number);
  }

  /** The producer sequence of the next message. */
  next(): ProducerSequence {
    const { publisher, number: before } = this.take(1);
    const number = before + 1;
    const [oldest = number] = this.#earlier.size > 0 ? this.#earlier : this.#open;
    return { publisher: [publisher, LASTING], number, settledTo: oldest - 1, isInOrder: true };
  }

  /** Takes `count` numbers, and returns the one before the first of them. */
  take(count: number): PublishNumber {
    const [oldest = this.#last + 1] = this.#open;
    if (this.#last + 1 - oldest > DISTANCE_MAX) {
      this.#publisher = this.#newPublisher();
      for (const number of this.#open) this.#earlier.add(number);
      this.#open = new Set();
    }
    const before = { publisher: this.#publisher, number: this.#last };
    for (let i = 0; i < count; i++) this.#open.add(++this.#last);
    return before;
  }

  /** Called when the message is stored, or is not published again. */
  over({ number }: Pick<PublishNumber, 'number'>): void {
    if (!this.#open.delete(number)) this.#earlier.delete(number);
  }
}
