import { type DayOffset, LAG_MAX_MS, LAG_STEP_MS, SLOWING } from '../../queue/commands/shard-time.ts';

/**
 * Replicas must expire the same messages at the same entry, so they cannot read their own clocks. The leader writes a
 * time into each entry (R28). One wrong wall clock must not expire anything, so this shard time follows the leader's
 * monotonic clock: it never goes back, and a delay of a minute takes a minute.
 *
 * Twice a second, the leader also sends the time to the followers. The next leader continues from the last time that it
 * has heard, late by the delay of that message.
 *
 * Such losses, and small steps of the wall clocks, add up to a lag. Deadlines count on the lag, so the shard keeps it
 * while any message or queue has a deadline. The wall clocks of a majority of the voters, less the lag, only correct
 * shard time. While it is ahead of them, it runs slower by a tenth. It jumps forward to them in three cases:
 *
 * - after a time without a leader;
 * - when the lag would exceed five seconds;
 * - while nothing has a deadline, which also ends the lag.
 *
 * Each entry has the offset to the time of day, with which the shard converts times (`queue/pages/day-times.ts`). After
 * clocks were wrong, the times of two shards can differ by hours. So a shard that hands over a queue, or ids to another
 * partition, also tells its time, and the next shard converts the times in it.
 */

/** Wall clocks that go back by less are ignored, and smaller changes are not reported. */
export const TOLERANCE_MS = 50;
/** The assumed part of the lag that a leader which never told its time has not recorded. */
const UNRECORDED_MS = 3;
/** The assumed lag of such a leader if its entries have no offset. */
const UNTOLD_MS = 250;
/** A busy node may know the clocks of other nodes with this delay. */
export const STALE_MS = 1_000;

/**
 * `caught-up`: shard time has jumped over a lag, or over a time without a leader. `jumped`: it has followed wall clocks that went forward.
 * `lags`: it has not followed them. `slows`: they went back.
 */
export type TimeChange = 'caught-up' | 'jumped' | 'lags' | 'slows';

export interface ShardTimeDependencies {
  /** The wall clock of this node, which is the only one that it knows without a delay. */
  readonly ownWallMs: () => number;
  /** The time of the last applied entry. No later entry may have an earlier one. */
  readonly appliedMs: () => number;
  /** The offset at this shard time by the applied entries, if they have any. */
  readonly recorded: (timeMs: number) => DayOffset | undefined;
  readonly changed: (change: TimeChange, byMs: number) => void;
}

/** The time that a shard's leader writes into its entries. */
export class ShardTime {
  readonly #deps: ShardTimeDependencies;
  #timeMs: number;
  #monotonicMs: number;
  #lagMs = 0;
  #aheadMs = 0;
  /** The latest time that the present leader told, in an entry or outside the log; 0 if it has told none. */
  #saidMs = 0;
  /** Whether the leader that this replica followed last told its time outside the log. */
  #isTold = false;
  /** Whether no call of `now` has compared the clocks since another replica led. */
  #begins = true;
  #jumpedToMs = 0;

  /** `timeMs` is the shard's time in the last applied entry. */
  constructor(timeMs: number, monotonicMs: number, deps: ShardTimeDependencies) {
    this.#deps = deps;
    this.#timeMs = timeMs;
    this.#monotonicMs = monotonicMs;
  }

  /** The time after the last jump that this replica made as the leader. The distance to an earlier time is not a duration. */
  get jumpedToMs(): number {
    return this.#jumpedToMs;
  }

  /** Whether `now` has compared the clocks since another replica led. Until then, shard time may lack the time without a leader. */
  get hasCaughtUp(): boolean {
    return !this.#begins;
  }

