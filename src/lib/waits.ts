/** The upper bounds of a histogram's buckets. A further bucket has the longer waits. */
export const BUCKETS_MS: readonly number[] = [0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 10_000];

/** Shorter waits count as no lateness. */
const SHORTEST_MS = 5;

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
  readonly #worstMs: number;

  /** The lateness is that of the longest waits that fill `worstMs`. */
  constructor(worstMs = 250) {
    this.#worstMs = worstMs;
  }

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
    if (longest.length * SHORTEST_MS > this.#worstMs) longest.pop();
  }

  /**
   * Returns the average length of the longest waits since the last call, weighted by time. Over 250 ms, one wait of 400 ms gives 400, and many
   * of 80 ms give 80, but a single one of 50 ms gives only 10. Unlike a percentile, this does not depend on the number of short waits.
   */
  takeLateMs(): number {
    let leftMs = this.#worstMs;
    let sum = 0;
    for (const waitMs of this.#longest.splice(0)) {
      const weightMs = Math.min(waitMs, leftMs);
      sum += waitMs * weightMs;
      leftMs -= weightMs;
    }
    return sum / this.#worstMs;
  }
}
