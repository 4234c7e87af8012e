import { reached } from '../../../lib/reached.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { appendToRing, consumersInOrder, leaveRing } from '../../state/consumer-rings.ts';
import type { QueueConsumer } from '../../state/consumers.ts';
import { offer } from '../../state/consumers.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';

/**
 * In a queue with `x-single-active-consumer`, only one consumer receives messages, so that they are processed in order.
 * A consumer is `active` or `waiting`; the waiting ones stand in line by priority, and then by age.
 *
 * The active consumer ends when it is cancelled, when its channel is closed, or when its node is fenced. The machine
 * then activates the next one by itself, so no leader has to remember anything.
 *
 * This must hold:
 *
 * - The next consumer starts when all returned messages of the last one are back in their places, so the queue keeps
 *   its order.
 * - Messages that a cancelled consumer still holds stay with it until it settles them.
 * - A consumer whose client is suspended gives way to one whose client is not.
 */

/** Adds a consumer to a queue with a single active consumer: as the active one or as a waiting one, according to its state. */
export function joinSingleActive(queue: QueueState, consumer: QueueConsumer): void {
  if (consumer.state === 'active') {
    queue.singleActive = consumer;
    return;
  }
  queue.waiting ??= { ringHead: undefined, lowerHeads: undefined };
  appendToRing(queue.waiting, consumer);
}

const isClientSuspended = ({ version }: ShardState, { isSuspended }: QueueConsumer): boolean =>
  isSuspended && version >= VERSIONS.suspendedClients;

/** The next active consumer, by priority and then by age. Suspended clients come last. */
function nextInLine(state: ShardState, { waiting }: QueueState): QueueConsumer | undefined {
  const first = waiting?.ringHead;
  if (first === undefined || !isClientSuspended(state, first)) return first;
  return consumersInOrder(waiting!).find(one => !isClientSuspended(state, one)) ?? first;
}

/** Called when a consumer begins or gets credit. If the client of the active one is suspended, another takes over. */
export function skipSuspended(state: ShardState, queue: QueueState): void {
  const { singleActive: active } = queue;
  // One that has gone leaves its place when its messages are back.
  if (active?.isConsuming !== true || !isClientSuspended(state, active)) return;
  const next = nextInLine(state, queue);
  if (next === undefined || isClientSuspended(state, next)) return;
  reached('shard.resting-consumer-passed-over');
  handOverFrom(state, queue, active);
  leaveRing(queue, active);
  active.state = 'waiting';
  // The line is in the order of age.
  const line = queue.waiting === undefined ? [] : consumersInOrder(queue.waiting);
  queue.waiting = undefined;
  for (const one of [...line, active].sort((a, b) => a.serial - b.serial)) joinSingleActive(queue, one);
}

/**
 * Called when a consumer has stopped, and all messages that it returns are back. If it was the active one, the next one takes over. A later
 * consumer with a higher priority also waits until then.
 */
export function handOverFrom(state: ShardState, queue: QueueState, consumer: QueueConsumer): void {
  if (queue.singleActive !== consumer) return;
  const next = nextInLine(state, queue);
  queue.singleActive = next;
  if (next === undefined) return;
  reached('shard.waiting-consumer-takes-over');
  leaveRing(queue.waiting!, next);
  if (queue.waiting!.ringHead === undefined) queue.waiting = undefined;
  next.state = 'active';
  if (next.isReader) state.effects.addStream(queue.id);
  state.hash.mixWide(next.serial);
  offer(state, next);
}
