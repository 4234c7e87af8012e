import { commandIn, type FoundProblem, timeText } from '../../broker/operators/problem.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';

/** A longer wait is a warning, because few providers ask for one, and a wrong unit causes it easily. */
const USUAL_MS = 60 * 60_000;

interface Backoff {
  readonly vhost: string;
  readonly queue: string;
  readonly untilMs: number;
  readonly isLong: boolean;
}

/** Returns the queues led by this node that wait because of `pausesQueue`. */
export function backoffsOf(node: ClusterNode, max: number): Backoff[] {
  const { topology } = node.replicas.metadata.machine;
  const found: Backoff[] = [];
  for (const { machine, isServing, timeMs } of node.shardLeaders()) {
    for (const id of isServing ? machine.queueIds() : []) {
      const endMs = machine.browser.backoffEndMs(id);
      const record = endMs === undefined ? undefined : topology.queueById(id);
      if (endMs === undefined || record === undefined) continue;
      const [untilMs, isLong] = [machine.dayTimes.dayMs(endMs), endMs - timeMs > USUAL_MS];
      if (found.push({ vhost: record.vhost, queue: record.name, untilMs, isLong }) === max) return found;
    }
  }
  return found;
}

export const backoffProblem = ({ vhost, queue, untilMs, isLong }: Backoff): FoundProblem => ({
  level: isLong ? 'warning' : 'note',
  text: `queue ${queue} starts no job until ${timeText(untilMs)}, because a worker has asked for that (pausesQueue)`,
  next: 'wait, or end the wait with this command',
  command: commandIn(vhost, 'queues resume', queue),
  about: { kind: 'queue', vhost, name: queue },
});
