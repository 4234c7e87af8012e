import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import type { LogIndex } from '../../lib/ids.ts';
import type { PageKey } from '../../raft/checkpoint.ts';
import { PageKind, type PageTracker, StatePage } from './checkpoint-pages.ts';

/** The minimum interval between recorded times. */
const APART_MS = 5_000;
/** Times of the last minutes are recorded more often, but only in memory. */
const RECENT_APART_MS = 500;
const RECENT_MAX = 240;
/** With this number, times are accurate to a few percent of their age. */
const TIMES_MAX = 256;

/**
 * When entries of the shard's log, with their messages, arrived. The older the entries, the fewer times are kept. One page of the
 * checkpoint, so the times survive restarts.
 */
export class EntryTimes extends StatePage {
  readonly pageKey: PageKey = { space: 0, kind: PageKind.entryTimes, number: 0 };
  /** Both lists ascend, and have the same length. */
  readonly #entries: number[] = [];
  readonly #timesMs: number[] = [];
  /** No part of the replicated state: they differ between replicas. */
  readonly #recentEntries: number[] = [];
  readonly #recentMs: number[] = [];

  get isUsed(): boolean {
    return this.#entries.length > 0;
  }

  add(tracker: PageTracker, entry: LogIndex, timeMs: number): void {
    this.#addRecent(entry, timeMs);
    const last = this.#timesMs.at(-1);
    if (last !== undefined && timeMs - last < APART_MS) return;
    tracker.touch(this);
    this.#entries.push(entry);
    this.#timesMs.push(timeMs);
    if (this.#entries.length > TIMES_MAX) this.#forgetOne();
  }

  /** The entry arrived at this time or slightly later. If it is older than all recorded entries, it arrived at this time or earlier. */
  timeOf(entry: number): number | undefined {
    return this.#timesMs[Math.max(0, lastBefore(this.#entries, entry))];
  }

  /** The recorded times between which the entry has arrived. */
  spanOf(entry: number, nowMs: number): readonly [fromMs: number, toMs: number] {
    const before = lastBefore(this.#entries, entry);
    return [this.#timesMs[before] ?? 0, this.#timesMs[before + 1] ?? nowMs];
  }

  /** The earliest and the latest time at which the entry can have arrived. Only for operators, because replicas know different ones. */
  arrivalOf(entry: number, nowMs: number): readonly [fromMs: number, toMs: number] {
    const recent = lastBefore(this.#recentEntries, entry);
    if (recent !== -1) {
      const fromMs = this.#recentMs[recent]!;
      return [fromMs, this.#recentEntries[recent] === entry ? fromMs : Math.min(fromMs + RECENT_APART_MS, nowMs)];
    }
    const [fromMs, toMs] = this.spanOf(entry, nowMs);
    const before = lastBefore(this.#entries, entry);
    if (this.#entries[before] === entry) return [fromMs, fromMs];
    return [fromMs, before === -1 || this.#mayHaveForgottenAfter(before) ? toMs : Math.min(fromMs + APART_MS, toMs)];
  }

  /**
   * If no time was forgotten after a recorded one, all entries up to the next one arrived within `APART_MS`. The ages of every second time
   * fall from that of the first one to at least twice `APART_MS`, so one of these steps is at most their geometric mean. `#forgetOne` leaves
   * no wider gap for its age, and ages only grow. So a wider gap is a time in which the shard was idle.
   */
  #mayHaveForgottenAfter(i: number): boolean {
    const times = this.#timesMs;
    if (times.length < TIMES_MAX || i === times.length - 1) return false;
    const lastMs = times.at(-1)!;
    const widest = 1 - ((2 * APART_MS) / (lastMs - times[0]!)) ** (1 / (TIMES_MAX / 2 - 1));
    return times[i + 1]! - times[i]! <= widest * (lastMs - times[i]!);
  }

  /** Like `timeOf`, but accurate to a second for the last minutes. Only for operators. */
  exactTimeOf(entry: number): number | undefined {
    return this.#recentMs[lastBefore(this.#recentEntries, entry)] ?? this.timeOf(entry);
  }

  #addRecent(entry: LogIndex, timeMs: number): void {
    const last = this.#recentMs.at(-1);
    if (last !== undefined && timeMs - last < RECENT_APART_MS) return;
    this.#recentEntries.push(entry);
    this.#recentMs.push(timeMs);
    if (this.#recentMs.length <= RECENT_MAX) return;
    this.#recentEntries.shift();
    this.#recentMs.shift();
  }

  /** Forgets the time that leaves the smallest gap for its age. The first one is kept, because only it dates the oldest entries. */
  #forgetOne(): void {
    const times = this.#timesMs;
    const nowMs = times.at(-1)!;
    const gapWithout = (i: number): number => (times[i + 1]! - times[i - 1]!) / (nowMs - times[i - 1]!);
    let least = 1;
    for (let i = 2; i < times.length - 1; i++) if (gapWithout(i) < gapWithout(least)) least = i;
    this.#entries.splice(least, 1);
    times.splice(least, 1);
  }

  encode(out: ByteWriter): void {
    out.u16(this.#entries.length);
    for (const [i, entry] of this.#entries.entries()) {
      out.u48(entry);
      out.f64(this.#timesMs[i]!);
    }
  }

  decode(from: ByteReader): void {
    for (let count = from.u16(); count > 0; count--) {
      this.#entries.push(from.u48());
      this.#timesMs.push(from.f64());
    }
  }
}

/** The place of the last of these ascending entries that is not after `entry`; -1 if all are. */
function lastBefore(entries: readonly number[], entry: number): number {
  let [low, high] = [0, entries.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (entries[middle]! <= entry) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}
