import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import type { PageKey } from '../../raft/checkpoint.ts';
import type { MessageStatus } from '../commands/message-status.ts';
import {
  type DayOffset,
  LAG_MAX_MS,
  LAG_STEP_MS,
  NEVER,
  ON_HOLD_MS,
  SLOWING,
  timeOfShard,
} from '../commands/shard-time.ts';
import type { StreamOffset } from '../commands/stream-offset.ts';
import { PageKind, type PageTracker, StatePage } from './checkpoint-pages.ts';

/**
 * An example, in seconds. A failover has left the shard's time 1.8 behind the wall clocks; later, the shard catches up:
 *
 *   entry   shard time   lag   time of day
 *   A       100          1.8   101.8
 *   B       105          1.8   106.8
 *   C       120          0     120
 *
 * Now an operator asks for the messages since 106. The state has only shard times (R28). With the present lag of 0, the search
 * would begin at the shard time 106, and miss B. So `DayTimes` keeps two periods: a lag of 1.8 from the shard time 100 on, and
 * a lag of 0 from 120 on. The time of day 106 lies in the first one, so the search begins at 104.2, less a margin, and finds B.
 *
 * In general, clients and operators name times of day, and the offset to the shard's time changes with failovers and with the
 * wall clocks. The leader writes the offset into each entry, and each change of the offset begins a period.
 *
 * This must hold:
 *
 * - A range of times of day includes each message that arrived within it. In case of doubt, the range becomes wider.
 * - Equal delivery times have equal shard times while the offset is unchanged, so that their messages keep their order.
 * - Before the first entry with an offset, the times in commands stay as they are, so that old logs replay as before (R22).
 */

/** Beyond this number, the two most similar neighbours become one period. */
const PERIODS_MAX = 256;
/** While shard time runs slower, its offset may differ from the forecast by this much. */
const FORECAST_ERROR_MS = 5;
/** Ranges are wider by this much at each end: a lag that is not recorded yet, and the way of a clock's time through the network. */
const MARGIN_MS = LAG_STEP_MS + 3;
/** A busy leader may notice this part of a lag only after it has written entries with it. */
const UNNOTICED_MS = 50;
/** Readers begin earlier by this much more, because their times come from the clocks of clients. */
const READER_MARGIN_MS = 40;

/** The numbers of a queue that are times of its shard. */
const QUEUE_TIMES = [
  'waitingSinceMs',
  'restsUntilMs',
  'pausedSinceMs',
  'rateHoldsUntilMs',
  'circuitOpenSinceMs',
  'historySinceMs',
  'statesSinceMs',
  'idsSinceMs',
] as const;

type QueueTimes = { [Name in (typeof QUEUE_TIMES)[number]]?: number | undefined };

/** The entries from the shard time `fromMs` on, with the offset of the first one. */
interface Period extends DayOffset {
  readonly fromMs: number;
  /** No entry has a later time of day. `NEVER` in the last period. */
  readonly lastDayMs: number;
  /** How much earlier or later than by the offset an entry may have been written. */
  readonly earlierMs: number;
  readonly laterMs: number;
}

const SAME: Period = { fromMs: 0, lagMs: 0, aheadMs: 0, lastDayMs: NEVER, earlierMs: 0, laterMs: 0 };
/** The order is on disk. */
const FIELDS = ['fromMs', 'lagMs', 'aheadMs', 'lastDayMs', 'earlierMs', 'laterMs'] as const;

const aheadIn = ({ fromMs, aheadMs }: Period, timeMs: number): number =>
  aheadMs && Math.max(0, aheadMs - ((timeMs - fromMs) * SLOWING) / (1 - SLOWING));
const dayIn = (period: Period, timeMs: number): number => timeMs + period.lagMs - aheadIn(period, timeMs);

/** Converts between the time of day and the time of a shard, in both directions. */
export class DayTimes extends StatePage {
  readonly pageKey: PageKey = { space: 0, kind: PageKind.dayTimes, number: 0 };
  /** Ascending. */
  readonly #periods: Period[] = [];

  get isUsed(): boolean {
    return this.#periods.length > 0;
  }

  /** The offset at the present shard time. Undefined: no entry has had one. */
  offsetAt(nowMs: number): DayOffset | undefined {
    const last = this.#periods.at(-1);
    return last && { lagMs: last.lagMs, aheadMs: Math.ceil(aheadIn(last, nowMs)) };
  }

