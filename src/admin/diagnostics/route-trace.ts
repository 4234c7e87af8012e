import { RouteCollector } from '../../broker/exchange-types/route-collector.ts';
import { RoutingChoice } from '../../broker/exchange-types/routing-choice.ts';
import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import type { Publish, Result } from '../../broker/port/broker.ts';
import type { BrokerError } from '../../broker/port/broker-error.ts';
import { encodedProperties } from '../../broker/port/encoded-properties.ts';
import { DEFAULT_EXCHANGE } from '../../broker/port/names.ts';
import type { Routable } from '../../broker/port/routable.ts';
import { tableToJson } from '../../broker/records/json-arguments.ts';
import {
  type BindingRecord,
  type Destination,
  destinationExchange,
  destinationQueue,
  type QueueRecord,
} from '../../broker/records/topology-records.ts';
import type { Route } from '../../broker/routing/router.ts';
import type { RouteHop } from '../../broker/routing/tracing-collector.ts';
import { PublishFields } from '../../broker/session/publishing/publish-fields.ts';
import { RoutePlan } from '../../broker/session/publishing/targets.ts';
import { isDelayQueue } from '../../broker/topology/delay-queues.ts';
import type { Exchange } from '../../broker/topology/exchange.ts';
import type { RouteEnd, RouteStep, RouteTrace } from '../../http-api/topology.ts';
import { SeededRandom } from '../../lib/random.ts';
import { failed, succeeded } from '../../lib/result.ts';
import { delayMsOf } from '../../message/delay-header.ts';
import type { FieldTable } from '../../message/field-table.ts';
import { type CapacityDependencies, type Shortage, shortagesOf } from './queue-capacity.ts';

export interface TraceRequest {
  readonly vhost: string;
  readonly exchange: string;
  readonly routingKey: string;
  readonly headers: FieldTable;
}

/** The maximum number of bindings that a trace checks for reasons. Beyond it, the route is still correct, but its reasons are general. */
const BINDINGS_LOOKED_AT_MAX = 10_000;
const STEPS_MAX = 1_000;
/** The maximum number of listed bindings of an exchange that do not match. They show what would have to be different. */
const NOT_TAKEN_MAX = 20;
const KEY_READERS: ReadonlySet<string> = new Set(['direct', 'topic']);
/** Among one binding, there is nothing to choose. */
const ONLY_CHOICE = new RoutingChoice(new SeededRandom(0));

const SHORTAGES: Readonly<Record<Shortage, string>> = {
  full: 'the queue is full, and refuses the message',
  'partly full': 'some of its partitions are full, and refuse messages',
  unknown: 'the queue does not answer, and may be full',
};

type Gateway = Pick<ClusterGateway, 'topology' | 'router' | 'home' | 'settings' | 'version'>;

export interface TraceDependencies extends CapacityDependencies {
  readonly gateway: Gateway;
  readonly wallMs: () => number;
}

/** Returns the route that a message would take now, with reasons. Publishes nothing. */
export async function traceRoute(deps: TraceDependencies, request: TraceRequest): Promise<Result<RouteTrace>> {
  const { gateway } = deps;
  const { vhost, exchange: name, routingKey, headers } = request;
  const { topology, router } = gateway;
  if (!topology.hasVhost(vhost)) return failed({ code: 'no-vhost', vhost });
  const content = { ...encodedProperties({ headers }), body: [], bodyBytes: 0 };
  const message: Publish = { exchange: name, routingKey, ...content, sequence: 0 };
  const route = checkedRoute(deps, vhost, message);
  if ('code' in route) return failed(route);
  if (name === DEFAULT_EXCHANGE)
    return succeeded(traceOf(defaultSteps(message, route), route, await shortagesOf(deps, route)));
  const exchange = topology.exchange(vhost, name)!;
  const hops = router.trace(exchange, message);
  const steps = new Explainer(gateway, message, hops).steps(exchange);
  const reached = queuesOf(topology, hops);
  // The capacity of a queue counts only when a delay is over.
  const atOnce = queuesOf(
    topology,
    route.some(({ id }) => isDelayQueue(id)) ? undelayed(topology, exchange, hops) : hops,
  );
  return succeeded(traceOf(steps, reached, await shortagesOf(deps, atOnce)));
}

