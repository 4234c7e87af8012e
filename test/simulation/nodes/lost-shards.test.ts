import { expect, it } from 'vitest';
import type { ClusterOptions } from '../../../src/cluster/cluster-options.ts';
import type { GroupId } from '../../../src/lib/ids.ts';
import { SeededRandom } from '../../../src/lib/random.ts';
import { epochOf } from '../../../src/raft/epochs.ts';
import { table, text } from '../../harness/broker/metadata.ts';
import { runLostShards, withShortTimes } from './lost-shards.ts';
import { type Received, ShellCluster } from './shell-cluster.ts';

/** Five nodes, with the queue `hit` in one shard. The client and most replicas of the queue `healthy` are on the other nodes. */
async function fiveNodes({ version, tickMs }: { readonly version?: number; readonly tickMs?: number } = {}) {
  const change = (options: ClusterOptions) => ({ ...withShortTimes(options), ...(tickMs && { tickMs }) });
  const cluster = await ShellCluster.formed({ nodes: 5, change, version });
  const deadLetters = table({ 'x-dead-letter-exchange': text(''), 'x-dead-letter-routing-key': text('healthy') });
  await (await cluster.client('node-0')).declare('hit', { arguments: deadLetters });
  const shard = cluster.homeOf('hit');
  const holders = holdersOf(cluster, shard);
  const others = cluster.names.filter(name => !holders.includes(name));
  const client = await cluster.client(others[0]!);
  const { topology, shards } = client.node.cluster!.replicas.metadata.machine;
  const move = (name: string, to: GroupId) => {
    const { members, self } = cluster.leaderOf(cluster.homeOf(name))!.cluster!;
    return cluster.world.answer('a move', members.queueMoves.move({ queue: topology.queue('/', name)!.id, to }, self));
  };
  await client.declare('healthy');
  const healthy = shards.groups.find(group => others.every(name => holdersOf(cluster, group).includes(name)))!;
  expect(await move('healthy', healthy)).toBeUndefined();
  const ask = (acceptsLoss: boolean, group = shard) =>
    cluster.world.answer('the command', client.node.cluster!.members.lostShards.recover({ shard: group, acceptsLoss }));
  const confirmed = async (queue: string, body: string): Promise<void> => {
    await cluster.world.until('the client may publish', () => client.connection.mayPublish);
    const number = client.publish(queue, body) as number;
    await cluster.world.until(`${body} is confirmed`, () => client.confirmedNumbers.has(number));
  };
  return {
    cluster,
    world: cluster.world,
    shard,
    holders: holders as [string, string, string],
    client,
    ask,
    confirmed,
    move,
  };
}

function holdersOf(cluster: ShellCluster, shard: GroupId): string[] {
  const { members, shards } = cluster.leaderOf()!.cluster!.replicas.metadata.machine;
  return shards.get(shard)!.replicas.map(id => members.get(id)!.name);
}

const raftOf = (cluster: ShellCluster, name: string, shard: GroupId) =>
  cluster.node(name).cluster?.replicas.driver(shard)?.raft;

/** Replaces the disks one after the other, so that group 0 keeps its majority. */
async function loseDisks(cluster: ShellCluster, [first, second, third]: readonly [string, string, string]) {
  for (const names of [[first, second], [third]]) {
    for (const name of names) cluster.kill(name);
    for (const name of names) cluster.replaceDisk(name);
    for (const name of names) cluster.start(name);
    await cluster.world.until('the new members vote in group 0', () => {
      const { raft } = cluster.leaderOf()?.cluster?.replicas.metadata.driver ?? {};
      const votes = (name: string) => raft?.membership.voters.some(id => id === cluster.node(name).cluster?.self);
      return (
        raft?.isMembershipSettled === true &&
        names.every(name => votes(name) && cluster.node(name).cluster?.nodeSession)
      );
    });
  }
}

it('continues from the survivor, and the old majority does not count when it returns with more entries', async () => {
  const { cluster, world, shard, holders, client, ask, confirmed } = await fiveNodes();
  const survivor = holders.find(name => name !== cluster.leaderOf(shard)!.name)!;
  const old = holders.filter(name => name !== survivor);
  await client.declare('in memory', { durable: false, exclusive: true });
  await confirmed('in memory', 'volatile');
  await confirmed('hit', 'on all');
  expect(await ask(true)).toMatchObject({ error: { text: expect.stringContaining('has a majority') } });
  expect(await ask(true, 99 as GroupId)).toMatchObject({ error: { text: expect.stringContaining('no shard 99') } });
  await world.run(500);
  for (const name of old) cluster.network.cut(name, survivor, 5_000);
  await confirmed('hit', 'only on the old majority');
  await client.consume('hit', 1);
  await client.consume('healthy', 2);
  await world.until('both messages are delivered', () => client.received.length === 2);
  for (const name of old) cluster.kill(name);
  await world.run(7_000);
  const waiting = client.publish('hit', 'waiting') as number;

  const shown = { shard, node: survivor, absent: old, damaged: [], queues: [{ vhost: '/', name: 'hit' }] };
  expect(await ask(false)).toMatchObject({ value: shown });
  expect(cluster.leaderOf(shard)).toBeUndefined();
  expect(await ask(true)).toMatchObject({ value: shown });
  await world.until('the consumer is cancelled', () => client.cancelledHandles.length > 0);
  expect(client.rejectedNumbers.has(waiting)).toBe(true);
  await confirmed('hit', 'after');
  // These acknowledgements belong to the lost history.
  for (const received of client.received) client.settle(received);

  cluster.healAll();
  for (const name of old) cluster.start(name);
  await world.until('the old replicas are gone', () =>
    old.every(name => {
      const raft = raftOf(cluster, name, shard);
      const isOld = raft !== undefined && epochOf(raft.term) === 0;
      if (isOld) expect(raft.role).toBe('follower');
      return cluster.node(name).isReady && !isOld;
    }),
  );
  await world.until('any disk may be lost again', () => cluster.isRedundant);
  cluster.kill(survivor);
  await confirmed('healthy', 'healthy');
  await client.consume('hit', 3);
  await world.run(500);
  expect(client.bodies.slice(2).sort()).toEqual(['after', 'healthy', 'on all']);
  expect([client.cancelledHandles, client.closedReason, await client.count('in memory')]).toEqual([[1], undefined, 1]);
});

