import { commandIn, messagesText, type Problem } from '../../broker/operators/problem.ts';
import { DEFAULT_EXCHANGE } from '../../broker/port/names.ts';
import { RECENT_MINUTES, type RecentLosses } from '../../broker/topology/lost-messages.ts';
import type { TopologyView } from '../../broker/topology/topology.ts';
import { mergeByKey } from '../../lib/maps.ts';

/** An exchange whose messages have reached no queue, as one node has seen it. */
export interface LosingExchange extends RecentLosses {
  readonly vhost: string;
  readonly exchange: string;
  /** Whether such losses are usual, because these messages only concern subscribers, and there are none. */
  readonly isUsual: boolean;
}

/** MQTT clients publish to this exchange, and often before others subscribe. */
const FOR_SUBSCRIBERS = 'amq.topic';

const byCount = (a: RecentLosses, b: RecentLosses): number => b.count - a.count;

/** Returns the exchanges that have lost the most messages recently. */
export function losingExchanges(topology: TopologyView, nowMs: number, max: number): LosingExchange[] {
  const found: LosingExchange[] = [];
  for (const { vhost, name } of topology.exchanges()) {
    const exchange = topology.exchange(vhost, name);
    const losses = exchange?.lost?.recent(nowMs);
    if (losses === undefined) continue;
    const isUsual = name === FOR_SUBSCRIBERS || (name !== DEFAULT_EXCHANGE && exchange!.bindingCount === 0);
    found.push({ vhost, exchange: name, isUsual, ...losses });
  }
  return found.sort(byCount).slice(0, max);
}

/** Adds up what all nodes have seen. */
export const togetherLost = (found: readonly LosingExchange[]): LosingExchange[] =>
  mergeByKey(
    found,
    ({ vhost, exchange }) => JSON.stringify([vhost, exchange]),
    (known, { count }) => ({ ...known, count: known.count + count }),
  ).sort(byCount);

export function losingProblem({ vhost, exchange, count, keys, isUsual }: LosingExchange): Problem {
  const [key = ''] = keys;
  const place = exchange === DEFAULT_EXCHANGE ? 'the default exchange' : `exchange ${exchange}`;
  return {
    level: isUsual ? 'note' : 'warning',
    text: `${messagesText(count)} of ${place} reached no queue in the last ${RECENT_MINUTES} minutes and ${count === 1 ? 'is' : 'are'} lost; last routing key: ${key}`,
    next: 'bind a queue to it, or correct the publisher; the route trace shows why no queue matches',
    command: commandIn(vhost, 'trace-route', exchange, key),
    about: { kind: 'exchange', vhost, name: exchange, key },
    kind: 'lost',
  };
}
