import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type IncomingMessage, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { type ConfirmChannel, connect, type Options } from 'amqplib';
import { at } from '../../src/http-api/paths.ts';
import { SeededRandom } from '../../src/lib/random.ts';
import { newSecret } from '../../src/service-definitions/shovel/webhook-signature.ts';
import { npm } from '../clients/programs.ts';
import {
  atLeast,
  below,
  type Criterion,
  fact,
  none,
  note,
  progress,
  runAcceptance,
} from '../harness/load/acceptance.ts';
import { freePort } from '../harness/nodes/free-port.ts';
import { disown, own } from '../harness/nodes/owned-processes.ts';
import { DevCluster, ServerCluster, type WarrenCluster } from '../harness/nodes/warren-cluster.ts';
import { delay, eventually, nowMs } from '../harness/waiting.ts';

/**
 * Messages become HTTP calls: the rate of one node, the effect of a dead endpoint on 99 others, nodes that die at random, and the receivers
 * of `examples/webhooks`, of which a missing language is a failure.
 *
 *   npm run long -- push [--part rate|dead|kills|receivers] [--messages 20000] [--seed 1]
 */
const { values } = parseArgs({
  options: {
    part: { type: 'string' },
    messages: { type: 'string', default: '20000' },
    seed: { type: 'string', default: String(Math.floor(Math.random() * 2 ** 31)) },
  },
});
const MESSAGES = Number(values.messages);
const WAIT_MS = 300_000;
const KILLS = 8;
const AWAY_MS = 1_000;
const OPTIONS = { environment: { WARREN_PUSH_HOSTS: '127.0.0.1' } };

type Called = (request: IncomingMessage, body: string) => void;

/** An endpoint that accepts everything. */
async function endpoint(called: Called): Promise<Server> {
  const server = createServer(async (request, response) => {
    called(request, Buffer.concat(await request.toArray()).toString());
    response.writeHead(204).end();
  });
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve));
  return server;
}