/** Makes the checks of a publish on its node. */
function checkedRoute({ gateway, wallMs }: TraceDependencies, vhost: string, message: Publish): Route | BrokerError {
  const fields = new PublishFields(wallMs, gateway);
  const route =
    fields.encodeNames(message) ?? fields.checkTime(message) ?? gateway.router.route(vhost, message.exchange, message);
  if ('code' in route) return route;
  const asked = fields.askedBy(message, route.length === 0 ? undefined : new RoutePlan(route, gateway));
  return 'code' in asked ? asked : route;
}

const queuesOf = (topology: Gateway['topology'], hops: readonly RouteHop[]): QueueRecord[] =>
  Array.from(new Set(hops.flatMap(({ to }) => destinationQueue(to) ?? [])), id => topology.queueById(id)!);

/** The hops of a delayed message that no exchange delays. */
function undelayed(topology: Gateway['topology'], first: Exchange, hops: readonly RouteHop[]): RouteHop[] {
  const byExchange = Map.groupBy(hops, ({ from }) => from);
  const reached = new Set([first.record.id]);
  const found: RouteHop[] = [];
  for (const id of reached) {
    if (topology.linkedExchange(id).delays) continue;
    for (const hop of byExchange.get(id) ?? []) {
      const next = destinationExchange(hop.to);
      if (next === undefined) found.push(hop);
      else reached.add(next);
    }
  }
  return found;
}

const defaultSteps = ({ routingKey, moreRoutingKeys }: Routable, route: Route): RouteStep[] =>
  [routingKey, ...moreRoutingKeys].map(key => {
    const taken = route.some(({ name }) => name === key);
    const reason = taken ? 'the routing key is the name of the queue' : 'there is no queue of that name';
    return { from: { kind: 'exchange', name: DEFAULT_EXCHANGE }, to: { kind: 'queue', name: key }, reason, taken };
  });

function traceOf(routed: readonly RouteStep[], reached: Route, shortages: ReadonlyMap<string, Shortage>): RouteTrace {
  const steps = routed.map(step => {
    const shortage = step.taken && step.to.kind === 'queue' ? shortages.get(step.to.name) : undefined;
    return shortage === undefined ? step : { ...step, reason: `${step.reason}, but ${SHORTAGES[shortage]}` };
  });
  const names = reached.map(({ name }) => name).sort();
  const refusing = names.filter(name => shortages.get(name) === 'full');
  const queues = names.filter(name => shortages.get(name) !== 'full');
  return { steps, queues, ...(refusing.length > 0 && { refusing }), outcome: outcomeOf(queues, refusing, shortages) };
}

function outcomeOf(queues: readonly string[], refusing: readonly string[], shortages: ReadonlyMap<string, Shortage>) {
  if (queues.length + refusing.length === 0)
    return 'no queue gets the message: it is dropped, or returned to a publisher who asks for that (mandatory)';
  const sentences = (names: readonly string[], ofOne: string, ofMany: string): string[] =>
    names.length === 0
      ? []
      : [names.length === 1 ? `queue '${names[0]}' ${ofOne}` : `${names.length} queues ${ofMany}`];
  const { sure = [], unsure = [] } = Object.groupBy(queues, name => (shortages.has(name) ? 'unsure' : 'sure'));
  const rejected = 'so the publish is rejected';
  return [
    ...sentences(refusing, `is full, ${rejected}`, `are full, ${rejected}`),
    ...sentences(unsure, 'may refuse the message', 'may refuse the message'),
    ...sentences(sure, 'gets the message', 'get the message'),
  ].join('; ');
}

/** Finds the reasons of a route by checking single bindings with the type of the exchange. */
class Explainer {
  readonly #gateway: Gateway;
  readonly #message: Routable;
  readonly #hops = new Map<number, RouteHop[]>();
  #left = BINDINGS_LOOKED_AT_MAX;

  constructor(gateway: Gateway, message: Routable, hops: readonly RouteHop[]) {
    this.#gateway = gateway;
    this.#message = message;
    for (const hop of hops) this.#hops.getOrInsertComputed(hop.from, () => []).push(hop);
  }

