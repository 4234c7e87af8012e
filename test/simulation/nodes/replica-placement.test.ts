import { describe, expect, it } from 'vitest';
import type { MemberStanding } from '../../../src/broker/operators/member-row.ts';
import { shareOf } from '../../harness/runs.ts';
import { type ShellClient, ShellCluster } from './shell-cluster.ts';

/** After this time a node without a majority of group 0 serves no clients. */
const LEASE_MS = 15_000;

const metadata = (cluster: ShellCluster) => cluster.leaderOf()?.cluster?.replicas.metadata.machine;

/** Whether every shard is in its place according to its leader, and its former replicas were deleted. */
function isSettled(cluster: ShellCluster): boolean {
  const shards = metadata(cluster)?.shards.list() ?? [];
  return shards.every(({ group, replicas }) => {
    const raft = cluster.leaderOf(group)?.cluster?.replicas.driver(group)?.raft;
    const holders = cluster.running().filter(({ cluster: node }) => node?.replicas.shard(group) !== undefined);
    return (
      raft?.isMembershipSettled === true &&
      raft.membership.voters.join() === replicas.join() &&
      holders.every(({ cluster: node }) => replicas.includes(node!.self))
    );
  });
}

/** No number while group 0 has no leader. */
const held = (cluster: ShellCluster, name: string): number =>
  metadata(cluster)?.shards.heldBy(cluster.idOf(name)).length ?? Number.NaN;
async function tell(cluster: ShellCluster, name: string, standing: MemberStanding): Promise<void> {
  // A node that is removed does not receive the answer.
  const others = cluster.running().filter(other => other.name !== name);
  const [session] = others.flatMap(other => other.cluster?.nodeSession ?? []);
  const answer = await cluster.world.answer(
    `${name} is ${standing}`,
    session!.setStanding(cluster.idOf(name), standing),
  );
  expect(answer).toEqual({ ok: true, value: undefined });
}

/** Publishes to each queue, again and again. */
function publish(
  cluster: ShellCluster,
  client: ShellClient,
  queues: readonly string[],
): { stop(): void; sent: string[] } {
  const sent: string[] = [];
  let isStopped = false;
  const next = (): void => {
    if (isStopped) return;
    for (const queue of queues) {
      const body = `${queue} ${sent.length}`;
      sent.push(body);
      client.publish(queue, body);
    }
    cluster.world.schedule(50, next);
  };
  next();
  return {
    sent,
    stop: () => {
      isStopped = true;
    },
  };
}

async function receiveAll(cluster: ShellCluster, node: string, queues: readonly string[], sent: readonly string[]) {
  const reader = await cluster.client(node);
  for (const queue of queues) expect((await reader.consume(queue, 1)).ok).toBe(true);
  await cluster.world.until('everything has come', () => reader.received.length >= sent.length, 60_000);
  expect(reader.bodies.toSorted()).toEqual(sent.toSorted());
}

