import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { initialShards } from '../../../../src/cluster/metadata/placement.ts';
import type { ShardRecord } from '../../../../src/cluster/metadata/shard-map.ts';
import { newShard } from '../../../../src/cluster/placement/new-shard.ts';
import {
  nextMove,
  type PlacedShard,
  type Placement,
  type Presence,
} from '../../../../src/cluster/placement/next-move.ts';
import { nodeId } from '../../../../src/lib/ids.ts';

const PER_NODE = 2;
const founders = (count: number) => Array.from({ length: count }, (_, i) => nodeId(i + 1));
const placed = (record: ShardRecord, weight = 1): PlacedShard => ({
  ...record,
  voters: record.replicas,
  isSettled: true,
  weight,
});
const nodes = (...presences: Presence[]): Placement['nodes'] =>
  new Map(presences.map((presence, i) => [nodeId(i + 1), presence]));
const three = initialShards(founders(3), PER_NODE).map(record => placed(record));

describe('a new shard', () => {
  it('is led by the node that leads least, with the replicas of those that hold least', () => {
    const four: Placement = { nodes: nodes('up', 'up', 'up', 'up'), shards: three, replicas: 3 };
    expect(newShard(four, PER_NODE)).toEqual({ group: 7, replicas: [1, 2, 4], preferredLeader: 4 });
    const busy = three.map(shard => ({ ...shard, weight: shard.preferredLeader === 2 ? 1 : 5 }));
    const higher = newShard({ nodes: nodes('up', 'up', 'up'), shards: busy, replicas: 3 }, 3);
    expect(higher?.preferredLeader).toBe(2);
  });

  const table: [string, Presence[], number][] = [
    ['while every node has its number', ['up', 'up', 'up'], 3],
    ['for a node that is not there, or was not there for long', ['up', 'up', 'up', 'away'], 3],
    ['for a node that is gone', ['up', 'up', 'up', 'gone'], 3],
    ['for a leaving node', ['up', 'up', 'up', 'leaving'], 3],
  ];
  it.each(table)('is not created %s', (_, presences, replicas) => {
    expect(newShard({ nodes: nodes(...presences), shards: three, replicas }, PER_NODE)).toBeUndefined();
  });

  it('waits until there are enough nodes for its replicas', () => {
    const shards = initialShards(founders(1), 1, 3).map(record => placed(record));
    expect(newShard({ nodes: nodes('up', 'up', 'away'), shards, replicas: 3 }, PER_NODE)).toBeUndefined();
    expect(newShard({ nodes: nodes('up', 'up', 'up'), shards, replicas: 3 }, PER_NODE)?.replicas).toHaveLength(3);
  });
});

it('a cluster that grows ends with the same number of shards, replicas and leaderships on every node', async () => {
  const size = fc.integer({ min: 1, max: 12 });
  const perNode = fc.integer({ min: 1, max: 4 });
  await fc.assert(
    fc.property(size, size, perNode, perNode, fc.constantFrom(1, 3, 5), (before, more, then, now, replicas) => {
      const all = nodes(...Array<Presence>(before + more).fill('up'));
      let shards = initialShards(founders(before), then, replicas).map(record => placed(record));
      const next = () => {
        const placement: Placement = { nodes: all, shards, replicas };
        return newShard(placement, now) ?? nextMove(placement);
      };
      let steps = 0;
      for (let step = next(); step !== undefined; step = next()) {
        const { group } = step;
        const record = placed(step);
        shards = [...shards.filter(shard => shard.group !== group), record].sort((a, b) => a.group - b.group);
        expect(++steps).toBeLessThan(500);
      }
      expect(shards).toHaveLength(Math.max(before * then, all.size * now));
      const counts = (of: (shard: ShardRecord) => readonly number[]): number[] =>
        [...all.keys()].map(node => shards.filter(shard => of(shard).includes(node)).length);
      for (const each of [counts(({ replicas }) => replicas), counts(({ preferredLeader }) => [preferredLeader])])
        if (replicas > 1) expect(Math.max(...each) - Math.min(...each)).toBeLessThan(2);
    }),
  );
});
