import type { Digest } from '../../lib/digest.ts';
import type { KnownId } from '../commands/command-table.ts';
import { IDS_PER_PAGE, REMEMBERED_MAX } from '../commands/limits.ts';
import type { IdWindowLimits } from '../commands/queue-config.ts';
import { NEVER } from '../commands/shard-time.ts';
import type { PageTracker } from '../pages/checkpoint-pages.ts';
import type { IdPage } from '../pages/id-page.ts';
import { type IdStore, IdTable, NOT_FOUND, SMALL_POSITIONS } from '../pages/id-table.ts';

export interface KnownIdPage {
  readonly ids: readonly KnownId[];
  /** The start of the next page. Undefined: this is the last page. */
  readonly next: number | undefined;
}

/** The table names positions modulo this number of pages, which is more than a queue may have at once (`ID_WINDOW_IDS_MAX`). */
const RING_PAGES = Math.floor(SMALL_POSITIONS / IDS_PER_PAGE);
const RING_SLOTS = RING_PAGES * IDS_PER_PAGE;

/**
 * The ids that a queue has had lately, whatever happened to their messages. They are removed one page at a time, when new ones arrive. The
 * limits determine which of the stored ids still count.
 */
export class IdWindow<Kind extends IdPage = IdPage> implements IdStore {
  readonly #newPage: (number: number) => Kind;
  /** From `#first` to `#last`. */
  readonly #pages: Kind[];
  /** By the number of a page, and by slot: how many ids earlier the same id has arrived. Undefined: it had not. */
  readonly #distances = new Map<number, number[]>();
  #first: Kind;
  #last: Kind;
  readonly #table = new IdTable(this, count => new Uint32Array(count));

  /** `pages`: the pages of a checkpoint, ascending. */
  constructor(newPage: (number: number) => Kind, pages: readonly Kind[] = []) {
    this.#newPage = newPage;
    this.#first = pages[0] ?? newPage(0);
    this.#last = pages.at(-1) ?? this.#first;
    this.#pages = pages.length === 0 ? [this.#first] : [...pages];
    this.#table.reserve(this.end - this.start);
    for (const page of pages) {
      for (let slot = 0; slot < page.count; slot++) this.#index(idAt(page, slot), page, slot);
    }
  }

