import type { Digest } from '../../../../src/lib/digest.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import type { FailedAttempt } from '../../../../src/message/failure-reason.ts';
import { type PublishId, TRACKED_ID } from '../../../../src/message/message-block.ts';
import type { MessageEnd, MessageStatus } from '../../../../src/queue/commands/message-status.ts';
import type { ShardMachine } from '../../../../src/queue/shard-machine.ts';
import { statusOfId } from '../../../harness/queue/shard-views.ts';
import type { ModelConsumer, ModelMessage, ModelQueue } from './model-state.ts';

type Status = Omit<MessageStatus, 'knownSinceMs'>;

/** The answers of a queue that tracks its messages, by id. */
export interface ModelTracking {
  readonly sinceMs: number;
  /** The last message with each id, while it is in the queue. */
  readonly living: Map<string, ModelMessage>;
  /** Earlier messages with their ids, while they are in the queue. */
  readonly earlier: Map<ModelMessage, string>;
  readonly ends: Map<string, Status & { readonly hadResult: boolean }>;
}

/** The queue has new settings. */
export function changeTracking(queue: ModelQueue, timeMs: number): void {
  if (queue.config.track === undefined) queue.tracking = undefined;
  else queue.tracking ??= { sinceMs: timeMs, living: new Map(), earlier: new Map(), ends: new Map() };
}

/** The queue may have deleted records of earlier times. */
export function knowSince(queue: ModelQueue, timeMs: number): void {
  queue.tracking &&= { ...queue.tracking, sinceMs: Math.max(queue.tracking.sinceMs, timeMs) };
}

export function trackMessage(
  { tracking }: ModelQueue,
  message: ModelMessage,
  ids: readonly PublishId[],
  version: number,
): void {
  const id = ids.find(({ header }) => header === TRACKED_ID)?.digest.join('-');
  if (id === undefined || tracking === undefined) return;
  const earlier = tracking.living.get(id);
  if (earlier !== undefined && version >= VERSIONS.finalResults) tracking.earlier.set(earlier, id);
  tracking.living.set(id, message);
}

/** All messages with an id, in the order of their places. */
export function withId({ tracking }: ModelQueue, id: string): ModelMessage[] {
  const earlier = [...(tracking?.earlier ?? [])].flatMap(([message, other]) => (other === id ? [message] : []));
  return [...earlier, tracking?.living.get(id) ?? []].flat().sort((a, b) => a.place - b.place);
}

/** Called when a message has left the queue. */
export function endTracked(
  { tracking, totals, results, config: { deadLetter } }: ModelQueue,
  message: ModelMessage,
  how: MessageEnd,
  atMs: number,
  last: {
    /** Needed with a consumer. */
    readonly version?: number;
    readonly consumer?: ModelConsumer | undefined;
    readonly attempt?: FailedAttempt | undefined;
    isDead?: boolean;
  },
): void {
  tracking?.earlier.delete(message);
  const id = [...(tracking?.living ?? [])].find(([, living]) => living === message)?.[0];
  if (id === undefined) return;
  tracking!.living.delete(id);
  const { consumer, attempt, isDead, version = 0 } = last;
  const isAttempt =
    consumer !== undefined && how !== 'delivered' && how !== 'moved' && message.delayedAgainUntilMs === 0;
  const isTimed = isAttempt && version >= VERSIONS.runtimes && message.handedOutMs > 0;
  const tookMs = isTimed ? Math.round(atMs - message.handedOutMs) : undefined;
  if (tookMs !== undefined) totals.timed++;
  totals.workedMs += tookMs ?? 0;
  const isDone =
    how === 'done' || how === 'delivered' || ((how === 'cancelled' || how === 'replaced') && consumer !== undefined);
  tracking!.ends.set(id, {
    hadResult: how === 'done' && version >= VERSIONS.v75 && results?.ready.some(result => result.id === id) === true,
    state: how,
    atMs,
    attempts: message.attempts - message.pardons + (consumer === undefined ? 0 : 1),
    isCancelled: false,
    tookMs,
    worker: (isDone ? nameOf(consumer!) : (attempt ?? message.failure)?.worker) || undefined,
    reason: how === 'done' || how === 'delivered' ? undefined : attempt?.reason || message.failure?.reason || undefined,
    exchange: isDead ? deadLetter?.exchange : undefined,
    routingKey: isDead ? deadLetter?.routingKey : undefined,
  });
}

