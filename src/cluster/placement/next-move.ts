import type { NodeId } from '../../lib/ids.ts';
import { replicaCount } from '../metadata/placement.ts';
import type { ShardRecord } from '../metadata/shard-map.ts';
import { NO_ZONES, type Zones } from '../metadata/zones.ts';

/**
 * The leader of group 0 decides which nodes hold and lead each shard. It changes one shard at a time.
 * Raft carries out the move, and a replica leaves only when its successor has nearly caught up. The goals, in
 * this order:
 *
 * 1. Every shard has its number of replicas.
 * 2. No replica is on a node that is leaving.
 * 3. The replicas are in as many zones as possible, and spread evenly (R32). Zones within zones are compared from the
 *    outermost one inwards (`cluster/metadata/zones.ts`): two racks are better than one, and two data centres are
 *    better than two racks.
 * 4. The nodes have equal shares of the work.
 * 5. Each node leads its share.
 *
 * No move undoes an earlier goal, and each move for equal shares reduces the difference between two nodes, so the moves
 * come to an end. One replica at a time is enough: if a better choice of nodes exists, one exchange improves the
 * present choice.
 */

/**
 * `up`: gets replicas. `away`: keeps its replicas and gets no new ones. `gone`: away for too long, so others take over its replicas where
 * there is room. `leaving`: an operator wants to empty it.
 */
export type Presence = 'up' | 'away' | 'gone' | 'leaving';

export interface PlacedShard extends ShardRecord {
  /** The present voters according to the shard's leader; undefined without a leader, when the shard cannot be moved. */
  readonly voters: readonly NodeId[] | undefined;
  /** Whether the voters are exactly the wanted replicas. */
  readonly isSettled: boolean;
  /** The work of the shard relative to others: see `shardWeights`. */
  readonly weight: number;
}

export interface Placement {
  readonly nodes: ReadonlyMap<NodeId, Presence>;
  /** Ascending by group. */
  readonly shards: readonly PlacedShard[];
  /** The wanted number of replicas for each shard, if there are enough nodes. */
  readonly replicas: number;
  /** The zones of the nodes; without it, all nodes are equally far from each other. */
  readonly zones?: Zones;
}

/**
 * Returns the next shard whose replicas or preferred leader must change; undefined if there is none, or a move is in
 * progress.
 */
export function nextMove(placement: Placement): ShardRecord | undefined {
  const { nodes, shards } = placement;
  const stays = (node: NodeId): boolean => nodes.get(node) === 'up' || nodes.get(node) === 'away';
  // A move to a node that is gone by now does not block others.
  const isMoving = shards.some(shard => !shard.isSettled && shard.voters !== undefined && shard.replicas.every(stays));
  if (isMoving) return undefined;
  const movable = shards.filter(({ voters }) => voters !== undefined);
  for (const shard of movable) {
    const replicas = wantedReplicas(shard, placement);
    if (replicas.join() !== shard.replicas.join()) return withReplicas(shard, replicas, placement);
  }
  const settled = movable.filter(({ isSettled }) => isSettled);
  return spreadReplicas(settled, placement) ?? evenReplicas(settled, placement) ?? evenLeaders(settled, placement);
}

const ascending = (nodes: readonly NodeId[]): NodeId[] => nodes.toSorted((a, b) => a - b);

export function countOf({ nodes, replicas }: Placement): number {
  const staying = [...nodes.values()].filter(presence => presence !== 'leaving').length;
  // If all nodes are leaving, none of them can leave.
  return replicaCount(replicas, staying === 0 ? nodes.size : staying);
}

/** Returns the work of each node: of the shards that it holds, or of those that it should lead. */
export function loads(
  { nodes, shards }: Placement,
  of: (shard: ShardRecord) => readonly NodeId[],
): Map<NodeId, number> {
  const sums = new Map([...nodes.keys()].map(node => [node, 0]));
  for (const shard of shards) for (const node of of(shard)) sums.set(node, (sums.get(node) ?? 0) + shard.weight);
  return sums;
}

