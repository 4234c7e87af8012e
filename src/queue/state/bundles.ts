import { asserted } from '../../lib/assert.ts';
import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import { type LogIndex, type QueueId, queueId } from '../../lib/ids.ts';
import type { PageKey } from '../../raft/checkpoint.ts';
import { Bundle, TABLE_ROW_BYTES } from '../commands/bundle-format.ts';
import { BUNDLE_ROWS_PER_PAGE, OPEN_BUNDLES } from '../commands/limits.ts';
import { BUNDLE_ROW_BYTES, type BundleRow, BundleRowPage, COPIED, messageBytesOf } from '../pages/bundle-rows.ts';
import { PageKind, type PageTracker, StatePage } from '../pages/checkpoint-pages.ts';

/** The oldest messages of a stream, which are dropped together. */
export interface Oldest {
  readonly count: number;
  readonly bytes: number;
  /** When the last of them arrived. */
  readonly timeMs: number;
}

/** `Bundles.preparedTo` when bundles may be added. */
export const PREPARED = Number.POSITIVE_INFINITY;

const pageNumberOf = (row: number): number => Math.floor(row / BUNDLE_ROWS_PER_PAGE);
const NUMBERS = ['preparedTo', 'start', 'headRow', 'end', 'head', 'count', 'cutMs'] as const;

/** The messages of a stream that come before its first reference (R40). The rules are in `rules/remembering/bundling.ts`. */
export class Bundles extends StatePage {
  readonly queue: QueueId;
  /** In a history: the jobs in its queue's chunks below this number know the offsets of their copies. */
  preparedTo = 0;
  /** The rows from `headRow` up to `end` have the messages. Those from `start` up to `headRow` must still release their bodies. */
  start = 0;
  headRow = 0;
  end = 0;
  /** The offset of the oldest message, if `count` is above 0. It is the first of its row, unless that row is a gap or has its table here. */
  head = 0;
  count = 0;
  /** In a history: the arrival of the last message that was dropped for lack of memory; 0: none was. */
  cutMs = 0;
  /** Ascending by number. */
  readonly #pages = new Map<number, BundleRowPage>();
  /** By row: tables of the first `OPEN_BUNDLES` bundles. */
  readonly #tables = new Map<number, Bundle>();
  /** Cached, because each arriving message needs it. */
  #oldest: Oldest | undefined = undefined;

  constructor(queue: QueueId) {
    super();
    this.queue = queue;
  }

  get pageKey(): PageKey {
    return { space: this.queue, kind: PageKind.bundles, number: 0 };
  }

