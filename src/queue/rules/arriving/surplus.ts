/** What counts towards a length limit, and the surplus that a queue with `drop-head` may keep above it. */
import { VERSIONS } from '../../../lib/versions.ts';
import { CREDIT_SEARCH_MAX } from '../../commands/limits.ts';
import type { LengthLimit } from '../../commands/queue-config.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';

/** The waiting and delayed messages that count towards the length limit. `drop-head` ignores deferred ones. */
export const countedMessages = (
  { messages: { waiting, delayed, deferred } }: QueueState,
  { overflow }: LengthLimit,
): number => waiting + delayed - (overflow === 'drop-head' ? deferred : 0);

export const countedBytes = ({ messages }: QueueState, { overflow }: LengthLimit): number =>
  messages.readyBytes + messages.delayedBytes - (overflow === 'drop-head' ? messages.deferredBytes : 0);

/** Called when the queue has stored a message that must not make another one leave. If it is above the limit now, it may stay there. */
export function allowSurplus(state: ShardState, queue: QueueState): void {
  if (queue.config.length?.overflow !== 'drop-head') return;
  const { messages, bytes } = aboveLimit(queue, queue.config.length);
  if (messages + bytes > 0) Object.assign(state.totalsOf(queue), { surplus: messages, surplusBytes: bytes });
}

/** Called when a queue with a shared limit has stored a message. The permit comes later, so it keeps one for each consumer with free capacity. */
export function keepForPermit(state: ShardState, queue: QueueState): void {
  const { config, consumers } = queue;
  if (config.length === undefined || queue.isStream || state.version < VERSIONS.v71) return;
  let [free, seen] = [0, 0];
  for (const { capacity } of consumers?.values() ?? []) {
    if (++seen > CREDIT_SEARCH_MAX) break;
    if (capacity > 0) free++;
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
