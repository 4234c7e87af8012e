import type { DroppingQueue } from '../../broker/operators/cluster-state.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import type { DropReason } from '../../cluster/dropping-queues.ts';
import type { QueueId } from '../../lib/ids.ts';
import { mergeByKey } from '../../lib/maps.ts';
import { withPartition } from '../../queue/commands/partition-numbers.ts';
import type { QueueEndings } from '../../queue/views/shard-view.ts';

/** A queue that has dropped messages while this node led it. */
export interface DropReport extends DroppingQueue {
  readonly id: QueueId;
  /** The queue's own count, under all leaders. Undefined if it does not count this reason separately. */
  readonly total: number | undefined;
}

/** Leaves out deleted queues, and the failed jobs that the settings of their job queue do not keep. */
export function droppingQueuesOf(node: ClusterNode, max: number): DropReport[] {
  const { deadLetters, nodeSession, replicas, volatileMachine } = node;
  const { topology } = replicas.metadata.machine;
  return deadLetters.dropping
    .list(max, id => topology.queueById(id) !== undefined)
    .filter(({ id, why }) => {
      const { keptFailed = {} } = nodeSession?.settings.policies.ofQueue(topology.queueById(id)!) ?? {};
      return !((why === 'expired' && 'message-ttl' in keptFailed) || (why === 'maxlen' && 'max-length' in keptFailed));
    })
    .map(({ why, ...drops }) => {
      const { home } = topology.queueById(drops.id)!;
      const machine = home.kind === 'shard' ? replicas.shard(home.group)?.machine : volatileMachine;
      const endings = machine?.queueEndings(drops.id);
      const total = endings && totalOf(withPartition(endings, machine!.otherPartition(drops.id)), why);
      return { ...drops, total };
    });
}

/** The number of messages dropped for this reason. Undefined if some messages may have become dead letters. */
export function totalOf(
  { expired, maxlen, rejected, deliveryLimit, dropped, cycled }: QueueEndings,
  why: DropReason,
): number | undefined {
  if (why === 'cycle') return cycled;
  if (why === 'no-way' || why === 'deleted' || dropped !== expired + maxlen + rejected + deliveryLimit)
    return undefined;
  return { expired, maxlen, rejected, delivery_limit: deliveryLimit }[why];
}

/** Combines the reports of all nodes that have led a queue, with one row for each queue and reason. */
export function togetherDropped(reports: readonly DropReport[]): DroppingQueue[] {
  const byId = mergeByKey(
    reports,
    ({ id, reason }) => `${id} ${reason}`,
    (known, next) => ({
      ...next,
      dropped: known.dropped + next.dropped,
      total: Math.max(known.total ?? 0, next.total ?? 0),
    }),
  );
  // The partitions of a queue have different ids (R34).
  return mergeByKey<DroppingQueue>(
    byId.map(({ id: _, total, dropped, ...about }) => ({ ...about, dropped: total || dropped })),
    ({ vhost, queue, reason }) => JSON.stringify([vhost, queue, reason]),
    (known, next) => ({ ...next, dropped: known.dropped + next.dropped }),
  );
}
