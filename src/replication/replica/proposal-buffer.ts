import { Arena } from '../../lib/arena.ts';
import { assert } from '../../lib/assert.ts';
import { copyBytes } from '../../lib/copy-bytes.ts';

export interface ProposalBufferOptions {
  readonly entryBytesMax: number;
  /** When this many bytes wait, `add` refuses more; senders keep unanswered batches and try again. */
  readonly waitingBytesMax: number;
  /** The maximum size of the header before the batches. */
  readonly headBytesMax: number;
}

export interface ProposalBufferDependencies {
  readonly allocate: (bytes: number) => Uint8Array;
  readonly head: (timeMs: number) => Uint8Array;
}

/** Batches of commands that wait for the next entry. An entry contains as many as fit (R6). */
export class ProposalBuffer {
  readonly #options: ProposalBufferOptions;
  readonly #deps: ProposalBufferDependencies;
  #waiting: Uint8Array[] = [];
  #next = 0;
  #waitingBytes = 0;

  constructor(options: ProposalBufferOptions, deps: ProposalBufferDependencies) {
    this.#options = options;
    this.#deps = deps;
  }

  get isEmpty(): boolean {
    return this.#next === this.#waiting.length;
  }

  /** The number of waiting batches. */
  get count(): number {
    return this.#waiting.length - this.#next;
  }

  get bytes(): number {
    return this.#waitingBytes;
  }

  /** Adds a batch, whose bytes must not change until it is in an entry. Returns false if there is no room. */
  add(batch: Uint8Array): boolean {
    const { entryBytesMax, headBytesMax, waitingBytesMax } = this.#options;
    assert(
      batch.length + headBytesMax <= entryBytesMax,
      () => `a batch of ${batch.length} bytes does not fit into an entry`,
    );
    if (this.#waitingBytes + batch.length > waitingBytesMax) return false;
    Arena.hold(batch);
    this.#waiting.push(batch);
    this.#waitingBytes += batch.length;
    return true;
  }

  /** Returns the payload of one entry: as many waiting batches as fit, in order. */
  takeEntry(timeMs: number): Uint8Array {
    const { entryBytesMax } = this.#options;
    const head = this.#deps.head(timeMs);
    let end = this.#next;
    let bytes = head.length;
    while (end < this.#waiting.length && bytes + this.#waiting[end]!.length <= entryBytesMax)
      bytes += this.#waiting[end++]!.length;
    const payload = this.#deps.allocate(bytes);
    payload.set(head);
    let position = head.length;
    while (this.#next < end) {
      const batch = this.#waiting[this.#next++]!;
      copyBytes(batch, payload, position);
      Arena.release(batch);
      position += batch.length;
    }
    this.#waitingBytes -= bytes - head.length;
    if (this.#next === this.#waiting.length) {
      this.#waiting = [];
      this.#next = 0;
    }
    return payload;
  }

  clear(): void {
    while (this.#next < this.#waiting.length) Arena.release(this.#waiting[this.#next++]!);
    this.#waiting = [];
    this.#next = 0;
    this.#waitingBytes = 0;
  }
}
