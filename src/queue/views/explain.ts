import type { ConsumerAddress } from '../commands/effects.ts';
import { hasGroup } from '../commands/group-number.ts';
import { ReferenceState } from '../pages/chunk-storage.ts';
import type { ReferenceChunk } from '../pages/reference-chunks.ts';
import { nextPosition } from '../rules/delivering/delivery.ts';
import {
  blockedReasonOf,
  breakerWait,
  consumerWait,
  KINDS,
  type QueueWait,
  type Wait,
  waitFor,
} from '../rules/delivering/gate.ts';
import { rateAllows } from '../rules/delivering/pace.ts';
import { isHalfOpen } from '../rules/failing/circuit-breaker.ts';
import { missingRelease, withoutRelease } from '../rules/waiting/needed-releases.ts';
import { consumersInOrder } from '../state/consumer-rings.ts';
import type { QueueConsumer } from '../state/consumers.ts';
import { Wish } from '../state/permits.ts';
import type { QueueState } from '../state/queue-state.ts';
import type { ShardState } from '../state/shard-state.ts';

/**
 * Why a consumer gets nothing. `priority`: consumers with a higher priority take all messages. `next`: it gets the next message. `none`: no
 * message is ready. `leased`: it only finishes the messages that it has.
 */
export type IdleReason = Wait | 'shared-limit' | 'priority' | 'next' | 'none' | 'leased';

export interface IdleConsumer extends ConsumerAddress {
  readonly tag: string;
  readonly worker: string;
  readonly unacked: number;
  readonly reason: IdleReason;
}

/**
 * Why messages wait. `consumers`: none of them can take one, each for its own reason. `release`: no consumer has the release that they need.
 * `group`: a consumer has earlier messages of their groups. `group-pause`: these are delayed, or held back by the rate of the group.
 * `same-id`: a consumer has a message with the same id or key. `delay`: they are delayed. `on-hold`: they have failed for good, and keep
 * their positions. `group-on-hold`: such a job is the first of their group.
 */
export type WaitReason =
  | QueueWait
  | 'shared-limit'
  | 'no-consumer'
  | 'consumers'
  | 'release'
  | 'group'
  | 'group-pause'
  | 'same-id'
  | 'delay'
  | 'on-hold'
  | 'group-on-hold';

/** Messages that wait for the same reason. */
export interface WaitingMessages {
  readonly reason: WaitReason;
  readonly messages: number;
  /** Shard time until which the first of them waits. */
  readonly untilMs?: number;
  /** The release that most of them need. */
  readonly release?: string;
  /** The release of the single active consumer, if another one has the right release. */
  readonly active?: string | undefined;
  /** The consumer for which the first of them waits. */
  readonly holder?: ConsumerAddress | undefined;
}

export interface QueueExplanation {
  readonly waiting: readonly WaitingMessages[];
  readonly consumers: readonly IdleConsumer[];
}

/** Tells operators why the messages of a queue wait, and why each of its first `max` consumers gets nothing. */
export function explain(state: ShardState, queue: QueueState, max: number): QueueExplanation {
  const consumers = [...(queue.consumers?.values() ?? [])].filter(one => one.isConsuming || one.isLeased).slice(0, max);
  return {
    waiting: queue.isStream ? [] : [...waitingMessages(state, queue)].filter(({ messages }) => messages > 0),
    consumers: consumers.map(one => {
      const { address, tag, worker, unsettled } = one;
      return { ...address, tag, worker, unacked: unsettled.count, reason: idleReason(state, queue, one) };
    }),
  };
}

/** `shared-limit`: the queue waits for a permit, which it shares with others. */
const permitWait = ({ permits }: QueueState) =>
  (permits?.wish ?? Wish.none) === Wish.none ? undefined : 'shared-limit';

