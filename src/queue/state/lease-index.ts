import { leaseIdOf } from '../../message/job-lease.ts';
import { TimeHeap } from '../pages/time-heap.ts';
import type { QueueConsumer } from './consumers.ts';

/**
 * The consumers of a queue that have a key for a lease, so that a renewal looks at no other consumer. Checkpoints do not contain it, because
 * it follows from the consumers.
 */
export class LeaseIndex {
  /** Several keys can have the same id, and a released consumer can have the key of a later one. */
  readonly #byId = new Map<number, readonly QueueConsumer[]>();
  /** The serials of leased consumers by the ends of their leases. A renewal adds an entry; the earlier one leaves when it comes first. */
  readonly #ends = new TimeHeap();

  get isEmpty(): boolean {
    return this.#byId.size === 0;
  }

  withId(id: number): readonly QueueConsumer[] {
    return this.#byId.get(id) ?? [];
  }

  /** Called when the consumer has got or changed its lease. */
  add(consumer: QueueConsumer): void {
    const id = leaseIdOf(consumer.lease!);
    if (!this.withId(id).includes(consumer)) this.#byId.set(id, [...this.withId(id), consumer]);
    if (consumer.isLeased) this.#ends.push(consumer.lease!.untilMs, consumer.serial);
  }

  /** Called before the consumer loses its key. */
  remove(consumer: QueueConsumer): void {
    const id = leaseIdOf(consumer.lease!);
    const others = this.withId(id).filter(other => other !== consumer);
    if (others.length === 0) this.#byId.delete(id);
    else this.#byId.set(id, others);
  }

  /** Returns the consumer whose lease ends first. If leases end together, it is the oldest, so a restored machine finds the same one. */
  first(bySerial: ReadonlyMap<number, QueueConsumer> | undefined): QueueConsumer | undefined {
    for (const ends = this.#ends; ends.size > 0; ends.pop()) {
      const consumer = bySerial?.get(ends.firstPosition);
      if (consumer?.lease?.untilMs === ends.firstMs) return consumer;
    }
    return undefined;
  }
}
