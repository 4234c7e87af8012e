import type { QueueId } from '../../lib/ids.ts';
import type { QueueState } from '../state/queue-state.ts';
import type { ShardState } from '../state/shard-state.ts';

export interface JobsOnHold {
  readonly queue: QueueId;
  readonly jobs: number;
  /** The number of groups that have such a job. */
  readonly groups: number;
}

/** The queues with jobs on hold. */
export function* jobsOnHold({ queues }: ShardState): Generator<JobsOnHold> {
  for (const queue of queues.values()) {
    const { id, messages } = queue;
    if (messages.onHold > 0) yield { queue: id, jobs: messages.onHold, groups: groupsOnHold(queue) };
  }
}

function groupsOnHold({ messages }: QueueState): number {
  const groups = new Set<number>();
  let left = messages.onHold;
  for (const { storage, slots, generation } of messages.chunks!.values()) {
    if (left === 0) break;
    if (storage?.stateTimes === undefined || generation !== messages.generation) continue;
    for (let slot = 0; slot < slots; slot++) {
      if (!storage.isOnHold(slot)) continue;
      if (storage.messageGroupOf(slot) !== 0) groups.add(storage.messageGroupOf(slot));
      left--;
    }
  }
  return groups.size;
}
