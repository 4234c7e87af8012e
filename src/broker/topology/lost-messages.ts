const MINUTE_MS = 60_000;
/** Operators see the losses of this time. */
export const RECENT_MINUTES = 10;
/** The number of routing keys that are remembered. */
const KEYS_MAX = 5;

/** Recent losses of an exchange. */
export interface RecentLosses {
  readonly count: number;
  /** Routing keys of lost messages, the latest first. */
  readonly keys: readonly string[];
}

/** Messages of an exchange that reached no queue, and whose publishers did not learn of it. */
export class LostMessages {
  /** The number of messages in each of the last minutes, by the minute modulo `RECENT_MINUTES`. */
  readonly #counts: number[] = Array(RECENT_MINUTES).fill(0);
  #minute = 0;
  #keys: string[] = [];

  add(key: string, atMs: number): void {
    this.#advanceToMinute(atMs);
    this.#counts[this.#minute % RECENT_MINUTES]!++;
    if (this.#keys[0] !== key) this.#keys = [key, ...this.#keys.filter(other => other !== key)].slice(0, KEYS_MAX);
  }

  /** The latest routing keys, also if the losses are older. */
  get keys(): readonly string[] {
    return this.#keys;
  }

  /** Undefined if there were none in the last minutes. */
  recent(nowMs: number): RecentLosses | undefined {
    this.#advanceToMinute(nowMs);
    const count = this.#counts.reduce((sum, each) => sum + each, 0);
    return count === 0 ? undefined : { count, keys: this.#keys };
  }

  /** Moves on to the minute of this time. Starts again if the clock was set back. */
  #advanceToMinute(atMs: number): void {
    const minute = Math.floor(atMs / MINUTE_MS);
    const passed = minute - this.#minute;
    if (passed === 0) return;
    if (passed < 0 || passed >= RECENT_MINUTES) this.#counts.fill(0);
    else for (let i = 1; i <= passed; i++) this.#counts[(this.#minute + i) % RECENT_MINUTES] = 0;
    this.#minute = minute;
  }
}
