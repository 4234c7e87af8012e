import { VERSIONS } from '../../../../src/lib/versions.ts';
import type { ModelConsumer, ModelQueue } from './model-state.ts';
import { deliverable } from './model-streams.ts';

/** Shard time at which the queue has been without any use for too long. */
export const unusedUntil = ({ config: { expiresMs }, consumers, usedMs }: ModelQueue): number =>
  expiresMs === undefined || consumers.some(isConsuming) ? Number.POSITIVE_INFINITY : usedMs + expiresMs;

export const isConsuming = ({ state }: ModelConsumer): boolean => state === 'active' || state === 'waiting';

/** Readers that have read everything keep their places in the ring. */
export function nextReader(queue: ModelQueue): ModelConsumer | undefined {
  const { ring } = queue;
  for (let waiting = 0; waiting < ring.length;) {
    const first = ring[0]!;
    if (canTake(first) && deliverable(queue, first) !== undefined) return first;
    ring.shift();
    if (!canTake(first)) continue;
    ring.push(first);
    waiting++;
  }
  return undefined;
}

/** Adds the consumer after all others with its priority or a higher one. */
export function takeTurn(ring: ModelConsumer[], consumer: ModelConsumer): void {
  const behind = ring.findIndex(({ priority }) => priority < consumer.priority);
  ring.splice(behind === -1 ? ring.length : behind, 0, consumer);
}

export const canTake = ({ session, state, isAlone, credit, held, last, bytes }: ModelConsumer): boolean =>
  state === 'active' &&
  !isAlone &&
  !session.isEnded &&
  (credit.prefetch === 0 || held.size < credit.prefetch) &&
  last < credit.deliverThrough &&
  bytes < credit.bytesThrough;

/** Whether the consumer has never had room for anything. Others do not wait for it. */
export const isDelayed = ({ last, credit }: ModelConsumer, version: number): boolean =>
  version >= VERSIONS.suspendedClients && last === 0 && credit.deliverThrough === 0 && credit.bytesThrough === 0;
