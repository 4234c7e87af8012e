import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import { type QueueId, queueId } from '../../lib/ids.ts';
import type { PageKey } from '../../raft/checkpoint.ts';
import { ASIDE_DEAD_LETTERS_PER_PAGE } from '../commands/limits.ts';
import { PageKind, StatePage } from '../pages/checkpoint-pages.ts';
import type { Notes } from '../pages/notes.ts';
import { DeadLetterColumns } from './dead-letter-columns.ts';
import { type PendingDeadLetter, readDeadLetter, writeDeadLetter } from './pending-dead-letter.ts';

/** Some dead letters of one cause, ascending by number. */
export class AsidePage extends StatePage {
  readonly queue: QueueId;
  /** Pages of a queue are counted from 1 on. */
  readonly page: number;
  readonly cause: number;
  /** The numbers of all dead letters that were ever on the page. */
  readonly #numbers: number[] = [];
  /** By index in `#numbers`, counted from 1. */
  readonly #deadLetters = new DeadLetterColumns();

  constructor(queue: QueueId, page: number, cause: number) {
    super();
    this.queue = queue;
    this.page = page;
    this.cause = cause;
  }

  get pageKey(): PageKey {
    return { space: this.queue, kind: PageKind.letters, number: this.page };
  }

  get size(): number {
    return this.#deadLetters.size;
  }

  takes(number: number): boolean {
    return this.#numbers.length < ASIDE_DEAD_LETTERS_PER_PAGE && number > (this.#numbers.at(-1) ?? 0);
  }

  add(deadLetter: PendingDeadLetter): void {
    this.#numbers.push(deadLetter.number);
    this.#deadLetters.add(this.#numbers.length, deadLetter);
  }

  get(number: number): PendingDeadLetter | undefined {
    const place = this.#indexFrom(number);
    return this.#numbers[place - 1] === number ? this.#at(place) : undefined;
  }

  /** The dead letter with this number, or the next one on the page. */
  from(number: number): PendingDeadLetter | undefined {
    return this.#at(this.#deadLetters.numberFrom(this.#indexFrom(number)));
  }

  /** The dead letter must be on the page. */
  remove(number: number): void {
    this.#deadLetters.remove(this.#indexFrom(number));
  }

  /** The dead letter must be on the page. */
  setNotes(number: number, notes: Notes | undefined): void {
    this.#deadLetters.setNotes(this.#indexFrom(number), notes);
  }

  *all(): IterableIterator<PendingDeadLetter> {
    for (const place of this.#deadLetters.numbers()) yield this.#at(place)!;
  }

  #at(place: number): PendingDeadLetter | undefined {
    const deadLetter = this.#deadLetters.get(place);
    return deadLetter && { ...deadLetter, number: this.#numbers[place - 1]! };
  }

  /** The place of `number`, or of the next higher one. */
  #indexFrom(number: number): number {
    let low = 0;
    let high = this.#numbers.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#numbers[middle]! < number) low = middle + 1;
      else high = middle;
    }
    return low + 1;
  }

  /** Includes the numbers of removed dead letters, because `takes` depends on them. */
  encode(out: ByteWriter): void {
    out.u48(this.queue);
    out.u8(this.cause);
    out.u16(this.#numbers.length);
    for (const number of this.#numbers) out.u48(number);
    out.u16(this.size);
    for (const deadLetter of this.all()) writeDeadLetter(out, deadLetter);
  }

  static decode(from: ByteReader, page: number): AsidePage {
    const deadLetters = new AsidePage(queueId(from.u48()), page, from.u8());
    for (let count = from.u16(); count > 0; count--) deadLetters.#numbers.push(from.u48());
    for (let count = from.u16(); count > 0; count--) {
      const deadLetter = readDeadLetter(from);
      deadLetters.#deadLetters.add(deadLetters.#indexFrom(deadLetter.number), deadLetter);
    }
    return deadLetters;
  }
}
