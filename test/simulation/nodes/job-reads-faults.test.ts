import { expect, it } from 'vitest';
import { jobSearch } from '../../../src/admin/messages/job-search.ts';
import { KeptResults } from '../../../src/admin/messages/kept-results.ts';
import { messageStates } from '../../../src/admin/messages/message-states.ts';
import type { ClusterOptions } from '../../../src/cluster/cluster-options.ts';
import { groupId } from '../../../src/lib/ids.ts';
import type { FieldValue } from '../../../src/message/field-table.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { table, text } from '../../harness/broker/metadata.ts';
import { policySet } from '../../harness/broker/policy-commands.ts';
import { holdDecision } from './held-requests.ts';
import { withShortTimes } from './lost-shards.ts';
import { Operator, SITE, untilFollowed } from './operator.ts';
import { type Received, ShellCluster, type ShellClusterOptions } from './shell-cluster.ts';
import { askAt } from './task-controllers.ts';

const TRACKED = { 'x-track': text('60s') };

/** A client that reads the state of a job, and the result under its id, as the APIs do. */
async function readerAt(cluster: ShellCluster, name: string) {
  for (const node of cluster.running()) if (node.cluster !== undefined) askAt(cluster, node.name);
  const client = await cluster.client(name);
  const { gateway, node } = client;
  const deps = { gateway, clock: node.clock, queries: { ask: askAt(cluster, name) } };
  const results = new KeptResults(deps);
  const queue = () => gateway.topology.queue('/', 'q')!;
  const state = async (id: string, queues = [queue()]) => {
    const states = await messageStates(gateway, queues, id, false, jobSearch(deps));
    return states.ok ? (states.value.found[0]?.state ?? 'unknown') : states.error.code;
  };
  const result = async (id: string) => {
    const page = await results.read(queue(), [id]);
    return page.ok ? atob(page.value.found[0]?.body ?? '') : page.error.code;
  };
  const ask = (id: string) => Promise.all([state(id), result(id)]);
  const publish = async (id: string, more: Record<string, FieldValue> = {}): Promise<void> => {
    const headers = table(more);
    await cluster.world.until('it may publish', () => client.connection.mayPublish);
    client.publish('q', id, '', { headers: () => headers, properties: encodeProperties({ messageId: id, headers }) });
    await cluster.world.until('it is confirmed', () => client.unanswered === 0);
  };
  const store = (id: string, body: string) =>
    client.answer('a write', results.write(queue(), id, { contentType: undefined, body: Buffer.from(body) }, false));
  return {
    client,
    ask,
    state,
    publish,
    store,
    read: (id: string) => client.answer('the state and the result', ask(id)),
    async finish(id: string): Promise<void> {
      client.settle((await client.get('q')) as Received);
      expect(await store(id, 'paid')).toEqual({ ok: true, value: true });
    },
  };
}

/** The job `a` waits. `near` is a client of the shard's leader, and `far` of another node. Both have read its state. */
async function scene(options: ShellClusterOptions = {}, more: Record<string, FieldValue> = {}) {
  const cluster = await ShellCluster.formed(options);
  await (await cluster.client('node-0')).declare('q', { arguments: table({ ...TRACKED, ...more }) });
  const shard = cluster.homeOf('q');
  const leader = cluster.leaderOf(shard)!.name;
  const near = await readerAt(cluster, leader);
  const far = await readerAt(cluster, cluster.names.find(name => name !== leader)!);
  await near.publish('a');
  for (const reader of [near, far]) expect(await reader.read('a')).toEqual(['waiting', '']);
  return { cluster, world: cluster.world, shard, leader, near, far };
}

