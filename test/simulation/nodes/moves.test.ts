import { expect, it } from 'vitest';
import { heldQueuesOf, immovableQueuesOf, relocateQueue } from '../../../src/admin/collect/queue-places.ts';
import type { MoveRefusal } from '../../../src/cluster/membership/refusals.ts';
import type { QueueMove } from '../../../src/cluster/queue-moves/queue-moves.ts';
import { type GroupId, groupId, queueId } from '../../../src/lib/ids.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { writeCommand } from '../../../src/queue/commands/command-table.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { message } from '../../harness/queue/shard-driver.ts';
import { type ShellClient, ShellCluster } from './shell-cluster.ts';
import type { ShellNode } from './shell-node.ts';

/** Has the queue move to the next shard, or to this one. */
async function move(cluster: ShellCluster, name: string, to?: GroupId): Promise<MoveRefusal | undefined> {
  const home = cluster.homeOf(name);
  const leader = cluster.leaderOf(home)!.cluster!;
  const { id } = leader.replicas.metadata.machine.topology.queue('/', name)!;
  const target = to ?? groupId((home % 3) + 1);
  return cluster.world.answer(
    'the queue moves',
    leader.members.queueMoves.move({ queue: id, to: target }, leader.self),
  );
}

/** As an operator asks a node that does not lead the shard. */
function relocate(cluster: ShellCluster, name: string): Promise<MoveRefusal | undefined> {
  const leader = cluster.leaderOf(cluster.homeOf(name));
  const { replicas, members } = cluster.running().find(node => node !== leader)!.cluster!;
  const { id } = replicas.metadata.machine.topology.queue('/', name)!;
  return cluster.world.answer('an answer', members.queueMoves.relocate(id));
}

it('a busy queue moves, and its publishers and consumers notice nothing', async () => {
  const cluster = await ShellCluster.formed();
  const publisher = await cluster.client('node-0');
  await publisher.declare('q');
  const consumers = [await cluster.client('node-1'), await cluster.client('node-2')];
  for (const consumer of consumers) {
    await consumer.consume('q', 1);
    consumer.onDelivery = received => consumer.settle(received);
  }
  const published: string[] = [];
  const next = (): void => {
    if (published.length === 1_000) return;
    published.push(`${published.length}`);
    publisher.publish('q', published.at(-1)!);
    cluster.world.schedule(5, next);
  };
  next();
  await cluster.world.run(2_000);
  const homes = [cluster.homeOf('q')];
  for (let i = 0; i < 3; i++) {
    await cluster.world.run(200);
    // It had messages under way at that moment.
    while ((await move(cluster, 'q')) !== undefined) await cluster.world.run(10);
    homes.push(cluster.homeOf('q'));
  }
  expect(new Set(homes).size).toBe(3);
  expect(homes[3]).toBe(homes[0]);
  await cluster.world.until('all is confirmed', () => published.length === 1_000 && publisher.unanswered === 0);
  await cluster.world.run(1_000);
  expect(publisher.rejectedNumbers.size).toBe(0);
  const received = consumers.flatMap(consumer => consumer.received);
  expect(received.filter(({ redelivered }) => redelivered)).toEqual([]);
  expect(received.map(({ body }) => Number(body)).sort((a, b) => a - b)).toEqual(published.map(Number));
  for (const { received: own, cancelledHandles } of consumers) {
    expect(cancelledHandles).toEqual([]);
    expect(own.map(({ body }) => Number(body))).toEqual(own.map(({ body }) => Number(body)).sort((a, b) => a - b));
  }
  expect(await publisher.count('q')).toBe(0);
});

