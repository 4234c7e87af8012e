import { hasBlindKeys, splitBlindKeys } from '../../../message/blind-keys.ts';
import { AmqpReader, AmqpWriter, readU32 } from '../../../message/primitives.ts';
import { Section } from './fields.ts';
import type { Sections } from './sections.ts';

/** The encoded parts of a message that are stored in addition to its common form. */
export interface StoredSections {
  /** The section of annotations; empty if there is none. */
  readonly annotations: Uint8Array;
  /** The bare message up to the part that is stored as body. */
  readonly before: Uint8Array;
  /** The heads of the data sections, which are not part of the stored body. */
  readonly heads: readonly DataHead[];
  readonly after: Uint8Array;
}

/** The bytes before a further data section, and their position in the stored body. */
export interface DataHead {
  readonly at: number;
  readonly bytes: Uint8Array;
}

const NO_HEADS: readonly DataHead[] = [];
/** Marks the form with `heads`. Annotations are never this long, so the marker cannot be taken for their length. */
const WITH_HEADS = 0xffff_ffff;

/**
 * Marks a message of the stream protocol, whose readers get the same bytes back. The sections before the annotations follow, and then one of the
 * other forms. The mark alone stands for bytes that are no message of AMQP 1.0, and are stored as the body.
 */
const EXACT = 0xffff_fffd;
export const NOT_ENCODED: Uint8Array = Uint8Array.of(0xff, 0xff, 0xff, 0xfd);

/** Code, constructor and size of a section with up to 255 bytes of data, and with more. */
const SHORT_DATA_HEAD_BYTES = 5;
const LONG_DATA_HEAD_BYTES = 8;

/** Returns the data of a message whose rest, from `start` on, is one data section with the shortest possible head. */
export function plainBody(bytes: Uint8Array, start: number): Uint8Array | undefined {
  if (bytes[start] !== 0x00 || bytes[start + 1] !== 0x53 || bytes[start + 2] !== Section.data) return undefined;
  const isShort = bytes[start + 3] === 0xa0;
  const dataStart = start + (isShort ? SHORT_DATA_HEAD_BYTES : LONG_DATA_HEAD_BYTES);
  const length = bytes.length - dataStart;
  if (length < 0 || isShort !== length < 256) return undefined;
  const stated = isShort ? bytes[start + 4] : bytes[start + 3] === 0xb0 ? readU32(bytes, start + 4) : undefined;
  return stated === length ? bytes.subarray(dataStart) : undefined;
}

/** Returns undefined if the common form contains everything. */
export function storeSections(bytes: Uint8Array, sections: Sections): Uint8Array | undefined {
  const { annotationsStart, annotationsEnd, bareStart, bodyStart } = sections;
  const hasOnlyBody = annotationsStart === annotationsEnd && bareStart === bodyStart;
  return hasOnlyBody && plainBody(bytes, bodyStart) !== undefined ? undefined : storedForm(bytes, sections);
}

/** Returns all that `exactPieces` needs in addition to the body. */
export function storeExactly(bytes: Uint8Array, sections: Sections): Uint8Array {
  const { annotationsStart, annotationsEnd, bareStart } = sections;
  return storedForm(bytes, sections, bytes.subarray(0, annotationsEnd > 0 ? annotationsStart : bareStart));
}

function storedForm(bytes: Uint8Array, sections: Sections, front?: Uint8Array): Uint8Array {
  const { annotationsStart, annotationsEnd, bareStart, bodyStart, data } = sections;
  const annotations = bytes.subarray(annotationsStart, annotationsEnd);
  const before = bytes.subarray(bareStart, data?.[0].start ?? bodyStart);
  const after = bytes.subarray(data?.at(-1)?.end ?? encodedBodyEnd(bytes, sections));
  const frontBytes = front === undefined ? 0 : 8 + front.length;
  const writer = new AmqpWriter(new Uint8Array(frontBytes + 8 + annotations.length + before.length + after.length));
  if (front !== undefined) {
    writer.u32(EXACT);
    writer.longstr(front);
  }
  const heads = data === undefined ? NO_HEADS : headsBetween(bytes, data);
  if (heads.length > 0) writer.u32(WITH_HEADS);
  writer.longstr(annotations);
  writer.longstr(before);
  if (heads.length > 0) writer.u32(heads.length);
  for (const head of heads) {
    writer.u32(head.at);
    writer.longstr(head.bytes);
  }
  writer.raw(after);
  return writer.finish();
}

