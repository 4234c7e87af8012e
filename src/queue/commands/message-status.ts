import { assert } from '../../lib/assert.ts';
import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import {
  checked,
  digest,
  type Layout,
  list,
  number,
  oneOf,
  optional,
  record,
  text,
  type ValueOf,
} from '../../lib/layout.ts';
import { reportsRetry } from '../../message/job-id.ts';
import { END_TEXT_CHARS_MAX, REMEMBERED_MAX } from './limits.ts';

/**
 * The states of a message in one queue. `unknown`: the queue does not know the id. `delayed`: it waits for a certain time. `running`: a
 * consumer has it. `on_hold`: it has failed for good, and keeps its position.
 * The others are ends: `done`: acknowledged. `delivered`: sent to a consumer that does not acknowledge. `moved`, `purged`:
 * moved or deleted by an operator. `replaced`: a newer message has its id. The rest: reasons of dead letters. The order is on disk.
 */
export const MESSAGE_STATES = [
  'unknown',
  'waiting',
  'delayed',
  'running',
  'done',
  'delivered',
  'moved',
  'purged',
  'cancelled',
  'rejected',
  'delivery_limit',
  'expired',
  'maxlen',
  'replaced',
  'on_hold',
] as const;
export type MessageState = (typeof MESSAGE_STATES)[number];
/** How a message left its queue. */
export type MessageEnd = Exclude<MessageState, 'unknown' | 'waiting' | 'delayed' | 'running' | 'on_hold'>;

/** The details of a state or an end. A field is undefined if it does not apply, or is not known. */
export interface StatusDetails {
  /** The consumer that has the message, or had it last. */
  readonly worker?: string | undefined;
  /** The reason of the last failure. In the state `done`: why the result is missing. */
  readonly reason?: string | undefined;
  /** The exchange and the routing key of the dead letter. Without a routing key, it keeps its own. */
  readonly exchange?: string | undefined;
  readonly routingKey?: string | undefined;
}
export const DETAILS = ['worker', 'reason', 'exchange', 'routingKey'] as const satisfies (keyof StatusDetails)[];

/** Whether a message has ended because its worker has published a retry, which continues the job. Rules use `EndPage.isRetriedAt`. */
export const isRetried = ({ state, reason, exchange }: StatusDetails & { readonly state: MessageState }): boolean =>
  state === 'rejected' && exchange === undefined && reportsRetry(reason);

const detail = optional(text(END_TEXT_CHARS_MAX));
const isEnd = (state: MessageState): boolean =>
  state !== 'on_hold' && MESSAGE_STATES.indexOf(state) >= MESSAGE_STATES.indexOf('done');

const knownEnd = record({
  digest,
  /** Shard time. */
  atMs: checked(number('f64', 0), Number.isFinite),
  how: checked(oneOf(MESSAGE_STATES), isEnd) as Layout<MessageEnd>,
  attempts: number('u16'),
  tookMs: optional(number('u32')),
  worker: detail,
  reason: detail,
  exchange: detail,
  routingKey: detail,
});
/** The end of a message, or a failed attempt, with the id of the message. */
export type KnownEnd = ValueOf<typeof knownEnd>;

/** The length of the texts of an end. */
export const textLengthOf = (end: KnownEnd): number => DETAILS.reduce((sum, name) => sum + (end[name]?.length ?? 0), 0);

/** A page of ends. It is closed after the end with which its texts reach `END_TEXT_CHARS_MAX`. */
export const storedEnds = checked(
  list('u16', knownEnd, REMEMBERED_MAX),
  ends => ends.slice(0, -1).reduce((sum, end) => sum + textLengthOf(end), 0) < END_TEXT_CHARS_MAX,
);

/**
 * `freed`: cancelled, and the next submission is no duplicate. `revoked` also stops submissions. `lifted`: the job was submitted or replayed
 * again. `spared`: revoked, and the job is still dead-lettered if its running attempt fails. The order is on disk.
 */
export const CANCELLATION_KINDS = ['cancelled', 'revoked', 'lifted', 'freed', 'spared'] as const;

const knownCancellation = record({
  digest,
  /** Shard time. */
  atMs: checked(number('f64', 0), Number.isFinite),
  how: oneOf(CANCELLATION_KINDS),
  /** Tells the cancellations of one job apart. All queues have the same one. */
  number: number('u32'),
});
/** The record of a cancelled job, with its id. */
export type KnownCancellation = ValueOf<typeof knownCancellation>;
export type Cancellation = Pick<KnownCancellation, 'how' | 'number'>;
export const storedCancellations = list('u16', knownCancellation, REMEMBERED_MAX);

/** A failed attempt after which the job went on. */
export interface FailedAttemptView {
  /** Undefined: the queue that has the job now. */
  readonly queue?: string | undefined;
  /** Shard time of its end. */
  readonly atMs: number;
  readonly tookMs: number | undefined;
  readonly worker: string | undefined;
  readonly reason: string | undefined;
}

/** The last progress that a consumer has saved. */
export interface SavedProgress {
  /** Shard time. */
  readonly timeMs: number;
  /** From 0 to 100. Undefined: the consumer has not told it. */
  readonly percent: number | undefined;
}

