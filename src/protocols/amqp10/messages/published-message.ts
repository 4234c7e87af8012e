import type { Author } from '../../../broker/port/broker.ts';
import { NO_KEYS, ReusedPublish } from '../../../broker/port/reused-publish.ts';
import type { HashedProperty } from '../../../broker/port/routable.ts';
import { utf8Decode } from '../../../lib/bytes.ts';
import { copiesOf } from '../../../message/delay-header.ts';
import { DEFERRED_TIME, DELIVERY_TIME } from '../../../message/delivery-time.ts';
import type { FieldTable, FieldValue } from '../../../message/field-table.ts';
import { type BasicProperties, encodeProperties } from '../../../message/properties.ts';
import { storedHeaders } from '../../../message/published-headers.ts';
import { type Fault, fault } from '../codec/errors.ts';
import { string, textOf, type Value } from '../codec/value.ts';
import { toDeaths } from './deaths.ts';
import { isShort, toField, toTable } from './field-values.ts';
import { Property } from './fields.ts';
import { readSections, type Sections } from './sections.ts';
import { encodedBodyEnd, plainBody, storeSections } from './stored-sections.ts';

/** The type of a message whose body is not plain data but encoded sections. */
export const ENCODED_BODY = 'amqp-1.0';

/** Fields of the section `header` (part 3, 3.2.1). */
const Header = { durable: 0, priority: 1, ttl: 2 } as const;

/** A published message in the form that all protocols share. */
export class PublishedMessage extends ReusedPublish {
  /** The address in the message. */
  to: string | undefined = undefined;
  /** The routing key for addresses without one. */
  subject = '';
  #basic: BasicProperties = {};
  /** The sections before the body of the last message. Undefined if they contain more than the resulting properties. */
  #head: Uint8Array | undefined = undefined;
  readonly headers = (): FieldTable | undefined => this.#basic.headers;
  readonly property = (name: HashedProperty): string | undefined => {
    if (name === 'correlation_id') return this.#basic.correlationId;
    return name === 'message_id' ? this.#basic.messageId : this.#basic.timestamp?.toString();
  };

  /** Reads an encoded message, which must not change until it is published. Returns an error if it is invalid. */
  read(bytes: Uint8Array, headBytesMax: number, author: Author): Fault | undefined {
    if (this.#isLikeLast(bytes)) return undefined;
    this.#head = undefined;
    const sections = readSections(bytes, headBytesMax);
    if ('condition' in sections) return sections;
    const basic = toBasic(sections);
    if (!mayAuthor(author, basic)) {
      const text = `user-id is '${basic.userId}', but the user is '${author.user}'`;
      return fault('amqp:unauthorized-access', text);
    }
    const stored = storeSections(bytes, sections);
    if (stored === undefined) this.#head = bytes.slice(0, sections.bodyStart);
    else basic.sections = stored;
    this.#basic = basic;
    this.to = textOf(sections.properties[Property.to]);
    this.subject = textOf(sections.properties[Property.subject]) ?? '';
    this.moreRoutingKeys = basic.headers === undefined ? NO_KEYS : copiesOf(basic.headers);
    this.properties = encodeProperties(basic);
    this.expirationMs = basic.expiration === undefined ? undefined : Number(basic.expiration);
    this.#clearBody();
    for (const piece of bodyOf(bytes, sections)) this.#addToBody(piece);
    return undefined;
  }

  /** Most publishers send messages that differ only in their bodies. */
  #isLikeLast(bytes: Uint8Array): boolean {
    const head = this.#head;
    if (head === undefined) return false;
    for (let i = 0; i < head.length; i++) if (bytes[i] !== head[i]) return false;
    const body = plainBody(bytes, head.length);
    if (body === undefined) return false;
    this.#clearBody();
    this.#addToBody(body);
    return true;
  }

  #clearBody(): void {
    this.release();
    this.bodyBytes = 0;
  }

  #addToBody(piece: Uint8Array): void {
    this.body.push(piece);
    this.bodyBytes += piece.length;
  }

  /** Releases the memory of the message. */
  release(): void {
    this.body.length = 0;
  }
}

/** Whether the user may publish a message with its user id. */
export const mayAuthor = ({ user, mayImpersonate }: Author, { userId }: BasicProperties): boolean =>
  userId === undefined || userId === user || mayImpersonate;

/** The pieces of a message that are stored as its body. */
export const bodyOf = (bytes: Uint8Array, sections: Sections): readonly Uint8Array[] =>
  sections.data?.map(({ start, end }) => bytes.subarray(start, end)) ?? [
    bytes.subarray(sections.bodyStart, encodedBodyEnd(bytes, sections)),
  ];

