import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { initialShards, replicaCount } from '../../../../src/cluster/metadata/placement.ts';
import type { ShardRecord } from '../../../../src/cluster/metadata/shard-map.ts';
import { Zones } from '../../../../src/cluster/metadata/zones.ts';
import { newShard } from '../../../../src/cluster/placement/new-shard.ts';
import {
  nextMove,
  type PlacedShard,
  type Placement,
  type Presence,
} from '../../../../src/cluster/placement/next-move.ts';
import { shardWeights } from '../../../../src/cluster/placement/placement-controller.ts';
import type { GroupId, NodeId } from '../../../../src/lib/ids.ts';

const ids = (...numbers: number[]): NodeId[] => numbers as NodeId[];
const shard = (group: number, replicas: number[], preferredLeader = replicas[0]!): ShardRecord =>
  ({ group, replicas, preferredLeader }) as unknown as ShardRecord;
const settled = (record: ShardRecord): PlacedShard => ({
  ...record,
  voters: record.replicas,
  isSettled: true,
  weight: 1,
});
const nodes = (presences: Record<number, Presence>): Placement['nodes'] =>
  new Map(Object.entries(presences).map(([id, presence]) => [Number(id) as NodeId, presence]));

describe('the next move', () => {
  const three = [shard(1, [1, 2, 3], 1), shard(2, [1, 2, 3], 2), shard(3, [1, 2, 3], 3)].map(settled);
  const table: [string, Placement, ShardRecord | undefined][] = [
    [
      'nothing while all is even',
      { nodes: nodes({ 1: 'up', 2: 'up', 3: 'up' }), shards: three, replicas: 3 },
      undefined,
    ],
    [
      'to the newcomer, from a node that leads another shard',
      { nodes: nodes({ 1: 'up', 2: 'up', 3: 'up', 4: 'up' }), shards: three, replicas: 3 },
      shard(2, [2, 3, 4], 2),
    ],
    [
      'away from a leaving node, its leadership to the one with the fewest',
      { nodes: nodes({ 1: 'leaving', 2: 'up', 3: 'up', 4: 'up' }), shards: three, replicas: 3 },
      shard(1, [2, 3, 4], 4),
    ],
    [
      'nothing from a node that is away for a moment',
      { nodes: nodes({ 1: 'away', 2: 'up', 3: 'up' }), shards: three, replicas: 3 },
      undefined,
    ],
    [
      'nothing from a node that is gone without anybody to take its place',
      { nodes: nodes({ 1: 'gone', 2: 'up', 3: 'up' }), shards: three, replicas: 3 },
      undefined,
    ],
    [
      'what a node that is gone had, to one that is there',
      { nodes: nodes({ 1: 'gone', 2: 'up', 3: 'up', 4: 'up' }), shards: three, replicas: 3 },
      shard(1, [2, 3, 4], 4),
    ],
    [
      'nothing while another shard moves',
      {
        nodes: nodes({ 1: 'leaving', 2: 'up', 3: 'up', 4: 'up' }),
        shards: [{ ...shard(1, [2, 3, 4]), voters: ids(1, 2, 3), isSettled: false, weight: 1 }, ...three.slice(1)],
        replicas: 3,
      },
      undefined,
    ],
    [
      'back to where the replica still is, when the newcomer is gone in the middle',
      {
        nodes: nodes({ 1: 'up', 2: 'up', 3: 'up', 4: 'gone', 5: 'up' }),
        shards: [{ ...shard(1, [2, 3, 4]), voters: ids(1, 2, 3), isSettled: false, weight: 1 }, ...three.slice(1)],
        replicas: 3,
      },
      shard(1, [1, 2, 3], 2),
    ],
    [
      'nothing of a shard without a leader, which must not keep the others',
      {
        nodes: nodes({ 1: 'leaving', 2: 'up', 3: 'up', 4: 'up' }),
        shards: [{ ...three[0]!, voters: undefined, isSettled: false }, ...three.slice(1)],
        replicas: 3,
      },
      shard(2, [2, 3, 4], 2),
    ],
    [
      'to five replicas at once: with four there is no more safety',
      { nodes: nodes({ 1: 'up', 2: 'up', 3: 'up', 4: 'up', 5: 'up' }), shards: three, replicas: 5 },
      shard(1, [1, 2, 3, 4, 5], 1),
    ],
  ];
  for (const [name, placement, expected] of table)
    it(`is ${name}`, () => expect(nextMove(placement)).toEqual(expected));
});

/** What is moved, one after the other, until all is where it should be. */
function movesOf(placement: Placement): ShardRecord[] {
  const moves: ShardRecord[] = [];
  let { shards } = placement;
  for (let move = nextMove(placement); move !== undefined; move = nextMove({ ...placement, shards })) {
    const { group, replicas } = move;
    const next = move;
    shards = shards.map(shard => (shard.group === group ? { ...shard, ...next, voters: replicas } : shard));
    moves.push(move);
    expect(moves.length).toBeLessThan(300);
  }
  return moves;
}