function idleReason(state: ShardState, queue: QueueState, consumer: QueueConsumer): IdleReason {
  const { messages } = queue;
  if (consumer.isLeased) return 'leased';
  // Only its node knows whether a reader that fetches has room.
  if (consumer.isReader && (consumer.wait === 'credit' || (consumer.canTake && messages.bundles !== undefined)))
    return blockedReasonOf(state, queue) ?? (nextPosition(queue, consumer) < messages.tail ? 'credit' : 'none');
  const standstill = consumer.wait ?? blockedReasonOf(state, queue) ?? (queue.circuit?.isOpen ? 'outage' : undefined);
  if (standstill !== undefined) return standstill;
  if (isHalfOpen(queue, consumer)) return 'trials';
  if (consumer.isReader) return nextPosition(queue, consumer) < messages.tail ? 'next' : 'none';
  const kinds = KINDS.filter(kind => messages[kind] > 0);
  const kind = kinds.find(one => consumerWait(state, queue, consumer, one) === undefined) ?? kinds[0];
  if (kind !== undefined) return waitFor(state, queue, consumer, kind) ?? permitWait(queue) ?? 'next';
  return consumersInOrder(queue).some(({ priority }) => priority > consumer.priority) ? 'priority' : 'none';
}

function* waitingMessages(state: ShardState, queue: QueueState): Generator<WaitingMessages> {
  const { ready, reserved, suspects, behind, delayed, onHold, firstDueMs } = queue.messages;
  const held = (rateAllows(state, queue) ? breakerWait(state, queue, 'ready') : 'rate') ?? permitWait(queue);
  // Limits also hold back workers that poll. The queue knows these once they have got a message, or have missed a permit.
  const isPolled = held === 'shared-limit' || (held !== undefined && queue.consumers !== undefined);
  const isUnused = queue.consumerCount === 0 && !isPolled && queue.firstLeased === undefined;
  const standstill = blockedReasonOf(state, queue) ?? (isUnused ? 'no-consumer' : undefined);
  const missing = standstill === undefined ? withoutRelease(queue) : 0;
  const reason = standstill ?? held ?? 'consumers';
  const until = reason === 'backoff' && { untilMs: queue.backoffUntilMs };
  yield { reason, messages: ready + suspects + reserved - missing, ...until };
  if (missing > 0) yield { reason: 'release', messages: missing, ...missingRelease(queue) };
  if (behind > reserved) yield { messages: behind - reserved, ...whyBehind(queue) };
  yield { reason: 'delay', messages: delayed - onHold, untilMs: firstDueMs };
  yield { reason: 'on-hold', messages: onHold };
}

/** Why the first message waits that is behind others. */
function whyBehind(queue: QueueState): Omit<WaitingMessages, 'messages'> {
  const { messages, grouped, consumers } = queue;
  const found = firstBehind(messages.chunks!.values(), messages.generation);
  if (found === undefined) return { reason: 'group' };
  const { chunk, slot } = found;
  if (queue.isFollower(chunk.positionAt(slot))) return { reason: 'same-id' };
  const messageGroup = chunk.storage!.messageGroupOf(slot);
  if (hasGroup(grouped?.heldGroups, messageGroup)) return { reason: 'moving' };
  const head = grouped!.headOf(messageGroup)!;
  const first = messages.chunkOfHeld(head);
  const at = first.slotOf(head);
  if (first.storage!.isOnHold(at)) return { reason: 'group-on-hold' };
  const state = first.storage!.states[at];
  if (state === ReferenceState.delayed || state === ReferenceState.paced)
    return { reason: 'group-pause', untilMs: first.storage!.dueMs(at) };
  return { reason: 'group', holder: [...(consumers?.values() ?? [])].find(one => one.unsettled.holds(head))?.address };
}

function firstBehind(chunks: Iterable<ReferenceChunk>, current: number) {
  for (const chunk of chunks) {
    const { states } = chunk.storage ?? {};
    if (states === undefined || chunk.generation !== current) continue;
    const slot = states.findIndex(state => state === ReferenceState.behind || state === ReferenceState.paced);
    if (slot >= 0 && slot < chunk.slots) return { chunk, slot };
  }
  return undefined;
}
