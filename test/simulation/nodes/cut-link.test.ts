import { describe, expect, it } from 'vitest';
import type { GroupId, NodeId } from '../../../src/lib/ids.ts';
import { ShellCluster } from './shell-cluster.ts';

/** The sockets never notice anything. */
const NEVER_MS = 10_000_000;
const SERVED_MAX_MS = 5_000;

type Clients = Awaited<ReturnType<ShellCluster['client']>>[];

/** A client of each node, with a replicated queue and one in the node's own memory. */
async function clientsOf(cluster: ShellCluster): Promise<Clients> {
  const clients = await Promise.all(cluster.names.map(name => cluster.client(name)));
  for (const client of clients) {
    await client.declare(`durable-${client.node.name}`);
    await client.declare(`volatile-${client.node.name}`, { durable: false });
  }
  return clients;
}

/** Every message that a client publishes to a queue is confirmed and can be consumed, and no client is disconnected. */
async function everybodyIsServed({ world }: ShellCluster, clients: Clients): Promise<void> {
  const queues = clients.flatMap(({ node }) => [`durable-${node.name}`, `volatile-${node.name}`]);
  const beganMs = world.nowMs;
  await world.until('all may publish', () => clients.every(({ connection }) => connection.mayPublish), SERVED_MAX_MS);
  for (const queue of queues) for (const client of clients) client.publish(queue, client.node.name);
  await world.until('all are confirmed', () => clients.every(client => client.unanswered === 0), SERVED_MAX_MS);
  for (const queue of queues) {
    for (const client of clients) expect(await client.get(queue, true)).toMatchObject({ redelivered: false });
  }
  expect(world.nowMs - beganMs).toBeLessThan(SERVED_MAX_MS);
  expect(clients.filter(({ closedReason }) => closedReason !== undefined)).toEqual([]);
}

/** Over whom `from` reaches `to`; `itself`, or undefined if it does not. */
const way = (cluster: ShellCluster, from: string, to: string): string | undefined => {
  const link = cluster.node(from).cluster!.peers.link(cluster.idOf(to));
  return link && (link.over ?? 'itself');
};

/** Seven nodes, in which two of the three replicas of the queue `q` have lost their leases. `inside` has the third replica. */
async function oneReplicaWithLease(follower: number) {
  const cluster = await ShellCluster.formed({ nodes: 7 });
  const { world, network, names } = cluster;
  await world.run(10_000);
  await (await cluster.client('node-3')).declare('q');
  const group = cluster.homeOf('q');
  const teller = cluster.leaderOf()!;
  const { shards, members } = teller.cluster!.replicas.metadata.machine;
  const holders = shards.get(group)!.replicas.map(id => members.get(id)!.name);
  const inside = holders.filter(name => name !== cluster.leaderOf(group)!.name)[follower]!;
  const outside = holders.filter(name => name !== inside);
  const others = names.filter(name => !holders.includes(name));
  const between = others.find(name => name !== teller.name);
  // outside - inside - between - the leader of group 0
  for (const other of others) if (other !== between) network.cut(inside, other, NEVER_MS);
  for (const name of outside) network.cut(name, teller.name, NEVER_MS);
  await world.run(5_000);
  for (const name of outside) for (const other of others) network.cut(name, other, NEVER_MS);
  await world.until('two leases are over', () =>
    outside.every(name => members.currentIncarnation(cluster.idOf(name)) === undefined),
  );
  return { cluster, group, inside };
}

