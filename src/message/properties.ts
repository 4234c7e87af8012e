import { hasBlindKeys } from './blind-keys.ts';
import type { FieldTable, FieldValue } from './field-table.ts';
import { readTable, writeTable } from './field-table-wire.ts';
import { jobIdOf } from './job-id.ts';
import { AmqpReader, AmqpWriter, copyRun, readU32 } from './primitives.ts';
import { decodeText } from './text.ts';

/** The properties of the basic class. An empty value is not the same as an absent one. */
export interface BasicProperties {
  contentType?: string;
  contentEncoding?: string;
  headers?: FieldTable;
  deliveryMode?: number;
  priority?: number;
  correlationId?: string;
  replyTo?: string;
  expiration?: string;
  messageId?: string;
  timestamp?: bigint;
  type?: string;
  userId?: string;
  appId?: string;
  clusterId?: string;
  /**
   * The parts of an AMQP 1.0 message that the other properties cannot hold, for clients of that protocol only. They are stored as the
   * first header, which `headers` does not contain. The keys of blind copies come before them: see `blind-keys.ts`.
   */
  sections?: Uint8Array;
}

/** The header in which `sections` are stored. */
export const SECTIONS = 'x-amqp-1.0-sections';

/** The bits of the flags in front of the values. */
export const PropertyFlag = {
  contentType: 0x8000,
  contentEncoding: 0x4000,
  headers: 0x2000,
  deliveryMode: 0x1000,
  priority: 0x0800,
  correlationId: 0x0400,
  replyTo: 0x0200,
  expiration: 0x0100,
  messageId: 0x0080,
  timestamp: 0x0040,
  type: 0x0020,
  userId: 0x0010,
  appId: 0x0008,
  clusterId: 0x0004,
} as const satisfies Record<Exclude<keyof BasicProperties, 'sections'>, number>;
/** Bit 1 has no meaning in the basic class. Bit 0 announces more flags, which the class does not have. */
export const UNKNOWN_FLAGS = 0x0003;

const reader = new AmqpReader();

/** Decodes the flags and values of a content header. Undefined: they are malformed. */
export function decodeProperties(bytes: Uint8Array): BasicProperties | undefined {
  reader.reset(bytes, 0, bytes.length);
  const flags = reader.u16();
  const properties: BasicProperties = {};
  if (flags & PropertyFlag.contentType) properties.contentType = reader.shortstr();
  if (flags & PropertyFlag.contentEncoding) properties.contentEncoding = reader.shortstr();
  if (flags & PropertyFlag.headers) readHeaders(properties);
  if (flags & PropertyFlag.deliveryMode) properties.deliveryMode = reader.u8();
  if (flags & PropertyFlag.priority) properties.priority = reader.u8();
  if (flags & PropertyFlag.correlationId) properties.correlationId = reader.shortstr();
  if (flags & PropertyFlag.replyTo) properties.replyTo = reader.shortstr();
  if (flags & PropertyFlag.expiration) properties.expiration = reader.shortstr();
  if (flags & PropertyFlag.messageId) properties.messageId = reader.shortstr();
  if (flags & PropertyFlag.timestamp) properties.timestamp = reader.u64();
  if (flags & PropertyFlag.type) properties.type = reader.shortstr();
  if (flags & PropertyFlag.userId) properties.userId = reader.shortstr();
  if (flags & PropertyFlag.appId) properties.appId = reader.shortstr();
  if (flags & PropertyFlag.clusterId) properties.clusterId = reader.shortstr();
  const sound = !reader.failed && reader.remaining === 0 && (flags & UNKNOWN_FLAGS) === 0;
  reader.release();
  return sound ? properties : undefined;
}

function readHeaders(properties: BasicProperties): void {
  const headers = readTable(reader);
  const sections = headers.get(SECTIONS);
  if (sections?.type !== 'bytes') {
    properties.headers = headers;
    return;
  }
  properties.sections = sections.value;
  // A message that had only the header BCC keeps its empty table.
  if (headers.size > 1 || hasBlindKeys(sections.value))
    properties.headers = new Map([...headers].filter(([name]) => name !== SECTIONS));
}

const writer = new AmqpWriter();

/** Properties whose headers may repeat names. */
export interface PropertiesToEncode extends Omit<BasicProperties, 'headers'> {
  headers?: Iterable<readonly [string, FieldValue]>;
}

