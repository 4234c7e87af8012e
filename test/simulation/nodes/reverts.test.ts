import { expect, it } from 'vitest';
import { SeededRandom } from '../../../src/lib/random.ts';
import { membersOf } from '../../../src/raft/membership.ts';
import { withFewEntries } from './disasters.ts';
import { withShortTimes } from './lost-shards.ts';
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

const snapshot = (cluster: ShellCluster, name: string) =>
  Object.assign(cluster.diskOf(name).copy(new SeededRandom(7)), { isOutdated: false });

it('the newer disks of an outdated majority count as whole, although some shards have filled the older ones', async () => {
  const cluster = await ShellCluster.formed({ nodes: 5 });
  const { world, names, log } = cluster;
  const victims = names.slice(0, 3);
  const restartWith = (disks: ReturnType<ShellCluster['diskOf']>[]): void => {
    for (const name of names) cluster.kill(name);
    for (const [i, name] of victims.entries()) cluster.useDisk(name, disks[i]!);
    for (const name of names) cluster.start(name);
  };
  const alarms = () => log.filter(line => line.includes('the data directory is outdated')).length;
  const older = victims.map(name => snapshot(cluster, name));
  await (await cluster.client('node-0')).declare('q');
  await world.run(1_200);
  const newer = victims.map(name => cluster.diskOf(name));
  restartWith(older);
  await world.run(4_000);
  const shards = victims.flatMap(name => [...cluster.node(name).cluster!.replicas.shards()]);
  expect([alarms(), shards.some(({ driver }) => !driver.raft.damaged)]).toEqual([3, true]);
  restartWith(newer);
  await cluster.allReady(5_000);
  expect(alarms()).toBe(3);
});

it('a node exits whose disk is from the time when it was the only node', async () => {
  const cluster = await ShellCluster.formed({ nodes: 1 });
  const { world } = cluster;
  const older = snapshot(cluster, 'node-0');
  for (const name of ['node-1', 'node-2']) cluster.grow(name);
  await world.until('all nodes vote', () => cluster.isRedundant);
  cluster.kill('node-0');
  cluster.useDisk('node-0', older);
  await world.run(1_000);
  cluster.isolate('node-0', 0);
  const node = cluster.start('node-0');
  await world.until('it leads alone', () => node.isReady);
  cluster.healAll();
  await world.until('it exits', () => node.life.isOver, 3_000);
  expect(older.superseded).toContain('older copy');
  await cluster.allReady();
});

async function confirmed(cluster: ShellCluster, via: string, count: number): Promise<void> {
  const client = await cluster.client(via);
  await cluster.world.until('the client may publish', () => client.connection.mayPublish);
  for (let i = 0; i < count; i++) {
    const number = client.publish('q', `${i} via ${via}`) as number;
    await cluster.world.until('it is confirmed', () => client.confirmedNumbers.has(number));
  }
  await cluster.world.run(1_200);
}

it('no snapshot replaces messages that the other nodes have lost, also after restarts of all nodes', async () => {
  const cluster = await ShellCluster.formed({ change: options => withShortTimes(withFewEntries(options)) });
  const { world, names } = cluster;
  await (await cluster.client('node-0')).declare('q');
  await world.run(500);
  cluster.kill('node-1');
  const older = snapshot(cluster, 'node-2');
  await confirmed(cluster, 'node-0', 10);
  for (const name of ['node-0', 'node-2']) cluster.kill(name);
  cluster.useDisk('node-2', older);
  for (const name of ['node-1', 'node-2']) cluster.start(name);
  await cluster.allReady();
  await confirmed(cluster, 'node-1', 40);
  for (let starts = 0; starts < 2; starts++) {
    for (const name of ['node-1', 'node-2']) cluster.kill(name);
    for (const name of ['node-1', 'node-2']) cluster.start(name);
    await cluster.allReady();
    const node = cluster.start('node-0');
    await world.run(2_000);
    expect(node.cluster!.replicas.driver(cluster.homeOf('q'))!.raft.contradictedAt).toBeDefined();
    cluster.kill('node-0');
  }
  for (const name of names.slice(1)) cluster.kill(name);
  await cluster.recover('node-0');
  cluster.start('node-0');
  await cluster.allReady();
  expect(await (await cluster.client('node-0')).count('q')).toBe(10);
});

it('a node keeps a replica with messages that the others have lost, although its shard has moved', async () => {
  const cluster = await ShellCluster.formed({ nodes: 5, change: options => ({ ...options, replaceAfterMs: 8_000 }) });
  const { world, names } = cluster;
  await (await cluster.client('node-0')).declare('q');
  const shard = cluster.homeOf('q');
  const holders = names.filter(name => cluster.node(name).cluster!.replicas.shard(shard) !== undefined);
  const [witness, victim] = holders as [string, string];
  await world.run(500);
  for (const name of names) if (name !== witness && name !== victim) cluster.kill(name);
  await world.run(500);
  const older = snapshot(cluster, victim);
  await confirmed(cluster, witness, 10);
  for (const name of [witness, victim]) cluster.kill(name);
  cluster.useDisk(victim, older);
  const { self } = cluster.node(witness).cluster!;
  for (const name of names) if (name !== witness) cluster.start(name);
  await world.until('the shard has moved', () => {
    const raft = cluster.leaderOf(shard)?.cluster?.replicas.driver(shard)?.raft;
    return raft?.isMembershipSettled === true && !membersOf(raft.membership).includes(self);
  });
  const node = cluster.start(witness);
  await world.run(7_000);
  expect(node.cluster!.replicas.driver(shard)?.raft.contradictedAt).toBeDefined();
});

it('a node exits whose disk is from the time when it was the only voter, and the witness its learner', async () => {
  const cluster = await ShellCluster.formed({ nodes: 1 });
  const { world } = cluster;
  const { replicas } = cluster.node('node-0').cluster!;
  for (const name of ['node-1', 'node-2']) cluster.grow(name);
  await world.until('group 0 has the others', () => replicas.metadata.driver.raft.membership.learners.length > 0);
  await world.run(20);
  expect([...replicas.shards()].some(({ driver }) => driver.raft.membership.voters.length === 1)).toBe(true);
  const older = snapshot(cluster, 'node-0');
  await world.until('all nodes vote', () => cluster.isRedundant);
  await world.run(1_200);
  cluster.kill('node-0');
  cluster.useDisk('node-0', older);
  cluster.isolate('node-0', 0);
  const node = cluster.start('node-0');
  await world.run(500);
  cluster.network.heal('node-0', 'node-1');
  await world.until('it exits', () => node.life.isOver, 3_000);
  expect(older.superseded).toContain('only voter');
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

it('a snapshot offer has a history', async () => {
  const cluster = await ShellCluster.formed({ change: withFewEntries });
  await (await cluster.client('node-0')).declare('q');
  cluster.kill('node-2');
  await confirmed(cluster, 'node-0', 20);
  const node = cluster.start('node-2');
  const offered = () => node.cluster?.replicas.shard(cluster.homeOf('q'))?.driver.raft.installing?.snapshot;
  await cluster.world.until('a snapshot is offered', () => offered() !== undefined);
  expect('history' in offered()!).toBe(true);
});
