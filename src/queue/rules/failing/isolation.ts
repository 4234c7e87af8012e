import { reached } from '../../../lib/reached.ts';
import { hasUsedOwnAttempts } from '../../../message/own-retries.ts';
import { Settlement } from '../../commands/commands.ts';
import { LAST_ATTEMPT, SUSPECT_BYTES_MAX, SUSPECT_CRASHES } from '../../commands/limits.ts';
import { NEVER } from '../../commands/shard-time.ts';
import { type ChunkStorage, ReferenceState } from '../../pages/chunk-storage.ts';
import type { ReferenceChunk } from '../../pages/reference-chunks.ts';
import type { QueueConsumer } from '../../state/consumers.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';

/**
 * A poison message crashes its process, and the crash counts as a failure of every message that the process held. The isolation keeps the
 * others from reaching the delivery limit with it (`docs/reference/retries.md`).
 *
 * 1. A message becomes a suspect at its second crash, or at a crash that leaves it one attempt.
 * 2. A consumer holds at most one suspect, and so does a connection (`broker/session/consuming/isolated-delivery.ts`). So two suspects never
 *    share a crash. Other messages are delivered as usual, and no clock ends the isolation.
 * 3. During the last attempt of a suspect, its consumer gets no further message, which might be poison. Consumers with the same name get no
 *    suspect, because they might belong to the same process.
 * 4. A graceful shutdown can count as a crash, but is a failure only of a suspect. The client's node decides that
 *    (`broker/session/consuming/consumer-life.ts`), and settles the messages as `ended`.
 */

/** An exclusive consumer gets all messages in order, and there are no other consumers to protect. */
export const maySuspect = ({ isExclusive }: QueueConsumer, { lengths }: ChunkStorage, i: number): boolean =>
  !isExclusive && lengths[i]! <= SUSPECT_BYTES_MAX;

/** Whether another failure would take the message to its own limit of attempts, or to the delivery limit of its queue. */
export function isLastAttempt({ config: { deliveryLimit } }: QueueState, storage: ChunkStorage, i: number): boolean {
  const failures = storage.countedFailuresAt(i);
  return (
    (deliveryLimit !== undefined && failures >= deliveryLimit) ||
    hasUsedOwnAttempts(storage.ownRetriesAt(i), failures + 1)
  );
}

/** The effect on a message of a graceful shutdown that counts as a crash. */
export function shutdownOf(consumer: QueueConsumer, storage: ChunkStorage, i: number): Settlement {
  if (storage.hasProgressed(i)) return Settlement.spared;
  return storage.isSuspect(i) || !maySuspect(consumer, storage, i) ? Settlement.lost : Settlement.ended;
}

/** Called when a message returns after a crash, and its failure has been counted. Its page must have been touched. */
export function countCrash(consumer: QueueConsumer, storage: ChunkStorage, i: number): void {
  if (!maySuspect(consumer, storage, i)) return;
  const crashes = isLastAttempt(consumer.queue!, storage, i) ? SUSPECT_CRASHES : storage.crashesAt(i) + 1;
  storage.setCrashes(i, Math.min(crashes, SUSPECT_CRASHES));
}

/**
 * Whether a suspect is isolated. If not, it is no suspect until its next crash. `wasOut`: it had a place in its group until now.
 *
 * - Without a delivery limit, no message is at risk.
 * - An open circuit delivers one message at a time anyway. Suspects could fill their group, and no probe would reach the other messages.
 * - After the concurrency was lowered to 1, consumers can return messages that are not the first ones of their groups.
 */
export function mayIsolate(state: ShardState, queue: QueueState, chunk: ReferenceChunk, i: number, wasOut: boolean) {
  const isNeeded = queue.config.deliveryLimit !== undefined && queue.circuit?.isOpen !== true;
  const isInOrder = queue.config.groupConcurrency !== undefined || (queue.grouped?.isHead(chunk, i) ?? true);
  if (isNeeded && isInOrder && hasFreeSlotInGroup(queue, chunk, i, wasOut)) return true;
  state.tracker.touch(chunk);
  chunk.storage!.setCrashes(i, SUSPECT_CRASHES - 1);
  return false;
}

