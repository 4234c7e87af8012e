import { performance } from 'node:perf_hooks';

/** The minimum time of a measurement. */
const PERIOD_MS = 60_000;
/** Above this share of the time, clients begin to notice that the node has too much to do. */
const HIGH_SHARE = 0.7;

/**
 * Times since the start of the process. The event loop is active whenever it does not wait for events, so also while other programs have the
 * processor. The CPU time includes that of the other threads. The work of the loop is at most the smaller one.
 */
export interface LoopTimes {
  readonly activeMs: number;
  readonly cpuMs: number;
}

/** Returns the CPU time of the process since its start. */
export function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

const readTimes = (): LoopTimes => ({ activeMs: performance.eventLoopUtilization().active, cpuMs: cpuMs() });

interface Sample extends LoopTimes {
  readonly atMs: number;
}

/** Measures the share of the time for which the event loop works. */
export class LoopLoad {
  readonly #monotonicMs: () => number;
  readonly #read: () => LoopTimes;
  /** Two earlier measurements, so that the time since the first one is never shorter than a period. */
  #samples: readonly [Sample, Sample];

  constructor(monotonicMs: () => number, read = readTimes) {
    this.#monotonicMs = monotonicMs;
    this.#read = read;
    const mark = this.#sample();
    this.#samples = [mark, mark];
  }

  /** Whether the node has had little time left since the last question, or at least for a minute. */
  get isHigh(): boolean {
    const now = this.#sample();
    if (now.atMs - this.#samples[1].atMs >= PERIOD_MS) this.#samples = [this.#samples[1], now];
    const [first] = this.#samples;
    const passedMs = now.atMs - first.atMs;
    const workedMs = Math.min(now.activeMs - first.activeMs, now.cpuMs - first.cpuMs);
    return passedMs >= PERIOD_MS && workedMs > HIGH_SHARE * passedMs;
  }

  #sample(): Sample {
    return { atMs: this.#monotonicMs(), ...this.#read() };
  }
}
