import { readFileSync } from 'node:fs';
import { type ChannelModel, connect } from 'amqplib';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { delay } from '../harness/waiting.ts';

const FILES_MAX = 256;
const CLIENTS = 1_000;
/** Each client comes so often, and stays when it is let in. */
const ATTEMPTS = 3;
const PAUSE_MS = 200;

let cluster: ServerCluster;
let connected: { readonly node: string; readonly connection: ChannelModel }[];

beforeEach(async () => {
  connected = [];
  cluster = await ServerCluster.start({
    wrap: () => ['sh', '-c', `ulimit -n ${FILES_MAX} && exec "$@"`, 'sh'],
  });
});

afterEach(async () => {
  await Promise.all(connected.map(({ connection }) => connection.close().catch(() => {})));
  await cluster.stop();
});

/** Goes from node to node until one lets it in. */
async function come(client: number): Promise<void> {
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const node = cluster.nodes[(client + attempt) % cluster.nodes.length]!.name;
    try {
      const connection = await connect(cluster.url(node), { timeout: 20_000 });
      connection.on('error', () => {});
      connected.push({ node, connection });
      return;
    } catch {
      await delay(PAUSE_MS);
    }
  }
}

it('a cluster with few files outlives clients that come again and again, and serves those that it lets in', async () => {
  const pids = cluster.nodes.map(({ pid }) => pid);
  await Promise.all(Array.from({ length: CLIENTS }, (_, client) => come(client)));
  expect(cluster.nodes.map(({ pid, running }) => ({ pid, running }))).toEqual(
    pids.map(pid => ({ pid, running: true })),
  );
  for (const { name } of cluster.nodes) {
    const mine = connected.filter(({ node }) => node === name);
    expect(mine.length).toBeGreaterThan(10);
    expect(mine.length).toBeLessThan(FILES_MAX);
    const channel = await mine[0]!.connection.createConfirmChannel();
    await channel.assertQueue(name, { durable: true });
    channel.sendToQueue(name, Buffer.from('x'), { persistent: true });
    await channel.waitForConfirms();
    // Operators are let in although AMQP clients have taken every place.
    expect((await cluster.status(name)).nodes.map(({ up }) => up)).toEqual([true, true, true]);
    const log = readFileSync(cluster.logFile(name), 'utf8');
    expect(log).toContain(`this process may have ${FILES_MAX} files and sockets open`);
    expect(log.split('\n').filter(line => line.includes('client connections are refused')).length).toBeLessThan(5);
    expect(log).not.toContain('EMFILE');
  }
});
