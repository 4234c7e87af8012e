import { decoded, encoded, list, map, number, record, text, type ValueOf } from '../../lib/layout.ts';

/**
 * A node that starts from an older copy of its disk has forgotten votes and entries that others count on. The disk
 * cannot show that, but the other nodes can (R38). A **stamp** names a state of a disk: a random id of the node's start,
 * and the number of the last batch that its journal has synced.
 *
 * The book has the last batch of each earlier start, and the latest stamp of each other node. The batch alone would not
 * do: an older copy that runs again soon passes the numbers that it has lost.
 *
 * This must hold: a disk that has lost nothing has reached every stamp that its node has ever sent. So a start is
 * stored before its first stamp is sent, and a stamp of a start that the book does not have is judged by its batch.
 */

/** The number of starts that are kept. */
const STARTS_MAX = 32;
/** The number of other data directories whose stamps are kept. Those that were silent longest are dropped. */
const OTHERS_MAX = 256;
/** Stands for the last batch of a start that has not ended. */
const OPEN = 2 ** 48 - 1;

const position = { start: number('u32'), batch: number('u48') };
/** `setbacks`: the number of times that the disk was found outdated. */
export const stampLayout = record({ setbacks: number('u32'), ...position });
export type Stamp = ValueOf<typeof stampLayout>;

const bookLayout = record({
  setbacks: number('u32'),
  /** The last batch before the first of `starts`. */
  before: number('u48'),
  starts: list('u16', record(position)),
  others: map('u16', text(), stampLayout),
});

/** The stamps that one disk keeps. */
export class StampBook {
  readonly #start: number;
  readonly #before: number;
  readonly #earlier: ValueOf<typeof bookLayout>['starts'];
  /** By directory id. */
  readonly #others: Map<string, Stamp>;
  #setbacks: number;

  /** `batch`: the last one that the journal had when this start began. */
  constructor(stored: Uint8Array | undefined, { start, batch }: Omit<Stamp, 'setbacks'>) {
    const { setbacks = 0, before = batch, starts = [], others = [] } = stored ? decoded(bookLayout, stored) : {};
    // The journal may be older than the book.
    const ended = starts.map(one => ({ ...one, batch: Math.min(one.batch, batch) }));
    this.#start = start;
    this.#before = ended.at(-STARTS_MAX)?.batch ?? Math.min(before, batch);
    this.#earlier = ended.slice(1 - STARTS_MAX);
    this.#others = new Map(others);
    this.#setbacks = setbacks;
  }

  encode(): Uint8Array {
    const starts = [...this.#earlier, { start: this.#start, batch: OPEN }];
    return encoded(bookLayout, { setbacks: this.#setbacks, before: this.#before, starts, others: this.#others });
  }

  /** Returns this node's stamp when its journal has synced the batch. */
  own(batch: number): Stamp {
    return { setbacks: this.#setbacks, start: this.#start, batch };
  }

  /** Whether this disk has lost the state in which another node has seen it, and does not know that yet. */
  lacks(seen: Stamp, syncedBatch: number): boolean {
    if (seen.setbacks < this.#setbacks) return false;
    if (seen.start === this.#start) return seen.batch > syncedBatch;
    return seen.batch > (this.#earlier.find(({ start }) => start === seen.start)?.batch ?? this.#before);
  }

  /** Notes that the disk lacks this stamp. Nodes that were away and bring other stamps from before now cause no second repair. */
  setBack(seen: Stamp): void {
    this.#setbacks = seen.setbacks + 1;
  }

  seenOf(directoryId: string): Stamp | undefined {
    return this.#others.get(directoryId);
  }

  /** Notes the stamp of another node. Returns false if it is known. */
  see(directoryId: string, stamp: Stamp): boolean {
    const { setbacks, start, batch } = this.#others.get(directoryId) ?? {};
    if (stamp.setbacks === setbacks && stamp.start === start && stamp.batch === batch) return false;
    this.#others.delete(directoryId);
    this.#others.set(directoryId, stamp);
    if (this.#others.size > OTHERS_MAX) this.#others.delete(this.#others.keys().next().value!);
    return true;
  }
}
