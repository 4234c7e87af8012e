import { assert } from '../lib/assert.ts';
import type { ByteReader, ByteWriter } from '../lib/bytes.ts';
import type { Digest } from '../lib/digest.ts';
import type { JobOrigin } from './job-origin.ts';
import type { JobStage } from './job-stage.ts';

/**
 * A message on its way to a queue. Its block in the log has exchange and routing key, each after a u8 length, the properties after a u32
 * length, and the body up to the block's end. The fields from `ttlMs` on are not part of the block.
 */
export interface MessageFields extends JobFields {
  /** UTF-8, at most 255 bytes. */
  readonly exchange: Uint8Array;
  /** UTF-8, at most 255 bytes. */
  readonly routingKey: Uint8Array;
  readonly properties: Uint8Array;
  /** The body in the pieces in which it arrived. */
  readonly body: readonly Uint8Array[];
  /** The time after which the message expires in a queue. */
  readonly ttlMs?: number | undefined;
  /** The priority, up to 255, as in the properties. Undefined: it has none, or none of its queues needs it. */
  readonly priority?: number | undefined;
  /** Set for a dead letter: the queue that sent it, and its number there. */
  readonly letter?: { readonly source: number; readonly number: number } | undefined;
  /** Set if the publisher may send the message again. */
  readonly producerSequence?: ProducerSequence | undefined;
  /** The earliest time for the delivery, in ms since 1970. */
  readonly notBeforeMs?: number | undefined;
  /** The same for each of its queues, if they read different headers. It replaces `notBeforeMs`. */
  readonly notBeforeEachMs?: readonly number[] | undefined;
  /** Set for a delayed message that counts as arriving only when its delay is over. */
  readonly isDeferred?: boolean | undefined;
  /** Set for a message that was in a queue before. Its new queues accept it even if they know its id, and remember the id. */
  readonly isMoved?: boolean | undefined;
  /** Set if the publisher keeps the message until all queues of a shard have stored it. A refusal then has no other effect. */
  readonly isWhole?: boolean | undefined;
  /** Set for a message that an operator, a task or a backup stores again. It implies `isWhole` and `isMoved`. */
  readonly again?: StoredAgain | undefined;
  /** When a message that was in a queue before, or a job with `keepsLast`, was published, in ms since 1970. A restored stream keeps it. */
  readonly publishedMs?: number | undefined;
  /** Set for a message from the history of its queue, so that the history does not store it again. */
  readonly isReplayed?: boolean | undefined;
  /** The message's groups, for queues with groups. */
  readonly messageGroups?: readonly MessageGroup[] | undefined;
  /** Set for a message that is delivered when all earlier messages of its group are done, and before all later ones. */
  readonly isBarrier?: boolean | undefined;
  /** Set for a message that only workers of a certain release, or of a later one, can process. */
  readonly needs?: NeededRelease | undefined;
  /** Set for a result or a note. The only target is the queue that knows its message. */
  readonly resultOf?: ResultOf | undefined;
  /** Whether a checksum precedes the block, so that the block can be read alone. */
  readonly isChecked?: boolean | undefined;
}

/** The ids of a message, and the facts by which queues compare it with earlier messages that have these ids. */
export interface JobFields {
  /** The ids by which queues track the message, and recognise it if it was published twice. */
  readonly ids?: readonly PublishId[] | undefined;
  /** Undefined: `PUBLISHED`. */
  readonly origin?: JobOrigin | undefined;
  /** Undefined: the message submits its job. */
  readonly stage?: JobStage | undefined;
  /** The key that the job holds while it is in the queue. Since version 78. */
  readonly key?: JobAlias | undefined;
  /** The id of the job in the queue's history that this one replays. Since version 78. */
  readonly replayOf?: JobAlias | undefined;
  /** Set if the message is a duplicate exactly while a job with its key is in the queue. The window of ids does not apply to it. */
  readonly isKeyed?: boolean | undefined;
  /** Set if the message replaces or follows the job with its key, and so is no duplicate. Since version 78. */
  readonly keepsLast?: boolean | undefined;
  /** Set for a retry that a worker has published with a delay, as opposed to a job that was published for later. */
  readonly isDelayedRetry?: boolean | undefined;
}

/** Another name by which a queue finds a job. */
export interface JobAlias {
  readonly digest: Digest;
  /** The job's own id, which is a UUID. Queues otherwise know only digests. */
  readonly jobId: string;
}

export interface NeededRelease {
  readonly release: string;
  /** The only queue in which the message needs it; 0: all of its queues. */
  readonly queue: number;
}

/** How a queue stores a message that was in a queue before. It never makes another message leave. */
export interface StoredAgain {
  /** The number of failed attempts so far, as in a delivery. */
  readonly deliveryCount: number;
  /** The message from which an operator has made this one. A queue that keeps the last message with each id replaces it. */
  readonly replaces?: MessageOrigin | undefined;
  /**
   * Set for a message of a backup. Neither the length limit nor the TTL of the queue applies, because the message may be older than they
   * are, or may have been with a consumer.
   */
  readonly isAboveLimit?: boolean | undefined;
  /** Set for a message that is replayed or edited, which lifts the cancellation of its job. The shard learns it from the stage. */
  readonly isRestart?: boolean | undefined;
}

/** Names a message that is or was in a queue by the entry of its log. */
export interface MessageOrigin {
  readonly queue: number;
  readonly entry: number;
}

/**
 * The `header` of the id by which clients ask for the state of a message: its message id or correlation id. No header for deduplication
 * has an empty name.
 */
export const TRACKED_ID = '';

/** The `header` of the id that all copies of a workflow's step share, and no step of another submission (`queue/rules/arriving/repeated-steps.ts`). */
export const STEP_ID = '\x05';

