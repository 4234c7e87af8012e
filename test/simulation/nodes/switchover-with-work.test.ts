import { expect, it } from 'vitest';
import { ADMINISTRATOR } from '../../../src/admin/parameters/agreed-work.ts';
import { int, table } from '../../harness/broker/metadata.ts';
import { Operator, SITE, untilFollowed } from './operator.ts';
import { ShellCluster } from './shell-cluster.ts';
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
