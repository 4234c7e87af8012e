import { expect, it } from 'vitest';
import { changePartitions } from '../../../src/admin/collect/queue-places.ts';
import { locationsOf, shardOf } from '../../../src/broker/records/topology-records.ts';
import type { ClusterOptions } from '../../../src/cluster/cluster-options.ts';
import type { GroupId } from '../../../src/lib/ids.ts';
import { SeededRandom } from '../../../src/lib/random.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { epochOf } from '../../../src/raft/epochs.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { holdDecision, holdRequests } from './held-requests.ts';
import { runLostShards, withShortTimes } from './lost-shards.ts';
import { type Received, ShellCluster } from './shell-cluster.ts';

/** Five nodes, with the queue `hit` in one shard. The client and most replicas of the queue `healthy` are on the other nodes. */
async function fiveNodes({ tickMs }: { readonly tickMs?: number } = {}) {
  const change = (options: ClusterOptions) => ({ ...withShortTimes(options), ...(tickMs && { tickMs }) });
  const cluster = await ShellCluster.formed({ nodes: 5, change });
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

/** Returns a client whose next queues go to the shard. */
async function ownerOf(cluster: ShellCluster, shard: GroupId) {
  // A node chooses the shard that it leads only while that has no more than its share of the queues.
  for (const name of cluster.names) await (await cluster.client(name)).declare(`of-${name}`);
  for (const name of cluster.names.slice(1)) await (await cluster.client(name)).declare(`also-of-${name}`);
  return cluster.client(cluster.leaderOf(shard)!.name);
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

  expect(await ask(true)).toMatchObject({ value: { lastEntry: null, movedQueues: [{ vhost: '/', name: 'moved' }] } });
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

it('keeps auto-delete queues, wherever their consumers were, until a later consumer ends', async () => {
  const { cluster, world, shard, holders, client, ask, confirmed } = await fiveNodes();
  const [survivor, ...old] = holders;
  const owner = await ownerOf(cluster, shard);
  const consumers = { near: client, far: await cluster.client(old[0]) };
  for (const [queue, consumer] of Object.entries(consumers)) {
    await owner.declare(queue, { autoDelete: true });
    expect(cluster.homeOf(queue)).toBe(shard);
    await consumer.consume(queue, 1);
    await confirmed(queue, queue);
  }
  await world.run(500);
  for (const name of old) cluster.kill(name);
  await world.run(6_000);
  expect(await ask(true)).toMatchObject({ ok: true });
  await world.run(1_000);
  expect([await client.count('near'), await client.count('far')]).toEqual([1, 1]);

  // A later leader of the epoch leaves the consumers alone.
  await client.consume('far', 2);
  for (const name of old) cluster.start(name);
  await world.until('any disk may be lost again', () => cluster.isRedundant);
  cluster.kill(survivor);
  cluster.start(survivor);
  await confirmed('far', 'later');
  await world.until('it is delivered', () => client.bodies.includes('later'));
  await world.answer('the client closes', client.connection.close());
  await world.until('the queue is deleted', () => client.gateway.topology.queue('/', 'far') === undefined);
});

/** The auto-delete queue `kept` is in the shard, with one message and a consumer. The survivor is a follower. */
async function withAutoDeleteQueue() {
  const scene = await fiveNodes();
  const { cluster, shard, holders, client, confirmed } = scene;
  await (await ownerOf(cluster, shard)).declare('kept', { autoDelete: true });
  expect(cluster.homeOf('kept')).toBe(shard);
  await client.consume('kept', 1);
  await confirmed('kept', 'kept');
  await scene.world.run(500);
  const survivor = holders.find(name => ![cluster.leaderOf(shard), cluster.leaderOf()].includes(cluster.node(name)))!;
  const replica = cluster.node(survivor).cluster!.replicas.shard(shard)!;
  const loseOthers = async (): Promise<void> => {
    await scene.world.run(500);
    for (const name of holders) if (name !== survivor) cluster.kill(name);
    await scene.world.run(6_000);
  };
  return { ...scene, survivor, replica, loseOthers };
}

it('keeps auto-delete queues if the survivor fails after a checkpoint before the first command of its epoch', async () => {
  const { cluster, world, ask, survivor, replica, loseOthers } = await withAutoDeleteQueue();
  await loseOthers();
  replica.driver.hold(Number.POSITIVE_INFINITY, { withProposals: true });
  expect(await ask(true)).toMatchObject({ ok: true });
  const { index } = replica.driver.applied;
  // The base of the log stays: its record would follow the first command in the journal.
  replica.replica.makeRoom(index, true);
  replica.replica.tick();
  replica.replica.makeRoom(0, false);
  await world.until('the checkpoint is durable', () => replica.replica.covered >= index);
  cluster.kill(survivor);
  cluster.start(survivor);
  await world.until('the survivor serves', () => cluster.node(survivor).isReady);
  await world.run(2_000);
  expect(await (await cluster.client(survivor)).count('kept')).toBe(1);
});

it('keeps auto-delete queues if the survivor leads before it has applied a move', async () => {
  const { cluster, world, client, ask, move, replica, loseOthers } = await withAutoDeleteQueue();
  const { driver } = replica;
  driver.hold(driver.applied.index);
  expect(await move('hit', cluster.homeOf('healthy'))).toBeUndefined();
  await loseOthers();
  const last = driver.raft.lastId.index;
  await ask(true);
  for (let index = driver.applied.index; index <= last; index++) {
    driver.hold(index);
    await world.run(200);
  }
  driver.hold(Number.POSITIVE_INFINITY);
  await world.run(2_000);
  expect(await client.count('kept')).toBe(1);
});

it('keeps auto-delete queues when the whole cluster continues from one disk', async () => {
  const cluster = await ShellCluster.formed({ change: withShortTimes });
  for (const name of cluster.names) {
    const client = await cluster.client(name);
    await client.declare(name, { autoDelete: true });
    await client.consume(name, 1);
    await cluster.world.until('the client may publish', () => client.connection.mayPublish);
    client.publish(name, 'kept');
  }
  await cluster.world.run(1_000);
  for (const name of cluster.names) cluster.kill(name);
  await cluster.recover('node-0');
  cluster.start('node-0');
  await cluster.allReady();
  await cluster.world.run(6_000);
  const client = await cluster.client('node-0');
  for (const name of cluster.names) expect(await client.count(name)).toBe(1);
});

it.each(['is refused', 'loses its node'])('confirms nothing behind the fence until the command %s', async end => {
  const { cluster, world, shard, holders, client, ask } = await fiveNodes();
  const [, ...old] = holders;
  for (const name of old) cluster.kill(name);
  await world.run(6_000);
  const operator = cluster.running().find(node => node !== client.node && node !== cluster.leaderOf())!;
  const held = holdDecision(cluster.network);
  const command = operator.cluster!.members.lostShards.recover({ shard, acceptsLoss: true });
  await world.until('the survivor is chosen', () => held.isAsked);
  expect(await ask(true)).toMatchObject({ error: { text: expect.stringContaining(`${operator.name} is recovering`) } });
  for (const name of old) cluster.start(name);
  await cluster.allReady();
  const waiting = client.publish('hit', 'waiting') as number;
  await world.run(1_000);
  expect([cluster.leaderOf(shard) !== undefined, client.unanswered]).toEqual([true, 1]);

  if (end === 'loses its node') cluster.kill(operator.name);
  held.release();
  if (end === 'is refused') expect(await world.answer('the command', command)).toMatchObject({ ok: false });
  await world.until('the publish is confirmed', () => client.confirmedNumbers.has(waiting));
});

it('uses no returning leader before its node has an incarnation', async () => {
  const { cluster, world, shard, holders, client, confirmed } = await fiveNodes();
  const survivor = holders.find(name => name !== cluster.leaderOf(shard)!.name)!;
  const old = holders.filter(name => name !== survivor);
  for (const name of old) cluster.network.cut(name, survivor, 100);
  await confirmed('hit', 'only on the old majority');
  for (const name of old) cluster.kill(name);
  await world.run(7_000);
  cluster.healAll();
  const operator = cluster.running().find(node => node !== cluster.leaderOf())!;
  const decision = holdDecision(cluster.network);
  const command = operator.cluster!.members.lostShards.recover({ shard, acceptsLoss: true });
  await world.until('the survivor is chosen', () => decision.isAsked);
  holdRequests(cluster.network, 'recover-shard', 'register-start');
  for (const name of old) cluster.start(name);
  await world.until('a returning node leads', () => old.some(name => cluster.leaderOf(shard)?.name === name));
  const waiting = client.publish('hit', 'waiting') as number;
  await world.run(1_000);
  expect(client.confirmedNumbers.has(waiting)).toBe(false);
  holdRequests(cluster.network, 'register-start');
  expect(await world.answer('the command', command)).toMatchObject({ value: { node: survivor } });
});

it('finds a leader that has announced itself before this node knew its member', async () => {
  const cluster = await ShellCluster.formed({ nodes: 5, change: withShortTimes });
  const { world } = cluster;
  const behind = cluster.running().filter(node => node !== cluster.leaderOf());
  const late = behind.slice(-2).map(node => node.cluster!);
  for (const { replicas } of late) replicas.metadata.driver.hold(replicas.metadata.driver.applied.index);
  cluster.grow('node-5');
  const led = () => [...(cluster.node('node-5').cluster?.replicas.shards() ?? [])].find(one => one.driver.isServing);
  await world.until('the new member leads a shard', () => led() !== undefined);
  const { group } = led()!;
  await world.run(500);
  for (const { replicas } of late) replicas.metadata.driver.hold(Number.POSITIVE_INFINITY);
  await world.run(500);
  const withoutReplica = late.filter(({ replicas }) => replicas.shard(group) === undefined);
  expect(withoutReplica).not.toHaveLength(0);
  for (const { calls } of withoutReplica) expect(calls.leaderOf({ kind: 'shard', group })).toBe(cluster.idOf('node-5'));
});

it('gives a queue all its partitions if its node was cut off for a moment', async () => {
  const cluster = await ShellCluster.formed();
  const { name } = cluster.running().find(node => node !== cluster.leaderOf())!;
  const client = await cluster.client(name);
  cluster.isolate(name, 0);
  await cluster.world.run(50);
  cluster.world.schedule(500, () => cluster.healAll());
  await client.declare('parted', { arguments: table({ 'x-parts': int(3) }) });
  expect(locationsOf(client.gateway.topology.queue('/', 'parted')!)).toHaveLength(3);
});

it.each(['down', 'empty'])('places nothing new in a shard whose other nodes are %s', async how => {
  const { cluster, world, shard, holders } = await fiveNodes();
  const survivor = cluster.leaderOf(shard)!.name;
  for (const name of holders.filter(one => one !== survivor)) {
    cluster.kill(name);
    if (how === 'down') continue;
    cluster.replaceDisk(name);
    cluster.start(name);
  }
  await world.run(12_000);
  for (const { name, cluster: node } of cluster.running().filter(({ isReady }) => isReady)) {
    const client = await cluster.client(name);
    const { topology, shards } = node!.replicas.metadata.machine;
    const working = shards.groups.filter(group => cluster.leaderOf(group) !== undefined);
    const placed = (queue: string) => locationsOf(topology.queue('/', `${queue}-${name}`)!).map(shardOf);
    const change = (count: number) =>
      changePartitions(node!.members.partitionChanges, client.gateway, topology.queue('/', `plain-${name}`)!, count);
    await client.declare(`parted-${name}`, { arguments: table({ 'x-parts': int(5) }) });
    expect(placed('parted').sort()).toEqual(working);
    await client.declare(`plain-${name}`);
    expect(working).toContain(placed('plain')[0]);
    expect(await client.answer('a change', change(5))).toMatchObject({
      error: { text: expect.stringContaining('too few shards have a majority') },
    });
    expect(await client.answer('a change', change(working.length))).toMatchObject({ ok: true });
    expect(placed('plain').sort()).toEqual(working);

    await client.declareExchange('later', 'x-delayed-message', table({ 'x-delayed-type': text('fanout') }));
    const headers = table({ 'x-delay': int(60_000) });
    const more = { headers: () => headers, properties: encodeProperties({ headers }) };
    const delayed = client.publish('', 'delayed', 'later', more) as number;
    await world.until('the delayed message is confirmed', () => client.confirmedNumbers.has(delayed), 2_000);
  }
});

/**
 * `npm run long -- simulate-lost-shards` runs more. With seed 1, a recovered shard has an auto-delete queue.
 * With seed 12, the missing nodes return and fail again between the choice of the survivor and the decision.
 */
it.each([1, 3, 12])('loses only what the command announces, with seed %i', async seed => {
  const report = await runLostShards(seed);
  expect(report.violation).toBeUndefined();
  expect(report.recoveries).toBeGreaterThan(0);
});