describe('busy shards', () => {
  const six = initialShards(ids(1, 2, 3), 2);
  const loads = (...perSecond: number[]) => new Map(six.map(({ group }, i) => [group, perSecond[i]!]));
  const placed = (
    perSecond: ReadonlyMap<GroupId, number>,
    weights = shardWeights(perSecond, new Map(), 100),
  ): Placement => ({
    nodes: nodes({ 1: 'up', 2: 'up', 3: 'up' }),
    shards: six.map(record => ({ ...settled(record), weight: weights.get(record.group) ?? 1 })),
    replicas: 3,
  });
  const led = (moves: readonly ShardRecord[], perSecond: ReadonlyMap<GroupId, number>): number[] => {
    const leaders = new Map([...six, ...moves].map(({ group, preferredLeader }) => [group, preferredLeader]));
    return ids(1, 2, 3).map(node =>
      six.reduce((sum, { group }) => sum + (leaders.get(group) === node ? perSecond.get(group)! : 0), 0),
    );
  };

  it('are led by different nodes soon, in a few moves', () => {
    // Node 1 leads shards 1 and 4.
    const busy = loads(1_000, 0, 0, 1_000, 0, 0);
    const moves = movesOf(placed(busy));
    expect(Math.max(...led(moves, busy))).toBe(1_000);
    expect(moves.length).toBeLessThan(5);
  });

  it('stay where they are while loads go up and down by half, or there is hardly any', () => {
    const calm = loads(500, 500, 500, 500, 500, 500);
    const weights = shardWeights(calm, new Map(), 100);
    const waving = loads(250, 750, 300, 700, 500, 600);
    expect(shardWeights(waving, weights, 100)).toEqual(weights);
    expect(movesOf(placed(waving, shardWeights(waving, weights, 100)))).toEqual([]);
    expect(movesOf(placed(loads(20, 0, 0, 20, 0, 0)))).toEqual([]);
  });

  it('keep their replicas when nodes join, who take the others', () => {
    const [busy, ...others] = initialShards(ids(1, 2, 3), 3).map(settled);
    const shards = [{ ...busy!, weight: 10 }, ...others];
    const five = nodes({ 1: 'up', 2: 'up', 3: 'up', 4: 'up', 5: 'up' });
    const moves = movesOf({ nodes: five, shards, replicas: 3 });
    expect(moves.map(({ group }) => group)).not.toContain(busy!.group);
    const last = new Map([...shards, ...moves].map(({ group, replicas }) => [group, replicas]));
    const held = ids(4, 5).map(node => [...last.values()].filter(replicas => replicas.includes(node)).length);
    expect(Math.min(...held)).toBeGreaterThan(6);
  });

  it('come to rest, and no node leads much more than the average and one shard', async () => {
    const load = fc.integer({ min: 0, max: 5_000 });
    await fc.assert(
      fc.property(fc.array(load, { minLength: 6, maxLength: 6 }), perSecond => {
        const all = loads(...perSecond);
        const total = perSecond.reduce((sum, one) => sum + one, 0);
        // Weights are whole numbers: an average load per shard is their unit.
        expect(Math.max(...led(movesOf(placed(all)), all))).toBeLessThanOrEqual(
          total / 3 + Math.max(...perSecond) + total / 3,
        );
      }),
    );
  });
});

describe('one move after the other', () => {
  it('comes to an end, with everything where it should be', async () => {
    const presence = fc.constantFrom<Presence>('up', 'up', 'up', 'away', 'gone', 'leaving');
    await fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 6 }),
        fc.integer({ min: 1, max: 3 }),
        fc.constantFrom(1, 3, 5),
        fc.constantFrom(1, 3, 5),
        fc.array(presence, { minLength: 1, maxLength: 8 }),
        (founders, shardsPerNode, before, replicas, presences) => {
          const all = ids(...Array.from({ length: Math.max(founders, presences.length) }, (_, i) => i + 1));
          const found = new Map(all.map((node, i) => [node, presences[i] ?? 'up'] as const));
          let records = initialShards(all.slice(0, founders), shardsPerNode, before);
          for (const move of movesOf({ nodes: found, shards: records.map(settled), replicas })) {
            records = records.map(record => (record.group === move.group ? move : record));
            expect(move.replicas).toContain(move.preferredLeader);
          }
          const up = all.filter(node => found.get(node) === 'up');
          const staying = all.filter(node => found.get(node) !== 'leaving');
          const count = replicaCount(replicas, staying.length || all.length);
          for (const record of records) {
            if (up.length >= count) expect(record.replicas).toHaveLength(count);
            const hasRoom = up.some(node => !record.replicas.includes(node));
            const stuck = record.replicas.filter(node => ['gone', 'leaving'].includes(found.get(node)!));
            if (hasRoom) expect(stuck).toEqual([]);
          }
          if (up.length < all.length) return;
          const held = all.map(node => records.filter(record => record.replicas.includes(node)).length);
          const led = all.map(node => records.filter(record => record.preferredLeader === node).length);
          expect(Math.max(...held) - Math.min(...held)).toBeLessThan(2);
          if (replicas > 1 || all.length === 1) expect(Math.max(...led) - Math.min(...led)).toBeLessThan(2);
        },
      ),
    );
  });
});

