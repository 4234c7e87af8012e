import { randomInt } from 'node:crypto';
import { createServer } from 'node:http';
import { parseArgs } from 'node:util';
import { type ConfirmChannel, connect } from 'amqplib';
import { SeededRandom } from '../../src/lib/random.ts';
import type { Database } from '../../src/services/outbox/database.ts';
import { below, type Criterion, none, note, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { LoopbackServer } from '../harness/nodes/loopback-server.ts';
import { OwnDatabase } from '../harness/nodes/own-database.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { delay, eventually, nowMs } from '../harness/waiting.ts';

/**
 * An outbox in PostgreSQL and a federation link bring messages into a cluster, and two webhooks deliver them, while one, two or all nodes
 * stall or are killed. After each round of faults, every message must arrive within a minute, and `warren status` must report no standstill.
 *
 *   npm run long -- stalled-services [--faults 100] [--seed N]
 */
const { values } = parseArgs({
  options: {
    faults: { type: 'string', default: '100' },
    seed: { type: 'string', default: String(randomInt(2 ** 31)) },
  },
});
const FAULTS = Number(values.faults);
const FAULTS_PER_ROUND = 10;
const RESUMES_SECONDS = 60;
const PUBLISH_MS = 250;
/** Stalls end before a routing lease does, before a node's lease, or after it. */
const STALLS_MS = [
  [100, 2_000],
  [2_000, 5_000],
  [9_000, 12_000],
] as const;
/** Each is an exchange, the queue that is bound to it, and the webhook of that queue. */
const SOURCES = ['outbox', 'federation'] as const;

const random = new SeededRandom(Number(values.seed));
const pick = <Item>(items: readonly Item[]): Item => items[random.integer(0, items.length - 1)]!;

/** Messages that their sources have stored, and that no webhook has delivered. */
const due = new Set<string>();
const arrived = new Set<string>();
let calls = 0;
let lastNumber = 0;

const put = (cluster: ServerCluster, path: string, body: object): Promise<unknown> =>
  cluster.ask(client => client.api('PUT', path, body));

async function define(
  cluster: ServerCluster,
  uris: Record<'receiver' | 'database' | 'upstream', string>,
): Promise<void> {
  const client = await connect(cluster.url('warren-0'));
  const channel = await client.createChannel();
  for (const name of SOURCES) {
    await channel.assertExchange(name, 'fanout');
    await channel.assertQueue(name);
    await channel.bindQueue(name, name, '');
    const value = { 'src-uri': 'amqp://', 'src-queue': name, 'dest-uri': uris.receiver };
    await put(cluster, `parameters/shovel/%2F/${name}-webhook`, { value });
  }
  await client.close();
  const outbox = { 'src-uri': uris.database, 'src-table': 'warren_outbox', 'dest-uri': 'amqp://' };
  await put(cluster, 'parameters/shovel/%2F/outbox', { value: outbox });
  await put(cluster, 'parameters/federation-upstream/%2F/upstream', { value: { uri: uris.upstream } });
  const definition = { 'federation-upstream-set': 'all' };
  await put(cluster, 'policies/%2F/federation', { pattern: '^federation$', 'apply-to': 'exchanges', definition });
  await eventually('the link to run', async () => {
    const links = await cluster.ask(one => one.api('GET', 'federation-links'));
    return links[0]?.status === 'running';
  });
}

/** Stores one message in each source. */
async function publish(table: Database, upstream: ConfirmChannel): Promise<void> {
  const number = ++lastNumber;
  const [row, event] = [`outbox ${number}`, `federation ${number}`];
  upstream.publish('federation', '', Buffer.from(event), { persistent: true });
  const insert = "INSERT INTO warren_outbox (exchange, routing_key, body) VALUES ('outbox', '', ?)";
  await Promise.all([table.query(insert, [row]), upstream.waitForConfirms()]);
  for (const body of [row, event]) if (!arrived.has(body)) due.add(body);
}

/** Returns what it has done. The next fault often begins while the nodes return. */
async function fault(cluster: ServerCluster): Promise<string> {
  await delay(random.integer(0, pick([500, 4_000])));
  const all = cluster.nodes.map(({ name }) => name);
  const one = pick(all);
  const names = pick([[one], all.filter(name => name !== one), all]);
  if (random.next() < 0.3) {
    await Promise.all(names.map(name => cluster.stopNode(name)));
    for (const name of names) cluster.startNode(name);
    return `kill of ${names}`;
  }
  const [leastMs, mostMs] = pick(STALLS_MS);
  const stallMs = random.integer(leastMs, mostMs);
  for (const name of names) cluster.kill(name, 'SIGSTOP');
  await delay(stallMs);
  for (const name of names) cluster.kill(name, 'SIGCONT');
  return `stall of ${names} for ${stallMs} ms`;
}

/** The work that `warren status` reports as standing still. */
async function standstills(cluster: ServerCluster): Promise<string[]> {
  await cluster.allServing();
  const problems = await cluster.ask(client => client.api('GET', 'warren/attention'));
  return problems.filter(({ kind }) => kind === 'stalled').map(({ text }) => text);
}

async function run(cluster: ServerCluster, publishOne: () => Promise<void>): Promise<Criterion[]> {
  let slowestSeconds = 0;
  const reported: string[] = [];
  for (let faults = 0; faults < FAULTS;) {
    let isFaulty = true;
    const publishing = (async () => {
      for (; isFaulty; await delay(PUBLISH_MS)) await publishOne();
    })();
    do progress(`${++faults}: ${await fault(cluster)}`);
    while (faults % FAULTS_PER_ROUND > 0 && faults < FAULTS);
    const endedMs = nowMs();
    isFaulty = false;
    await publishing;
    await publishOne();
    await eventually('all messages', () => due.size === 0).catch(() => {
      throw new Error(`${due.size} messages have not arrived, among them ${[...due].slice(0, 4)}`);
    });
    const seconds = (nowMs() - endedMs) / 1_000;
    slowestSeconds = Math.max(slowestSeconds, seconds);
    reported.push(...(await standstills(cluster)));
    progress(`all have arrived after ${seconds.toFixed(1)} s; standstills so far: ${reported.join('; ') || 'none'}`);
  }
  return [
    note('stalls and kills', FAULTS),
    note('messages', arrived.size),
    note('repeated calls', calls - arrived.size),
    below('from the end of a round until all messages have arrived', slowestSeconds, RESUMES_SECONDS, ' s'),
    none('standstills that warren status reports after that', reported.length),
  ];
}

await runAcceptance(`services while nodes stall and are killed (seed ${values.seed})`, async () => {
  progress(`seed ${values.seed}`);
  const receiver = new LoopbackServer(
    createServer((request, response) => {
      const received = (parts: Buffer[]): void => {
        const body = Buffer.concat(parts).toString();
        calls++;
        arrived.add(body);
        due.delete(body);
        response.writeHead(204).end();
      };
      // A node that is killed during a call makes it again.
      request.toArray().then(received, () => {});
    }),
  );
  await receiver.open();
  const database = await OwnDatabase.start('postgresql');
  const upstream = await ServerCluster.start({ nodes: 1 });
  const cluster = await ServerCluster.start({ configuration: 'push: { hosts: [127.0.0.1] }' });
  try {
    const table = await database.createOutbox();
    const client = await connect(upstream.url('warren-0'));
    client.on('error', () => {});
    const channel = await client.createConfirmChannel();
    await channel.assertExchange('federation', 'fanout');
    await define(cluster, {
      receiver: `http://${receiver.authority}/`,
      database: database.uri(),
      upstream: upstream.url('warren-0'),
    });
    const criteria = await run(cluster, () => publish(table, channel));
    await table.close();
    return criteria;
  } catch (error) {
    progress(`the logs are in ${cluster.keepDirectory()}`);
    throw error;
  } finally {
    await Promise.all([cluster.stop(), upstream.stop(), database.stop(), receiver.close()]);
  }
});
