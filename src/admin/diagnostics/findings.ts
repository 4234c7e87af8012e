import { whyIgnored } from '../../broker/arguments/ignored-arguments.ts';
import { patternOf } from '../../broker/exchange-types/header-patterns.ts';
import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import { DEFAULT_EXCHANGE, LOG_EXCHANGE } from '../../broker/port/names.ts';
import { type BindingRecord, destinationExchange, type QueueRecord } from '../../broker/records/topology-records.ts';
import { isCeleryDelayQueue } from '../../broker/topology/celery.ts';
import type { Exchange } from '../../broker/topology/exchange.ts';
import type { Finding } from '../../http-api/topology.ts';
import type { QueueRow } from '../rows/cluster-queries.ts';

/** The maximum number of findings in one answer. Further ones appear after these are corrected. */
const FINDINGS_MAX = 200;
/** The number of steps between two pauses for other work of the event loop (R10). */
const STEPS_PER_TURN = 500;

/** What happens to dead letters without a target queue, and what to do about it. */
const LOST = 'they are dropped';
const WAITING =
  'they wait, and too many of them stop the queue. Declare what is missing, or set dead-letter-strategy to at-most-once in a policy to drop them';

type Gateway = Pick<ClusterGateway, 'topology' | 'settings' | 'router'>;
type QueueConfig = ReturnType<Gateway['settings']['of']>;

/** Searches a vhost for queues, bindings and dead letters that lead nowhere. `kind` restricts the search. */
export async function findingsIn(
  gateway: Gateway,
  vhost: string,
  rowOf: (queue: QueueRecord) => QueueRow,
  nextTurn: () => Promise<void>,
  kind?: string,
): Promise<Finding[]> {
  const findings: Finding[] = [];
  let steps = 0;
  for (const finding of new Linter(gateway, vhost, rowOf).findings()) {
    if (finding !== undefined && (kind === undefined || finding.kind === kind)) findings.push(finding);
    if (findings.length === FINDINGS_MAX) break;
    if (++steps % STEPS_PER_TURN === 0) await nextTurn();
  }
  return findings;
}

class Linter {
  readonly #gateway: Gateway;
  readonly #vhost: string;
  readonly #rowOf: (queue: QueueRecord) => QueueRow;
  /**
   * For each queue, the queues that receive its expired and surplus messages. Rejected messages are not included, because their consumer
   * breaks the cycle.
   */
  readonly #fallsTo = new Map<string, readonly string[]>();
  readonly #exchangesBehind = new Map<string, readonly string[]>();

  constructor(gateway: Gateway, vhost: string, rowOf: (queue: QueueRecord) => QueueRow) {
    this.#gateway = gateway;
    this.#vhost = vhost;
    this.#rowOf = rowOf;
  }

