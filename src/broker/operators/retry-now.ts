import { REMOVED_MAX } from '../../queue/commands/limits.ts';
import { ask } from '../gateway/ask-home.ts';
import type { ClusterGateway, Decision } from '../gateway/gateway.ts';
import { locationsOf, type QueueRecord } from '../records/topology-records.ts';
import { positionsAt } from './partition-positions.ts';
import type { QueuedMessageRow } from './queued-message.ts';

/**
 * Ends the retry delays of the messages in `rows`, and returns how many it has ended. A job that has failed again since `rows` was read
 * keeps its new delay. Returns undefined if the queue is moving or this node was fenced; some delays may have ended even so.
 */
export async function retryNow(
  gateway: Pick<ClusterGateway, 'home' | 'settings' | 'topology'>,
  queue: QueueRecord,
  rows: readonly Pick<QueuedMessageRow, 'position' | 'returns'>[],
): Promise<number | undefined> {
  const current = gateway.topology.current(queue);
  const asked: Promise<Decision | undefined>[] = [];
  for (const [i, partition] of locationsOf(current).entries()) {
    const home = gateway.home(partition.home);
    if (home === undefined) return undefined;
    home.introduce(partition.id, gateway.settings.of(partition));
    const all = positionsAt(current, i, rows).map(({ position, returns }) => ({ position, failures: returns }));
    for (let at = 0; at < all.length; at += REMOVED_MAX)
      asked.push(ask(home, { kind: 'retry-now', queue: partition.id, retries: all.slice(at, at + REMOVED_MAX) }));
  }
  let count = 0;
  for (const decision of await Promise.all(asked)) {
    if (decision?.kind === 'retried') count += decision.messages;
    // `no-such-queue` counts as 0 messages. Any other answer leaves the count unknown.
    else if (decision?.kind !== 'no-such-queue') return undefined;
  }
  return count;
}
