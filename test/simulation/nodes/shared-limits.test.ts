import { expect, it } from 'vitest';
import { POLICY } from '../../../src/broker/policies/parameter-records.ts';
import { policyValue } from '../../../src/broker/policies/policy.ts';
import { SHARED_LIMIT, sharedLimitValue } from '../../../src/broker/policies/shared-limits.ts';
import { table, text } from '../../harness/broker/metadata.ts';
import { runLimited } from './limited.ts';
import { type Received, type ShellClient, ShellCluster } from './shell-cluster.ts';

const QUEUES = ['payments', 'refunds'];
const AT_ONCE = 3;

const set = (client: ShellClient, component: string, name: string, value: string) =>
  client.answer(
    `set ${name}`,
    client.gateway.changeParameter({ kind: 'set-parameter', vhost: '/', component, name, value }),
  );

it('a policy limits busy queues at once, and counts what their workers have', async () => {
  const cluster = await ShellCluster.formed();
  const { world } = cluster;
  const client = await cluster.client('node-0');
  const held: { readonly worker: ShellClient; readonly received: Received }[] = [];
  for (const name of QUEUES) {
    await client.declare(name, { arguments: table(name === 'payments' ? { 'x-track': text('1h') } : {}) });
    for (let i = 0; i < 50; i++) client.publish(name, `${i}`);
    for (const node of cluster.names) {
      const worker = await cluster.client(node);
      worker.onDelivery = received => held.push({ worker, received });
      await worker.consume(name, 1, { window: 1 });
    }
  }
  await world.until('all workers are busy', () => held.length === 6);
  await set(client, SHARED_LIMIT, 'bank', JSON.stringify(sharedLimitValue({ atOnce: AT_ONCE })));
  await set(
    client,
    POLICY,
    'bank',
    policyValue({ pattern: '^(payments|refunds)$', definition: { 'shared-limit': 'bank' }, 'apply-to': 'queues' }),
  );
  await world.run(2_000);
  for (let i = 0; i < 3; i++) {
    const { worker, received } = held.shift()!;
    worker.settle(received);
    await world.run(200);
  }
  expect(held.length).toBe(AT_ONCE);
  const { limits } = cluster.leaderOf()!.cluster!.members;
  const uses = (await client.answer('the uses', limits.list()))!;
  expect(uses.reduce((sum, { running }) => sum + running, 0)).toBe(AT_ONCE);
  // The workers of refunds are busy still.
  expect(uses.map(({ queue, isWaiting }) => `${queue} ${isWaiting}`)).toEqual(['payments true', 'refunds false']);
  for (let i = 0; i < 20; i++) {
    const { worker, received } = held.shift()!;
    worker.settle(received);
    await world.run(50);
    expect(held.length).toBe(AT_ONCE);
  }
});

it('a client that polls with get takes its turn', async () => {
  const cluster = await ShellCluster.formed();
  const client = await cluster.client('node-1');
  await set(client, SHARED_LIMIT, 'bank', JSON.stringify(sharedLimitValue({ atOnce: 1 })));
  await client.declare('payments', { arguments: table({ 'x-shared-limit': text('bank') }) });
  for (const body of ['a', 'b']) client.publish('payments', body);
  await cluster.world.run(2_000);
  const first = (await client.get('payments')) as Received;
  expect(first.body).toBe('a');
  expect(await client.get('payments')).toBe('empty');
  client.settle(first);
  expect(await client.get('payments')).toMatchObject({ body: 'b' });
});

it('a queue without its limit delivers nothing, until there is one', async () => {
  const cluster = await ShellCluster.formed();
  const client = await cluster.client('node-2');
  await client.declare('payments', { arguments: table({ 'x-shared-limit': text('bank') }) });
  client.publish('payments', 'a');
  await client.consume('payments', 1);
  await cluster.world.run(3_000);
  expect(client.bodies).toEqual([]);
  const { limits } = cluster.leaderOf()!.cluster!.members;
  expect(limits.withoutLimit(10)).toMatchObject([{ vhost: '/', queue: 'payments', limit: 'bank' }]);
  await set(client, SHARED_LIMIT, 'bank', JSON.stringify(sharedLimitValue({ perSecond: 5 })));
  await cluster.world.until('the message comes', () => client.bodies.length === 1);
  expect(limits.withoutLimit(10)).toEqual([]);
});

/** A limit of one message at a time, and queues in the shards of other nodes than the one that gives the permits. */
async function spread() {
  const cluster = await ShellCluster.formed();
  const client = await cluster.client('node-0');
  await set(client, SHARED_LIMIT, 'bank', JSON.stringify(sharedLimitValue({ atOnce: 1 })));
  const names = Array.from({ length: 6 }, (_, i) => `queue-${i}`);
  for (const name of names) await client.declare(name);
  await set(
    client,
    POLICY,
    'bank',
    policyValue({ pattern: '^queue', definition: { 'shared-limit': 'bank' }, 'apply-to': 'queues' }),
  );
  // Leaders move between the nodes at first.
  await cluster.world.run(30_000);
  const leads = (name: string): string => cluster.leaderOf(cluster.homeOf(name))!.name;
  const keeper = cluster.leaderOf()!.name;
  const far = names.find(name => leads(name) !== keeper)!;
  const other = names.find(name => leads(name) !== leads(far))!;
  return { cluster, keeper, far, leader: leads(far), other };
}

it('a queue still waits for its permit after a short break of the network', async () => {
  const { cluster, keeper, far, leader, other } = await spread();
  const { world, network } = cluster;
  const client = await cluster.client(keeper);
  for (const [i, name] of [other, far].entries()) {
    client.publish(name, name);
    await client.consume(name, i);
    await world.run(500);
  }
  expect(client.bodies).toEqual([other]);
  network.cut(keeper, leader, 10);
  await world.run(300);
  network.heal(keeper, leader);
  await world.run(3_000);
  client.settle(client.received[0]!);
  await world.until('the second message comes', () => client.bodies.length === 2, 10_000);
});

it('a queue that has left the limit does not count, although its leader could not tell it', async () => {
  const { cluster, keeper, far, leader, other } = await spread();
  const { world, network } = cluster;
  const client = await cluster.client(cluster.names.find(name => name !== keeper && name !== leader)!);
  for (const [i, name] of [far, other].entries()) {
    client.publish(name, name);
    await client.consume(name, i);
    await world.run(500);
  }
  expect(client.bodies).toEqual([far]);
  network.cutOneWay(leader, keeper, 10_000);
  const definition = { 'shared-limit': 'bank' };
  await set(client, POLICY, 'bank', policyValue({ pattern: `^${other}$`, definition, 'apply-to': 'queues' }));
  await world.run(300);
  cluster.kill(leader);
  await world.until('the second message comes', () => client.bodies.length === 2, 30_000);
});

// In the second run, a leader is killed before its followers have applied its last delivery.
it.each([1, 1043220590])('the limit holds while nodes fail (seed %i)', async seed => {
  expect(await runLimited(seed)).toMatchObject({ violation: undefined });
});
