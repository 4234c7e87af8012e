import { createHash } from 'node:crypto';
import type { LogPosition } from '../../broker/operators/queue-taker.ts';
import { assert } from '../../lib/assert.ts';
import type { GroupId } from '../../lib/ids.ts';
import type { ProducerSequence } from '../../message/message-block.ts';

/** The number of entries, and of positions in an entry, that sequences distinguish. Together they fill 48 bits. */
const HALF = 2 ** 24;
const ID_BYTES = 6;

/**
 * Gives producer sequences to the messages that one worker of a task publishes, by their places. So the next worker can ask whether they have arrived. Shards
 * remember the highest numbers of a publisher, and messages of one priority arrive in the order of their places.
 */
export class PositionSequences {
  readonly #worker: string;
  readonly #publishers = new Map<string, ProducerSequence['publisher']>();

  /** `shard`: for messages that the queue has left there. The same places in its present shard belong to others. */
  constructor(task: string, run: number, shard?: GroupId) {
    this.#worker = shard === undefined ? `${task} ${run}` : `${task} ${run} of ${shard}`;
  }

  /**
   * `isLate`: for a message that arrives after later ones, because it was delayed or with a consumer. With the normal sequence, it would count
   * as forgotten and be refused.
   */
  of({ entry, position }: LogPosition, priority: number, isLate = false): ProducerSequence {
    assert(position > 0 && position < HALF, () => `no message can be at ${position} of an entry`);
    const publisher = this.#publisher(
      `${this.#worker} ${priority} ${Math.floor(entry / HALF)}${isLate ? ' late' : ''}`,
    );
    return { publisher, number: (entry % HALF) * HALF + position, settledTo: 0 };
  }

  /**
   * The producer sequences with which a worker may publish a message: the first one, that for another attempt, and others of earlier releases. `replaceable`:
   * the place of the message in a queue that keeps the last message with each id. A newer message can take the place of an earlier one there, so
   * entries do not ascend with the places, and the number begins with the place in the queue.
   */
  all(
    place: LogPosition,
    priority: number,
    replaceable?: number,
  ): readonly [first: ProducerSequence, late: ProducerSequence, ...ProducerSequence[]] {
    const [first, late] = [this.of(place, priority), this.of(place, priority, true)];
    if (replaceable === undefined) return [first, late];
    const publisher = this.#publisher(`${this.#worker} ${priority} ${Math.floor(replaceable / HALF)} in place`);
    const number = (replaceable % HALF) * HALF + 1 + (place.entry % (HALF - 1));
    return [{ publisher, number, settledTo: 0 }, late, first];
  }

  #publisher(name: string): ProducerSequence['publisher'] {
    return this.#publishers.getOrInsertComputed(name, () => {
      const digest = createHash('sha256').update(name).digest();
      return [digest.readUIntBE(0, ID_BYTES), digest.readUIntBE(ID_BYTES, ID_BYTES)];
    });
  }
}
