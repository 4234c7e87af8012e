import { argumentSettings } from '../../broker/arguments/asked-settings.ts';
import { lengthOfPartition } from '../../broker/gateway/queue-settings.ts';
import type { QueueStatistics } from '../../broker/operators/queue-statistics.ts';
import { DEFAULT_EXCHANGE } from '../../broker/port/names.ts';
import { isSame } from '../../lib/same.ts';
import type { FieldTable } from '../../message/field-table.ts';

type Settings = ReturnType<typeof argumentSettings>;
type LengthLimit = NonNullable<Settings['length']>;
type IdWindow = NonNullable<Settings['track']>;
type Retention = NonNullable<Settings['history']>;

/** How a queue loses messages after a change of its settings, the worst first. */
export const LOSSES = [
  /** The queue is deleted after `ms` without use. */
  'deleted',
  /** The queue is in use. It is deleted `ms` after its last use. */
  'deleted-after-use',
  /** Messages beyond the new limit are dropped at once. */
  'dropped',
  /** Waiting dead letters are dropped at once, unless they can be sent. */
  'waiting-letters',
  /** Messages beyond the new limit are dead-lettered at once. */
  'dead-lettered',
  /** Messages of the stream that are older than the new limit are deleted at once. */
  'too-old',
  /** The history of the queue is shortened or deleted. */
  'history',
  /** The queue forgets the states of its jobs, or of the older ones. */
  'job-states',
  /** The queue forgets the ids by which it detects duplicates, or the older ones. */
  'ids',
  /** Later dead letters of the queue have no target. */
  'no-dead-letters',
  /** Later messages expire after `ms`. */
  'message-ttl',
  /** Messages that have reached the new delivery limit are removed after their next failure. */
  'delivery-limit',
  /** The queue is full, and refuses new messages. */
  'refuses',
] as const;

export interface Loss {
  readonly kind: (typeof LOSSES)[number];
  /** The number of current messages that are affected. For limits in bytes, it is estimated from their mean size. */
  readonly messages: number;
  readonly ms?: number;
  /** The target of the dead letters. */
  readonly to?: string;
  /** Set if all of the history, the job states or the ids are deleted. */
  readonly isWhole?: true;
}

type Counts = QueueStatistics | undefined;

/** Returns the messages that a queue loses when its settings change. `partitions` has the counts of each partition. */
export function lossesBy(
  before: FieldTable,
  after: FieldTable,
  counts: Counts,
  partitions: readonly Counts[] = [counts],
): Loss[] {
  const [old, next] = [argumentSettings(before), argumentSettings(after)];
  const { ready = 0, unacked = 0, resting = 0, consumers = 0 } = counts ?? {};
  const messages = ready + unacked + resting;
  const losses: Loss[] = [];
  if (isLess(next.expiresMs, old.expiresMs)) {
    losses.push({ kind: consumers > 0 ? 'deleted-after-use' : 'deleted', messages, ms: next.expiresMs! });
  }
  losses.push(...surplus(next, partitions));
  if (next.deadLetter?.atMostOnce && !old.deadLetter?.atMostOnce && counts?.deadLetters !== 0) {
    losses.push({ kind: 'waiting-letters', messages: counts?.deadLetters ?? 0 });
  }
  if (isLess(next.stream?.maxAgeMs, old.stream?.maxAgeMs)) {
    losses.push({ kind: 'too-old', messages: 0, ms: next.stream!.maxAgeMs! });
  }
  losses.push(
    ...forgotten('history', old.history, next.history, isLessKept),
    ...forgotten('job-states', old.track, next.track, isShorter),
    ...forgottenIds(old.deduplication, next.deduplication),
  );
  if (old.deadLetter !== undefined && next.deadLetter === undefined) losses.push({ kind: 'no-dead-letters', messages });
  if (isLess(next.messageTtlMs, old.messageTtlMs)) {
    losses.push({ kind: 'message-ttl', messages: 0, ms: next.messageTtlMs! });
  }
  if (isLess(next.deliveryLimit, old.deliveryLimit)) losses.push({ kind: 'delivery-limit', messages });
  if (isRefusing(next.length, counts) && !isRefusing(old.length, counts)) losses.push({ kind: 'refuses', messages: 0 });
  return losses;
}

const isLess = (next: number | undefined, old: number | undefined): boolean =>
  next !== undefined && next < (old ?? Number.POSITIVE_INFINITY);

