import type { MessageGroup } from '../../../../src/message/message-block.ts';
import type { CommandOf } from '../../../../src/queue/commands/command-table.ts';
import { RATE_TOLERANCE_MS } from '../../../../src/queue/commands/limits.ts';
import type { DeliveryRate } from '../../../../src/queue/commands/queue-config.ts';
import { isFollower } from './model-ids.ts';
import type { ModelMessage, ModelQueue } from './model-state.ts';

/** The group that the message belongs to in this queue. Where there are priorities it has none. */
export const groupFor = ({ config }: ModelQueue, messageGroups: readonly MessageGroup[]): number | undefined =>
  config.maxPriority === undefined
    ? messageGroups.find(({ header }) => header === config.groupHeader)?.number
    : undefined;

/** Returns the ready messages that any consumer could get, in the order in which they are handed out. */
export function available(queue: ModelQueue, timeMs: number): readonly ModelMessage[] {
  // What is over stands in line to leave.
  const found = queue.ready.filter(
    message => message.expiryMs <= timeMs || (message.needs === '' && hasTurn(queue, message, timeMs)),
  );
  return inOrder(queue, found);
}

/** Sorts messages of which the first place comes first. */
export const inOrder = (queue: ModelQueue, found: ModelMessage[]): readonly ModelMessage[] =>
  queue.config.fairTurns ? found.sort((a, b) => turnOf(queue, a) - turnOf(queue, b) || a.place - b.place) : found;

const turnOf = ({ turns }: ModelQueue, { messageGroup, turn }: ModelMessage): number =>
  messageGroup === undefined ? turn : turns.get(messageGroup)!;

/** Whether the messages of its group let this one go, and the group has had none just now. */
export function hasTurn(queue: ModelQueue, message: ModelMessage, timeMs: number): boolean {
  const { messageGroup, place, isBarrier } = message;
  if (queue.config.groupHeader === undefined && queue.config.deduplication === undefined) return true;
  if (isFollower(queue, message)) return false;
  if (messageGroup === undefined) return true;
  if ((queue.pauses.get(messageGroup) ?? 0) > timeMs) return false;
  const earlier = membersOf(queue, messageGroup).filter(other => other.place < place);
  const { groupConcurrency, groupRate } = queue.config;
  if (groupConcurrency === undefined) return earlier.length === 0;
  if (isBarrier ? earlier.length > 0 : earlier.some(other => other.isBarrier)) return false;
  const free = groupConcurrency - outOf(queue, messageGroup);
  return (
    earlier.filter(other => queue.ready.includes(other)).length < (groupRate === undefined ? free : Math.min(free, 1))
  );
}

export function membersOf({ ready, delayed, suspects, consumers }: ModelQueue, messageGroup: number): ModelMessage[] {
  const all = [...ready, ...delayed, ...suspects, ...consumers.flatMap(({ held }) => [...held.values()])];
  return all.filter(other => other.messageGroup === messageGroup);
}

/** Messages that consumers have, or that wait for one that holds no other suspect. */
function outOf({ suspects, consumers }: ModelQueue, messageGroup: number): number {
  const out = [...suspects, ...consumers.flatMap(({ held }) => [...held.values()])];
  return out.filter(other => other.messageGroup === messageGroup).length;
}

/** Whether a suspect may wait for a consumer that holds no other one. */
export const hasPlaceAlone = (queue: ModelQueue, { messageGroup }: ModelMessage): boolean =>
  messageGroup === undefined ||
  outOf(queue, messageGroup) < (queue.config.groupConcurrency ?? Number.POSITIVE_INFINITY);

/** Whether the earlier messages of its group leave a place for this one. A lowered concurrency may have taken it. */
export function fitsBehindEarlier(queue: ModelQueue, { messageGroup, place }: ModelMessage): boolean {
  if (messageGroup === undefined) return true;
  const earlier = membersOf(queue, messageGroup).filter(other => other.place < place);
  const { groupConcurrency } = queue.config;
  if (groupConcurrency === undefined) return earlier.length === 0;
  return (
    earlier.filter(other => !queue.ready.includes(other) && !queue.delayed.includes(other)).length < groupConcurrency
  );
}

/** The turn of a message that comes now. A new group is the last one. */
export function drawTurn(queue: ModelQueue, messageGroup: number | undefined): number {
  if (messageGroup === undefined) return ++queue.lastTurn;
  if (membersOf(queue, messageGroup).length === 0) queue.turns.set(messageGroup, ++queue.lastTurn);
  return 0;
}

/** Called when a message is handed out: other groups have their turns before its group. */
export function noteTurn(queue: ModelQueue, { messageGroup }: ModelMessage): void {
  if (messageGroup !== undefined) queue.turns.set(messageGroup, ++queue.lastTurn);
}

/** Called when the turns or the concurrency have changed: all groups wait equally long from now on. */
export function restartTurns(queue: ModelQueue): void {
  queue.lastTurn = 0;
  for (const messageGroup of queue.turns.keys()) queue.turns.set(messageGroup, 0);
  const { ready, delayed, suspects, consumers } = queue;
  for (const message of [...ready, ...delayed, ...suspects, ...consumers.flatMap(({ held }) => [...held.values()])])
    message.turn = 0;
}

/** Only what consumers have is left. */
export function beginTurns(queue: ModelQueue): void {
  const held = queue.consumers.flatMap(consumer => [...consumer.held.values()]).sort((a, b) => a.place - b.place);
  queue.turns.clear();
  for (const { messageGroup } of held) {
    if (messageGroup !== undefined && !queue.turns.has(messageGroup)) queue.turns.set(messageGroup, ++queue.lastTurn);
  }
}

/** The queue goes by its settings, or by what an operator has set. */
export function useRate(queue: ModelQueue): void {
  const { ownRate, perSecondSet } = queue;
  const rate =
    perSecondSet === 0
      ? ownRate
      : { perSecond: Math.min(perSecondSet, queue.config.rateMax ?? perSecondSet), burst: ownRate?.burst ?? 1 };
  queue.config = { ...queue.config, rate };
  if (rate === undefined && queue.config.groupRate === undefined) queue.nextMs = 0;
}

/** Whether the next message would not come too early. */
export const isInTime = ({ nextMs }: ModelQueue, { perSecond, burst }: DeliveryRate, timeMs: number): boolean =>
  nextMs - (burst - 1) * (1_000 / perSecond) - RATE_TOLERANCE_MS <= timeMs;

/** Messages of the queue left late. */
export function postpone(queue: ModelQueue, { byMs, sentMs, groups }: CommandOf<'delivered-late'>): void {
  const { rate, groupRate } = queue.config;
  if (rate !== undefined) queue.nextMs += byMs;
  if (groupRate === undefined) return;
  for (const messageGroup of groups)
    queue.pauses.set(messageGroup, Math.max(queue.pauses.get(messageGroup) ?? 0, sentMs + 1_000 / groupRate));
}

/** The queue hands the message out. */
export function noteRates(queue: ModelQueue, { messageGroup }: ModelMessage, timeMs: number): void {
  const { rate, groupRate } = queue.config;
  if (rate !== undefined) queue.nextMs = Math.max(queue.nextMs, timeMs) + 1_000 / rate.perSecond;
  if (groupRate !== undefined && messageGroup !== undefined) queue.pauses.set(messageGroup, timeMs + 1_000 / groupRate);
}
