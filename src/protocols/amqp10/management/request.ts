import { concatBytes } from '../../../lib/bytes.ts';
import { failed, type Result, succeeded } from '../../../lib/result.ts';
import { AmqpReader } from '../../../message/primitives.ts';
import { type Fault, fault } from '../codec/errors.ts';
import { composite, map, NULL, string, textOf, type Value } from '../codec/value.ts';
import { readValue } from '../codec/value-reader.ts';
import { encodeValue } from '../codec/value-writer.ts';
import { Property, Section } from '../messages/fields.ts';
import { codeOfSection } from '../messages/sections.ts';

/** A request in the form of HTTP, sent as a message. */
export interface Request {
  readonly method: string;
  /** The parts of the path, still percent-encoded. */
  readonly path: readonly string[];
  readonly query: Pick<URLSearchParams, 'get'>;
  readonly body: Value;
  /** The response refers to it. */
  readonly messageId: Value;
}

export interface Response {
  readonly status: number;
  readonly body: Value;
}

export const response = (status: number, body: Value = NULL): Response => ({ status, body });
/** Returns an error response with this text. */
export const refusal = (status: number, text: string): Response => response(status, string(text));

/** Reads the message of a request, or returns why it is invalid. */
export function readRequest(bytes: Uint8Array, bytesMax: number): Result<Request, Fault> {
  if (bytes.length > bytesMax) {
    return failed(
      fault('amqp:link:message-size-exceeded', `a request has ${bytes.length} bytes; the maximum is ${bytesMax}`),
    );
  }
  const sections = readParts(bytes);
  if (sections === undefined) return failed(fault('amqp:decode-error', 'the message is malformed'));
  const { properties, body } = sections;
  const to = textOf(properties[Property.to]) ?? '';
  const pathEnd = to.includes('?') ? to.indexOf('?') : to.length;
  return succeeded({
    method: textOf(properties[Property.subject]) ?? '',
    path: to.slice(0, pathEnd).split('/').slice(1),
    query: new URLSearchParams(to.slice(pathEnd)),
    body,
    messageId: properties[Property.messageId] ?? NULL,
  });
}

/** Sections may have any order, as in RabbitMQ, whose client for Python sends an empty body before the properties. */
function readParts(bytes: Uint8Array): { readonly properties: readonly Value[]; readonly body: Value } | undefined {
  const reader = new AmqpReader();
  reader.reset(bytes, 0, bytes.length);
  let properties: readonly Value[] = [];
  let body: Value = NULL;
  while (reader.remaining > 0) {
    const section = readValue(reader);
    const code = section.type === 'described' ? codeOfSection(section.descriptor) : 0;
    if (reader.failed || section.type !== 'described' || code === 0) return undefined;
    const { value } = section;
    if (code === Section.properties && value.type === 'list') properties = value.value;
    else if (code === Section.value) body = value;
  }
  return { properties, body };
}

/** Text that is not percent-encoded is returned unchanged. */
export function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/** Returns the encoded message of a response. */
export function encodeResponse({ status, body }: Response, messageId: Value): Uint8Array {
  const fields: Value[] = Array.from({ length: Property.correlationId + 1 }, () => NULL);
  fields[Property.subject] = string(String(status));
  fields[Property.correlationId] = messageId;
  const described = (code: number, value: Value): Value => ({
    type: 'described',
    descriptor: { type: 'ulong', value: BigInt(code) },
    value,
  });
  const sections = [
    composite(Section.properties, fields),
    described(Section.applicationProperties, map([[string('http:response'), string('1.1')]])),
    described(Section.value, body),
  ].map(encodeValue);
  return concatBytes(sections);
}