export function hasFreeSlotInGroup({ turns }: QueueState, chunk: ReferenceChunk, i: number, wasOut: boolean): boolean {
  const turn = turns?.turnWith(chunk, i);
  const concurrency = turns?.config.groupConcurrency;
  return turn === undefined || concurrency === undefined || turn.out - (wasOut ? 1 : 0) < concurrency;
}

/** Makes a suspect wait for a consumer that holds no other one. Its page must have been touched. */
export function isolate({ messages }: QueueState, chunk: ReferenceChunk, i: number): void {
  messages.setAside(chunk, i, NEVER, ReferenceState.suspect);
}

/** An operator does not process the messages that it takes. Suspects may outlast the delivery limit of their queue. */
const isolates = ({ state, queue }: QueueConsumer): boolean =>
  state !== 'operator' && queue!.config.deliveryLimit !== undefined;

export const isFreeForSuspect = (consumer: QueueConsumer): boolean =>
  !isolates(consumer) ||
  (consumer.suspects === 0 && !consumer.isBarred && consumer.queue!.lastAttempts?.has(consumer.worker) !== true);

/** Called before the consumer gets a message that was in enough crashes. Its page must have been touched. */
export function suspectDelivered(consumer: QueueConsumer, storage: ChunkStorage, i: number): void {
  if (consumer.state === 'operator') return;
  if (!isolates(consumer) || storage.states[i] !== ReferenceState.suspect) {
    storage.setCrashes(i, SUSPECT_CRASHES - 1);
    return;
  }
  reached('shard.suspect-delivered');
  if (isLastAttempt(consumer.queue!, storage, i)) storage.setCrashes(i, LAST_ATTEMPT);
  hold(consumer, storage, i);
}

function hold(consumer: QueueConsumer, storage: ChunkStorage, i: number): void {
  consumer.suspects++;
  if (storage.crashesAt(i) !== LAST_ATTEMPT) return;
  consumer.isAlone = true;
  consumer.queue!.lastAttempts ??= new Set();
  consumer.queue!.lastAttempts.add(consumer.worker);
}

/** Called when the consumer has settled a suspect. */
export function suspectSettled(state: ShardState, consumer: QueueConsumer, chunk: ReferenceChunk, i: number): void {
  const queue = consumer.queue!;
  consumer.suspects--;
  if (chunk.storage!.crashesAt(i) !== LAST_ATTEMPT) return;
  state.tracker.touch(chunk);
  chunk.storage!.setCrashes(i, SUSPECT_CRASHES);
  consumer.isAlone = false;
  queue.lastAttempts!.delete(consumer.worker);
  if (queue.lastAttempts!.size === 0) queue.lastAttempts = undefined;
  state.pending.touch(queue);
}

function* heldSuspects({ consumers, messages, isStream }: QueueState) {
  for (const consumer of isStream ? [] : (consumers?.values() ?? [])) {
    for (const position of consumer.state === 'operator' ? [] : consumer.unsettled.positions()) {
      const chunk = messages.chunkOfHeld(position);
      const i = chunk.slotOf(position);
      if (chunk.storage!.isSuspect(i)) yield { consumer, chunk, i };
    }
  }
}

/** Finds the suspects that the consumers of a restored queue hold. */
export function restoreHolders(queue: QueueState): void {
  for (const { consumer, chunk, i } of heldSuspects(queue)) hold(consumer, chunk.storage!, i);
}

/** Takes over the suspects that consumers have got by earlier rules. At most one of them is alone, and stays so for a last attempt. */
export function adoptHeldSuspects({ tracker }: ShardState, queue: QueueState): void {
  for (const { consumer, chunk, i } of heldSuspects(queue)) {
    if (consumer.isAlone && isLastAttempt(queue, chunk.storage!, i)) {
      tracker.touch(chunk);
      chunk.storage!.setCrashes(i, LAST_ATTEMPT);
    }
  }
  for (const consumer of queue.consumers?.values() ?? []) consumer.isAlone = false;
  restoreHolders(queue);
}
