import type { MqttLimits } from './limits.ts';
import type { Connect } from './packets/packets.ts';
import type { Properties } from './packets/properties.ts';
import { MQTT_5, RECEIVE_MAX } from './packets/spec.ts';

/** The terms of a session that result from CONNECT and the server's limits. */
export interface SessionTerms {
  /** The time that the session lives without a connection; 0: the session ends with its connection. */
  readonly expirySeconds: number;
  /** The maximum number of unacknowledged messages of one queue. */
  readonly inflightMax: number;
  /** The maximum number of unacknowledged messages of all queues together. */
  readonly receiveMax: number;
  readonly packetBytesMax: number;
  /** The maximum number of topic aliases in packets to the client. */
  readonly topicAliasMax: number;
  readonly willDelaySeconds: number;
}

export function termsOf({ version, isClean, properties, will }: Connect, limits: MqttLimits): SessionTerms {
  // Before MQTT 5 a session lives until the server's limit, or ends with its connection.
  const wanted = version === MQTT_5 ? (properties.sessionExpirySeconds ?? 0) : isClean ? 0 : Number.POSITIVE_INFINITY;
  const { receiveMax = RECEIVE_MAX } = properties;
  return {
    expirySeconds: Math.min(wanted, limits.sessionExpirySeconds),
    inflightMax: Math.min(receiveMax, limits.inflightMax),
    receiveMax,
    packetBytesMax: properties.packetBytesMax ?? Number.POSITIVE_INFINITY,
    topicAliasMax: Math.min(properties.topicAliasMax ?? 0, limits.topicAliasMax),
    willDelaySeconds: will?.properties.willDelaySeconds ?? 0,
  };
}

/** The properties of CONNACK for a client of MQTT 5: values that differ from its request or from MQTT's defaults. */
export function connackProperties(
  connect: Connect,
  terms: SessionTerms,
  clientId: string,
  limits: MqttLimits,
): Properties {
  const properties: Properties = {
    receiveMax: limits.unreleasedMax,
    topicAliasMax: limits.topicAliasMax,
    packetBytesMax: limits.messageBytesMax + limits.headBytesMax,
  };
  if (connect.clientId === '') properties.assignedClientId = clientId;
  if (terms.expirySeconds !== (connect.properties.sessionExpirySeconds ?? 0)) {
    properties.sessionExpirySeconds = terms.expirySeconds;
  }
  return properties;
}
