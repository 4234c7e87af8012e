import type { SavedProgress } from '../../../broker/operators/queued-message.ts';
import type { Author } from '../../../broker/port/broker.ts';
import type { Payload } from '../../../http-api/jobs.ts';
import { attempt } from '../../../lib/attempt.ts';
import type { Death } from '../../../message/first-life.ts';
import type { BasicProperties } from '../../../message/properties.ts';
import { integer, string, table } from '../requests/fields.ts';
import { tableJson } from '../requests/json.ts';
import { badRequest } from '../requests/refusal.ts';

const TEXT_BYTES_MAX = 255;

const TEXTS = {
  content_type: 'contentType',
  content_encoding: 'contentEncoding',
  correlation_id: 'correlationId',
  reply_to: 'replyTo',
  expiration: 'expiration',
  message_id: 'messageId',
  type: 'type',
  user_id: 'userId',
  app_id: 'appId',
  cluster_id: 'clusterId',
} as const satisfies Record<string, keyof BasicProperties>;
const OCTETS = { delivery_mode: 'deliveryMode', priority: 'priority' } as const;

/**
 * Reads the properties of a message to publish. Unknown ones are ignored, as in RabbitMQ. Throws a `Refusal` if one is invalid or not
 * allowed.
 */
export function propertiesOf(json: Readonly<Record<string, unknown>>, author: Author): BasicProperties {
  const properties: BasicProperties = {};
  for (const [name, value] of Object.entries(json)) {
    if (value === null) continue;
    if (Object.hasOwn(TEXTS, name)) properties[TEXTS[name as keyof typeof TEXTS]] = shortText(name, value);
    else if (Object.hasOwn(OCTETS, name)) properties[OCTETS[name as keyof typeof OCTETS]] = octet(value, name);
    else if (name === 'timestamp') properties.timestamp = BigInt(seconds(value, name));
    else if (name === 'headers') properties.headers = table(value, name);
  }
  const { expiration, userId } = properties;
  if (expiration !== undefined && !/^\d{1,12}$/.test(expiration)) {
    throw badRequest(`expiration is '${expiration}'; it must be a number of milliseconds`);
  }
  if (userId !== undefined && userId !== author.user && !author.mayImpersonate) {
    throw badRequest(`user_id is '${userId}', but the message is published by '${author.user}'`);
  }
  return properties;
}

const octet = integer(0, 255);
const seconds = integer(0);

function shortText(name: string, value: unknown): string {
  const given = string(value, name);
  if (Buffer.byteLength(given) > TEXT_BYTES_MAX) throw badRequest(`${name} has more than ${TEXT_BYTES_MAX} bytes`);
  return given;
}

export function propertiesJson(properties: BasicProperties) {
  const { headers, timestamp } = properties;
  const named = Object.entries({ ...TEXTS, ...OCTETS }).flatMap(([name, property]) => {
    const value = properties[property];
    return value === undefined ? [] : [[name, value] as const];
  });
  return {
    ...(Object.fromEntries(named) as Partial<Record<keyof typeof TEXTS, string> & Record<keyof typeof OCTETS, number>>),
    ...(timestamp === undefined ? {} : { timestamp: Number(timestamp) }),
    ...(headers === undefined ? {} : { headers: tableJson(headers) }),
  };
}

export const deathJson = ({ queue, reason, atMs }: Death) => ({
  queue,
  reason,
  at: atMs && Math.round(atMs),
});

export const progressJson = ({ percent, timeMs }: SavedProgress) => ({
  progress_percent: percent,
  progress_at: Math.round(timeMs),
});

/** The payload as text or base64. `isCut` says that `bytes` is only its beginning, which may end within a character. */
export function payloadJson(bytes: Buffer, isCut: boolean, encoding: 'auto' | 'base64' = 'auto'): Payload {
  const text = encoding === 'auto' ? textOf(bytes, isCut) : undefined;
  if (text !== undefined) return { payload: text, payload_encoding: 'string' };
  return { payload: bytes.toString('base64'), payload_encoding: 'base64' };
}

/** With `stream`, the decoder leaves out an incomplete character at the end. */
const textOf = (bytes: Buffer, isCut: boolean): string | undefined =>
  attempt(() => new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes, { stream: isCut }));
