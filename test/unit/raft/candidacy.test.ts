import { describe, expect, it } from 'vitest';
import type { NodeId } from '../../../src/lib/ids.ts';
import { SeededRandom } from '../../../src/lib/random.ts';
import { Raft } from '../../../src/raft/raft.ts';
import {
  ALONE,
  accepted,
  append,
  entry,
  newRaft,
  ONE,
  recovered,
  THREE,
  TWO,
} from '../../harness/cluster/raft-replica.ts';
import { expectToReach } from '../../harness/expect-to-reach.ts';
import { DEFAULT_OPTIONS } from '../../scenario/replica.ts';

const follower = (id: NodeId, turn: number): Raft =>
  new Raft({ ...DEFAULT_OPTIONS, id, turn }, recovered(), new SeededRandom(1));

describe('a follower whose leader is gone', () => {
  it.each([0, 1])('does not campaign together with the other one (group %i)', turn => {
    const ticksUntilCampaign = [ONE, THREE].map(id => {
      const raft = follower(id, turn);
      raft.step({ ...append(1, [0, 0], []), to: id });
      raft.peerGone(TWO);
      let ticks = 0;
      for (; raft.role === 'follower'; ticks++) raft.tick();
      return ticks;
    });
    expect(ticksUntilCampaign).toEqual(turn === 0 ? [1, 4] : [4, 1]);
  });

  it('campaigns at once when a node that cannot win asks for its vote', () => {
    const raft = follower(ONE, 1);
    raft.step(append(1, [0, 0], [entry(1, 1), entry(2, 1)]));
    raft.writeCompleted(raft.takeReady()!.write!.number);
    raft.peerGone(TWO);
    raft.takeReady();
    const request = { type: 'pre-vote-request', from: THREE, to: ONE, term: 2, force: true } as const;
    expect(raft.role).toBe('follower');
    raft.step({ ...request, last: { term: 1, index: 1 } });
    expect(raft.takeReady()!.messages).toMatchObject([
      { type: 'pre-vote-response', to: THREE, granted: false },
      { type: 'pre-vote-request', to: TWO, force: true },
      { type: 'pre-vote-request', to: THREE, force: true },
    ]);
  });
});

describe('a replica that has just started', () => {
  const started = (id: NodeId): Raft =>
    new Raft({ ...DEFAULT_OPTIONS, electsSoon: true, preferredLeader: TWO, id }, recovered(), new SeededRandom(1));

  it('campaigns long before the election timeout, and the preferred leader first', () => {
    const ticksUntilCampaign = [ONE, TWO, THREE].map(id => {
      const raft = started(id);
      let ticks = 0;
      for (; raft.role === 'follower'; ticks++) raft.tick();
      return ticks;
    });
    expect(ticksUntilCampaign).toEqual([10, 4, 7]);
  });

  it('waits for the election timeout once it has heard a leader', () => {
    const raft = started(ONE);
    raft.step(append(1, [0, 0], []));
    for (let tick = 1; tick < DEFAULT_OPTIONS.electionTimeoutTicks; tick++) raft.tick();
    expect(raft.role).toBe('follower');
  });
});

describe('the only voter', () => {
  it('campaigns at its first tick, and once while its vote is being written', () => {
    const raft = newRaft({ membership: ALONE });
    raft.tick();
    const vote = raft.takeReady()!.write!.number;
    for (let tick = 1; tick < DEFAULT_OPTIONS.electionTimeoutTicks; tick++) raft.tick();
    expect([raft.role, raft.term]).toEqual(['candidate', 2]);
    raft.writeCompleted(vote);
    expect(raft.role).toBe('leader');
  });
});

