import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import type { QueueStatistics } from '../../broker/operators/queue-statistics.ts';
import { DEFAULT_EXCHANGE } from '../../broker/port/names.ts';
import {
  type BindingRecord,
  destinationExchange,
  destinationQueue,
  type ExchangeRecord,
  type QueueRecord,
} from '../../broker/records/topology-records.ts';
import { queueKind } from '../../broker/session/listing/traffic.ts';
import type { QueueRow } from '../rows/cluster-queries.ts';
import { alike, patternOf } from './alike.ts';

/** The maximum number of nodes in a readable graph. Beyond it, similar exchanges and queues are drawn as one node. */
const NODES_MAX = 120;
/** Up to this number, each exchange has its own node. */
const SINGLE_EXCHANGES_MAX = 40;
/** The maximum number of keys in the label of an edge. */
const KEYS_SHOWN = 3;
/** The number of steps between two pauses for other work of the event loop (R10). */
const STEPS_PER_TURN = 2_000;

type NodeKind = 'exchange' | 'queue' | 'cluster';

/** `queue:NAME`, `exchange:NAME`, or `cluster:NAME` for another cluster. */
export type GraphId = `${NodeKind}:${string}`;

export interface GraphEdge {
  readonly from: GraphId;
  readonly to: GraphId;
  readonly kind: 'binding' | 'alternate' | 'dead-letter' | 'federation';
  /** Some routing keys, or names of upstreams. */
  readonly label: string;
  /** The number of bindings between the two nodes. */
  readonly count: number;
}

/**
 * A queue, an exchange, or another cluster. Counts and rates are those of queues. They are undefined while one of the queues has no leader.
 */
export interface GraphNode {
  readonly id: GraphId;
  readonly kind: NodeKind;
  /** For several objects, the common pattern of their names, such as `payments.*.*`. */
  readonly name: string;
  readonly type: string;
  readonly messages?: number;
  readonly consumers?: number;
  /** The number of similar objects in this node. Counts and rates are their sums, and `id` is that of the first one. */
  readonly members?: number;
  /** Messages per second. */
  readonly publishRate?: number;
  readonly deliverRate?: number;
}

export interface TopologyGraph {
  readonly nodes: readonly GraphNode[];
  readonly edges: readonly GraphEdge[];
  /** The number of exchanges and queues that are not in the graph. */
  readonly leftOut: number;
}

export interface GraphRequest {
  readonly vhost: string;
  /** The first node. Undefined for the whole vhost. */
  readonly around: GraphId | undefined;
  /** The maximum number of steps from `around`, in both directions. */
  readonly depth: number;
  /** Says whether a name is wanted. The graph then contains these objects and their neighbours. Undefined for all. */
  readonly isWanted?: ((name: string) => boolean) | undefined;
  /** Connections to and from other clusters. Undefined to leave them out. */
  readonly neighbours?: readonly KeyedEdge[];
}

export type KeyedEdge = Omit<GraphEdge, 'label' | 'count'> & { readonly key: string };

/** All bindings or dead letters between the same two nodes. There may be thousands. */
interface MergedEdges extends Omit<KeyedEdge, 'key'> {
  readonly keys: Set<string>;
  count: number;
}

export const idOf = (kind: NodeKind, name: string): GraphId => `${kind}:${name}`;

export interface GraphSources {
  readonly queueRows: (queues: readonly QueueRecord[]) => Promise<(queue: QueueRecord) => QueueRow>;
  readonly nextTurn: () => Promise<void>;
}

