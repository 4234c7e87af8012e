/** Each permit can hold the first 64 KiB of a result. A stream always gets a few, and more while the streams of its node together have few. */
const OWN = 2;
const STREAM_MAX = 128;
const NODE_MAX = 1_024;

/** The permits of all streams of a node. */
export interface PermitPool {
  taken: number;
}

/** Bounds the reads of one stream whose answers are not written yet. Further reads wait. */
export class ReadPermits {
  #pool: PermitPool;
  readonly #waiting: (() => void)[] = [];
  #taken = 0;

  constructor(pool: PermitPool) {
    this.#pool = pool;
  }

  get areAwaited(): boolean {
    return this.#waiting.length > 0;
  }

  /** Returns false if the caller must wait with `next`. */
  take(): boolean {
    if (this.#taken >= (this.#pool.taken < NODE_MAX ? STREAM_MAX : OWN)) return false;
    this.#taken++;
    this.#pool.taken++;
    return true;
  }

  next(): Promise<void> {
    return new Promise(resolve => this.#waiting.push(resolve));
  }

  /** Returns whether reads have waited. */
  release(count: number): boolean {
    const { areAwaited } = this;
    this.#taken -= count;
    this.#pool.taken -= count;
    while (this.areAwaited && this.take()) this.#waiting.shift()!();
    return areAwaited;
  }

  /** Returns all permits to the node, because the answers of an ended stream are never written. Later calls concern no other stream. */
  close(): void {
    this.#pool.taken -= this.#taken;
    this.#pool = { taken: 0 };
    for (const goOn of this.#waiting.splice(0)) goOn();
  }
}
