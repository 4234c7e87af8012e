import { RouteCollector } from '../../broker/exchange-types/route-collector.ts';
import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import type { Result } from '../../broker/port/broker.ts';
import type { BrokerError } from '../../broker/port/broker-error.ts';
import { DEFAULT_EXCHANGE } from '../../broker/port/names.ts';
import type { Routable } from '../../broker/port/routable.ts';
import { tableToJson } from '../../broker/records/json-arguments.ts';
import {
  type BindingRecord,
  type Destination,
  destinationExchange,
  destinationQueue,
} from '../../broker/records/topology-records.ts';
import type { RouteHop } from '../../broker/routing/tracing-collector.ts';
import type { Exchange } from '../../broker/topology/exchange.ts';
import type { RouteEnd, RouteStep, RouteTrace } from '../../http-api/topology.ts';
import { failed, succeeded } from '../../lib/result.ts';
import { copiesOf, delayMsOf } from '../../message/delay-header.ts';
import type { FieldTable } from '../../message/field-table.ts';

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
const NO_RANDOM = { integer: () => 0 } as never;

type Gateway = Pick<ClusterGateway, 'topology' | 'router'>;

/** Returns the route that a message would take now, with reasons. Publishes nothing. */
export function traceRoute(gateway: Gateway, request: TraceRequest): Result<RouteTrace> {
  const { vhost, exchange: name, routingKey, headers } = request;
  const { topology, router } = gateway;
  if (!topology.hasVhost(vhost)) return failed({ code: 'no-vhost', vhost });
  const message: Routable = {
    routingKey,
    moreRoutingKeys: copiesOf(headers),
    headers: () => headers,
    property: () => undefined,
  };
  const refusal: BrokerError | undefined = router.check(vhost, name, message);
  if (refusal !== undefined) return failed(refusal);
  if (name === DEFAULT_EXCHANGE) return { ok: true, value: byDefault(gateway, vhost, message) };
  const exchange = topology.exchange(vhost, name)!;
  const hops = router.trace(exchange, message);
  const steps = new Explainer(gateway, message, hops).steps(exchange);
  const queues = new Set(hops.flatMap(({ to }) => destinationQueue(to) ?? []));
  const names = Array.from(queues, id => topology.queueById(id)!.name);
  return succeeded(traceOf(steps, names));
}

function byDefault({ router }: Gateway, vhost: string, message: Routable): RouteTrace {
  const route = router.route(vhost, DEFAULT_EXCHANGE, message);
  const names = 'code' in route ? [] : route.map(({ name }) => name);
  const steps = [message.routingKey, ...message.moreRoutingKeys].map(key => {
    const taken = names.includes(key);
    const reason = taken ? 'the routing key is the name of the queue' : 'there is no queue of that name';
    return { from: DEFAULT_END, to: { kind: 'queue' as const, name: key }, reason, taken };
  });
  return traceOf(steps, names);
}

const DEFAULT_END: RouteEnd = { kind: 'exchange', name: DEFAULT_EXCHANGE };

function traceOf(steps: readonly RouteStep[], names: readonly string[]): RouteTrace {
  const queues = [...names].sort();
  const [first] = queues;
  if (first === undefined) {
    const outcome =
      'no queue gets the message: it is dropped, or returned to a publisher who asks for that (mandatory)';
    return { steps, queues, outcome };
  }
  const outcome = queues.length === 1 ? `queue '${first}' gets the message` : `${queues.length} queues get the message`;
  return { steps, queues, outcome };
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
    alone.route(this.#message, collector, NO_RANDOM);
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
