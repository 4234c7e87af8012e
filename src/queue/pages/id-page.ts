import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import type { Digest } from '../../lib/digest.ts';
import { type QueueId, queueId } from '../../lib/ids.ts';
import type { PageKey } from '../../raft/checkpoint.ts';
import { IDS_PER_PAGE } from '../commands/limits.ts';
import { PageKind, StatePage } from './checkpoint-pages.ts';

const FIRST_CAPACITY = 16;

/**
 * Ids that a queue has had, in the order of their arrival, with their times: 20 bytes each. A copy reads the same columns, until an
 * id is overwritten. An id that is free again before its time has a negative sign in its time.
 */
export class IdPage extends StatePage {
  readonly queue: QueueId;
  readonly number: number;
  count = 0;
  #words = new Uint32Array(FIRST_CAPACITY * 3);
  #times = new Float64Array(FIRST_CAPACITY);
  #isShared = false;

  constructor(queue: QueueId, number: number) {
    super();
    this.queue = queue;
    this.number = number;
  }

  get pageKey(): PageKey {
    return { space: this.queue, kind: PageKind.ids, number: this.number % 0x1_0000_0000 };
  }

  get isFull(): boolean {
    return this.count === IDS_PER_PAGE;
  }

  /** When the last id arrived. Requires `count` above 0. */
  get lastMs(): number {
    return this.timeAt(this.count - 1);
  }

  get memoryBytes(): number {
    return this.#words.byteLength + this.#times.byteLength;
  }

  wordAt(slot: number, word: number): number {
    return this.#words[slot * 3 + word]!;
  }

  timeAt(slot: number): number {
    return Math.abs(this.#times[slot]!);
  }

  isFreeAt(slot: number): boolean {
    return 1 / this.#times[slot]! < 0;
  }

  append(id: Digest, timeMs: number): void {
    if (this.count === this.#times.length) this.#grow(2 * this.count);
    this.#words.set(id, this.count * 3);
    this.#times[this.count++] = timeMs;
  }

  overwrite(slot: number, id: Digest, timeMs: number, isFree: boolean): void {
    if (this.#isShared) {
      this.#words = this.#words.slice();
      this.#times = this.#times.slice();
      this.#isShared = false;
    }
    for (let word = 0; word < 3; word++) this.#words[slot * 3 + word] = id[word]!;
    this.#times[slot] = isFree ? -timeMs : timeMs;
  }

  #grow(capacity: number): void {
    const [words, times] = [this.#words, this.#times];
    this.#words = new Uint32Array(capacity * 3);
    this.#words.set(words);
    this.#times = new Float64Array(capacity);
    this.#times.set(times);
  }

  override copy(): IdPage {
    return this.copyTo(new IdPage(this.queue, this.number));
  }

  protected copyTo<Kind extends IdPage>(copy: Kind): Kind {
    this.#isShared = true;
    copy.count = this.count;
    copy.#words = this.#words;
    copy.#times = this.#times;
    return copy;
  }

  encode(out: ByteWriter): void {
    out.u48(this.queue);
    out.u48(this.number);
    out.u16(this.count);
    for (let slot = 0; slot < this.count; slot++) {
      for (let word = 0; word < 3; word++) out.u32(this.wordAt(slot, word));
      out.f64(this.#times[slot]!);
    }
  }

  static decode(from: ByteReader): IdPage {
    return new IdPage(queueId(from.u48()), from.u48()).read(from);
  }

  protected read(from: ByteReader): this {
    this.count = from.u16();
    if (this.count > FIRST_CAPACITY) this.#grow(2 ** Math.ceil(Math.log2(this.count)));
    for (let slot = 0; slot < this.count; slot++) {
      for (let word = 0; word < 3; word++) this.#words[slot * 3 + word] = from.u32();
      this.#times[slot] = from.f64();
    }
    return this;
  }
}
