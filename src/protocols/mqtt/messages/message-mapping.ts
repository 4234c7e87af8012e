import { utf8Decode, utf8Encode } from '../../../lib/bytes.ts';
import { PERSISTENT } from '../../../message/delivery-mode.ts';
import { type FieldValue, text } from '../../../message/field-table.ts';
import { SHORTSTR_BYTES_MAX } from '../../../message/primitives.ts';
import { type BasicProperties, encodeProperties } from '../../../message/properties.ts';
import { NO_PROPERTIES, type Properties } from '../packets/properties.ts';
import type { QoS } from '../packets/spec.ts';
import { toRoutingKey } from '../packets/topics.ts';

/**
 * The conversion between messages of MQTT and AMQP, as in RabbitMQ; the other direction is in `delivered-message.ts`. Headers hold the
 * values without a property in AMQP, and MQTT clients do not see them.
 */
export const Header = {
  /** A header of RabbitMQ 3.10. It is the first one, and distinguishes QoS 2 from 1, which AMQP cannot. */
  qos: 'x-mqtt-publish-qos',
  duplicate: 'x-mqtt-dup',
  retain: 'x-mqtt-retain',
  /** The id of the publisher, if it may have subscriptions that exclude its own messages. */
  publisher: 'x-mqtt-client-id',
  payloadFormat: 'x-mqtt-payload-format',
  /** Content types and correlation data that are too long for AMQP's properties, or not text. */
  contentType: 'x-mqtt-content-type',
  correlationId: 'x-correlation-id',
  replyTo: 'x-reply-to-topic',
  /** The name and value of a user property that cannot be a header of its own. */
  userProperty: 'x-mqtt-user-property',
  /**
   * The topic and filter of a message that the broker itself has put into a session's queue. The names say `retained`, but
   * other messages are copied, too.
   */
  copyTopic: 'x-mqtt-retained-topic',
  copyFilter: 'x-mqtt-retained-filter',
  /** The identifier under which the client may already have such a message. */
  packetId: 'x-mqtt-packet-id',
} as const;
const OURS: ReadonlySet<string> = new Set(Object.values(Header));

const TRANSIENT = 1;
/** A byte that is not UTF-8, as `utf8Decode` keeps it. */
const IS_NO_TEXT = /[\udc80-\udcff]/;

export type Field = readonly [string, FieldValue];

/** The common part of PUBLISH and a will, without topic and payload. */
export interface Publication {
  readonly qos: QoS;
  readonly retain: boolean;
  readonly properties: Properties;
}

/** AMQP's properties for those of MQTT. */
export interface MappedProperties {
  readonly headers: readonly Field[];
  readonly bytes: Uint8Array;
  readonly expirationMs: number | undefined;
  readonly correlationId: string | undefined;
}

/** The encoded properties of messages without properties of MQTT 5, by QoS and retain flag. */
const PLAIN = ([0, 1, 2] as const).map(qos => [false, true].map(retain => encode(qos, retain, [], {})));

/**
 * `publisher` is set if the client may have subscriptions that exclude its own messages. `nowSeconds`, since 1970, is stored with a message
 * that expires, so that receivers get the remaining time [MQTT-3.3.2-6].
 */
export function toAmqp(
  { qos, retain, properties }: Publication,
  publisher: string | undefined,
  nowSeconds: () => number,
): MappedProperties {
  const isPlain = properties === NO_PROPERTIES || isAliasAlone(properties);
  if (isPlain && publisher === undefined) return PLAIN[qos]![retain ? 1 : 0]!;
  const { contentType, correlationData, responseTopic, payloadFormat, userProperties, messageExpirySeconds } =
    properties;
  const headers: Field[] = [];
  const more: BasicProperties = {};
  if (publisher !== undefined) headers.push([Header.publisher, text(publisher)]);
  if (payloadFormat !== undefined) headers.push([Header.payloadFormat, { type: 'uint8', value: payloadFormat }]);
  if (responseTopic !== undefined) headers.push([Header.replyTo, text(toRoutingKey(responseTopic))]);
  if (contentType !== undefined) {
    if (isShort(contentType)) more.contentType = contentType;
    else headers.push([Header.contentType, text(contentType)]);
  }
  if (correlationData !== undefined) {
    const id = utf8Decode(correlationData);
    if (isShort(id) && !IS_NO_TEXT.test(id)) more.correlationId = id;
    else headers.push([Header.correlationId, text(id)]);
  }
  for (const [name, value] of userProperties ?? []) headers.push(userHeader(name, value));
  if (messageExpirySeconds !== undefined) {
    more.expiration = String(messageExpirySeconds * 1000);
    more.timestamp = BigInt(nowSeconds());
  }
  return encode(qos, retain, headers, more);
}

function encode(qos: QoS, retain: boolean, others: readonly Field[], more: BasicProperties): MappedProperties {
  const headers: Field[] = [
    [Header.qos, { type: 'int8', value: qos }],
    [Header.duplicate, { type: 'boolean', value: false }],
  ];
  if (retain) headers.push([Header.retain, { type: 'boolean', value: true }]);
  headers.push(...others);
  const bytes = encodeProperties({ ...more, headers, deliveryMode: qos === 0 ? TRANSIENT : PERSISTENT });
  const expirationMs = more.expiration === undefined ? undefined : Number(more.expiration);
  return { headers, bytes, expirationMs, correlationId: more.correlationId };
}

/** Whether the topic alias, which is not stored, is the only property. */
const isAliasAlone = (properties: Properties): boolean => {
  for (const name in properties) if (name !== 'topicAlias') return false;
  return true;
};

const isShort = (value: string): boolean => utf8Encode(value).length <= SHORTSTR_BYTES_MAX;

/** A user property becomes a header with its name, unless the name is too long or used by the broker. */
const userHeader = (name: string, value: string): Field =>
  isShort(name) && !OURS.has(name)
    ? [name, text(value)]
    : [Header.userProperty, { type: 'array', value: [text(name), text(value)] }];
