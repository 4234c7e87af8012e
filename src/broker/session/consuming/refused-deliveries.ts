import type { PartitionConsumer } from './partition-consumer.ts';

/**
 * A client cannot receive a message whose header or size is too large for it. If the message were returned at once, a
 * queue without other consumers would deliver it again and again.
 *
 * 1. The message stays with the consumer for a pause, without counting towards its prefetch.
 * 2. Then it is returned, and this consumer gets no credit until others have had their turn.
 * 3. If no other consumer takes the message, it comes back, and the pause doubles: from one second to about a minute.
 */

/** The time for which a consumer keeps messages that its client cannot receive, at first and if this happens repeatedly. */
const FIRST_PAUSE_MS = 1_000;
const LAST_PAUSE_MS = 64_000;

interface Pause {
  readonly lengthMs: number;
  readonly endsMs: number;
}

/** The pauses of consumers whose clients could not receive a message. */
export class RefusedDeliveries {
  readonly #monotonicMs: () => number;
  readonly #pauses = new Map<PartitionConsumer, Pause>();
  /** The consumers that get no suspects (`IsolatedDelivery`). */
  readonly #barred = new Set<PartitionConsumer>();

  constructor(monotonicMs: () => number) {
    this.#monotonicMs = monotonicMs;
  }

  /** Called when the consumer has another such message. */
  add(consumer: PartitionConsumer): void {
    const now = this.#monotonicMs();
    const last = this.#pauses.get(consumer);
    if (last !== undefined && now < last.endsMs) return;
    const lengthMs = last === undefined ? FIRST_PAUSE_MS : Math.min(2 * last.lengthMs, LAST_PAUSE_MS);
    this.#pauses.set(consumer, { lengthMs, endsMs: now + lengthMs });
  }

  /** Called when the messages have been returned to their queue. */
  forget(consumer: PartitionConsumer): void {
    this.#pauses.delete(consumer);
  }

  /** Called when the consumer has got a suspect while its connection holds another one. */
  bar(consumer: PartitionConsumer): void {
    if (!consumer.setBarred(true)) return;
    this.#barred.add(consumer);
    // The suspect does not come back, so it need not take a place in a shared limit for the pause.
    consumer.returnRefused({ yields: false });
  }

  /** Must be called regularly. */
  reconcile(): void {
    for (const consumer of this.#barred) {
      if (consumer.needsBar) continue;
      this.#barred.delete(consumer);
      consumer.setBarred(false);
    }
    if (this.#pauses.size === 0) return;
    const now = this.#monotonicMs();
    for (const [consumer, { endsMs }] of this.#pauses) {
      consumer.setSuspended(false);
      if (now < endsMs) continue;
      consumer.returnRefused();
      // The messages have not come back, so other consumers have them.
      if (now >= endsMs + LAST_PAUSE_MS) this.#pauses.delete(consumer);
    }
  }
}
