import { VERSIONS } from '../../../../src/lib/versions.ts';
import type { PublishId, StoredAgain } from '../../../../src/message/message-block.ts';
import type { KnownId } from '../../../../src/queue/commands/command-table.ts';
import { hasJobIds, keepsLast } from '../../../../src/queue/commands/queue-config.ts';
import type { ModelMessage, ModelQueue } from './model-state.ts';

/** An id that a queue with a window has had. */
export interface ModelId {
  readonly text: string;
  readonly cameMs: number;
  /** A purge has taken its job. */
  isFree?: true;
}

/** The id that the queue would know the message by. */
export function idFor({ config }: ModelQueue, ids: readonly PublishId[]): string | undefined {
  return ids.find(({ header }) => header === config.deduplication?.header)?.digest.join('-');
}

export function hasHad(queue: ModelQueue, ids: readonly PublishId[], timeMs: number): boolean {
  const id = idFor(queue, ids);
  if (id === undefined) return false;
  const { window } = queue.config.deduplication!;
  if (window === undefined) return messagesOf(queue).some(message => message.id === id);
  const last = queue.ids.slice(-window.idsMax).findLast(({ text }) => text === id);
  return last !== undefined && !last.isFree && last.cameMs + window.ms > timeMs;
}

const holdsIds = ({ config }: ModelQueue, version: number): boolean => version >= VERSIONS.v2_0_0 && hasJobIds(config);

const holderOf = (queue: ModelQueue, id: string): ModelMessage | undefined =>
  messagesOf(queue).find(({ heldId }) => heldId === id);

/** In a job queue, the last job with an id holds it. */
export function holdId(queue: ModelQueue, message: ModelMessage, ids: readonly PublishId[], version: number): void {
  const id = holdsIds(queue, version) ? idFor(queue, ids) : undefined;
  if (id === undefined) return;
  const earlier = holderOf(queue, id);
  if (earlier !== undefined) earlier.heldId = undefined;
  message.heldId = id;
}

/** The past of an arriving message. */
export interface ArrivingPast {
  readonly isMoved: boolean;
  readonly again: StoredAgain | undefined;
  readonly publishedMs: number;
}

/** Whether the queue does not take the message because of its id. One that keeps the last of each takes all but outdated ones. */
export function isDuplicate(
  queue: ModelQueue,
  ids: readonly PublishId[],
  { isMoved, again, publishedMs }: ArrivingPast,
  { timeMs, version }: { readonly timeMs: number; readonly version: number },
): boolean {
  const own = holdsIds(queue, version) && !isMoved ? idFor(queue, ids) : undefined;
  if (own !== undefined && holderOf(queue, own)?.isCancelled === false) return true;
  if (isMoved !== keepsLast(queue.config) || !hasHad(queue, ids, timeMs)) return false;
  if (!isMoved || version < VERSIONS.storedAgain) return true;
  const id = idFor(queue, ids);
  const last = [...waitingOf(queue), ...heldOf(queue)].find(one => one.id === id)!;
  const origin = again?.replaces;
  const isOrigin = origin?.queue === queue.id && last.pieces[0]!.entry <= origin.entry;
  return last.hasComeBack ? publishedMs > 0 && last.publishedMs > publishedMs : !isOrigin;
}

/** Returns the waiting message whose place a new one takes. */
export function findReplaced(queue: ModelQueue, ids: readonly PublishId[]): ModelMessage | undefined {
  const id = idFor(queue, ids);
  return keepsLast(queue.config) && id !== undefined ? waitingOf(queue).find(one => one.id === id) : undefined;
}

/** Whether a consumer has an earlier message with the id of this one. */
export const isFollower = ({ consumers, config }: ModelQueue, { id }: ModelMessage): boolean =>
  id !== undefined &&
  config.deduplication?.window === undefined &&
  consumers.some(({ held }) => [...held.values()].some(other => other.id === id));

/** Whether a later message with the id of this one waits. */
export const isOutdated = (queue: ModelQueue, { id }: ModelMessage): boolean =>
  id !== undefined &&
  queue.config.deduplication?.window === undefined &&
  waitingOf(queue).some(other => other.id === id);

/** Restores the known ids of a queue with a window from a backup. */
export function remember(queue: ModelQueue, known: readonly KnownId[], timeMs: number): void {
  const { header, window } = queue.config.deduplication ?? {};
  for (const { digest, cameMs } of window === undefined ? [] : known) {
    if (cameMs + window!.ms <= timeMs || hasHad(queue, [{ header: header!, digest }], timeMs)) continue;
    const last = queue.ids.at(-1)?.cameMs ?? 0;
    queue.ids.push({ text: digest.join('-'), cameMs: Math.min(timeMs, Math.max(last, cameMs)) });
  }
}

export function forgetIds(queue: ModelQueue): void {
  queue.ids.length = 0;
  for (const message of messagesOf(queue)) message.id = message.heldId = undefined;
}

/** A queue that keeps the last of each goes on without the others that consumers have. A job queue frees only the ids of its jobs. */
export function forgetPurgedIds(queue: ModelQueue, version: number): void {
  if (!holdsIds(queue, version)) {
    if (!keepsLast(queue.config)) forgetIds(queue);
    return;
  }
  const waiting = waitingOf(queue);
  for (const known of queue.ids) {
    const holder = holderOf(queue, known.text) ?? queue.tracking?.living.get(known.text);
    if (holder !== undefined && waiting.includes(holder)) known.isFree = true;
  }
}

const waitingOf = ({ ready, delayed, suspects }: ModelQueue): ModelMessage[] => [...ready, ...delayed, ...suspects];

const heldOf = ({ consumers }: ModelQueue): ModelMessage[] => consumers.flatMap(({ held }) => [...held.values()]);

const messagesOf = (queue: ModelQueue): ModelMessage[] => [...waitingOf(queue), ...heldOf(queue)];
