import type { ClusterState } from '../../../broker/operators/cluster-state.ts';

/**
 * The state of the cluster with the fields of `warren status --json`. The list of queues is left out for users who may not see their names.
 */
export function clusterJson(state: ClusterState, maySeeQueues: boolean) {
  const { cluster, nodes, shards, upgrade, queueCount, messages, waiting, brokenLinks } = state;
  const { stuckQueues, droppingQueues } = state;
  return {
    cluster: { id: cluster.id, name: cluster.name, copyId: cluster.copyId },
    nodes: nodes.map(({ name, id, pid, up, downSinceMs, address, diskAlarm, memoryAlarm, connections }) => ({
      name,
      id,
      pid: pid ?? null,
      up,
      downSinceMs,
      address,
      diskAlarm,
      memoryAlarm,
      connections: connections ?? null,
    })),
    shards: shards.map(({ id, leader, replicas, term, commit, lag, problem }) => ({
      id,
      leader: leader ?? null,
      replicas: [...replicas],
      term,
      commit,
      lag: lag ?? null,
      problem: problem ?? null,
    })),
    upgrade: {
      version: upgrade.version,
      newestVersion: upgrade.newestVersion,
      waitsFor: upgrade.waitsFor.map(({ name }) => name),
    },
    queueCount,
    ready: messages?.ready ?? null,
    unacked: messages?.unacked ?? null,
    waiting: waiting ?? null,
    brokenLinks: brokenLinks.map(({ node, other, over }) => ({ node, other, over: over ?? null })),
    stuckQueues: maySeeQueues ? stuckQueues.map(queue => ({ ...queue })) : [],
    droppingQueues: maySeeQueues
      ? droppingQueues.map(({ vhost, queue, dropped, reason, isFailure }) => ({
          vhost,
          queue,
          dropped,
          reason,
          failed: isFailure,
        }))
      : [],
  };
}
