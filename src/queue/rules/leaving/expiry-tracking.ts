import { reached } from '../../../lib/reached.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { EXPIRY_ORDER_SPARE } from '../../commands/limits.ts';
import { NEVER } from '../../commands/shard-time.ts';
import { ReferenceState } from '../../pages/chunk-storage.ts';
import { TimeHeap } from '../../pages/time-heap.ts';
import type { MessageList } from '../../state/message-list.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';

/**
 * The `latestExpiryMs` of an empty queue. With priorities or fair turns, messages are not delivered in the order of their arrival, so all
 * expiries are listed.
 */
const initialLatestExpiryMs = ({ overtakes }: MessageList): number => (overtakes ? NEVER : 0);

/**
 * Called when a message that expires at `timeMs` was added at `position`. Only messages that expire before an earlier one are listed:
 * without them, the first ready message is the first to expire.
 */
export function scheduleExpiry(state: ShardState, messages: MessageList, position: number, timeMs: number): void {
  if (messages.waiting + messages.unacked + messages.delayed === 1) {
    messages.expiries = undefined;
    messages.latestExpiryMs = initialLatestExpiryMs(messages);
  }
  if (timeMs >= messages.latestExpiryMs) messages.latestExpiryMs = timeMs;
  else if (state.version >= VERSIONS.deadLetters) indexExpiry(messages, position, timeMs);
}

/** Called when the message at `position` is ready again. */
export function rescheduleExpiry(messages: MessageList, position: number, timeMs: number): void {
  if (timeMs !== NEVER && (messages.expiries !== undefined || messages.overtakes))
    indexExpiry(messages, position, timeMs);
}

function indexExpiry(messages: MessageList, position: number, timeMs: number): void {
  if (messages.expiries === undefined) reached('shard.expiries-out-of-order');
  messages.expiries ??= new TimeHeap();
  messages.expiries.push(timeMs, position);
  if (messages.expiries.size > (messages.waiting + messages.delayed) * 2 + EXPIRY_ORDER_SPARE) orderExpiries(messages);
}

/** Lists the expiries of all messages again. Messages that consumers hold are listed when they are returned. */
function orderExpiries(messages: MessageList): void {
  let heap: TimeHeap | undefined;
  let latestMs = initialLatestExpiryMs(messages);
  for (const chunk of messages.chunks?.values() ?? []) {
    for (let i = 0; i < chunk.slots; i++) {
      const state = chunk.storage!.states[i];
      if (state === ReferenceState.gone) continue;
      const timeMs = chunk.storage!.times?.[i] ?? NEVER;
      if (timeMs < latestMs) {
        heap ??= new TimeHeap();
        const isReady = state === ReferenceState.ready && chunk.generation === messages.generation;
        if (isReady) heap.push(timeMs, chunk.positionAt(i));
      }
      latestMs = Math.max(latestMs, timeMs);
    }
  }
  messages.expiries = heap;
  messages.latestExpiryMs = latestMs;
}

/** Lists the expiries of a restored queue, or of one that had the behaviour of an earlier version until now. */
export function restoreExpiries(state: ShardState, { messages }: QueueState): void {
  orderExpiries(messages);
  if (state.version < VERSIONS.deadLetters) messages.expiries = undefined;
}

/** Called before a message takes the position of an earlier one. From then on, positions say nothing about the order of expiries. */
export function listAllExpiries(state: ShardState, queue: QueueState): void {
  if (queue.messages.overtakes) return;
  queue.messages.hasReplaced = true;
  restoreExpiries(state, queue);
}
