import { beforeEach, describe, expect, it } from 'vitest';
import type { Raft } from '../../../src/raft/raft.ts';
import { accepted, newLeader, ONE, THREE, TWO } from '../../harness/cluster/raft-replica.ts';

const SMALL = new Uint8Array(1);
const LARGE = new Uint8Array(64 * 1024);

describe('the leader of a busy shard', () => {
  let raft: Raft;

  beforeEach(() => {
    raft = newLeader(
      {},
      { commitsRide: true, busyEntries: 8, inflightBytesMax: 1024 * 1024, appendBytesMax: 256 * 1024 },
    );
    for (let i = 0; i < 8; i++) {
      expect(propose()).toEqual({ [TWO]: 1, [THREE]: 1 });
      for (const peer of [TWO, THREE]) raft.step(accepted(peer, raft.term, raft.lastId.index));
    }
    raft.tick();
    sent();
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

  const propose = (payload = SMALL): Record<number, number> => {
    expect(raft.propose(payload).proposed).toBe(true);
    return sent();
  };

  it('sends an entry to as many as a majority needs, and with the next tick to the others', () => {
    expect(propose()).toEqual({ [TWO]: 1 });
    expect(propose()).toEqual({ [TWO]: 1 });
    raft.tick();
    expect(sent()).toEqual({ [THREE]: 2 });
  });

  it('sends to all again after a quiet tick, and commits without its own disk', () => {
    raft.tick();
    sent();
    expect(propose()).toEqual({ [TWO]: 1, [THREE]: 1 });
    for (const peer of [TWO, THREE]) raft.step(accepted(peer, raft.term, raft.lastId.index));
    expect(raft.commit).toBe(raft.lastId.index);
    expect(raft.durable).toBeLessThan(raft.commit);
  });

  it('asks the others when a commit is late, and then waits for the one that is ahead', () => {
    expect(propose()).toEqual({ [TWO]: 1 });
    raft.hurry();
    expect(sent()).toEqual({ [THREE]: 1 });
    raft.step(accepted(THREE, raft.term, raft.lastId.index));
    sent();
    expect(propose()).toEqual({ [THREE]: 1 });
  });

  it('sends to all when one is gone, and when much has come together', () => {
    expect(propose(LARGE)).toEqual({ [TWO]: 1, [THREE]: 1 });
    raft.peerGone(TWO);
    expect(propose()).toEqual({ [THREE]: 1 });
  });

  it('brings a replica up to date at once that should take over', () => {
    propose();
    expect(raft.transferLeadership(THREE)).toBe(true);
    expect(sent()).toEqual({ [THREE]: 1 });
    expect(raft.id).toBe(ONE);
  });
});
