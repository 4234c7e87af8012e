import { SeededRandom } from '../../lib/random.ts';
import { RouteCollector } from '../exchange-types/route-collector.ts';
import { RoutingChoice } from '../exchange-types/routing-choice.ts';
import type { QueueRecord } from '../records/topology-records.ts';
import type { TopologyView } from '../topology/topology.ts';

const WITHOUT_CONTENT = { headers: () => undefined, property: () => undefined };
/** No exchange that reads only the routing key makes a choice. */
const UNUSED_CHOICE = new RoutingChoice(new SeededRandom(0));

/**
 * The queues that a dead letter with these keys may reach through a named exchange, ascending by id; undefined keys can be any. Headers,
 * chance and delays are not known yet, so each binding that depends on them counts, and so does each alternate. Removing a binding never
 * adds a queue.
 */
export function possibleQueues(
  topology: TopologyView,
  vhost: string,
  exchangeName: string,
  keys: readonly string[] | undefined,
): QueueRecord[] {
  const first = topology.exchange(vhost, exchangeName);
  if (first === undefined) return [];
  const [routingKey, ...moreRoutingKeys] = keys ?? [];
  const collector = new RouteCollector();
  collector.begin(first.record.id);
  for (const id of collector.exchanges) {
    const exchange = topology.linkedExchange(id);
    if (routingKey === undefined || exchange.type.reads === 'more')
      for (const { destination } of exchange.bindings()) collector.add(destination);
    else exchange.route({ routingKey, moreRoutingKeys, ...WITHOUT_CONTENT }, collector, UNUSED_CHOICE);
    const alternate = exchange.alternate && topology.exchange(vhost, exchange.alternate);
    if (alternate) collector.addAlternate(alternate.record.id);
  }
  return [...collector.queues].sort((a, b) => a - b).map(id => topology.queueById(id)!);
}
