import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';
import { DEFAULT_VHOST } from '../../../src/broker/port/names.ts';
import { SCHEDULE, scheduleConsent } from '../../../src/service-definitions/schedule/definition.ts';
import { table, text } from '../../harness/broker/metadata.ts';
import { startServices } from './node-services.ts';
import { ShellCluster } from './shell-cluster.ts';

/** Stalls the nodes beyond their leases. Returns the nodes whose ended incarnation, with its send buffers, is still in memory a minute later. */
async function keptAfterStall(cluster: ShellCluster, names: readonly string[]): Promise<string[]> {
  const { world } = cluster;
  const ended = new Map(names.map(name => [name, new WeakRef(cluster.node(name).cluster!.nodeSession!)]));
  for (const name of names) world.pause(cluster.node(name).life);
  await world.run(30_000);
  for (const name of names) world.resume(cluster.node(name).life);
  await world.run(60_000);
  // A weak reference keeps its target until the end of the turn.
  await new Promise(setImmediate);
  setFlagsFromString('--expose-gc');
  runInNewContext('gc')();
  return names.filter(name => ended.get(name)!.deref() !== undefined);
}

/** Each client is local to one of these functions, because it refers to the incarnation of its node. */
async function setSchedule(cluster: ShellCluster): Promise<void> {
  const client = await cluster.client('node-0');
  await client.declare('jobs');
  const value = JSON.stringify({ key: 'jobs', every: '2s' });
  const parameter = { vhost: DEFAULT_VHOST, component: SCHEDULE, name: 'often', value };
  for (const one of [parameter, scheduleConsent.to(parameter, client.node.clock.wallMs())])
    await client.answer('set', client.gateway.changeParameter({ kind: 'set-parameter', ...one }));
}

async function deadLetter(cluster: ShellCluster): Promise<void> {
  const client = await cluster.client('node-0');
  await client.declare('failed');
  const target = { 'x-dead-letter-exchange': text(''), 'x-dead-letter-routing-key': text('failed') };
  await client.declare('jobs', { arguments: table(target) });
  await client.consume('jobs', 1);
  await client.consume('failed', 2);
  client.publish('jobs', 'job');
  await cluster.world.until('the job', () => client.received.length === 1);
  client.settle(client.received[0]!, 'discard');
  await cluster.world.until('its dead letter', () => client.received.length === 2);
  await cluster.world.run(1_000);
}

it('a node frees an incarnation whose schedules another node has taken over', async () => {
  const cluster = await ShellCluster.formed({ seed: 5 });
  await setSchedule(cluster);
  const services = cluster.names.map(name => ({ name, ...startServices(cluster, name) }));
  const atWork = () => services.find(({ schedule }) => schedule.works().length > 0)?.name;
  await cluster.world.until('some node publishes', () => atWork() !== undefined);
  const stalled = atWork()!;
  expect(await keptAfterStall(cluster, [stalled])).toEqual([]);
  expect(cluster.names.filter(name => name !== stalled)).toContain(atWork());
});

it('nodes that keep their links and shards free the incarnations that have had deliveries and sent dead letters', async () => {
  const cluster = await ShellCluster.formed({ seed: 5 });
  await deadLetter(cluster);
  expect(await keptAfterStall(cluster, cluster.names)).toEqual([]);
});
