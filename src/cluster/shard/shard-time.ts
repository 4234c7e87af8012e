/**
 * Replicas must expire the same messages at the same entry, so they cannot read their own clocks. The leader writes a
 * time into each entry (R28). One wrong wall clock must not expire anything, so this shard time follows the leader's
 * monotonic clock: it never goes back, and a delay of a minute takes a minute.
 *
 * Twice a second, the leader also sends the time to the followers. The next leader continues from the last time that it
 * has heard, at most some ten milliseconds late.
 *
 * The wall clocks of the voters only correct it. While shard time is ahead of them, it runs slower by a tenth. It jumps
 * forward only if a majority of these clocks is ahead, and only in three cases:
 *
 * - after a time without a leader;
 * - when it is more than five seconds behind;
 * - while no message and no queue has a deadline.
 *
 * After clocks were wrong, the times of two shards can differ by hours. So a node converts the delivery time of a
 * message to the time of its shard (`cluster/peers/shard-clocks.ts`). A shard that hands over a queue, or ids to
 * another partition, also tells its time, and the next shard converts the times in it.
 */

/** Shard time runs slower than the monotonic clock by this factor while it is ahead of the wall clocks (R28). */
export const SLOWING = 0.1;
/** The tolerated difference from the wall clocks: a busy node may know old values of other nodes' clocks. */
const TOLERANCE_MS = 100;
/** The assumed distance from the wall clocks after a leader that never told its time. */
const UNTOLD_MS = 250;
/** If shard time is this far behind a majority's clocks, it jumps at once: the clocks were set, or shard time never ran. */
const JUMP_MS = 5_000;

/** The time that a shard's leader writes into its entries. */
export class ShardTime {
  #timeMs: number;
  #monotonicMs: number;
  /** The latest time that the present leader told, in an entry or outside the log; 0 if it has told none. */
  #saidMs = 0;
  /** Whether the leader that this replica followed last told its time outside the log. */
  #isTold = false;
  /** Whether no call of `now` has compared the clocks since another replica led. */
  #begins = true;
  #jumpedToMs = 0;

  /** `timeMs` is the shard's time in the last applied entry. */
  constructor(timeMs: number, monotonicMs: number) {
    this.#timeMs = timeMs;
    this.#monotonicMs = monotonicMs;
  }

  /** The time after the last jump that this replica made as the leader. The distance to an earlier time is not a duration. */
  get jumpedToMs(): number {
    return this.#jumpedToMs;
  }

  /** Called when another replica leads. Its time may be a little behind that of the previous leader. */
  leaderChanged(): void {
    this.#saidMs = 0;
    this.#isTold = false;
  }

  /** Called when another leader's entry was applied. If this replica leads later, it continues from that time. */
  follow(timeMs: number, monotonicMs: number): void {
    this.#begins = true;
    this.#jumpedToMs = 0;
    if (timeMs <= this.#saidMs) return;
    // An entry is applied some time after it was written, so the leader's clock has moved on by at least this much.
    const leastMs = this.#timeMs + (monotonicMs - this.#monotonicMs) * (1 - SLOWING);
    this.#timeMs = this.#saidMs === 0 ? timeMs : Math.max(timeMs, leastMs);
    this.#saidMs = timeMs;
    this.#monotonicMs = monotonicMs;
  }

  /** Called when the present leader tells its time outside the log. */
  told(timeMs: number, monotonicMs: number): void {
    this.follow(timeMs, monotonicMs);
    this.#isTold = true;
  }

  /**
   * Returns the time for a new entry. `wallClocksMs`: the voters' current wall clock times, as far as known. `voters`: their number.
   * `isFree`: no message and no queue has a deadline.
   */
  now(monotonicMs: number, wallClocksMs: readonly number[], voters: number, isFree = false): number {
    const elapsed = Math.max(0, monotonicMs - this.#monotonicMs);
    this.#monotonicMs = monotonicMs;
    this.#timeMs += elapsed;
    const majority = (voters >> 1) + 1;
    if (wallClocksMs.length >= majority) {
      // The latest time that the clocks of a majority have reached: the median, if all clocks are known.
      this.#compare([...wallClocksMs].sort((a, b) => a - b)[wallClocksMs.length - majority]!, elapsed, isFree);
      this.#begins = false;
    }
    this.#saidMs = this.#timeMs;
    return this.#timeMs;
  }

  #compare(reachedMs: number, elapsed: number, isFree: boolean): void {
    const behind = reachedMs - this.#timeMs;
    if (behind < -TOLERANCE_MS) this.#timeMs -= Math.min(elapsed * SLOWING, -TOLERANCE_MS - behind);
    else if (isFree || behind > JUMP_MS) this.#jumpForward(reachedMs - TOLERANCE_MS);
    else if (this.#begins && !this.#isTold) this.#jumpForward(reachedMs - UNTOLD_MS);
  }

  #jumpForward(toMs: number): void {
    if (toMs <= this.#timeMs) return;
    this.#timeMs = toMs;
    this.#jumpedToMs = toMs;
  }
}
