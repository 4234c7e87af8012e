import { execFile } from 'node:child_process';
import { rmSync } from 'node:fs';
import { promisify } from 'node:util';
import { connect } from 'amqplib';
import { expect, it, onTestFinished } from 'vitest';
import { clusterCommand, wholeCluster } from '../harness/nodes/cluster-members.ts';
import { PROGRAM, ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

it('recovers the shards that two lost disks of five have hit, and no queue loses a message', async () => {
  const cluster = await ServerCluster.start({ nodes: 5, configuration: 'shardsPerNode: 1' });
  onTestFinished(() => cluster.stop());
  const queues = cluster.nodes.map(({ name }) => `of-${name}`);
  for (const [i, { name }] of cluster.nodes.entries()) {
    const client = await connect(cluster.url(name));
    const channel = await client.createConfirmChannel();
    await channel.assertQueue(queues[i]!);
    await channel.assertExchange('later', 'x-delayed-message', { arguments: { 'x-delayed-type': 'fanout' } });
    channel.sendToQueue(queues[i]!, Buffer.from('an order'));
    await channel.waitForConfirms();
    await client.close();
  }
  const before = await eventually('all replicas to have everything', async () => {
    const status = await cluster.status();
    return status.shards.every(({ lag }) => lag === 0) && status;
  });
  const hit = before.queues!.find(({ name }) => name === queues[0])!.shard;
  const [survivor, ...lost] = before.shards.find(({ id }) => id === hit)!.replicas as [string, ...string[]];
  const recover = (shard: unknown, ...more: string[]) =>
    clusterCommand(cluster, 'recover', '--shard', `${shard}`, ...more);
  await expect(recover(hit, '--accept-loss')).rejects.toThrow('has a majority');
  await expect(recover('one')).rejects.toThrow('must be a whole number');
  await expect(clusterCommand(cluster, 'recover', '--accept-loss')).rejects.toThrow('--address needs --shard');

  for (const name of lost) await cluster.stopNode(name);
  for (const name of lost) rmSync(cluster.dataDirectory(name), { recursive: true });
  for (const name of lost) cluster.startNode(name);
  await cluster.allServing();
  const words = [PROGRAM, 'status', '--address', `127.0.0.1:${cluster.node(survivor).grpc}`];
  const status = (): Promise<{ readonly stdout: string }> =>
    promisify(execFile)(process.execPath, words).catch(failed => failed);
  const shards = before.shards.filter(({ replicas }) => lost.every(name => replicas.includes(name)));
  const told = await eventually('the lost shards to be named', async () => {
    const { stdout } = await status();
    return shards.every(({ id }) => stdout.includes(`warren cluster recover --shard ${id}`)) && stdout;
  });
  expect(told).toMatch(new RegExp(`queues of shard ${hit} are not available: .*${queues[0]}`));
  expect(await recover(hit)).toMatch(new RegExp(`replica on ${survivor}.*${queues[0]} in /.*Nothing was changed`, 's'));
  for (const text of [told, await recover(hit)]) expect(text).toMatch(/holds up delayed exchanges[^:]*:\s+later/);
  for (const { id } of shards) expect(await recover(id, '--accept-loss')).toContain(`Shard ${id} continues from`);

  await eventually('the shards to have three replicas', async () =>
    (await cluster.status()).shards.every(({ replicas }) => replicas.length === 3),
  );
  await wholeCluster(cluster);
  await cluster.stopNode(survivor);
  await eventually('all messages to be there', async () =>
    (await cluster.status()).queues?.filter(({ name }) => queues.includes(name)).every(({ ready }) => ready === 1),
  );
});
