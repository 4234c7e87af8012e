import { NO_KEYS, NO_PROPERTIES, ReusedPublish } from '../../broker/port/reused-publish.ts';
import type { HashedProperty } from '../../broker/port/routable.ts';
import type { FieldTable } from '../../message/field-table.ts';
import { decodeProperties } from '../../message/properties.ts';

/** The message that a channel is publishing. A transaction keeps copies. */
export class AmqpPublish extends ReusedPublish {
  readonly headers = (): FieldTable | undefined => decodeProperties(this.properties)?.headers;
  readonly property = (name: HashedProperty): string | undefined => {
    const properties = decodeProperties(this.properties);
    if (name === 'correlation_id') return properties?.correlationId;
    return name === 'message_id' ? properties?.messageId : properties?.timestamp?.toString();
  };

  /** Returns a copy that does not refer to the memory of frames. */
  copy(): AmqpPublish {
    const copy = new AmqpPublish(this.body.map(piece => piece.slice()));
    copy.exchange = this.exchange;
    copy.routingKey = this.routingKey;
    copy.moreRoutingKeys = this.moreRoutingKeys;
    copy.properties = this.properties.slice();
    copy.bodyBytes = this.bodyBytes;
    copy.expirationMs = this.expirationMs;
    copy.resultOf = this.resultOf;
    copy.producerSequence = this.producerSequence;
    copy.origin = this.origin;
    return copy;
  }

  release(): void {
    this.properties = NO_PROPERTIES;
    this.moreRoutingKeys = NO_KEYS;
    this.gone = undefined;
    this.producerSequence = undefined;
    this.origin = undefined;
  }
}
