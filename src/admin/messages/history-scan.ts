import type { MessageSearch } from '../../broker/operators/message-search.ts';
import type { QueuedMessageRow } from '../../broker/operators/queued-message.ts';
import type { StreamRange } from '../../broker/operators/stream-search.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { type AskingDependencies, queryLeader } from './query-leader.ts';

/** The maximum number of messages in one answer of a leader. */
const PAGE_MESSAGES = 200;

const ALL: readonly StreamRange[] = [{ first: 0, end: Number.POSITIVE_INFINITY }];

/** From one time of day to another. */
export type Period = readonly [sinceMs: number, untilMs: number];

/** Decides whether a search goes on, and learns of its failures. */
export interface ScanControl {
  mayGoOn(): boolean;
  /** Called when the leader does not answer. */
  silent(): void;
}

/** Searches parts of one history, and remembers which. */
export class HistoryScan {
  readonly #deps: AskingDependencies;
  readonly #history: QueueRecord;
  readonly #control: ScanControl;
  /** The ranges that `around` has not searched yet, in ascending order. */
  #unsearched = ALL;
  #first = 0;

  constructor(deps: AskingDependencies, history: QueueRecord, control: ScanControl) {
    this.#deps = deps;
    this.#history = history;
    this.#control = control;
  }

  /** Whether the history has messages before all that were searched. */
  get hasEarlier(): boolean {
    return this.#unsearched.some(({ first, end }) => first <= this.#first && end > this.#first && Number.isFinite(end));
  }

  /** Lets `around` search all messages again, for other matches. */
  restart(): void {
    this.#unsearched = ALL;
  }

  /** The message with this offset, and this many bytes of its body. */
  at(offset: number, bytesMax = 0): Promise<QueuedMessageRow[]> {
    return this.#read({ first: offset, end: offset + 1 }, {}, bytesMax);
  }

  /** The matches among the last messages. */
  async last(count: number, search: MessageSearch): Promise<{ rows: QueuedMessageRow[]; isAll: boolean }> {
    const { first = 0, end = 0 } = (await this.#places([])) ?? {};
    return { rows: await this.#read({ first: end - count, end }, search), isAll: end - count <= first };
  }

  /** The matches that arrived in these periods, or at most this number of messages before or after one. Each message is searched once. */
  async around(
    periods: readonly Period[],
    margin: { readonly before: number; readonly after: number },
    search: MessageSearch,
  ): Promise<QueuedMessageRow[]> {
    const offsets = await this.#places(periods.flat());
    if (offsets === undefined) return [];
    this.#first = offsets.first;
    const rows: QueuedMessageRow[] = [];
    for (let i = 0; i < periods.length; i++) {
      const first = Math.max(offsets.first, offsets.since[2 * i]! - margin.before);
      const end = Math.min(offsets.end, offsets.since[2 * i + 1]! + margin.after);
      if (first < end) for (const range of this.#take(first, end)) rows.push(...(await this.#read(range, search)));
    }
    return rows;
  }

  /** Returns the parts of a range that are not searched yet. They count as searched from now on. */
  #take(first: number, end: number): StreamRange[] {
    const parts = (from: number, to: number): StreamRange[] =>
      this.#unsearched
        .map(range => ({ first: Math.max(range.first, from), end: Math.min(range.end, to) }))
        .filter(range => range.first < range.end);
    const taken = parts(first, end);
    this.#unsearched = [...parts(0, first), ...parts(end, Number.POSITIVE_INFINITY)];
    return taken;
  }

  async #places(timesMs: number[]) {
    const offsets = await queryLeader(this.#deps, 'stream-places', this.#history, { timesMs });
    if (!offsets.ok) this.#control.silent();
    return offsets.ok ? offsets.value : undefined;
  }

  async #read({ first, end }: StreamRange, search: MessageSearch, bytesMax = 0): Promise<QueuedMessageRow[]> {
    const rows: QueuedMessageRow[] = [];
    for (let next = Math.max(0, first); next < end && this.#control.mayGoOn();) {
      const request = { first: next, end, search, countMax: PAGE_MESSAGES, bytesMax, isCount: false };
      const page = await queryLeader(this.#deps, 'stream-page', this.#history, request);
      if (page.ok) rows.push(...page.value.rows);
      else this.#control.silent();
      next = page.ok ? page.value.next : end;
    }
    return rows;
  }
}