it('no other queue waits while one moves', async () => {
  const cluster = await ShellCluster.formed();
  const consumer = await cluster.client('node-1');
  consumer.onDelivery = received => consumer.settle(received);
  const publisher = await cluster.client('node-0');
  for (const [i, name] of ['moves', 'stays'].entries()) {
    await publisher.declare(name);
    await consumer.consume(name, i + 1);
  }
  const { topology } = publisher.gateway;
  /** Publishes that were held. */
  const held = { moves: 0, stays: 0 };
  let isOver = false;
  const next = (): void => {
    for (const name of ['moves', 'stays'] as const) {
      // Fails if the connection may not publish.
      publisher.publish(name, 'x');
      const { id, home } = topology.queue('/', name)!;
      if (publisher.gateway.home(home)!.hasHeld(id)) held[name]++;
    }
    if (!isOver) cluster.world.schedule(5, next);
  };
  next();
  for (let i = 0; i < 3; i++) {
    // The shard must know the rate of a queue that is never empty.
    await cluster.world.run(6_000);
    while ((await move(cluster, 'moves')) !== undefined) await cluster.world.run(10);
  }
  isOver = true;
  await cluster.world.until('all is confirmed', () => publisher.unanswered === 0);
  expect(publisher.rejectedNumbers.size).toBe(0);
  expect(held).toEqual({ moves: expect.any(Number), stays: 0 });
  expect(held.moves).toBeGreaterThan(0);
});

it('a client counts its own messages while they wait for the move', async () => {
  const cluster = await ShellCluster.formed();
  const client = await cluster.client('node-0');
  await client.declare('q');
  const leader = cluster.leaderOf(cluster.homeOf('q'))!.cluster!;
  const { nodeSession, replicas } = client.node.cluster!;
  nodeSession!.holds.hold(replicas.metadata.machine.topology.queue('/', 'q')!, 500);
  client.publish('q', 'one');
  client.publish('q', 'two');
  await cluster.world.run(100);
  expect(client.unanswered).toBe(2);
  expect(await client.count('q')).toBe(2);
  expect(client.unanswered).toBe(0);
  expect(leader.nodeSession!.holds.size).toBe(0);
});

/** A queue, another shard, and the nodes whose loss leaves only that shard without a majority. */
async function withDistantShard() {
  const cluster = await ShellCluster.formed({ nodes: 5 });
  await (await cluster.client('node-0')).declare('q');
  // This node has a replica of the queue, so it is none of those that are lost.
  const publisher = await cluster.client(cluster.leaderOf(cluster.homeOf('q'))!.name);
  const leader = publisher.node.cluster!;
  const { topology, shards } = leader.replicas.metadata.machine;
  const own = shards.get(cluster.homeOf('q'))!.replicas;
  const to = shards.groups.find(group => shards.get(group)!.replicas.filter(node => !own.includes(node)).length >= 2)!;
  const needed = cluster.names.filter(name => {
    const id = cluster.idOf(name);
    return shards.get(to)!.replicas.includes(id) && !own.includes(id);
  });
  expect([to, needed.length]).toEqual([expect.any(Number), 2]);
  const begin = () => leader.members.queueMoves.move({ queue: topology.queue('/', 'q')!.id, to }, leader.self);
  return { cluster, publisher, needed, to, begin };
}

it('a held publish keeps the delivery time of each queue', async () => {
  const cluster = await ShellCluster.formed();
  const client = await cluster.client('node-0');
  await client.declare('later', { arguments: table({ 'x-delivery-time-header': text('run_at') }) });
  await client.declare('now');
  if (cluster.homeOf('later') !== cluster.homeOf('now')) await move(cluster, 'now', cluster.homeOf('later'));
  expect(cluster.homeOf('later')).toBe(cluster.homeOf('now'));
  await client.declareExchange('all', 'fanout');
  for (const name of ['later', 'now']) await client.bind(name, 'all', '');
  const { nodeSession, replicas } = client.node.cluster!;
  nodeSession!.holds.hold(replicas.metadata.machine.topology.queue('/', 'later')!, 10_000);
  const headers = table({
    run_at: { type: 'int64', value: BigInt(Math.round(client.node.clock.wallMs()) + 3_600_000) },
  });
  client.publish('', 'x', 'all', { headers: () => headers, properties: encodeProperties({ headers }) });
  expect(await move(cluster, 'later')).toBeUndefined();
  await cluster.world.until('it is confirmed', () => client.unanswered === 0);
  expect([await client.count('later'), await client.count('now')]).toEqual([0, 1]);
});