/** Converts properties according to RabbitMQ's table ("Inter-Protocol Property Conversions"). */
export function toBasic(sections: Sections): BasicProperties {
  const { header, annotations, properties, applicationProperties, data, bodyStart, bodyEnd } = sections;
  const basic: BasicProperties = {};
  const headers = new Map<string, FieldValue>();
  const durable = header[Header.durable];
  // Without this field, the message is persistent.
  basic.deliveryMode = durable?.type === 'boolean' && !durable.value ? 1 : 2;
  const priority = header[Header.priority];
  if (priority?.type === 'ubyte') basic.priority = priority.value;
  const ttl = header[Header.ttl];
  if (ttl?.type === 'uint') basic.expiration = String(ttl.value);
  for (const [name, field] of toTable(applicationProperties)) headers.set(name, field);
  for (const [key, value] of annotations) addAnnotation(basic, headers, textOf(key) ?? '', value);
  if (properties.length > 0) addProperties(basic, headers, properties);
  if (headers.size > 0) basic.headers = storedHeaders(headers);
  if (data === undefined && bodyEnd > bodyStart) basic.type = ENCODED_BODY;
  return basic;
}

function addAnnotation(basic: BasicProperties, headers: Map<string, FieldValue>, name: string, value: Value): void {
  if (!name.startsWith('x-') || !isShort(name)) return;
  if (name === 'x-basic-type') {
    set(basic, 'type', shortText(value));
    return;
  }
  const field = name === 'x-opt-deaths' ? toDeaths(value) : toField(value);
  if (field === undefined) return;
  if (name === 'x-cc') headers.set('CC', field.type === 'string' ? { type: 'array', value: [field] } : field);
  else if (name === 'x-opt-deaths') headers.set('x-death', field);
  // A timestamp in a header has only seconds, which is not precise enough.
  else if ((name === DELIVERY_TIME || name === DEFERRED_TIME) && value.type === 'timestamp')
    headers.set(name, { type: 'int64', value: value.value });
  else headers.set(name, field);
  // RabbitMQ's clients send the trace context as annotations. Other protocols use the header of the W3C standard.
  if (name === 'x-opt-traceparent' && !headers.has('traceparent')) headers.set('traceparent', field);
}

function addProperties(basic: BasicProperties, headers: Map<string, FieldValue>, properties: readonly Value[]): void {
  set(basic, 'messageId', idOf(properties[Property.messageId], 'x-message-id', headers));
  set(basic, 'correlationId', idOf(properties[Property.correlationId], 'x-correlation-id', headers));
  set(basic, 'replyTo', shortText(properties[Property.replyTo]));
  set(basic, 'contentType', shortText(properties[Property.contentType]));
  set(basic, 'contentEncoding', shortText(properties[Property.contentEncoding]));
  set(basic, 'appId', shortText(properties[Property.groupId]));
  const userId = properties[Property.userId];
  if (userId?.type === 'binary') set(basic, 'userId', shortText(string(utf8Decode(userId.value))));
  const creationTime = properties[Property.creationTime];
  if (creationTime?.type === 'timestamp') basic.timestamp = BigInt.asUintN(64, creationTime.value / 1_000n);
}

type TextProperty =
  'type' | 'messageId' | 'correlationId' | 'replyTo' | 'contentType' | 'contentEncoding' | 'appId' | 'userId';

function set(basic: BasicProperties, name: TextProperty, value: string | undefined): void {
  if (value !== undefined) basic[name] = value;
}

function shortText(value: Value | undefined): string | undefined {
  const text = textOf(value);
  return text !== undefined && isShort(text) ? text : undefined;
}

/** An id that is not a short text becomes the header `name`. */
function idOf(value: Value | undefined, name: string, headers: Map<string, FieldValue>): string | undefined {
  switch (value?.type) {
    case 'ulong':
      return String(value.value);
    case 'uuid':
      return uuidText(value.value);
    case 'string':
      if (isShort(value.value)) return value.value;
      headers.set(name, { type: 'string', value: value.value });
      return undefined;
    case 'binary':
      headers.set(name, { type: 'bytes', value: value.value });
      return undefined;
    default:
      return undefined;
  }
}

function uuidText(bytes: Uint8Array): string {
  const [, ...groups] = /^(.{8})(.{4})(.{4})(.{4})(.{12})$/.exec(bytes.toHex())!;
  return `urn:uuid:${groups.join('-')}`;
}
