import { graphlib, layout } from '@dagrejs/dagre';
import type { TopologyEdge } from '../../../../src/http-api/topology.ts';
import type { Topology } from '../../lib/counts.ts';
import { type Group, type GroupedEdge, grouped } from './groups.ts';
import { columnsOf, loopOf, type Placed, type Point, pathOf } from './ways.ts';

interface Way {
  readonly edge: GroupedEdge;
  /** For the attribute `d` of a path. */
  readonly path: string;
  readonly middle: Point;
}

export interface Picture {
  readonly width: number;
  readonly height: number;
  readonly places: ReadonlyMap<string, Placed>;
  /** The frames around the nodes of a group. */
  readonly frames: readonly Placed[];
  readonly ways: readonly Way[];
}

const NAME_LENGTH_MAX = 34;
const CHARACTER_PX = 7.5;
const NODE_HEIGHT_PX = 42;
/** The space between the nodes of a block. */
const GAP_PX = 8;
/** The minimum width of a node, for the numbers below its name. */
const NODE_WIDTH_PX_MIN = 172;
const LABEL_CHARACTER_PX = 6.6;
/** Up to this length, a label has several routing keys. */
const LABEL_LENGTH_MAX = 24;
const LABEL_HEIGHT_PX = 16;
/** The maximum number of edges with labels. Above it, only those of the selected node have labels. */
const LABELS_MAX = 60;
/** The maximum number of edges that the layout considers; the others are straight lines. Its time grows faster than their number. */
const LAID_OUT_MAX = 300;

export const shortName = (name: string): string =>
  name.length > NAME_LENGTH_MAX ? `${name.slice(0, NAME_LENGTH_MAX - 12)}…${name.slice(-11)}` : name;

export const hasLabels = (ways: readonly unknown[]): boolean => ways.length <= LABELS_MAX;

/** The routing keys, or the first one and the number of the others. */
export function labelOf({ kind, label, count = 1 }: TopologyEdge): string {
  if (kind !== 'binding' || count === 1) return shortName(label);
  if (label === '') return `${count} bindings`;
  if (label.length <= LABEL_LENGTH_MAX) return label;
  return `${shortName(label.split(', ')[0]!)} +${count - 1}`;
}

/** Lays out the nodes from left to right, in the direction of the messages. */
export function drawn(topology: Pick<Topology, 'nodes' | 'edges'>): Picture {
  const { groups, edges: all } = grouped(topology);
  const { edges, others } = split(all);
  const areLabelled = hasLabels(all);
  const graph = new graphlib.Graph({ multigraph: true });
  graph.setGraph({
    rankdir: 'LR',
    nodesep: 12,
    edgesep: 8,
    ranksep: areLabelled ? 84 : 130,
    rankalign: 'top',
    marginx: 24,
    marginy: 24,
  });
  for (const group of groups) graph.setNode(group.id, sizeOf(group));
  edges.forEach((edge, i) => {
    const room = { width: labelOf(edge).length * LABEL_CHARACTER_PX, height: LABEL_HEIGHT_PX, labelpos: 'c' };
    graph.setEdge(edge.from, edge.to, areLabelled ? room : {}, String(i));
  });
  layout(graph);
  const blocks = groups.map(group => ({ group, place: graph.node(group.id) as unknown as Placed }));
  const placeOf = new Map(blocks.map(({ group, place }) => [group.id, place]));
  const laid = edges.map((edge, i) => ({
    edge,
    ...(graph.edge(edge.from, edge.to, String(i)) as unknown as DrawnEdge),
  }));
  const labels = laid.flatMap(({ edge, x, width = 0 }) =>
    x === undefined || edge.from === edge.to ? [] : [{ x, width }],
  );
  const columns = columnsOf([...placeOf.values(), ...labels]);
  const ways = laid.map(({ edge, points, x, y }) => {
    const middle = x === undefined || y === undefined ? points[Math.floor(points.length / 2)]! : { x, y };
    const [from, to] = [placeOf.get(edge.from)!, placeOf.get(edge.to)!];
    return { edge, path: from === to ? loopOf(points) : pathOf(from, points.slice(1, -1), to, columns), middle };
  });
  const { width = 0, height = 0 } = graph.graph() as { readonly width?: number; readonly height?: number };
  return {
    // The width and height of an empty graph are −∞.
    width: Math.max(0, width),
    height: Math.max(0, height),
    places: new Map(blocks.flatMap(({ group, place }) => placesIn(group, place))),
    frames: blocks.filter(({ group }) => group.members.length > 1).map(({ place }) => place),
    ways: [...ways, ...others.map(edge => straight(edge, placeOf.get(edge.from)!, placeOf.get(edge.to)!))],
  };
}

/** The edges that the layout considers: first one to each group, so that no group is isolated. */
function split(all: readonly GroupedEdge[]) {
  const reached = new Set<string>();
  const isFirst = new Set(all.filter(({ to }) => !reached.has(to) && reached.add(to)));
  const inOrder = [...isFirst, ...all.filter(edge => !isFirst.has(edge))];
  return { edges: inOrder.slice(0, LAID_OUT_MAX), others: inOrder.slice(LAID_OUT_MAX) };
}

function straight(edge: GroupedEdge, from: Placed, to: Placed): Way {
  const side = from.x < to.x ? 1 : -1;
  const [start, end] = [from.x + (side * from.width) / 2, to.x - (side * to.width) / 2];
  return {
    edge,
    path: `M${start},${from.y} L${end},${to.y}`,
    middle: { x: (start + end) / 2, y: (from.y + to.y) / 2 },
  };
}

const widthOf = (members: Group['members']): number =>
  Math.max(
    ...members.map(({ name }) =>
      Math.max(NODE_WIDTH_PX_MIN, shortName(name || '(default)').length * CHARACTER_PX + 28),
    ),
  );

/** The number of columns of a block that is about twice as wide as high. */
function columnCountOf({ members }: Group): number {
  const ratio = (2 * (NODE_HEIGHT_PX + GAP_PX)) / (widthOf(members) + GAP_PX);
  return Math.max(1, Math.round(Math.sqrt(members.length * ratio)));
}

function sizeOf(group: Group): { readonly width: number; readonly height: number } {
  const width = widthOf(group.members);
  if (group.members.length === 1) return { width, height: NODE_HEIGHT_PX };
  const columns = columnCountOf(group);
  const rows = Math.ceil(group.members.length / columns);
  return { width: columns * (width + GAP_PX) + GAP_PX, height: rows * (NODE_HEIGHT_PX + GAP_PX) + GAP_PX };
}

function placesIn(group: Group, block: Placed): (readonly [string, Placed])[] {
  const { members } = group;
  if (members.length === 1) return [[members[0]!.id, block]];
  const [width, columns] = [widthOf(members), columnCountOf(group)];
  const left = block.x - block.width / 2 + GAP_PX + width / 2;
  const top = block.y - block.height / 2 + GAP_PX + NODE_HEIGHT_PX / 2;
  return members.map(({ id }, i) => {
    const x = left + (i % columns) * (width + GAP_PX);
    const y = top + Math.floor(i / columns) * (NODE_HEIGHT_PX + GAP_PX);
    return [id, { x, y, width, height: NODE_HEIGHT_PX }];
  });
}

interface DrawnEdge extends Partial<Point> {
  readonly points: readonly Point[];
  /** The width of its label. */
  readonly width?: number;
}