const urlOf = (server: Server): string => `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;

async function channelTo(cluster: WarrenCluster, node: string): Promise<ConfirmChannel> {
  const client = await connect(cluster.url(node), { noDelay: true });
  client.on('error', () => {});
  const channel = await client.createConfirmChannel();
  channel.on('error', () => {});
  return channel;
}

async function addWebhook(cluster: WarrenCluster, name: string, value: object): Promise<void> {
  const definition = { 'src-uri': 'amqp://', 'src-queue': name, ...value };
  await cluster.ask(admin => admin.api('PUT', `parameters/shovel/%2F/${name}`, { value: definition }));
}

async function send(channel: ConfirmChannel, queue: string, count: number, options: Options.Publish = {}) {
  for (let i = 0; i < count; i++) {
    channel.sendToQueue(queue, Buffer.from(`message ${i}`), { persistent: true, messageId: String(i), ...options });
    if (i % 1_000 === 999) await channel.waitForConfirms();
  }
  await channel.waitForConfirms();
}

async function rate(cluster: WarrenCluster): Promise<Criterion[]> {
  let [calls, firstMs, lastMs] = [0, 0, 0];
  const server = await endpoint(() => {
    lastMs = nowMs();
    if (calls++ === 0) firstMs = lastMs;
  });
  const channel = await channelTo(cluster, 'warren-0');
  await channel.assertQueue('rate');
  await send(channel, 'rate', MESSAGES);
  await addWebhook(cluster, 'rate', { 'dest-uri': urlOf(server), 'src-prefetch-count': 50 });
  await eventually('all calls', () => calls >= MESSAGES, { timeoutMs: WAIT_MS });
  server.close();
  return [atLeast('calls per second', (MESSAGES * 1_000) / (lastMs - firstMs), 2_000)];
}

const ENDPOINTS = 100;
const PACE_MS = 5;

/** The median time from a publish to its call, with one message every `PACE_MS` and endpoints in turn. */
async function medianMs(channel: ConfirmChannel, urls: readonly string[], delaysMs: number[], count: number) {
  delaysMs.length = 0;
  for (let i = 0; i < count; i++) {
    const headers = { callback: urls[i % urls.length], sent: String(nowMs()) };
    channel.sendToQueue('dead', Buffer.from('x'), { persistent: true, messageId: String(i), headers });
    await delay(PACE_MS);
  }
  const wanted = count - Math.ceil(count / urls.length);
  await eventually('the calls of the others', () => delaysMs.length >= wanted, { timeoutMs: WAIT_MS });
  return delaysMs.sort((a, b) => a - b)[Math.floor(delaysMs.length / 2)]!;
}

async function dead(cluster: WarrenCluster): Promise<Criterion[]> {
  const delaysMs: number[] = [];
  const called: Called = request => void delaysMs.push(nowMs() - Number(request.headers['x-sent']));
  const servers = await Promise.all(Array.from({ length: ENDPOINTS }, () => endpoint(called)));
  const channel = await channelTo(cluster, 'warren-0');
  await channel.assertQueue('dead');
  await addWebhook(cluster, 'dead', { 'dest-uri-header': 'callback', 'dest-key-header': 'customer' });
  const urls = servers.map(urlOf);
  const count = 4_000;
  await medianMs(channel, urls, delaysMs, 1_000);
  const withAll = await medianMs(channel, urls, delaysMs, count);
  // It takes connections and answers nothing.
  const silent = servers[0]!;
  silent.removeAllListeners('request');
  silent.on('request', () => {});
  const withOneDead = await medianMs(channel, urls, delaysMs, count);
  for (const server of servers) {
    server.closeAllConnections();
    server.close();
  }
  return [
    note('median delay with 100 endpoints (ms)', withAll),
    below('more if one of them is dead (ms)', withOneDead - withAll, 50),
  ];
}

async function kills(): Promise<Criterion[]> {
  const random = new SeededRandom(Number(values.seed));
  const cluster = await DevCluster.start({ ...OPTIONS, restartAfterMs: AWAY_MS });
  const seen = new Map<string, Set<string>>();
  let calls = 0;
  const server = await endpoint((request, body) => {
    calls++;
    seen.set(body, (seen.get(body) ?? new Set()).add(String(request.headers['webhook-id'])));
  });
  try {
    const channel = await channelTo(cluster, 'warren-0');
    await channel.assertQueue('kills', { arguments: { 'x-queue-type': 'quorum' } });
    await send(channel, 'kills', MESSAGES);
    // The rate leaves work for all kills.
    const perSecond = Math.ceil(MESSAGES / (KILLS * 5));
    const policy = { pattern: '^kills$', 'apply-to': 'queues', definition: { 'rate-limit': perSecond } };
    await cluster.ask(admin => admin.api('PUT', 'policies/%2F/rate', policy));
    await addWebhook(cluster, 'kills', { 'dest-uri': urlOf(server) });
    await eventually('the first calls', () => calls > 0, { timeoutMs: WAIT_MS });
    for (let i = 0; i < KILLS; i++) {
      await delay(random.integer(1_000, 4_000));
      const { name } = cluster.nodes[random.integer(0, 2)]!;
      progress(`kills ${name} after ${calls} calls`);
      cluster.kill(name);
      await cluster.allServing();
    }
    await eventually('all messages', () => seen.size >= MESSAGES, { timeoutMs: WAIT_MS });
    await eventually(
      'an empty queue',
      async () => {
        const left = await (await channelTo(cluster, 'warren-1')).checkQueue('kills');
        return left.messageCount === 0;
      },
      { timeoutMs: WAIT_MS },
    );
  } finally {
    await cluster.stop();
    server.closeAllConnections();
    server.close();
  }
  return [
    none(`messages without an answer of 2xx, after ${KILLS} kills`, MESSAGES - seen.size),
    none('messages whose calls had several ids', [...seen.values()].filter(({ size }) => size > 1).length),
    note('repeated calls', calls - seen.size),
  ];
}

const EXAMPLES = join(import.meta.dirname, '../../examples/webhooks');
const RECEIVERS: Readonly<Record<string, (port: string) => readonly string[]>> = {
  'receiver.mjs': () => [process.execPath],
  'receiver.py': () => ['python3'],
  'receiver.php': port => ['php', '-S', `127.0.0.1:${port}`],
  'receiver.rb': () => ['ruby'],
  'receiver.go': () => ['go', 'run'],
};

async function receivers(cluster: WarrenCluster): Promise<Criterion[]> {
  const channel = await channelTo(cluster, 'warren-0');
  const folder = mkdtempSync(join(tmpdir(), 'warren-go-'));
  const criteria: Criterion[] = [];
  criteria.push(await isAccepted(cluster, channel, folder));
  for (const [file, command] of Object.entries(RECEIVERS)) {
    const port = String(await freePort());
    const uri = `http://127.0.0.1:${port}/`;
    await channel.assertQueue(file);
    await addWebhook(cluster, file, { 'dest-uri': uri, 'dest-timeout': 5 });
    const secret = await secretOf(cluster, file);
    const env = { ...process.env, SECRET: `${newSecret()} ${secret}`, PORT: port };
    const [program = '', ...words] = [...command(port), join(EXAMPLES, file)];
    // `go run` starts another process, which ends with the group.
    const receiver = spawn(program, words, { env, detached: true, stdio: ['ignore', 'pipe', 'inherit'] });
    criteria.push(await checks(receiver, file, uri, channel));
  }
  rmSync(folder, { recursive: true, force: true });
  return criteria;
}

