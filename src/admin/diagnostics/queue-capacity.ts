import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import type { LengthLimit } from '../../queue/commands/queue-config.ts';
import type { QueueCounts } from '../../queue/rules/managing/queue-counts.ts';
import type { ClusterLists } from '../rows/cluster-queries.ts';

/** `partly full`: only some partitions are full. `unknown`: a leader does not respond. */
export type Shortage = 'full' | 'partly full' | 'unknown';

export interface CapacityDependencies {
  readonly gateway: Pick<ClusterGateway, 'settings'>;
  readonly lists: Pick<ClusterLists, 'queueStatistics' | 'statisticsOfPartitions'>;
}

/** Whether a message of one byte would exceed the limit. */
const isFull = ({ ready, resting, bytes, unackedBytes }: QueueCounts, limit: LengthLimit): boolean =>
  ready + resting >= (limit.maxMessages ?? Number.POSITIVE_INFINITY) ||
  bytes - unackedBytes >= (limit.maxBytes ?? Number.POSITIVE_INFINITY);

/** Returns the names of those queues whose length limit refuses messages now, or may do so. */
export async function shortagesOf(
  { gateway, lists }: CapacityDependencies,
  queues: readonly QueueRecord[],
): Promise<ReadonlyMap<string, Shortage>> {
  const limited = queues.flatMap(queue => {
    const { length } = gateway.settings.of(queue);
    return length === undefined || length.overflow === 'drop-head' ? [] : { queue, length };
  });
  const found = new Map<string, Shortage>();
  if (limited.length === 0) return found;
  const whole = await lists.queueStatistics(limited.map(({ queue }) => queue.id));
  for (const { queue, length } of limited) {
    const counts =
      queue.siblings === undefined
        ? [whole.get(queue.id)]
        : (await lists.statisticsOfPartitions(queue)).slice(0, queue.partCount);
    const full = counts.filter(one => one !== undefined && isFull(one, length)).length;
    if (full > 0) found.set(queue.name, full === counts.length ? 'full' : 'partly full');
    else if (counts.includes(undefined)) found.set(queue.name, 'unknown');
  }
  return found;
}
