import { type FieldTable, type FieldValue, text } from '../../message/field-table.ts';
import { decodeProperties, encodeProperties } from '../../message/properties.ts';
import type { TakenMessage } from '../pump/ends.ts';

/** RabbitMQ's header with the clusters that a message has passed, the last one first. */
const RECEIVED_FROM = 'x-received-from';
/** RabbitMQ's argument of bindings that were created for another cluster, with the clusters that requested them, the last one first. */
const BOUND_FROM = 'x-bound-from';

/** A cluster, with the name that it sends to its clients, and a vhost in it. */
export interface ClusterVhost {
  readonly cluster: string;
  readonly vhost: string;
}

export interface Binding {
  readonly routingKey: string;
  readonly arguments: FieldTable;
}

export interface ExchangeHop {
  readonly from: ClusterVhost;
  readonly to: ClusterVhost;
  /** The local exchange. */
  readonly exchange: string;
  /** The URI of the upstream, without a login. */
  readonly uri: string;
  readonly maxHops: number;
  readonly trustsUserId: boolean;
}

function placesIn(table: FieldTable | undefined, name: string): readonly FieldValue[] {
  const field = table?.get(name);
  return field?.type === 'array' ? field.value : [];
}

const hasPassed = (places: readonly FieldValue[], { cluster, vhost }: ClusterVhost): boolean =>
  places.some(place => {
    if (place.type !== 'table') return false;
    const [name, there] = [place.value.get('cluster-name'), place.value.get('vhost')];
    return name?.type === 'string' && name.value === cluster && there?.type === 'string' && there.value === vhost;
  });

/** The message as it is published here. Undefined: it was here before, or has passed the maximum number of clusters. */
export function received(message: TakenMessage, way: ExchangeHop): TakenMessage | undefined {
  const { from, to, exchange, uri, maxHops, trustsUserId } = way;
  const { headers, userId, ...others } = decodeProperties(message.properties) ?? {};
  const places = placesIn(headers, RECEIVED_FROM);
  if (places.length >= maxHops || hasPassed(places, to)) return undefined;
  const passed: FieldValue = {
    type: 'table',
    value: new Map([
      ['uri', text(uri)],
      ['exchange', text(exchange)],
      ['redelivered', { type: 'boolean', value: message.isRedelivered }],
      ['cluster-name', text(from.cluster)],
      ['vhost', text(from.vhost)],
    ]),
  };
  const properties = encodeProperties({
    ...others,
    ...(trustsUserId && userId !== undefined && { userId }),
    headers: new Map(headers).set(RECEIVED_FROM, { type: 'array', value: [passed, ...places] }),
  });
  return { ...message, exchange, properties };
}

/**
 * The bindings that the upstream needs to send the messages for the local ones, by a unique key. Bindings of other clusters are passed on
 * until their hops are used up, in the opposite direction of messages.
 */
export function boundUpstream(bindings: readonly Binding[], way: ExchangeHop): ReadonlyMap<string, Binding> {
  const bound = new Map<string, Binding>();
  for (const { routingKey, arguments: own } of bindings) {
    const places = placesIn(own, BOUND_FROM);
    const hops = Math.min(hopsLeft(places[0]), way.maxHops);
    if (hops < 1 || hasPassed(places, way.from)) continue;
    const asked: FieldValue = {
      type: 'table',
      value: new Map([
        ['cluster-name', text(way.to.cluster)],
        ['vhost', text(way.to.vhost)],
        ['exchange', text(`${way.to.vhost}:${way.exchange}`)],
        ['hops', { type: 'int16', value: hops }],
      ]),
    };
    const table = new Map(own).set(BOUND_FROM, { type: 'array', value: [asked, ...places] });
    bound.set(keyOf({ routingKey, arguments: table }), { routingKey, arguments: table });
  }
  return bound;
}

/** The number of further clusters to which a binding may be passed on. Bindings of clients are not limited. */
function hopsLeft(last: FieldValue | undefined): number {
  if (last === undefined) return Number.POSITIVE_INFINITY;
  const hops = last.type === 'table' ? last.value.get('hops') : undefined;
  return hops !== undefined && 'value' in hops ? Number(hops.value) - 1 : 0;
}

const keyOf = ({ routingKey, arguments: table }: Binding): string =>
  JSON.stringify([routingKey, [...table].sort(([a], [b]) => (a < b ? -1 : 1))], (_, value) => {
    if (typeof value === 'bigint') return String(value);
    return value instanceof Map ? [...value].sort(([a], [b]) => (a < b ? -1 : 1)) : value;
  });