describe('a voter that must leave', () => {
  const log = [{ term: 1, first: 1, last: 3 }];
  const changed = { voters: [TWO], outgoing: [], learners: [ONE] };
  const configurations = [
    { index: 2, membership: { ...changed, outgoing: [ONE, TWO] } },
    { index: 3, membership: changed },
  ];

  it('campaigns until the change is committed, for it may be the only one that has the entry, but has no vote', () => {
    const raft = newRaft({ log, configurations, hardState: { term: 1, vote: undefined, commit: 2 } });
    raft.campaign('preferred');
    expect(raft.role).toBe('pre-candidate');
    raft.step({ type: 'pre-vote-response', from: TWO, to: ONE, term: 2, granted: true });
    raft.writeCompleted(raft.takeReady()!.write!.number);
    expect(raft.role).toBe('candidate');
    raft.step({ type: 'vote-response', from: TWO, to: ONE, term: 2, granted: true });
    raft.takeReady();
    raft.step(accepted(TWO, 2, 4));
    expect([raft.role, raft.commit]).toEqual(['follower', 4]);
    expect(raft.takeReady()!.messages).toContainEqual({ type: 'timeout-now', from: ONE, to: TWO, term: 2 });
  });

  it('does not campaign any more when the change is committed', () => {
    const raft = newRaft({ log, configurations, hardState: { term: 1, vote: undefined, commit: 3 } });
    raft.campaign('preferred');
    expect(raft.role).toBe('follower');
  });
});

describe('a learner whose log is ahead of that of a candidate', () => {
  const learner = { voters: [TWO, THREE], outgoing: [], learners: [ONE] };
  const log = [{ term: 1, first: 1, last: 3 }];
  const request = { type: 'pre-vote-request', from: TWO, to: ONE, term: 2, force: false } as const;
  const timeout = 2 * DEFAULT_OPTIONS.electionTimeoutTicks;
  const wait = (raft: Raft): void => {
    for (let i = 0; i < timeout; i++) raft.tick();
  };

  it('campaigns by its own log, for the other may count on its vote, and hands over what it wins', () => {
    expectToReach('raft.learner-campaigns');
    const raft = newRaft({ log, membership: learner });
    wait(raft);
    expect(raft.role).toBe('follower');
    raft.step({ ...request, last: { term: 1, index: 2 } });
    expect(raft.takeReady()!.messages).toMatchObject([{ type: 'pre-vote-response', granted: false }]);
    wait(raft);
    expect(raft.role).toBe('pre-candidate');
    for (const from of [TWO, THREE]) raft.step({ type: 'pre-vote-response', from, to: ONE, term: 2, granted: true });
    raft.writeCompleted(raft.takeReady()!.write!.number);
    expect(raft.role).toBe('candidate');
    raft.step({ type: 'vote-response', from: TWO, to: ONE, term: 2, granted: true });
    expect(raft.role).toBe('candidate');
    raft.step({ type: 'vote-response', from: THREE, to: ONE, term: 2, granted: true });
    expect(raft.role).toBe('leader');
    raft.takeReady();
    raft.step(accepted(TWO, 2, 4));
    raft.step(accepted(THREE, 2, 4));
    expect([raft.role, raft.commit]).toEqual(['follower', 4]);
    expect(raft.takeReady()!.messages).toContainEqual({ type: 'timeout-now', from: ONE, to: TWO, term: 2 });
  });

  it.each([
    { name: 'when a leader is heard', given: {}, heard: append(1, [3, 1], []) },
    { name: 'if it has lost something', given: { damaged: true } },
    { name: 'if it does not know who votes', given: { membership: { voters: [], outgoing: [], learners: [] } } },
    { name: 'if it was removed', given: { membership: { voters: [TWO, THREE], outgoing: [], learners: [] } } },
    { name: 'if the candidate has all that it has', given: {}, last: { term: 1, index: 3 } },
  ])('does not campaign $name', ({ given, heard, last = { term: 1, index: 2 } }) => {
    const raft = newRaft({ log, membership: learner, ...given });
    raft.step({ ...request, last });
    if (heard !== undefined) raft.step(heard);
    wait(raft);
    expect(raft.role).toBe('follower');
  });
});

