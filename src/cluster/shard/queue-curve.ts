import type { SampleRange, Samples } from '../../broker/operators/samples.ts';
import type { MessageCounts } from '../../queue/rules/managing/queue-counts.ts';
import type { QueueTraffic } from '../../queue/views/shard-view.ts';

export interface QueueSample extends QueueTraffic, MessageCounts {
  /** Monotonic time. */
  readonly atMs: number;
}

/** A sample, and the time until which the queue's numbers stayed the same. From then on they are interpolated to the next sample. */
export interface SteadySample extends QueueSample {
  untilMs: number;
}

/** Ranges with samples at most this far apart have no peaks. */
const FINEST_MS = 5_000;
/** If the history begins less than this before a time, the rate up to that time would be that of the following interval. */
const COVERED_MS_MIN = 1_000;

const LEVELS = ['messages', 'messages_ready', 'messages_unacknowledged'];
const COUNTERS = ['publish', 'deliver_get', 'deliver', 'get', 'ack', 'redeliver', 'timed', 'worked_ms'];
const NAMES = [...LEVELS, ...COUNTERS];

/** Returns the numbers in the order of `NAMES`. */
function numbersOf({
  ready,
  unacked,
  resting,
  published,
  delivered,
  got,
  settled,
  returned,
  timed,
  workedMs,
}: QueueSample): readonly number[] {
  const counters = [published, delivered + got, delivered, got, settled, returned, timed, workedMs];
  return [ready + unacked + resting, ready, unacked, ...counters];
}

interface Corner {
  readonly atMs: number;
  readonly numbers: readonly number[];
  /** The index of the last sample before that time. */
  readonly index: number;
}

/** Returns the interpolated numbers at a time; undefined if they are not known. Searches backwards from `index`. */
function cornerAt(stands: readonly SteadySample[], index: number, atMs: number): Corner | undefined {
  let i = index;
  while (i >= 0 && stands[i]!.atMs > atMs) i--;
  const [stand, next] = [stands[i], stands[i + 1]];
  if (stand === undefined) return undefined;
  const numbers = numbersOf(stand);
  if (next === undefined || atMs <= stand.untilMs) return { atMs, numbers, index: i };
  const part = (atMs - stand.untilMs) / (next.atMs - stand.untilMs);
  const later = numbersOf(next);
  return { atMs, numbers: numbers.map((number, n) => number + (later[n]! - number) * part), index: i };
}

/**
 * Returns a queue's numbers at times that are the same on all nodes, whenever these took their samples. Longer intervals have mean lengths,
 * and peaks. The time after the last sample is left out, so that later samples do not change the result. Pure.
 *
 * `nowMs` is the time that the range calls now, by the clock of the samples.
 */
export function samplesOf(stands: readonly SteadySample[], nowMs: number, range: SampleRange): Samples {
  const { everyMs } = range;
  const isFine = everyMs <= FINEST_MS;
  const aheadMs = range.nowMs - nowMs;
  const newestMs = Math.floor(range.nowMs / everyMs) * everyMs;
  const seenMs = Math.min(newestMs, (stands.at(-1)?.untilMs ?? 0) + aheadMs);
  const timesMs: number[] = [];
  const rows: Row[] = [];
  let timeMs = Math.floor(seenMs / everyMs) * everyMs;
  let end = cornerAt(stands, stands.length - 1, timeMs - aheadMs);
  while (end !== undefined && timeMs >= newestMs - range.ageMs) {
    const begin = cornerAt(stands, end.index, end.atMs - everyMs);
    const from = begin ?? { atMs: stands[0]!.atMs, numbers: numbersOf(stands[0]!), index: 0 };
    const coveredMs = end.atMs - from.atMs;
    if (begin === undefined && coveredMs > 0 && coveredMs < COVERED_MS_MIN) break;
    timesMs.push(timeMs);
    rows.push(isFine ? rowOf([from, end], end.numbers) : rowOf(cornersBetween(stands, from, end)));
    end = begin;
    timeMs -= everyMs;
  }
  const listed = (names: readonly string[], of: (row: Row) => readonly number[]): Samples['numbers'] =>
    Object.fromEntries(names.map(name => [name, rows.map(row => of(row)[NAMES.indexOf(name)]!)]));
  return {
    timesMs,
    numbers: listed(NAMES, ({ numbers }) => numbers),
    rates: listed(COUNTERS, ({ rates }) => rates),
    ...(isFine ? {} : { peaks: listed(NAMES, ({ peaks }) => peaks) }),
  };
}

function cornersBetween(stands: readonly SteadySample[], from: Corner, to: Corner): readonly Corner[] {
  const corners: Corner[] = [from];
  for (let index = from.index; index <= to.index; index++) {
    const stand = stands[index]!;
    for (const atMs of [stand.atMs, stand.untilMs]) {
      if (atMs > corners.at(-1)!.atMs && atMs < to.atMs) corners.push({ atMs, numbers: numbersOf(stand), index });
    }
  }
  return [...corners, to];
}

/** All arrays are in the order of `NAMES`. Levels have rates, too. */
interface Row {
  readonly numbers: readonly number[];
  readonly rates: readonly number[];
  readonly peaks: readonly number[];
}

/** `lengths` replaces the mean lengths. */
function rowOf(corners: readonly Corner[], lengths?: readonly number[]): Row {
  const [first, last] = [corners[0]!, corners.at(-1)!];
  const sums = NAMES.map(() => 0);
  const peaks = NAMES.map((_, n) => (n < LEVELS.length ? first.numbers[n]! : 0));
  for (const [i, after] of corners.entries()) {
    const before = corners[i - 1] ?? after;
    for (let n = 0; n < NAMES.length; n++) {
      const [a, b] = [before.numbers[n]!, after.numbers[n]!];
      sums[n]! += ((a + b) / 2) * (after.atMs - before.atMs);
      peaks[n] = Math.max(peaks[n]!, n < LEVELS.length ? b : rateBetween(before, after, n));
    }
  }
  const lengthMs = last.atMs - first.atMs;
  const means = lengths ?? last.numbers.map((number, n) => (lengthMs > 0 ? sums[n]! / lengthMs : number));
  return {
    numbers: last.numbers.map((number, n) => Math.round(n < LEVELS.length ? means[n]! : number)),
    rates: NAMES.map((_, n) => rateBetween(first, last, n)),
    peaks,
  };
}

/** Per second, and never negative: a replica's counters may start again from 0. */
function rateBetween(before: Corner, after: Corner, n: number): number {
  const seconds = (after.atMs - before.atMs) / 1_000;
  return seconds <= 0 ? 0 : Math.max(0, (after.numbers[n]! - before.numbers[n]!) / seconds);
}
