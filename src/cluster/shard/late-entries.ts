import type { QueueId } from '../../lib/ids.ts';
import type { CommandOf } from '../../queue/commands/command-table.ts';
import type { PacedDelivery } from '../../queue/commands/effects.ts';
import { RATE_TOLERANCE_MS } from '../../queue/commands/limits.ts';

/** The length of a period. The usual time is the shortest one of this period and the one before. */
const PERIOD_MS = 5_000;

/**
 * Notices entries that a majority acknowledges late, for the leader of a shard. Queues with a rate limit hand out messages by the times at
 * which entries are written, but the messages leave when the entries are applied: without this correction, the messages of several late
 * entries would leave together. All times are shard times.
 */
export class LateEntries {
  /** The shortest times from writing an entry to applying it. A constant delay does not change the distance between messages. */
  #shortestMs = Number.POSITIVE_INFINITY;
  #shortestBeforeMs = Number.POSITIVE_INFINITY;
  #periodEndMs = 0;
  /** The time when an entry was last applied, or written while no other was in progress. */
  #movedMs = 0;
  /** Whether the next entry reports late deliveries to the shard. That entry hands out no messages of queues with a rate limit. */
  #isReporting = false;
  /** The delay by which the next messages of each queue were postponed. It covers all entries that were written before `untilMs`. */
  readonly #postponed = new Map<QueueId, { readonly untilMs: number; readonly byMs: number }>();

  /** Called when an entry is written. If it returns true, earlier entries are late, and queues with a rate limit must wait. */
  written(nowMs: number, { isIdle }: { readonly isIdle: boolean }): boolean {
    if (isIdle) this.#movedMs = nowMs;
    const isLate = this.#isReporting || nowMs - this.#movedMs > this.#usualMs + RATE_TOLERANCE_MS;
    this.#isReporting = false;
    return isLate;
  }

  /** Called when an entry was applied that handed out these messages of queues with a rate limit. Returns the late ones. */
  applied(
    writtenMs: number,
    nowMs: number,
    messages: readonly PacedDelivery[],
  ): Omit<CommandOf<'delivered-late'>, 'kind'>[] {
    this.#movedMs = nowMs;
    const lateMs = nowMs - writtenMs - this.#usualMs;
    this.#addSample(nowMs - writtenMs, nowMs);
    if (messages.length === 0 || lateMs <= RATE_TOLERANCE_MS) return [];
    this.#isReporting = true;
    const groups = new Map<QueueId, number[]>();
    for (const { queue, group } of messages) {
      const known = groups.getOrInsertComputed(queue, () => []);
      if (group > 0) known.push(group);
    }
    return [...groups].map(([queue, numbers]) => {
      return { queue, byMs: this.#postpone(queue, { writtenMs, lateMs, nowMs }), sentMs: nowMs, groups: numbers };
    });
  }

  /** Called when another replica leads. */
  clear(): void {
    this.#shortestMs = Number.POSITIVE_INFINITY;
    this.#shortestBeforeMs = Number.POSITIVE_INFINITY;
    this.#isReporting = false;
    this.#postponed.clear();
  }

  /** 0 while nothing is known. */
  get #usualMs(): number {
    const shortestMs = Math.min(this.#shortestMs, this.#shortestBeforeMs);
    return shortestMs === Number.POSITIVE_INFINITY ? 0 : shortestMs;
  }

  #addSample(tookMs: number, nowMs: number): void {
    if (nowMs > this.#periodEndMs) {
      this.#periodEndMs = nowMs + PERIOD_MS;
      this.#shortestBeforeMs = this.#shortestMs;
      this.#shortestMs = tookMs;
    } else if (tookMs < this.#shortestMs) this.#shortestMs = tookMs;
  }

  /** Returns the delay for the next messages of a queue. Entries that were late at the same time postpone them only once. */
  #postpone(
    queue: QueueId,
    { writtenMs, lateMs, nowMs }: { readonly writtenMs: number; readonly lateMs: number; readonly nowMs: number },
  ): number {
    const earlier = this.#postponed.get(queue);
    const coveredMs = earlier !== undefined && writtenMs < earlier.untilMs ? earlier.byMs : 0;
    const byMs = Math.max(0, lateMs - coveredMs);
    this.#postponed.set(queue, { untilMs: nowMs, byMs: coveredMs + byMs });
    return byMs;
  }
}
