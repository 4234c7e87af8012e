import { ExpiringCache } from '../../lib/brief-memory.ts';

/** The longest delay of a message for which its endpoint has no slot. */
const DEFER_MS_MAX = 300_000;
/** The first delay of a message for which its endpoint has no slot. */
const DEFER_MS_MIN = 1_000;
/** Delays are shortened at random by up to this part, so that messages that were deferred together are not sent together. */
const JITTER = 0.25;
/** The maximum number of URLs whose backlog is remembered. */
const URLS_MAX = 10_000;

/** `chance`: a random number from 0 to 1. */
const withJitter = (delayMs: number, chance: number): number =>
  Math.ceil(Math.min(delayMs, DEFER_MS_MAX) * (1 - JITTER * chance));

/**
 * The delays of messages that return to their queue without a call. They grow while a URL has a backlog, because each delivery takes time
 * from other endpoints.
 */
export class Deferrals {
  /** For each URL with deferred messages: when the first was deferred, and when the last is due. */
  readonly #backlogs = new ExpiringCache<{ readonly sinceMs: number; readonly untilMs: number }>(0, URLS_MAX);

  /** `returns`: how often the message has returned without a failure. `leastMs`: the time for which the URL cannot be called. */
  delayMs(url: string, returns: number, leastMs: number, nowMs: number, chance: number): number {
    const { sinceMs = nowMs, untilMs = nowMs } = this.#backlogs.get(url, nowMs) ?? {};
    const grownMs = Math.min(DEFER_MS_MIN * 2 ** returns, Math.max(DEFER_MS_MIN, (nowMs - sinceMs) / 2));
    const delayMs = Math.max(Math.ceil(leastMs), withJitter(grownMs, chance));
    const lastMs = Math.max(untilMs, nowMs + delayMs);
    // A message that is due may wait for a slot before it is deferred again.
    this.#backlogs.set(url, { sinceMs, untilMs: lastMs }, nowMs, lastMs - nowMs + 2 * DEFER_MS_MIN);
    return delayMs;
  }
}
