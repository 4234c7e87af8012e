import type { QueueConsumer } from './consumers.ts';

/**
 * Consumers in the order of their priorities. Those with the same priority form a ring, in which they take turns. Most queues have only one
 * priority, and so one ring. A consumer is in one order at a time.
 */
export interface ConsumerRings {
  /** The first consumer in order, which has the highest priority. */
  ringFront: QueueConsumer | undefined;
  /** The first consumers of the other rings, by ascending priority. Empty or undefined while there is one priority. */
  lowerFronts: QueueConsumer[] | undefined;
}

/** Adds a consumer after the others of its priority. */
export function appendToRing(rings: ConsumerRings, consumer: QueueConsumer): void {
  const front = rings.ringFront;
  if (front === undefined) rings.ringFront = alone(consumer);
  else if (front.priority === consumer.priority) linkBehind(front, consumer);
  else if (front.priority < consumer.priority) {
    rings.lowerFronts ??= [];
    rings.lowerFronts.push(front);
    rings.ringFront = alone(consumer);
  } else appendToLower(rings, consumer);
}

function appendToLower(rings: ConsumerRings, consumer: QueueConsumer): void {
  rings.lowerFronts ??= [];
  const lower = rings.lowerFronts;
  const at = ringIndexOf(lower, consumer.priority);
  const front = lower[at];
  if (front?.priority === consumer.priority) linkBehind(front, consumer);
  else lower.splice(at, 0, alone(consumer));
}

/** Does nothing if the consumer is in no ring. */
export function leaveRing(rings: ConsumerRings, consumer: QueueConsumer): void {
  const next = consumer.ringNext;
  if (next === undefined) return;
  const others = next === consumer ? undefined : next;
  if (others !== undefined) {
    consumer.ringPrevious!.ringNext = next;
    next.ringPrevious = consumer.ringPrevious;
  }
  if (rings.ringFront === consumer) rings.ringFront = others ?? rings.lowerFronts?.pop();
  else if (rings.ringFront!.priority !== consumer.priority) leaveLower(rings.lowerFronts!, consumer, others);
  consumer.ringNext = undefined;
  consumer.ringPrevious = undefined;
}

function leaveLower(lower: QueueConsumer[], consumer: QueueConsumer, others: QueueConsumer | undefined): void {
  const at = ringIndexOf(lower, consumer.priority);
  if (lower[at] !== consumer) return;
  if (others === undefined) lower.splice(at, 1);
  else lower[at] = others;
}

/** All consumers, in the order in which they are served. */
export function consumersInOrder(rings: ConsumerRings): QueueConsumer[] {
  const order: QueueConsumer[] = [];
  if (rings.ringFront === undefined) return order;
  for (const front of [...(rings.lowerFronts ?? []), rings.ringFront].reverse()) {
    let consumer = front;
    do {
      order.push(consumer);
      consumer = consumer.ringNext!;
    } while (consumer !== front);
  }
  return order;
}

function alone(consumer: QueueConsumer): QueueConsumer {
  consumer.ringNext = consumer;
  consumer.ringPrevious = consumer;
  return consumer;
}

function linkBehind(front: QueueConsumer, consumer: QueueConsumer): void {
  const back = front.ringPrevious!;
  consumer.ringNext = front;
  consumer.ringPrevious = back;
  back.ringNext = consumer;
  front.ringPrevious = consumer;
}

/** The index of the ring with this priority, or the index at which it belongs. */
function ringIndexOf(fronts: readonly QueueConsumer[], priority: number): number {
  let low = 0;
  let high = fronts.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (fronts[middle]!.priority < priority) low = middle + 1;
    else high = middle;
  }
  return low;
}
