import { SHARDS_MAX } from '../../broker/topology/delay-queues.ts';
import { groupId } from '../../lib/ids.ts';
import type { ShardRecord } from '../metadata/shard-map.ts';
import { countOf, loads, type PlacedShard, type Placement, wantedReplicas, withReplicas } from './next-move.ts';

/**
 * Returns the next shard that the cluster needs for `shardsPerNode` shards per running node. Undefined if there are enough shards, or too
 * few nodes for another one. The node with the least work is its preferred leader.
 */
export function newShard(placement: Placement, shardsPerNode: number): ShardRecord | undefined {
  const { nodes, shards } = placement;
  const up = [...nodes.keys()].filter(node => nodes.get(node) === 'up');
  if (up.length < countOf(placement) || shards.length >= Math.min(up.length * shardsPerNode, SHARDS_MAX))
    return undefined;
  const led = loads(placement, shard => [shard.preferredLeader]);
  const leader = up.toSorted((a, b) => led.get(a)! - led.get(b)! || a - b)[0]!;
  const group = groupId((shards.at(-1)?.group ?? 0) + 1);
  const alone: PlacedShard = {
    group,
    replicas: [leader],
    preferredLeader: leader,
    voters: [leader],
    isSettled: true,
    weight: 1,
  };
  return withReplicas(alone, wantedReplicas(alone, placement), placement);
}
