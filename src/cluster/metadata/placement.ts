import type { DelayShards } from '../../broker/topology/delay-queues.ts';
import { assert } from '../../lib/assert.ts';
import { type GroupId, groupId, type NodeId } from '../../lib/ids.ts';
import type { ShardMapView, ShardRecord } from './shard-map.ts';

const REPLICAS_PER_SHARD = 3;

/**
 * Returns the number of replicas of each shard. It is odd, because a fourth voter gains nothing: a majority of four tolerates one failure,
 * like one of three.
 */
export function replicaCount(wanted: number, nodes: number): number {
  const count = Math.min(wanted, nodes);
  return count > 2 && count % 2 === 0 ? count - 1 : count;
}

/** A shard exceeds its share with this multiple of the average number of queues, plus the slack. */
const SHARE_FACTOR = 1.25;
const SHARE_SLACK = 1;

/**
 * Returns the shards of a new cluster: each node gets the same number of preferred leaders and of replicas. The followers of a node differ
 * in each round, so that its work is spread over more than two nodes if it fails.
 */
export function initialShards(
  nodes: readonly NodeId[],
  shardsPerNode: number,
  replicasMax = REPLICAS_PER_SHARD,
): ShardRecord[] {
  assert(nodes.length > 0, 'a cluster has at least one node');
  const followerCount = replicaCount(replicasMax, nodes.length) - 1;
  const shards: ShardRecord[] = [];
  for (let round = 0; round < shardsPerNode; round++) {
    for (let at = 0; at < nodes.length; at++) {
      const leader = nodes[at]!;
      const others = [...nodes.slice(at + 1), ...nodes.slice(0, at)];
      const replicas = [leader];
      for (let i = 0; i < followerCount; i++) replicas.push(others[(round * followerCount + i) % others.length]!);
      replicas.sort((a, b) => a - b);
      shards.push({ group: groupId(shards.length + 1), replicas, preferredLeader: leader });
    }
  }
  return shards;
}

/**
 * Returns the shard for a new queue (R5): the preferred one unless it exceeds its share, otherwise the one with the fewest queues and the
 * lowest group. Undefined if there is no shard. `shards` is ascending by group.
 */
export function chooseShard(
  shards: readonly ShardRecord[],
  queueCounts: ReadonlyMap<GroupId, number>,
  preferred: GroupId | undefined,
): GroupId | undefined {
  let least: GroupId | undefined;
  let leastCount = Number.POSITIVE_INFINITY;
  let preferredCount: number | undefined;
  let total = 1;
  for (const { group } of shards) {
    const count = queueCounts.get(group) ?? 0;
    total += count;
    if (group === preferred) preferredCount = count;
    if (count < leastCount) {
      least = group;
      leastCount = count;
    }
  }
  const share = Math.ceil((SHARE_FACTOR * total) / shards.length) + SHARE_SLACK;
  return preferredCount !== undefined && preferredCount < share ? preferred : least;
}

/**
 * Chooses the shards for delayed messages. Among the `usable` ones, a node prefers those whose preferred leader it is. It never changes its
 * choice for an exchange, even if leaders or the number of shards change, so that messages keep their order.
 */
export function delayShards(shards: () => ShardMapView, node: NodeId, usable: () => readonly GroupId[]): DelayShards {
  const chosen = new Map<number, GroupId>();
  const choose = (exchange: number): GroupId => {
    const all = usable();
    const own = all.filter(group => shards().get(group)!.preferredLeader === node);
    const choice = own.length > 0 ? own : all;
    const group = choice[exchange % choice.length]!;
    chosen.set(exchange, group);
    return group;
  };
  return {
    preferred: exchange => chosen.get(exchange) ?? choose(exchange),
    all: exchange => shards().groupsFor(exchange),
    forget: exchange => chosen.delete(exchange),
  };
}