/** Returns the end of the stored body. Clients of other protocols receive a body that is not plain data with its footer. */
export const encodedBodyEnd = (bytes: Uint8Array, { bodyStart, bodyEnd }: Sections): number =>
  bodyEnd > bodyStart ? bytes.length : bodyEnd;

function headsBetween(bytes: Uint8Array, data: NonNullable<Sections['data']>): readonly DataHead[] {
  let at = 0;
  return data.slice(1).map(({ start }, i) => {
    const last = data[i]!;
    at += last.end - last.start;
    return { at, bytes: bytes.subarray(last.end, start) };
  });
}

/** Returns views of the parts. Undefined if the bytes have another format. */
export function readStoredSections(stored: Uint8Array): StoredSections | undefined {
  const bytes = hasBlindKeys(stored) ? splitBlindKeys(stored).rest : stored;
  if (bytes === undefined || bytes.length < 8) return undefined;
  return readForm(readU32(bytes, 0) === EXACT ? bytes.subarray(8 + readU32(bytes, 4)) : bytes);
}

/** Returns the bytes of a message as they were published with the stream protocol. Undefined for messages of other protocols. */
export function exactPieces(stored: Uint8Array, body: readonly Uint8Array[]): readonly Uint8Array[] | undefined {
  if (stored.length < NOT_ENCODED.length || readU32(stored, 0) !== EXACT) return undefined;
  const form = readStoredSections(stored);
  if (form === undefined) return body;
  const front = stored.subarray(8, 8 + readU32(stored, 4));
  return [front, form.annotations, form.before, ...withHeads(body, form.heads), form.after];
}

function readForm(bytes: Uint8Array): StoredSections | undefined {
  if (bytes.length < 8) return undefined;
  if (readU32(bytes, 0) === WITH_HEADS) return readWithHeads(bytes);
  const annotationsEnd = 4 + readU32(bytes, 0);
  if (annotationsEnd + 4 > bytes.length) return undefined;
  const beforeEnd = annotationsEnd + 4 + readU32(bytes, annotationsEnd);
  if (beforeEnd > bytes.length) return undefined;
  return {
    annotations: bytes.subarray(4, annotationsEnd),
    before: bytes.subarray(annotationsEnd + 4, beforeEnd),
    heads: NO_HEADS,
    after: bytes.subarray(beforeEnd),
  };
}

function readWithHeads(bytes: Uint8Array): StoredSections | undefined {
  const reader = new AmqpReader();
  reader.reset(bytes, 4, bytes.length);
  const [annotations, before] = [reader.longstr(), reader.longstr()];
  const heads: DataHead[] = [];
  for (let left = reader.u32(); left > 0 && !reader.failed; left--) {
    heads.push({ at: reader.u32(), bytes: reader.longstr() });
  }
  return reader.failed ? undefined : { annotations, before, heads, after: bytes.subarray(reader.position) };
}

/** Returns the body with the heads of its data sections. */
export function withHeads(body: readonly Uint8Array[], heads: readonly DataHead[]): readonly Uint8Array[] {
  if (heads.length === 0) return body;
  const parts: Uint8Array[] = [];
  let [start, next] = [0, 0];
  for (const part of body) {
    let from = 0;
    for (let head = heads[next]; head !== undefined && head.at <= start + part.length; head = heads[++next]) {
      parts.push(part.subarray(from, head.at - start), head.bytes);
      from = head.at - start;
    }
    parts.push(part.subarray(from));
    start += part.length;
  }
  return parts;
}
