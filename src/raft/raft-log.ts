import { assert, asserted } from '../lib/assert.ts';
import type { LogIndex, Term } from '../lib/ids.ts';
import type { Entry, EntryId } from './messages.ts';
import type { TermRun } from './ready.ts';
import { historyBefore, historyTo, type TermHistory } from './term-history.ts';

const IN_MEMORY = 'each entry from `cachedFirst` to the last one is in memory';

interface OpenRun {
  readonly term: Term;
  readonly first: LogIndex;
  last: LogIndex;
}

export interface LogOptions {
  /** Payload kept in memory for slow peers and the machine. Entries that are not durable or not applied are kept in addition. */
  readonly cachedBytesMax: number;
  /** Whether this replica only learns, and never leads, although others may need its log. */
  readonly isStandby?: boolean;
  /** The history that this replica had before its start. */
  readonly history?: TermHistory | undefined;
}

/** The number of evicted slots at the front of the array of cached entries that causes their removal. */
const EVICTED_SLOTS_MAX = 1024;

/** The maximum size of an entry between nodes without its payload. */
export const ENTRY_HEAD_BYTES = 16;

/**
 * The ids of all entries after `base`, stored as runs of equal term, and the latest entries themselves, up to a size. Older payloads are
 * in the journal.
 *
 * Invariants: base <= applied <= commit <= last; base <= durable <= written <= last. Entries that are not durable are in memory, and
 * so are those that arrived since the start and are not applied, except on a standby, which applies them late.
 */
export class RaftLog {
  readonly #cachedBytesMax: number;
  readonly #isStandby: boolean;
  #base: EntryId;
  /** The terms of the entries up to the base. */
  #past: TermHistory;
  #runs: OpenRun[] = [];
  /** The entries in memory: `#cached[#head]` has index `#cachedFirst`, the last element has index `last`. */
  #cached: (Entry | undefined)[] = [];
  #head = 0;
  #cachedFirst: LogIndex;
  #cachedBytes = 0;
  #evicted: Uint8Array[] = [];
  #last: LogIndex;
  #commit: LogIndex;
  #applied: LogIndex;
  #written: LogIndex;
  #durable: LogIndex;

