import type { ClusterNode } from '../../cluster/cluster-node.ts';

/** A queue that forgets ids or job states too early, because there are too many. */
interface ForgetfulQueue {
  readonly vhost: string;
  readonly queue: string;
  /** How long it remembers an id at present, and how long its settings ask for. */
  readonly knownMs: number;
  readonly wantedMs: number;
  /** Whether an argument of the queue sets the number of ids, which no policy can change. */
  readonly isSizeOwn: boolean;
}

/** The argument that limits each kind of memory. */
const SIZES = { shortWindows: 'x-cache-size', shortTracking: 'x-track-max' } as const;

/** Returns at most `max` such queues that this node leads. */
export function forgetfulQueuesOf(node: ClusterNode, max: number, kind: keyof typeof SIZES): ForgetfulQueue[] {
  const forgetful: ForgetfulQueue[] = [];
  const { topology } = node.replicas.metadata.machine;
  for (const { machine, isServing } of node.shardLeaders()) {
    if (!isServing) continue;
    for (const { vhost, name: queue, knownMs, wantedMs } of machine[kind]()) {
      if (forgetful.length === max) return forgetful;
      const isSizeOwn = topology.queue(vhost, queue)?.arguments.has(SIZES[kind]) ?? false;
      forgetful.push({ vhost, queue, knownMs, wantedMs, isSizeOwn });
    }
  }
  return forgetful;
}
