import type { Delivery } from '../../broker/port/broker.ts';
import { NO_OFFSET } from '../../broker/port/broker.ts';
import type { FieldValue } from '../../message/field-table.ts';
import { type BasicProperties, decodeProperties } from '../../message/properties.ts';
import { formatReplyTo } from './destinations.ts';
import { type Headers, type StompError, stompError } from './frame.ts';

/** Headers of SEND that become properties of AMQP, as in RabbitMQ. Others become headers. */
const TEXTS = {
  'content-type': 'contentType',
  'content-encoding': 'contentEncoding',
  'correlation-id': 'correlationId',
  'reply-to': 'replyTo',
  expiration: 'expiration',
  'amqp-message-id': 'messageId',
  type: 'type',
  'user-id': 'userId',
  'app-id': 'appId',
} as const satisfies Readonly<Record<string, keyof BasicProperties>>;
const PERSISTENT = 'persistent';
/** The number of failed deliveries. It replaces a publisher's header with this name. */
const DELIVERY_COUNT = 'x-delivery-count';
const NO_HEADERS: ReadonlySet<string> = new Set([
  ...Object.keys(TEXTS),
  PERSISTENT,
  'priority',
  'timestamp',
  'destination',
]);
const SHORT_TEXT_BYTES_MAX = 255;
const OCTET_MAX = 255;

/** Some Python clients send "True". */
export const isTrue = (value: string | undefined): boolean => value === 'true' || value === 'True';

export function toProperties(headers: Headers): BasicProperties | StompError {
  const properties: BasicProperties = {};
  for (const [name, property] of Object.entries(TEXTS)) {
    const value = headers.get(name);
    if (value === undefined) continue;
    if (Buffer.byteLength(value) > SHORT_TEXT_BYTES_MAX) return tooLarge(name);
    properties[property] = value;
  }
  if (isTrue(headers.get(PERSISTENT))) properties.deliveryMode = 2;
  const priority = headers.get('priority')?.trim();
  if (priority !== undefined && !(/^\d+$/.test(priority) && Number(priority) <= OCTET_MAX)) return tooLarge('priority');
  if (priority !== undefined) properties.priority = Number(priority);
  const timestamp = headers.get('timestamp')?.trim();
  if (timestamp !== undefined && !/^\d{1,18}$/.test(timestamp)) return tooLarge('timestamp');
  if (timestamp !== undefined) properties.timestamp = BigInt(timestamp);
  const others = new Map<string, FieldValue>();
  for (const [name, value] of headers) {
    if (NO_HEADERS.has(name)) continue;
    if (Buffer.byteLength(name) > SHORT_TEXT_BYTES_MAX) return tooLarge(name.slice(0, 100));
    others.set(name, { type: 'string', value });
  }
  if (others.size > 0) properties.headers = others;
  return properties;
}

const tooLarge = (name: string): StompError =>
  stompError('Invalid header', `header '${name}' does not fit into a message`);

/** The headers for a message from any protocol. */
export function fromProperties(
  encoded: Uint8Array,
  { offset, isCountShown, deliveryCount }: Delivery,
): [name: string, value: string][] {
  const properties = decodeProperties(encoded) ?? {};
  const headers: [string, string][] = [];
  for (const [name, property] of Object.entries(TEXTS)) {
    const value = properties[property];
    if (value !== undefined) headers.push([name, property === 'replyTo' ? formatReplyTo(value) : value]);
  }
  if (properties.deliveryMode === 2) headers.push([PERSISTENT, 'true']);
  if (properties.priority !== undefined) headers.push(['priority', String(properties.priority)]);
  if (properties.timestamp !== undefined) headers.push(['timestamp', String(properties.timestamp)]);
  const isCounted = isCountShown && deliveryCount > 0;
  for (const [name, field] of properties.headers ?? []) {
    const value = isCounted && name === DELIVERY_COUNT ? undefined : textOf(field);
    if (value !== undefined && name !== 'content-length') headers.push([name, value]);
  }
  if (offset !== NO_OFFSET) headers.push(['x-stream-offset', String(offset)]);
  if (isCounted) headers.push([DELIVERY_COUNT, String(deliveryCount)]);
  return headers;
}

/** Undefined for tables and arrays, which are left out. */
function textOf(field: FieldValue): string | undefined {
  switch (field.type) {
    case 'void':
    case 'bytes':
    case 'decimal':
    case 'array':
    case 'table':
      return undefined;
    default:
      return String(field.value);
  }
}
