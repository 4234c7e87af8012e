import type { PublishOrigin } from '../../broker/gateway/gateway.ts';
import type { QueueId } from '../../lib/ids.ts';
import type { MessageFields } from '../../message/message-block.ts';

/** The maximum size of the held publishes to one shard. Beyond it, publishers to the shard wait. */
const HELD_BYTES_MAX = 16 * 1024 * 1024;
/** The memory that a held publish takes in addition to its body and properties. */
const HELD_HEAD_BYTES = 512;

export interface HeldPublish {
  /** Queues, never their partitions (R34): a partition may be gone before the publish is sent, but its queue is not. */
  readonly queues: readonly QueueId[];
  readonly message: MessageFields;
  readonly origin: PublishOrigin | undefined;
  readonly number: number;
}

/** This node's publishes to queues that are about to leave a shard, in their order (R33). */
export class HeldPublishes {
  /** Queues that are about to leave, and queues that have a held publish in common with them. */
  readonly #queues = new Set<QueueId>();
  readonly #wholeOf: (partition: QueueId) => QueueId;
  #line: HeldPublish[] = [];
  #bytes = 0;

  /** `wholeOf`: the queue of a partition, or the queue itself. */
  constructor(wholeOf: (partition: QueueId) => QueueId) {
    this.#wholeOf = wholeOf;
  }

  get isFull(): boolean {
    return this.#bytes >= HELD_BYTES_MAX;
  }

  get excessBytes(): number {
    return Math.max(0, this.#bytes - HELD_BYTES_MAX);
  }

  get isEmpty(): boolean {
    return this.#line.length === 0;
  }

  get isHolding(): boolean {
    return this.#queues.size > 0;
  }

  hold(queue: QueueId): void {
    this.#queues.add(queue);
  }

  /** Whether a publish to the queue, or to the queue of this partition, is held. */
  has(queue: QueueId): boolean {
    const whole = this.#wholeOf(queue);
    return this.#line.some(({ queues }) => queues.includes(whole));
  }

  /**
   * Holds the publish if one of its queues is about to leave. Results and notes must arrive before the acknowledgements of their messages,
   * which stay in the shard.
   */
  keep({ queues, message, origin, number }: HeldPublish): boolean {
    if (message.resultOf !== undefined || !queues.some(queue => this.#queues.has(queue))) return false;
    // Later publishes to the other queues must not overtake this one.
    for (const queue of queues) this.#queues.add(queue);
    const { exchange, routingKey, properties, body } = message;
    const copy = {
      ...message,
      exchange: exchange.slice(),
      routingKey: routingKey.slice(),
      properties: properties.slice(),
      body: body.map(piece => piece.slice()),
    };
    this.#line.push({ queues: queues.map(this.#wholeOf), message: copy, origin, number });
    this.#bytes += body.reduce((sum, { length }) => sum + length, properties.length + HELD_HEAD_BYTES);
    return true;
  }

  /** Returns the held publishes, and holds no queue any more. */
  release(): readonly HeldPublish[] {
    const line = this.#line;
    this.#line = [];
    this.#bytes = 0;
    this.#queues.clear();
    return line;
  }
}
