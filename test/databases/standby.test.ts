import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type Channel, connect, type Message } from 'amqplib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { listedStandbys } from '../../src/cli/commands/cluster/standby.ts';
import { at } from '../../src/http-api/paths.ts';
import type { Database } from '../../src/services/outbox/database.ts';
import { PUBLISHER_BITS } from '../../src/services/outbox/published-mark.ts';
import { DistantPort } from '../harness/nodes/distant-port.ts';
import { OwnDatabase } from '../harness/nodes/own-database.ts';
import { PROGRAM, ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

/** The last row. The numbers of so many rows belong to several publishers. */
const LAST = 3_000;

/** The lines between the two sites, by the node that they lead to. */
const lines = new Map<string, DistantPort>();
let cluster: ServerCluster;
let database: OwnDatabase;
let shop: Database;

beforeAll(async () => {
  database = await OwnDatabase.start('postgresql');
  shop = await database.createOutbox();
  const peerAddress = (name: string, port: number): string => lines.get(name)?.address ?? `127.0.0.1:${port}`;
  cluster = await ServerCluster.start({ nodes: 1, nodesMax: 2, peerAddress });
  for (const i of [0, 1]) lines.set(`warren-${i}`, await DistantPort.open(25_672 + i + cluster.portOffset, 0));
});

afterAll(async () => {
  await cluster?.stop();
  for (const line of lines.values()) line.close();
  await shop?.close();
  await database?.stop();
});

const insert = (from: number, to: number) =>
  shop.query(
    `INSERT INTO warren_outbox (routing_key, body) SELECT 'jobs', i FROM generate_series(${from}, ${to}) AS i`,
  );
const insertInGroup = (queue: string) =>
  shop.query("INSERT INTO warren_outbox (routing_key, group_id, body) VALUES (?, 'group', '')", [queue]);
const rows = async (where = 'TRUE') =>
  Number((await shop.query(`SELECT COUNT(*) AS count FROM warren_outbox WHERE ${where}`)).rows[0]!.count);

/** Takes and acknowledges the next messages. */
async function take(channel: Channel, count: number): Promise<number[]> {
  const taken: Message[] = [];
  await channel.prefetch(count);
  const { consumerTag } = await channel.consume('jobs', message => message && taken.push(message));
  await eventually('the messages', () => taken.length === count);
  await channel.cancel(consumerTag);
  channel.ack(taken.at(-1)!, true);
  return taken.map(({ content }) => Number(content.toString()));
}

const all = (from: number, to: number) => Array.from({ length: to - from + 1 }, (_, i) => from + i);

it('loses no row that a standby lacks, and publishes none twice', async () => {
  const site = cluster.nodes[0]!.name;
  const standby = cluster.addNode('standby: true');
  const client = await connect(cluster.url(site));
  client.on('error', () => {});
  const channel = await client.createChannel();
  for (const queue of ['jobs', 'deleted', 'recreated', 'later']) await channel.assertQueue(queue);
  const value = { 'src-uri': database.readerUri, 'src-table': 'warren_outbox', 'dest-uri': 'amqp://' };
  await cluster.ask(client => client.api('PUT', 'parameters/shovel/%2F/shop', { value }), site);
  await eventually('the standby to be ready', async () => {
    const [row] = await cluster.ask(listedStandbys, site);
    return row?.state === 'ready';
  });
  await insert(1, 100);
  expect(await take(channel, 50)).toEqual(all(1, 50));
  await eventually('the standby to have the messages', async () => (await rows()) === 0);
  // The line breaks, and the cluster goes on until its site is lost.
  cluster.kill(standby, 'SIGSTOP');
  await insert(101, LAST);
  expect(await take(channel, LAST - 50)).toEqual(all(51, LAST));
  expect(await rows()).toBe(LAST - 100);
  // The next reader of this cluster does not route the kept rows again.
  for (const queue of ['recreated', 'deleted']) await insertInGroup(queue);
  await eventually('the marks', async () => (await rows(`publisher >> ${PUBLISHER_BITS} > 0`)) === LAST - 100 + 2);
  for (const queue of ['recreated', 'deleted']) await channel.deleteQueue(queue);
  await channel.assertQueue('recreated');
  await cluster.stopNode(site);
  await insertInGroup('later');
  cluster.startNode(site);
  await cluster.serving(site);
  const restarted = await (await connect(cluster.url(site))).on('error', () => {}).createChannel();
  await eventually('the next row of the group', async () => (await restarted.checkQueue('later')).messageCount === 1);
  expect((await restarted.checkQueue('recreated')).messageCount).toBe(0);
  expect(await rows()).toBe(LAST - 100 + 3);
  await Promise.all([standby, site].map(name => cluster.stopNode(name)));
  const words = ['cluster', 'take-over', '--config', join(cluster.directory, `${standby}.yaml`), '--accept-loss'];
  // The port of the line still accepts connections, like a load balancer.
  await promisify(execFile)(process.execPath, [PROGRAM, ...words, '--old-site-is-cut-off']);
  cluster.startNode(standby);
  await cluster.serving(standby);
  const next = await (await connect(cluster.url(standby))).createChannel();
  await eventually('an empty table', async () => (await rows()) === 0);
  const { messageCount } = await next.checkQueue('jobs');
  const again = await take(next, messageCount);
  // Acknowledgements of the last moments may be lost with the site.
  expect(again.filter(job => job > 100)).toEqual(all(101, LAST));
  expect(new Set(again).size).toBe(again.length);
  for (const queue of ['recreated', 'deleted', 'later']) expect((await next.checkQueue(queue)).messageCount).toBe(1);
  // The nodes of the former site come back, and reach the database, but not the new cluster.
  for (const line of lines.values()) line.cut();
  cluster.startNode(site);
  await cluster.serving(site);
  await eventually('the former site to leave the table alone', async () => {
    const path = at('shovels/vhost/:vhost/:name', '/', 'shop');
    const { reason } = await cluster.ask(client => client.api('GET', path), site);
    return reason?.includes('is read by shovel shop');
  });
  await insert(LAST + 1, LAST + 100);
  expect(await take(next, 100)).toEqual(all(LAST + 1, LAST + 100));
});