/** Whether the makers' own library accepts a call. It is fetched from npm. */
async function isAccepted(cluster: WarrenCluster, channel: ConfirmChannel, folder: string): Promise<Criterion> {
  const calls: (readonly [headers: string, body: string])[] = [];
  const server = await endpoint((request, body) => void calls.push([JSON.stringify(request.headers), body]));
  await channel.assertQueue('library');
  await addWebhook(cluster, 'library', { 'dest-uri': urlOf(server) });
  const secret = await secretOf(cluster, 'library');
  await eventually(
    'a signed call',
    async () => {
      channel.sendToQueue('library', Buffer.from('{"total": "99 €"}'), { messageId: 'invoice.17' });
      await delay(500);
      return calls.at(-1)?.[0].includes('webhook-signature');
    },
    { timeoutMs: WAIT_MS },
  );
  server.close();
  const [program = '', ...words] = npm('standard-webhooks.mjs', 'standardwebhooks@1.4.2')(folder);
  execFileSync(program, [...words, secret, ...calls.at(-1)!], { stdio: 'inherit' });
  return fact('the library standardwebhooks accepts a call', true);
}

async function secretOf(cluster: WarrenCluster, shovel: string): Promise<string> {
  const path = at('warren/shovels/:vhost/:name/secret', '/', shovel);
  return (await cluster.ask(admin => admin.api('POST', path, {}))).secret!;
}

async function checks(receiver: ChildProcess, file: string, uri: string, channel: ConfirmChannel): Promise<Criterion> {
  const { pid } = receiver;
  if (pid === undefined) return fact(`${file} runs`, false);
  own(pid);
  let printed = '';
  receiver.stdout!.on('data', chunk => {
    printed += chunk;
  });
  const unsigned = async () => (await fetch(uri, { method: 'POST', body: 'forged' })).status;
  const refused = await eventually(`${file} to answer`, unsigned, { timeoutMs: WAIT_MS, pauseMs: 200 });
  const body = '{"total": "99 €"}';
  channel.sendToQueue(file, Buffer.from(body), { messageId: 'invoice-17' });
  await eventually(`${file} to print the message`, () => printed.includes(`invoice-17: ${body}`), {
    timeoutMs: WAIT_MS,
  });
  process.kill(-pid, 'SIGKILL');
  disown(pid);
  return fact(`${file} takes a message, and no forged one`, refused === 401 && !printed.includes('forged'));
}

await runAcceptance(`messages to HTTP endpoints, seed ${values.seed}`, async () => {
  const isWanted = (part: string): boolean => (values.part ?? part) === part;
  const criteria: Criterion[] = [];
  const parts = Object.entries({ rate, dead, receivers }).filter(([part]) => isWanted(part));
  if (parts.length > 0) {
    const cluster = await ServerCluster.start({ ...OPTIONS, nodes: 1 });
    try {
      for (const [name, part] of parts) {
        progress(name);
        criteria.push(...(await part(cluster)));
      }
    } finally {
      await cluster.stop();
    }
  }
  if (isWanted('kills')) criteria.push(...(await kills()));
  return criteria;
});