/** Whether the losses depend on the length of the queue. */
export function isLimitLowered(before: FieldTable, after: FieldTable): boolean {
  const [old, next] = [argumentSettings(before), argumentSettings(after)];
  const [was, is] = [old.stream ?? old.length, next.stream ?? next.length];
  const isOtherOverflow = next.length !== undefined && next.length.overflow !== old.length?.overflow;
  return isLess(is?.maxMessages, was?.maxMessages) || isLess(is?.maxBytes, was?.maxBytes) || isOtherOverflow;
}

/** Whether the queue deletes messages if it is long enough. */
export function mayDrop(before: FieldTable, after: FieldTable): boolean {
  const { stream, length, deadLetter } = argumentSettings(after);
  return (
    isLimitLowered(before, after) &&
    (stream !== undefined || (length?.overflow === 'drop-head' && deadLetter === undefined))
  );
}

/** The losses that settings can cause if they last only a moment, however many messages the queue has. */
export function risksOf(before: FieldTable, after: FieldTable): Loss['kind'][] {
  const { stream, length, deadLetter, messageTtlMs } = argumentSettings(after);
  const kinds = lossesBy(before, after, undefined).map(({ kind }) => kind);
  const isRedirected = !isSame(argumentSettings(before).deadLetter, deadLetter);
  const removesHeads = stream !== undefined || length?.overflow === 'drop-head';
  if (removesHeads && (isRedirected || isLimitLowered(before, after))) {
    kinds.push(deadLetter === undefined ? 'dropped' : 'dead-lettered');
  }
  if (isRedirected && messageTtlMs !== undefined) kinds.push('message-ttl');
  return kinds;
}

/** The loss of something that the queue keeps besides its messages. */
function forgotten<Kept>(
  kind: Loss['kind'],
  old: Kept | undefined,
  next: Kept | undefined,
  isLower: (next: Kept, old: Kept) => boolean,
): Loss[] {
  if (old === undefined) return [];
  if (next === undefined) return [{ kind, messages: 0, isWhole: true }];
  return isLower(next, old) ? [{ kind, messages: 0 }] : [];
}

function forgottenIds(old: Settings['deduplication'], next: Settings['deduplication']): Loss[] {
  const areKept = old?.header === next?.header && (old?.window === undefined) === (next?.window === undefined);
  return forgotten(
    'ids',
    old,
    areKept ? next : undefined,
    (is, was) => is.window !== undefined && isShorter(is.window, was.window!),
  );
}

const isShorter = (next: IdWindow, old: IdWindow): boolean => next.ms < old.ms || next.idsMax < old.idsMax;

const isLessKept = (next: Retention, old: Retention): boolean =>
  isLess(next.maxAgeMs, old.maxAgeMs) ||
  isLess(next.maxBytes, old.maxBytes) ||
  isLess(next.maxMessages, old.maxMessages);

/** Returns the messages beyond the limits of the queue, if it removes them. */
function surplus({ length, stream, deadLetter }: Settings, partitions: readonly Counts[]): Loss[] {
  if (stream !== undefined) return found('dropped', excess(stream, partitions[0]));
  if (length?.overflow !== 'drop-head') return [];
  const share = lengthOfPartition(length, { partCount: partitions.length });
  const messages = partitions.reduce((sum, counts) => sum + excess(share, counts), 0);
  if (deadLetter === undefined) return found('dropped', messages);
  const { exchange, routingKey } = deadLetter;
  const to = exchange === DEFAULT_EXCHANGE ? (routingKey ?? '') : exchange;
  return found('dead-lettered', messages).map(loss => ({ ...loss, to }));
}

const found = (kind: Loss['kind'], messages: number): Loss[] => (messages === 0 ? [] : [{ kind, messages }]);

const isRefusing = (length: LengthLimit | undefined, counts: QueueStatistics | undefined): boolean =>
  length !== undefined && length.overflow !== 'drop-head' && excess(length, counts) > 0;

function excess(limits: Pick<LengthLimit, 'maxMessages' | 'maxBytes'>, counts: QueueStatistics | undefined): number {
  if (counts === undefined) return 0;
  const { maxMessages = Number.POSITIVE_INFINITY, maxBytes = Number.POSITIVE_INFINITY } = limits;
  const messages = counts.ready + counts.resting;
  const bytes = counts.bytes - counts.unackedBytes;
  const byBytes = bytes > maxBytes ? Math.ceil(((bytes - maxBytes) / bytes) * messages) : 0;
  return Math.max(0, messages - maxMessages, byBytes);
}
