import { expect, it } from 'vitest';
import { encodeProperties } from '../../../src/message/properties.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { ShellCluster } from './shell-cluster.ts';

const ADDED = ['added-0', 'added-1', 'added-2'];

const shardsOf = (cluster: ShellCluster) => cluster.leaderOf()?.cluster?.replicas.metadata.machine.shards.list() ?? [];

/** Every node leads a shard, by the word of the shard's leader. */
const allLead = (cluster: ShellCluster): boolean =>
  cluster.running().every(({ name }) => shardsOf(cluster).some(({ group }) => cluster.leaderOf(group)?.name === name));

async function grow(cluster: ShellCluster): Promise<void> {
  for (const name of ADDED) cluster.grow(name);
  await cluster.allReady();
}

it('nodes that join lead new shards, where their clients declare queues', async () => {
  const cluster = await ShellCluster.formed();
  expect(shardsOf(cluster)).toHaveLength(3);
  await grow(cluster);
  await cluster.world.until('every node leads a shard', () => allLead(cluster), 120_000);
  expect(shardsOf(cluster)).toHaveLength(6);
  for (const name of ADDED) {
    const client = await cluster.client(name);
    await client.declare(`of ${name}`);
    expect(cluster.leaderOf(cluster.homeOf(`of ${name}`))?.name).toBe(name);
    client.publish(`of ${name}`, 'first');
    await cluster.world.until('it is confirmed', () => client.unanswered === 0);
  }
});

it('delayed messages that are published again after the cluster has grown enter no further shard, and keep their order', async () => {
  const cluster = await ShellCluster.formed();
  const client = await cluster.client('node-0');
  await client.declareExchange('x', 'x-delayed-message', table({ 'x-delayed-type': text('fanout') }));
  await client.declare('q');
  await client.bind('q', 'x', '');
  const headers = table({ 'x-delay': int(60_000) });
  const delay = { headers: () => headers, properties: encodeProperties({ headers }) };
  const publishers = Array.from({ length: 12 }, (_, i) => [i + 1, i + 1] as const);
  const publish = async (node: string): Promise<void> => {
    const by = await cluster.client(node);
    for (const publisher of publishers)
      by.publish('', `${publisher[0]}`, 'x', { ...delay, producerSequence: { publisher, number: 1, settledTo: 0 } });
    await cluster.world.until('all is confirmed', () => by.unanswered === 0);
  };
  const plain: string[] = [];
  const next = (): void => {
    plain.push(`plain ${plain.length}`);
    client.publish('', plain.at(-1)!, 'x', delay);
    if (plain.length < 500) cluster.world.schedule(100, next);
  };
  await publish('node-1');
  next();
  await grow(cluster);
  await cluster.world.until('every node leads a shard', () => allLead(cluster), 50_000);
  await publish('node-2');
  const reader = await cluster.client('node-2');
  await reader.consume('q', 1);
  await cluster.world.run(120_000);
  expect(reader.bodies.filter(body => body.startsWith('plain'))).toEqual(plain);
  expect(reader.bodies.filter(body => !body.startsWith('plain')).sort()).toEqual(
    publishers.map(([id]) => `${id}`).sort(),
  );
});
