import type { QueueRow } from '../../../admin/rows/cluster-queries.ts';
import { QUEUE_NUMBER_NAMES } from '../../../admin/rows/queue-numbers.ts';
import type { QueueStatistics } from '../../../broker/operators/queue-statistics.ts';
import type { QueueId } from '../../../lib/ids.ts';

/** The maximum number of rows whose text is kept, about 15 MB. */
const ROWS_MAX = 20_000;

interface Piece {
  readonly rows: readonly QueueRow[];
  readonly version: string;
  readonly text: Uint8Array;
}

/** Caches the JSON of queues that have not changed since the last list, so that tools can request thousands of queues every few seconds. */
export class IdleQueues {
  readonly #pieces = new Map<QueueId, Piece>();
  #count = 0;

  /**
   * Returns the text of these rows, from the cache if nothing in them has changed. `version` is that of the policies and replicas, which are
   * part of the rows.
   */
  text(rows: readonly QueueRow[], version: string, write: () => Uint8Array): Uint8Array {
    const first = rows[0]!.record.id;
    const known = this.#pieces.get(first);
    if (known?.version === version && isSame(known.rows, rows)) return known.text;
    const text = write();
    if (!rows.every(isIdle)) return text;
    this.#count += rows.length - (known?.rows.length ?? 0);
    if (this.#count > ROWS_MAX) {
      this.#pieces.clear();
      this.#count = rows.length;
    }
    this.#pieces.set(first, { rows, version, text });
    return text;
  }
}

/** Whether no node leads the queue, or its counters have not changed between the last two measurements. */
const isIdle = ({ counts }: QueueRow): boolean => counts?.rates === undefined;

function isSame(before: readonly QueueRow[], now: readonly QueueRow[]): boolean {
  if (before.length !== now.length) return false;
  return now.every((row, i) => {
    const { record, leader, counts } = before[i]!;
    return row.record === record && row.leader === leader && isIdle(row) && isSameCounts(counts, row.counts);
  });
}

const isSameCounts = (a: QueueStatistics | undefined, b: QueueStatistics | undefined): boolean =>
  a === b || (a !== undefined && b !== undefined && QUEUE_NUMBER_NAMES.every(name => a[name] === b[name]));
