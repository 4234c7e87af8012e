import { utf8Encode } from '../../../lib/bytes.ts';
import { SHORTSTR_BYTES_MAX } from '../../../message/primitives.ts';
import { isSystemTopic } from '../messages/system-topics.ts';
import { type MqttError, mqttError, Reason } from '../packets/spec.ts';

/**
 * The reason for which no client can publish to this topic. Such a message is answered and dropped: a client whose connection ended would
 * publish it again, for ever.
 */
export function refusalOf(topic: string): MqttError | undefined {
  if (isSystemTopic(topic)) return mqttError(Reason.notAuthorized, 'only the broker publishes below $SYS');
  const bytes = utf8Encode(topic).length;
  if (bytes <= SHORTSTR_BYTES_MAX) return undefined;
  return mqttError(Reason.topicNameInvalid, `the topic has ${bytes} bytes; at most ${SHORTSTR_BYTES_MAX}`);
}
