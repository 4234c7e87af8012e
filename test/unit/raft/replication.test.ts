import { beforeEach, describe, expect, it } from 'vitest';
import type { Raft } from '../../../src/raft/raft.ts';
import { accepted, newLeader, THREE, TWO } from '../../harness/cluster/raft-replica.ts';

const SMALL = new Uint8Array(1);

describe('a leader whose commits ride', () => {
  let raft: Raft;

  beforeEach(() => {
    raft = newLeader({}, { commitsRide: true, inflightBytesMax: 1024 * 1024, appendBytesMax: 256 * 1024 });
  });

  /** Returns the number of entries that each peer was sent. */
  const sent = (): Record<number, number> => {
    const counts: Record<number, number> = {};
    for (let ready = raft.takeReady(); ready !== undefined; ready = raft.takeReady()) {
      for (const message of ready.messages) {
        if (message.type === 'append-request') counts[message.to] = message.entries.length;
      }
    }
    return counts;
  };

  const propose = (): Record<number, number> => {
    expect(raft.propose(SMALL).proposed).toBe(true);
    return sent();
  };

  it('sends each entry to all followers at once, and commits it without its own disk', () => {
    expect(propose()).toEqual({ [TWO]: 1, [THREE]: 1 });
    for (const peer of [TWO, THREE]) raft.step(accepted(peer, raft.term, raft.lastId.index));
    expect(raft.commit).toBe(raft.lastId.index);
    expect(raft.durable).toBeLessThan(raft.commit);
    expect(sent()).toEqual({});
  });

  it('sends nothing to a follower that is gone', () => {
    raft.peerGone(TWO);
    expect(propose()).toEqual({ [THREE]: 1 });
  });
});