/** Returns the exchanges and queues of a vhost and their connections. Undefined if `around` does not exist. */
export async function topologyGraph(
  gateway: Pick<ClusterGateway, 'topology' | 'settings'>,
  { vhost, around, depth, isWanted, neighbours = [] }: GraphRequest,
  { queueRows, nextTurn }: GraphSources,
): Promise<TopologyGraph | undefined> {
  const { topology } = gateway;
  const forward = new Map<GraphId, Map<string, MergedEdges>>();
  const back = new Map<GraphId, Map<string, MergedEdges>>();
  const exchanges = new Map(topology.exchanges(vhost).map(record => [idOf('exchange', record.name), record] as const));
  const queues = new Map(topology.shownQueues(vhost).map(record => [idOf('queue', record.name), record] as const));
  const clusters = new Set(neighbours.flatMap(({ from, to }) => [from, to]).filter(isCluster));
  let steps = 0;
  const pause = async (): Promise<void> => {
    if (++steps % STEPS_PER_TURN === 0) await nextTurn();
  };
  const isThere = (id: GraphId): boolean => exchanges.has(id) || queues.has(id) || clusters.has(id);
  for (const edge of edgesIn(gateway, vhost, [...exchanges.values()], queues, neighbours)) {
    await pause();
    if (edge === undefined) continue;
    const noted = note(forward, edge);
    back.getOrInsertComputed(edge.to, () => new Map()).set(`${edge.kind} ${edge.from}`, noted);
  }
  if (around !== undefined && !isThere(around)) return undefined;
  const nextOf = (id: GraphId): GraphId[] => Array.from(forward.get(id)?.values() ?? [], ({ to }) => to);
  const lastOf = (id: GraphId): GraphId[] => Array.from(back.get(id)?.values() ?? [], ({ from }) => from);
  // Unused exchanges are left out, because every vhost has seven predefined ones.
  const all = [...exchanges.keys(), ...queues.keys(), ...clusters];
  const used = all.filter(id => queues.has(id) || forward.has(id) || back.has(id));
  const nameOf = (id: GraphId): string => id.slice(id.indexOf(':') + 1);
  const opened = isWanted && used.filter(id => isWanted(nameOf(id)));
  const near = opened && new Set(opened.flatMap(id => [id, ...nextOf(id), ...lastOf(id)]));
  const wanted =
    around === undefined
      ? used.filter(id => near?.has(id) ?? true)
      : [...new Set([...reached(around, depth, nextOf), ...reached(around, depth, lastOf)])].filter(isThere);
  const areSingle = wanted.filter(id => exchanges.has(id)).length <= SINGLE_EXCHANGES_MAX;
  const things = {
    ids: wanted,
    nameOf,
    kindOf: (id: GraphId): string | undefined => {
      const queue = queues.get(id);
      if (id === around) return undefined;
      if (isCluster(id)) return 'cluster';
      if (queue === undefined && areSingle) return undefined;
      return queue === undefined ? `exchange ${exchanges.get(id)!.type}` : `queue ${queueKind(queue)}`;
    },
    *waysOf(id: GraphId) {
      for (const { kind, to } of forward.get(id)?.values() ?? []) yield { role: `${kind} to`, other: to };
      for (const { kind, from } of back.get(id)?.values() ?? []) yield { role: `${kind} from`, other: from };
    },
    opened,
  };
  const groups = wanted.length <= NODES_MAX ? wanted.map(id => [id]) : await alike(things, NODES_MAX, pause);
  const shown = groups.slice(0, NODES_MAX);
  const standsFor = new Map(shown.flatMap(group => group.map(id => [id, group[0]!] as const)));
  const rowOf = await queueRows([...standsFor.keys()].flatMap(id => queues.get(id) ?? []));
  const edges: GraphEdge[] = [];
  for (const group of shown) {
    const leaving = new Map<string, MergedEdges>();
    for (const id of group) {
      await pause();
      for (const edge of forward.get(id)?.values() ?? []) join(leaving, group[0]!, standsFor.get(edge.to), edge);
    }
    edges.push(...Array.from(leaving.values(), edgeOf));
  }
  const nodes: GraphNode[] = [];
  for (const group of shown) {
    const records = group.flatMap(id => queues.get(id) ?? []);
    const exchange = exchanges.get(group[0]!);
    const about =
      exchange !== undefined
        ? exchangeNode(exchange)
        : records.length > 0
          ? queueNode(records.map(rowOf))
          : clusterNode(group[0]!, nameOf(group[0]!));
    const together = { name: await patternOf(group.map(nameOf), pause), members: group.length };
    nodes.push(group.length === 1 ? about : { ...about, ...together });
  }
  return {
    nodes,
    edges,
    leftOut: wanted.length - standsFor.size,
  };
}

/** Adds a connection to those that leave a group. Without `to`, it leads to an object that is not in the graph. */
function join(
  leaving: Map<string, MergedEdges>,
  from: GraphId,
  to: GraphId | undefined,
  { kind, keys, count }: MergedEdges,
): void {
  if (to === undefined) return;
  const joined = leaving.getOrInsertComputed(`${kind} ${to}`, () => ({
    from,
    to,
    kind,
    keys: new Set<string>(),
    count: 0,
  }));
  joined.count += count;
  for (const key of keys) if (joined.keys.size <= KEYS_SHOWN) joined.keys.add(key);
}

