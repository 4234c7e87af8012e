import { VERSIONS } from '../../../lib/versions.ts';
import { ISOLATED, SUSPECT_CRASHES } from '../../commands/limits.ts';
import { NEVER } from '../../commands/shard-time.ts';
import { ReferenceState } from '../../pages/chunk-storage.ts';
import type { ReferenceChunk } from '../../pages/reference-chunks.ts';
import { offer, type QueueConsumer } from '../../state/consumers.ts';
import { Deadline } from '../../state/deadlines.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { hasFreeSlotInGroup } from '../failing/isolation.ts';
import { scheduleDeadline } from '../next-deadline.ts';

/** The isolation of a queue's suspects ends this time after one was last isolated or delivered alone. */
const SUSPECT_WAIT_MS = 60_000;

/**
 * The isolation before version 73. Only logs of earlier releases need these rules.
 *
 * A poison message crashes its process, and the crash counts as a failure of every message that the process held. So a message that was lost
 * twice is a suspect, and is isolated before the others reach the delivery limit with it.
 *
 * - A suspect goes to a consumer that holds no other message, and that consumer gets no other one meanwhile.
 * - A process may have many consumers, so a queue has at most one suspect out. A connection holds at most one over all of its queues
 *   (`broker/session/consuming/isolated-delivery.ts`).
 * - Workers may keep messages for hours. So the isolation ends a minute after a message of the queue was last isolated or delivered alone
 *   (`isolation-deadline.ts`).
 *
 * Before version 72, each suspect waits for a minute of its own, and any number of them may be out for any time.
 */

/**
 * Whether a suspect is isolated. If not, it is no suspect until its next loss. `wasOut`: it had a place in its group until now.
 *
 * - Without a delivery limit, no message is at risk.
 * - An open circuit delivers one message at a time anyway. Suspects could fill their group, and no probe would reach the other messages.
 * - After the concurrency was lowered to 1, consumers can return messages that are not the first ones of their groups.
 */
export function mayIsolate(state: ShardState, queue: QueueState, chunk: ReferenceChunk, i: number, wasOut: boolean) {
  const isNeeded = queue.config.deliveryLimit !== undefined && queue.circuit?.isOpen !== true;
  const isInOrder = queue.config.groupConcurrency !== undefined || (queue.grouped?.isHead(chunk, i) ?? true);
  const isWanted = (isNeeded && isInOrder) || state.version < VERSIONS.v72;
  if (isWanted && hasFreeSlotInGroup(queue, chunk, i, wasOut)) return true;
  state.tracker.touch(chunk);
  chunk.storage!.setCrashes(i, SUSPECT_CRASHES - 1);
  return false;
}

/** Makes a suspect wait for a consumer that holds no other message. Its page must have been touched. */
export function isolate(state: ShardState, queue: QueueState, chunk: ReferenceChunk, i: number): void {
  const hasDeadline = state.version >= VERSIONS.v72;
  queue.messages.setAside(chunk, i, hasDeadline ? NEVER : state.timeMs + SUSPECT_WAIT_MS, ReferenceState.suspect);
  if (hasDeadline) extendIsolation(state, queue, queue.isolation?.holder ?? 0);
}

/** Called when a consumer gets a suspect. An operator does not process it. */
export function suspectDelivered(
  state: ShardState,
  consumer: QueueConsumer,
  { storage }: ReferenceChunk,
  i: number,
): void {
  if (storage!.states[i] !== ReferenceState.suspect) return;
  const queue = consumer.queue!;
  if (state.version >= VERSIONS.v72) {
    if (consumer.state === 'operator') return;
    extendIsolation(state, queue, consumer.serial);
  }
  consumer.isAlone = true;
}

function extendIsolation(state: ShardState, queue: QueueState, holder: number): void {
  state.tracker.touch(queue);
  // On the queue's page, this field follows the totals, which must exist.
  state.totalsOf(queue);
  queue.isolation = { untilMs: state.timeMs + SUSPECT_WAIT_MS, holder };
  queue.deadline ??= new Deadline(queue);
  scheduleDeadline(state, queue);
}

export const isFreeForSuspect = ({ unsettled }: QueueConsumer): boolean => unsettled.count === 0;

/** Whether the next suspect must wait until a consumer has settled the last one. */
export const hasSuspectOut = ({ isolation }: QueueState): boolean => isolation !== undefined && isolation.holder !== 0;

export const flagsOf = ({ version }: ShardState, { isAlone }: QueueConsumer): number =>
  isAlone && version >= VERSIONS.v72 ? ISOLATED : 0;

/** Called when a consumer has settled its suspect. The next one may follow. The queue's page must have been touched. */
export function admitNextSuspect(state: ShardState, queue: QueueState, consumer: QueueConsumer): void {
  consumer.isAlone = false;
  if (queue.isolation === undefined) return;
  queue.isolation.holder = 0;
  state.pending.touch(queue);
}

/** The consumers that hold suspects get other messages again. */
export function releaseHolders(state: ShardState, queue: QueueState): void {
  for (const consumer of queue.consumers?.values() ?? []) {
    if (!consumer.isAlone) continue;
    state.tracker.touch(queue);
    admitNextSuspect(state, queue, consumer);
    offer(state, consumer);
  }
}

export function restoreHolders({ version }: ShardState, queue: QueueState): void {
  for (const consumer of queue.consumers?.values() ?? []) {
    consumer.isAlone =
      version >= VERSIONS.v72 ? consumer.serial === queue.isolation?.holder : holdsSuspect(queue, consumer);
  }
}

/** Whether the consumer holds a suspect, which is delivered only to consumers without other messages. */
function holdsSuspect({ messages, isStream }: QueueState, { unsettled, lastDelivery }: QueueConsumer): boolean {
  if (isStream || unsettled.count !== 1) return false;
  const position = unsettled.positionOf(unsettled.firstHeld(1, lastDelivery));
  const chunk = messages.chunkOfHeld(position);
  return chunk.storage!.isSuspect(chunk.slotOf(position));
}
