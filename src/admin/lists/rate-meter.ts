import { ExpiringCache } from '../../lib/brief-memory.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Counters } from './counters.ts';

/** The minimum time over which rates are measured, because shorter ones vary too much. */
const BETWEEN_MS = 4_000;
/** Counters that were not requested for this time are dropped. */
const FORGET_MS = 60_000;
/** The maximum number of such groups of counters. Beyond it, the oldest are dropped, and have no rates at their next request. */
const SAMPLES_MAX = 100_000;

interface Sample {
  readonly counters: Counters;
  readonly atMs: number;
  readonly rates: Counters;
}

/** Measures the rates of counters that are only read on request, from their difference to the previous request. */
export class RateMeter {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #samples = new ExpiringCache<Sample>(FORGET_MS, SAMPLES_MAX);

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** Returns the growth per second over at least `BETWEEN_MS`. Empty for the first call with this key. */
  ratesOf(key: string, counters: Counters): Counters {
    const nowMs = this.#clock.monotonicMs();
    const last = this.#samples.get(key, nowMs);
    if (last !== undefined && nowMs - last.atMs < BETWEEN_MS) return last.rates;
    const rates: Record<string, number> = {};
    for (const [name, count] of Object.entries(last === undefined ? {} : counters)) {
      const grown = Math.max(0, count - (last!.counters[name] ?? 0));
      rates[name] = Math.round((grown / (nowMs - last!.atMs)) * 100_000) / 100;
    }
    this.#samples.set(key, { counters, atMs: nowMs, rates }, nowMs);
    return rates;
  }
}