it('a queue stays if the other shard has no majority, and nobody waits for that', async () => {
  const { cluster, publisher, needed, begin } = await withDistantShard();
  for (const name of needed) cluster.kill(name);
  let number: ReturnType<typeof publisher.publish> = 0;
  let isOver = false;
  const next = (): void => {
    number = publisher.publish('q', 'x');
    expect(publisher.gateway.holds.size).toBe(0);
    if (!isOver) cluster.world.schedule(5, next);
  };
  next();
  const refusal = await cluster.world.answer('an answer', begin());
  expect(['unreachable', 'messages']).toContain(refusal);
  isOver = true;
  await cluster.world.until('all is confirmed', () => publisher.confirmedNumbers.has(number as number));
});

it('a queue stays if the other shard loses its majority while publishes are held', async () => {
  const { cluster, publisher, needed, begin } = await withDistantShard();
  const home = cluster.homeOf('q');
  const moving = begin();
  await cluster.world.until('publishes are held', () => publisher.gateway.holds.size > 0);
  // All nodes hold them now, and the queue has not left yet.
  await cluster.world.run(3);
  for (const name of needed) cluster.kill(name);
  publisher.publish('q', 'x');
  const refusal = await cluster.world.answer('an answer', moving);
  expect(refusal).toBe('unreachable');
  await cluster.world.until('it is confirmed', () => publisher.confirmedNumbers.size === 1);
  expect(cluster.homeOf('q')).toBe(home);
});

it('publishes wait if the other shard loses its majority when the queue has left', async () => {
  const { cluster, publisher, needed, to, begin } = await withDistantShard();
  const home = cluster.homeOf('q');
  const { id } = publisher.gateway.topology.queue('/', 'q')!;
  const shard = cluster.leaderOf(home)!.cluster!.replicas.shard(home)!;
  const moving = begin();
  await cluster.world.until('the queue has left', () => shard.machine.isDeparting(id));
  for (const name of needed) cluster.kill(name);
  const numbers = ['x', 'y'].map(body => publisher.publish('q', body));
  await cluster.world.run(11_000);
  expect(publisher.unanswered).toBe(numbers.length);
  const queue = publisher.gateway.topology.queue('/', 'q')!;
  expect(heldQueuesOf(publisher.node.cluster!, 20)).toMatchObject([{ queue: 'q', isMoving: true }]);
  const { queueMoves } = publisher.node.cluster!.members;
  expect(await cluster.world.answer('an answer', relocateQueue(queueMoves, queue))).toMatchObject({
    error: { text: expect.stringContaining('the leader of one of its shards, does not answer') },
  });
  for (const name of needed) cluster.start(name);
  await cluster.world.until('the other shard has a leader', () => cluster.leaderOf(to) !== undefined);
  expect(await cluster.world.answer('an answer', relocateQueue(queueMoves, queue))).toMatchObject({ ok: true });
  await cluster.world.until('the operator hears of it', () => heldQueuesOf(publisher.node.cluster!, 20).length === 0);
  expect(await cluster.world.answer('an answer', moving)).toBeUndefined();
  await cluster.world.until('all is answered', () => publisher.unanswered === 0);
  expect([...publisher.confirmedNumbers]).toEqual(numbers);
  expect(cluster.homeOf('q')).not.toBe(home);
});

/** A queue with a busy publisher on each node. The first node leads its shard. */
async function withPublishers() {
  const cluster = await ShellCluster.formed();
  const { world } = cluster;
  await (await cluster.client('node-0')).declare('q');
  const home = cluster.homeOf('q');
  const leader = cluster.leaderOf(home)!;
  const nodes = [leader, ...cluster.running().filter(node => node !== leader)] as [ShellNode, ShellNode, ShellNode];
  const publishers: ShellClient[] = [];
  for (const { name } of nodes) publishers.push(await cluster.client(name));
  const queue = leader.cluster!.replicas.metadata.machine.topology.queue('/', 'q')!;
  let isOver = false;
  const next = (): void => {
    if (isOver) return;
    for (const publisher of publishers) publisher.publish('q', 'x');
    world.schedule(2, next);
  };
  next();
  await world.run(50);
  const lead = async (node: ShellNode): Promise<void> => {
    cluster.leaderOf(home)!.cluster!.replicas.driver(home)!.raft.transferLeadership(node.cluster!.self);
    await world.until(`${node.name} leads`, () => cluster.leaderOf(home) === node);
  };
  const begin = ({ cluster: node }: ShellNode) =>
    node!.members.queueMoves.move({ queue: queue.id, to: groupId((home % 3) + 1) }, node!.self);
  const refused = async (): Promise<number[]> => {
    isOver = true;
    await world.until('all is answered', () => publishers.every(({ unanswered }) => unanswered === 0));
    return publishers.map(({ rejectedNumbers }) => rejectedNumbers.size);
  };
  return { cluster, queue, nodes, lead, begin, refused };
}