describe('shards on the move', () => {
  it('go to new nodes, and from those that leave, under load, until the founders are not needed any more', async () => {
    const cluster = await ShellCluster.formed();
    const { world } = cluster;
    const client = await cluster.client('node-2');
    const queues = Array.from({ length: 9 }, (_, i) => `q${i}`);
    for (const queue of queues) await client.declare(queue);
    const load = publish(cluster, client, queues);
    for (const name of ['node-3', 'node-4']) cluster.start(name);
    await cluster.allReady();
    const isEven = () => cluster.running().every(({ name }) => held(cluster, name) >= 1) && isSettled(cluster);
    await world.until('the newcomers have their share', isEven, 120_000);
    for (const name of ['node-0', 'node-1']) {
      await tell(cluster, name, 'leaving');
      await world.until(`${name} is empty`, () => held(cluster, name) === 0 && isSettled(cluster), 120_000);
      await tell(cluster, name, 'removed');
    }
    load.stop();
    await world.until('all is confirmed', () => client.unanswered === 0);
    expect(client.closedReason).toBeUndefined();
    await world.until('three nodes vote on the metadata', () => {
      const raft = cluster.leaderOf()?.cluster?.replicas.metadata.driver.raft;
      return raft?.isMembershipSettled === true && raft.membership.voters.join() === '3,4,5';
    });
    for (const name of ['node-0', 'node-1']) cluster.kill(name);
    // Any one of those that are left may go, too.
    cluster.kill('node-3');
    await receiveAll(cluster, 'node-2', queues, load.sent);
  });

  it('let a node remove itself, also if a shard tells it of its removal before group 0 does', async () => {
    const cluster = await ShellCluster.formed();
    const { world, network } = cluster;
    cluster.start('node-3');
    await cluster.allReady();
    await tell(cluster, 'node-3', 'leaving');
    await world.until('node-3 is empty', () => held(cluster, 'node-3') === 0 && isSettled(cluster), 120_000);
    const client = await cluster.client('node-3');
    const queues = Array.from({ length: 9 }, (_, i) => `q${i}`);
    for (const queue of queues) await client.declare(queue);
    const load = publish(cluster, client, queues);
    const node = cluster.node('node-3').cluster!;
    const leader = cluster.leaderOf()!.name;
    network.cutOneWay(leader, 'node-3', 60_000);
    const answer = node.members.change('node-3', 'removed');
    await world.until('a shard has refused node-3', () => node.nodeSession === undefined);
    load.stop();
    expect(node.replicas.metadata.machine.members.named('node-3')?.standing).toBe('leaving');
    network.heal(leader, 'node-3');
    expect(await world.answer('the removal', answer)).toEqual({ ok: true, value: undefined });
  });

  it('lose nothing by moves that are cut off at any moment', async () => {
    const cluster = await ShellCluster.formed({ seed: 7 });
    const { world, random } = cluster;
    const client = await cluster.client('node-2');
    const queues = ['a', 'b', 'c'];
    for (const queue of queues) await client.declare(queue);
    const load = publish(cluster, client, queues);
    cluster.start('node-3');
    await cluster.allReady();
    const victims = ['node-0', 'node-1', 'node-3'];
    for (let round = 0; round < 12; round++) {
      const leaving = victims[round % victims.length]!;
      await tell(cluster, leaving, 'leaving');
      await world.run(random.integer(500, 4_000));
      const victim = victims[random.integer(0, victims.length - 1)]!;
      cluster.kill(victim);
      await world.run(random.integer(0, 3_000));
      cluster.start(victim);
      await cluster.allReady();
      await tell(cluster, leaving, 'staying');
    }
    load.stop();
    await world.until('all is confirmed', () => client.unanswered === 0, 60_000);
    for (const { name } of cluster.running()) cluster.kill(name);
    for (const name of [...victims, 'node-2']) cluster.start(name);
    await cluster.allReady();
    await world.until('all is where it should be', () => isSettled(cluster), 120_000);
    await receiveAll(cluster, 'node-1', queues, load.sent);
  });

  it('leave a node that is gone for too long, and it gets others when it is back', async () => {
    const cluster = await ShellCluster.formed({ change: options => ({ ...options, replaceAfterMs: 20_000 }) });
    const { world } = cluster;
    const client = await cluster.client('node-1');
    await client.declare('q');
    const load = publish(cluster, client, ['q']);
    cluster.start('node-3');
    await cluster.allReady();
    await world.until('the newcomer has its share', () => held(cluster, 'node-3') > 0 && isSettled(cluster), 120_000);
    const gone = cluster.idOf('node-0');
    cluster.kill('node-0');
    const isReplaced = () => metadata(cluster)?.shards.heldBy(gone).length === 0 && isSettled(cluster);
    await world.until('others have its replicas', isReplaced, 120_000);
    cluster.kill('node-2');
    await world.until('the next failure costs nothing', () => client.unanswered < 3, 10_000);
    for (const name of ['node-0', 'node-2']) cluster.start(name);
    await cluster.allReady();
    await world.until('it has its share again', () => held(cluster, 'node-0') > 0 && isSettled(cluster), 120_000);
    load.stop();
    await world.until('all is confirmed', () => client.unanswered === 0);
    await receiveAll(cluster, 'node-0', ['q'], load.sent);
  });

  it.each(shareOf([4, 5]))('let %i nodes be lost one after the other, until two are left', async nodes => {
    const cluster = await ShellCluster.formed({ nodes, change: options => ({ ...options, replaceAfterMs: 20_000 }) });
    const { world } = cluster;
    const [last, other, ...lost] = cluster.names.toReversed();
    const client = await cluster.client(last!);
    await client.declare('q');
    const load = publish(cluster, client, ['q']);
    for (const name of lost.toReversed()) {
      const id = cluster.idOf(name);
      cluster.kill(name);
      await world.run(LEASE_MS);
      await world.until(`the queue is served without ${name}`, () => client.unanswered < 3);
      // The last three are removed without a pause: one of them may fail at any time.
      if (cluster.running().length === 2) break;
      const isReplaced = () => metadata(cluster)?.shards.heldBy(id).length === 0 && isSettled(cluster);
      await world.until(`others have the replicas of ${name}`, isReplaced, 120_000);
    }
    expect((await client.declare('declared by the last two')).ok).toBe(true);
    load.stop();
    await world.until('all is confirmed', () => client.unanswered === 0);
    expect(client.closedReason).toBeUndefined();
    await receiveAll(cluster, other!, ['q'], load.sent);
  });
});
