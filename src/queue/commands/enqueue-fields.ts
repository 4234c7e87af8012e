import { assert } from '../../lib/assert.ts';
import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import {
  isMessageBlock,
  type MessageFields,
  type MessageGroup,
  type NeededRelease,
  NOTES,
  type ProducerSequence,
  type ResultOf,
  type StoredAgain,
} from '../../message/message-block.ts';
import { isReleaseNumber } from '../../message/worker-release.ts';
import { isGroupNumber, storedGroup } from './group-number.ts';
import { jobEntriesOf, skipJobFields, writeJobEntries } from './job-fields-codec.ts';
import { MESSAGE_BLOCK_BYTES_MAX, PUBLISH_IDS_MAX } from './limits.ts';

/**
 * `expires`: the message has its own time to live. `letter`: it is a dead letter of another queue. `priority`: its priority follows.
 * `sequenced`: its publisher may send it again. `more`: a byte of `MoreEnqueueFlag` follows. `terms`: a byte of `EnqueueTerm` follows that.
 */
export const EnqueueFlag = {
  assembled: 1,
  expires: 2,
  letter: 4,
  checked: 8,
  priority: 16,
  sequenced: 32,
  more: 64,
  terms: 128,
} as const;
/**
 * `delayed`: the message is delayed until a certain time. `identified`: it has `JobFields`. `grouped`: it belongs to groups.
 * `replayed`: it comes from the history of its target queue, which does not store it again. `moved`: it was in a queue before, and is
 * stored even if its ids are known. `barrier`: it waits for all earlier messages of its groups, and later ones wait for it. `delayedEach`:
 * after each target stands the time until which this queue delays the message. `result`: it is the result of a message.
 */
export const MoreEnqueueFlag = {
  delayed: 1,
  identified: 2,
  grouped: 4,
  replayed: 8,
  moved: 16,
  barrier: 32,
  delayedEach: 64,
  result: 128,
} as const;
/**
 * `whole`: all queues of the shard store the message, or none does, and a refusal has no other effect. `sparing`: the message was in a queue
 * before, and makes no other message leave: a full queue refuses it even if it drops its oldest messages for new ones. `attempts`: the
 * number of its earlier deliveries follows. `replaces`: the queue and the log entry of the message follow from which it was made.
 * `aboveLimit`: queues store it although they are full. `needs`: the release follows that its worker must have. `published`: the time follows
 * at which it was published. `deferred`: it counts as arriving only when its delay is over.
 */
export const EnqueueTerm = {
  whole: 1,
  sparing: 2,
  attempts: 4,
  replaces: 8,
  aboveLimit: 16,
  needs: 32,
  published: 64,
  deferred: 128,
} as const;
/** A CRC-32 of the message block, which directly follows it. */
export const BLOCK_CHECKSUM_BYTES = 4;
export const ENQUEUE_FLAGS_KNOWN = 255;
export const MORE_ENQUEUE_FLAGS_KNOWN = Object.values(MoreEnqueueFlag).reduce((all: number, flag) => all | flag, 0);
export const ENQUEUE_TERMS_KNOWN = Object.values(EnqueueTerm).reduce((all: number, flag) => all | flag, 0);

