import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { wakeFirst } from '../waiting/delayed-messages.ts';

/** Before version 72, `drop-head` drops a ready message first, also if an older one waits for its group. */
export function earlierNextToDrop(state: ShardState, queue: QueueState): number {
  const { messages } = queue;
  if (messages.ready > 0) return messages.leastWanted;
  return messages.behind > 0 ? messages.firstBehind(false) : wakeFirst(state, queue);
}
