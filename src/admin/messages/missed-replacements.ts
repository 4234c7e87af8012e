import type { LastEntries, QueuedMessageRow, QueuedPage } from '../../broker/operators/queued-message.ts';

const keyOf = ({ position, entry }: QueuedMessageRow): string => `${position} ${entry}`;

/**
 * A message can replace one that a pass of a backup has already read. If the pass then reads a newer message, its cursor is beyond the
 * replacement, and no further pass would find it. So such a pass ends with a search among the messages that have arrived since it began.
 * A restore stores each copy, so the search leaves out those that the pass has saved.
 */
export class MissedReplacements {
  /** For each log, the entry since which messages can have replaced others. */
  readonly #since = new Map<string, number>();
  /** The messages that have arrived since then, and are saved. */
  readonly #saved = new Set<string>();
  #isBehindCursor = false;

  /** The entries after which the search begins. Undefined: the next pass finds all replacements. */
  get after(): LastEntries | undefined {
    return this.#isBehindCursor ? Object.fromEntries(this.#since) : undefined;
  }

  /** Takes each page of the pass. */
  note({ rows, lastEntries = {}, readAt }: QueuedPage): void {
    if (readAt === undefined) return;
    if (!readAt.reusesPositions) {
      this.#since.delete(readAt.log);
      return;
    }
    const since = this.#since.getOrInsert(readAt.log, readAt.entry);
    for (const row of rows) if (row.entry! > since) this.#saved.add(keyOf(row));
    this.#isBehindCursor ||= Object.values(lastEntries).some(entry => entry > since);
  }

  isMissed(row: QueuedMessageRow): boolean {
    return !this.#saved.has(keyOf(row));
  }
}