  /** `commit` and `applied` are the recovered ones; `commit` is limited to the entries that the journal still has. */
  constructor(
    base: EntryId,
    runs: readonly TermRun[],
    commit: LogIndex,
    applied: LogIndex,
    { cachedBytesMax, isStandby = false, history = [] }: LogOptions,
  ) {
    this.#cachedBytesMax = cachedBytesMax;
    this.#isStandby = isStandby;
    this.#base = base;
    this.#past = historyBefore(base, history);
    this.#last = base.index;
    for (const run of runs) {
      assert(run.first === this.#last + 1 && run.last >= run.first, () => `gap in the log before ${run.first}`);
      assert(run.term >= this.lastTerm, () => `term ${run.term} at ${run.first} after term ${this.lastTerm}`);
      this.#extend(run.term, run.first, run.last);
    }
    assert(applied >= base.index && applied <= this.#last, () => `applied ${applied} is not in the log`);
    this.#applied = applied;
    this.#commit = Math.min(Math.max(commit, applied), this.#last);
    this.#written = this.#last;
    this.#durable = this.#last;
    this.#cachedFirst = this.#last + 1;
  }

  get base(): EntryId {
    return this.#base;
  }

  get last(): LogIndex {
    return this.#last;
  }

  get lastTerm(): Term {
    return this.#runs.at(-1)?.term ?? this.#base.term;
  }

  get lastId(): EntryId {
    return { term: this.lastTerm, index: this.#last };
  }

  get commit(): LogIndex {
    return this.#commit;
  }

  get applied(): LogIndex {
    return this.#applied;
  }

  /** The driver has taken the entries up to this index in a write. */
  get written(): LogIndex {
    return this.#written;
  }

  /** This replica's journal has the entries up to this index. */
  get durable(): LogIndex {
    return this.#durable;
  }

  get cachedBytes(): number {
    return this.#cachedBytes;
  }

  /** The first index whose payload is in memory; `last + 1` if there is none. */
  get cachedFirst(): LogIndex {
    return this.#cachedFirst;
  }

  /** Undefined below the base and after the last entry. */
  termAt(index: LogIndex): Term | undefined {
    if (index > this.#last || index < this.#base.index) return undefined;
    if (index === this.#base.index) return this.#base.term;
    return this.#runs[this.#runAt(index)]!.term;
  }

  /** The id of an entry from the base to the last one. */
  idAt(index: LogIndex): EntryId {
    return { term: asserted(this.termAt(index), 'the index is between the base and the last entry'), index };
  }

  /** `index` must be committed. */
  historyTo(index: LogIndex): TermHistory {
    return historyTo(index, [...this.#past, ...this.#runs]);
  }

  holds(id: EntryId): boolean {
    return this.termAt(id.index) === id.term;
  }

  /** Whether a log that ends with `last` is at least as up to date as this one (Raft 5.4.1). */
  isUpToDate(last: EntryId): boolean {
    const term = this.lastTerm;
    return last.term > term || (last.term === term && last.index >= this.#last);
  }

  /**
   * The last index at or below `index` whose term is not above `term`, or the base's index. Two logs can match there if one of them has
   * `term` at `index` (Raft 5.3, last paragraph).
   */
  lastAtOrBelow(index: LogIndex, term: Term): LogIndex {
    let at = Math.min(index, this.#last);
    while (at > this.#base.index) {
      const run = this.#runs[this.#runAt(at)]!;
      if (run.term <= term) return at;
      at = run.first - 1;
    }
    return this.#base.index;
  }

  append(entries: readonly Entry[]): void {
    for (const entry of entries) {
      assert(entry.index === this.#last + 1, () => `entry ${entry.index} appended behind ${this.#last}`);
      assert(entry.term >= this.lastTerm, () => `term ${entry.term} appended behind term ${this.lastTerm}`);
      this.#extend(entry.term, entry.index, entry.index);
      this.#cached.push(entry);
      this.#cachedBytes += entry.payload.length;
    }
    this.#evict();
  }

  /** Removes the entries from `index` on. Committed entries cannot be removed (Raft figure 3, state machine safety). */
  truncateFrom(index: LogIndex): void {
    assert(index > this.#commit, () => `truncated from ${index}, committed up to ${this.#commit}`);
    if (index > this.#last) return;
    while (this.#runs.length > 0 && this.#runs.at(-1)!.first >= index) this.#runs.pop();
    const run = this.#runs.at(-1);
    if (run !== undefined) run.last = index - 1;
    while (this.#last >= index) {
      if (this.#last >= this.#cachedFirst) this.#cachedBytes -= asserted(this.#cached.pop(), IN_MEMORY).payload.length;
      this.#last -= 1;
    }
    this.#cachedFirst = Math.min(this.#cachedFirst, index);
    this.#written = Math.min(this.#written, this.#last);
    this.#durable = Math.min(this.#durable, this.#last);
  }

  commitTo(index: LogIndex): void {
    assert(index <= this.#last, () => `commit ${index} beyond the last entry ${this.#last}`);
    if (index > this.#commit) this.#commit = index;
  }

  appliedTo(index: LogIndex): void {
    assert(index >= this.#applied && index <= this.#commit, () => {
      return `applied ${index}, before it ${this.#applied}, committed ${this.#commit}`;
    });
    this.#applied = index;
    this.#evict();
  }

  /** Returns the entries after `written`, and marks them as written. */
  takeUnwritten(): Entry[] {
    if (this.#written === this.#last) return [];
    const entries = this.#slice(this.#written + 1, this.#last);
    this.#written = this.#last;
    return entries;
  }

  durableTo(index: LogIndex): void {
    assert(index <= this.#written, () => `durable ${index}, written ${this.#written}`);
    if (index <= this.#durable) return;
    this.#durable = index;
    this.#evict();
  }

  /** The entries from `first` to `last`, at least one, at most `bytesMax` bytes. Undefined: `first` is not in memory. */
  entries(first: LogIndex, last: LogIndex, bytesMax: number): Entry[] | undefined {
    assert(last <= this.#last, () => `entries up to ${last} wanted, last is ${this.#last}`);
    if (first > last) return [];
    if (first < this.#cachedFirst) return undefined;
    let bytes = this.#cachedAt(first).payload.length + ENTRY_HEAD_BYTES;
    let end = first;
    while (end < last) {
      bytes += this.#cachedAt(end + 1).payload.length + ENTRY_HEAD_BYTES;
      if (bytes > bytesMax) break;
      end += 1;
    }
    return this.#slice(first, end);
  }

  /** Undefined if the payload is not in memory. */
  payloadAt(index: LogIndex): Uint8Array | undefined {
    return index < this.#cachedFirst || index > this.#last ? undefined : this.#cachedAt(index).payload;
  }

  /** Removes the entries that a durable checkpoint covers. The id of the last one stays known as the base. */
  compactTo(base: EntryId): void {
    if (base.index <= this.#base.index) return;
    assert(base.index <= this.#applied, () => `compacted to ${base.index}, applied ${this.#applied}`);
    assert(base.index <= this.#durable, () => `compacted to ${base.index}, durable ${this.#durable}`);
    assert(this.holds(base), () => `compacted to ${base.index} of term ${base.term}, which is not in the log`);
    this.#past = this.historyTo(base.index);
    this.#dropRunsTo(base.index);
    this.#base = base;
    while (this.#cachedFirst <= base.index && this.#cachedFirst <= this.#last) this.#evicted.push(this.#evictFirst());
  }

  /** The payloads evicted since the previous call, except those replaced by a snapshot or another leader: they may not be durable. */
  takeEvicted(): readonly Uint8Array[] {
    const evicted = this.#evicted;
    if (evicted.length > 0) this.#evicted = [];
    return evicted;
  }

  /** Begins the log after an installed snapshot. Later entries stay if the log has `last` (Raft figure 13). Returns whether they stay. */
  restore(last: EntryId, history: TermHistory = []): boolean {
    assert(last.index > this.#commit, () => `snapshot at ${last.index}, committed up to ${this.#commit}`);
    const held = this.holds(last);
    if (held) {
      this.#dropRunsTo(last.index);
      while (this.#cachedFirst <= last.index && this.#cachedFirst <= this.#last) this.#evictFirst();
    } else {
      this.#runs = [];
      this.#cached = [];
      this.#head = 0;
      this.#cachedBytes = 0;
      this.#last = last.index;
      this.#written = last.index;
      this.#durable = last.index;
    }
    this.#base = last;
    this.#past = historyBefore(last, history);
    this.#cachedFirst = Math.max(this.#cachedFirst, last.index + 1);
    if (!held) this.#cachedFirst = last.index + 1;
    this.#commit = last.index;
    this.#applied = last.index;
    this.#written = Math.max(this.#written, last.index);
    this.#durable = Math.max(this.#durable, last.index);
    return held;
  }

  #extend(term: Term, first: LogIndex, last: LogIndex): void {
    const run = this.#runs.at(-1);
    if (run !== undefined && run.term === term) run.last = last;
    else this.#runs.push({ term, first, last });
    this.#last = last;
  }

  /** The position in `#runs` of the run that has `index`, which must be after the base. */
  #runAt(index: LogIndex): number {
    let low = 0;
    let high = this.#runs.length - 1;
    if (this.#runs[high]!.first <= index) return high;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#runs[middle]!.last < index) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #dropRunsTo(index: LogIndex): void {
    const kept: OpenRun[] = [];
    for (const run of this.#runs) {
      if (run.last > index) kept.push({ term: run.term, first: Math.max(run.first, index + 1), last: run.last });
    }
    this.#runs = kept;
  }

  #cachedAt(index: LogIndex): Entry {
    return asserted(this.#cached[this.#head + index - this.#cachedFirst], IN_MEMORY);
  }

  #slice(first: LogIndex, last: LogIndex): Entry[] {
    assert(first >= this.#cachedFirst, () => `entry ${first} is not in memory`);
    const start = this.#head + first - this.#cachedFirst;
    return this.#cached.slice(start, start + last - first + 1) as Entry[];
  }

  #evict(): void {
    const evictable = this.#isStandby ? this.#durable : Math.min(this.#durable, this.#applied);
    while (this.#cachedBytes > this.#cachedBytesMax && this.#cachedFirst <= evictable)
      this.#evicted.push(this.#evictFirst());
  }

  #evictFirst(): Uint8Array {
    const { payload } = this.#cachedAt(this.#cachedFirst);
    this.#cachedBytes -= payload.length;
    this.#cached[this.#head] = undefined;
    this.#head += 1;
    this.#cachedFirst += 1;
    if (this.#head > EVICTED_SLOTS_MAX && this.#head * 2 > this.#cached.length) {
      this.#cached = this.#cached.slice(this.#head);
      this.#head = 0;
    }
    return payload;
  }
}