/** Writes the fields of an enqueue that precede its targets. `upload`: the message has pieces that were sent before. */
export function writeEnqueueFields(out: ByteWriter, message: MessageFields, upload: number | undefined): void {
  const {
    ttlMs,
    letter,
    isChecked,
    priority,
    producerSequence,
    notBeforeMs,
    notBeforeEachMs,
    messageGroups,
    isReplayed,
    isMoved,
    isBarrier,
    resultOf,
    again,
    needs,
    publishedMs,
  } = message;
  const jobEntries = jobEntriesOf(message);
  const more =
    (notBeforeMs === undefined ? 0 : MoreEnqueueFlag.delayed) |
    (jobEntries === undefined ? 0 : MoreEnqueueFlag.identified) |
    (messageGroups === undefined ? 0 : MoreEnqueueFlag.grouped) |
    (isReplayed ? MoreEnqueueFlag.replayed : 0) |
    ((isMoved || again !== undefined) && jobEntries !== undefined ? MoreEnqueueFlag.moved : 0) |
    (isBarrier && messageGroups !== undefined ? MoreEnqueueFlag.barrier : 0) |
    (notBeforeEachMs === undefined ? 0 : MoreEnqueueFlag.delayedEach) |
    (resultOf === undefined ? 0 : MoreEnqueueFlag.result);
  const terms = termFlagsOf(message);
  out.u8(
    (upload === undefined ? 0 : EnqueueFlag.assembled) |
      (ttlMs === undefined ? 0 : EnqueueFlag.expires) |
      (letter === undefined ? 0 : EnqueueFlag.letter) |
      (isChecked && upload === undefined ? EnqueueFlag.checked : 0) |
      (priority === undefined ? 0 : EnqueueFlag.priority) |
      (producerSequence === undefined ? 0 : EnqueueFlag.sequenced) |
      (more === 0 ? 0 : EnqueueFlag.more) |
      (terms === 0 ? 0 : EnqueueFlag.terms),
  );
  if (more !== 0) out.u8(more);
  if (terms !== 0) out.u8(terms);
  if (upload !== undefined) out.u32(upload);
  if (ttlMs !== undefined) out.u48(ttlMs);
  if (letter !== undefined) {
    out.u48(letter.source);
    out.u48(letter.number);
  }
  if (priority !== undefined) out.u8(priority);
  if (producerSequence !== undefined) {
    for (const half of producerSequence.publisher) out.u48(half);
    out.u48(producerSequence.number);
    out.u48(producerSequence.settledTo);
  }
  if (notBeforeMs !== undefined) out.u48(notBeforeMs);
  if (jobEntries !== undefined) writeJobEntries(out, jobEntries);
  if (messageGroups !== undefined) writeMessageGroups(out, messageGroups);
  if (resultOf !== undefined) {
    out.u32(resultOf.consumer);
    out.u48(resultOf.number);
    out.u8(resultOf.note === undefined ? 0 : NOTES.indexOf(resultOf.note) + 1);
    out.u8(resultOf.percent ?? NO_PERCENT);
  }
  if (again !== undefined) writeStoredAgain(out, again);
  if (needs !== undefined) {
    out.string(needs.release);
    out.u48(needs.queue);
  }
  if (publishedMs !== undefined) out.u48(publishedMs);
}

function writeStoredAgain(out: ByteWriter, { deliveryCount, replaces }: StoredAgain): void {
  if (deliveryCount > 0) out.u16(deliveryCount);
  if (replaces === undefined) return;
  out.u48(replaces.queue);
  out.u48(replaces.entry);
}

function termFlagsOf({ isWhole, again, needs, publishedMs, isDeferred }: MessageFields): number {
  const known =
    (needs === undefined ? 0 : EnqueueTerm.needs) |
    (publishedMs === undefined ? 0 : EnqueueTerm.published) |
    (isDeferred ? EnqueueTerm.deferred : 0);
  if (again === undefined) return known | (isWhole ? EnqueueTerm.whole : 0);
  const { deliveryCount, replaces, isAboveLimit } = again;
  return (
    known |
    EnqueueTerm.whole |
    EnqueueTerm.sparing |
    (deliveryCount === 0 ? 0 : EnqueueTerm.attempts) |
    (replaces === undefined ? 0 : EnqueueTerm.replaces) |
    (isAboveLimit ? EnqueueTerm.aboveLimit : 0)
  );
}

function writeMessageGroups(out: ByteWriter, messageGroups: readonly MessageGroup[]): void {
  assert(
    messageGroups.length >= 1 && messageGroups.length <= PUBLISH_IDS_MAX,
    () => `${messageGroups.length} groups of one message`,
  );
  out.u8(messageGroups.length);
  for (const { header, number } of messageGroups) {
    out.string(header);
    storedGroup.write(out, number);
  }
}

export function isEnqueueValid(reader: ByteReader, bytes: Uint8Array, end: number): boolean {
  const flags = reader.u8();
  if ((flags & ~ENQUEUE_FLAGS_KNOWN) !== 0) return false;
  const more = readMoreFlags(reader, flags);
  if ((flags & EnqueueFlag.more) !== 0 && (more === 0 || (more & ~MORE_ENQUEUE_FLAGS_KNOWN) !== 0)) return false;
  const terms = readEnqueueTerms(reader, flags);
  if ((flags & EnqueueFlag.terms) !== 0 && (terms === 0 || (terms & ~ENQUEUE_TERMS_KNOWN) !== 0)) return false;
  if ((flags & EnqueueFlag.assembled) !== 0) reader.u32();
  if ((flags & EnqueueFlag.expires) !== 0) reader.u48();
  if ((flags & EnqueueFlag.letter) !== 0 && (reader.u48() === 0 || reader.u48() === 0)) return false;
  if ((flags & EnqueueFlag.priority) !== 0) reader.u8();
  if ((flags & EnqueueFlag.sequenced) !== 0) {
    // Dead letters are identified by their own numbers, not by a producer sequence.
    if ((flags & EnqueueFlag.letter) !== 0) return false;
    const { number, settledTo } = readProducerSequence(reader);
    if (settledTo >= number) return false;
  }
  if ((more & MoreEnqueueFlag.delayed) !== 0) reader.u48();
  if ((more & MoreEnqueueFlag.identified) !== 0) {
    if (skipJobFields(reader) === 0) return false;
  }
  if ((more & MoreEnqueueFlag.grouped) !== 0) {
    const messageGroups = readMessageGroups(reader);
    if (messageGroups.length === 0 || messageGroups.some(({ number }) => !isGroupNumber(number))) return false;
  } else if ((more & MoreEnqueueFlag.barrier) !== 0) return false;
  if ((more & MoreEnqueueFlag.result) !== 0) readResultOf(reader);
  readStoredAgain(reader, terms);
  const needs = readNeeds(reader, terms);
  if (needs !== undefined && !isReleaseNumber(needs.release)) return false;
  readPublishedMs(reader, terms);
  const count = reader.u16();
  if (count === 0) return false;
  for (let i = 0; i < count; i++) {
    if (reader.u48() === 0) return false;
    if ((more & MoreEnqueueFlag.delayedEach) !== 0) reader.u48();
  }
  if ((flags & EnqueueFlag.checked) !== 0) reader.skip(BLOCK_CHECKSUM_BYTES);
  const length = end - reader.position;
  if (length > MESSAGE_BLOCK_BYTES_MAX || !isMessageBlock(bytes, reader.position, end)) return false;
  reader.skip(length);
  return true;
}

