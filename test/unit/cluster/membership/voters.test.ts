import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type MemberState, metadataVoters, nextMembership } from '../../../../src/cluster/membership/voters.ts';
import { Zones } from '../../../../src/cluster/metadata/zones.ts';
import type { NodeId } from '../../../../src/lib/ids.ts';
import { isValidMembership } from '../../../../src/raft/membership.ts';
import type { Membership } from '../../../../src/raft/messages.ts';

const ids = (...numbers: number[]): NodeId[] => numbers as NodeId[];
const all = () => true;
const none = () => false;
const members = (voters: number[], learners: number[] = []): Membership => ({
  voters: ids(...voters),
  outgoing: [],
  learners: ids(...learners),
});
const wanted = (voters: number[], learners: number[] = []) => ({ voters: ids(...voters), learners: ids(...learners) });

describe('a group on its way to other voters', () => {
  it('lets a new member learn first, and then replace one that leaves', () => {
    expect(nextMembership(members([1, 2, 3]), wanted([1, 2, 4]), none)).toEqual(members([1, 2, 3], [4]));
    expect(nextMembership(members([1, 2, 3], [4]), wanted([1, 2, 4]), none)).toEqual(members([1, 2, 3], [4]));
    expect(nextMembership(members([1, 2, 3], [4]), wanted([1, 2, 4]), all)).toEqual(members([1, 2, 4]));
  });

  it('does not wait for a newcomer that is never ready when another one is', () => {
    const isFive = (node: NodeId) => node === 5;
    expect(nextMembership(members([1, 2, 3], [4, 5]), wanted([1, 4, 5]), isFive)).toEqual(members([1, 3, 5], [4]));
  });

  it('grows only by all newcomers together, and shrinks at once', () => {
    const isFour = (node: NodeId) => node === 4;
    expect(nextMembership(members([1, 2, 3], [4, 5]), wanted([1, 2, 3, 4, 5]), isFour)).toEqual(
      members([1, 2, 3], [4, 5]),
    );
    expect(nextMembership(members([1, 2, 3], [4, 5]), wanted([1, 2, 3, 4, 5]), all)).toEqual(members([1, 2, 3, 4, 5]));
    expect(nextMembership(members([1, 2, 3, 4, 5]), wanted([1, 3, 5]), none)).toEqual(members([1, 3, 5]));
  });

  it('keeps those that learn for good', () => {
    expect(nextMembership(members([1, 2, 3]), wanted([1, 2, 3], [4, 6]), all)).toEqual(members([1, 2, 3], [4, 6]));
  });

  it('arrives, in whatever order members get ready, and never has fewer voters than before or after', async () => {
    const someIds = fc.uniqueArray(fc.integer({ min: 1, max: 9 }), { minLength: 1, maxLength: 5 });
    await fc.assert(
      fc.property(someIds, someIds, fc.array(fc.integer({ min: 0, max: 511 }), { maxLength: 6 }), (from, to, ready) => {
        const target = wanted(to.toSorted());
        let current = members(from.toSorted());
        for (const mask of [...ready, 511, 511]) {
          const isReady = (node: NodeId) => (mask & (1 << (node - 1))) > 0 && current.learners.includes(node);
          const next = nextMembership(current, target, isReady);
          expect(isValidMembership(next)).toBe(true);
          expect(next.voters.length).toBeGreaterThanOrEqual(Math.min(current.voters.length, to.length));
          for (const voter of next.voters) expect(current.voters.includes(voter) || isReady(voter)).toBe(true);
          current = next;
        }
        expect(current).toEqual(members(target.voters));
      }),
    );
  });
});