const nameOf = ({ worker, tag }: ModelConsumer): string => worker || tag;

export function statusIn(queue: ModelQueue, digest: Digest, timeMs: number): MessageStatus {
  const unknown = { atMs: 0, attempts: 0, isCancelled: false, state: 'unknown' } as const;
  const { tracking } = queue;
  if (tracking === undefined) return { ...unknown, knownSinceMs: Number.POSITIVE_INFINITY };
  const { ms } = queue.config.track!;
  const knownSinceMs = Math.max(tracking.sinceMs, timeMs - ms);
  const id = digest.join('-');
  const message = tracking.living.get(id);
  const resultAt = queue.results?.ready.find(result => result.id === id)?.place;
  if (message !== undefined) return { ...livingStatus(queue, message), resultAt, knownSinceMs };
  const cancelled = withId(queue, id).find(({ isCancelled }) => isCancelled);
  if (cancelled !== undefined) return { ...livingStatus(queue, cancelled), knownSinceMs };
  const end = tracking.ends.get(id);
  const cutMs = end?.state === 'done' && resultAt === undefined && queue.results?.totals.cutMs;
  if (end === undefined || end.atMs + ms <= timeMs) return { ...unknown, knownSinceMs };
  const { hadResult, ...shown } = end;
  const sinceMs = cutMs ? Math.max(knownSinceMs, cutMs + 1_000) : knownSinceMs;
  return hadResult && resultAt === undefined
    ? { ...shown, resultAt, reason: 'the result was deleted', knownSinceMs: Math.max(sinceMs, end.atMs + 1) }
    : { ...shown, resultAt, knownSinceMs: sinceMs };
}

function livingStatus(queue: ModelQueue, message: ModelMessage): Status {
  const { reason, worker } = message.failure ?? {};
  const attempts = message.attempts - message.pardons;
  const saved = message.notes.progress;
  const progress = saved && { position: message.place, timeMs: saved.timeMs, percent: saved.percent };
  const told = { reason: reason || undefined, isCancelled: false, progress };
  const consumer = queue.consumers.find(({ held }) => [...held.values()].includes(message));
  if (consumer !== undefined) {
    const { handedOutMs, delayedAgainUntilMs, isCancelled } = message;
    // The shard keeps one time for a message that was taken while it was delayed: the end of its delay.
    const atMs = delayedAgainUntilMs > 0 ? 0 : handedOutMs;
    const name = nameOf(consumer) || undefined;
    return { ...told, state: 'running', atMs, attempts: attempts + 1, worker: name, isCancelled };
  }
  const isDelayed = queue.delayed.includes(message);
  const atMs = isDelayed ? message.restsUntilMs : 0;
  return { ...told, state: isDelayed ? 'delayed' : 'waiting', atMs, attempts, worker: worker || undefined };
}

/** The ids that the tests use. */
const DIGESTS: readonly Digest[] = [1, 2, 3].flatMap(last => [0, 1].map((middle): Digest => [1, middle, last]));

/** The number of ids for which each entry is checked, apart from those above. */
const CHECKED_MAX = 20;

const digestIn = (key: string): Digest => key.split('-').map(Number) as unknown as Digest;

/** The answers of the machine, each beside the right one. */
export function answersOf(queue: ModelQueue, machine: ShardMachine, timeMs: number) {
  const { tracking } = queue;
  if (tracking === undefined) return [];
  const latest = [tracking.living, tracking.ends].flatMap(known => [...known.keys()].slice(-CHECKED_MAX).map(digestIn));
  return [...DIGESTS, ...latest].map(
    digest => [statusOfId(machine, queue.id, digest), statusIn(queue, digest, timeMs)] as const,
  );
}