  /** Whether an entry with this time and offset would change nothing. */
  #knows(timeMs: number, { lagMs, aheadMs }: DayOffset): boolean {
    const last = this.#periods.at(-1);
    return last?.lagMs === lagMs && Math.abs(aheadIn(last, timeMs) - aheadMs) <= FORECAST_ERROR_MS;
  }

  /** Called for each entry with an offset. `previousMs` is the time of the entry before it. */
  add(tracker: Pick<PageTracker, 'touch'>, previousMs: number, timeMs: number, offset: DayOffset): void {
    if (this.#knows(timeMs, offset)) return;
    tracker.touch(this);
    const periods = this.#periods;
    const next = { ...SAME, fromMs: Math.max(previousMs, timeMs), lagMs: offset.lagMs, aheadMs: offset.aheadMs };
    const last = periods.pop();
    periods.push(last ? ended(last, previousMs, next) : unrecorded(previousMs, next), next);
    if (periods.length > PERIODS_MAX) this.#joinTwo();
  }

  /** Returns the shard time for a message that arrived in another cluster at this time of day. Ranges include it from now on. */
  adopt(tracker: Pick<PageTracker, 'touch'>, dayMs: number): number {
    const i = this.#periods.findLastIndex(period => dayIn(period, period.fromMs) <= dayMs);
    const period = this.#periods[i];
    if (period === undefined) return dayMs;
    if (period.lastDayMs < dayMs) {
      tracker.touch(this);
      // A shard that began with an offset has no entries in its first period, so no lag needs to be allowed for.
      const isEmpty = i === 0 && period.lastDayMs === LAG_MAX_MS;
      this.#periods[i] = { ...(isEmpty ? SAME : period), lastDayMs: dayMs };
    }
    return this.#within(i, timeOfShard(dayMs, period.fromMs, period));
  }

  /** The time of day at a past or future shard time. 0 and undefined stand for no time, and stay as they are. */
  dayMs(timeMs: number): number;
  dayMs(timeMs: number | undefined): number | undefined;
  dayMs(timeMs: number | undefined): number | undefined {
    return timeMs === ON_HOLD_MS ? timeMs : timeMs && dayIn(this.#periodAt(timeMs), timeMs);
  }

  /** The earliest and the latest time of day at which an entry between these shard times can have been written. */
  spanOf([fromMs, toMs]: readonly [number, number]): readonly [fromMs: number, toMs: number] {
    if (!this.isUsed) return [fromMs, toMs + LAG_MAX_MS];
    let [earliestMs, latestMs, endMs] = [NEVER, 0, NEVER];
    for (let i = this.#periods.length - 1; i >= 0 && endMs >= fromMs; i--) {
      const period = this.#periods[i]!;
      if (period.fromMs <= toMs) {
        earliestMs = Math.min(earliestMs, dayIn(period, Math.max(fromMs, period.fromMs)) - period.earlierMs);
        latestMs = Math.max(latestMs, dayIn(period, Math.min(toMs, endMs)) + period.laterMs);
      }
      endMs = period.fromMs;
    }
    return [earliestMs - MARGIN_MS, latestMs + MARGIN_MS];
  }

  /** Returns a record with the time of day in `timeMs`. */
  dated<Timed extends { readonly timeMs: number }>(record: Timed | undefined): Timed | undefined {
    return record && { ...record, timeMs: this.dayMs(record.timeMs) };
  }

  /** Returns records with times of day in `atMs`. */
  allDated<Timed extends { readonly atMs: number }>(records: readonly Timed[]): Timed[] {
    return records.map(record => ({ ...record, atMs: this.dayMs(record.atMs) }));
  }

  /** Converts the times among the numbers of a queue in place, and returns these numbers. */
  dateNumbers<Numbers extends QueueTimes>(numbers: Numbers): Numbers {
    const times: QueueTimes = numbers;
    for (const name of QUEUE_TIMES) times[name] &&= this.dayMs(times[name]);
    return numbers;
  }

  datedStatus(status: MessageStatus): MessageStatus {
    const { atMs, knownSinceMs, progress } = status;
    const times = { atMs: this.dayMs(atMs), knownSinceMs: this.dayMs(knownSinceMs) };
    return { ...status, ...times, ...(progress && { progress: this.dated(progress) }) };
  }

  /** The shard time at which a message with this delivery time is due. 0 stands for no time. */
  dueMs(dayMs: number): number {
    const last = this.#periods.at(-1);
    if (last === undefined || dayMs === 0 || dayMs === ON_HOLD_MS) return dayMs;
    const timeMs = timeOfShard(dayMs, last.fromMs, last);
    return Math.max(0, aheadIn(last, timeMs) > 0 ? timeMs + FORECAST_ERROR_MS : timeMs);
  }

  /** The shard time before which all entries were written before this time of day. Ranges between such times do not overlap. */
  boundaryMs(dayMs: number): number {
    const i = this.#periods.findIndex(({ lastDayMs }) => lastDayMs >= dayMs);
    const period = this.#periods[i];
    if (period === undefined) return dayMs;
    return this.#within(i, timeOfShard(dayMs - period.laterMs, period.fromMs, period));
  }

  /** The shard time at which a range begins. Entries without an offset may have had any lag. */
  sinceMs(dayMs: number): number {
    return this.isUsed ? this.boundaryMs(dayMs - MARGIN_MS) : Math.max(0, dayMs - LAG_MAX_MS);
  }

  /** The shard time before which a range ends. */
  untilMs(dayMs: number): number {
    const endIn = (period: Period): number => timeOfShard(dayMs + MARGIN_MS + period.earlierMs, period.fromMs, period);
    const i = this.#periods.findLastIndex(period => endIn(period) > period.fromMs);
    return i === -1 ? dayMs : this.#within(i, endIn(this.#periods[i]!));
  }

  /** Returns the start of a reader in shard time. */
  start(offset: StreamOffset | undefined, nowMs: number): StreamOffset | undefined {
    if (!this.isUsed) return offset;
    if (offset?.from === 'time') return { from: 'time', timeMs: this.sinceMs(offset.timeMs - READER_MARGIN_MS) };
    if (offset?.from !== 'age') return offset;
    // Messages seem older by the lag that the shard has caught up since.
    const caughtUpMs = this.#periodAt(nowMs - offset.ageMs).lagMs - this.#periodAt(nowMs).lagMs;
    return { from: 'age', ageMs: offset.ageMs + Math.max(0, caughtUpMs) };
  }

  /** Called for each message that a reader of a stream gets. */
  #periodAt(timeMs: number): Period {
    const periods = this.#periods;
    for (let i = periods.length - 1; i >= 0; i--) if (periods[i]!.fromMs <= timeMs) return periods[i]!;
    return SAME;
  }

  #within(i: number, timeMs: number): number {
    return Math.min(Math.max(this.#periods[i]!.fromMs, timeMs), this.#periods[i + 1]?.fromMs ?? NEVER);
  }

  /** The last period stays exact. */
  #joinTwo(): void {
    const periods = this.#periods;
    const pairs = periods.slice(2).map(({ fromMs }, i) => joined(periods[i]!, periods[i + 1]!, fromMs));
    const doubts = pairs.map(({ earlierMs, laterMs }) => earlierMs + laterMs);
    const best = doubts.indexOf(Math.min(...doubts));
    periods.splice(best, 2, pairs[best]!);
  }

  encode(out: ByteWriter): void {
    out.u16(this.#periods.length);
    for (const period of this.#periods) for (const name of FIELDS) out.f64(period[name]);
  }

  decode(from: ByteReader): void {
    for (let count = from.u16(); count > 0; count--) {
      const period = { ...SAME };
      for (const name of FIELDS) period[name] = from.f64();
      this.#periods.push(period);
    }
  }
}

/** Returns a period whose last entry has the shard time `lastMs`. */
function ended(period: Period, lastMs: number, next: Period): Period {
  const laterMs = Math.min(Math.max(0, next.lagMs - period.lagMs), UNNOTICED_MS);
  return { ...period, lastDayMs: dayIn(period, lastMs) + laterMs, laterMs };
}

/** The period of the entries without an offset, up to the shard time `lastMs`. They may have had any lag. */
function unrecorded(lastMs: number, next: Period): Period {
  const lastDayMs = Math.min(lastMs + LAG_MAX_MS, dayIn(next, next.fromMs));
  return { ...SAME, lastDayMs, earlierMs: next.aheadMs, laterMs: LAG_MAX_MS };
}

/** One period for two neighbours that end at `endMs`. */
function joined(first: Period, second: Period, endMs: number): Period {
  const errorsMs = [second.fromMs, endMs].map(timeMs => dayIn(second, timeMs) - dayIn(first, timeMs));
  return {
    fromMs: first.fromMs,
    lagMs: first.lagMs,
    aheadMs: first.aheadMs,
    lastDayMs: Math.max(first.lastDayMs, second.lastDayMs),
    earlierMs: Math.max(first.earlierMs, second.earlierMs - Math.min(...errorsMs)),
    laterMs: Math.max(first.laterMs, second.laterMs + Math.max(...errorsMs)),
  };
}
