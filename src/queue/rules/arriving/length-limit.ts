import { reached } from '../../../lib/reached.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { CREDIT_SEARCH_MAX, FOLLOW_MESSAGES_MAX } from '../../commands/limits.ts';
import type { LengthLimit } from '../../commands/queue-config.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { earlierNextToDrop } from '../earlier/earlier-length-limit.ts';
import { giveUpReady, lacksRoomForDeadLetters } from '../leaving/give-up.ts';
import { wake, wakeFirst } from '../waiting/delayed-messages.ts';

/** The waiting and delayed messages that count towards the length limit. `drop-head` ignores deferred ones. */
const countedMessages = ({ messages: { waiting, delayed, deferred } }: QueueState, { overflow }: LengthLimit): number =>
  waiting + delayed - (overflow === 'drop-head' ? deferred : 0);

const countedBytes = ({ messages }: QueueState, { overflow }: LengthLimit): number =>
  messages.readyBytes + messages.delayedBytes - (overflow === 'drop-head' ? messages.deferredBytes : 0);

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
    if (state.version >= VERSIONS.liveSettings && deadLetter !== undefined && lacksRoomForDeadLetters(state, queue))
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

/** Called when the queue has stored a message that must not make another one leave. If it is above the limit now, it may stay there. */
export function allowSurplus(state: ShardState, queue: QueueState): void {
  if (queue.config.length?.overflow !== 'drop-head') return;
  const { messages, bytes } = aboveLimit(queue, queue.config.length);
  if (messages + bytes > 0) Object.assign(state.totalsOf(queue), { surplus: messages, surplusBytes: bytes });
}

/** Called when a queue with a shared limit has stored a message. The permit comes later, so it keeps one for each consumer with room. */
export function keepForPermit(state: ShardState, queue: QueueState): void {
  const { config, consumers } = queue;
  if (config.length === undefined || queue.isStream || state.version < VERSIONS.v71) return;
  let [free, seen] = [0, 0];
  for (const { room } of consumers?.values() ?? []) {
    if (++seen > CREDIT_SEARCH_MAX) break;
    if (room > 0) free++;
  }
  if (countedMessages(queue, config.length) <= free) allowSurplus(state, queue);
}

/** Called before a message is added. Others have left since the last one, so fewer are above the limit. */
export function shrinkSurplus(queue: QueueState): void {
  const { totals, config } = queue;
  if (totals === undefined || totals.surplus + totals.surplusBytes === 0) return;
  const { messages, bytes } = aboveLimit(queue, config.length!);
  totals.surplus = Math.min(totals.surplus, messages);
  totals.surplusBytes = Math.min(totals.surplusBytes, bytes);
}

function aboveLimit(queue: QueueState, limit: LengthLimit) {
  const { maxMessages = Number.POSITIVE_INFINITY, maxBytes = Number.POSITIVE_INFINITY } = limit;
  return {
    messages: Math.max(0, countedMessages(queue, limit) - maxMessages),
    bytes: Math.max(0, countedBytes(queue, limit) - maxBytes),
  };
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
