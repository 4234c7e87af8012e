import { type FieldValue, text } from '../../message/field-table.ts';
import { decodeProperties, encodeProperties } from '../../message/properties.ts';
import type { ShovelDestination, ShovelSource } from '../../service-definitions/shovel/definition.ts';
import type { PumpedMessage } from '../pump/ends.ts';

/** The content of RabbitMQ's header `x-shovelled`: the shovel, and its two ends. */
export interface ShovelledHeader {
  readonly clusterName: string;
  readonly vhost: string;
  readonly name: string;
  readonly source: ShovelSource;
  /** URIs do not contain user names and passwords. */
  readonly sourceUri: string;
  readonly destinationUri: string;
}

const SHOVELLED = 'x-shovelled';
const TIMESTAMP = 'x-shovelled-timestamp';

/** The message as the destination receives it. The bytes of its properties do not change unless the destination adds some. */
export function addressed(
  message: PumpedMessage,
  destination: ShovelDestination,
  mark: ShovelledHeader,
  nowSeconds: () => number,
): PumpedMessage {
  const { queue, addsForwardHeaders, addsTimestampHeader } = destination;
  const exchange = queue === undefined ? (destination.exchange ?? message.exchange) : '';
  const routingKey = queue ?? destination.exchangeKey ?? message.routingKey;
  const isChanged = addsForwardHeaders || addsTimestampHeader || Object.keys(destination.properties).length > 0;
  const known = isChanged ? decodeProperties(message.properties) : undefined;
  if (known === undefined) return { ...message, exchange, routingKey };
  const headers = new Map(known.headers);
  if (addsForwardHeaders) {
    const earlier = headers.get(SHOVELLED);
    const way: FieldValue = { type: 'table', value: wayOf(destination, mark) };
    headers.set(SHOVELLED, { type: 'array', value: [way, ...(earlier?.type === 'array' ? earlier.value : [])] });
  }
  if (addsTimestampHeader) headers.set(TIMESTAMP, { type: 'int64', value: BigInt(nowSeconds()) });
  const properties = { ...known, ...destination.properties, ...(headers.size > 0 && { headers }) };
  return { ...message, exchange, routingKey, properties: encodeProperties(properties) };
}

function wayOf(destination: ShovelDestination, mark: ShovelledHeader): ReadonlyMap<string, FieldValue> {
  const { source } = mark;
  const fields: readonly (readonly [name: string, value: string | undefined])[] = [
    ['shovelled-by', mark.clusterName],
    ['shovel-type', 'dynamic'],
    ['shovel-name', mark.name],
    ['shovel-vhost', mark.vhost],
    ['src-uri', mark.sourceUri],
    ['dest-uri', mark.destinationUri],
    ['src-queue', source.queue],
    ['src-exchange', source.queue === undefined ? source.exchange : undefined],
    ['src-exchange-key', source.queue === undefined ? source.exchangeKey : undefined],
    ['dest-exchange', destination.exchange],
    ['dest-exchange-key', destination.exchangeKey],
    ['dest-queue', destination.queue],
  ];
  return new Map(fields.flatMap(([name, value]) => (value === undefined ? [] : [[name, text(value)] as const])));
}
