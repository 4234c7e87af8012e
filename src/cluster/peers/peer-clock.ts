/** The gossip of about ten seconds. */
const READINGS_KEPT = 20;

/**
 * The wall clock of another node, from the times in its gossip (R28).
 *
 * Gossip that has waited in the network or for this node's event loop looks like a clock that went back. So the least delayed of the last
 * readings counts, as in NTP's clock filter (RFC 5905, 10). A real step back shows as a time before the previous one, or in this node's clock.
 */
export class PeerClock {
  /** The wall clock of the peer minus the monotonic clock of this node. */
  offsetMs = 0;
  #toldMs = 0;
  /** The last offsets, each at most that of this node's clock, so that two clocks that are ahead one after the other are no majority. */
  #offsetsMs: number[] = [];

  told(wallMs: number, ownWallMs: number, monotonicMs: number): void {
    if (wallMs < this.#toldMs) this.#offsetsMs = [];
    this.#toldMs = wallMs;
    const [offsetMs, ownOffsetMs] = [wallMs - monotonicMs, ownWallMs - monotonicMs];
    this.#offsetsMs.push(Math.min(offsetMs, ownOffsetMs));
    if (this.#offsetsMs.length > READINGS_KEPT) this.#offsetsMs.shift();
    const reachedMs = Math.min(Math.max(...this.#offsetsMs), ownOffsetMs);
    this.offsetMs = Math.max(offsetMs, reachedMs);
  }
}
