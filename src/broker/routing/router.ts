import type { QueueId } from '../../lib/ids.ts';
import type { Random } from '../../lib/random.ts';
import { DELAY_MAX_MS, delayMsOf, withoutDelay } from '../../message/delay-header.ts';
import { RouteCollector } from '../exchange-types/route-collector.ts';
import { RoutingChoice } from '../exchange-types/routing-choice.ts';
import type { BrokerError } from '../port/broker-error.ts';
import { DEFAULT_EXCHANGE, described } from '../port/names.ts';
import type { Routable } from '../port/routable.ts';
import type { QueueRecord } from '../records/topology-records.ts';
import { type DelayShards, delayQueue, ONE_SHARD } from '../topology/delay-queues.ts';
import type { Exchange } from '../topology/exchange.ts';
import type { TopologyView } from '../topology/topology.ts';
import { type RouteHop, TracingCollector } from './tracing-collector.ts';

/**
 * The maximum size of all cached routes, in units of about 10 bytes: one for each queue, and some for each route. A full cache is
 * emptied.
 */
const CACHED_ROUTES_SIZE_MAX = 1_000_000;
const ROUTE_OVERHEAD = 10;

/** The queues that a message goes to: ascending by id, without duplicates, followed by delay queues. A returned array never changes. */
export type Route = readonly QueueRecord[];

const NO_ROUTE: Route = [];

const FAULTY_DELAY: BrokerError = {
  code: 'invalid',
  text: `the header x-delay must be a number of milliseconds, at most ${DELAY_MAX_MS}`,
};

/**
 * Determines the route of each message from the current topology. Caches routes that depend only on the exchange and the routing key; a
 * cached route needs no allocation.
 */
export class Router {
  readonly #topology: TopologyView;
  readonly #choice: RoutingChoice;
  readonly #delayShards: DelayShards;
  readonly #collector = new RouteCollector();
  /** Exchanges with cached routes, and some that had them. */
  #exchanges: Exchange[] = [];
  #cachedSize = 0;
  /** The delay queues of the current message, and its delay; undefined if the header with the delay is invalid. */
  #delayQueues: Route = NO_ROUTE;
  #delayMs: number | undefined = 0;

  constructor(topology: TopologyView, random: Random, delayShards = ONE_SHARD) {
    this.#topology = topology;
    this.#choice = new RoutingChoice(random);
    this.#delayShards = delayShards;
  }

  /** The delay of the last routed message in its delay queues. */
  get delayMs(): number {
    return this.#delayMs!;
  }

  /** Returns an empty route if no queue matches. */
  route(vhost: string, exchangeName: string, message: Routable): Route | BrokerError {
    if (exchangeName === DEFAULT_EXCHANGE) return this.#defaultRoute(vhost, message);
    const exchange = this.#topology.exchange(vhost, exchangeName);
    if (exchange === undefined || exchange.record.internal) return refusal(vhost, exchangeName, exchange);
    return this.#routeFrom(exchange, message);
  }

  /** The queues that a message would reach without its delay; none if it is refused. `delayMs` keeps its value. */
  routeAtOnce(vhost: string, exchangeName: string, message: Routable): Route {
    const delayMs = this.#delayMs;
    const route = this.route(vhost, exchangeName, {
      routingKey: message.routingKey,
      moreRoutingKeys: message.moreRoutingKeys,
      headers: () => withoutDelay(message.headers()),
      property: name => message.property(name),
    });
    this.#delayMs = delayMs;
    return 'code' in route ? NO_ROUTE : route;
  }

  /** The route of a dead letter. The broker sends it, so the exchange may be internal. */
  routeDeadLetter(vhost: string, exchangeName: string, message: Routable): Route | BrokerError {
    const exchange = this.#topology.exchange(vhost, exchangeName);
    return exchange?.record.internal ? this.#routeFrom(exchange, message) : this.route(vhost, exchangeName, message);
  }

