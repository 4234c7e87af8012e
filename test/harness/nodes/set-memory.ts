import type { MemoryGauge } from '../../../src/node/health/memory-alarm.ts';

/** Memory of which a test says how much is in use. */
export class SetMemory implements MemoryGauge {
  share = 0;
  /** The part of `share` that only `collect` frees. */
  garbage = 0;
  pressCount = 0;
  mayDouble = false;

  readonly bytesMax = 2 ** 30;

  bytesInUse(): number {
    return this.share * this.bytesMax;
  }

  shareInUse(spareBytes = 0): number {
    return this.share - spareBytes / this.bytesMax;
  }

  letDouble(mayDouble: boolean): void {
    this.mayDouble = mayDouble;
  }

  collectInput(): void {}

  collect(): void {
    this.share -= this.garbage;
    this.garbage = 0;
  }

  press(): void {
    this.pressCount++;
  }
}
