import { describe, expect, it } from 'vitest';
import { firstTermOf } from '../../../src/raft/epochs.ts';
import type { RaftMessage } from '../../../src/raft/messages.ts';
import { append, entry, newLeader, newRaft, ONE, THREE_VOTERS, TWO } from '../../harness/cluster/raft-replica.ts';

const offer = (index: number, term: number, ...runs: [term: number, first: number, last: number][]): RaftMessage => ({
  type: 'snapshot-offer',
  from: TWO,
  to: ONE,
  term: 3,
  snapshot: {
    last: { index, term },
    membership: THREE_VOTERS,
    history: runs.map(([term, first, last]) => ({ term, first, last })),
  },
});

describe('a replica with the entries 11 to 20 of term 2, committed up to 15', () => {
  const replica = () =>
    newRaft({
      hardState: { term: 2, vote: undefined, commit: 15 },
      base: { term: 2, index: 10 },
      log: [{ term: 2, first: 11, last: 20 }],
      applied: 10,
    });

  it.each([
    ['an entry', append(3, [12, 2], [entry(13, 3)]), 13],
    ['the entry before an append', append(3, [15, 3], [entry(16, 3)]), 15],
    ['entries across the commit index', append(3, [14, 2], [entry(15, 3), entry(16, 3)]), 15],
    ['an entry below the base', append(3, [5, 1], [entry(6, 3)]), 6],
    ['a snapshot', offer(14, 3), 14],
    ['a later snapshot whose last term began too early', offer(50, 3, [2, 5, 14], [3, 15, 50]), 15],
    ['a later snapshot in which an earlier term lasted too long', offer(50, 3, [1, 1, 15], [3, 16, 50]), 15],
  ])('keeps its log, and is silent from then on, if a leader contradicts it with %s', (_, message, index) => {
    const raft = replica();
    raft.step(message);
    raft.step(offer(99, 3));
    raft.step({ type: 'vote-request', from: TWO, to: ONE, term: 9, last: { term: 8, index: 99 }, force: true });
    for (let i = 0; i < 100; i++) raft.tick();
    const { messages, write } = raft.takeReady()!;
    expect([raft.contradictedAt, raft.lastId, raft.installing]).toEqual([index, { term: 2, index: 20 }, undefined]);
    expect([...messages, ...write!.afterSync]).toEqual([]);
  });

  it.each([
    ['repeats entries below the base', append(3, [5, 1], [entry(6, 1)])],
    ['replaces entries that are not committed', append(3, [14, 2], [entry(15, 2), entry(16, 3)])],
    ['offers a later snapshot', offer(18, 3)],
    ['offers a later snapshot with the committed entries', offer(50, 3, [1, 1, 4], [2, 5, 15], [3, 16, 50])],
  ])('follows a leader that %s', (_, message) => {
    const raft = replica();
    raft.step(message);
    expect([raft.contradictedAt, raft.leader]).toEqual([undefined, TWO]);
  });
});

it('a leader whose disk is outdated steps down, keeps its log, and gives no vote', () => {
  const raft = newLeader();
  const { lastId } = raft;
  raft.markDamaged();
  raft.step({ type: 'vote-request', from: TWO, to: ONE, term: 9, last: { term: 8, index: 99 }, force: false });
  expect([raft.role, raft.lastId]).toEqual(['follower', lastId]);
  expect(raft.takeReady()!.messages).toMatchObject([{ type: 'vote-response', granted: false }]);
});

it('a vote that was given just before the disk was found outdated is not sent', () => {
  const raft = newRaft();
  raft.step({ type: 'vote-request', from: TWO, to: ONE, term: 9, last: { term: 8, index: 99 }, force: false });
  raft.markDamaged();
  expect(raft.takeReady()!.write).toMatchObject({ hardState: { vote: TWO }, afterSync: [] });
});

it.each([
  [false, 1, 1],
  [true, 1_000, 2_001],
])('the first election after a start (unchecked: %s) raises the term by %i to %i', (isUnchecked, min, max) => {
  const raft = newRaft();
  raft.silenceEnded({ isUnchecked });
  raft.campaign('preferred');
  raft.step({ type: 'pre-vote-response', from: TWO, to: ONE, term: 2, granted: true });
  expect(raft.term - 1).toBeGreaterThanOrEqual(min);
  expect(raft.term - 1).toBeLessThanOrEqual(max);
});

it('a replica from before a recovery of its shard takes no part in the elections after it', () => {
  const raft = newRaft();
  const before = raft.term;
  const term = firstTermOf(1) + 2;
  raft.step({ type: 'vote-request', from: TWO, to: ONE, term, last: { term: term - 1, index: 99 }, force: true });
  expect(raft.term).toBe(before);
  expect(raft.takeReady()?.write?.hardState?.vote).toBeUndefined();
});
