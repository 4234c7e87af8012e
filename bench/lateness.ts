import { parseArgs } from 'node:util';
import { connect } from 'amqplib';
import { ServerCluster } from '../test/harness/nodes/warren-cluster.ts';

/**
 * Measures how late messages with a delivery time arrive on three quiet nodes: at first, after a kill, and after a rolling restart.
 * Further messages wait through both. Fails if a message is early, or if a median exceeds 20 ms.
 *
 *   npm run bench -- lateness [--messages 90]
 */
const { values } = parseArgs({ options: { messages: { type: 'string', default: '90' } } });
const MEDIAN_MAX_MS = 20;
const FIRST_MS = 3_000;
const APART_MS = 47;
const HOUR_MS = 3_600_000;
const WAITING_MS = 60_000;
const READY_MS = 60_000;

/** Publishes timed messages into a queue that is declared through this node. */
async function publish(url: string, queue: string, dueMs: readonly number[]): Promise<void> {
  const connection = await connect(url);
  const channel = await connection.createConfirmChannel();
  await channel.assertQueue(queue);
  // The last message keeps waiting, because a shard without deadlines simply sets its time.
  for (const timeMs of [...dueMs, Date.now() + HOUR_MS])
    channel.sendToQueue(queue, Buffer.from(`${timeMs}`), { headers: { 'x-opt-delivery-time': timeMs } });
  await channel.waitForConfirms();
  await connection.close();
}

async function latenessIn(url: string, queue: string, count: number): Promise<number[]> {
  const connection = await connect(url, { noDelay: true });
  const channel = await connection.createChannel();
  const lateMs: number[] = [];
  await new Promise<void>((resolve, reject) => {
    channel
      .consume(queue, message => {
        lateMs.push(Date.now() - Number(message!.content.toString()));
        channel.ack(message!);
        if (lateMs.length === count) resolve();
      })
      .catch(reject);
  });
  await channel.close();
  await connection.close();
  return lateMs;
}

/** `meanwhile` runs while the messages wait. */
async function measure(cluster: ServerCluster, when: string, meanwhile?: () => Promise<void>): Promise<void> {
  const { nodes } = cluster;
  const firstMs = Date.now() + (meanwhile ? WAITING_MS : FIRST_MS);
  const length = Math.ceil(Number(values.messages) / nodes.length);
  const timesOf = (node: number) => Array.from({ length }, (_, i) => firstMs + (i * nodes.length + node) * APART_MS);
  await Promise.all(nodes.map(({ name }, node) => publish(cluster.url(name), `${when} ${name}`, timesOf(node))));
  await meanwhile?.();
  if (Date.now() > firstMs) throw new Error(`${when}: the messages were due before their consumers started`);
  const all = await Promise.all(nodes.map(({ name }) => latenessIn(cluster.url(name), `${when} ${name}`, length)));
  const lateMs = all.flat().sort((a, b) => a - b);
  const medianMs = lateMs[lateMs.length >> 1]!;
  console.log(
    `${when}: ${lateMs.length} messages are ${lateMs[0]} to ${lateMs.at(-1)} ms late, ${medianMs} ms in the median`,
  );
  if (lateMs[0]! < 0 || medianMs > MEDIAN_MAX_MS) process.exitCode = 1;
}

async function restart(cluster: ServerCluster, name: string, how: NodeJS.Signals): Promise<void> {
  await cluster.stopNode(name, how);
  cluster.startNode(name);
  await cluster.serving(name, READY_MS);
}

const cluster = await ServerCluster.start({ readyTimeoutMs: READY_MS });
try {
  await measure(cluster, 'at first');
  await measure(cluster, 'through both', async () => {
    await restart(cluster, cluster.nodes[0]!.name, 'SIGKILL');
    await measure(cluster, 'after a kill');
    for (const { name } of cluster.nodes) await restart(cluster, name, 'SIGTERM');
    await measure(cluster, 'after a rolling restart');
  });
} finally {
  await cluster.stop();
}