/** `allocate` returns the memory for the result. Without it, the result has its own. */
export function encodeProperties(properties: PropertiesToEncode, allocate?: (bytes: number) => Uint8Array): Uint8Array {
  writer.length = 0;
  writer.u16(0);
  writeText(PropertyFlag.contentType, properties.contentType);
  writeText(PropertyFlag.contentEncoding, properties.contentEncoding);
  const { headers, sections, deliveryMode, priority, timestamp } = properties;
  if (sections !== undefined) {
    writeTable(flagged(PropertyFlag.headers), [[SECTIONS, { type: 'bytes', value: sections }], ...(headers ?? [])]);
  } else if (headers !== undefined) writeTable(flagged(PropertyFlag.headers), headers);
  if (deliveryMode !== undefined) flagged(PropertyFlag.deliveryMode).u8(deliveryMode);
  if (priority !== undefined) flagged(PropertyFlag.priority).u8(priority);
  writeText(PropertyFlag.correlationId, properties.correlationId);
  writeText(PropertyFlag.replyTo, properties.replyTo);
  writeText(PropertyFlag.expiration, properties.expiration);
  writeText(PropertyFlag.messageId, properties.messageId);
  if (timestamp !== undefined) flagged(PropertyFlag.timestamp).bits64(timestamp);
  writeText(PropertyFlag.type, properties.type);
  writeText(PropertyFlag.userId, properties.userId);
  writeText(PropertyFlag.appId, properties.appId);
  writeText(PropertyFlag.clusterId, properties.clusterId);
  if (allocate === undefined) return writer.finish();
  const result = allocate(writer.length);
  copyRun(writer.bytes, 0, writer.length, result, 0);
  return result;
}

/** Sets the flag of a property, and returns the writer for its value. */
function flagged(flag: number): AmqpWriter {
  writer.bytes[0]! |= flag >> 8;
  writer.bytes[1]! |= flag & 0xff;
  return writer;
}

function writeText(flag: number, value: string | undefined): void {
  if (value !== undefined) flagged(flag).shortstr(value);
}

/** The priority in valid properties. */
export function priorityOf(bytes: Uint8Array): number | undefined {
  const flags = (bytes[0]! << 8) | bytes[1]!;
  if ((flags & PropertyFlag.priority) === 0) return undefined;
  let at = headersStart(bytes, flags);
  if (flags & PropertyFlag.headers) at += 4 + readU32(bytes, at);
  if (flags & PropertyFlag.deliveryMode) at++;
  return bytes[at]!;
}

/** The id by which clients ask for the state of a job: that in its message id, or else its correlation id, as in tasks of Celery. */
export function trackedIdOf(bytes: Uint8Array, id = messageIdOf(bytes)): string | undefined {
  if (id !== undefined && id !== '') return jobIdOf(id);
  const flags = (bytes[0]! << 8) | bytes[1]!;
  if ((flags & PropertyFlag.correlationId) === 0) return undefined;
  const at = correlationIdStart(bytes, flags);
  return jobIdOf(decodeText(bytes, at + 1, at + 1 + bytes[at]!)) || undefined;
}

/** The message id in valid properties. */
export function messageIdOf(bytes: Uint8Array): string | undefined {
  const flags = (bytes[0]! << 8) | bytes[1]!;
  if ((flags & PropertyFlag.messageId) === 0) return undefined;
  let at = correlationIdStart(bytes, flags);
  for (const flag of [PropertyFlag.correlationId, PropertyFlag.replyTo, PropertyFlag.expiration]) {
    if (flags & flag) at += 1 + bytes[at]!;
  }
  return decodeText(bytes, at + 1, at + 1 + bytes[at]!);
}

/** The address for replies in valid properties. */
export function replyToOf(bytes: Uint8Array): string | undefined {
  const flags = (bytes[0]! << 8) | bytes[1]!;
  if ((flags & PropertyFlag.replyTo) === 0) return undefined;
  let at = correlationIdStart(bytes, flags);
  if (flags & PropertyFlag.correlationId) at += 1 + bytes[at]!;
  return decodeText(bytes, at + 1, at + 1 + bytes[at]!);
}

/** The position of the correlation id, or of the next property if there is none. */
function correlationIdStart(bytes: Uint8Array, flags: number): number {
  let at = headersStart(bytes, flags);
  if (flags & PropertyFlag.headers) at += 4 + readU32(bytes, at);
  if (flags & PropertyFlag.deliveryMode) at++;
  if (flags & PropertyFlag.priority) at++;
  return at;
}

