import { reached } from '../../../lib/reached.ts';
import type { DeliveryList } from '../../commands/effects.ts';
import { consumersInOrder, leaveRing } from '../../state/consumer-rings.ts';
import type { QueueConsumer } from '../../state/consumers.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { listDelivery, nextPosition } from '../delivering/delivery.ts';

/**
 * Before version 74, nodes give readers credit in the shard, and keep it until they learn of that version. Such a reader
 * receives the messages after its cursor through the log, in turn with the other readers. Settling a delivery, in
 * whatever way, only makes room for the next one.
 *
 * If readers hold a message that the stream drops, the message is kept until the last of them settles it, so that a new
 * leader can send it again. Its reference counts these readers.
 */

/**
 * Delivers unread messages to readers, one message each in turn. Returns false if this `apply` reaches its limit before all have caught up
 * or run out of credit. Readers without unread messages are checked once.
 */
export function serveReaders(state: ShardState, queue: QueueState): boolean {
  state.tracker.touch(queue);
  for (let behind = readersBehind(queue); behind.length > 0;) {
    const still: QueueConsumer[] = [];
    for (const reader of behind) {
      if (state.deliveriesLeft === 0) {
        reached('shard.reading-left-over');
        queue.ringHead = reader;
        return false;
      }
      state.deliveriesLeft--;
      queue.ringHead = reader.ringNext;
      deliverFromStream(state, queue, reader, state.effects.deliveries);
      state.totalsOf(queue).delivered++;
      if (!reader.canTake) leaveRing(queue, reader);
      else if (hasUnread(queue, reader)) still.push(reader);
    }
    behind = still;
  }
  return true;
}

/** The readers with credit and unread messages, the next one first. Readers without credit lose their turn. */
function readersBehind(queue: QueueState): QueueConsumer[] {
  const behind: QueueConsumer[] = [];
  for (const reader of consumersInOrder(queue)) {
    if (!reader.canTake) leaveRing(queue, reader);
    else if (hasUnread(queue, reader)) behind.push(reader);
  }
  return behind;
}

/** A reader of a stream with bundles waits until its node fetches. */
const hasUnread = (queue: QueueState, reader: QueueConsumer): boolean =>
  queue.messages.bundles === undefined && nextPosition(queue, reader) < queue.messages.tail;

/** Delivers the next message to `consumer`. There must be one. It stays in the stream. */
function deliverFromStream(state: ShardState, queue: QueueState, consumer: QueueConsumer, list: DeliveryList): void {
  const position = nextPosition(queue, consumer);
  consumer.cursor = position + 1;
  const chunk = queue.messages.chunkOfHeld(position);
  state.tracker.touch(chunk);
  const i = chunk.slotOf(position);
  const storage = chunk.storage!;
  storage.counts[i]!++;
  const number = ++consumer.lastDelivery;
  consumer.bytesDelivered += storage.lengths[i]!;
  consumer.unsettled.add(state, number, position);
  state.hash.mix(number ^ Math.imul(position, 0x85ebca6b));
  listDelivery(state, chunk, i, consumer, number, list);
}
