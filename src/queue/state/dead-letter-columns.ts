import { DEATH_REASONS } from '../../message/death-headers.ts';
import type { FailedAttempt } from '../../message/failure-reason.ts';
import type { Notes } from '../pages/notes.ts';
import type { PendingDeadLetter } from './pending-dead-letter.ts';

/** The number of dead letters in one block of columns. */
const BLOCK_DEAD_LETTERS = 128;
const BLOCKS_KEPT = 16;
const FIELDS = 6;
/** No message has 0 bytes, so 0 means that the dead letter is gone. */
const LENGTH = 2;

interface Block {
  readonly fields: Float64Array;
  count: number;
}

/**
 * Dead letters by ascending number, stored as numbers in reusable blocks. As objects, a million dead letters that come and go within a minute would
 * fill the old generation of the heap.
 */
export class DeadLetterColumns {
  readonly #blocks = new Map<number, Block>();
  readonly #spare: Block[] = [];
  /** Failures of dead letters, by dead letter number. */
  readonly #failures = new Map<number, FailedAttempt>();
  readonly #notes = new Map<number, Notes>();
  #size = 0;
  #first = 1;
  #next = 1;

  get size(): number {
    return this.#size;
  }

  /** The number of the first dead letter; without dead letters, of the next one. */
  get firstNumber(): number {
    return this.#first;
  }

  /** `number` must be higher than all before. */
  add(number: number, deadLetter: Omit<PendingDeadLetter, 'number'>): void {
    const { entry, position, length, shares, timeMs, reason, failure, notes } = deadLetter;
    const { fields } = this.#blockFor(number);
    const at = (number % BLOCK_DEAD_LETTERS) * FIELDS;
    fields[at] = entry;
    fields[at + 1] = position;
    fields[at + LENGTH] = length;
    fields[at + 3] = shares;
    fields[at + 4] = timeMs;
    fields[at + 5] = DEATH_REASONS.indexOf(reason);
    if (failure !== undefined) this.#failures.set(number, failure);
    if (notes !== undefined) this.#notes.set(number, notes);
    if (this.#size === 0) this.#first = number;
    this.#size++;
    this.#next = number + 1;
  }

  get(number: number): PendingDeadLetter | undefined {
    const fields = this.#blocks.get(Math.floor(number / BLOCK_DEAD_LETTERS))?.fields;
    const at = (number % BLOCK_DEAD_LETTERS) * FIELDS;
    if (fields === undefined || fields[at + LENGTH] === 0) return undefined;
    return {
      number,
      entry: fields[at]!,
      position: fields[at + 1]!,
      length: fields[at + LENGTH]!,
      shares: fields[at + 3]!,
      timeMs: fields[at + 4]!,
      reason: DEATH_REASONS[fields[at + 5]!]!,
      failure: this.#failures.size === 0 ? undefined : this.#failures.get(number),
      notes: this.#notes.size === 0 ? undefined : this.#notes.get(number),
    };
  }

  setNotes(number: number, notes: Notes | undefined): void {
    if (notes === undefined) this.#notes.delete(number);
    else this.#notes.set(number, notes);
  }

  /** The dead letter must exist. */
  remove(number: number): void {
    const key = Math.floor(number / BLOCK_DEAD_LETTERS);
    const block = this.#blocks.get(key)!;
    block.fields[(number % BLOCK_DEAD_LETTERS) * FIELDS + LENGTH] = 0;
    this.#size--;
    if (this.#failures.size > 0) this.#failures.delete(number);
    if (this.#notes.size > 0) this.#notes.delete(number);
    if (--block.count === 0) {
      this.#blocks.delete(key);
      if (this.#spare.length < BLOCKS_KEPT) this.#spare.push(block);
    }
    if (number === this.#first) this.#first = this.numberFrom(number + 1);
  }

  *numbers(): IterableIterator<number> {
    for (const [key, { fields }] of this.#blocks) {
      for (let i = 0; i < BLOCK_DEAD_LETTERS; i++)
        if (fields[i * FIELDS + LENGTH] !== 0) yield key * BLOCK_DEAD_LETTERS + i;
    }
  }

  /**
   * `number` if this dead letter exists, or else the next dead letter's, even if that is yet to come. Any number of dead letters may have left
   * since the first one, so only existing blocks are searched.
   */
  numberFrom(number: number): number {
    const first = Math.floor(number / BLOCK_DEAD_LETTERS);
    const own = this.#blocks.get(first);
    if (own !== undefined && own.fields[(number % BLOCK_DEAD_LETTERS) * FIELDS + LENGTH] !== 0) return number;
    // The blocks ascend, because each was added with the highest number so far.
    for (const [key, { fields }] of this.#blocks) {
      if (key < first) continue;
      for (let i = key === first ? number % BLOCK_DEAD_LETTERS : 0; i < BLOCK_DEAD_LETTERS; i++) {
        if (fields[i * FIELDS + LENGTH] !== 0) return key * BLOCK_DEAD_LETTERS + i;
      }
    }
    return this.#next;
  }

  #blockFor(number: number): Block {
    const create = () => this.#spare.pop() ?? { fields: new Float64Array(BLOCK_DEAD_LETTERS * FIELDS), count: 0 };
    const block = this.#blocks.getOrInsertComputed(Math.floor(number / BLOCK_DEAD_LETTERS), create);
    block.count++;
    return block;
  }
}
