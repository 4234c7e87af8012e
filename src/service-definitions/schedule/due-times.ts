import { Cron } from 'croner';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { parseDuration } from '../../lib/typed-values.ts';

/** Due times in milliseconds since 1970. */
export interface DueTimes {
  /** Returns the first due time after this one. */
  next(afterMs: number): number | undefined;
  /** Returns the latest due times up to this one, ascending. */
  latest(count: number, throughMs: number): number[];
}

const SECOND_MS = 1_000;
/** Each check of a zone takes memory outside the heap, which is freed late. */
const knownZones = new Set<string>();

export function zoneFault(timeZone: string): string | undefined {
  try {
    if (!knownZones.has(timeZone))
      knownZones.add(new Intl.DateTimeFormat('en', { timeZone }).resolvedOptions().timeZone);
    return undefined;
  } catch {
    return `there is no time zone '${timeZone}'; an example is Europe/Berlin`;
  }
}

/** The time between two runs. Undefined if the text is not a duration of whole seconds. */
export function intervalMs(text: string): number | undefined {
  const ms = parseDuration(text);
  return ms && ms % SECOND_MS === 0 ? ms : undefined;
}

/** Returns the first step of a cron expression that has no range, such as `0/15`. */
export const openStepIn = (expression: string): string | undefined =>
  expression.split(/[\s,]/).find(part => /^[^*?-]*\//.test(part));

/** Due after each interval, counted from the second of the consent. */
export class IntervalTimes implements DueTimes {
  readonly #beginMs: number;
  readonly #intervalMs: number;

  constructor(beginMs: number, intervalMs: number) {
    this.#beginMs = Math.floor(beginMs / SECOND_MS) * SECOND_MS;
    this.#intervalMs = intervalMs;
  }

  next(afterMs: number): number {
    return this.#time(Math.max(this.#countAt(afterMs), 0) + 1);
  }

  latest(count: number, throughMs: number): number[] {
    const last = this.#countAt(throughMs);
    const first = Math.max(1, last - count + 1);
    return Array.from({ length: Math.max(0, last - first + 1) }, (_, i) => this.#time(first + i));
  }

  #countAt(ms: number): number {
    return Math.floor((ms - this.#beginMs) / this.#intervalMs);
  }

  #time(count: number): number {
    return this.#beginMs + count * this.#intervalMs;
  }
}

/**
 * Times on the clock of a time zone. A run at a fixed time of day is due once when the clocks change: directly after a skipped hour, and at
 * its first occurrence in a repeated hour.
 */
export class CronTimes implements DueTimes {
  /** A parsed expression has a table of all years, so only the one that was used last is kept. */
  static #parsed: { readonly of: CronTimes; readonly cron: Cron } | undefined;
  readonly #expression: string;
  readonly #timezone: string;

  private constructor(expression: string, timezone: string) {
    this.#expression = expression;
    this.#timezone = timezone;
  }

  get #cron(): Cron {
    if (CronTimes.#parsed?.of !== this) {
      // `sloppyRanges` accepts steps without a range, such as `0/15`.
      const options = { fixedTimeRule: 'no-wildcard', sloppyRanges: true, paused: true } as const;
      const cron = new Cron(this.#expression, { ...options, timezone: this.#timezone });
      CronTimes.#parsed = { of: this, cron };
    }
    return CronTimes.#parsed.cron;
  }

  static parse(expression: string, timezone: string): Result<CronTimes, string> {
    const unknown = zoneFault(timezone);
    if (unknown !== undefined) return failed(unknown);
    try {
      const times = new CronTimes(expression, timezone);
      const cron = times.#cron;
      if (cron.getPattern() === undefined)
        return failed('a cron expression has five fields: minute, hour, day, month, weekday');
      return cron.nextRun() === null ? failed('it is never due') : succeeded(times);
    } catch (error) {
      return failed((error as Error).message.replace(/^CronPattern: /, ''));
    }
  }

  next(afterMs: number): number | undefined {
    return this.#cron.nextRun(new Date(afterMs))?.getTime();
  }

  latest(count: number, throughMs: number): number[] {
    // `previousRuns` excludes the given time, and returns whole seconds.
    const runs = this.#cron.previousRuns(count, new Date(throughMs + 1));
    return runs.map(run => run.getTime()).reverse();
  }
}