export const trackedDigestIn = (ids: readonly PublishId[] | undefined): Digest | undefined =>
  ids?.find(({ header }) => header === TRACKED_ID)?.digest;

/**
 * The kinds of notes that a consumer can attach to a message. The next consumer receives the progress and the annotations, but not the
 * stack trace. The indexes in this list are stored on disk, so the order must not change.
 */
export const NOTES = ['progress', 'annotations', 'stack-trace'] as const;
export type NoteKind = (typeof NOTES)[number];

/**
 * The modes in which a result is given by an id. `ofMessage`: it belongs to the present attempt at the message with this id. `kept`: it needs no
 * message, and stays until another one replaces it. `final`: it is kept, and no other one replaces it. `deleted`: the results of the id are
 * deleted. `restored`: it comes from a backup, and its id is the key under which it was stored, which tells its mode. The
 * numbers are on disk.
 */
export const ResultMode = { ofMessage: 0, kept: 1, final: 2, deleted: 3, restored: 4 } as const;
export type ResultMode = (typeof ResultMode)[keyof typeof ResultMode];

/** The message that has a result: a delivery that a consumer holds, or with consumer 0 the message with the id in `ids`. */
export interface ResultOf {
  readonly consumer: number;
  /** The number of the delivery, or with consumer 0 a `ResultMode`. */
  readonly number: number;
  /** Set for a note instead of a result. Only a delivery can have one. */
  readonly note?: NoteKind | undefined;
  /** The share of the job that is done, from 0 to 100, with a note about its progress. */
  readonly percent?: number | undefined;
}

/** The id of a message in one of its headers or properties. */
export interface PublishId {
  readonly header: string;
  readonly digest: Digest;
}

/** The group of a message, named by one of its headers. */
export interface MessageGroup {
  readonly header: string;
  /** A part of a digest, never 0: see `queue/commands/group-number.ts`. */
  readonly number: number;
}

/** Identifies a publish, so that shards recognise a repeated one. */
export interface ProducerSequence {
  /** Two random numbers of 48 bits. */
  readonly publisher: readonly [high: number, low: number];
  /** The publisher's number of the publish, from 1. */
  readonly number: number;
  /** The publisher knows the outcomes of all publishes up to this number, and does not repeat them. */
  readonly settledTo: number;
  /** One partition of a queue with `x-parts` has all publishes, because the publisher continues after the last one. Not stored. */
  readonly isTogether?: true;
  /** A later message of a group must not be stored before this one. Not stored. */
  readonly isInOrder?: true;
}

/**
 * The second number of publishers that last, such as the reader of a database outbox. All queues of a shard store their publish, or none does,
 * and a refused one may be sent again with its number. Shards remember them apart from the publishers of clients, which come and go. The
 * number is "outbox" in ASCII.
 */
export const LASTING = 0x6f_75_74_62_6f_78;

export const isLasting = ({ publisher }: ProducerSequence): boolean => publisher[1] === LASTING;

/** The parts of a block, as views. */
export interface MessageView {
  readonly exchange: Uint8Array;
  readonly routingKey: Uint8Array;
  readonly properties: Uint8Array;
  readonly body: Uint8Array;
}

const FIXED_BYTES = 6;

/** The length of the message's block. */
export function messageBlockBytes(message: MessageFields): number {
  let bytes = FIXED_BYTES + message.exchange.length + message.routingKey.length + message.properties.length;
  for (const piece of message.body) bytes += piece.length;
  return bytes;
}

export function writeMessageBlock(out: ByteWriter, message: MessageFields): void {
  const { exchange, routingKey, properties, body } = message;
  assert(exchange.length <= 255 && routingKey.length <= 255, 'exchange and routing key are short strings');
  out.u8(exchange.length);
  out.bytes(exchange);
  out.u8(routingKey.length);
  out.bytes(routingKey);
  out.u32(properties.length);
  out.bytes(properties);
  for (let i = 0; i < body.length; i++) out.bytes(body[i]!);
}

/** Whether `bytes[start, end)` is a message block. */
export function isMessageBlock(bytes: Uint8Array, start: number, end: number): boolean {
  let at = start;
  if (at + FIXED_BYTES > end) return false;
  at += 1 + bytes[at]!;
  if (at + 5 > end) return false;
  at += 1 + bytes[at]!;
  if (at + 4 > end) return false;
  return at + 4 + propertiesLength(bytes, at) <= end;
}

/** `block` must be a message block. */
export function decodeMessageBlock(block: Uint8Array): MessageView {
  assert(isMessageBlock(block, 0, block.length), () => `this data of ${block.length} bytes is not a message block`);
  const exchangeEnd = 1 + block[0]!;
  const routingKeyEnd = exchangeEnd + 1 + block[exchangeEnd]!;
  const propertiesStart = routingKeyEnd + 4;
  const propertiesEnd = propertiesStart + propertiesLength(block, routingKeyEnd);
  return {
    exchange: block.subarray(1, exchangeEnd),
    routingKey: block.subarray(exchangeEnd + 1, routingKeyEnd),
    properties: block.subarray(propertiesStart, propertiesEnd),
    body: block.subarray(propertiesEnd),
  };
}

/** Reads a message block up to its properties, and returns the number of bytes before its body. */
export function readHeadBytes(from: ByteReader): number {
  const start = from.position;
  from.skip(from.u8());
  from.skip(from.u8());
  return from.u32() + from.position - start;
}

/** The position of the properties in a message block. */
export function propertiesStart(block: Uint8Array): number {
  const routingKeyAt = 1 + block[0]!;
  return routingKeyAt + 1 + block[routingKeyAt]! + 4;
}

function propertiesLength(bytes: Uint8Array, at: number): number {
  return bytes[at]! * 0x100_0000 + ((bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!);
}
