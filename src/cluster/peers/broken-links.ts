import type { NodeId } from '../../lib/ids.ts';

/** A link of a node; `over`: the third node that forwards its frames. */
export interface LinkReport {
  readonly to: NodeId;
  readonly over?: string | undefined;
}

export interface BrokenLink<Node = string> {
  readonly node: Node;
  readonly other: Node;
  /** The node through which the two communicate; undefined if there is none. */
  readonly over: string | undefined;
}

/**
 * Returns pairs of running nodes without a connection to each other. A node that does not answer counts as running if another node is
 * connected to it. `filling`: nodes that are receiving replicas. They are so busy
 * that connections are lost and opened again, which is no fault of the network.
 */
export function brokenLinks(
  reports: ReadonlyMap<NodeId, readonly LinkReport[]>,
  filling: ReadonlySet<NodeId> = new Set(),
): BrokenLink<NodeId>[] {
  const running = new Set(reports.keys());
  for (const links of reports.values()) for (const { to } of links) running.add(to);
  for (const node of filling) running.delete(node);
  const nodes = [...running].sort((a, b) => a - b);
  const pairs = nodes.flatMap((node, at) => nodes.slice(at + 1).map(other => ({ node, other })));
  return pairs.flatMap(({ node, other }) => {
    const ends = [
      { links: reports.get(node), to: other },
      { links: reports.get(other), to: node },
    ].filter(({ links }) => links !== undefined);
    const found = ends.map(({ links, to }) => links!.find(link => link.to === to));
    if (found.every(link => link !== undefined && link.over === undefined)) return [];
    return [{ node, other, over: found.find(link => link?.over !== undefined)?.over }];
  });
}

/** Returns nodes that are receiving a replica: they do not vote in its shard yet. `voters` is undefined if the leader is unknown. */
export const fillingNodes = (
  shards: readonly { readonly replicas: readonly NodeId[]; readonly voters: readonly NodeId[] | undefined }[],
): ReadonlySet<NodeId> =>
  new Set(shards.flatMap(({ replicas, voters }) => replicas.filter(node => voters?.includes(node) === false)));