it('starts empty without a survivor, and takes no old number for a new message', async () => {
  // With long ticks, an election in group 0 can outlast the lease of the client's node.
  const { cluster, world, shard, holders, client, ask, confirmed, move } = await fiveNodes({ tickMs: 50 });
  await client.declare('moved');
  expect(await move('moved', shard)).toBeUndefined();
  await confirmed('hit', 'held');
  await confirmed('hit', 'first letter');
  const held = (await client.get('hit')) as Received;
  client.settle((await client.get('hit')) as Received, 'discard');
  await world.run(500);
  await loseDisks(cluster, holders);

  expect(await ask(true)).toMatchObject({ value: { lastEntry: null } });
  await world.run(1_000);
  expect(await client.count('hit')).toBe(0);
  await confirmed('hit', 'second letter');
  const second = (await client.get('hit')) as Received;
  client.settle(held);
  client.settle(second, 'discard');
  await client.consume('healthy', 1);
  await world.run(1_000);
  expect(client.bodies).toEqual(['first letter', 'second letter']);
  await confirmed('moved', 'stays');
  expect(await move('moved', cluster.homeOf('healthy'))).toBe('recovered');
  expect(await client.count('moved')).toBe(1);
});

it('lets the whole cluster continue from a disk whose replica is from before a recovery of its shard', async () => {
  const { cluster, world, shard, holders, ask, confirmed } = await fiveNodes();
  const [survivor, ...old] = holders;
  await confirmed('hit', 'kept');
  await world.run(500);
  for (const name of old) cluster.kill(name);
  await world.run(6_000);
  expect(await ask(true)).toMatchObject({ ok: true });
  cluster.kill(survivor);
  const node = cluster.start(old[0]);
  await world.until(
    'it knows of the recovery',
    () => node.cluster?.replicas.metadata?.machine.shards.epochOf(shard) === 1,
  );
  await world.run(500);
  for (const { name } of cluster.running()) cluster.kill(name);
  await cluster.recover(old[0]);
  cluster.start(old[0]);
  await cluster.allReady();
  expect(await (await cluster.client(old[0])).get('hit')).toMatchObject({ body: 'kept' });
});

it('lets a node exit whose disk is a copy from the time when the recovered shard had no other replica', async () => {
  const { cluster, world, shard, holders, client, confirmed } = await fiveNodes();
  const [survivor, ...old] = holders;
  for (const name of old) cluster.kill(name);
  await world.run(6_000);
  void client.node.cluster!.members.lostShards.recover({ shard, acceptsLoss: true });
  await world.until('the survivor leads', () => cluster.leaderOf(shard) !== undefined);
  const older = Object.assign(cluster.diskOf(survivor).copy(new SeededRandom(7)), { isOutdated: false });
  for (const name of old) cluster.start(name);
  await world.until('any disk may be lost again', () => cluster.isRedundant);
  await confirmed('hit', 'later');
  await world.run(1_200);
  cluster.kill(survivor);
  cluster.useDisk(survivor, older);
  const node = cluster.start(survivor);
  await world.until('it exits', () => node.life.isOver, 3_000);
  expect(older.superseded).toContain(`only voter of shard ${shard}`);
});

it('is refused while the survivor of an earlier command is about to lead', async () => {
  const { cluster, world, shard, holders, client, ask } = await fiveNodes();
  const [survivor, ...old] = holders;
  for (const name of old) cluster.kill(name);
  await world.run(6_000);
  const { replicas, members } = client.node.cluster!;
  void members.lostShards.recover({ shard, acceptsLoss: true });
  await world.until('the first command is decided', () => replicas.metadata.machine.shards.epochOf(shard) === 1);
  const again = await ask(false);
  expect(epochOf(raftOf(cluster, survivor, shard)!.term)).toBe(0);
  expect(again).toMatchObject({ error: { text: expect.stringContaining(`${survivor} is about to lead`) } });
  await world.until('it leads', () => cluster.leaderOf(shard)?.name === survivor);
});

/**
 * `npm run long -- simulate-lost-shards` runs more. With seed 2004, a node hears of a leader before it knows that member.
 * With the last two, the old majority returns with a leader before all nodes know of the recovery.
 */
it.each([3, 2004, 1043220323, 1043220374])('loses only what the command announces, with seed %i', async seed => {
  const report = await runLostShards(seed);
  expect(report.violation).toBeUndefined();
  expect(report.recoveries).toBeGreaterThan(0);
});
