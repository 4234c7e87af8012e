import { SystemClock } from '../../src/lib/clock.ts';

/** The system's clock, whose wall time a test can move forward. Shards follow a jump of more than five seconds at once (R28). */
export class MovableClock extends SystemClock {
  #aheadMs = 0;

  override wallMs(): number {
    return super.wallMs() + this.#aheadMs;
  }

  advance(ms: number): void {
    this.#aheadMs += ms;
  }
}
