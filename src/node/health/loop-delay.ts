import { monitorEventLoopDelay } from 'node:perf_hooks';

/** The interval of measurements. Each wakes the process up. */
const CHECK_EVERY_MS = 100;

/** Measures how long callbacks wait in the event loop, from the first request on. */
export class LoopDelay {
  #histogram: ReturnType<typeof monitorEventLoopDelay> | undefined;

  /** Returns the 99th percentile since the last call, in seconds. */
  take(): number {
    if (this.#histogram === undefined) {
      this.#histogram = monitorEventLoopDelay({ resolution: CHECK_EVERY_MS });
      this.#histogram.enable();
      return 0;
    }
    const delayNs = this.#histogram.count === 0 ? 0 : this.#histogram.percentile(99);
    this.#histogram.reset();
    // The histogram contains the time between two measurements, so their interval is subtracted.
    return Math.max(0, delayNs / 1e9 - CHECK_EVERY_MS / 1e3);
  }
}
