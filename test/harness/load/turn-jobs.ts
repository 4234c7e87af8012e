import { connect as connectAmqp } from 'amqplib';
import { connect } from '../../../src/client/client.ts';
import type { DevCluster } from '../nodes/warren-cluster.ts';
import { eventually } from '../waiting.ts';

const WORKERS = 4;
const TIMEOUT_MS = 600_000;

interface TurnOptions {
  /** Jobs of one group, which come first. */
  readonly backlog: number;
  readonly groups: number;
  /** The number of jobs of each other group. */
  readonly jobs: number;
  readonly turns: 'fair' | 'oldest';
}

/** How many jobs of the large group are done before the last one of the small groups is. Workers take one job at a time. */
export async function runTurns(cluster: DevCluster, { backlog, groups, jobs, turns }: TurnOptions): Promise<number> {
  const name = `turns ${turns}`;
  const urls = cluster.nodes.map(node => cluster.url(node.name));
  const clients = await Promise.all(
    Array.from({ length: WORKERS }, (_, i) => connectAmqp(urls[i % urls.length]!, { noDelay: true })),
  );
  const arguments_ = { 'x-group-header': 'x-group', 'x-group-turns': turns, 'x-group-concurrency': 2 };
  await (await clients[0]!.createChannel()).assertQueue(name, { arguments: arguments_ });
  const warren = await connect(cluster.nodes.map(({ grpc }) => `127.0.0.1:${grpc}`));
  const queue = await warren.existingQueue(name);
  const publish = (count: number, groupOf: (i: number) => string) =>
    Promise.all(Array.from({ length: count }, (_, i) => queue.publish('job', { group: groupOf(i) })));
  await publish(backlog, () => 'large');
  await publish(groups * jobs, i => `small ${i % groups}`);
  let [large, small] = [0, 0];
  for (const client of clients) {
    const channel = await client.createChannel();
    await channel.prefetch(1);
    await channel.consume(name, message => {
      if (message === null || small === groups * jobs) return;
      if (message.properties.headers!['x-group'] === 'large') large++;
      else small++;
      channel.ack(message);
    });
  }
  await eventually('the small groups', () => small === groups * jobs, { timeoutMs: TIMEOUT_MS });
  await queue.delete();
  await warren.close();
  await Promise.all(clients.map(client => client.close()));
  return large;
}
