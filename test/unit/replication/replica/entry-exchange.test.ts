import { beforeEach, describe, expect, it } from 'vitest';
import { type NodeId, nodeId } from '../../../../src/lib/ids.ts';
import type { Entry } from '../../../../src/raft/messages.ts';
import { EntryExchange } from '../../../../src/replication/replica/entry-exchange.ts';
import { RecordType } from '../../../../src/storage/journal/record-codec.ts';
import { expectToReach } from '../../../harness/expect-to-reach.ts';
import { A, appending, basing, disk, entry } from '../../../harness/storage/journal-fixture.ts';
import { recordsOf } from '../../../harness/storage/segment-records.ts';
import type { SimulatedFiles } from '../../../harness/storage/simulated-files.ts';
import { StoreLife } from '../../../harness/storage/store-life.ts';

const SEGMENT = '000000000001.segment';
const [ONE, TWO, THREE, FOUR, FIVE] = [nodeId(1), nodeId(2), nodeId(3), nodeId(4), nodeId(5)];
const ENTRIES = [1, 2, 3, 4, 5].map(index => entry(index));

interface Member {
  readonly life: StoreLife;
  readonly exchange: EntryExchange;
}

describe('replicas that miss records', () => {
  let nowMs: number;
  let leader: NodeId | undefined;
  let voters: readonly NodeId[];
  let errors: object[];
  const files = new Map<NodeId, SimulatedFiles>();
  const members = new Map<NodeId, Member>();

  beforeEach(async () => {
    nowMs = 1_000;
    leader = undefined;
    voters = [ONE, TWO, THREE];
    errors = [];
    members.clear();
    for (const id of [ONE, TWO, THREE, FOUR, FIVE]) files.set(id, disk());
  });

  /** A node whose log has these entries, some of them damaged behind its back. */
  async function start(id: NodeId, entries: readonly Entry[], ...damaged: number[]): Promise<Member> {
    const own = files.get(id)!;
    const first = await StoreLife.begin(own);
    first.store.append(basing(A, 0, 0), () => {});
    first.store.append(appending(A, ...entries), () => {});
    first.store.flush();
    await first.settle();
    // Proves that the batch before it was synced.
    first.store.append({ ...appending(A), hardState: { term: 1, vote: undefined, commit: 0 } }, () => {});
    first.store.flush();
    await first.settle();
    for (const { type, index, position } of recordsOf(own, SEGMENT)) {
      if (type !== RecordType.entry || !damaged.includes(index)) continue;
      for (const bit of [1, 2, 3]) own.flipBit(SEGMENT, position + 60, bit);
    }
    const life = await StoreLife.begin(own);
    const exchange = new EntryExchange(
      { self: id, repeatMs: 100, askedMax: 2 },
      {
        store: life.store,
        linked: () => [...members.keys()].filter(one => one !== id),
        send: (to, kind, group, payload) => members.get(to)?.exchange.received(id, kind, group, payload.slice()),
        replica: () => ({ isServing: leader === id, raft: { membership: { voters, outgoing: [], learners: [] } } }),
        monotonicMs: () => nowMs,
        logger: { info: () => {}, warn: () => {}, error: about => void errors.push(about) },
      },
    );
    const member = { life, exchange };
    members.set(id, member);
    return member;
  }

  /** Questions are asked again, and answered, until there is nothing left to say. */
  async function talk(): Promise<void> {
    for (let round = 0; round < 12; round++) {
      nowMs += 100;
      for (const { exchange } of members.values()) exchange.tick();
      for (let turn = 0; turn < 4; turn++) for (const { life } of members.values()) await life.settle();
    }
  }

  const read = ({ life }: Member): Promise<readonly Entry[]> =>
    new Promise(resolve => {
      life.store.readEntries(A, 1, 5, 100_000, resolve);
      void life.settle();
    });

  it('fill each other, each with what the other has whole', async () => {
    const one = await start(ONE, ENTRIES, 2, 3);
    const two = await start(TWO, ENTRIES, 4);
    await talk();
    for (const member of [one, two]) {
      expect(member.life.store.missingEntries()).toEqual([]);
      expect(await read(member)).toEqual(ENTRIES);
      expect(member.life.failures).toEqual([]);
    }
  });

  it('wait for one that is not there, and say so once', async () => {
    const one = await start(ONE, ENTRIES, 2);
    await start(TWO, ENTRIES, 2);
    await talk();
    expect(one.life.store.missingEntries()).toMatchObject([{ index: 2 }]);
    expect(one.life.failures).toEqual([]);
    expect(errors).toMatchObject([
      { index: 2, damagedOn: [TWO], silent: [THREE] },
      { index: 2, damagedOn: [ONE], silent: [THREE] },
    ]);
    await start(THREE, ENTRIES);
    await talk();
    expect(one.life.store.missingEntries()).toEqual([]);
  });

  it.each([
    ['no other node ever had it', undefined],
    ['the leader does not have it any more', THREE],
  ])('have to be filled by a leader when %s', async (_, who) => {
    expectToReach('exchange.entry-nowhere');
    leader = who;
    const one = await start(ONE, ENTRIES, 5);
    if (who === undefined) await start(TWO, ENTRIES.slice(0, 4));
    await start(THREE, ENTRIES.slice(0, 4));
    await talk();
    expect(one.life.failures).toMatchObject([expect.stringContaining('other nodes will send it the data')]);
  });

  it('do not wait for one that is gone for good, if the others can elect a leader', async () => {
    voters = [ONE, TWO, THREE, FOUR, FIVE];
    const one = await start(ONE, ENTRIES, 5);
    for (const id of [THREE, FOUR]) await start(id, ENTRIES.slice(0, 4));
    await talk();
    expect(one.life.failures, 'two of five elect no leader').toEqual([]);
    await start(FIVE, ENTRIES.slice(0, 4));
    await talk();
    expect(one.life.failures).toMatchObject([expect.stringContaining('other nodes will send it the data')]);
  });

  it('get what exists, also behind entries that no node has', async () => {
    const one = await start(ONE, ENTRIES, 1, 2, 3, 4, 5);
    await start(TWO, ENTRIES, 1, 2, 3);
    await talk();
    expect(one.life.store.missingEntries()).toMatchObject([{ index: 1 }, { index: 2 }, { index: 3 }]);
  });

  it('miss no entry that another one has replaced', async () => {
    const one = await start(ONE, ENTRIES, 4);
    let isDurable = false;
    one.life.store.append(appending(A, entry(4, 100, 2)), () => {
      isDurable = true;
    });
    one.life.store.flush();
    await one.life.settle();
    expect(one.life.store.missingEntries()).toEqual([]);
    expect(isDurable).toBe(true);
  });

  it('miss no entry that the log has let go while it was asked for', async () => {
    const one = await start(ONE, ENTRIES, 4);
    let read: readonly Entry[] | undefined;
    one.life.store.readEntries(A, 4, 5, 100_000, entries => {
      read = entries;
    });
    await one.life.settle();
    expect(read).toBeUndefined();
    one.life.store.append(basing(A, 4), () => {});
    one.life.store.flush();
    await one.life.settle();
    expect(read).toEqual([]);
    expect(one.life.store.missingEntries()).toEqual([]);
  });

  it('have to be filled by a leader if a record cannot be written again, though others have it', async () => {
    const one = await start(ONE, ENTRIES);
    for (const id of [TWO, THREE]) await start(id, ENTRIES);
    const own = files.get(ONE)!;
    // The headers of the entry and of the next one would name the batch.
    for (const { type, index, position } of recordsOf(own, SEGMENT)) {
      if (type !== RecordType.entry || (index !== 3 && index !== 4)) continue;
      for (const byte of [20, 30, 40]) own.flipBit(SEGMENT, position + byte, 1);
    }
    one.life.store.readEntries(A, 3, 3, 100_000, () => {});
    await one.life.settle();
    await talk();
    await talk();
    expect(one.life.failures).toMatchObject([expect.stringContaining('other nodes will send it the data')]);
  });
});
