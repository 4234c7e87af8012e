import { expect, it } from 'vitest';
import { VERSIONS } from '../../../src/lib/versions.ts';
import { runReverts } from './reverts.ts';
import { ShellCluster } from './shell-cluster.ts';

it.each([
  ['minority', 1],
  ['late-witness', 1],
  ['in-turn', 2],
  ['unseen', 1],
] as const)(
  'reverted disks (%s, seed 1) are noticed, and lose nothing more than the manual says',
  async (round, noticed) => {
    expect(await runReverts(1, round)).toMatchObject({ violation: undefined, noticed });
  },
);

it.each([
  [123011, 'a damaged copy from before an upgrade is started again'],
  [123083, 'a node is told late, while a leadership is transferred'],
])('seed %i: %s', async seed => {
  expect((await runReverts(seed)).violation).toBeUndefined();
});

it('a restart waits for no timer while all members run, and five seconds for one that is away', async () => {
  const cluster = await ShellCluster.formed();
  const restartMs = async (): Promise<number> => {
    const startMs = cluster.world.nowMs;
    cluster.kill('node-1');
    cluster.start('node-1');
    await cluster.allReady();
    return cluster.world.nowMs - startMs;
  };
  expect(await restartMs()).toBeLessThan(1_500);
  cluster.kill('node-2');
  expect(Math.floor((await restartMs()) / 1_000)).toBe(5);
});

it('no stamp is stored until the upgrade is finished', async () => {
  const cluster = await ShellCluster.formed({ version: VERSIONS.v0_4_0 });
  const { world } = cluster;
  const stored = async () => {
    await world.run(1_200);
    const books = cluster.running().map(({ store }) => store.stamps.load());
    return (await world.answer('the stamps', Promise.all(books))).filter(book => book !== undefined).length;
  };
  expect(await stored()).toBe(0);
  await world.answer('the upgrade', cluster.leaderOf()!.cluster!.upgrade.finish());
  expect(await stored()).toBe(3);
});
