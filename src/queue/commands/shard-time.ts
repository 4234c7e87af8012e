/** The shard time of an event that never happens, such as the expiry of a message without a time to live. */
export const NEVER = Number.POSITIVE_INFINITY;

/**
 * The due time of a job on hold (`rules/settling/requeue.ts`), both in shard time and as a time of day. No clock reaches it. Unlike `NEVER`,
 * it fits into commands and JSON, so whatever carries a delay carries a hold: a checkpoint, a backup, a message that an operator has taken.
 */
export const ON_HOLD_MS = 2 ** 48 - 1;

/** Shard time runs slower than the monotonic clock by this factor while it is ahead of the wall clocks (R28). */
export const SLOWING = 0.1;
/** Shard time jumps if it is further behind the wall clocks. */
export const LAG_MAX_MS = 5_000;
/** The lag grows only by more than this, because each change can let a timed message overtake another one. */
export const LAG_STEP_MS = 5;

/** The time of day is the shard time plus `lagMs` minus `aheadMs`. Both are whole numbers. */
export interface DayOffset {
  /** The distance that shard time keeps to the wall clocks, because catching up would end delays early. */
  readonly lagMs: number;
  /** The time that the shard has yet to lose by running slower, after wall clocks were set back. */
  readonly aheadMs: number;
}

/** The time that a shard will have at the time of day `dayMs`, if it has this offset at its time `fromMs`. */
export function timeOfShard(dayMs: number, fromMs: number, { lagMs, aheadMs }: DayOffset): number {
  if (aheadMs === 0) return dayMs - lagMs;
  return Math.max(dayMs - lagMs, Math.floor(fromMs + (dayMs - (fromMs + lagMs - aheadMs)) * (1 - SLOWING)));
}