describe('a cluster with one link cut, of which no socket tells', () => {
  it.each([
    [3, 'node-0', 'node-1'],
    [3, 'node-0', 'node-2'],
    [3, 'node-1', 'node-2'],
    [5, 'node-1', 'node-3'],
  ])('of %i nodes, between %s and %s, serves everybody again within 5 s', async (nodes, a, b) => {
    const cluster = await ShellCluster.formed({ nodes });
    const clients = await clientsOf(cluster);
    cluster.network.cut(a, b, NEVER_MS);
    await everybodyIsServed(cluster, clients);
    await cluster.world.run(20_000);
    await everybodyIsServed(cluster, clients);
  });

  it.each([
    ['node-0', 'node-1'],
    ['node-1', 'node-0'],
  ])('takes one that carries nothing from %s to %s for cut', async (from, to) => {
    const cluster = await ShellCluster.formed();
    const clients = await clientsOf(cluster);
    cluster.network.cutOneWay(from, to, NEVER_MS);
    await everybodyIsServed(cluster, clients);
    expect([way(cluster, from, to), way(cluster, to, from)]).toEqual(['node-2', 'node-2']);
  });

  it('uses the link again when it has been whole for a while', async () => {
    const cluster = await ShellCluster.formed();
    const clients = await clientsOf(cluster);
    const both = () => [way(cluster, 'node-0', 'node-1'), way(cluster, 'node-1', 'node-0')];
    cluster.network.cut('node-0', 'node-1', NEVER_MS);
    await everybodyIsServed(cluster, clients);
    for (let flap = 0; flap < 3; flap++) {
      cluster.network.heal('node-0', 'node-1');
      await cluster.world.run(5_000);
      expect(both()).toEqual(['node-2', 'node-2']);
      cluster.network.cut('node-0', 'node-1', NEVER_MS);
      await cluster.world.run(5_000);
      expect(both()).toEqual(['node-2', 'node-2']);
    }
    cluster.network.heal('node-0', 'node-1');
    await cluster.world.until('the link is used', () => both().every(over => over === 'itself'), 15_000);
    await everybodyIsServed(cluster, clients);
  });

  it('continues when the node between the two dies, and when one of the two is restarted', async () => {
    const cluster = await ShellCluster.formed({ nodes: 5 });
    cluster.network.cut('node-0', 'node-1', NEVER_MS);
    await cluster.world.until('there is a way', () => way(cluster, 'node-0', 'node-1') === 'node-2', 5_000);
    cluster.kill('node-2');
    const other = () => ['node-3', 'node-4'].includes(way(cluster, 'node-0', 'node-1')!);
    await cluster.world.until('there is another', other, 5_000);
    cluster.kill('node-1');
    await cluster.world.until('it is missed', () => way(cluster, 'node-0', 'node-1') === undefined, 1_000);
    cluster.start('node-1');
    cluster.start('node-2');
    await cluster.allReady();
    await everybodyIsServed(cluster, await clientsOf(cluster));
    expect(way(cluster, 'node-1', 'node-0')).toBeTypeOf('string');
  });

  it('names it, and who carries what the two have to tell each other', async () => {
    const cluster = await ShellCluster.formed();
    cluster.network.cut('node-0', 'node-1', NEVER_MS);
    await cluster.world.until('there is a way', () => way(cluster, 'node-1', 'node-0') === 'node-2', 5_000);
    expect(way(cluster, 'node-0', 'node-2')).toBe('itself');
    const told = (): number => cluster.log.filter(line => line.includes('linked through node-2')).length;
    await cluster.world.until('both say so', () => told() === 2, 1_000);
  });

  it('lets no node lead that has lost its lease, however it is reached by those who follow it', async () => {
    const cluster = await ShellCluster.formed({ nodes: 5 });
    // Until then, shards move to the nodes that should lead them.
    await cluster.world.run(10_000);
    const teller = cluster.leaderOf()!.name;
    const shards = cluster.node(teller).cluster!.replicas.metadata.machine.shards.list();
    const leading = (group: GroupId) => cluster.leaderOf(group)!.name;
    const nameOf = (id: NodeId) => cluster.names.find(name => cluster.idOf(name) === id)!;
    const { group, replicas } = shards.find(shard => leading(shard.group) !== teller)!;
    const alone = leading(group);
    const friend = replicas.map(nameOf).find(name => name !== alone && name !== teller)!;
    // alone - friend - third - everybody else, the leader of group 0 among them: two nodes are between.
    const third = cluster.names.find(name => ![alone, friend, teller].includes(name))!;
    for (const name of cluster.names) {
      if (name !== alone && name !== friend) cluster.network.cut(alone, name, NEVER_MS);
      if (![alone, friend, third].includes(name)) cluster.network.cut(friend, name, NEVER_MS);
    }
    await cluster.world.until(
      'its lease is over',
      () => cluster.node(alone).cluster!.nodeSession === undefined,
      15_000,
    );
    await cluster.world.until('another node leads', () => (cluster.leaderOf(group)?.name ?? alone) !== alone, 15_000);
    await cluster.world.run(10_000);
    expect(leading(group)).toBe(friend);
  });

  it.each([0, 1])('lets the only replica lead whose node has kept its lease (follower %i)', async follower => {
    const { cluster, group, inside } = await oneReplicaWithLease(follower);
    const client = await cluster.client(inside);
    client.publish('q', 'message');
    await cluster.world.until('the message is confirmed', () => client.confirmedNumbers.size === 1, 10_000);
    expect(cluster.leaderOf(group)!.name).toBe(inside);
  });

  it('lets the only replica with a lease lead again after its node was down', async () => {
    const { cluster, group, inside } = await oneReplicaWithLease(0);
    const { world } = cluster;
    await world.run(8_000);
    cluster.kill(inside, 'process');
    await world.run(10_000);
    cluster.start(inside);
    await world.until('the node is ready', () => cluster.node(inside).isReady, 60_000);
    const client = await cluster.client(inside);
    await world.until('the client may publish', () => client.connection.mayPublish);
    client.publish('q', 'message');
    await world.until('the message is confirmed', () => client.confirmedNumbers.size === 1, 40_000);
    expect(cluster.leaderOf(group)!.name).toBe(inside);
  });
});

it('the first publish of a node to a shard is stored although the shard retires another queue before it arrives (R3)', async () => {
  const cluster = await ShellCluster.formed();
  const { world, network } = cluster;
  await world.run(20_000);
  const first = cluster.leaderOf()!.name;
  const [leader, far] = cluster.names.filter(name => name !== first) as [string, string];
  const near = await cluster.client(leader);
  await near.declare('q');
  await near.declare('other');
  expect(cluster.homeOf('other')).toBe(cluster.homeOf('q'));
  expect(cluster.leaderOf(cluster.homeOf('q'))!.name).toBe(leader);
  const publisher = await cluster.client(far);
  network.cut(far, leader, 60_000);
  publisher.publish('q', 'x');
  await near.answer('delete', near.session.deleteQueue({ name: 'other', ifUnused: false, ifEmpty: false }));
  await world.run(200);
  // The shard learns that its only client session has seen the deletion.
  await near.declare('later');
  near.publish('later', 'y');
  await world.run(200);
  network.heal(far, leader);
  await world.until('it is answered', () => publisher.unanswered === 0);
  expect([publisher.confirmedNumbers.size, await publisher.count('q')]).toEqual([1, 1]);
});
