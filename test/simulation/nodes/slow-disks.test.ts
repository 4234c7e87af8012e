import { expect, it } from 'vitest';
import { slowNodeOf, slowNodeProblem } from '../../../src/admin/collect/slow-node.ts';
import { seeds, shareOf } from '../../harness/runs.ts';
import { ShellCluster } from './shell-cluster.ts';
import { SteadyClient } from './steady-client.ts';

/** A client of the first node uses a queue of each node. Each write of the last `slowNodes` nodes takes `syncMs`. */
async function scene(seed: number, nodes: number, slowNodes: number, syncMs: number) {
  const cluster = await ShellCluster.formed({ seed, nodes });
  await cluster.world.run(8_000);
  const clients: SteadyClient[] = [];
  for (const name of cluster.names.slice(0, 3)) {
    await (await cluster.client(name)).declare(`of ${name}`);
    clients.push(await SteadyClient.start(cluster, cluster.names[0]!, `of ${name}`, 500));
  }
  const slow = cluster.names.slice(-slowNodes);
  for (const name of slow) cluster.node(name).diskMsMin = syncMs;
  const longestConfirmMs = () => Math.max(...clients.map(client => client.takeLongest().confirmMs));
  const closed = () => clients.flatMap(({ client }) => client.closedReason ?? []);
  const warned = () =>
    cluster
      .running()
      .flatMap(node => slowNodeOf(node.cluster!).map(slowNodeProblem))
      .filter(({ level, text }) => level === 'warning' && text.includes('its disk'))
      .map(({ about }) => about?.name);
  return { cluster, world: cluster.world, slow, longestConfirmMs, closed, warned };
}

const CASES = seeds(5).flatMap(seed =>
  [1_000, 3_000].flatMap(syncMs => [2, 3].map(slowNodes => ({ seed, slowNodes, syncMs }))),
);

it.each(CASES)('$slowNodes of 3 disks at $syncMs ms confirm all, and are named (seed $seed)', async given => {
  const { world, slow, longestConfirmMs, closed, warned } = await scene(given.seed, 3, given.slowNodes, given.syncMs);
  await world.run(30_000);
  expect(longestConfirmMs()).toBeLessThan(3 * given.syncMs);
  expect([closed(), warned()]).toEqual([[], slow]);
});

it.each(shareOf(CASES))('$slowNodes of 3 disks at $syncMs ms survive a failover (seed $seed)', async given => {
  const { cluster, world } = await scene(given.seed, 3, given.slowNodes, given.syncMs);
  await world.run(8_000);
  const { name } = cluster.node(cluster.names[1]!);
  cluster.kill(name, 'process');
  await world.run(2_000 + 8 * given.syncMs);
  await world.until('all groups are served', () => cluster.running().every(node => node.cluster!.nodeSession), 60_000);
  const client = await SteadyClient.start(cluster, cluster.names[0]!, `of ${name}`, 500);
  await world.run(5 * given.syncMs);
  expect(client.takeLongest().confirmMs).toBeLessThan(3 * given.syncMs);
});

it.each([
  [1, 1],
  [5, 2],
])('of %i nodes, %i slow disks are named as long as they are slow', async (nodes, slowNodes) => {
  const { cluster, world, slow, warned } = await scene(1, nodes, slowNodes, 250);
  await world.run(10_000);
  expect(warned()).toEqual(slow);
  for (const name of slow) cluster.node(name).diskMsMin = 0;
  await world.run(11_000);
  expect(warned()).toEqual([]);
});
