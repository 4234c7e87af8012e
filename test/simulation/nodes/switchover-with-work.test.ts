import { expect, it } from 'vitest';
import { ADMINISTRATOR } from '../../../src/admin/parameters/agreed-work.ts';
import { orderTask } from '../../../src/service-definitions/task.ts';
import { int, table } from '../../harness/broker/metadata.ts';
import { Operator, SITE, untilFollowed } from './operator.ts';
import { ShellCluster } from './shell-cluster.ts';
import { endOfTask, PLACE } from './task-controllers.ts';
import { WatchedCluster } from './watched-cluster.ts';

it('a switchover does not wait for an isolated job that its worker has not got', async () => {
  const cluster = await ShellCluster.formed();
  const { world } = cluster;
  const shop = await cluster.client('node-0');
  for (const queue of ['a', 'b']) {
    await shop.declare(queue, { arguments: table({ 'x-delivery-limit': int(1) }) });
    shop.publish(queue, queue);
  }
  cluster.follow(SITE);
  await untilFollowed(cluster);
  const start = async (jobs: number) => {
    const client = await cluster.client('node-1');
    await client.consume('a', 1);
    await client.consume('b', 2);
    await world.run(300);
    expect(client.received).toHaveLength(jobs);
    return client;
  };
  await world.answer('the crash', (await start(2)).connection.close('failed'));
  const worker = await start(1);
  const planned = new Operator(cluster).planned('node-0', { waitMs: 5_000 });
  await world.run(300);
  worker.settle(worker.received[0]!);
  expect(await world.answer('the command', planned)).toMatchObject({ ok: true });
});

it('a shovel is not reported while a switchover waits, and continues when that is cancelled', async () => {
  const cluster = await ShellCluster.formed();
  const { world } = cluster;
  const watched = new WatchedCluster(cluster);
  const client = await cluster.client('node-0');
  for (const queue of ['jobs', 'sink']) await client.declare(queue);
  await client.declareExchange('events', 'fanout');
  const value = { 'src-uri': 'amqp://', 'src-exchange': 'events', 'dest-uri': 'amqp://', 'dest-queue': 'sink' };
  await world.answer('the shovel', watched.management.shovels.set({ vhost: '/', name: 'copy' }, value, ADMINISTRATOR));
  client.publish('jobs', 'long job');
  await client.consume('jobs', 1);
  cluster.follow(SITE);
  await untilFollowed(cluster);
  await world.until('it runs', () => watched.nodes.some(({ shovels }) => shovels.works()[0]?.row.state === 'running'));
  const operator = new Operator(cluster);
  void operator.planned('node-0', { waitMs: 600_000 });
  await world.run(1_000);
  client.publish('', 'event', 'events');
  client.publish('jobs', 'next job');
  await world.run(75_000);
  expect([watched.logged, await client.count('sink')]).toEqual([[], 0]);
  await world.answer('cancel', operator.cancel('node-1'));
  await world.run(500);
  expect(await client.count('sink')).toBe(1);
});

it('a move stops while a switchover waits, and continues when that is cancelled', async () => {
  const cluster = await ShellCluster.formed();
  const { world } = cluster;
  const watched = new WatchedCluster(cluster);
  const client = await cluster.client('node-0');
  for (const queue of ['jobs', 'parked', 'payments']) await client.declare(queue);
  for (let i = 0; i < 50; i++) client.publish('parked', `${i}`);
  client.publish('jobs', 'long job');
  await client.consume('jobs', 1);
  cluster.follow(SITE);
  await untilFollowed(cluster);
  const home = cluster.homeOf('parked');
  const through = cluster.leaderOf(home)!.cluster!.replicas.shard(home)!.machine.applied;
  const from = client.gateway.topology.queue('/', 'parked')!.id;
  const request = { from, to: 'payments', asTheyAre: true, through, leftBefore: 0, rate: 10 };
  const order = { kind: 'move', queue: 'parked', to: 'payments', user: '', startedMs: 0, total: 0, request };
  await client.answer('ordered', orderTask(client.gateway, PLACE, { ...order, firstNode: cluster.idOf('node-2') }));
  await world.run(2_000);

  const operator = new Operator(cluster);
  void operator.planned('node-0', { waitMs: 600_000 });
  await world.run(10_000);
  const [parked, moved] = [Number(await client.count('parked')), Number(await client.count('payments'))];
  expect([moved > 0 && moved < 50, parked + moved]).toEqual([true, 50]);
  expect(watched.nodes.flatMap(({ tasks }) => tasks.works())).toEqual([]);

  await world.answer('cancel', operator.cancel('node-1'));
  await world.until('the move ends', () => endOfTask(cluster) !== undefined);
  expect([endOfTask(cluster)?.done, await client.count('payments')]).toEqual([50, 50]);
});
