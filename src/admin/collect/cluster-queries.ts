import type { SampleRange } from '../../broker/operators/samples.ts';
import { awaitedTexts } from '../../broker/session/listing/node-stop.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import type { ClusterQueries } from '../rows/cluster-queries.ts';
import { askLeader } from './ask-leader.ts';
import { type ClusterListsDependencies, NodeLists } from './cluster-lists.ts';
import type { StatusCollector } from './cluster-status.ts';
import { homesOf } from './dead-letter-pages.ts';
import { DelayedLists } from './delayed-lists.ts';
import { leaderResponses } from './leader-responses.ts';
import type { MessageGroupCounterDependencies } from './message-group-counter.ts';
import { type OwnWork, runningLists } from './running-lists.ts';

export interface ClusterQueriesDependencies extends ClusterListsDependencies, MessageGroupCounterDependencies {
  readonly status: StatusCollector;
  readonly work: OwnWork;
}

/** Lets this node handle queries of other nodes, and returns the queries that it can ask. */
export function clusterQueries(node: ClusterNode, deps: ClusterQueriesDependencies) {
  const delayed = new DelayedLists(node);
  return {
    ask: askLeader(node, leaderResponses(node, deps)),
    lists: new NodeLists(node, deps),
    delayed: (exchange, from) => delayed.page(exchange, from),
    shards: () => node.replicas.metadata.machine.shards.groups,
    lineage: () => `${node.formation.clusterId}.${node.replicas.metadata.machine.shards.lastEpoch}`,
    homes: () => homesOf(node),
    running: runningLists(node, deps.work),
    state: (range?: SampleRange) => deps.status.collect(range),
    members: async () => {
      const rows = await node.members.overview.list();
      const nodes = rows.some(({ isStopping }) => isStopping) ? (await deps.status.collect()).nodes : [];
      return rows.map(row => {
        const stop = nodes.find(({ id }) => id === row.id)?.facts?.stop;
        return { ...row, waitsFor: stop === undefined ? [] : awaitedTexts(stop) };
      });
    },
  } satisfies ClusterQueries;
}
