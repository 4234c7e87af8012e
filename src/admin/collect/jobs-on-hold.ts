import { commandIn, type FoundProblem, formatCount } from '../../broker/operators/problem.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';

interface QueueOnHold {
  readonly vhost: string;
  readonly queue: string;
  readonly jobs: number;
  readonly groups: number;
}

/** Returns the queues led by this node that have jobs on hold. */
export function queuesOnHoldOf(node: ClusterNode, max: number): QueueOnHold[] {
  const { topology } = node.replicas.metadata.machine;
  const found: QueueOnHold[] = [];
  for (const leader of node.shardLeaders()) {
    for (const { queue: id, jobs, groups } of leader.isServing ? leader.machine.browser.jobsOnHold() : []) {
      const record = topology.queueById(id);
      if (record !== undefined && found.push({ vhost: record.vhost, queue: record.name, jobs, groups }) === max)
        return found;
    }
  }
  return found;
}

/** Adds up the partitions of each queue. The jobs on hold of one group are all in one partition. */
export const togetherOnHold = (found: readonly QueueOnHold[]): QueueOnHold[] =>
  Array.from(Map.groupBy(found, ({ vhost, queue }) => JSON.stringify([vhost, queue])).values(), partitions => ({
    ...partitions[0]!,
    jobs: partitions.reduce((sum, { jobs }) => sum + jobs, 0),
    groups: partitions.reduce((sum, { groups }) => sum + groups, 0),
  }));

function onHoldText({ queue, jobs, groups }: QueueOnHold): string {
  const failed = jobs === 1 ? 'a failed job' : `${formatCount(jobs)} failed jobs`;
  if (groups === 0) return `queue ${queue} keeps ${failed} on hold, for lack of a dead-letter exchange`;
  return `in queue ${queue}, ${groups === 1 ? '1 group waits' : `${formatCount(groups)} groups wait`} behind ${failed}`;
}

export const onHoldProblem = ({ vhost, queue, jobs, groups }: QueueOnHold): FoundProblem => ({
  level: 'warning',
  text: onHoldText({ vhost, queue, jobs, groups }),
  next: `remove the cause, which this command shows; then retry the jobs with ${commandIn(vhost, 'messages redrive', queue)}, or cancel or delete them`,
  command: commandIn(vhost, 'messages failures', queue),
  kind: 'on-hold',
  about: { kind: 'queue', vhost, name: queue },
});
