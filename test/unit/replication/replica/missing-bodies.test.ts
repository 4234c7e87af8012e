import { describe, expect, it } from 'vitest';
import { groupId } from '../../../../src/lib/ids.ts';
import type { LiveReferences } from '../../../../src/raft/bodies.ts';
import { lacksBodies } from '../../../../src/replication/replica/missing-bodies.ts';
import type { StragglerId } from '../../../../src/replication/replica/node-store.ts';

/** Living messages in the entries 1 to 3000, one in each. */
const entries = Array.from({ length: 3_000 }, (_, i) => i + 1);
const references = [
  { entries, positions: entries.map(() => 8), lengths: entries.map(() => 5), accounted: entries.map(() => 5) },
] as unknown as LiveReferences[];

/** The journal has the entries from `first` on, and the key-value store those messages up to `moved`. */
const lacks = (first: number, moved: number, lacksSegments = true): Promise<boolean> => {
  const stored = entries.slice(0, moved).map((entry): StragglerId => ({ entry, position: 8 }));
  return lacksBodies(
    groupId(1),
    entries.at(-1)!,
    () => references,
    {
      lacksSegments,
      hasRecord: (_, index) => index >= first,
      listStragglers: async (_, from, countMax) =>
        stored
          .filter(({ entry, position }) => entry > from.entry || (entry === from.entry && position >= from.position))
          .slice(0, countMax),
    },
    async () => {},
  );
};

describe('a journal from which files are missing', () => {
  it('lacks messages that are neither in its other files nor among the moved ones', async () => {
    expect(await lacks(2_001, 1_999)).toBe(true);
    expect(await lacks(2, 0)).toBe(true);
  });

  it('lacks nothing if the files were not needed any more', async () => {
    expect(await lacks(2_001, 2_000)).toBe(false);
    expect(await lacks(1, 0)).toBe(false);
    expect(await lacks(2_001, 0, false)).toBe(false);
  });
});