describe('a replica that lost what it had acknowledged', () => {
  it('is filled by no leader that may count it, though the damage took the later term with it (R16)', () => {
    const raft = newRaft({ log: [{ term: 1, first: 1, last: 2 }], damaged: true });
    const { term } = raft;
    raft.step(append(term + 1, [2, 1], [entry(3, term + 1)]));
    expect(raft.term).toBe(term + 2);
    const { messages, write } = raft.takeReady()!;
    expect(write!.entries).toEqual([]);
    expect([...messages, ...write!.afterSync].map(({ term: told }) => told)).toEqual([term + 2]);
    raft.writeCompleted(write!.number);
    raft.step(append(term + 3, [2, 1], [entry(3, term + 3)]));
    expect(raft.term).toBe(term + 3);
    expect(raft.takeReady()!.write!.entries).toMatchObject([{ index: 3 }]);
  });

  it('is filled by no leader that counts it either if a stale one was heard before', () => {
    const raft = newRaft({ log: [{ term: 1, first: 1, last: 2 }], damaged: true });
    raft.step(append(2, [2, 1], [entry(3, 2)]));
    expect(raft.term).toBe(3);
    const heartbeat = { type: 'heartbeat', from: TWO, to: ONE, readRound: 0 } as const;
    raft.step({ ...heartbeat, term: 5, commit: 9 });
    expect(raft.term).toBe(6);
    expect(raft.takeReady()!.messages).toMatchObject([{ term: 3 }, { type: 'heartbeat-response', term: 6 }]);
    raft.step({ ...heartbeat, term: 7, commit: 0 });
    raft.step(append(7, [2, 1], [entry(3, 7)]));
    expect(raft.term).toBe(7);
  });
});

describe('an election with slow disks', () => {
  const TIMEOUT = DEFAULT_OPTIONS.electionTimeoutTicks;
  const asked = { from: THREE, to: ONE, force: false, last: { term: 0, index: 0 } };
  const pass = (raft: Raft, ticks: number): void => {
    for (let tick = 0; tick < ticks; tick++) raft.tick();
  };

  /** Returns a replica whose vote for another one is being written. */
  function voter() {
    const raft = newRaft();
    raft.step({ ...asked, type: 'vote-request', from: TWO, term: 2 });
    return { raft, write: raft.takeReady()!.write!.number };
  }

  it('is won by votes that arrive after many timeouts', () => {
    const raft = newRaft();
    raft.campaign('preferred');
    raft.step({ type: 'pre-vote-response', from: TWO, to: ONE, term: 2, granted: true });
    raft.writeCompleted(raft.takeReady()!.write!.number);
    pass(raft, 6 * TIMEOUT);
    raft.step({ type: 'vote-response', from: TWO, to: ONE, term: 2, granted: true });
    expect([raft.role, raft.term]).toEqual(['leader', 2]);
  });

  it('is not disturbed by a voter whose vote is still being written', () => {
    const { raft } = voter();
    pass(raft, 60 * TIMEOUT);
    raft.step({ ...asked, type: 'pre-vote-request', term: 3 });
    expect(raft.takeReady()).toBeUndefined();
  });

  it.each([
    [0, 0],
    [DEFAULT_OPTIONS.heartbeatTicks, 0],
    [6 * TIMEOUT, 12 * TIMEOUT],
    [15 * TIMEOUT, 20 * TIMEOUT],
  ])('is repeated after a write of %i ticks with a backoff of %i ticks', (writeTicks, backoffTicks) => {
    const { raft, write } = voter();
    pass(raft, writeTicks);
    raft.writeCompleted(write);
    let ticks = writeTicks;
    for (; raft.role === 'follower'; ticks++) raft.tick();
    expect(ticks - backoffTicks).toBeGreaterThan(TIMEOUT / 2);
    expect(ticks - backoffTicks).toBeLessThanOrEqual(2 * TIMEOUT + 1);
  });
});
