/** The upper bounds of a histogram's buckets. A further bucket has the longer waits. */
export const BUCKETS_MS: readonly number[] = [0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 10_000];

/** The lateness of a second is that of its worst quarter. */
const WORST_MS = 250;
/** Shorter waits count as no lateness. */
const SHORTEST_MS = 5;
/** This number of waits always fills `WORST_MS`, so shorter ones are dropped. */
const KEPT_MAX = WORST_MS / SHORTEST_MS;

export interface Histogram {
  /** The number of waits in each bucket alone. */
  readonly counts: readonly number[];
  readonly sumMs: number;
}

/** The durations of one kind of wait, such as syncs: a histogram of all, and the lateness of the latest ones. */
export class Waits implements Histogram {
  readonly counts = new Array<number>(BUCKETS_MS.length + 1).fill(0);
  sumMs = 0;
  /** The longest waits since `takeLateMs`, longest first. */
  #longest: number[] = [];

  add(waitMs: number): void {
    let bucket = 0;
    while (bucket < BUCKETS_MS.length && waitMs > BUCKETS_MS[bucket]!) bucket++;
    this.counts[bucket]!++;
    this.sumMs += waitMs;
    this.addUnfinished(waitMs);
  }

  /** Counts a wait for the lateness only. */
  addUnfinished(waitMs: number): void {
    if (waitMs < SHORTEST_MS) return;
    const longest = this.#longest;
    longest.splice(longest.findLastIndex(otherMs => otherMs >= waitMs) + 1, 0, waitMs);
    if (longest.length > KEPT_MAX) longest.pop();
  }

  /**
   * Returns the average length of the longest waits since the last call, weighted by time, over 250 ms. One wait of 400 ms gives 400, and many
   * of 80 ms give 80, but a single one of 50 ms gives only 10. Unlike a percentile, this does not depend on the number of short waits.
   */
  takeLateMs(): number {
    let leftMs = WORST_MS;
    let sum = 0;
    for (const waitMs of this.#longest.splice(0)) {
      const weightMs = Math.min(waitMs, leftMs);
      sum += waitMs * weightMs;
      leftMs -= weightMs;
    }
    return sum / WORST_MS;
  }
}
