import { assert } from '../../../lib/assert.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import type { DeliveryList } from '../../commands/effects.ts';
import { countOf, NEVER_FAILED } from '../../commands/limits.ts';
import { type ChunkStorage, ReferenceState } from '../../pages/chunk-storage.ts';
import { bytesOfNotes } from '../../pages/notes.ts';
import { LARGE, type ReferenceChunk } from '../../pages/reference-chunks.ts';
import type { QueueConsumer } from '../../state/consumers.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { failureRulesOf } from '../failing/failure-rules.ts';
import { takeTurn } from '../waiting/message-group-turns.ts';
import { countForRate } from './pace.ts';

/** Delivers the queue's first ready message to `consumer`, and counts it for the rates. The queue's page must have been touched. */
export function deliver(state: ShardState, queue: QueueState, consumer: QueueConsumer, list: DeliveryList): void {
  const position = queue.messages.takeReady();
  const chunk = queue.messages.chunkOfTaken(position);
  const { states } = chunk.storage!;
  const i = chunk.slotOf(position);
  assert(states[i] === ReferenceState.ready, () => `position ${position} of queue ${queue.id} is not ready`);
  if (queue.pace !== undefined) countForRate(state, queue, chunk, i);
  checkOut(state, queue, consumer, chunk, i, list);
}

/**
 * Delivers the ready message at `position`, whatever its place. `restsUntilMs`: it was delayed, and is delayed again if it comes back.
 */
export function deliverChosen(
  state: ShardState,
  queue: QueueState,
  consumer: QueueConsumer,
  position: number,
  list: DeliveryList,
  restsUntilMs?: number,
): void {
  const chunk = queue.messages.chunkOfHeld(position);
  const slot = chunk.slotOf(position);
  checkOut(state, queue, consumer, chunk, slot, list);
  if (restsUntilMs !== undefined) chunk.storage!.setDelayedAgainUntilMs(slot, restsUntilMs);
  queue.messages.passOver(position, chunk.priority);
}

/** Delivers a message that waited for such a consumer: a reserved one or a suspect. */
export function deliverKept(
  state: ShardState,
  queue: QueueState,
  consumer: QueueConsumer,
  position: number,
  list: DeliveryList,
): void {
  const { messages } = queue;
  const chunk = messages.chunkOfHeld(position);
  const i = chunk.slotOf(position);
  messages.leaveAside(chunk, i);
  messages.readyBytes += chunk.storage!.sizeAt(i);
  checkOut(state, queue, consumer, chunk, i, list);
}

function checkOut(
  state: ShardState,
  queue: QueueState,
  consumer: QueueConsumer,
  chunk: ReferenceChunk,
  i: number,
  list: DeliveryList,
): void {
  const { messages } = queue;
  state.tracker.touch(chunk);
  const storage = chunk.storage!;
  const position = chunk.positionAt(i);
  const wasSuspect = storage.states[i] === ReferenceState.suspect;
  if (storage.isSuspect(i)) failureRulesOf(state).suspectDelivered(state, consumer, chunk, i);
  storage.states[i] = ReferenceState.checkedOut;
  if (storage.messageGroupOf(i) !== 0 || storage.tracked !== undefined) storage.setHeldSinceMs(i, state.timeMs);
  const size = storage.sizeAt(i);
  const number = ++consumer.lastDelivery;
  consumer.bytesDelivered += storage.lengths[i]! + bytesOfNotes(storage.notes?.get(i));
  consumer.unsettled.add(state, number, position);
  messages.unacked++;
  messages.readyBytes -= size;
  messages.unackedBytes += size;
  state.counters.ready--;
  state.counters.checkedOut++;
  state.hash.mix(number ^ Math.imul(position, 0x85ebca6b));
  listDelivery(state, chunk, i, consumer, number, list);
  if (queue.turns !== undefined) takeTurn(state, queue, chunk, i, wasSuspect);
}

/** The position at which a reader continues; the tail if the stream has no message for it. */
export const nextPosition = ({ messages }: QueueState, { cursor }: QueueConsumer): number =>
  Math.max(cursor, messages.head);

/** The number that tells consumers how often a message has come back. */
function countAt({ version }: ShardState, storage: ChunkStorage, i: number): number {
  if (version < VERSIONS.countedReleases) return storage.failuresAt(i, version >= VERSIONS.releases ? NEVER_FAILED : 1);
  return storage.pardons === undefined ? storage.counts[i]! : countOf(storage.failuresAt(i, 0), storage.pardons[i]!);
}

/** Adds a message that the consumer holds to the list of deliveries. */
export function listDelivery(
  state: ShardState,
  chunk: ReferenceChunk,
  i: number,
  consumer: QueueConsumer,
  number: number,
  list: DeliveryList,
): void {
  const { shares, positions, entries, lengths } = chunk.storage!;
  const count = consumer.isReader
    ? 0
    : countAt(state, chunk.storage!, i) + failureRulesOf(state).flagsOf(state, consumer, chunk.storage!, i);
  if (consumer.isReader || consumer.role.isWebhook) list.offsets[list.length] = chunk.positionAt(i);
  if (consumer.isReader && state.version >= VERSIONS.v73) list.arrivals[list.length] = chunk.storage!.times![i]!;
  if (shares[i] === LARGE) list.add(consumer.address, number, state.large.get(positions[i]!), count);
  else list.addPlain(consumer.address, number, entries[i]!, positions[i]!, lengths[i]!, count);
}