/** Returns the item with the lowest ranks, compared one after the other; the first one of equal items. */
function lowest<Item>(items: Iterable<Item>, ranksOf: (item: Item) => readonly number[]): Item | undefined {
  let best: { readonly item: Item; readonly ranks: readonly number[] } | undefined;
  for (const item of items) {
    const ranks = ranksOf(item);
    const differs = ranks.findIndex((rank, i) => rank !== best?.ranks[i]);
    if (best === undefined || (differs >= 0 && ranks[differs]! < best.ranks[differs]!)) best = { item, ranks };
  }
  return best?.item;
}

/** Returns the right replicas of a shard. A leaving node keeps its replica until another node can take it. */
export function wantedReplicas({ replicas, voters }: PlacedShard, placement: Placement): readonly NodeId[] {
  const { nodes, zones = NO_ZONES } = placement;
  const count = countOf(placement);
  const isStaying = (node: NodeId): boolean => nodes.get(node) === 'up' || nodes.get(node) === 'away';
  let chosen = replicas.filter(isStaying);
  // The usual case; there may be hundreds of shards.
  if (chosen.length === count && replicas.length === count) return replicas;
  const held = loads(placement, shard => shard.replicas);
  while (chosen.length > count) {
    const surplus = lowest(chosen, node => [-zones.nearness(node, without(chosen, node)), -held.get(node)!, -node]);
    chosen = without(chosen, surplus!);
  }
  const free = new Set([...nodes.keys()].filter(node => nodes.get(node) === 'up' && !replicas.includes(node)));
  while (chosen.length < count && free.size > 0) {
    const isFilled = (node: NodeId): boolean => voters!.includes(node);
    const ranksOf = (node: NodeId) => [zones.nearness(node, chosen), isFilled(node) ? 0 : 1, held.get(node)!, node];
    const newcomer = lowest(free, ranksOf)!;
    free.delete(newcomer);
    chosen = [...chosen, newcomer];
  }
  // The number of replicas is more important than the operator's request to leave.
  const going = replicas.filter(node => !isStaying(node));
  return ascending([...chosen, ...going.slice(0, count - chosen.length)]);
}

const without = (nodes: readonly NodeId[], left: NodeId): NodeId[] => nodes.filter(node => node !== left);

export function withReplicas(
  { group, preferredLeader }: ShardRecord,
  replicas: readonly NodeId[],
  placement: Placement,
): ShardRecord {
  if (replicas.includes(preferredLeader)) return { group, replicas, preferredLeader };
  const led = loads(placement, shard => [shard.preferredLeader]);
  const heir = replicas.toSorted((a, b) => led.get(a)! - led.get(b)! || a - b)[0]!;
  return { group, replicas, preferredLeader: heir };
}

/** Moves a replica from a zone with several replicas of a shard to a zone with fewer. Repeated exchanges lead to the best distribution. */
function spreadReplicas(shards: readonly PlacedShard[], placement: Placement): ShardRecord | undefined {
  const { nodes, zones = NO_ZONES } = placement;
  const held = loads(placement, shard => shard.replicas);
  const up = [...nodes.keys()].filter(node => nodes.get(node) === 'up');
  for (const shard of shards) {
    const { replicas, preferredLeader } = shard;
    const exchanges = replicas.flatMap(giver => {
      const rest = without(replicas, giver);
      const nearness = zones.nearness(giver, rest);
      if (nearness === 0) return [];
      return up
        .filter(taker => !replicas.includes(taker))
        .map(taker => ({ giver, taker, rest, gained: nearness - zones.nearness(taker, rest) }))
        .filter(({ gained }) => gained > 0);
    });
    const best = lowest(exchanges, ({ giver, taker, gained }) => [
      -gained,
      // Avoids moving the leader.
      giver === preferredLeader ? 1 : 0,
      held.get(taker)! - held.get(giver)!,
    ]);
    if (best !== undefined) return withReplicas(shard, ascending([...best.rest, best.taker]), placement);
  }
  return undefined;
}