  /** Returns the steps of the first exchange, then those of each following exchange. */
  steps(first: Exchange): RouteStep[] {
    const steps: RouteStep[] = [];
    const reached = new Set([first.record.id]);
    for (const id of reached) {
      if (steps.length >= STEPS_MAX) break;
      const exchange = this.#gateway.topology.linkedExchange(id);
      steps.push(...this.#stepsOf(exchange));
      for (const { to } of this.#hops.get(id) ?? []) {
        const next = destinationExchange(to);
        if (next !== undefined) reached.add(next);
      }
    }
    return steps.slice(0, STEPS_MAX);
  }

  #stepsOf(exchange: Exchange): RouteStep[] {
    const hops = this.#hops.get(exchange.record.id) ?? [];
    const { reasons, others } = this.#checkOne(exchange, new Set(hops.map(({ to }) => to)));
    const from: RouteEnd = { kind: 'exchange', name: exchange.record.name };
    const steps: RouteStep[] = [];
    const delayMs = exchange.delays ? (delayMsOf(this.#message.headers()) ?? 0) : 0;
    if (delayMs > 0) steps.push({ from, to: from, reason: `delayed for ${delayMs} ms (x-delay)`, taken: true });
    for (const { to, isAlternate } of hops) {
      const reason = isAlternate ? 'the alternate exchange: no binding takes the message' : reasons.get(to);
      steps.push({ from, to: this.#endOf(to), reason: reason ?? 'one of many bindings takes it', taken: true });
    }
    for (const binding of others) {
      steps.push({ from, to: this.#endOf(binding.destination), reason: this.#whyNot(exchange, binding), taken: false });
    }
    const { alternate } = exchange;
    if (alternate !== undefined && !hops.some(({ isAlternate }) => isAlternate)) {
      const isThere = this.#gateway.topology.exchange(exchange.record.vhost, alternate) !== undefined;
      const reason = isThere
        ? 'the alternate exchange: only for messages that no binding takes'
        : 'the alternate exchange does not exist';
      steps.push({ from, to: { kind: 'exchange', name: alternate }, reason, taken: false });
    }
    return steps;
  }

  /** Returns the reasons for each of these destinations, and some bindings that do not match. */
  #checkOne(
    exchange: Exchange,
    taken: ReadonlySet<Destination>,
  ): { readonly reasons: ReadonlyMap<Destination, string>; readonly others: readonly BindingRecord[] } {
    const reasons = new Map<Destination, string>();
    const others: BindingRecord[] = [];
    for (const binding of exchange.bindings()) {
      if (this.#left-- <= 0) break;
      const { destination } = binding;
      if (!taken.has(destination)) {
        if (others.length < NOT_TAKEN_MAX) others.push(binding);
      } else if (!reasons.has(destination) && this.#isMatch(exchange, binding)) {
        reasons.set(destination, this.#why(exchange, binding));
      }
    }
    return { reasons, others };
  }

  /** Whether the exchange would route the message with this binding alone. */
  #isMatch({ type, record }: Exchange, binding: BindingRecord): boolean {
    const alone = type.createBindings(record.arguments);
    alone.add(binding);
    const collector = new RouteCollector();
    alone.route(this.#message, collector, ONLY_CHOICE);
    return collector.hasMatch;
  }

  #why({ type }: Exchange, { routingKey, arguments: wanted }: BindingRecord): string {
    switch (type.name) {
      case 'direct':
        return `the binding key '${routingKey}' is the routing key`;
      case 'topic':
        return `the binding key '${routingKey}' matches the routing key`;
      case 'headers':
        return `the headers match ${tableToJson(wanted)}`;
      case 'fanout':
        return 'a fanout exchange ignores the routing key';
      case 'x-random':
      case 'x-local-random':
        return 'chosen at random: the next message may go elsewhere';
      default:
        return 'chosen by its hash';
    }
  }

  #whyNot({ type }: Exchange, { routingKey, arguments: wanted }: BindingRecord): string {
    if (KEY_READERS.has(type.name))
      return `the binding key '${routingKey}' does not match '${this.#message.routingKey}'`;
    if (type.name === 'headers') return `the headers do not match ${tableToJson(wanted)}`;
    return 'another binding was chosen';
  }

  #endOf(destination: Destination): RouteEnd {
    const { topology } = this.#gateway;
    const queue = destinationQueue(destination);
    if (queue !== undefined) return { kind: 'queue', name: topology.queueById(queue)!.name };
    return { kind: 'exchange', name: topology.exchangeById(destinationExchange(destination)!)!.name };
  }
}
