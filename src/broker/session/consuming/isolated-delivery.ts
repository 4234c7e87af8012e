import { SUSPECT_WAIT_MS } from '../../../queue/commands/limits.ts';

/**
 * The isolated message of a connection (`queue/rules/isolation.ts`). A crash ends the whole process, so a connection holds at most one over all
 * of its queues. These may be in different shards, so only the client's node can keep this rule. A further one returns to its queue unseen.
 */
export class IsolatedDelivery {
  readonly #monotonicMs: () => number;
  #isHeld = (): boolean => false;
  #untilMs = 0;

  constructor(monotonicMs: () => number) {
    this.#monotonicMs = monotonicMs;
  }

  /** Whether the client may have this isolated message. If so, it gets no other one while `isHeld` is true, for at most a minute. */
  admits(isHeld: () => boolean): boolean {
    const nowMs = this.#monotonicMs();
    if (nowMs < this.#untilMs && this.#isHeld()) return false;
    this.#isHeld = isHeld;
    this.#untilMs = nowMs + SUSPECT_WAIT_MS;
    return true;
  }
}
