import { commandIn, type FoundProblem, formatCount } from '../../broker/operators/problem.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';

/** A queue that refuses publishes because of its length limit. */
interface FullQueue {
  readonly vhost: string;
  readonly queue: string;
  readonly refused: number;
}

/** Returns at most `max` such queues that this node leads. */
export function fullQueuesOf(node: ClusterNode, max: number): FullQueue[] {
  const { topology } = node.replicas.metadata.machine;
  const found: FullQueue[] = [];
  for (const leader of node.shardLeaders()) {
    if (!leader.isServing) continue;
    const { machine, timeMs } = leader;
    for (const id of machine.fullQueues(timeMs)) {
      if (found.length === max) return found;
      const record = topology.queueById(id);
      if (record) found.push({ vhost: record.vhost, queue: record.name, refused: machine.queueEndings(id)!.refused });
    }
  }
  return found;
}

export const fullQueueProblem = ({ vhost, queue, refused }: FullQueue): FoundProblem => ({
  level: 'warning',
  text: `queue ${queue} has refused ${refused === 1 ? 'a publish' : `${formatCount(refused)} publishes`}, because it was full`,
  next: 'start more consumers, or raise its length limit; this command shows where the limit is set',
  command: commandIn(vhost, 'queues settings', queue),
  about: { kind: 'queue', vhost, name: queue },
});
