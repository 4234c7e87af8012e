import { commandIn, type FoundProblem, messagesText, timeText } from '../../broker/operators/problem.ts';
import type { AwaitedWorker } from '../../broker/session/listing/node-stop.ts';
import { SILENT_MS } from '../../broker/session/listing/silence.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import type { LedLease } from '../rows/cluster-queries.ts';

/** The leases in the queues and partitions that this node leads. No node has a connection for them (R41). */
export function ledLeases(node: ClusterNode): LedLease[] {
  const { topology } = node.replicas.metadata.machine;
  return [...node.shardLeaders()].flatMap(({ isServing, machine, timeMs }) =>
    (isServing ? machine.leasedQueues() : []).flatMap(id => {
      const record = topology.queueById(id);
      if (record === undefined) return [];
      return machine.browser.leases(id).map(({ worker, messages, progressMs }) => ({
        vhost: record.vhost,
        queue: record.name,
        worker,
        messages,
        silentMs: Math.max(0, timeMs - progressMs),
        isOfPartition: record.siblings !== undefined || record.previous !== undefined,
      }));
    }),
  );
}

/** Lists the workers that hold leases in the replicas on this node, so that a stopping node can wait for them. */
export function leasedWorkers({ replicas }: ClusterNode): AwaitedWorker[] {
  const { topology } = replicas.metadata.machine;
  return [...replicas.shards()].flatMap(({ machine }) =>
    machine.leasedQueues().flatMap(id => {
      const queue = topology.queueById(id)?.name;
      if (queue === undefined) return [];
      const leases = machine.browser.leases(id).filter(({ isReleased }) => !isReleased);
      return leases.map(({ worker, messages }) => ({
        kind: 'lease' as const,
        connection: '',
        clientName: worker,
        user: '',
        queue,
        jobs: messages,
        ended: 0,
      }));
    }),
  );
}

export function silentLeasesOf(node: ClusterNode, max: number, wallMs: number) {
  const silent = ledLeases(node).filter(({ silentMs }) => silentMs >= SILENT_MS);
  return silent
    .sort((a, b) => b.silentMs - a.silentMs)
    .slice(0, max)
    .map(({ vhost, queue, worker, messages, silentMs }) => ({
      vhost,
      queue,
      worker,
      messages,
      sinceMs: wallMs - silentMs,
    }));
}

export function silentLeaseProblem(found: ReturnType<typeof silentLeasesOf>[number]): FoundProblem {
  const { vhost, queue, worker, messages, sinceMs } = found;
  return {
    level: 'warning',
    text: `client ${worker} holds ${messagesText(messages)} of queue ${queue} by a lease, and ${messages === 1 ? 'it' : 'the oldest'} has made no progress since ${timeText(sinceMs)}`,
    next: 'check whether it still works; if you release its lease, other workers get its jobs',
    command: commandIn(vhost, 'queues leases', queue),
    kind: 'silent-lease',
    about: { kind: 'queue', vhost, name: queue },
    atMs: sinceMs,
  };
}

/** The queues with a lease in one of several partitions. The leaders of the others do not know of its worker. */
export function dividedLeasesOf(node: ClusterNode, max: number) {
  const leases = ledLeases(node).filter(({ isOfPartition }) => isOfPartition);
  return [
    ...new Map(leases.map(({ vhost, queue }) => [JSON.stringify([vhost, queue]), { vhost, queue }])).values(),
  ].slice(0, max);
}
