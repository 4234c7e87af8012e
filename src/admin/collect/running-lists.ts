import type { ClusterNode } from '../../cluster/cluster-node.ts';
import type { ClusterQueries, RunningRows } from '../rows/cluster-queries.ts';

/** The work of this node. */
export type OwnWork = { readonly [Kind in keyof RunningRows]: () => readonly RunningRows[Kind][] };

/** Lets this node answer for its work, and returns the function that lists the work of all nodes. */
export function runningLists({ calls }: ClusterNode, own: OwnWork): ClusterQueries['running'] {
  for (const kind of Object.keys(own) as (keyof RunningRows)[]) calls.handle(kind, own[kind]);
  return async <Kind extends keyof RunningRows>(kind: Kind) => {
    const all = await calls.all<readonly RunningRows[Kind][]>(kind, null);
    return all.flatMap(({ node, response = [] }) => response.map(row => ({ ...row, node })));
  };
}
