import type { QueueId } from '../../../lib/ids.ts';
import { SUSPECT_WAIT_MS } from '../../../queue/commands/limits.ts';

/** A queue that has waited this long is next. Each change of the queue costs up to a second, so queues do not alternate with each message. */
const TURN_MS = 10_000;
/** A waiting queue offers its message each second. After this time without an offer, it no longer waits. */
const OFFER_WAIT_MS = 3_000;

/**
 * The isolated message of a connection (`queue/rules/failing/isolation.ts`). A crash ends the whole process, so a connection holds at most one over all
 * of its queues. These may be in different shards, so only the client's node can keep this rule. A further one returns to its queue unseen.
 * The queue whose message was just settled offers its next one first, so the queues take turns.
 */
export class IsolatedDelivery {
  readonly #monotonicMs: () => number;
  #isHeld = (): boolean => false;
  #untilMs = 0;
  /** The queues whose messages were returned, the one that has waited longest first. */
  readonly #waiting = new Map<QueueId, { readonly sinceMs: number; readonly offeredMs: number }>();

  constructor(monotonicMs: () => number) {
    this.#monotonicMs = monotonicMs;
  }

  /** Whether the client may have this isolated message. If so, it gets no other one while `isHeld` is true, for at most a minute. */
  admits(queue: QueueId, isHeld: () => boolean): boolean {
    const nowMs = this.#monotonicMs();
    this.#waiting.set(queue, { sinceMs: this.#waiting.get(queue)?.sinceMs ?? nowMs, offeredMs: nowMs });
    for (const [other, { offeredMs }] of this.#waiting)
      if (nowMs > offeredMs + OFFER_WAIT_MS) this.#waiting.delete(other);
    const [first, { sinceMs }] = this.#waiting.entries().next().value!;
    if (first !== queue && nowMs >= sinceMs + TURN_MS) return false;
    if (nowMs < this.#untilMs && this.#isHeld()) return false;
    this.#waiting.delete(queue);
    this.#isHeld = isHeld;
    this.#untilMs = nowMs + SUSPECT_WAIT_MS;
    return true;
  }
}