const isHolding = ({ cluster }: ShellNode): boolean => cluster!.nodeSession!.holds.size > 0;

it('a node that leads the shard again does not continue a move that another leader has ended', async () => {
  const { cluster, nodes, lead, begin, refused } = await withPublishers();
  const [first, second, distant] = nodes;
  const moving = begin(first);
  await cluster.world.until('publishes are held', () => isHolding(distant));
  // The move waits for the answer of this node.
  cluster.network.cutOneWay(distant.name, first.name, 10_000);
  await lead(second);
  await cluster.world.run(100);
  expect(nodes.some(isHolding)).toBe(false);
  await lead(first);
  cluster.healAll();
  const refusal = await cluster.world.answer('an answer', moving);
  expect(await refused()).toEqual([0, 0, 0]);
  expect(refusal).toBe('unreachable');
});

it('a late release by a former leader does not end the hold of the next move', async () => {
  const { cluster, queue, nodes, lead, begin, refused } = await withPublishers();
  const [first, second, distant] = nodes;
  // The second node begins to lead, and releases what it finds.
  second.cluster!.nodeSession!.holds.hold(queue, 3_000);
  cluster.network.cutOneWay(second.name, distant.name, 10_000);
  await lead(second);
  await lead(first);
  const moving = begin(first);
  await cluster.world.until('publishes are held', () => isHolding(distant));
  cluster.healAll();
  expect(await cluster.world.answer('an answer', moving)).toBeUndefined();
  expect(await refused()).toEqual([0, 0, 0]);
});

/** Three queues with a load of ten each, in a cluster whose nodes can handle `capacity`. */
async function withWork(capacity: number, settings = table({})) {
  const cluster = await ShellCluster.formed({ change: options => ({ ...options, busyPerSecond: 10 }) });
  for (const node of cluster.running()) node.capacity = capacity;
  // A queue begins in a shard that is led where it is declared.
  const publisher = await cluster.client('node-0');
  const names = ['q0', 'q1', 'q2'];
  for (const name of names) {
    await publisher.declare(name, { arguments: settings });
    await publisher.consume(name, Number(name[1]));
  }
  publisher.onDelivery = received => publisher.settle(received);
  const shards = (): number => new Set(names.map(name => cluster.homeOf(name))).size;
  expect(shards()).toBeLessThan(3);
  const next = (): void => {
    if (publisher.connection.mayPublish) for (const name of names) publisher.publish(name, 'work');
    cluster.world.schedule(200, next);
  };
  next();
  return { cluster, shards };
}

it('queues of a busy node spread over the other nodes by themselves', async () => {
  const { cluster, shards } = await withWork(20);
  await cluster.world.until('each is in a shard of its own', () => shards() === 3, 120_000);
});

it('queues of a node that has room stay in their shards', async () => {
  const { cluster, shards } = await withWork(60);
  const before = shards();
  await cluster.world.run(90_000);
  expect(shards()).toBe(before);
});

it('a queue that can neither move nor have partitions is reported while its node is busy, without that advice', async () => {
  const { cluster } = await withWork(20, table({ 'x-history-max-age': text('1h') }));
  const found = (isBusy: boolean) =>
    cluster.running().flatMap(node => immovableQueuesOf(node.cluster!, 10, { isShortOfTime: () => isBusy }));
  while (found(true).length === 0 && cluster.world.nowMs < 120_000) await cluster.world.run(1_000);
  expect([found(true), found(false)]).toMatchObject([[{ mayDivide: false }], []]);
});