/** The state of a message in one queue. Outside the shard, its times are times of day: see `DayTimes`. */
export interface MessageStatus extends StatusDetails {
  readonly state: MessageState;
  /** Shard time: when the message ended, since when a consumer has it, or until when it is delayed. 0: none of these. */
  readonly atMs: number;
  /** The number of attempts, including the present one. Returns without a failure are not counted. */
  readonly attempts: number;
  /** The message is not delivered again when its consumer returns it. */
  readonly isCancelled: boolean;
  /** The deliveries of earlier messages with the id that were cancelled, and that consumers still have (`message/delivery-name.ts`). */
  readonly cancelledDeliveries?: readonly string[] | undefined;
  /** The id of the last job whose key is the id that was asked for, if that job is the later one (`rules/remembering/job-keys.ts`). */
  readonly keyedJobId?: string | undefined;
  /** The position of its result: see `resultsId`. Undefined: it has none. */
  readonly resultAt?: number | undefined;
  /** How long the last attempt took, in milliseconds from its delivery. Undefined: the message has not ended, or the time is not known. */
  readonly tookMs?: number | undefined;
  /** Includes the position of the message. Undefined once it has ended. */
  readonly progress?: (SavedProgress & { readonly position: number }) | undefined;
  /** Shard time since which the queue remembers all messages with an id. For one that is done without a result: also all results. */
  readonly knownSinceMs: number;
}

/** The state of a job that is done, and whose result was deleted. Clients recognise it by its times. */
export const withDeletedResult = <Status extends MessageStatus>(status: Status): Status => ({
  ...status,
  reason: 'the result was deleted',
  knownSinceMs: Math.max(status.knownSinceMs, status.atMs + 1),
});

/** The records of a queue about an id, apart from the present state and its failed attempts. The oldest are first. */
export interface EarlierRecords {
  readonly attempts: readonly FailedAttemptView[];
  /** How earlier messages with the id have ended. */
  readonly ends: readonly (StatusDetails & Pick<MessageStatus, 'state' | 'atMs' | 'attempts' | 'tookMs'>)[];
}

/** A text that differs after each change of a state. Empty: the queue does not know the id. */
export function fingerprintOf(status: MessageStatus | undefined): string {
  if (status === undefined || status.state === 'unknown') return status?.keyedJobId ?? '';
  const { state, atMs, attempts, isCancelled, resultAt, progress, cancelledDeliveries = [] } = status;
  return [
    state,
    atMs,
    attempts,
    isCancelled,
    resultAt,
    progress?.timeMs,
    progress?.percent,
    ...cancelledDeliveries,
    ...(status.keyedJobId === undefined ? [] : [status.keyedJobId]),
  ].join();
}

const CANCELLED = 0x80;
const IS_TIMED = 0x40;
const HAS_DELIVERIES = 0x20;
const HAS_KEYED_JOB = 0x10;

/** A state names the latest of its cancelled deliveries. */
export const CANCELLED_DELIVERIES_MAX = 100;
const deliveryNames = list('u8', text(64), CANCELLED_DELIVERIES_MAX);

export function writeMessageStatus(out: ByteWriter, status: MessageStatus): void {
  const isTimed = status.tookMs !== undefined;
  const { cancelledDeliveries, keyedJobId } = status;
  const flags =
    (status.isCancelled ? CANCELLED : 0) |
    (isTimed ? IS_TIMED : 0) |
    (cancelledDeliveries ? HAS_DELIVERIES : 0) |
    (keyedJobId ? HAS_KEYED_JOB : 0);
  out.u8(MESSAGE_STATES.indexOf(status.state) | flags);
  if (cancelledDeliveries) deliveryNames.write(out, cancelledDeliveries);
  if (keyedJobId) out.string(keyedJobId);
  if (isTimed) out.u32(status.tookMs);
  out.f64(status.atMs);
  out.u16(Math.min(status.attempts, 0xffff));
  out.f64(status.knownSinceMs);
  const { resultAt, progress } = status;
  for (const place of [resultAt, progress?.position]) out.u48(place === undefined ? 0 : place + 1);
  if (progress !== undefined) {
    out.f64(progress.timeMs);
    out.u8(progress.percent === undefined ? 0 : progress.percent + 1);
  }
  for (const name of DETAILS) {
    const text = status[name];
    out.u8(text === undefined ? 0 : 1);
    if (text !== undefined) out.string(text);
  }
}

function readPercent(from: ByteReader): number | undefined {
  const percent = from.u8();
  return percent === 0 ? undefined : percent - 1;
}

export function readMessageStatus(from: ByteReader): MessageStatus {
  const flagged = from.u8();
  const state = MESSAGE_STATES[flagged & ~(CANCELLED | IS_TIMED | HAS_DELIVERIES | HAS_KEYED_JOB)];
  assert(state !== undefined, () => `message state ${flagged} is unknown`);
  const cancelledDeliveries = (flagged & HAS_DELIVERIES) === 0 ? undefined : deliveryNames.read(from);
  const keyedJobId = (flagged & HAS_KEYED_JOB) === 0 ? undefined : from.string();
  const tookMs = (flagged & IS_TIMED) === 0 ? undefined : from.u32();
  const [atMs, attempts, knownSinceMs] = [from.f64(), from.u16(), from.f64()];
  const [resultAt, position] = [from.u48(), from.u48()].map(place => (place === 0 ? undefined : place - 1));
  const progress = position === undefined ? undefined : { position, timeMs: from.f64(), percent: readPercent(from) };
  const [worker, reason, exchange, routingKey] = DETAILS.map(() => (from.u8() === 0 ? undefined : from.string()));
  const isCancelled = (flagged & CANCELLED) !== 0;
  return {
    state,
    atMs,
    attempts,
    isCancelled,
    cancelledDeliveries,
    keyedJobId,
    knownSinceMs,
    resultAt,
    tookMs,
    progress,
    worker,
    reason,
    exchange,
    routingKey,
  };
}