  /** The route of a message whose delay in this exchange is over. Undefined if the exchange was deleted. */
  routeDelayed(exchange: number, message: Routable): Route | BrokerError | undefined {
    if (this.#topology.exchangeById(exchange) === undefined) return undefined;
    return this.#routeFrom(this.#topology.linkedExchange(exchange), message);
  }

  #routeFrom(exchange: Exchange, message: Routable): Route | BrokerError {
    const key = exchange.readsRoutingKey ? message.routingKey : '';
    const isSimple = message.moreRoutingKeys.length === 0;
    const remembered = isSimple ? exchange.routes?.get(key) : undefined;
    if (remembered !== undefined) return remembered;
    const mayRemember = this.#collect(exchange, message);
    if (this.#delayMs === undefined) return FAULTY_DELAY;
    const route = this.#collectedRoute();
    if (mayRemember && isSimple) this.#cacheRoute(exchange, key, route);
    return route;
  }

  /** All steps of a message in their order, by bindings and alternates, without delays. For operators, so nothing is cached. */
  trace(first: Exchange, message: Routable): readonly RouteHop[] {
    const hops: RouteHop[] = [];
    this.#collect(first, { ...message, headers: () => withoutDelay(message.headers()) }, new TracingCollector(hops));
    return hops;
  }

  /**
   * Whether a message that reached no queue is an event without subscribers: a binding has passed it on to an exchange that has no bindings.
   * An alternate exchange shows that such messages are wanted.
   */
  endsWithoutSubscribers(first: Exchange, message: Routable): boolean {
    if (first.bindingCount === 0) return false;
    this.#collect(first, message);
    const passed = Array.from(this.#collector.exchanges, id => this.#topology.linkedExchange(id));
    return (
      passed.some(({ bindingCount }) => bindingCount === 0) && passed.every(({ alternate }) => alternate === undefined)
    );
  }

  /** Why a message to this exchange would be refused. */
  check(vhost: string, exchangeName: string, message: Routable): BrokerError | undefined {
    if (exchangeName === DEFAULT_EXCHANGE) return undefined;
    const exchange = this.#topology.exchange(vhost, exchangeName);
    if (exchange === undefined || exchange.record.internal) return refusal(vhost, exchangeName, exchange);
    return exchange.delays && delayMsOf(message.headers()) === undefined ? FAULTY_DELAY : undefined;
  }

  #defaultRoute(vhost: string, message: Routable): Route {
    const route = this.#topology.defaultRoute(vhost, message.routingKey) ?? NO_ROUTE;
    if (message.moreRoutingKeys.length === 0) return route;
    const queues = new Set(route);
    for (const key of message.moreRoutingKeys) {
      for (const queue of this.#topology.defaultRoute(vhost, key) ?? NO_ROUTE) queues.add(queue);
    }
    return [...queues].sort((a, b) => a.id - b.id);
  }

  /**
   * Visits all exchanges on the route once, which also ends cycles. An exchange without a match is followed by its alternate. Returns
   * whether the route depends only on the exchange and the routing key.
   */
  #collect(first: Exchange, message: Routable, collector = this.#collector): boolean {
    const { vhost } = first.record;
    collector.begin(first.record.id);
    this.#delayQueues = NO_ROUTE;
    this.#delayMs = 0;
    let mayRemember = true;
    for (const id of collector.exchanges) {
      const exchange = this.#topology.linkedExchange(id);
      if (exchange.delays) {
        mayRemember = false;
        if (this.#delaysMessage(exchange, message)) continue;
      }
      collector.beginExchange(id);
      exchange.route(message, collector, this.#choice);
      if (exchange.type.reads === 'more') mayRemember = false;
      if (collector.hasMatch || exchange.alternate === undefined) continue;
      // As in RabbitMQ, the default exchange routes nothing as an alternate.
      const alternate = this.#topology.exchange(vhost, exchange.alternate);
      if (alternate !== undefined) collector.addAlternate(alternate.record.id);
    }
    return mayRemember;
  }

  /** Returns whether the exchange delays the message in a delay queue, and routes it later. */
  #delaysMessage(exchange: Exchange, message: Routable): boolean {
    this.#delayMs = delayMsOf(message.headers());
    if (this.#delayMs === undefined || this.#delayMs <= 0) return false;
    const route = this.#delayRoute(exchange, message);
    this.#delayQueues = this.#delayQueues === NO_ROUTE ? route : [...this.#delayQueues, ...route];
    return true;
  }

  /**
   * By default, a node uses a shard that it leads. A message that may come again through another node uses the shard that is the same on
   * all nodes.
   */
  #delayRoute({ record, delayRoutes }: Exchange, { producerSequence }: Routable): Route {
    const shard = producerSequence && this.#choice.shard(producerSequence, this.#delayShards.all(record.id));
    const create = (): readonly [QueueRecord] => [delayQueue(record, shard ?? this.#delayShards.preferred(record.id))];
    return delayRoutes.getOrInsertComputed(shard, create);
  }

  #collectedRoute(): Route {
    const { queues } = this.#collector;
    if (queues.size === 0) return this.#delayQueues;
    if (this.#delayQueues !== NO_ROUTE) return [...this.#queuesOf(queues), ...this.#delayQueues];
    if (queues.size === 1) for (const queue of queues) return this.#topology.routeTo(queue);
    return this.#queuesOf(queues);
  }

  #queuesOf(ids: ReadonlySet<QueueId>): QueueRecord[] {
    return [...ids].sort((a, b) => a - b).map(id => this.#topology.queueById(id)!);
  }

  #cacheRoute(exchange: Exchange, key: string, route: Route): void {
    if (this.#cachedSize >= CACHED_ROUTES_SIZE_MAX) {
      for (const remembered of this.#exchanges) remembered.routes = undefined;
      this.#exchanges = [];
      this.#cachedSize = 0;
    }
    if (exchange.routes === undefined) {
      exchange.routes = new Map();
      this.#exchanges.push(exchange);
    }
    exchange.routes.set(key, route);
    this.#cachedSize += route.length + ROUTE_OVERHEAD;
    for (const id of this.#collector.exchanges) this.#topology.linkedExchange(id).isRemembered = true;
  }
}

function refusal(vhost: string, name: string, internal: Exchange | undefined): BrokerError {
  if (internal === undefined) return { code: 'no-exchange', vhost, name };
  return { code: 'access-refused', text: `cannot publish to internal ${described('exchange', vhost, name)}` };
}
