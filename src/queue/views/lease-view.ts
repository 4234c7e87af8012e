import type { BodyReference } from '../commands/effects.ts';
import { leaseIdOf, type QueueConsumer } from '../state/consumers.ts';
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
  /** Valid until the next entry is applied. */
  readonly bodies: Iterable<BodyReference>;
}

export function* leaseViews(state: ShardState, queue: QueueState): Generator<LeaseView> {
  for (const consumer of queue.consumers?.values() ?? []) {
    const { lease, worker, unsettled } = consumer;
    if (lease === undefined || !consumer.isLeased) continue;
    const { isReleased, untilMs } = lease;
    const bodies = bodiesOf(state, queue, consumer);
    yield { id: leaseIdOf(lease), worker, messages: unsettled.count, isReleased, untilMs, bodies };
  }
}

function* bodiesOf(state: ShardState, { messages }: QueueState, { unsettled }: QueueConsumer) {
  for (const position of unsettled.positions()) {
    const chunk = messages.chunkOfHeld(position);
    yield bodyAt(state, chunk, chunk.slotOf(position));
  }
}
