import { isSearch } from '../../broker/operators/message-search.ts';
import type { QueuedMessageRow, QueuePosition } from '../../broker/operators/queued-message.ts';
import type { Result } from '../../broker/port/broker.ts';
import { invalid } from '../../broker/port/broker-error.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import type { Clock } from '../../lib/clock.ts';
import { succeeded } from '../../lib/result.ts';
import type { KeptMessages } from './kept-messages.ts';
import type { Messages } from './messages.ts';
import {
  type MaySee,
  type SearchCourseDependencies,
  type SearchCursor,
  type SearchTarget,
  type Stage,
  searchCourse,
  searchStart,
} from './search-course.ts';
import type { SearchOrder } from './search-order.ts';

/** After this time an answer is sent, even without matches. */
const STEP_MS = 500;
const FOUND_MAX = 200;

export interface FoundMessage {
  readonly stage: Stage;
  readonly queue: QueueRecord;
  readonly row: QueuedMessageRow;
}

export interface FoundEverywhere {
  readonly found: readonly FoundMessage[];
  /** The number of messages that were checked. */
  readonly looked: number;
  /** The number of queues whose leader did not answer. */
  readonly silent: number;
  /** Undefined if the search is complete. */
  readonly next: SearchCursor | undefined;
}

interface EverywhereRequest {
  readonly from: SearchCursor | undefined;
  readonly vhost: string | undefined;
  readonly count: number;
  readonly bodyBytesMax: number;
  readonly maySee: MaySee;
}

export interface SearchEverywhereDependencies extends SearchCourseDependencies {
  readonly messages: Pick<Messages, 'findIn'>;
  readonly kept: Pick<KeptMessages, 'find'>;
  readonly clock: Pick<Clock, 'monotonicMs' | 'wallMs'>;
}

/** Searches all queues, delayed messages, streams and histories. Each step takes about half a second. */
export class SearchEverywhere {
  readonly #deps: SearchEverywhereDependencies;

  constructor(deps: SearchEverywhereDependencies) {
    this.#deps = deps;
  }

  async find(
    { from, vhost, maySee, count, bodyBytesMax }: EverywhereRequest,
    order: Pick<SearchOrder, 'where' | 'key' | 'text' | 'match'>,
  ): Promise<Result<FoundEverywhere>> {
    const { clock } = this.#deps;
    if (!isSearch(order)) return invalid('the request does not say what to search for');
    const start = from ?? (await searchStart(this.#deps, clock.wallMs()));
    const endMs = clock.monotonicMs() + STEP_MS;
    const countMax = Math.max(1, Math.min(count, FOUND_MAX));
    const isOver = (): boolean => found.length >= countMax || clock.monotonicMs() >= endMs;
    const found: FoundMessage[] = [];
    let [looked, silent] = [0, 0];
    const upTo = (next: SearchCursor | undefined): Result<FoundEverywhere> =>
      succeeded({ found, looked, silent, next });
    for await (const target of searchCourse(this.#deps, start, vhost, maySee)) {
      const { place } = target;
      // Each answer makes progress, even on a slow node.
      const isFurther = place.stage > start.stage || place.queue > start.queue;
      if (isFurther && isOver()) return upTo(place);
      if (!('queue' in target)) continue;
      const { queue, stage } = target;
      if (target.isSilent) {
        silent++;
        continue;
      }
      for (let next = place.from, isFirst = true; isFirst || next !== undefined; isFirst = false) {
        if (!isFirst && isOver()) return upTo({ ...place, from: next });
        const page = await this.#read(target, { from: next, count: countMax - found.length, bodyBytesMax }, order);
        if (!page.ok && page.error.code === 'invalid') return page;
        // An error other than `unavailable` means that the queue was deleted.
        if (!page.ok && page.error.code === 'unavailable') silent++;
        next = page.ok ? page.value.next : undefined;
        if (!page.ok) break;
        looked += page.value.looked;
        found.push(...page.value.rows.map(row => ({ stage, queue, row })));
      }
    }
    return upTo(undefined);
  }

  async #read(
    { stage, queue, sinceMs, untilMs }: SearchTarget,
    {
      from,
      ...wanted
    }: { readonly from: QueuePosition | undefined; readonly count: number; readonly bodyBytesMax: number },
    order: SearchOrder,
  ) {
    if (stage !== 'past') return this.#deps.messages.findIn(queue, { from, ...wanted }, order);
    const { vhost, name } = queue;
    const page = await this.#deps.kept.find(
      { vhost, queue: name, from: from?.position, ...wanted },
      { ...order, sinceMs, untilMs, hasNeighbours: true },
    );
    if (!page.ok) return page;
    const { next, ...rest } = page.value;
    return succeeded({ ...rest, next: next === undefined ? undefined : { priority: 0, position: next } });
  }
}
