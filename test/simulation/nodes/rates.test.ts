import { expect, it } from 'vitest';
import { encodeProperties } from '../../../src/message/properties.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { keyOf } from './network.ts';
import { ShellCluster } from './shell-cluster.ts';

const STALL_MS = 400;
/** The maximum time that followers work between two stalls. */
const WORK_MS_MAX = 300;
const RUN_MS = 20_000;
const MESSAGES = 600;
/** The maximum time that messages may be closer than the rate allows. */
const TOLERANCE_MS = 20;

/** A queue whose followers stand still again and again; the times at which a client has got its messages, by key. */
async function arrivals(settings: Record<string, ReturnType<typeof int>>, keys: readonly string[]) {
  const cluster = await ShellCluster.formed({
    change: options => ({ ...options, balanceAfterMs: Number.POSITIVE_INFINITY }),
  });
  const { world, random } = cluster;
  const client = await cluster.client('node-0');
  await client.declare('q', { arguments: table({ ...settings, 'x-group-header': text('key') }) });
  for (let i = 0; i < MESSAGES; i++) {
    const key = keys[i % keys.length]!;
    const headers = table({ key: text(keys.length === 1 ? '' : key) });
    client.publish('q', key, '', { headers: () => headers, properties: encodeProperties({ headers }) });
  }
  await world.until('all are confirmed', () => client.unanswered === 0);
  const leader = cluster.leaderOf(cluster.homeOf('q'))!.name;
  const stall = (): void => {
    const lives = cluster.names.filter(name => name !== leader).map(name => cluster.node(name).life);
    for (const life of lives) world.pause(life);
    world.schedule(STALL_MS, () => {
      for (const life of lives) world.resume(life);
      world.schedule(random.integer(0, WORK_MS_MAX), stall);
    });
  };
  stall();
  const reader = await cluster.client(leader);
  const times = new Map<string, number[]>(keys.map(key => [key, []]));
  reader.onDelivery = received => {
    times.get(received.body)!.push(world.nowMs);
    reader.settle(received);
  };
  await reader.consume('q', 1);
  // Others keep the log busy.
  const others = cluster.names.map(name => `at ${name}`);
  for (const name of others) await client.declare(name);
  for (let ms = 0; ms < RUN_MS; ms += 10) {
    for (const name of others) client.publish(name, 'x');
    await world.run(10);
  }
  expect(cluster.leaderOf(cluster.homeOf('q'))!.name).toBe(leader);
  return times;
}

const distances = (times: readonly number[]): number[] => times.slice(1).map((time, i) => time - times[i]!);

it('keeps the distance between two messages of a group while a majority answers late', async () => {
  const keys = ['a', 'b', 'c'];
  const times = await arrivals({ 'x-group-rate-limit': int(2) }, keys);
  for (const key of keys) {
    expect(Math.min(...distances(times.get(key)!))).toBeGreaterThanOrEqual(500 - TOLERANCE_MS);
    expect(times.get(key)!.length).toBeGreaterThan((RUN_MS / 1_000) * 2 * 0.5);
  }
});

it('hands out no more of a queue than its rate allows while a majority answers late', async () => {
  const times = (await arrivals({ 'x-rate-limit': int(30) }, ['a'])).get('a')!;
  const most = (windowMs: number): number =>
    Math.max(...times.map((first, i) => times.slice(i).filter(time => time < first + windowMs).length));
  expect(most(TOLERANCE_MS)).toBeLessThanOrEqual(2);
  expect(most(1_000)).toBeLessThanOrEqual(32);
  expect(times.length).toBeGreaterThan((RUN_MS / 1_000) * 30 * 0.25);
});

it('continues at its rate after a failover in which the new leader applies entries of the old one', async () => {
  const cluster = await ShellCluster.formed();
  const { world } = cluster;
  const first = await cluster.client('node-0');
  await first.declare('q', { arguments: table({ 'x-rate-limit': int(30) }) });
  const leader = () => cluster.leaderOf(cluster.homeOf('q'));
  const old = leader()!.name;
  const client = await cluster.client(cluster.names.find(name => name !== old)!);
  for (let i = 0; i < MESSAGES; i++) client.publish('q', 'x');
  client.onDelivery = received => client.settle(received);
  await client.consume('q', 1);
  await world.run(1_000);
  const followers = cluster.running().filter(({ name }) => name !== old);
  for (const { name } of followers) cluster.network.slowLinks.set(keyOf(name, old), 30);
  await world.run(500);
  for (const node of followers) {
    const { raft } = node.cluster!.replicas.driver(cluster.homeOf('q')!)!;
    expect(raft.lastId.index).toBeGreaterThan(raft.commit);
  }
  cluster.kill(old);
  await world.until('there is a new leader', () => leader() !== undefined);
  const before = client.received.length;
  await world.run(2_000);
  expect(client.received.length - before).toBeGreaterThan(50);
  expect(client.received.length - before).toBeLessThan(70);
});
