import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { type ConfirmChannel, connect } from 'amqplib';
import { SeededRandom } from '../../src/lib/random.ts';
import { below, type Criterion, none, note, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';
import { nameServer } from '../harness/shovels/name-server.ts';
import { delay, eventually, nowMs } from '../harness/waiting.ts';

/**
 * A queue without arguments serves 1,000 endpoints on 100 hosts with 200 messages a second. Of the endpoints, 20 each hang, are dead, answer
 * 429, answer 500, or have names that take 4 s. The first part measures the delays of the others. In the second part nodes die, and all
 * confirmed messages must arrive once the endpoints work. The run has its own network and name server, for which it needs `unshare`.
 *
 *   npm run long -- push-customers [--part delays|kills] [--seconds 60] [--seed 1]
 */
const { values } = parseArgs({
  options: {
    part: { type: 'string' },
    seconds: { type: 'string', default: '60' },
    seed: { type: 'string', default: String(Math.floor(Math.random() * 2 ** 31)) },
    isolated: { type: 'boolean' },
  },
});
const [HOSTS, ENDPOINTS, OF_EACH_FAULT, PER_SECOND] = [100, 1_000, 20, 200];
const FAULTS = ['hangs', 'dead', '429', '500', 'slow'] as const;
const SLOW_NAME_MS = 4_000;
const WAIT_MS = 420_000;
const QUEUE = 'hooks';
const random = new SeededRandom(Number(values.seed));

/** Runs this program again in a network with only loopback, where the name server is its own. */
function isolate(): never {
  const folder = mkdtempSync(join(tmpdir(), 'warren-customers-'));
  const file = join(folder, 'resolv.conf');
  writeFileSync(file, 'nameserver 127.0.0.1\n');
  const script = 'ip link set lo up && mount --bind "$0" /etc/resolv.conf && exec "$@"';
  const given = ['--seed', values.seed, '--seconds', values.seconds, ...(values.part ? ['--part', values.part] : [])];
  const again = ['npm', 'run', '--silent', 'long', '--', 'push-customers', '--isolated', ...given];
  const namespaces = [...(process.getuid?.() === 0 ? [] : ['--map-root-user']), '--mount', '--net'];
  const { status } = spawnSync('unshare', [...namespaces, 'sh', '-c', script, file, ...again], { stdio: 'inherit' });
  rmSync(folder, { recursive: true });
  process.exit(status ?? 1);
}

/** All endpoints. The body of a message is its number and the time of its publish. */
class Customers {
  readonly urls: string[] = [];
  readonly accepted = new Set<number>();
  /** The times from publish to call, at the endpoints without a fault. */
  readonly delaysMs: number[] = [];
  calls = 0;
  #areHealed = false;
  readonly #servers: Server[] = [];
  readonly #deadPorts: number[] = [];

  async start(): Promise<void> {
    const ports = await Promise.all(Array.from({ length: HOSTS }, () => this.#listen(0)));
    for (let i = 0; i < ENDPOINTS; i++) {
      const fault = FAULTS[Math.floor(i / OF_EACH_FAULT)] ?? 'good';
      const name = fault === 'slow' ? `slow-${i}` : `host-${i % HOSTS}`;
      const port = fault === 'dead' ? await this.#listen(0) : ports[i % HOSTS]!;
      if (fault === 'dead') this.#deadPorts.push(port);
      this.urls.push(`http://${name}.customer.test:${port}/${fault}/${i}`);
    }
    await Promise.all(this.#servers.splice(HOSTS).map(server => once(server.close(), 'close')));
  }

  async heal(): Promise<void> {
    this.#areHealed = true;
    await Promise.all(this.#deadPorts.map(port => this.#listen(port)));
  }

  close(): void {
    for (const server of this.#servers) server.close().closeAllConnections();
  }

  async #listen(port: number): Promise<number> {
    const server = createServer(async (request, response) => {
      const pieces = await request.toArray().catch(() => undefined);
      if (pieces === undefined) return;
      const [number = 0, sentMs = 0] = Buffer.concat(pieces).toString().split(' ').map(Number);
      const fault = request.url!.split('/')[1];
      this.calls++;
      if (fault === 'hangs' && !this.#areHealed) return;
      if ((fault === '429' || fault === '500') && !this.#areHealed) return void response.writeHead(Number(fault)).end();
      if (fault === 'good' && !this.accepted.has(number)) this.delaysMs.push(nowMs() - sentMs);
      this.accepted.add(number);
      // Each call to a slow name needs a look-up.
      response.writeHead(204, fault === 'slow' ? { connection: 'close' } : {}).end();
    });
    this.#servers.push(server);
    await once(server.listen(port, '127.0.0.1'), 'listening');
    return (server.address() as AddressInfo).port;
  }
}

async function channelTo(cluster: DevCluster): Promise<ConfirmChannel> {
  return eventually(
    'a node',
    async () => {
      const client = await connect(cluster.url(cluster.nodes[random.integer(0, 2)]!.name), { noDelay: true });
      client.on('error', () => {});
      return (await client.createConfirmChannel()).on('error', () => {});
    },
    { timeoutMs: WAIT_MS },
  );
}

/** Publishes to random endpoints at the rate. Returns the confirmed messages with their addresses. */
async function publish(cluster: DevCluster, { urls }: Customers): Promise<Map<number, string>> {
  const confirmed = new Map<number, string>();
  let channel = await channelTo(cluster);
  const startMs = nowMs();
  for (let i = 0; i < Number(values.seconds) * PER_SECOND; i++) {
    const earlyMs = startMs + (i * 1_000) / PER_SECOND - nowMs();
    if (earlyMs > 0) await delay(earlyMs);
    const callback = urls[random.integer(0, ENDPOINTS - 1)]!;
    try {
      channel.sendToQueue(QUEUE, Buffer.from(`${i} ${nowMs()}`), { persistent: true, headers: { callback } }, error => {
        if (!error) confirmed.set(i, callback);
      });
    } catch {
      channel = await channelTo(cluster);
    }
  }
  await channel.waitForConfirms().catch(() => progress('the last messages were not confirmed'));
  return confirmed;
}

async function delays(cluster: DevCluster, customers: Customers): Promise<Criterion[]> {
  const good = [...(await publish(cluster, customers)).values()].filter(url => url.includes('/good/')).length;
  await eventually('the calls of the others', () => customers.delaysMs.length >= good, { timeoutMs: WAIT_MS });
  const sorted = customers.delaysMs.sort((a, b) => a - b);
  const at = (part: number): number => sorted[Math.floor((sorted.length - 1) * part)]!;
  return [
    note('messages for endpoints without a fault', good),
    below('their median delay (ms)', at(0.5), 100),
    below('their delay at 99 % (ms)', at(0.99), 1_000),
    note('their longest delay (ms)', at(1)),
  ];
}

async function kills(cluster: DevCluster, customers: Customers): Promise<Criterion[]> {
  let isPublishing = true;
  const publishing = publish(cluster, customers).finally(() => {
    isPublishing = false;
  });
  let killed = 0;
  while (isPublishing) {
    await delay(random.integer(3_000, 6_000));
    // Every second victim runs the shovel.
    const [row] = await cluster.ask(admin => admin.api('GET', 'shovels'));
    const runner = killed % 2 === 0 ? cluster.nodes.find(({ name }) => row!.node.endsWith(name)) : undefined;
    const { name } = runner ?? cluster.nodes[random.integer(0, 2)]!;
    progress(`kills ${name} after ${customers.calls} calls`);
    cluster.kill(name);
    killed++;
    await cluster.allServing();
  }
  const confirmed = [...(await publishing).keys()];
  await customers.heal();
  const missing = (): number => confirmed.filter(number => !customers.accepted.has(number)).length;
  const endMs = nowMs() + WAIT_MS;
  while (missing() > 0 && nowMs() < endMs) await delay(1_000);
  return [
    note('confirmed messages', confirmed.length),
    none(`confirmed messages without an answer of 2xx, after ${killed} kills`, missing()),
  ];
}

if (!values.isolated) isolate();

await runAcceptance(`1,000 HTTP endpoints behind one queue, seed ${values.seed}`, async () => {
  const names = await nameServer(async name => {
    if (name.startsWith('slow-')) await delay(SLOW_NAME_MS);
    return name.endsWith('.customer.test') ? '127.0.0.1' : undefined;
  }, 53);
  const criteria: Criterion[] = [];
  for (const [name, part] of Object.entries({ delays, kills })) {
    if ((values.part ?? name) !== name) continue;
    progress(name);
    const environment = { WARREN_PUSH_HOSTS: '*.customer.test' };
    const cluster = await DevCluster.start({ environment, restartAfterMs: 1_000 });
    const customers = new Customers();
    try {
      await customers.start();
      const value = {
        'src-uri': 'amqp://',
        'src-queue': QUEUE,
        'dest-uri-header': 'callback',
        'dest-key-header': 'customer',
      };
      await cluster.ask(admin => admin.api('PUT', `parameters/shovel/%2F/${QUEUE}`, { value }));
      await eventually(
        'the shovel',
        async () => {
          const [row] = await cluster.ask(admin => admin.api('GET', 'shovels'));
          return row?.state === 'running';
        },
        { timeoutMs: WAIT_MS },
      );
      criteria.push(...(await part(cluster, customers)));
    } finally {
      await cluster.stop();
      customers.close();
    }
  }
  names.close();
  return criteria;
});