  *pages(): IterableIterator<Kind> {
    for (let number = this.#first.number; number <= this.#last.number; number++) yield this.#pageOf(number);
  }

  idWordAt(position: number, word: number): number {
    return this.#pageInRing(position).wordAt(position % IDS_PER_PAGE, word);
  }

  knows(id: Digest, nowMs: number, limits: IdWindowLimits): boolean {
    return this.find(id, nowMs, limits) !== undefined;
  }

  /** The last position of a known id. */
  find(
    id: Digest,
    nowMs: number,
    { ms, idsMax }: IdWindowLimits,
  ): { readonly page: Kind; readonly slot: number } | undefined {
    const position = this.#table.find(id);
    if (position === NOT_FOUND) return undefined;
    const page = this.#pageInRing(position);
    const slot = position % IDS_PER_PAGE;
    const isKnown = page.timeAt(slot) + ms > nowMs && page.number * IDS_PER_PAGE + slot >= this.end - idsMax;
    return isKnown && !page.isFreeAt(slot) ? { page, slot } : undefined;
  }

  /** Forgets one id before its time. */
  free(tracker: PageTracker, id: Digest, nowMs: number, limits: IdWindowLimits): void {
    const found = this.find(id, nowMs, limits);
    if (found === undefined) return;
    const { page, slot } = found;
    tracker.touch(page);
    page.overwrite(slot, id, page.timeAt(slot), true);
  }

  /** All positions of an id that is known, the last one first. */
  *entriesOf(
    id: Digest,
    nowMs: number,
    limits: IdWindowLimits,
  ): Generator<{ readonly page: Kind; readonly slot: number }> {
    let found = this.find(id, nowMs, limits);
    while (found !== undefined && found.page.timeAt(found.slot) + limits.ms > nowMs) {
      yield found;
      const { page, slot } = found;
      const at = page.number * IDS_PER_PAGE + slot - (this.#distances.get(page.number)?.[slot] ?? Infinity);
      if (at < this.#first.number * IDS_PER_PAGE) return;
      found = { page: this.#pageOf(Math.floor(at / IDS_PER_PAGE)), slot: at % IDS_PER_PAGE };
    }
  }

  /** Returns the page of the id, in which it is the last one. An id that is known gets a new position. */
  add(tracker: PageTracker, id: Digest, nowMs: number, limits: IdWindowLimits): Kind {
    if (this.endMs(limits.ms) <= nowMs) this.clear(tracker);
    else if (this.hasOldPage(nowMs, limits)) this.dropFirstPage(tracker);
    if (this.#last.isFull) this.#addPage();
    tracker.touch(this.#last);
    this.#last.append(id, nowMs);
    this.#index(id, this.#last, this.#last.count - 1);
    return this.#last;
  }

  /**
   * Inserts unknown ids by the time of their arrival. Only later ids move, so a repeated handover between partitions costs little. It is for
   * deduplication only: neither further columns of a page nor the distances for `positions` move along.
   */
  merge(tracker: PageTracker, ids: readonly KnownId[], nowMs: number, limits: IdWindowLimits): void {
    const sinceMs = this.knownSinceMs(nowMs, limits) ?? nowMs - limits.ms;
    const added = ids.filter(({ cameMs }) => cameMs > sinceMs).sort((a, b) => a.cameMs - b.cameMs);
    let from = this.end - 1;
    for (const { digest } of added) {
      if (this.#last.isFull) this.#addPage();
      tracker.touch(this.#last);
      this.#last.append(digest, nowMs);
    }
    let to = this.end - 1;
    for (const { digest, cameMs } of added.reverse()) {
      for (; from >= this.start && this.timeAt(from) >= cameMs; from--) {
        const [page, slot] = [this.#pageOf(Math.floor(from / IDS_PER_PAGE)), from % IDS_PER_PAGE];
        this.#overwrite(tracker, to--, idAt(page, slot), page.timeAt(slot), page.isFreeAt(slot));
      }
      this.#overwrite(tracker, to--, digest, Math.min(cameMs, nowMs));
    }
    while (this.hasOldPage(nowMs, limits)) this.dropFirstPage(tracker);
  }

  #overwrite(tracker: PageTracker, at: number, id: Digest, timeMs: number, isFree = false): void {
    const page = this.#pageOf(Math.floor(at / IDS_PER_PAGE));
    tracker.touch(page);
    page.overwrite(at % IDS_PER_PAGE, id, timeMs, isFree);
    const position = at % RING_SLOTS;
    const before = this.#table.set(id, position);
    // The table has the last position of an id that has several.
    if (before !== NOT_FOUND && (before - position + RING_SLOTS) % RING_SLOTS < this.end - at)
      this.#table.set(id, before);
  }

  /** When the last id is forgotten; `NEVER`: no id is known. */
  endMs(ms: number): number {
    return this.#last.count === 0 ? NEVER : this.#last.lastMs + ms;
  }

  /** Known ids from a position on, the oldest first. */
  page(from: number, nowMs: number, limits: IdWindowLimits): KnownIdPage {
    const ids: KnownId[] = [];
    let seen = 0;
    for (const { at, page, slot } of this.from(from, limits)) {
      if (seen++ === REMEMBERED_MAX) return { ids, next: at };
      const cameMs = page.timeAt(slot);
      if (cameMs + limits.ms > nowMs && !page.isFreeAt(slot)) ids.push({ digest: idAt(page, slot), cameMs });
    }
    return { ids, next: undefined };
  }

  /** The positions from `start` on, the oldest first, including those whose time is over. */
  *from(
    start: number,
    { idsMax }: IdWindowLimits,
  ): Generator<{ readonly at: number; readonly page: Kind; readonly slot: number }> {
    for (let at = Math.max(start, this.#first.number * IDS_PER_PAGE, this.end - idsMax); at < this.end; at++) {
      yield { at, page: this.#pageOf(Math.floor(at / IDS_PER_PAGE)), slot: at % IDS_PER_PAGE };
    }
  }

  /** When the last id arrived; 0: there was none. */
  get lastMs(): number {
    return this.#last.count === 0 ? 0 : this.#last.lastMs;
  }

  /** Since when ids are known, if their maximum number makes the window shorter than its time. */
  knownSinceMs(nowMs: number, { ms, idsMax }: IdWindowLimits): number | undefined {
    const oldest = this.end - idsMax;
    if (oldest < this.#first.number * IDS_PER_PAGE) return undefined;
    const timeMs = this.timeAt(oldest);
    return timeMs + ms > nowMs ? timeMs : undefined;
  }

  /** How far back the known ids reach. Undefined: there are none. */
  oldestMs(nowMs: number, { ms, idsMax }: IdWindowLimits): number | undefined {
    if (this.end === this.start) return undefined;
    return Math.floor(Math.max(this.timeAt(Math.max(this.start, this.end - idsMax)), nowMs - ms));
  }

  /** Forgets all ids. The next page gets a new number, because a checkpoint may contain the last one. */
  clear(tracker: PageTracker): void {
    if (this.#last.count === 0 && this.#first === this.#last) return;
    this.#addPage();
    tracker.touch(this.#last);
    this.#table.clear();
    for (const page of this.#pages.splice(0, this.#pages.length - 1)) tracker.remove(page);
    this.#distances.clear();
    this.#first = this.#last;
  }

  /** Called when the queue is deleted. */
  remove(tracker: PageTracker): void {
    for (const page of this.pages()) tracker.remove(page);
  }

  get memoryBytes(): number {
    let bytes = this.#table.memoryBytes;
    for (const page of this.#pages) bytes += page.memoryBytes;
    for (const distances of this.#distances.values()) bytes += 8 * distances.length;
    return bytes;
  }

  /** When the id at a position from `start` to `end` arrived. */
  timeAt(position: number): number {
    return this.#pageOf(Math.floor(position / IDS_PER_PAGE)).timeAt(position % IDS_PER_PAGE);
  }

  /** The position of the first stored id. */
  get start(): number {
    return this.#first.number * IDS_PER_PAGE;
  }

  /** The position after the last id, counted from the first one that ever arrived. */
  get end(): number {
    return this.#last.number * IDS_PER_PAGE + this.#last.count;
  }

  #index(id: Digest, page: Kind, slot: number): void {
    const position = ringSlotOf(page, slot);
    const before = this.#table.set(id, position);
    if (before === NOT_FOUND) return;
    this.#distances.getOrInsertComputed(page.number, () => [])[slot] = (position - before + RING_SLOTS) % RING_SLOTS;
  }

  /** Whether no id of the first page counts any more, and another page follows. */
  hasOldPage(nowMs: number, { ms, idsMax }: IdWindowLimits): boolean {
    const page = this.#first;
    if (page === this.#last) return false;
    return page.lastMs + ms <= nowMs || (page.number + 1) * IDS_PER_PAGE <= this.end - idsMax;
  }

  #addPage(): void {
    const page = this.#newPage(this.#last.number + 1);
    this.#pages.push(page);
    this.#last = page;
  }

  /** Another page must follow. */
  dropFirstPage(tracker: PageTracker): void {
    const page = this.#first;
    for (let slot = 0; slot < page.count; slot++) this.#table.remove(idAt(page, slot), ringSlotOf(page, slot));
    tracker.remove(page);
    this.#distances.delete(page.number);
    this.#pages.shift();
    this.#first = this.#pages[0]!;
  }

  #pageOf(number: number): Kind {
    return this.#pages[number - this.#first.number]!;
  }

  #pageInRing(position: number): Kind {
    const at = Math.floor(position / IDS_PER_PAGE) - (this.#first.number % RING_PAGES);
    return this.#pages[at < 0 ? at + RING_PAGES : at]!;
  }
}

const ringSlotOf = (page: IdPage, slot: number): number => (page.number % RING_PAGES) * IDS_PER_PAGE + slot;

export const idAt = (page: IdPage, slot: number): Digest => [
  page.wordAt(slot, 0),
  page.wordAt(slot, 1),
  page.wordAt(slot, 2),
];
