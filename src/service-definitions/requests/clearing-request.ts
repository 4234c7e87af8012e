import type { LogEnd } from '../../broker/operators/log-ends.ts';
import type { ShownQueues } from '../../broker/operators/shown-queues.ts';
import { type QueueId, queueId } from '../../lib/ids.ts';

/** The operation that a task performs on each of its queues. */
export type ClearingKind = 'delete-queues' | 'purge-queues';

/** Stored as JSON, which is compact because a task may have thousands of queues. */
export interface ClearingRequest {
  /** The ids of the queues, ascending, each as the difference to the previous one. A name could later belong to a new queue. */
  readonly distances: readonly number[];
  /** From the dry run: the last log entry of each home, and the number of messages of each queue, in the order of `distances`. */
  readonly shown?: { readonly entries: ShownQueues['entries']; readonly counts: readonly number[] } | undefined;
  /** A queue is left alone if one of its logs has lost its entry. */
  readonly logEnds?: readonly LogEnd[] | undefined;
}

export function clearingRequest(queues: readonly QueueId[], shown?: ShownQueues): ClearingRequest {
  const ids = [...queues].sort((a, b) => a - b);
  return {
    distances: ids.map((id, i) => id - (ids[i - 1] ?? 0)),
    ...(shown && { shown: { entries: shown.entries, counts: ids.map(id => shown.counts[id]!) } }),
  };
}

export function queuesIn({ distances }: ClearingRequest): readonly QueueId[] {
  let id = 0;
  return distances.map(distance => {
    id += distance;
    return queueId(id);
  });
}
