import { utf8Decode } from '../../lib/bytes.ts';
import { type FieldTable, type FieldValue, text } from '../../message/field-table.ts';
import { decodeMessageBlock } from '../../message/message-block.ts';
import { type BasicProperties, decodeProperties, encodeProperties } from '../../message/properties.ts';
import type { SessionTap } from '../access/guarded-session.ts';
import type { ClusterGateway } from '../gateway/gateway.ts';
import { isTraced } from '../policies/vhost-settings.ts';
import type { BrokerSession, Delivery, GetResult, Publish, PublishResult } from '../port/broker.ts';
import { TRACE_EXCHANGE } from '../port/names.ts';
import type { QueueRecord } from '../records/topology-records.ts';
import type { Route } from '../routing/router.ts';
import type { DeliveryObserver } from '../session/consuming/consumer-options.ts';
import { connectionName, type ListedConnection } from '../session/listing/client-listing.ts';
import { isDelayQueue } from '../topology/delay-queues.ts';

/** The client of traced messages. */
export interface TracedClient {
  readonly vhost: string;
  readonly user: string;
  readonly connection: string;
  readonly channel: number;
}

interface Traced {
  readonly exchange: string;
  readonly routingKeys: readonly string[];
  readonly properties: Uint8Array;
  readonly body: readonly Uint8Array[];
}

interface TraceDependencies {
  readonly gateway: Pick<ClusterGateway, 'parameters' | 'topology' | 'router' | 'mayRoute'>;
  readonly nodeName: string;
  /** Opens a session for messages that no client publishes. */
  readonly openSession: (vhost: string) => BrokerSession;
}

const texts = (values: readonly string[]): FieldValue => ({ type: 'array', value: values.map(text) });
const number = (value: number): FieldValue => ({ type: 'int32', value });

/**
 * RabbitMQ's firehose: while tracing is on, copies of all published and delivered messages of a virtual host are sent to the exchange
 * `amq.rabbitmq.trace`. They are for debugging only: copies without a route are dropped, and clients do not wait for them.
 */
export class MessageTrace {
  readonly #deps: TraceDependencies;
  #traced: ReadonlySet<string> = new Set();
  #changes = -1;
  /** The sessions that publish the copies, by virtual host. */
  readonly #sessions = new Map<string, BrokerSession>();

  constructor(deps: TraceDependencies) {
    this.#deps = deps;
  }

  /** Called for each message. */
  isOn(vhost: string): boolean {
    const { parameters } = this.#deps.gateway;
    if (parameters.changes !== this.#changes) {
      this.#changes = parameters.changes;
      this.#traced = new Set(parameters.list().flatMap(one => (isTraced(one) ? [one.vhost!] : [])));
      for (const [traced, session] of this.#sessions) {
        if (this.#traced.has(traced)) continue;
        this.#sessions.delete(traced);
        void session.close();
      }
    }
    return this.#traced.size > 0 && this.#traced.has(vhost);
  }

  published(client: TracedClient, publish: Publish, queues: readonly string[]): void {
    const { exchange, routingKey, moreRoutingKeys, properties, body } = publish;
    const message = { exchange, routingKeys: [routingKey, ...moreRoutingKeys], properties, body };
    this.#send(client, `publish.${exchange}`, message, [['routed_queues', texts(queues)]]);
  }

  delivered(client: TracedClient, queue: string, { content, more, redelivered }: Delivery): void {
    const { exchange, routingKey, properties, body } = decodeMessageBlock(content);
    const message = {
      exchange: utf8Decode(exchange),
      routingKeys: [utf8Decode(routingKey)],
      properties,
      body: [body, ...more],
    };
    this.#send(client, `deliver.${queue}`, message, [['redelivered', number(redelivered ? 1 : 0)]]);
  }

  #send(client: TracedClient, key: string, message: Traced, more: readonly (readonly [string, FieldValue])[]): void {
    const { gateway, openSession, nodeName } = this.#deps;
    const { vhost, user, connection, channel } = client;
    const exchange = gateway.topology.exchange(vhost, TRACE_EXCHANGE);
    // Copies are not traced again.
    if (message.exchange === TRACE_EXCHANGE || exchange === undefined || !gateway.mayRoute()) return;
    const routable = { routingKey: key, moreRoutingKeys: [], headers: () => headers, property: () => undefined };
    const headers: FieldTable = new Map([
      ['exchange_name', text(message.exchange)],
      ['routing_keys', texts(message.routingKeys)],
      ['properties', { type: 'table', value: propertyTable(message.properties) }],
      ['node', text(nodeName)],
      ...more,
      ['vhost', text(vhost)],
      ['connection', text(connection)],
      ['channel', number(channel)],
      ['user', text(user)],
    ]);
    const route = gateway.router.routeDelayed(exchange.record.id, routable);
    if (route === undefined || 'code' in route || route.length === 0) return;
    const session = this.#sessions.getOrInsertComputed(vhost, () => openSession(vhost));
    const bodyBytes = message.body.reduce((sum, { length }) => sum + length, 0);
    const copy = { ...routable, exchange: TRACE_EXCHANGE, properties: encodeProperties({ headers }) };
    for (const { name } of route) {
      session.publish({ ...copy, into: name, body: message.body, bodyBytes, expirationMs: undefined, sequence: 0 });
    }
  }
}

/** The trace of one session. */
export class SessionTrace implements SessionTap, DeliveryObserver {
  readonly #trace: MessageTrace;
  readonly #connection: Pick<ListedConnection, 'row'>;
  readonly #vhost: string;
  readonly #channel: number;
  readonly #lastRoute: () => Route;

  constructor(trace: MessageTrace, connection: Pick<ListedConnection, 'row'>, channel: number, lastRoute: () => Route) {
    this.#vhost = connection.row().vhost;
    this.#trace = trace;
    this.#connection = connection;
    this.#channel = channel;
    this.#lastRoute = lastRoute;
  }

  get isOn(): boolean {
    return this.#trace.isOn(this.#vhost);
  }

  published(publish: Publish, result: PublishResult): void {
    if (typeof result !== 'string') return;
    const queues = this.#lastRoute().filter(({ id }) => !isDelayQueue(id));
    this.#trace.published(
      this.#client(),
      publish,
      queues.map(({ name }) => name),
    );
  }

  delivered({ queue }: { readonly queue: QueueRecord }, delivery: Delivery): void {
    this.#trace.delivered(this.#client(), queue.name, delivery);
  }

  got(queue: string, result: GetResult): void {
    if (!result.empty) this.#trace.delivered(this.#client(), queue, result.delivery);
  }

  #client(): TracedClient {
    const row = this.#connection.row();
    return { vhost: row.vhost, user: row.user, connection: connectionName(row), channel: this.#channel };
  }
}

/** RabbitMQ uses AMQP's names of properties here. */
function propertyTable(bytes: Uint8Array): FieldTable {
  const { sections: _, ...shown } = decodeProperties(bytes) ?? {};
  const properties = Object.entries(shown) as [string, ShownProperty][];
  return new Map(
    properties.map(([name, value]) => [
      name.replace(/[A-Z]/g, deadLetter => `_${deadLetter.toLowerCase()}`),
      fieldOf(value),
    ]),
  );
}

type ShownProperty = BasicProperties[Exclude<keyof BasicProperties, 'sections'>];

function fieldOf(value: ShownProperty): FieldValue {
  if (typeof value === 'number') return number(value);
  if (typeof value === 'bigint') return { type: 'int64', value };
  return typeof value === 'string' ? text(value) : { type: 'table', value: value! };
}