  pages(): StatePage[] {
    return [this, ...this.#pages.values()];
  }

  get memoryBytes(): number {
    let bytes = this.#pages.size * BUNDLE_ROWS_PER_PAGE * BUNDLE_ROW_BYTES;
    for (const { table } of this.#tables.values()) bytes += table.length;
    return bytes;
  }

  row(number: number): BundleRow {
    const page = asserted(this.#pages.get(pageNumberOf(number)), 'each row of a stream has a page');
    return page.rowAt(number % BUNDLE_ROWS_PER_PAGE);
  }

  /** The number of the first row for which the test holds; `end` if there is none. It must also hold for all later rows. */
  search(holds: (row: BundleRow) => boolean): number {
    let [low, high] = [this.headRow, this.end];
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      if (holds(this.row(middle))) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  /** Undefined: the message is not among these. */
  rowOf(offset: number): BundleRow | undefined {
    if (offset < this.head || offset >= this.head + this.count) return undefined;
    return this.row(this.search(({ first, count }) => first + count > offset));
  }

  /** When a message arrived. The time is exact for the oldest one and at the ends of each row, and otherwise an estimate. */
  timeAt(offset: number): number | undefined {
    const row = this.rowOf(offset);
    if (row === undefined) return undefined;
    const { first, count, firstMs, lastMs } = row;
    const table = first <= this.head ? this.#tables.get(this.headRow) : undefined;
    if (table !== undefined) return table.timeAt(offset);
    return offset === first + count - 1 ? lastMs : firstMs + ((lastMs - firstMs) * (offset - first)) / (count - 1);
  }

  /** The rows whose bodies live in these entries, in portions. Entries may be applied between two portions. */
  *living(fromIndex: LogIndex, toIndex: LogIndex): Generator<BundleRow[]> {
    for (const page of this.#pages.values()) {
      if (page.entryMin > toIndex || page.entryMax < fromIndex) continue;
      const rows: BundleRow[] = [];
      for (let slot = Math.max(0, this.start - page.number * BUNDLE_ROWS_PER_PAGE); slot < page.count; slot++) {
        const row = page.rowAt(slot);
        if (row.entry >= fromIndex && row.entry <= toIndex && row.length > 0) rows.push(row);
      }
      yield rows;
    }
  }

  /** Adds the messages of a row from the offset `from` on. */
  add(tracker: PageTracker, row: BundleRow, from: number): void {
    this.#touch(tracker);
    const number = pageNumberOf(this.end++);
    const page = this.#pages.getOrInsertComputed(number, () => new BundleRowPage(this.queue, number));
    tracker.touch(page);
    page.add(row);
    if (this.count === 0) this.head = from;
    this.count += row.first + row.count - from;
  }

  /** The rows whose tables should be here, and are not. */
  get closed(): number[] {
    const numbers: number[] = [];
    for (let number = this.headRow; number < Math.min(this.end, this.headRow + OPEN_BUNDLES); number++)
      if (!this.#tables.has(number) && this.row(number).shares === COPIED) numbers.push(number);
    return numbers;
  }

  /** Keeps a copy of a bundle's table, if it is needed. */
  open(tracker: PageTracker, entry: LogIndex, position: number, table: Uint8Array): void {
    for (const number of this.closed) {
      const row = this.row(number);
      if (row.entry !== entry || row.position !== position) continue;
      this.#touch(tracker);
      this.#tables.set(number, new Bundle(row, new Uint8Array(table)));
    }
  }

  /** The oldest message; without its table, the whole row. Requires `count` above 0. */
  get oldest(): Oldest {
    if (this.#oldest !== undefined) return this.#oldest;
    const table = this.#tables.get(this.headRow);
    this.#oldest = table
      ? { count: 1, bytes: table.lengthAt(this.head), timeMs: table.timeAt(this.head) }
      : this.firstRow;
    return this.#oldest;
  }

  /** All messages that are left of the first row. Requires `count` above 0. */
  get firstRow(): Oldest {
    const row = this.row(this.headRow);
    const bytes = messageBytesOf(row) - (this.#tables.get(this.headRow)?.bytesBefore(this.head) ?? 0);
    return { count: row.first + row.count - this.head, bytes, timeMs: row.lastMs };
  }

  /** Drops `oldest` or `firstRow`. Returns whether that was the end of the row. */
  drop(tracker: PageTracker, { count }: Oldest): boolean {
    this.#touch(tracker);
    this.head += count;
    this.count -= count;
    if (this.head < (this.#tables.get(this.headRow)?.end ?? 0)) return false;
    this.#tables.delete(this.headRow++);
    return true;
  }

  /** Makes a gap of the row with this message (`rules/leaving/lost-bodies.ts`). Returns the size of the messages that it had left. */
  leaveGap(tracker: PageTracker, offset: number): number {
    const number = this.search(({ first, count }) => first + count > offset);
    const bytes = number === this.headRow ? this.firstRow.bytes : messageBytesOf(this.row(number));
    const page = this.#pages.get(pageNumberOf(number))!;
    this.#touch(tracker);
    tracker.touch(page);
    page.leaveGap(number % BUNDLE_ROWS_PER_PAGE);
    this.#tables.delete(number);
    return bytes;
  }

  /** Drops all messages in constant time. */
  clear(tracker: PageTracker): void {
    this.#touch(tracker);
    this.headRow = this.end;
    this.count = 0;
    this.#tables.clear();
  }

  /** Removes the row at `start`, whose body the caller must release. Requires `start` below `headRow`. */
  takeDropped(tracker: PageTracker): BundleRow {
    this.#touch(tracker);
    const [row, number] = [this.row(this.start), pageNumberOf(this.start)];
    if (pageNumberOf(++this.start) > number) {
      tracker.remove(this.#pages.get(number)!);
      this.#pages.delete(number);
    }
    return row;
  }

  #touch(tracker: PageTracker): void {
    tracker.touch(this);
    this.#oldest = undefined;
  }

  encode(out: ByteWriter): void {
    out.u48(this.queue);
    for (const name of NUMBERS) out.f64(this[name]);
    for (const [number, { table }] of [...this.#tables].sort(([a], [b]) => a - b)) {
      out.u48(number);
      out.u48(this.row(number).first);
      out.block(table);
    }
  }

  static decode(from: ByteReader): Bundles {
    const bundles = new Bundles(queueId(from.u48()));
    for (const name of NUMBERS) bundles[name] = from.f64();
    while (from.remaining > 0) {
      const [number, first, table] = [from.u48(), from.u48(), new Uint8Array(from.block())];
      bundles.#tables.set(number, new Bundle({ first, count: table.length / TABLE_ROW_BYTES }, table));
    }
    return bundles;
  }

  /** Pages must be restored in ascending order. */
  restorePage(page: BundleRowPage): void {
    this.#pages.set(page.number, page);
  }
}