describe('who votes in group 0, in zones', () => {
  const zonesOf = (names: string) => new Zones([...names].map((zone, i) => ({ id: (i + 1) as NodeId, zone })));
  const votersOf = (current: number[], names: string, more: Partial<MemberState> = {}): readonly number[] => {
    const of = ids(...[...names].map((_, i) => i + 1));
    const state = { isReady: all, isGone: none, zones: zonesOf(names), leader: 1 as NodeId, ...more };
    return metadataVoters(ids(...current), of, state);
  };

  it('gives votes to other zones, but takes none from the leader', () => {
    expect(votersOf([1, 2, 3, 4, 5], 'aabbcc')).toEqual([1, 2, 3, 4, 5]);
    expect(votersOf([1, 2, 3, 4, 5], 'aaabbc')).toEqual([1, 3, 4, 5, 6]);
    expect(votersOf([1, 2, 3], 'aaab', { leader: 2 as NodeId })).toEqual([2, 3, 4]);
  });

  it('waits for members that have the log, and asks none that is gone', () => {
    expect(votersOf([1, 2, 3, 4, 5], 'aaabbc', { isReady: none })).toEqual([1, 2, 3, 4, 5]);
    expect(votersOf([1, 2, 3, 4, 5], 'aaabbc', { isGone: node => node === 6 })).toEqual([1, 2, 3, 4, 5]);
  });

  it('comes to rest where the loss of any zone leaves a majority, if any choice does', async () => {
    await fc.assert(
      fc.property(fc.array(fc.constantFrom('a', 'b', 'c', 'd'), { minLength: 3, maxLength: 9 }), names => {
        const text = names.join('');
        const zoneOf = (node: number) => names[node - 1];
        const isSafe = (voters: readonly number[]) =>
          names.every(lost => voters.filter(voter => zoneOf(voter) !== lost).length * 2 > voters.length);
        let voters = votersOf([1, 2, 3, 4, 5].slice(0, names.length), text);
        for (let next = votersOf([...voters], text); next.join() !== voters.join(); next = votersOf([...next], text))
          voters = next;
        const choices = Array.from({ length: 2 ** names.length }, (_, mask) =>
          names.flatMap((_, i) => (mask & (1 << i) ? [i + 1] : [])),
        ).filter(({ length }) => length === voters.length);
        if (choices.some(isSafe)) expect(isSafe(voters)).toBe(true);
        expect(voters).toContain(1);
      }),
    );
  });
});

describe('who votes in group 0', () => {
  const votersOf = (
    current: number[],
    of: number[],
    { ready = of, gone = [] }: { ready?: number[]; gone?: number[] } = {},
  ): readonly number[] =>
    metadataVoters(ids(...current), ids(...of), {
      isReady: node => ready.includes(node) && !gone.includes(node),
      isGone: node => gone.includes(node),
    });

  it('is the largest odd number of members up to five, and changes only when it must', () => {
    expect(votersOf([1, 2, 3], [1, 2, 3, 4])).toEqual([1, 2, 3]);
    expect(votersOf([1, 2, 3], [1, 2, 3, 4, 5])).toEqual([1, 2, 3, 4, 5]);
    expect(votersOf([1, 2, 3, 4, 5], [1, 2, 3, 4, 5, 6, 7])).toEqual([1, 2, 3, 4, 5]);
    expect(votersOf([1, 2, 3], [1, 3])).toEqual([1]);
  });

  it('prefers members that have the log already', () => {
    expect(votersOf([1, 2, 3], [1, 2, 4, 5], { ready: [5] })).toEqual([1, 2, 5]);
    expect(votersOf([1, 2, 3], [1, 2, 4, 5], { ready: [] })).toEqual([1, 2, 4]);
  });

  it('gives the vote of a member that is gone to one that is ready, and keeps it until then', () => {
    expect(votersOf([1, 2, 3], [1, 2, 3, 4], { gone: [1] })).toEqual([2, 3, 4]);
    expect(votersOf([1, 2, 3], [1, 2, 3, 4], { gone: [1], ready: [] })).toEqual([1, 2, 3]);
    expect(votersOf([1, 2, 3], [1, 2, 3], { gone: [1] })).toEqual([1, 2, 3]);
    expect(votersOf([2, 3, 4], [1, 2, 3, 4])).toEqual([2, 3, 4]);
  });

  it('becomes fewer when two of five are gone, and five again when they are back', () => {
    expect(votersOf([1, 2, 3, 4, 5], [1, 2, 3, 4, 5], { gone: [1] })).toEqual([1, 2, 3, 4, 5]);
    expect(votersOf([1, 2, 3, 4, 5], [1, 2, 3, 4, 5], { gone: [1, 2] })).toEqual([3, 4, 5]);
    expect(votersOf([3, 4, 5], [1, 2, 3, 4, 5])).toEqual([1, 2, 3, 4, 5]);
  });

  it('has a majority without any one of the members that are there, if there are three', async () => {
    const members = [1, 2, 3, 4, 5, 6, 7];
    await fc.assert(
      fc.property(
        fc.subarray(members, { minLength: 3 }),
        fc.subarray(members, { minLength: 1, maxLength: 5 }),
        fc.subarray(members, { maxLength: 4 }),
        (of, current, gone) => {
          const there = of.filter(node => !gone.includes(node));
          fc.pre(there.length >= 3);
          const voters = votersOf(current, of, { gone });
          const present = voters.filter(node => there.includes(node));
          expect((present.length - 1) * 2).toBeGreaterThan(voters.length);
        },
      ),
    );
  });
});