it('a queue with a limit for all of its messages stays while it has some, and the operator hears of it', async () => {
  const cluster = await ShellCluster.formed();
  const client = await cluster.client('node-0');
  await client.declare('q', { arguments: table({ 'x-max-length': int(1_000) }) });
  client.publish('q', 'waits');
  await cluster.world.until('it is confirmed', () => client.unanswered === 0);
  const home = cluster.homeOf('q');
  expect(await move(cluster, 'q')).toBe('surplus');
  expect(cluster.homeOf('q')).toBe(home);
  await cluster.world.until('it may publish', () => client.connection.mayPublish);
});

it('a queue does not leave the shard to which it has just moved', async () => {
  const cluster = await ShellCluster.formed();
  const publisher = await cluster.client('node-0');
  await publisher.declare('q');
  expect(await move(cluster, 'q', cluster.homeOf('q'))).toBeUndefined();
  publisher.publish('q', 'x');
  await cluster.world.until('it is confirmed', () => publisher.confirmedNumbers.size === 1);
  // Shards of 40a97abc had such queues leave, and waited for themselves.
  const home = cluster.homeOf('q');
  const { departures } = cluster.leaderOf(home)!.cluster!.replicas.shard(home)!;
  const { id } = publisher.gateway.topology.queue('/', 'q')!;
  const senders = cluster.running().map(({ cluster }) => ({ ...cluster!.nodeSession!.self, through: 0 }));
  expect(
    await cluster.world.answer('an answer', departures.leave({ kind: 'divide', queue: id, to: home, senders })),
  ).toBeUndefined();
  await cluster.world.until('it is in another shard', () => cluster.homeOf('q') !== home);
  expect(await publisher.get('q', true)).toMatchObject({ body: 'x' });
  publisher.publish('q', 'y');
  await cluster.world.until('it is confirmed', () => publisher.confirmedNumbers.size === 2);
  expect(await publisher.get('q', true)).toMatchObject({ body: 'y' });
});

it('relocates an unused queue', async () => {
  const cluster = await ShellCluster.formed();
  const client = await cluster.client('node-0');
  await client.declare('unused');
  const home = cluster.homeOf('unused');
  expect(await relocate(cluster, 'unused')).toBeUndefined();
  expect(cluster.homeOf('unused')).not.toBe(home);
  client.publish('unused', 'the first');
  await cluster.world.until('it is confirmed', () => client.confirmedNumbers.size === 1);
  expect(await client.count('unused')).toBe(1);
});

it('an operator hears that a queue has moved, also if that took longer than a call between nodes', async () => {
  const cluster = await ShellCluster.formed();
  await (await cluster.client('node-0')).declare('q');
  const home = cluster.homeOf('q');
  const { calls, members, self } = cluster.leaderOf(home)!.cluster!;
  calls.handle('move-queue', async (request: QueueMove) => {
    const refusal = await members.queueMoves.move(request, self);
    await new Promise<void>(resolve => cluster.world.schedule(3_000, resolve));
    return { refusal };
  });
  expect(await relocate(cluster, 'q')).toBeUndefined();
  expect(cluster.homeOf('q')).not.toBe(home);
});

it('a leader refuses a batch that fits into no entry, and the node that sent it begins again', async () => {
  const cluster = await ShellCluster.formed();
  const group = groupId(1);
  await cluster.world.until('it has a leader', () => cluster.leaderOf(group) !== undefined);
  const leader = cluster.leaderOf(group)!;
  const sender = cluster.running().find(node => node !== leader)!.cluster!;
  const former = sender.nodeSession!;
  const home = former.home({ kind: 'shard', group })!;
  // As 59e303f2 sends the state of a queue: whatever is in the batch already.
  for (let i = 0; i < 10; i++) home.publish([queueId(1)], message(new Uint8Array(11_000)), undefined, 0);
  home.request(
    out => writeCommand(out, { kind: 'adopt', queue: queueId(2), state: new Uint8Array(140 * 1024) }),
    undefined,
  );
  await cluster.world.until('it has another incarnation', () => ![undefined, former].includes(sender.nodeSession));
  expect([leader.life.isOver, cluster.leaderOf(group)]).toEqual([false, leader]);
});
