import { reached } from '../../../lib/reached.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { FOLLOW_MESSAGES_MAX } from '../../commands/limits.ts';
import type { LengthLimit } from '../../commands/queue-config.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { earlierNextToDrop } from '../earlier/earlier-length-limit.ts';
import { giveUpReady, isFullOfDeadLetters } from '../leaving/give-up.ts';
import { wake, wakeFirst } from '../waiting/delayed-messages.ts';
import { countedBytes, countedMessages } from './surplus.ts';

/** Whether the queue exceeds the length limit when these further messages are added. */
export function exceedsLimit(queue: QueueState, limit: LengthLimit, messages: number, bytes: number): boolean {
  const { maxMessages = Number.POSITIVE_INFINITY, maxBytes = Number.POSITIVE_INFINITY } = limit;
  // Messages in another shard (R33) take up room, too. A queue that drops messages does not wait until they are gone.
  const left = limit.overflow === 'drop-head' ? undefined : queue.totals?.elsewhere;
  const count = countedMessages(queue, limit) + messages + (left === undefined ? 0 : left.ready + left.resting);
  const size = countedBytes(queue, limit) + bytes + (left === undefined ? 0 : left.bytes - left.unackedBytes);
  const isMuch = count > maxMessages || size > maxBytes;
  if (!isMuch || queue.waitsUntilMs === 0) return isMuch;
  // A moved queue that waits for its consumers takes up to a maximum, except messages that an empty queue would refuse.
  return count > FOLLOW_MESSAGES_MAX || messages > maxMessages || bytes > maxBytes;
}

/**
 * Gives up the first messages above the length limit, those of the lowest priority before all others. False: this `apply` has reached its
 * limit. After a limit was lowered, there may be too little room for dead letters. The rest follows when these are delivered.
 */
export function dropSurplus(state: ShardState, queue: QueueState): boolean {
  const { length, deadLetter } = queue.config;
  if (length === undefined || length.overflow !== 'drop-head') return true;
  while (exceedsLimit(queue, length, -(queue.totals?.surplus ?? 0), -(queue.totals?.surplusBytes ?? 0))) {
    if (state.version >= VERSIONS.liveSettings && deadLetter !== undefined && isFullOfDeadLetters(state, queue))
      return true;
    if (state.expiriesLeft === 0) {
      reached('shard.surplus-left-over');
      return false;
    }
    state.expiriesLeft--;
    const position = nextToDrop(state, queue);
    if (!queue.messages.isReady(position)) wake(state, queue, position);
    if (!giveUpReady(state, queue, position, 'maxlen')) state.counters.discarded++;
  }
  return true;
}

/** The oldest message of the lowest priority, whatever it waits for. Delayed messages come last. */
function nextToDrop(state: ShardState, queue: QueueState): number {
  if (state.version < VERSIONS.v72) return earlierNextToDrop(state, queue);
  const { messages } = queue;
  const ready = messages.ready === 0 ? undefined : messages.leastWanted;
  if (messages.behind + messages.suspects === 0) return ready ?? wakeFirst(state, queue);
  const behind = messages.firstBehind(true);
  if (ready === undefined) return behind;
  const difference = messages.chunkOfHeld(ready).priority - messages.chunkOfHeld(behind).priority;
  return (difference || ready - behind) < 0 ? ready : behind;
}
