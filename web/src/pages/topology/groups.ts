import type { TopologyEdge } from '../../../../src/http-api/topology.ts';
import type { Topology, TopologyNode } from '../../lib/counts.ts';

/** Nodes with the same incoming edges and no outgoing ones. They are drawn as one block, so that hundreds of them are readable. */
export interface Group {
  readonly id: string;
  readonly members: readonly TopologyNode[];
}

const MEMBERS_MIN = 8;

/** The edges to the members of a group, drawn as one. */
export interface GroupedEdge extends TopologyEdge {
  readonly ends: ReadonlySet<string>;
}

interface Grouped {
  readonly groups: readonly Group[];
  readonly edges: readonly GroupedEdge[];
}

/** A single node is a group of one, with the id of the node. */
export function grouped({ nodes, edges }: Pick<Topology, 'nodes' | 'edges'>): Grouped {
  const sources = new Map<string, string[]>(nodes.map(({ id }) => [id, []]));
  const leading = new Set(edges.map(({ from }) => from));
  for (const { from, to, kind } of edges) sources.get(to)?.push(`${kind} ${from}`);
  const alike = new Map<string, TopologyNode[]>();
  for (const node of nodes) {
    const key = leading.has(node.id) ? node.id : JSON.stringify(sources.get(node.id)!.toSorted());
    const others = alike.get(key);
    if (others === undefined) alike.set(key, [node]);
    else others.push(node);
  }
  const groups = [...alike].flatMap(([key, members]): Group[] =>
    members.length >= MEMBERS_MIN
      ? [{ id: `group ${key}`, members }]
      : members.map(member => ({ id: member.id, members: [member] })),
  );
  const groupOf = new Map(groups.flatMap(group => group.members.map(({ id }) => [id, group] as const)));
  const joined = new Map<string, GroupedEdge>();
  for (const edge of edges) {
    const group = groupOf.get(edge.to);
    if (group === undefined || !groupOf.has(edge.from)) continue;
    const key = JSON.stringify([edge.from, edge.kind, group.id]);
    const before = joined.get(key);
    joined.set(key, {
      ...edge,
      to: group.id,
      label: before === undefined || before.label === edge.label ? edge.label : '',
      count: (before?.count ?? 0) + (edge.count ?? 1),
      ends: new Set([...(before?.ends ?? []), edge.to]),
    });
  }
  return { groups, edges: [...joined.values()] };
}
