/**
 * Clients encode their messages as in AMQP 1.0, so all protocols can read them. Readers with the stream protocol get the same bytes back,
 * also if these are no such message. Other protocols get those as a body.
 */

import { type Author, type Delivery, NO_OFFSET } from '../../broker/port/broker.ts';
import { ReusedPublish } from '../../broker/port/reused-publish.ts';
import { type FieldTable, text } from '../../message/field-table.ts';
import { decodeMessageBlock, propertiesStart } from '../../message/message-block.ts';
import { AmqpWriter, copyRun, readU32 } from '../../message/primitives.ts';
import { type BasicProperties, decodeProperties, encodeProperties, hasSections } from '../../message/properties.ts';
import { FILTER_VALUE } from '../../message/stream-filter.ts';
import { Payload } from '../amqp10/codec/frame-writer.ts';
import { toPayload, writeDataHead } from '../amqp10/messages/delivered-message.ts';
import { bodyOf, mayAuthor, toBasic } from '../amqp10/messages/published-message.ts';
import { readSections } from '../amqp10/messages/sections.ts';
import { exactPieces, NOT_ENCODED, plainBody, storeExactly } from '../amqp10/messages/stored-sections.ts';
import type { ChunkBuilder } from './chunks.ts';

/** A message with larger sections around its body counts as not encoded. */
const HEAD_BYTES_MAX = 128 * 1024;
const PERSISTENT: BasicProperties = { deliveryMode: 2 };
/** The properties of a message that has only a data section. */
const PLAIN = encodeProperties(PERSISTENT);

/** A published message in the form that all protocols share. */
export class StreamMessage extends ReusedPublish {
  readonly isToStream = true;
  #basic = PERSISTENT;
  readonly headers = (): FieldTable | undefined => this.#basic.headers;
  /** No exchange hashes the message. */
  readonly property = (): undefined => undefined;

  constructor(stream: string) {
    super();
    this.routingKey = stream;
    this.isForwarded = true;
  }

  /** Reads a message, which must not change until it is published. Returns false if it has the user id of another user. */
  read(bytes: Uint8Array, filterValue: string, author: Author): boolean {
    const plain = filterValue === '' ? plainBody(bytes, 0) : undefined;
    if (plain !== undefined) {
      this.#set(PERSISTENT, PLAIN, [plain]);
      return true;
    }
    const sections = readSections(bytes, HEAD_BYTES_MAX);
    const isEncoded = !('condition' in sections);
    const basic = isEncoded ? toBasic(sections) : { ...PERSISTENT };
    basic.sections = isEncoded ? storeExactly(bytes, sections) : NOT_ENCODED;
    if (filterValue !== '') basic.headers = new Map(basic.headers).set(FILTER_VALUE, text(filterValue));
    this.#set(basic, encodeProperties(basic), isEncoded ? bodyOf(bytes, sections) : [bytes]);
    return mayAuthor(author, basic);
  }

  #set(basic: BasicProperties, properties: Uint8Array, body: readonly Uint8Array[]): void {
    this.#basic = basic;
    this.properties = properties;
    this.bodyBytes = 0;
    for (const piece of body) this.bodyBytes += piece.length;
    this.body.length = 0;
    this.body.push(...body);
  }
}

/** Where the body begins in a message of the default exchange with the plain properties. 0: it is another message. */
function plainBodyAt(block: Uint8Array): number {
  const at = propertiesStart(block);
  if (block[0] !== 0 || readU32(block, at - 4) !== PLAIN.length) return 0;
  for (let i = 0; i < PLAIN.length; i++) if (block[at + i] !== PLAIN[i]) return 0;
  return at + PLAIN.length;
}

const head = new AmqpWriter();

/** Copies a message into the reader's chunk. A plain one needs no lists and few views, which are costly. */
export function addEntry(chunks: ChunkBuilder, delivery: Delivery, isMatch: boolean): void {
  const { content, more, offset, arrivedMs = 0 } = delivery;
  const bodyAt = plainBodyAt(content);
  if (bodyAt === 0) {
    const payload = toEntry(delivery);
    payload.copy(0, payload.length, chunks.add(payload.length, offset, arrivedMs, isMatch));
    return;
  }
  let bytes = content.length - bodyAt;
  for (const piece of more) bytes += piece.length;
  head.length = 0;
  writeDataHead(head, bytes);
  const out = chunks.add(head.length + bytes, offset, arrivedMs, isMatch);
  out.length = copyRun(head.bytes, 0, head.length, out.bytes, out.length);
  out.length = copyRun(content, bodyAt, content.length, out.bytes, out.length);
  for (const piece of more) out.length = copyRun(piece, 0, piece.length, out.bytes, out.length);
}

/** Returns the bytes of a message for a reader. They are valid until the next call. */
function toEntry(delivery: Delivery): Payload {
  const { content, more } = delivery;
  const { properties, body } = decodeMessageBlock(content);
  const stored = hasSections(properties, 0) ? decodeProperties(properties)?.sections : undefined;
  const exact = stored && exactPieces(stored, [body, ...more]);
  // The chunk has the offset.
  return exact === undefined ? toPayload({ ...delivery, offset: NO_OFFSET }) : new Payload(exact);
}