/** The second byte of flags; 0 if it is absent. */
export const readMoreFlags = (reader: ByteReader, flags: number): number =>
  (flags & EnqueueFlag.more) === 0 ? 0 : reader.u8();

/** The third byte of flags; 0 if it is absent. */
export const readEnqueueTerms = (reader: ByteReader, flags: number): number =>
  (flags & EnqueueFlag.terms) === 0 ? 0 : reader.u8();

/** Undefined: the message was in no queue before. */
export function readStoredAgain(reader: ByteReader, terms: number): StoredAgain | undefined {
  const deliveryCount = (terms & EnqueueTerm.attempts) === 0 ? 0 : reader.u16();
  const replaces = (terms & EnqueueTerm.replaces) === 0 ? undefined : { queue: reader.u48(), entry: reader.u48() };
  if ((terms & EnqueueTerm.sparing) === 0) return undefined;
  return { deliveryCount, replaces, isAboveLimit: (terms & EnqueueTerm.aboveLimit) !== 0 };
}

/** Undefined: any worker can process the message. */
export const readNeeds = (reader: ByteReader, terms: number): NeededRelease | undefined =>
  (terms & EnqueueTerm.needs) === 0 ? undefined : { release: reader.string(), queue: reader.u48() };

/** 0: not known. */
export const readPublishedMs = (reader: ByteReader, terms: number): number =>
  (terms & EnqueueTerm.published) === 0 ? 0 : reader.u48();

/** Skips the fields between the flags of an enqueue and its targets. Returns whether a time follows each target. */
export function skipEnqueueFields(reader: ByteReader, flags: number): boolean {
  const more = readMoreFlags(reader, flags);
  const terms = readEnqueueTerms(reader, flags);
  if ((flags & EnqueueFlag.assembled) !== 0) reader.u32();
  if ((flags & EnqueueFlag.expires) !== 0) reader.u48();
  if ((flags & EnqueueFlag.letter) !== 0) reader.skip(12);
  if ((flags & EnqueueFlag.priority) !== 0) reader.u8();
  if ((flags & EnqueueFlag.sequenced) !== 0) readProducerSequence(reader);
  if ((more & MoreEnqueueFlag.delayed) !== 0) reader.u48();
  if ((more & MoreEnqueueFlag.identified) !== 0) skipJobFields(reader);
  if ((more & MoreEnqueueFlag.grouped) !== 0) readMessageGroups(reader);
  if ((more & MoreEnqueueFlag.result) !== 0) readResultOf(reader);
  readStoredAgain(reader, terms);
  readNeeds(reader, terms);
  readPublishedMs(reader, terms);
  return (more & MoreEnqueueFlag.delayedEach) !== 0;
}

export const readProducerSequence = (from: ByteReader): ProducerSequence => ({
  publisher: [from.u48(), from.u48()],
  number: from.u48(),
  settledTo: from.u48(),
});

/** Stands for a missing percentage. */
export const NO_PERCENT = 0xff;

export function readResultOf(from: ByteReader): ResultOf {
  const [consumer, number, kind, percent] = [from.u32(), from.u48(), from.u8(), from.u8()];
  return { consumer, number, note: NOTES[kind - 1], percent: percent === NO_PERCENT ? undefined : percent };
}

export function readMessageGroups(from: ByteReader): MessageGroup[] {
  const messageGroups: MessageGroup[] = [];
  for (let count = from.u8(); count > 0; count--)
    messageGroups.push({ header: from.string(), number: storedGroup.read(from) });
  return messageGroups;
}
