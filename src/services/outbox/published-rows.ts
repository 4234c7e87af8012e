import type { PublishNumber } from '../../message/publish-numbers.ts';
import type { OutboxRow } from './row.ts';

/** The maximum number of published rows that stay in the table because a standby lacks their messages. Beyond it, the oldest are deleted. */
export const KEPT_MAX = 100_000;
/** The maximum number of rows that are deleted, or marked, at once. */
const CHANGED_MAX = 10_000;

/** Standbys in other sites, which may take over and then lack what was published last. */
export interface Followers {
  /** The present time, in a unit of their own. */
  readonly now: number;
  /** The standbys have everything that was confirmed while `now` was lower. */
  readonly before: number;
}

export type PublishedRow = Pick<OutboxRow, 'id'> & PublishNumber;

/**
 * Published rows that are still in the table. If there are standbys, the rows stay until these have the messages. After a failover, the next
 * reader publishes the rows again, and the shards store only the messages that they have lost.
 */
export class PublishedRows {
  readonly #followers: Followers;
  /** In the order of their confirms, each with its time for the followers and on the clock. */
  #rows: (readonly [row: PublishedRow, time: number, addedMs: number])[] = [];
  /** The number of rows at the beginning of the list that `takeUnmarked` has returned. */
  #marked = 0;

  constructor(followers: Followers) {
    this.#followers = followers;
  }

  get isEmpty(): boolean {
    return this.#rows.length === 0;
  }

  add({ id, publisher, number }: PublishedRow, nowMs: number): void {
    this.#rows.push([{ id, publisher, number }, this.#followers.now, nowMs]);
  }

  /** The number of rows that can be deleted now. */
  get safe(): number {
    const { before } = this.#followers;
    const at = this.#rows.findIndex(([, time]) => time >= before);
    return at === -1 ? this.#rows.length : Math.max(at, this.#rows.length - KEPT_MAX);
  }

  /** Returns rows that can be deleted. They are no longer part of this list. */
  take(): readonly PublishedRow[] {
    const taken = this.#rows.splice(0, Math.min(this.safe, CHANGED_MAX)).map(([row]) => row);
    this.#marked = Math.max(0, this.#marked - taken.length);
    return taken;
  }

  /** Whether `takeUnmarked` would return rows. */
  hasUnmarked(untilMs: number): boolean {
    const next = this.#rows[this.#marked];
    return next !== undefined && next[2] <= untilMs;
  }

  /** Returns rows that were added until this time, each only once. They stay in this list. */
  takeUnmarked(untilMs: number): readonly PublishedRow[] {
    const rows: PublishedRow[] = [];
    while (rows.length < CHANGED_MAX && this.hasUnmarked(untilMs)) rows.push(this.#rows[this.#marked++]![0]);
    return rows;
  }
}
