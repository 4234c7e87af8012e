/**
 * The suspect that a connection holds (`queue/rules/failing/isolation.ts`). A crash ends the whole process, so a connection holds at most one
 * over all of its consumers. Their queues may be in different shards, so only the client's node can keep this rule. A further one returns to
 * its queue unseen.
 */
export class IsolatedDelivery {
  #isHeld = (): boolean => false;

  get isTaken(): boolean {
    return this.#isHeld();
  }

  /** Whether the client may have this suspect. If so, it gets no other one while `isHeld` is true. */
  admits(isHeld: () => boolean): boolean {
    if (this.#isHeld()) return false;
    this.#isHeld = isHeld;
    return true;
  }
}