const zonesOf = (all: readonly NodeId[], names: readonly string[]): Zones =>
  new Zones(all.map((id, i) => ({ id, zone: names[i] ?? '' })));

/** How many pairs of these nodes are in the same zone: the outermost zones first. Nodes without a zone are in none. */
function pairsPerLevel(replicas: readonly NodeId[], names: readonly string[]): readonly number[] {
  const pairs = [0, 0, 0];
  for (const a of replicas) {
    for (const b of replicas) {
      if (a >= b) continue;
      const [one, other] = [names[a - 1]!, names[b - 1]!].map(name => name.split('/'));
      for (let level = 0; level < pairs.length; level++) {
        const isSame =
          one![level] !== undefined && one!.slice(0, level + 1).join() === other!.slice(0, level + 1).join();
        if (isSame && one![0] !== '') pairs[level]!++;
      }
    }
  }
  return pairs;
}

const subsets = (nodes: readonly NodeId[], size: number): NodeId[][] =>
  size === 0 ? [[]] : nodes.flatMap((node, i) => subsets(nodes.slice(i + 1), size - 1).map(rest => [node, ...rest]));
const order = (numbers: readonly number[]): string => numbers.map(number => String(number).padStart(3, '0')).join();
const fewestPairs = (nodes: readonly NodeId[], size: number, names: readonly string[]): string =>
  subsets(nodes, size)
    .map(subset => order(pairsPerLevel(subset, names)))
    .toSorted()[0]!;

describe('replicas in zones', () => {
  const zone = fc.constantFrom('a', 'b', 'c', 'a/1', 'a/2', 'b/1', 'b/1/x', 'b/1/y', '');
  const presence = fc.constantFrom<Presence>('up', 'up', 'up', 'up', 'away', 'gone', 'leaving');

  it('come to rest in as many as any choice of nodes has, whatever nodes are there or go', async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 8 }),
        fc.constantFrom(1, 3, 5),
        fc.array(fc.tuple(zone, presence), { minLength: 1, maxLength: 8 }),
        (founders, replicas, drawn) => {
          const all = ids(...drawn.map((_, i) => i + 1));
          const names = drawn.map(([name]) => name);
          const found = new Map(all.map((node, i) => [node, drawn[i]![1]] as const));
          let records = initialShards(all.slice(0, founders), 2, replicas);
          for (const move of movesOf({
            nodes: found,
            shards: records.map(settled),
            replicas,
            zones: zonesOf(all, names),
          }))
            records = records.map(record => (record.group === move.group ? move : record));
          for (const record of records) {
            const possible = all.filter(node => found.get(node) === 'up' || record.replicas.includes(node));
            const best = fewestPairs(possible, record.replicas.length, names);
            expect(order(pairsPerLevel(record.replicas, names))).toBe(best);
          }
        },
      ),
    );
  });

  it('leave every node its share, if zones are of one size', async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: 2, max: 5 }),
        fc.integer({ min: 1, max: 3 }),
        fc.integer({ min: 1, max: 3 }),
        fc.constantFrom(3, 5),
        (zoneCount, nodesPerZone, shardsPerNode, replicas) => {
          const all = ids(...Array.from({ length: zoneCount * nodesPerZone }, (_, i) => i + 1));
          const names = all.map((_, i) => `zone-${Math.floor(i / nodesPerZone)}`);
          let records = initialShards(all, shardsPerNode, replicas);
          const up = new Map(all.map(node => [node, 'up'] as const));
          for (const move of movesOf({ nodes: up, shards: records.map(settled), replicas, zones: zonesOf(all, names) }))
            records = records.map(record => (record.group === move.group ? move : record));
          const held = all.map(node => records.filter(record => record.replicas.includes(node)).length);
          expect(Math.max(...held) - Math.min(...held)).toBeLessThan(2);
          for (const lost of new Set(names)) {
            for (const record of records) {
              const left = record.replicas.filter(node => names[node - 1] !== lost);
              if (zoneCount > 2) expect(left.length * 2).toBeGreaterThan(record.replicas.length);
            }
          }
        },
      ),
    );
  });

  it('are so from the beginning in shards that are created later', async () => {
    await fc.assert(
      fc.property(fc.array(zone, { minLength: 3, maxLength: 8 }), names => {
        const all = ids(...names.map((_, i) => i + 1));
        const up = new Map(all.map(node => [node, 'up'] as const));
        const created = newShard({ nodes: up, shards: [], replicas: 3, zones: zonesOf(all, names) }, 1)!;
        expect(order(pairsPerLevel(created.replicas, names))).toBe(fewestPairs(all, 3, names));
      }),
    );
  });

  it('change no placement without zones', () => {
    const shards = initialShards(ids(1, 2, 3, 4, 5, 6), 2).map(settled);
    const up = nodes({ 1: 'up', 2: 'up', 3: 'up', 4: 'up', 5: 'up', 6: 'up' });
    expect(movesOf({ nodes: up, shards, replicas: 3, zones: new Zones([]) })).toEqual([]);
  });
});
