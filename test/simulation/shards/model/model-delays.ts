import { ISOLATED, PROBE, SUSPECT_CRASHES } from '../../../../src/queue/commands/limits.ts';
import type { MessageCounters } from '../../../../src/queue/state/shard-state.ts';
import { isFollower } from './model-ids.ts';
import { drawTurn, fitsBehindEarlier, hasPlaceAlone } from './model-message-groups.ts';
import { suits } from './model-needs.ts';
import {
  failuresOf,
  type ModelConsumer,
  type ModelMessage,
  type ModelQueue,
  makeReady,
  newPlace,
} from './model-state.ts';

/** When it is ready, or its wait is over. */
const endOf = ({ restsUntilMs, expiryMs }: ModelMessage): number => Math.min(restsUntilMs, expiryMs);

/** Delays the message until its time. */
export function delay(queue: ModelQueue, message: ModelMessage, untilMs: number, counters: MessageCounters): void {
  message.restsUntilMs = untilMs;
  queue.delayed.push(message);
  counters.resting++;
}

/** In line with the others, or, if it may have killed its consumers, for one that holds no other suspect. */
export function waits(queue: ModelQueue, message: ModelMessage, timeMs: number): void {
  const isInOrder = queue.config.groupConcurrency !== undefined || fitsBehindEarlier(queue, message);
  const isNeeded = queue.config.deliveryLimit !== undefined && queue.circuit?.openSinceMs === undefined && isInOrder;
  const isSuspect = message.losses >= SUSPECT_CRASHES && message.expiryMs > timeMs;
  if (isSuspect && !(isNeeded && hasPlaceAlone(queue, message))) message.losses = SUSPECT_CRASHES - 1;
  if (!isSuspect || message.losses < SUSPECT_CRASHES) makeReady(queue, message);
  else {
    message.restsUntilMs = Number.POSITIVE_INFINITY;
    queue.suspects.push(message);
  }
}

/** A worker holds one suspect at a time, and none while a worker with its name has one for its last attempt. */
export function suspectsFor({ suspects, consumers, config }: ModelQueue, worker: ModelConsumer): ModelMessage[] {
  const isBusy =
    worker.suspect !== undefined ||
    worker.isBarred ||
    consumers.some(other => other.isAlone && other.worker === worker.worker);
  if (isBusy && worker.state !== 'operator' && config.deliveryLimit !== undefined) return [];
  return suspects.filter(one => suits(worker, one)).sort((a, b) => a.place - b.place);
}

export const firstSuspect = (queue: ModelQueue, worker: ModelConsumer): ModelMessage | undefined =>
  queue.suspects.length === 0 ? undefined : suspectsFor(queue, worker)[0];

/** The message is in line with the others. */
export function wake(queue: ModelQueue, message: ModelMessage, counters: MessageCounters): void {
  if (queue.suspects.includes(message)) {
    queue.suspects.splice(queue.suspects.indexOf(message), 1);
    message.losses = SUSPECT_CRASHES - 1;
  } else {
    endDelay(queue, message, counters);
  }
  makeReady(queue, message);
}

/** The delivery count with which the message comes to this consumer. */
export const countFor = (consumer: ModelConsumer, message: ModelMessage, version: number, isProbe: boolean): number =>
  failuresOf(message, version) + (consumer.suspect === message ? ISOLATED : 0) + (isProbe ? PROBE : 0);

function endDelay(queue: ModelQueue, message: ModelMessage, counters: MessageCounters): void {
  queue.delayed.splice(queue.delayed.indexOf(message), 1);
  counters.resting--;
  counters.ready++;
}

/** Returns the next message that returns to the line, except for deferred ones. */
export const nextOf = ({ delayed, suspects }: ModelQueue): ModelMessage =>
  [...delayed.filter(({ deferral }) => deferral === undefined), ...suspects].reduce((first, other) =>
    endOf(other) < endOf(first) || (endOf(other) === endOf(first) && other.place < first.place) ? other : first,
  );

/** Returns messages whose waiting time is over to the line. */
export function wakeDue(queue: ModelQueue, timeMs: number, counters: MessageCounters): void {
  const due = queue.delayed.filter(one => one.deferral !== undefined && endOf(one) <= timeMs);
  for (const message of due.sort((a, b) => endOf(a) - endOf(b) || a.place - b.place)) {
    const deferral = message.deferral!;
    message.deferral = undefined;
    message.wasDeferred = true;
    const mayBeDropped = queue.config.length?.overflow === 'drop-head' && !isFollower(queue, message);
    if ((deferral.messageGroup === undefined && !mayBeDropped) || message.expiryMs <= timeMs) continue;
    const turn = drawTurn(queue, deferral.messageGroup);
    Object.assign(message, deferral, { place: newPlace(queue, message.priority), turn });
  }
  for (const message of queue.suspects.filter(one => endOf(one) <= timeMs)) wake(queue, message, counters);
  for (const message of queue.delayed.filter(one => endOf(one) <= timeMs)) {
    endDelay(queue, message, counters);
    waits(queue, message, timeMs);
  }
}
