import type { FieldTable, FieldValue } from '../../message/field-table.ts';
import { isDeathHeader } from '../../message/first-life.ts';
import { keyIn } from '../../message/own-id.ts';
import type { BasicProperties } from '../../message/properties.ts';
import { basicAuthorization, type HttpAddress } from '../../service-definitions/shovel/http-address.ts';
import { HEADER_NAME, type WebhookDestination } from '../../service-definitions/shovel/webhook-destination.ts';
import { callId, endpointSecret, keySecret, signaturesOf } from '../../service-definitions/shovel/webhook-signature.ts';
import type { PumpedMessage } from '../pump/ends.ts';

/** Headers that brokers write or obey, besides those of dead letters. They name queues, users and hosts, which do not concern endpoints. */
const OF_BROKER = new RegExp(
  `^(?:B?CC|x-(?:${[
    'acquired-count',
    'annotations',
    'bound-from',
    'deduplication-header',
    'delay',
    'delivery-count',
    'group',
    'group-barrier',
    'mqtt-(?!user-property$).+',
    'needs-release',
    'progress',
    'publish-time',
    'received-from',
    'replayed-from',
    'schedule',
    'sent-back',
    'shovelled',
    'shovelled-timestamp',
    'stream-offset',
    'warren-.+',
  ].join('|')}))$`,
);
/** The content codings of HTTP. Many clients put a character set such as `utf-8` into the property, which servers would refuse. */
const CODINGS = /^(?:(?:x-)?(?:gzip|compress)|deflate|br|zstd)(?:, ?(?:(?:x-)?(?:gzip|compress)|deflate|br|zstd))*$/i;

/** A value as text: that of a string as it is, and lists and tables as JSON. */
export function textOf(field: FieldValue): string {
  const plain = plainOf(field);
  return typeof plain === 'object' ? JSON.stringify(plain) : String(plain ?? '');
}

function plainOf(field: FieldValue): unknown {
  switch (field.type) {
    case 'void':
      return null;
    case 'array':
      return field.value.map(plainOf);
    case 'table':
      return Object.fromEntries([...field.value].map(([name, value]) => [name, plainOf(value)]));
    case 'bytes':
      return Buffer.from(field.value).toString('base64');
    case 'decimal':
      return field.value / 10 ** field.scale;
    case 'int64':
    case 'timestamp':
      return field.value.toString();
    default:
      return field.value;
  }
}

/** The bytes of a text in UTF-8, in the form in which Node.js sends them. Control characters cannot be sent. */
export const inHeader = (text: string): string => Buffer.from(text.replace(/\p{Cc}/gu, ' '), 'utf8').toString('latin1');

export interface CallMessage {
  readonly properties: BasicProperties;
  readonly body: PumpedMessage['body'];
  readonly bodyBytes: number;
  /** All attempts at a message have the same id. */
  readonly id: string;
}

/** The customer's key in a message. Undefined if it has none. */
export function customerKeyIn(
  headers: FieldTable | undefined,
  { keyHeader }: Pick<WebhookDestination, 'keyHeader'>,
): string | undefined {
  const field = keyHeader === undefined ? undefined : headers?.get(keyHeader);
  return field === undefined || field.type === 'void' ? undefined : textOf(field) || undefined;
}

/** Returns the HTTP headers that describe a message. Webhooks and `warren work` send them with each call. */
export function messageHeaders(
  {
    contentType,
    contentEncoding = '',
    messageId,
  }: { readonly [Name in 'contentType' | 'contentEncoding' | 'messageId']?: string | undefined },
  bodyBytes: number,
): Record<string, string> {
  const headers: Record<string, string> = { 'user-agent': 'Warren', 'content-length': `${bodyBytes}` };
  if (contentType) headers['content-type'] = inHeader(contentType);
  if (CODINGS.test(contentEncoding)) headers['content-encoding'] = contentEncoding;
  if (messageId) headers['x-message-id'] = inHeader(messageId);
  return headers;
}

/** The HTTP header with an id that stays the same for all attempts to deliver a message. */
export const ID_HEADER = 'webhook-id';

/** The HTTP header with the key of a job, which later jobs may have, too. */
export const JOB_KEY_HEADER = 'webhook-key';

/** The headers of LavinMQ's shovels, those of the definition, and those of Standard Webhooks. */
export function callHeaders(
  shovel: string,
  { url, login }: Pick<HttpAddress, 'url' | 'login'>,
  destination: Pick<WebhookDestination, 'addressHeader' | 'keyHeader' | 'headers' | 'secrets'>,
  { properties, body, bodyBytes, id: given }: CallMessage,
  seconds: number,
): Record<string, string> {
  const { addressHeader, keyHeader, secrets } = destination;
  const headers: Record<string, string> = {};
  for (const [name, value] of properties.headers ?? []) {
    const isOfBroker = name === addressHeader || name === keyHeader || isDeathHeader(name) || OF_BROKER.test(name);
    if (!isOfBroker && HEADER_NAME.test(name)) headers[`x-${name.toLowerCase()}`] = inHeader(textOf(value));
  }
  Object.assign(headers, messageHeaders(properties, bodyBytes));
  headers['x-shovel'] = inHeader(shovel);
  for (const [name, value] of destination.headers) headers[name] = inHeader(value);
  if (login !== undefined) headers.authorization = basicAuthorization(login);
  const id = callId(given);
  headers[ID_HEADER] = id;
  const jobKey = keyIn(properties.messageId, properties.headers);
  if (jobKey !== undefined) headers[JOB_KEY_HEADER] = inHeader(jobKey);
  headers['webhook-timestamp'] = `${seconds}`;
  const key = customerKeyIn(properties.headers, destination);
  const derived = (secret: string): string =>
    key === undefined ? endpointSecret(secret, url) : keySecret(secret, key);
  const own = addressHeader === undefined ? secrets : secrets.map(derived);
  if (own.length > 0) headers['webhook-signature'] = signaturesOf(own, { id, seconds, body });
  return headers;
}