  /** The offset of the time that `now` has returned last. */
  get offset(): DayOffset {
    return { lagMs: this.#lagMs, aheadMs: this.#aheadMs };
  }

  /** Whether the applied entries have that offset. */
  get isRecorded(): boolean {
    const recorded = this.#deps.recorded(this.#timeMs);
    return recorded?.lagMs === this.#lagMs && Math.abs(recorded.aheadMs - this.#aheadMs) <= TOLERANCE_MS;
  }

  /** Called when another replica leads. Its time may be a little behind that of the previous leader. */
  leaderChanged(): void {
    this.#saidMs = 0;
    this.#isTold = false;
  }

  /** Called when another leader's entry was applied. If this replica leads later, it continues from that time. */
  follow(timeMs: number, monotonicMs: number): void {
    // Entries are applied late, the last ones of a lost leader only after the election. Each such delay would add to the lag.
    const isLate = this.#isTold && timeMs < this.#timeMs + monotonicMs - this.#monotonicMs;
    if (isLate) this.#saidMs = Math.max(this.#saidMs, timeMs);
    this.#continueFrom(timeMs, monotonicMs);
  }

  /** Called when the present leader tells its time outside the log. */
  told(timeMs: number, monotonicMs: number): void {
    this.#continueFrom(timeMs, monotonicMs);
    this.#isTold = true;
  }

  #continueFrom(timeMs: number, monotonicMs: number): void {
    this.#begins = true;
    this.#jumpedToMs = 0;
    // A told time may also arrive from an earlier term of the same leader.
    if (timeMs <= this.#saidMs || timeMs < this.#deps.appliedMs()) return;
    // A time is heard late, and the leader's time has moved on at least to this one.
    const leastMs = this.#timeMs + (monotonicMs - this.#monotonicMs) * (1 - SLOWING);
    this.#timeMs = this.#saidMs === 0 ? timeMs : Math.max(timeMs, leastMs);
    this.#saidMs = timeMs;
    this.#monotonicMs = monotonicMs;
  }

  /**
   * Returns the time for a new entry. `wallClocksMs`: the voters' wall clock times, as far as known. They must be read before `monotonicMs`,
   * or a pause of the process would count as a lag. `voters`: their number. `isFree`: no message and no queue has a deadline.
   */
  now(monotonicMs: number, wallClocksMs: readonly number[], voters: number, isFree = false): number {
    const elapsed = Math.max(0, monotonicMs - this.#monotonicMs);
    this.#monotonicMs = monotonicMs;
    this.#timeMs += elapsed;
    if (this.#begins) {
      const recorded = this.#deps.recorded(this.#timeMs);
      this.#lagMs = recorded?.lagMs ?? 0;
      this.#aheadMs = recorded?.aheadMs ?? 0;
    }
    const majority = (voters >> 1) + 1;
    if (wallClocksMs.length >= majority) {
      // Both clocks are the median if all of an odd number are known.
      const sorted = [...wallClocksMs].sort((a, b) => a - b);
      this.#catchUp(sorted[wallClocksMs.length - majority]!, isFree);
      this.#slowDown(sorted[majority - 1]!, elapsed);
      this.#begins = false;
    }
    this.#saidMs = this.#timeMs;
    return this.#timeMs;
  }

  /** `reachedMs`: the latest time that the clocks of a majority have reached. */
  #catchUp(reachedMs: number, isFree: boolean): void {
    const isFar = reachedMs - this.#timeMs > LAG_MAX_MS;
    const change = isFar && !this.#begins ? 'jumped' : 'caught-up';
    if (isFree) {
      this.#lagMs = 0;
      this.#jump(reachedMs, change);
    } else if (this.#begins && !this.#isTold) {
      const unknownMs = this.#deps.recorded(this.#timeMs) === undefined ? UNTOLD_MS : UNRECORDED_MS;
      this.#jump(reachedMs - this.#lagMs - unknownMs, change);
    } else if (isFar) this.#jump(reachedMs - this.#lagMs, change);
    const grownMs = Math.floor(reachedMs - this.#timeMs) - this.#lagMs;
    if (grownMs <= LAG_STEP_MS) return;
    this.#lagMs += grownMs;
    if (grownMs > TOLERANCE_MS) this.#deps.changed('lags', grownMs);
  }

  #jump(toMs: number, change: TimeChange): void {
    const byMs = toMs - this.#timeMs;
    if (byMs <= 0) return;
    // A new shard begins at 0.
    if (byMs > TOLERANCE_MS && byMs < this.#timeMs) this.#deps.changed(change, byMs);
    this.#timeMs = toMs;
    this.#jumpedToMs = toMs;
  }

  /** `latestMs`: the earliest time that the clocks of a majority have not passed. */
  #slowDown(latestMs: number, elapsed: number): void {
    const dayMs = this.#timeMs + this.#lagMs;
    const isSlow = this.#aheadMs > 0;
    if (!isSlow && dayMs - latestMs <= TOLERANCE_MS) return;
    // Late news of other clocks looks like clocks that went back. This node's clock tells the difference, unless it is wrong.
    const ownMs = this.#deps.ownWallMs();
    const isOwnRight = ownMs >= latestMs - TOLERANCE_MS && ownMs <= latestMs + STALE_MS;
    const aheadMs = Math.max(0, dayMs - (isOwnRight ? Math.max(ownMs, latestMs) : latestMs));
    if (!isSlow && aheadMs <= (isOwnRight ? TOLERANCE_MS : STALE_MS)) return;
    if (!isSlow) this.#deps.changed('slows', aheadMs);
    // A new leader's `elapsed` began at the last time that it was told, and the previous leader may have written entries at full pace since.
    const lostMs = Math.min(elapsed * SLOWING, aheadMs, this.#timeMs - this.#deps.appliedMs());
    this.#timeMs -= lostMs;
    this.#aheadMs = Math.ceil(aheadMs - lostMs);
  }
}