/** Moves a replica from a node with much work to one with less. The shard with the least work is moved, so that busy ones stay. */
function evenReplicas(shards: readonly PlacedShard[], placement: Placement): ShardRecord | undefined {
  const { zones = NO_ZONES } = placement;
  const held = loads(placement, shard => shard.replicas);
  const up = [...placement.nodes.keys()].filter(node => placement.nodes.get(node) === 'up');
  const byLoad = up.sort((a, b) => held.get(b)! - held.get(a)! || a - b);
  const lightest = Math.min(...shards.map(({ weight }) => weight));
  for (const giver of byLoad) {
    for (const taker of byLoad.toReversed()) {
      const gap = held.get(giver)! - held.get(taker)!;
      if (gap <= lightest) break;
      const isAsFar = (replicas: readonly NodeId[]): boolean => {
        const rest = without(replicas, giver);
        return zones.nearness(taker, rest) <= zones.nearness(giver, rest);
      };
      const candidates = shards
        .filter(({ replicas, weight }) => replicas.includes(giver) && !replicas.includes(taker) && weight < gap)
        .filter(({ replicas }) => isAsFar(replicas))
        .sort((a, b) => a.weight - b.weight);
      // Avoids moving the leader.
      const shard = candidates.find(({ preferredLeader }) => preferredLeader !== giver) ?? candidates[0];
      if (shard === undefined) continue;
      const replicas = ascending(shard.replicas.map(node => (node === giver ? taker : node)));
      return withReplicas(shard, replicas, placement);
    }
  }
  return undefined;
}

/** Returns how much a move of the shard reduces the difference between two nodes. */
const gain = ({ weight }: PlacedShard, gap: number): number => weight * (gap - weight);

function evenLeaders(shards: readonly PlacedShard[], placement: Placement): ShardRecord | undefined {
  const led = loads(placement, shard => [shard.preferredLeader]);
  const isEqual = placement.shards.every(({ weight }) => weight === placement.shards[0]?.weight);
  return isEqual ? evenCounts(shards, placement, led) : evenWork(shards, placement, led);
}

/** Returns the change of a leader that reduces the differences the most. */
function evenWork(
  shards: readonly PlacedShard[],
  { nodes }: Placement,
  led: ReadonlyMap<NodeId, number>,
): ShardRecord | undefined {
  let best: ShardRecord | undefined;
  let most = 0;
  for (const shard of shards) {
    for (const next of shard.replicas) {
      const gained = gain(shard, led.get(shard.preferredLeader)! - led.get(next)!);
      if (gained <= most || nodes.get(next) !== 'up') continue;
      most = gained;
      best = { group: shard.group, replicas: shard.replicas, preferredLeader: next };
    }
  }
  return best;
}

/**
 * Moves leaderships from a node with the most of them to one with fewer, if necessary through other nodes: each step transfers one shard to
 * a node with a replica of it. The last step of such a chain comes first, so that no node gets more leaderships than before.
 */
function evenCounts(
  shards: readonly PlacedShard[],
  { nodes }: Placement,
  led: ReadonlyMap<NodeId, number>,
): ShardRecord | undefined {
  const unit = shards[0]?.weight ?? 1;
  const most = Math.max(...led.values());
  const seen = new Set([...led].filter(([, sum]) => sum === most).map(([node]) => node));
  // The loop also visits nodes that it adds.
  for (const node of seen) {
    for (const shard of shards) {
      if (shard.preferredLeader !== node) continue;
      for (const next of shard.replicas) {
        if (seen.has(next) || nodes.get(next) !== 'up') continue;
        if (led.get(next)! <= most - 2 * unit)
          return { group: shard.group, replicas: shard.replicas, preferredLeader: next };
        seen.add(next);
      }
    }
  }
  return undefined;
}
