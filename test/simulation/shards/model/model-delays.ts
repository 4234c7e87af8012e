import { VERSIONS } from '../../../../src/lib/versions.ts';
import { ISOLATED, SUSPECT_LOSSES, SUSPECT_WAIT_MS } from '../../../../src/queue/commands/limits.ts';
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

/** In line with the others, or, if it may have killed its consumers, for one that holds nothing else. */
export function waits(queue: ModelQueue, message: ModelMessage, timeMs: number, version: number): void {
  // reference/retries.md: "No job is isolated while the circuit is open".
  const isOpen = queue.circuit?.openSinceMs !== undefined;
  const isInOrder = queue.config.groupConcurrency !== undefined || fitsBehindEarlier(queue, message);
  const isNeeded = (queue.config.deliveryLimit !== undefined && !isOpen && isInOrder) || version < VERSIONS.v0_5_0;
  const isSuspect = message.losses >= SUSPECT_LOSSES && message.expiryMs > timeMs;
  if (isSuspect && !(isNeeded && hasPlaceAlone(queue, message))) message.losses = SUSPECT_LOSSES - 1;
  if (!isSuspect || message.losses < SUSPECT_LOSSES) makeReady(queue, message);
  else {
    message.restsUntilMs = version < VERSIONS.v0_5_0 ? timeMs + SUSPECT_WAIT_MS : Number.POSITIVE_INFINITY;
    if (version >= VERSIONS.v0_5_0) queue.isolatedUntilMs = timeMs + SUSPECT_WAIT_MS;
    queue.suspects.push(message);
  }
}

/** Workers get one suspect at a time. */
export function firstSuspect(
  { suspects, consumers, isolatedUntilMs }: ModelQueue,
  worker: Pick<ModelConsumer, 'worker' | 'state'>,
): ModelMessage | undefined {
  const isOneOut = Number.isFinite(isolatedUntilMs) && consumers.some(({ isAlone }) => isAlone);
  if (isOneOut && worker.state !== 'taker') return undefined;
  return suspects.filter(one => suits(worker, one)).sort((a, b) => a.place - b.place)[0];
}

/** The message is in line with the others. */
export function wake(queue: ModelQueue, message: ModelMessage, counters: MessageCounters): void {
  if (queue.suspects.includes(message)) {
    queue.suspects.splice(queue.suspects.indexOf(message), 1);
    message.losses = SUSPECT_LOSSES - 1;
  } else {
    endDelay(queue, message, counters);
  }
  makeReady(queue, message);
}

/** The delivery count with which the message comes to this consumer. */
export const countFor = ({ isAlone }: ModelConsumer, message: ModelMessage, version: number): number =>
  failuresOf(message, version) + (isAlone && version >= VERSIONS.v0_5_0 ? ISOLATED : 0);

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
export function wakeDue(queue: ModelQueue, timeMs: number, counters: MessageCounters, version: number): void {
  const due = queue.delayed.filter(one => one.deferral !== undefined && endOf(one) <= timeMs);
  for (const message of due.sort((a, b) => endOf(a) - endOf(b) || a.place - b.place)) {
    const deferral = message.deferral!;
    message.deferral = undefined;
    const mayBeDropped = queue.config.length?.overflow === 'drop-head' && !isFollower(queue, message);
    if ((deferral.messageGroup === undefined && !mayBeDropped) || message.expiryMs <= timeMs) continue;
    const turn = drawTurn(queue, deferral.messageGroup, version);
    Object.assign(message, deferral, { place: newPlace(queue, message.priority), turn });
  }
  for (const message of queue.suspects.filter(one => endOf(one) <= timeMs)) wake(queue, message, counters);
  for (const message of queue.delayed.filter(one => endOf(one) <= timeMs)) {
    endDelay(queue, message, counters);
    waits(queue, message, timeMs, version);
  }
}