/** The position of the headers, or of the next property if there are none. */
export function headersStart(bytes: Uint8Array, flags: number, start = 0): number {
  let at = start + 2;
  if (flags & PropertyFlag.contentType) at += 1 + bytes[at]!;
  if (flags & PropertyFlag.contentEncoding) at += 1 + bytes[at]!;
  return at;
}

const SECTIONS_HEAD = fieldHead(SECTIONS, 'x');

/** Whether the properties at `start` have `sections`. Called for each delivery. */
export function hasSections(bytes: Uint8Array, start: number): boolean {
  if ((bytes[start]! & (PropertyFlag.headers >> 8)) === 0) return false;
  const at = headersStart(bytes, bytes[start]! << 8, start) + 4;
  for (let i = 0; i < SECTIONS_HEAD.length; i++) if (bytes[at + i] !== SECTIONS_HEAD[i]) return false;
  return true;
}

/** The properties for clients of other protocols than AMQP 1.0. */
export function withoutSections(bytes: Uint8Array): Uint8Array {
  if (!hasSections(bytes, 0)) return bytes;
  const { sections: _, ...others } = decodeProperties(bytes)!;
  return encodeProperties(others);
}

const STREAM_OFFSET = 'x-stream-offset';
/** The beginning of the header: its name, and the type tag of a 64-bit integer. */
const STREAM_OFFSET_HEAD = fieldHead(STREAM_OFFSET, 'l');
const STREAM_OFFSET_BYTES = STREAM_OFFSET_HEAD.length + 8;

function fieldHead(name: string, tag: string): Uint8Array {
  const writer = new AmqpWriter();
  writer.shortstr(name);
  writer.u8(tag.charCodeAt(0));
  return writer.finish();
}

/**
 * Valid properties with the header `x-stream-offset`, which RabbitMQ adds to all messages of streams. It is put in front of the other
 * headers without decoding them, unless the publisher has set one with this name.
 */
export function withStreamOffset(bytes: Uint8Array, offset: number): Uint8Array {
  const flags = (bytes[0]! << 8) | bytes[1]!;
  const at = headersStart(bytes, flags);
  const hasHeaders = (flags & PropertyFlag.headers) !== 0;
  const headersBytes = hasHeaders ? readU32(bytes, at) : 0;
  const firstHeader = hasHeaders ? at + 4 : at;
  if (includes(bytes, firstHeader, firstHeader + headersBytes, STREAM_OFFSET_HEAD, STREAM_OFFSET.length + 1)) {
    return withHeader(bytes, STREAM_OFFSET, offset);
  }
  const writer = new AmqpWriter();
  writer.reserve(bytes.length + STREAM_OFFSET_BYTES + 4);
  writer.u16(flags | PropertyFlag.headers);
  writer.raw(bytes.subarray(2, at));
  writer.u32(headersBytes + STREAM_OFFSET_BYTES);
  writer.raw(STREAM_OFFSET_HEAD);
  writer.u64(offset);
  writer.raw(bytes.subarray(firstHeader));
  return writer.finish();
}

/** Whether `bytes[start, end)` contains the first `count` bytes of `wanted`. */
function includes(bytes: Uint8Array, start: number, end: number, wanted: Uint8Array, count: number): boolean {
  for (let from = start; from + count <= end; from++) {
    let same = 0;
    while (same < count && bytes[from + same] === wanted[same]) same++;
    if (same === count) return true;
  }
  return false;
}

/**
 * The properties with the header `x-delivery-count`, which RabbitMQ's quorum queues add to a message that was delivered before. Until
 * then, a publisher's header with this name stays.
 */
export const withDeliveryCount = (bytes: Uint8Array, deliveryCount: number): Uint8Array =>
  deliveryCount === 0 && decodeProperties(bytes)?.headers?.has('x-delivery-count')
    ? bytes
    : withHeader(bytes, 'x-delivery-count', deliveryCount);

export function withHeader(bytes: Uint8Array, name: string, value: number): Uint8Array {
  const properties = decodeProperties(bytes);
  if (properties === undefined) return bytes;
  const headers = new Map<string, FieldValue>(properties.headers);
  headers.set(name, { type: 'int64', value: BigInt(value) });
  return encodeProperties({ ...properties, headers });
}