it.each([
  ['frozen', 0],
  ['cut off', 0],
  ['frozen', 1_000],
  ['cut off', 1_000],
])('a leader that was %s shows no outdated state or result, with syncs of %i ms', async (how, syncMs) => {
  const { cluster, world, shard, leader, near, far } = await scene();
  const { node, gateway } = near.client;
  const names = ['r', 's', 't', 'u', 'v', 'w', 'x', 'y', 'z'];
  for (const name of names) await near.client.declare(name, { arguments: table(TRACKED) });
  const searched = ['q', ...names].filter(name => cluster.homeOf(name) === shard);
  expect(searched.length).toBeGreaterThan(2);
  const queues = searched.map(name => gateway.topology.queue('/', name)!);
  expect(await world.answer('a search', near.state('b', queues))).toBe('unknown');
  if (syncMs > 0) {
    for (const name of cluster.names) cluster.node(name).diskMsMin = syncMs;
    for (let i = 0; i < 3; i++) await far.store('other', `${i}`);
  }
  if (how === 'frozen') world.pause(node.life);
  else cluster.isolate(leader, 30_000);
  await world.until('another node leads', () =>
    cluster.running().some(one => one !== node && one.cluster!.replicas.shard(shard)!.driver.isServing),
  );
  await far.finish('a');
  await far.publish('b');
  const answers = Promise.all([near.ask('a'), near.state('b', queues)]);
  if (how === 'frozen') world.resume(node.life);
  await world.run(500);
  cluster.healAll();
  const [[state, result], found] = await world.answer('the answers', answers);
  expect(['done', 'unavailable']).toContain(state);
  expect(['paid', 'unavailable']).toContain(result);
  expect(['waiting', 'unavailable']).toContain(found);
});

it('a read waits for an acknowledgement of its node that slow disks have not stored yet', async () => {
  const { cluster, near, far } = await scene();
  const received = (await far.client.get('q')) as Received;
  for (const name of cluster.names) cluster.node(name).diskMsMin = 1_000;
  far.client.settle(received);
  expect(await far.read('a')).toEqual(['done', '']);
  expect(await near.read('a')).toEqual(['done', '']);
});

it.each(['switchover', 'failover'])('a standby shows states and results after a %s', async how => {
  const { cluster, world, near, far } = await scene();
  cluster.follow(SITE);
  await near.finish('a');
  await near.publish('b');
  await untilFollowed(cluster);
  const operator = new Operator(cluster);
  if (how === 'switchover') {
    expect(await world.answer('the command', operator.planned('node-0'))).toMatchObject({ ok: true });
    for (const { client } of [near, far]) expect(client.closedReason).toContain('is handed over');
    await world.until('the primary has ended', () => operator.primary.every(name => cluster.node(name).life.isOver));
  } else {
    await world.run(100);
    for (const name of [...operator.primary, SITE]) cluster.kill(name);
    await cluster.failOver(SITE);
    cluster.start(SITE);
  }
  await world.until('the standby serves', () => cluster.node(SITE).isReady && !cluster.node(SITE).life.isOver);
  const next = await readerAt(cluster, SITE);
  for (let i = 0; i < 2; i++) expect(await next.read('a')).toEqual(['done', 'paid']);
  expect(await next.read('b')).toEqual(['waiting', '']);
});

async function withLostMajority() {
  const change = (options: ClusterOptions) => withShortTimes(options);
  const { cluster, world, shard, leader } = await scene({ nodes: 5, change });
  const { members, shards } = cluster.leaderOf()!.cluster!.replicas.metadata.machine;
  const holders = shards.get(shard)!.replicas.map(id => members.get(id)!.name);
  const survivor = holders.find(name => name !== leader)!;
  const old = holders.filter(name => name !== survivor);
  const reader = await readerAt(cluster, cluster.names.find(name => !holders.includes(name))!);
  await world.run(500);
  for (const name of old) cluster.network.cut(name, survivor, 5_000);
  await reader.publish('lost');
  expect(await reader.read('lost')).toEqual(['waiting', '']);
  for (const name of old) cluster.kill(name);
  cluster.healAll();
  await world.run(7_000);
  const recover = () => reader.client.node.cluster!.members.lostShards.recover({ shard, acceptsLoss: true });
  return { cluster, world, shard, old, reader, recover };
}

