import type { QueueConsumer } from './consumers.ts';

/**
 * Consumers in the order of their priorities. Those with the same priority form a ring, in which they take turns. Most queues have only one
 * priority, and so one ring. A consumer is in one order at a time.
 */
export interface ConsumerRings {
  /** The first consumer in order, which has the highest priority. */
  ringHead: QueueConsumer | undefined;
  /** The first consumers of the other rings, by ascending priority. Empty or undefined while there is one priority. */
  lowerHeads: QueueConsumer[] | undefined;
}

/** Adds a consumer after the others of its priority. */
export function appendToRing(rings: ConsumerRings, consumer: QueueConsumer): void {
  const head = rings.ringHead;
  if (head === undefined) rings.ringHead = alone(consumer);
  else if (head.priority === consumer.priority) linkBehind(head, consumer);
  else if (head.priority < consumer.priority) {
    rings.lowerHeads ??= [];
    rings.lowerHeads.push(head);
    rings.ringHead = alone(consumer);
  } else appendToLower(rings, consumer);
}

function appendToLower(rings: ConsumerRings, consumer: QueueConsumer): void {
  rings.lowerHeads ??= [];
  const lower = rings.lowerHeads;
  const at = ringIndexOf(lower, consumer.priority);
  const head = lower[at];
  if (head?.priority === consumer.priority) linkBehind(head, consumer);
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
  if (rings.ringHead === consumer) rings.ringHead = others ?? rings.lowerHeads?.pop();
  else if (rings.ringHead!.priority !== consumer.priority) leaveLower(rings.lowerHeads!, consumer, others);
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
  if (rings.ringHead === undefined) return order;
  for (const head of [...(rings.lowerHeads ?? []), rings.ringHead].reverse()) {
    let consumer = head;
    do {
      order.push(consumer);
      consumer = consumer.ringNext!;
    } while (consumer !== head);
  }
  return order;
}

function alone(consumer: QueueConsumer): QueueConsumer {
  consumer.ringNext = consumer;
  consumer.ringPrevious = consumer;
  return consumer;
}

function linkBehind(head: QueueConsumer, consumer: QueueConsumer): void {
  const back = head.ringPrevious!;
  consumer.ringNext = head;
  consumer.ringPrevious = back;
  back.ringNext = consumer;
  head.ringPrevious = consumer;
}

/** The index of the ring with this priority, or the index at which it belongs. */
function ringIndexOf(heads: readonly QueueConsumer[], priority: number): number {
  let low = 0;
  let high = heads.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (heads[middle]!.priority < priority) low = middle + 1;
    else high = middle;
  }
  return low;
}
