import type { Message as WireMessage } from '../../gen/warren/v1/message_pb.ts';
import { newFieldValue, newMessage } from '../../grpc-wire/message-wire.ts';
import { DELAY_MAX_MS } from '../../message/delay-header.ts';
import { DEFERRED_TIME } from '../../message/delivery-time.ts';
import { bytesIn, jsonOf } from './bodies.ts';
import { abortSignal, type Checks, date, flag, milliseconds, shortText, text, type Warn, whole } from './checks.ts';
import { secondsOf, table, toFields, type Value } from './fields.ts';

/** Strings and bytes of any kind are sent unchanged, other values as JSON. Do not change the bytes before the publish has ended. */
export type Body = string | Uint8Array | object | number | boolean | null;

/** The properties that a consumer receives with a message. */
export interface MessageProperties {
  readonly headers?: Readonly<Record<string, Value>>;
  readonly messageId?: string;
  /** In a queue with `groupHeader: 'x-group'`, messages of one group are delivered one after the other. */
  readonly group?: string;
  readonly correlationId?: string;
  readonly replyTo?: string;
  readonly type?: string;
  readonly appId?: string;
  /** Default: `application/json` for a body that is neither text nor bytes. */
  readonly contentType?: string;
  readonly contentEncoding?: string;
  /** Queues with priorities deliver higher ones first. */
  readonly priority?: number;
  readonly timestamp?: Date;
}

/** The options of a publish. */
export interface PublishOptions extends MessageProperties {
  /** The time after which the message enters its queue, by the broker's clock; at most a year. */
  readonly delayMs?: number;
  /** The time after which the message leaves its queue. */
  readonly expiresAfterMs?: number;
  /** `false`: a message that no queue receives is dropped without an error. */
  readonly mandatory?: boolean;
  /** Ends the wait for the confirm, for example `AbortSignal.timeout(5_000)`. */
  readonly signal?: AbortSignal;
}

export const JSON_TYPE = 'application/json';
export const delay = milliseconds(DELAY_MAX_MS);

export const PUBLISH: Checks<PublishOptions> = {
  headers: table,
  messageId: shortText,
  group: text,
  correlationId: shortText,
  replyTo: shortText,
  type: shortText,
  appId: shortText,
  contentType: shortText,
  contentEncoding: shortText,
  priority: whole(0, 255),
  timestamp: date,
  delayMs: delay,
  expiresAfterMs: milliseconds(),
  mandatory: flag,
  signal: abortSignal,
};

const TEXTS = [
  'messageId',
  'group',
  'correlationId',
  'replyTo',
  'type',
  'appId',
  'contentType',
  'contentEncoding',
] as const satisfies readonly (keyof MessageProperties)[];

/** Returns a message with a body or a result. `name` is for errors. */
export function messageWith(name: string, body: Body, warn: Warn): WireMessage {
  const bytes = typeof body === 'string' ? Buffer.from(body) : bytesIn(body);
  const message = newMessage('', '', bytes ?? Buffer.from(jsonOf(name, body, warn)));
  if (bytes === undefined) message.contentType = JSON_TYPE;
  return message;
}

/** Adds checked options to a message. */
export function addOptions(message: WireMessage, options: PublishOptions): void {
  for (const name of TEXTS) if (options[name] !== undefined) message[name] = options[name];
  const { headers, priority, timestamp, expiresAfterMs, delayMs = 0 } = options;
  if (headers !== undefined) message.headers = toFields(headers);
  if (priority !== undefined) message.priority = priority;
  if (timestamp !== undefined) message.timestampSeconds = secondsOf(timestamp);
  if (expiresAfterMs !== undefined) message.expirationMs = BigInt(expiresAfterMs);
  if (delayMs === 0) return;
  message.delayMs = BigInt(delayMs);
  // A node that knows the delay replaces this header. Any other node refuses a header without a value, and so delivers nothing early.
  message.headers[DEFERRED_TIME] = newFieldValue({ case: undefined });
}

/** Whether this text of a refusal comes from a node that does not know `delayMs`. */
export const lacksDelays = (refusal: string): boolean => refusal.includes(`'${DEFERRED_TIME}' has no value`);
