import type { LastEntries, QueuedMessageRow, QueuedPage } from '../../broker/operators/queued-message.ts';

/** The position in the queue would not do, because a deferred message changes it. */
const keyOf = (log: string, { entry, positionInEntry }: QueuedMessageRow): string =>
  `${log} ${entry} ${positionInEntry}`;

/**
 * A message can replace one that a pass of a backup has already read. If the pass then reads a newer message, its cursor is beyond the
 * replacement, and no further pass would find it. So such a pass ends with a search among the messages that have arrived since it began.
 * A restore stores each copy, so the search leaves out those that the pass has saved.
 */
export class MissedReplacements {
  /** For each log, the last entry before which no replacement is missed. */
  readonly #since = new Map<string, number>();
  /** The messages that have arrived since then, and are saved. */
  readonly #saved = new Set<string>();
  #mayHaveMissed = false;

  /** The entries after which the search begins. Undefined: the next pass finds all replacements. */
  get after(): LastEntries | undefined {
    return this.#mayHaveMissed ? Object.fromEntries(this.#since) : undefined;
  }

  /** Takes each page of the pass. */
  note({ rows, lastEntries = {}, readAt }: QueuedPage): void {
    if (readAt === undefined) return;
    const { log, entry, reusesPositions } = readAt;
    // A queue that does not reuse positions holds no replacement, so most passes remember nothing.
    if (!reusesPositions || !this.#since.has(log)) this.#since.set(log, entry);
    const since = this.#since.get(log)!;
    for (const row of rows) if (row.entry! > since) this.#saved.add(keyOf(log, row));
    this.#mayHaveMissed ||= Object.values(lastEntries).some(last => last > since);
  }

  /** Returns the rows of a page of the search that the pass has not saved. */
  among({ rows, readAt }: QueuedPage): readonly QueuedMessageRow[] {
    return rows.filter(row => !this.#saved.has(keyOf(readAt!.log, row)));
  }
}
