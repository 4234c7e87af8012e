import type { LogIndex } from '../../lib/ids.ts';
import { HASH_SAMPLE_ENTRIES, HASH_SAMPLES_KEPT } from '../commands/limits.ts';

export interface HashSample {
  readonly index: LogIndex;
  readonly hash: number;
}

/**
 * A hash of all decisions of the machine since its first entry. Replicas that have applied the same entries, but have different values,
 * have diverged (R22). Its 32 bits detect faults, not attacks.
 */
export class RunningHash {
  value: number;
  #samples: HashSample[];

  constructor(value = 0x9e3779b9, samples: readonly HashSample[] = []) {
    this.value = value;
    this.#samples = [...samples];
  }

  get samples(): readonly HashSample[] {
    return this.#samples;
  }

  mix(word: number): void {
    let k = Math.imul(word | 0, 0xcc9e2d51);
    k = (k << 15) | (k >>> 17);
    const h = this.value ^ Math.imul(k, 0x1b873593);
    this.value = (Math.imul((h << 13) | (h >>> 19), 5) + 0xe6546b64) >>> 0;
  }

  /** For integers of more than 32 bits. */
  mixWide(value: number): void {
    this.mix(value % 0x1_0000_0000);
    this.mix(value / 0x1_0000_0000);
  }

  /** Records the value if (previous, index] contains a multiple of `HASH_SAMPLE_ENTRIES`. */
  sampleAt(previous: LogIndex, index: LogIndex): void {
    if (Math.floor(previous / HASH_SAMPLE_ENTRIES) === Math.floor(index / HASH_SAMPLE_ENTRIES)) return;
    this.#samples.push({ index, hash: this.value });
    if (this.#samples.length > HASH_SAMPLES_KEPT) this.#samples.shift();
  }

  sampleOf(index: LogIndex): HashSample | undefined {
    return this.#samples.find(sample => sample.index === index);
  }
}
