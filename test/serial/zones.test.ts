import { connect } from 'amqplib';
import { afterEach, expect, it } from 'vitest';
import { checkHistory } from '../harness/load/history-checker.ts';
import { LoadedQueue } from '../harness/load/loaded-queue.ts';
import { clusterCommand, wholeCluster } from '../harness/nodes/cluster-members.ts';
import { PROGRAM, ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const QUEUES = Array.from({ length: 24 }, (_, i) => `queue-${i}`);
const LOAD = { queue: 'loaded', perSecond: 200, bodyBytes: 500, prefetch: 100 };

let cluster: ServerCluster | undefined;
afterEach(async () => {
  await cluster?.stop();
  cluster = undefined;
});

async function start(zones: Map<string, string>, program = (_name: string): string => PROGRAM): Promise<ServerCluster> {
  const zone = (name: string): string => zones.get(name) ?? '';
  cluster = await ServerCluster.start({ nodes: zones.size, zone, program });
  return cluster;
}

const inEveryZone = (of: ServerCluster): Promise<true> =>
  eventually('no shard to depend on one zone', async () => {
    await wholeCluster(of);
    const { zoneLosses } = await of.ask(client => client.call('listMembers', {}));
    if (zoneLosses.length === 0) return true;
    throw new Error(await clusterCommand(of, 'members'));
  });

/** One message more in each queue. New queues are spread over the nodes, and with them over the shards. */
async function publish(of: ServerCluster, nodes: readonly string[], body: string): Promise<void> {
  for (const [at, node] of nodes.entries()) {
    const client = await connect(of.url(node));
    const channel = await client.createConfirmChannel();
    for (const queue of QUEUES.filter((_, i) => i % nodes.length === at)) {
      await channel.assertQueue(queue, { durable: true });
      channel.sendToQueue(queue, Buffer.from(body), { persistent: true });
    }
    await channel.waitForConfirms();
    await client.close();
  }
}

async function receive(of: ServerCluster, node: string): Promise<string[][]> {
  const client = await connect(of.url(node));
  const channel = await client.createChannel();
  const bodies: string[][] = [];
  for (const queue of QUEUES) {
    const found: string[] = [];
    for (let next = await channel.get(queue); next !== false; next = await channel.get(queue)) {
      found.push(next.content.toString());
      channel.ack(next);
    }
    bodies.push(found);
  }
  await client.close();
  return bodies;
}

const namesIn = (zones: ReadonlyMap<string, string>, wanted: string): string[] =>
  [...zones].flatMap(([name, zone]) => (zone === wanted ? [name] : []));

it('six nodes in three zones serve every queue when all of one zone are killed at once, and lose nothing', async () => {
  const zones = new Map(['a', 'a', 'b', 'b', 'c', 'c'].map((zone, i) => [`warren-${i}`, zone]));
  const six = await start(zones);
  await inEveryZone(six);
  const load = await LoadedQueue.start(six, LOAD);
  await publish(six, [...zones.keys()], 'before');
  await eventually('messages to flow', () => load.history.length > 1_000);

  const lost = zones.get(await six.leaderOf(LOAD.queue))!;
  const dead = namesIn(zones, lost);
  const alive = [...zones.keys()].filter(name => !dead.includes(name));
  const killed = load.history.length;
  for (const name of dead) six.kill(name);
  await eventually('messages to flow again', () => load.history.length > killed + 1_000);
  await eventually('every queue to take messages', () => publish(six, alive, 'after').then(() => true));
  for (const bodies of await receive(six, alive[0]!)) {
    expect(bodies[0]).toBe('before');
    // A publish that was cut off may have been repeated.
    expect(new Set(bodies)).toEqual(new Set(['before', 'after']));
  }

  // One of them comes back in another zone: the other one is alone in its own.
  zones.set(dead[0]!, zones.get(alive[0]!)!);
  for (const name of dead) six.startNode(name);
  await inEveryZone(six);
  await load.drain(60_000);
  const { counts, examples } = checkHistory(load.history);
  expect(examples).toEqual([]);
  expect(Object.values(counts).every(count => count === 0)).toBe(true);
});

it('four nodes in two zones name the shards that would stop, and lose nothing while one zone is away', async () => {
  const zones = new Map(['east', 'east', 'west', 'west'].map((zone, i) => [`warren-${i}`, zone]));
  const four = await start(zones);
  await wholeCluster(four);
  await publish(four, [...zones.keys()], 'before');
  const told = await clusterCommand(four, 'members');
  const [, zone] = /The loss of zone (east|west) would stop shards? \d/.exec(told) ?? [];
  expect(zone, told).toBeDefined();
  const { concerns } = (await four.status()) as unknown as { concerns: readonly { text: string }[] };
  expect(concerns.map(({ text }) => text)).toContainEqual(expect.stringMatching(/^the loss of zone .* would stop/));

  const dead = namesIn(zones, zone!);
  for (const name of dead) four.kill(name);
  for (const name of dead) await four.revive(name);
  await four.allServing();
  await wholeCluster(four);
  expect(await receive(four, dead[0]!)).toEqual(QUEUES.map(() => ['before']));
});
