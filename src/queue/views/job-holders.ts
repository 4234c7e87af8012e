import type { Digest } from '../../lib/digest.ts';
import type { QueueId } from '../../lib/ids.ts';
import { lastJobWithKey } from '../rules/remembering/job-keys.ts';
import { statusOf } from '../rules/remembering/tracking.ts';
import type { ShardState } from '../state/shard-state.ts';

export interface JobHolders {
  /** The indexes of the queues that know the job, and of those for which this shard cannot answer. */
  readonly indexes: readonly number[];
  /** The start of the time that all other queues remember. Undefined: there are none. */
  readonly knownSinceMs: number | undefined;
}

/** Finds the queues that may know a job. */
export function jobHolders(state: ShardState, queues: readonly QueueId[], id: Digest): JobHolders {
  const indexes: number[] = [];
  let knownSinceMs: number | undefined;
  for (const [index, queueId] of queues.entries()) {
    const queue = state.queues.get(queueId);
    const status =
      queue?.config.track === undefined || queue.isSealed ? undefined : statusOf(state, queueId, id, false);
    if (status?.state === 'unknown' && lastJobWithKey(state, queue!, id) === undefined)
      knownSinceMs = Math.max(knownSinceMs ?? 0, status.knownSinceMs);
    else indexes.push(index);
  }
  return { indexes, knownSinceMs: state.dayTimes.dayMs(knownSinceMs) };
}