const exchangeNode = ({ name, type }: ExchangeRecord): GraphNode => ({
  id: idOf('exchange', name),
  kind: 'exchange',
  name,
  type,
});

const isCluster = (id: GraphId): boolean => id.startsWith('cluster:');

const clusterNode = (id: GraphId, name: string): GraphNode => ({ id, kind: 'cluster', name, type: 'cluster' });

/** Returns the node for a queue, or for several with the sums of their counts. */
function queueNode(rows: readonly QueueRow[]): GraphNode {
  const { record } = rows[0]!;
  const { name } = record;
  const about = {
    id: idOf('queue', name),
    kind: 'queue',
    name,
    type: queueKind(record),
  } as const;
  const known = rows.flatMap(({ counts }) => counts ?? []);
  if (known.length < rows.length) return about;
  const sum = (numberIn: (counts: QueueStatistics) => number): number =>
    known.reduce((total, counts) => total + numberIn(counts), 0);
  return {
    ...about,
    messages: sum(({ ready, unacked, resting }) => ready + unacked + resting),
    consumers: sum(({ consumers }) => consumers),
    publishRate: sum(({ rates }) => rates?.published ?? 0),
    deliverRate: sum(({ rates }) => (rates?.delivered ?? 0) + (rates?.got ?? 0)),
  };
}

/** Yields undefined for each object without a connection, so that the caller can pause. */
function* edgesIn(
  { topology, settings }: Pick<ClusterGateway, 'topology' | 'settings'>,
  vhost: string,
  exchanges: readonly ExchangeRecord[],
  queues: ReadonlyMap<GraphId, QueueRecord>,
  neighbours: readonly KeyedEdge[],
): Generator<KeyedEdge | undefined> {
  yield* neighbours;
  for (const { name } of exchanges) {
    const exchange = topology.exchange(vhost, name);
    if (exchange === undefined) continue;
    const from = idOf('exchange', name);
    for (const binding of exchange.bindings()) {
      const to = endOf(topology, binding);
      yield to && { from, to, kind: 'binding', key: binding.routingKey };
    }
    const { alternate } = exchange;
    yield alternate === undefined ? undefined : { from, to: idOf('exchange', alternate), kind: 'alternate', key: '' };
  }
  for (const [from, queue] of queues) {
    const target = settings.of(queue).deadLetter;
    const key = target?.routingKey ?? '';
    const isDirect = target?.exchange === DEFAULT_EXCHANGE && key !== '';
    const to = target && (isDirect ? idOf('queue', key) : idOf('exchange', target.exchange));
    yield to && { from, to, kind: 'dead-letter', key };
  }
}

function endOf(topology: ClusterGateway['topology'], { destination }: BindingRecord): GraphId | undefined {
  const queue = destinationQueue(destination);
  const name = queue === undefined ? undefined : topology.queueById(queue)?.name;
  if (name !== undefined) return idOf('queue', name);
  const exchange = destinationExchange(destination);
  const other = exchange === undefined ? undefined : topology.exchangeById(exchange)?.name;
  return other === undefined ? undefined : idOf('exchange', other);
}

function note(all: Map<GraphId, Map<string, MergedEdges>>, { from, to, kind, key }: KeyedEdge): MergedEdges {
  const leaving = all.getOrInsertComputed(from, () => new Map<string, MergedEdges>());
  const edges = leaving.getOrInsertComputed(`${kind} ${to}`, () => ({
    from,
    to,
    kind,
    keys: new Set<string>(),
    count: 0,
  }));
  edges.count++;
  if (key !== '' && edges.keys.size <= KEYS_SHOWN) edges.keys.add(key);
  return edges;
}

function edgeOf({ from, to, kind, keys, count }: MergedEdges): GraphEdge {
  const label = [...keys].slice(0, KEYS_SHOWN).join(', ') + (keys.size > KEYS_SHOWN ? ', ...' : '');
  return { from, to, kind, label, count };
}

/** Returns the nodes within `depth` steps of the first one, the nearest first. */
function reached(start: GraphId, depth: number, next: (id: GraphId) => readonly GraphId[]): ReadonlySet<GraphId> {
  const found = new Set([start]);
  let edge = [start];
  for (let step = 0; step < depth && edge.length > 0; step++) {
    const further = edge.flatMap(id => next(id)).filter(id => !found.has(id));
    for (const id of further) found.add(id);
    edge = [...new Set(further)];
  }
  return found;
}
