import { expect, it } from 'vitest';
import { StateComparison, wrongReplicas } from '../../../../src/cluster/shard/state-comparison.ts';
import { groupId, nodeId } from '../../../../src/lib/ids.ts';

const wrong = (voters: number[], leader: number | undefined, hashes: Record<number, number>) =>
  wrongReplicas(
    voters.map(nodeId),
    new Map(Object.entries(hashes).map(([voter, hash]) => [nodeId(Number(voter)), hash])),
    leader === undefined ? undefined : nodeId(leader),
  );

it('has the majority decide, as soon as it has answered', () => {
  expect(wrong([1, 2, 3], 1, { 1: 7, 2: 7, 3: 8 })).toEqual([3]);
  expect(wrong([1, 2, 3], 3, { 1: 7, 2: 7, 3: 8 })).toEqual([3]);
  expect(wrong([1, 2, 3], 3, { 1: 7, 2: 7 })).toEqual([]);
  expect(wrong([1, 2, 3, 4, 5], 4, { 1: 7, 2: 7, 3: 7, 4: 8, 5: 9 })).toEqual([4, 5]);
});

it('waits for who has not answered while there is no majority', () => {
  expect(wrong([1, 2, 3], 1, { 1: 7, 3: 8 })).toBeUndefined();
  expect(wrong([1, 2, 3], undefined, { 1: 7, 2: 8, 3: 9 })).toBeUndefined();
});

it('lets the leader be right without a majority, and fills one replica at a time', () => {
  expect(wrong([1, 2, 3], 2, { 1: 7, 2: 8, 3: 9 })).toEqual([1]);
});

it('empties neither of two: the other one could not go on alone', () => {
  expect(wrong([1, 2], 2, { 1: 7, 2: 8 })).toEqual([]);
});

it('has a learner filled again, too', () => {
  expect(wrong([1, 2, 3], 1, { 1: 7, 2: 7, 4: 8 })).toEqual([4]);
});

it('reports once that two replicas differ and it is unknown which is right', () => {
  const group = groupId(7);
  const voters = [nodeId(1), nodeId(2)];
  const said: unknown[] = [];
  const comparisons = voters.map((id, i) => {
    const role = i === 0 ? 'leader' : 'follower';
    const raft = { id, role, leader: voters[0], damaged: false, contradictedAt: undefined } as const;
    const membership = { voters, outgoing: [], learners: [] };
    return new StateComparison({
      replica: () => ({
        driver: { raft: { ...raft, membership, transferLeadership: () => false } },
        machine: { hashSampleOf: index => ({ index, hash: id }) },
      }),
      send: (to, _kind, _group, payload) => comparisons[to - 1]!.received(id, group, payload.slice()),
      monotonicMs: () => 1_000,
      wake: () => {},
      refill: () => said.push('refill'),
      undecided: (...what) => said.push([id, ...what]),
    });
  });
  for (const index of [512, 1_024]) {
    comparisons[1]!.differs(group, { index, leaderHash: 1, ownHash: 2 });
    for (const comparison of comparisons) comparison.tick();
  }
  expect(said).toEqual([[1, group, 512, voters]]);
});