  /** Yields undefined for each object without a problem, so that the caller can pause. */
  *findings(): Generator<Finding | undefined> {
    const { topology, settings } = this.#gateway;
    for (const queue of topology.queues(this.#vhost)) {
      const config = settings.of(queue);
      yield this.#unconsumed(queue, config);
      // Dead letters that really cannot leave such a queue are reported as stuck.
      yield isCeleryDelayQueue(queue.name) ? undefined : this.#deadLettersOf(queue, config);
    }
    for (const { name } of topology.exchanges(this.#vhost)) {
      const exchange = topology.exchange(this.#vhost, name);
      if (exchange === undefined) continue;
      const behind: string[] = [];
      for (const binding of exchange.bindings()) {
        yield neverMatches(exchange, binding);
        const next = destinationExchange(binding.destination);
        if (next !== undefined) behind.push(topology.exchangeById(next)?.name ?? '');
      }
      if (behind.length > 0) this.#exchangesBehind.set(name, behind);
    }
    for (const circle of circlesIn(this.#fallsTo)) {
      const text = `dead letters of queue '${circle[0]}' return to it (${circle.join(' -> ')}): they are dropped, unless a consumer has rejected them on the way`;
      yield { kind: 'cycle', text, about: { kind: 'queue', name: circle[0]! } };
    }
    for (const circle of circlesIn(this.#exchangesBehind)) {
      const text = `exchanges are bound to each other in a cycle (${circle.join(' -> ')}): a message passes each of them once`;
      yield { kind: 'cycle', text, about: { kind: 'exchange', name: circle[0]! } };
    }
    // These come last, so that they cannot displace the others.
    for (const queue of topology.queues(this.#vhost)) {
      for (const name of queue.ignoredArguments?.keys() ?? []) {
        const text = `argument '${name}' of queue '${queue.name}' has no effect: ${whyIgnored(queue, name)}`;
        yield { kind: 'ignored-argument', text, about: { kind: 'queue', name: queue.name } };
      }
    }
  }

  /**
   * Finds queues with messages but no consumer. Queues that only delay messages need none, and streams are read occasionally. If all
   * messages wait for others of their group, a client has those.
   */
  #unconsumed(queue: QueueRecord, config: QueueConfig): Finding | undefined {
    const { counts } = this.#rowOf(queue);
    const isWaitingRoom = config.messageTtlMs !== undefined && config.deadLetter !== undefined;
    if (
      counts === undefined ||
      counts.consumers > 0 ||
      counts.ready === counts.behind ||
      isWaitingRoom ||
      config.stream
    )
      return undefined;
    const messages = counts.ready === 1 ? '1 message' : `${counts.ready} messages`;
    const about = { kind: 'queue', name: queue.name } as const;
    return { kind: 'unconsumed', text: `queue '${queue.name}' has ${messages} and no consumer`, about };
  }

  #deadLettersOf({ name }: QueueRecord, { deadLetter, messageTtlMs, length }: QueueConfig): Finding | undefined {
    if (deadLetter === undefined) return undefined;
    const { topology, router } = this.#gateway;
    const { exchange: target, routingKey, atMostOnce } = deadLetter;
    const nowhere = (why: string): Finding => ({
      kind: 'dead-letters-nowhere',
      text: `dead letters of queue '${name}' have no queue to go to: ${why}; ${atMostOnce ? LOST : WAITING}`,
      about: { kind: 'queue', name },
    });
    const exchange = target === DEFAULT_EXCHANGE ? undefined : topology.exchange(this.#vhost, target);
    if (target !== DEFAULT_EXCHANGE && exchange === undefined) return nowhere(`exchange '${target}' does not exist`);
    if (exchange?.bindingCount === 0 && exchange.alternate === undefined)
      return nowhere(`nothing is bound to exchange '${target}'`);
    // Without `x-dead-letter-routing-key`, dead letters keep the key of the message, which is unknown here.
    if (routingKey === undefined && exchange?.readsRoutingKey !== false) return undefined;
    const none = { moreRoutingKeys: [], headers: () => undefined, property: () => undefined };
    const route = router.routeDeadLetter(this.#vhost, target, { ...none, routingKey: routingKey ?? '' });
    if ('code' in route) return undefined;
    if (route.length === 0 && exchange?.type.reads !== 'more') {
      const where =
        target === DEFAULT_EXCHANGE
          ? `there is no queue '${routingKey}'`
          : `exchange '${target}' has no binding for key '${routingKey}'`;
      return nowhere(where);
    }
    const givesUp = messageTtlMs !== undefined || length?.overflow === 'drop-head';
    if (givesUp)
      this.#fallsTo.set(
        name,
        route.map(queue => queue.name),
      );
    return undefined;
  }
}

function neverMatches({ record, type }: Exchange, binding: BindingRecord): Finding | undefined {
  const { name } = record;
  const { routingKey } = binding;
  const about = { kind: 'exchange', name } as const;
  if (name === LOG_EXCHANGE) {
    const text = `a binding of exchange '${name}' has no effect: nodes do not publish their logs`;
    return { kind: 'never-matches', text, about };
  }
  if (type.name === 'headers') {
    const { matchesAny, fields } = patternOf(binding);
    if (!matchesAny || fields.length > 0) return undefined;
    return {
      kind: 'never-matches',
      text: `a binding of exchange '${name}' matches any of its headers, but has none`,
      about,
    };
  }
  const words = routingKey.split('.');
  const isLiteral =
    type.name === 'direct'
      ? words.some(word => word === '*' || word === '#')
      : type.name === 'topic' && words.some(word => word.length > 1 && /[*#]/.test(word));
  if (!isLiteral) return undefined;
  const why = type.name === 'direct' ? 'a direct exchange has no wildcards' : 'a wildcard stands for whole words only';
  return {
    kind: 'never-matches',
    text: `binding key '${routingKey}' of exchange '${name}' is taken literally: ${why}`,
    about,
  };
}

/** Returns cycles in a graph, each without its first node at the end. If several cycles share nodes, some may be missing. */
function* circlesIn(edges: ReadonlyMap<string, readonly string[]>): Generator<string[]> {
  const done = new Set<string>();
  for (const start of edges.keys()) {
    const path: { readonly name: string; readonly next: Iterator<string> }[] = [];
    const place = new Map<string, number>();
    const enter = (name: string): void => {
      place.set(name, path.length);
      path.push({ name, next: (edges.get(name) ?? [])[Symbol.iterator]() });
    };
    if (!done.has(start)) enter(start);
    while (path.length > 0) {
      const { name, next } = path.at(-1)!;
      const { value, done: isOver } = next.next();
      if (isOver) {
        path.pop();
        place.delete(name);
        done.add(name);
      } else if (place.has(value)) yield path.slice(place.get(value)).map(({ name: passed }) => passed);
      else if (!done.has(value)) enter(value);
    }
  }
}
