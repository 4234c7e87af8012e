import { describe, expect, it } from 'vitest';
import type { ClusterOptions } from '../../../src/cluster/cluster-options.ts';
import { METADATA_GROUP } from '../../../src/lib/ids.ts';
import { scheduleConsent } from '../../../src/service-definitions/schedule/definition.ts';
import { shareOf } from '../../harness/runs.ts';
import { runDisaster, withFewEntries, withShortLogs } from './disasters.ts';
import { keyOf } from './network.ts';
import { Operator, SITE, untilFollowed } from './operator.ts';
import { ShellCluster } from './shell-cluster.ts';

describe('a standby', () => {
  it('has no votes, clients and shards of its own, and takes over with everything', async () => {
    const cluster = await ShellCluster.formed();
    const { world } = cluster;
    const client = await cluster.client('node-0');
    const queues = ['a', 'b', 'c'];
    for (const queue of queues) await client.declare(queue);
    for (let i = 0; i < 300; i++) client.publish(queues[i % 3]!, `message ${i}`);
    await world.until('all are confirmed', () => client.unanswered === 0);
    const standby = cluster.follow(SITE);
    await untilFollowed(cluster);
    const { machine } = cluster.leaderOf()!.cluster!.replicas.metadata;
    expect(machine.members.list().map(({ name }) => name)).toEqual(cluster.names);
    expect(machine.members.standbys()).toEqual([standby.cluster!.self]);
    for (const group of [METADATA_GROUP, ...machine.shards.groups]) {
      const { voters, learners } = cluster.leaderOf(group)!.cluster!.replicas.driver(group)!.raft.membership;
      expect([voters, learners]).toEqual([[1, 2, 3], [4]]);
    }
    expect(standby.cluster!.nodeSession).toBeUndefined();
    for (const name of [...cluster.names, SITE]) cluster.kill(name);
    await cluster.failOver(SITE);
    cluster.start(SITE);
    await cluster.allReady();
    const reader = await cluster.client(SITE);
    for (const queue of queues) expect((await reader.consume(queue, 1)).ok).toBe(true);
    await world.until('everything has come', () => reader.received.length >= 300, 60_000);
    expect(new Set(reader.bodies).size).toBe(300);
  });

  it('never stops the others, whether it is short of disk space or cannot be reached', async () => {
    const cluster = await ShellCluster.formed();
    const { world } = cluster;
    const standby = cluster.follow(SITE);
    await untilFollowed(cluster);
    const client = await cluster.client('node-0');
    await client.declare('q');
    standby.store.isShortOfSpace = true;
    await world.run(3_000);
    expect(client.connection.mayPublish).toBe(true);
    for (const name of cluster.names) cluster.network.cut(name, SITE, 2_000);
    for (let i = 0; i < 50; i++) {
      client.publish('q', `message ${i}`);
      await world.until('it is confirmed', () => client.unanswered === 0, 200);
      await world.run(50);
    }
  });

  it.each(shareOf([2, 1, 3, 4]))('has no follow-up without its job, whenever it takes over (seed %i)', async seed => {
    expect(await runDisaster(seed)).toMatchObject({ violation: undefined });
  });

  it('takes over without any loss or repetition after a switchover', async () => {
    const cluster = await ShellCluster.formed();
    const { world } = cluster;
    cluster.follow(SITE);
    await untilFollowed(cluster);
    const [publisher, worker] = [await cluster.client('node-0'), await cluster.client('node-1')];
    await publisher.declare('jobs');
    await worker.consume('jobs', 1);
    const done: string[] = [];
    worker.onDelivery = received =>
      world.schedule(
        500,
        () => {
          done.push(received.body);
          worker.settle(received);
        },
        worker.node.life,
      );
    let sent = 0;
    const publish = (): void => {
      if (publisher.connection.mayPublish) publisher.publish('jobs', String(sent++));
      world.schedule(5, publish, publisher.node.life);
    };
    publish();
    await world.run(2_000);
    expect(await world.answer('the hand-over', new Operator(cluster).planned('node-2'))).toMatchObject({ ok: true });
    expect([publisher.unanswered, publisher.connection.mayPublish]).toEqual([0, false]);
    await world.until('the standby serves', () => cluster.node(SITE).isReady);
    const reader = await cluster.client(SITE);
    const left = await reader.count('jobs');
    await reader.consume('jobs', 1);
    await world.until('the others have come', () => reader.received.length === left);
    const all = [...done, ...reader.bodies].map(Number).sort((a, b) => a - b);
    expect(left).toBeGreaterThan(0);
    expect(all).toEqual(Array.from({ length: sent }, (_, i) => i));
  });

  /** Five nodes with a standby, a queue in each shard, and a publisher that sends to all of them. `order` begins with two nodes of one shard. */
  async function busyCluster() {
    const cluster = await ShellCluster.formed({ nodes: 5 });
    const { world } = cluster;
    cluster.follow(SITE);
    await untilFollowed(cluster);
    const { members, shards } = cluster.leaderOf()!.cluster!.replicas.metadata.machine;
    const first = shards.list()[0]!.replicas.map(id => members.get(id)!.name);
    const order = [...new Set([...first, ...cluster.names])];
    const publisher = await cluster.client(order.at(-1)!);
    const queues = Array.from({ length: 10 }, (_, i) => `queue-${i}`);
    for (const queue of queues) await publisher.declare(queue);
    let sent = 0;
    const publish = (): void => {
      if (publisher.connection.mayPublish) publisher.publish(queues[sent % queues.length]!, String(sent++));
      world.schedule(20, publish, publisher.node.life);
    };
    publish();
    /** The steps of `node.ts`, and a pause as between two commands of an operator. */
    const stop = async (name: string): Promise<void> => {
      const { members, standbys } = cluster.node(name).cluster!;
      await world.answer('the handover', members.handOver(2_000));
      await world.answer('the wait for the standby', standbys.beforeExit(28_000));
      cluster.kill(name);
      await world.run(10_000);
    };
    return { cluster, order, publisher, queues, stop, confirmed: () => sent - publisher.unanswered };
  }

  it('has every confirmed message after five nodes have stopped one after the other', async () => {
    const { cluster, order, queues, stop, confirmed } = await busyCluster();
    for (const name of order) await stop(name);
    cluster.kill(SITE);
    await cluster.failOver(SITE);
    cluster.start(SITE);
    await cluster.allReady();
    const reader = await cluster.client(SITE);
    let stored = 0;
    for (const queue of queues) stored += Number(await reader.count(queue));
    expect(confirmed()).toBeGreaterThan(0);
    expect(stored).toBeGreaterThanOrEqual(confirmed());
  });

  it.each(['returns', 'stays away'])('holds publishers only briefly for a stopped node that %s', async what => {
    const { cluster, order, publisher, stop } = await busyCluster();
    await stop(order[0]!);
    expect(publisher.connection.mayPublish).toBe(true);
    await stop(order[1]!);
    expect(publisher.connection.mayPublish).toBe(false);
    if (what === 'returns') cluster.start(order[1]!);
    await cluster.world.until(
      'it may publish',
      () => publisher.connection.mayPublish,
      what === 'returns' ? 10_000 : 21_000,
    );
  });

  it('lets the cluster continue if the node that prepares a switchover fails', async () => {
    const cluster = await ShellCluster.formed();
    const { world } = cluster;
    cluster.follow(SITE);
    await untilFollowed(cluster);
    const publisher = await cluster.client('node-0');
    await world.run(2_000);
    cluster.network.slowLinks.set(keyOf('node-2', SITE), 200);
    void new Operator(cluster).planned('node-2');
    await world.until('publishes wait', () => !publisher.connection.mayPublish);
    cluster.kill('node-2');
    await world.until('the cluster continues', () => publisher.connection.mayPublish, 30_000);
    expect(cluster.node(SITE).cluster!.standbys.follower).toBeDefined();
  });

  it('returns to an earlier time if it is delayed', async () => {
    const change = (options: ClusterOptions) => ({ ...withFewEntries(options), standbyBehindMs: 60_000 });
    const cluster = await ShellCluster.formed({ change });
    const { world } = cluster;
    cluster.follow(SITE);
    const client = await cluster.client('node-0');
    await client.declare('q');
    for (let i = 0; i < 20; i++) client.publish('q', String(i));
    const schedule = { vhost: '/', component: 'schedule', name: 'nightly', value: '{}' };
    const consent = scheduleConsent.to(schedule, 0);
    for (const parameter of [schedule, consent]) {
      const changing = client.node.cluster!.nodeSession!.changeParameter({ kind: 'set-parameter', ...parameter });
      expect(await world.answer('the change', changing)).toMatchObject({ ok: true });
    }
    await untilFollowed(cluster);
    const beforeMs = cluster.node(SITE).clock.wallMs();
    await client.consume('q', 1);
    client.onDelivery = received => client.settle(received);
    await world.run(30_000);
    expect(client.received).toHaveLength(20);
    for (const name of [...cluster.names, SITE]) cluster.kill(name);
    expect(await cluster.failOver(SITE, beforeMs)).toBeGreaterThan(beforeMs - 3_000);
    cluster.start(SITE);
    await cluster.allReady();
    expect(await (await cluster.client(SITE)).count('q')).toBe(20);
    const { parameters } = cluster.node(SITE).cluster!.replicas.metadata.machine;
    expect([parameters.get(schedule)?.value, parameters.get(consent)]).toEqual(['{}', undefined]);
  });

  // With these pauses, a recovery point is set while the snapshot is sent, and arrives before or after its end.
  it.each([250, 500, 750])(
    'has all bodies at its first recovery point, if consumers worked while it was filled (%i ms)',
    async pauseMs => {
      const change = (options: ClusterOptions) => ({ ...withShortLogs(options), standbyBehindMs: 60_000 });
      const cluster = await ShellCluster.formed({ change });
      const { world } = cluster;
      const client = await cluster.client('node-0');
      await client.declare('q');
      // Each message has an entry of its own, which the snapshot omits when the message is acknowledged.
      for (let i = 0; i < 200; i++) {
        client.publish('q', String(i));
        await world.until('it is confirmed', () => client.unanswered === 0);
      }
      let taken = 0;
      client.onDelivery = received =>
        world.schedule(pauseMs + 100 * ++taken, () => client.settle(received), client.node.life);
      await client.consume('q', 1);
      await world.run(pauseMs);
      for (const name of cluster.names) cluster.network.slowLinks.set(keyOf(name, SITE), 200);
      const standby = cluster.follow(SITE);
      await untilFollowed(cluster);
      const { sinceMs } = standby.cluster!.standbys.follower!.state();
      for (const name of [...cluster.names, SITE]) cluster.kill(name);
      await cluster.failOver(SITE, sinceMs);
      cluster.start(SITE);
      await cluster.allReady();
      const reader = await cluster.client(SITE);
      const left = await reader.count('q');
      expect(left).toBeGreaterThan(0);
      await reader.consume('q', 1);
      await world.until('all have come', () => reader.received.length === left);
    },
  );

  it('ends the nodes of the former site when they come back', async () => {
    const cluster = await ShellCluster.formed();
    const { world } = cluster;
    cluster.follow(SITE);
    await untilFollowed(cluster);
    const former = cluster.names;
    for (const name of [...former, SITE]) cluster.kill(name);
    await cluster.failOver(SITE);
    // They serve clients until they hear of it.
    for (const name of former) cluster.start(name);
    await world.until('they serve clients', () => former.every(name => cluster.node(name).isReady), 60_000);
    cluster.start(SITE);
    await world.until('they have ended', () => former.every(name => cluster.node(name).life.isOver), 60_000);
    for (const name of former)
      expect(cluster.node(name).refusal).toMatch(/standby madrid became the primary at .* start this node/);
    await cluster.allReady();
    expect(cluster.running().map(({ name }) => name)).toEqual([SITE]);
  });
});

it('leaders apply no later entry while they are held for a recovery point', async () => {
  const cluster = await ShellCluster.formed();
  const { world } = cluster;
  const client = await cluster.client('node-0');
  await client.declare('q');
  const { calls } = client.node.cluster!;
  await world.answer('the hold', calls.all('hold', { moment: 1, followed: 0, holdMs: 10_000 }));
  const number = client.publish('q', 'later') as number;
  await world.run(100);
  expect(client.unanswered).toBe(1);
  await world.answer('its end', calls.all('go-on', 1));
  await world.until('it is confirmed', () => client.confirmedNumbers.has(number), 1_000);
});
