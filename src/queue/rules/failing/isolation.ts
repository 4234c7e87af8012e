import { VERSIONS } from '../../../lib/versions.ts';
import { SUSPECT_LOSSES, SUSPECT_WAIT_MS } from '../../commands/limits.ts';
import { NEVER } from '../../commands/shard-time.ts';
import { ReferenceState } from '../../pages/chunk-storage.ts';
import type { ReferenceChunk } from '../../pages/reference-chunks.ts';
import { offer, type QueueConsumer } from '../../state/consumers.ts';
import { Deadline } from '../../state/deadlines.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { noteDeadline } from '../next-deadline.ts';

/**
 * A poison message crashes its process, and the crash counts as a failure of every message that the process held. So a message that was lost
 * twice is a suspect, and is isolated before the others reach the delivery limit with it.
 *
 * - A suspect goes to a consumer that holds no other message, and that consumer gets no other one meanwhile.
 * - A process may have many consumers, so a queue has at most one suspect out. A connection holds at most one over all of its queues
 *   (`broker/session/consuming/isolated-delivery.ts`).
 * - Workers may keep messages for hours. So the isolation ends a minute after a message of the queue was last isolated or delivered alone
 *   (`endIsolation` in `delayed-messages.ts`).
 *
 * Before `v0_5_0`, each suspect waits for a minute of its own, and any number of them may be out for any time.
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
  const isInOrder = queue.config.groupConcurrency !== undefined || (queue.grouped?.isFront(chunk, i) ?? true);
  const isWanted = (isNeeded && isInOrder) || state.version < VERSIONS.v0_5_0;
  if (isWanted && hasRoomInGroup(queue, chunk, i, wasOut)) return true;
  state.tracker.touch(chunk);
  chunk.storage!.setLosses(i, SUSPECT_LOSSES - 1);
  return false;
}

function hasRoomInGroup({ turns }: QueueState, chunk: ReferenceChunk, i: number, wasOut: boolean): boolean {
  const turn = turns?.turnWith(chunk, i);
  const concurrency = turns?.config.groupConcurrency;
  return turn === undefined || concurrency === undefined || turn.out - (wasOut ? 1 : 0) < concurrency;
}

/** Makes a suspect wait for a consumer that holds no other message. Its page must have been touched. */
export function isolate(state: ShardState, queue: QueueState, chunk: ReferenceChunk, i: number): void {
  const hasDeadline = state.version >= VERSIONS.v0_5_0;
  queue.messages.setAside(chunk, i, hasDeadline ? NEVER : state.timeMs + SUSPECT_WAIT_MS, ReferenceState.suspect);
  if (hasDeadline) extendIsolation(state, queue, queue.isolation?.holder ?? 0);
}

/** Called when a consumer gets a suspect. An operator does not process it. */
export function noteSuspectDelivered(state: ShardState, queue: QueueState, consumer: QueueConsumer): void {
  if (state.version >= VERSIONS.v0_5_0) {
    if (consumer.state === 'taker') return;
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
  noteDeadline(state, queue);
}

/** Whether the next suspect must wait until a consumer has settled the last one. */
export const hasSuspectOut = ({ isolation }: QueueState): boolean => isolation !== undefined && isolation.holder !== 0;

/** Called when a consumer has settled its suspect. The next one may follow. The queue's page must have been touched. */
export function noteSuspectSettled(state: ShardState, queue: QueueState, consumer: QueueConsumer): void {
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
    noteSuspectSettled(state, queue, consumer);
    offer(state, consumer);
  }
}
