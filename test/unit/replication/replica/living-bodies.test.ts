import { describe, expect, it } from 'vitest';
import type { LiveReferences } from '../../../../src/raft/bodies.ts';
import { gatherLivingBodies, HeldEntries, type LivingBody } from '../../../../src/replication/replica/living-bodies.ts';

const references = (...refs: readonly (readonly [entry: number, position: number])[]) => ({
  entries: refs.map(([entry]) => entry),
  positions: refs.map(([, position]) => position),
  lengths: refs.map(() => 10),
  accounted: refs.map(() => 10),
});

async function listed(
  pieces: readonly LiveReferences[],
  isInJournal: (entry: number) => boolean,
): Promise<LivingBody[]> {
  const blocks: (readonly LivingBody[])[] = [];
  const source = { liveReferences: () => pieces, isInJournal, pause: () => undefined };
  for await (const block of await gatherLivingBodies(2 ** 40, source)) blocks.push(block);
  return blocks.flat();
}

describe('the bodies that a snapshot needs', () => {
  it('are each entry once, ascending, whichever queues its messages are in', async () => {
    const pieces = [references([9, 0], [9, 50]), references([4, 0], [9, 0])];
    const bodies = await listed(pieces, () => true);
    expect(bodies.map(({ entry }) => entry)).toEqual([4, 9]);
    expect(bodies.every(({ stragglers }) => stragglers === undefined)).toBe(true);
  });

  it('are single messages where the entry has left the journal', async () => {
    const pieces = [references([4, 0], [4, 50]), references([4, 0], [6, 0])];
    const bodies = await listed(pieces, entry => entry !== 4);
    expect(bodies).toEqual([
      {
        entry: 4,
        stragglers: [
          { entry: 4, position: 0, length: 10 },
          { entry: 4, position: 50, length: 10 },
        ],
      },
      { entry: 6, stragglers: undefined },
    ]);
  });

  it('include an entry that returns to the journal while they are listed', async () => {
    let asked = 0;
    const bodies = await listed([references([4, 0])], () => asked++ > 0);
    expect(bodies.map(({ entry }) => entry)).toEqual([4]);
  });

  it('are found at the ends of blocks, and beyond 32 bits', async () => {
    const entries = [1, 8_191, 8_192, 8_193, 16_383, 2 ** 32 - 1, 2 ** 32, 2 ** 40];
    const pieces = [...entries].reverse().map(entry => references([entry, 0]));
    const bodies = await listed(pieces, entry => entry % 2 === 0);
    expect(bodies.map(({ entry, stragglers }) => [entry, stragglers?.length])).toEqual(
      entries.map(entry => [entry, entry % 2 === 0 ? undefined : 1]),
    );
  });

  it('are listed in portions if many have left the journal', async () => {
    const through = 150_000;
    const searched: number[] = [];
    function* liveReferences(first: number, last: number): Generator<LiveReferences> {
      searched.push(last - first);
      for (let entry = Math.max(1, first); entry <= last; entry++) yield references([entry, 0]);
    }
    const source = { liveReferences, isInJournal: (entry: number) => entry % 10 === 0, pause: () => undefined };
    let [next, wrong] = [1, 0];
    for await (const block of await gatherLivingBodies(through, source)) {
      for (const { entry, stragglers } of block) {
        if (entry !== next++ || (stragglers === undefined) !== source.isInJournal(entry)) wrong++;
      }
    }
    expect({ next, wrong }).toEqual({ next: through + 1, wrong: 0 });
    expect(Math.max(...searched.slice(1))).toBeLessThan(through / 2);
  });

  it('are not sent when the follower names index and term', () => {
    const held = new HeldEntries([
      { term: 2, first: 30, last: 40 },
      { term: 1, first: 5, last: 20 },
    ]);
    expect([4, 5, 20, 21, 30, 40, 41].map(index => held.has(index, index < 25 ? 1 : 2))).toEqual([
      false,
      true,
      true,
      false,
      true,
      true,
      false,
    ]);
    expect(held.has(30, 1)).toBe(false);
  });
});