it('no node reads from the old majority of a recovered shard', async () => {
  const { cluster, world, old, reader, recover } = await withLostMajority();
  expect(await world.answer('the command', recover())).toMatchObject({ ok: true });
  await world.until('the shard has a leader', () => cluster.leaderOf(cluster.homeOf('q')) !== undefined);
  await world.run(500);
  await reader.finish('a');
  for (const name of old) cluster.start(name);
  await cluster.allReady();
  for (const name of cluster.names) {
    const { read } = await readerAt(cluster, name);
    expect([await read('a'), await read('lost')]).toEqual([
      ['done', 'paid'],
      ['unknown', ''],
    ]);
  }
});

it('no read is answered while a recovery has fenced the shard', async () => {
  const { cluster, world, shard, old, reader } = await withLostMajority();
  const operator = cluster.running().find(node => node !== reader.client.node && node !== cluster.leaderOf())!;
  const held = holdDecision(cluster.network);
  void operator.cluster!.members.lostShards.recover({ shard, acceptsLoss: true });
  await world.until('the survivor is chosen', () => held.isAsked);
  for (const name of old) cluster.start(name);
  await cluster.allReady();
  const state = reader.state('lost');
  let isAnswered = false;
  void state.then(() => {
    isAnswered = true;
  });
  await world.run(1_000);
  expect([cluster.leaderOf(shard) !== undefined, isAnswered]).toEqual([true, false]);
  held.release();
  expect(await world.answer('the state', state)).toBe('waiting');
});

it('a queue that a policy lets track after a move shows its new jobs, and moves no more', async () => {
  const cluster = await ShellCluster.formed();
  const reader = await readerAt(cluster, 'node-0');
  const { client } = reader;
  await client.declare('q');
  await reader.publish('before');
  const move = () => {
    const home = cluster.homeOf('q');
    const { members, self } = cluster.leaderOf(home)!.cluster!;
    const { id } = client.gateway.topology.queue('/', 'q')!;
    return client.answer('a move', members.queueMoves.move({ queue: id, to: groupId((home % 3) + 1) }, self));
  };
  expect(await move()).toBeUndefined();
  await client.answer('the policy', client.gateway.changeParameter(policySet('p', { track: '1h' })));
  await reader.publish('a');
  for (const name of cluster.names) expect(await (await readerAt(cluster, name)).read('a')).toEqual(['waiting', '']);
  await client.get('q', true);
  await reader.finish('a');
  await cluster.world.run(5_000);
  expect(await move()).toBe('history');
  expect(await reader.read('a')).toEqual(['done', 'paid']);
});

it('an idle shard shows when a job of a group is due, and no result that has expired', async () => {
  const { world, near, far } = await scene({}, { 'x-group-header': text('group') });
  await near.finish('a');
  const due = BigInt(Math.round(near.client.node.clock.wallMs() + 10_000));
  await near.publish('b', { group: text('acme'), 'x-opt-delivery-time': { type: 'int64', value: due } });
  expect(await far.read('b')).toEqual(['delayed', '']);
  await world.run(11_000);
  expect(await far.read('b')).toEqual(['waiting', '']);
  await near.store('b', 'later');
  await world.run(50_000);
  expect([await far.read('a'), await far.read('b')]).toEqual([
    ['unknown', ''],
    ['waiting', 'later'],
  ]);
});

it('a read shows a job that waits while disks are full, and no record that the budget has dropped', async () => {
  const { cluster, world, near, far } = await scene({}, { 'x-track': text('1D') });
  await near.finish('a');
  await near.publish('b');
  await world.run(20_000);
  for (const name of cluster.names) cluster.node(name).store.isSpaceTight = true;
  expect(await far.read('a')).toEqual(['done', 'paid']);
  await world.run(5_000);
  for (const name of cluster.names) cluster.node(name).memory.recordBudget = 0;
  await world.run(40_000);
  expect([await far.read('a'), await far.read('b')]).toEqual([
    ['unknown', ''],
    ['waiting', ''],
  ]);
});
