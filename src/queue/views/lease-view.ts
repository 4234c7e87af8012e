import { leaseIdOf } from '../../message/job-lease.ts';
import type { BodyReference } from '../commands/effects.ts';
import type { QueueConsumer } from '../state/consumers.ts';
import type { QueueState } from '../state/queue-state.ts';
import { bodyAt, type ShardState } from '../state/shard-state.ts';

/** The messages that a worker holds without a stream (R41). */
export interface LeaseView {
  readonly id: number;
  readonly worker: string;
  readonly messages: number;
  readonly isReleased: boolean;
  /** Shard time at which the messages return, unless the lease is renewed. */
  readonly untilMs: number;
  /** Shard time of the last progress of the job that has gone longest without any, or of its delivery. */
  readonly progressMs: number;
  /** Valid until the next entry is applied. */
  readonly bodies: Iterable<BodyReference>;
}

/** With an id, no other consumer is looked at, because each busy worker may ask for its own. */
export function* leaseViews(state: ShardState, queue: QueueState, id?: number): Generator<LeaseView> {
  for (const consumer of (id === undefined ? queue.consumers?.values() : queue.leases?.withId(id)) ?? []) {
    const { lease, worker, unsettled } = consumer;
    if (lease === undefined || !consumer.isLeased) continue;
    const { isReleased, untilMs } = lease;
    const bodies = bodiesOf(state, queue, consumer);
    const progressMs = oldestProgressMs(state, queue, consumer);
    yield { id: leaseIdOf(lease), worker, messages: unsettled.count, isReleased, untilMs, progressMs, bodies };
  }
}

/** A queue that does not record the times of deliveries knows only when the job has arrived. */
function oldestProgressMs({ timeMs, entryTimes }: ShardState, { messages }: QueueState, { unsettled }: QueueConsumer) {
  let oldestMs = timeMs;
  for (const position of unsettled.positions()) {
    const chunk = messages.chunkOfHeld(position);
    const [storage, slot] = [chunk.storage!, chunk.slotOf(position)];
    const heldMs = storage.heldSinceMs(slot) || (entryTimes.timeOf(storage.entries[slot]!) ?? timeMs);
    oldestMs = Math.min(oldestMs, Math.max(heldMs, storage.notes?.get(slot)?.progress?.timeMs ?? 0));
  }
  return oldestMs;
}

function* bodiesOf(state: ShardState, { messages }: QueueState, { unsettled }: QueueConsumer) {
  for (const position of unsettled.positions()) {
    const chunk = messages.chunkOfHeld(position);
    yield bodyAt(state, chunk, chunk.slotOf(position));
  }
}
