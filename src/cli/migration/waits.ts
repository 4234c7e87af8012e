import { durationText, messagesText, timeText } from '../../broker/operators/problem.ts';
import { isCeleryDelayQueue } from '../../broker/topology/celery.ts';
import { queueText, type SideQueue } from './side.ts';

/**
 * Messages that wait for a time on the old broker. A bridge publishes each message as a new one, so its TTL starts again, and it cannot take a
 * delayed message before its time.
 *
 * - `delay`: Warren holds the messages back. They block `finish`.
 * - `timer`: a queue without consumers dead-letters them after its TTL. `finish` makes them late.
 * - `own-timer`: the same by the `expiration` of each message, which no broker reports. So it is only possible.
 * - `expiry`: any other queue with a TTL. Its messages live longer.
 */
export type WaitKind = 'delay' | 'timer' | 'own-timer' | 'expiry';

/** A queue on the old broker, and on the new one if it exists there. */
export interface QueuePair {
  readonly old: SideQueue | undefined;
  readonly young?: SideQueue | undefined;
}

export interface Wait {
  readonly kind: WaitKind;
  readonly item: string;
  /** The effect on the messages, and when it is safe to finish. */
  readonly why: string;
}

/** Later times are not shown: a TTL can be longer than a date can be. */
const SHOWN_MS_MAX = 100 * 365 * 24 * 60 * 60_000;
/** Far more than the minute for which `finish` waits, because the clock of the broker may be ahead. */
const MUCH_LATER_MS = 10 * 60_000;

const DELAY =
  'delayed messages move only when they are due, and block finish until then: finish when the last one is due, or delete them';
const TIMER =
  'messages wait for a TTL, which starts again if finish moves them, so they would be late by up to that TTL: it is safe to finish when these queues are empty on the old broker';
const OWN_TIMER =
  'these queues have a dead-letter exchange and no consumers; if their messages wait for a TTL of their own (expiration), it starts again when finish moves them: then it is safe to finish when these queues are empty on the old broker';
const EXPIRY =
  'the TTL of a message starts again when it moves, so it expires later: if that matters, let consumers empty these queues on the old broker first';

/** Returns the effect of a TTL on messages in this queue. */
export function ttlKindOf({ old, young }: QueuePair): Exclude<WaitKind, 'delay'> | undefined {
  const isTimer = old?.times?.hasDeadLetterExchange === true && !old.consumers && !young?.consumers;
  if (old?.times?.ttlMs === undefined) return isTimer ? 'own-timer' : undefined;
  return isTimer ? 'timer' : 'expiry';
}

export const isOnlyDelayed = ({ old }: QueuePair): boolean =>
  old?.messages !== 0 && old?.messages === old?.times?.delayed;

/** Whether all messages of this queue are due long after `finish` would give up. */
export const isDueMuchLater = (pair: QueuePair, nowMs: number): boolean =>
  isOnlyDelayed(pair) && (pair.old?.times?.nextDueMs ?? 0) > nowMs + MUCH_LATER_MS;

export function waitKindsOf(pair: QueuePair): WaitKind[] {
  const delayed = pair.old?.times?.delayed ?? 0;
  const ttlKind = (pair.old?.messages ?? 0) > delayed ? ttlKindOf(pair) : undefined;
  return [...(delayed > 0 ? (['delay'] as const) : []), ...(ttlKind === undefined ? [] : [ttlKind])];
}

/** `exchanges`: those that hold delayed messages back. */
export function waitsAmong(pairs: readonly QueuePair[], exchanges: readonly string[], nowMs: number): Wait[] {
  const waits = pairs.flatMap(pair => waitKindsOf(pair).map(kind => ({ kind, queue: pair.old! })));
  const longestMs = waits.reduce((ms, { kind, queue }) => (kind === 'timer' ? Math.max(ms, emptyInMs(queue)) : ms), 0);
  const when = longestMs > SHOWN_MS_MAX ? '' : `, which is by ${timeText(nowMs + longestMs + 999)} if they get no more`;
  const whys = { delay: DELAY, timer: TIMER + when, 'own-timer': OWN_TIMER, expiry: EXPIRY };
  return [
    ...waits.map(({ kind, queue }) => ({ kind, item: itemOf(kind, queue), why: whys[kind] })),
    ...exchanges.map(name => ({ kind: 'delay', item: `exchange '${name}'`, why: DELAY }) as const),
  ];
}

/** A countdown of Celery goes on through the queues with half the TTL, a quarter, and so on. */
const emptyInMs = ({ name, times }: SideQueue): number => times!.ttlMs! * (isCeleryDelayQueue(name) ? 2 : 1);

function itemOf(kind: WaitKind, queue: SideQueue): string {
  const { ttlMs, delayed } = queue.times!;
  if (kind === 'delay') return `queue ${delayedText(queue)}`;
  const ttl = ttlMs === undefined ? '' : `, TTL ${durationText(ttlMs)}`;
  return `queue ${queueText(queue)} (${messagesText(queue.messages! - delayed)}${ttl})`;
}

export function delayedText(queue: SideQueue): string {
  const { delayed, nextDueMs } = queue.times!;
  return `${queueText(queue)} (${delayed} delayed${nextDueMs === undefined ? '' : `, the next until ${timeText(nextDueMs)}`})`;
}
