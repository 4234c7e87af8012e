import { expect, it } from 'vitest';
import { problemsIn } from '../../../../src/admin/collect/problems.ts';
import { nodeUse } from '../../../../src/admin/collect/unused-primary.ts';
import type { Recovery } from '../../../../src/cluster/metadata/formation.ts';

const MINUTE_MS = 60_000;
const PROMOTED: Recovery = { of: 'former', atMs: 0, newestMs: 0, by: 'madrid' };

/** `minutes`: the time for which each node has had no client. */
async function told(recoveries: readonly Recovery[], minutes: readonly number[], nowMs = 10 * MINUTE_MS) {
  const formation = { clusterId: 'new', members: [], hasJoined: false, version: 1, recoveries };
  const reports = minutes.map(each => ({ uses: [nodeUse(formation, each * MINUTE_MS, nowMs)] }));
  return (await problemsIn(reports, { of: async () => () => undefined })).map(({ text }) => text);
}

it('a new primary says that none of its nodes has had a client for minutes', async () => {
  expect(await told([PROMOTED], [9, 3])).toEqual([
    'this cluster became the primary at 1970-01-01T00:00:00Z, and has had no client for 3 minutes',
  ]);
  expect(await told([PROMOTED], [9, 1])).toEqual([]);
});

it('other clusters may have no clients', async () => {
  for (const recoveries of [[], [{ ...PROMOTED, of: '' }], [{ ...PROMOTED, by: undefined }]])
    expect(await told(recoveries, [9])).toEqual([]);
  expect(await told([PROMOTED], [9], 25 * 60 * MINUTE_MS)).toEqual([]);
});
