import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { parseArgs, promisify } from 'node:util';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { HELLO_BYTES } from '../harness/clients/raw-amqp-client.ts';
import { below, type Criterion, fact, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { type ClusterNode, PROGRAM, ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { MemoryWatch } from '../harness/process/process-resources.ts';

/**
 * Fills a node with the chart's memory to each number of objects that the manual allows, one kind at a time. Before and after a
 * restart, the status and the metrics must work, and one more object must be refused with the name of the limit.
 *
 *   npm run long -- limits [--kinds schedules,users --mib 2048]
 */
type Put = (number: number) => readonly [path: string, body: object];

interface Kind {
  readonly max: number;
  /** The number that a new node has. */
  readonly given?: number;
  /** The word for the limit in a refusal. */
  readonly word: string;
  readonly put: Put;
  /** `OWNERS` of each are created first. */
  readonly owners?: readonly Put[];
}

const OWNERS = 320;
const CONNECTIONS_MAX = 10_000;
/** A node closes idle HTTP connections beyond 64, and `fetch` opens more than it has requests. */
const AT_ONCE = 24;
const user: Put = i => [`users/user-${i}`, { password_hash: '', tags: '' }];
const vhost: Put = i => [`vhosts/host-${i}`, {}];
const queue: Put = i => [`queues/%2F/queue-${i}`, { durable: true }];
const pair = (i: number): string => `host-${i % OWNERS}/user-${Math.floor(i / OWNERS)}`;
const policy = (i: number) => ({ pattern: `^queue-${i}$`, definition: { 'max-length': 1_000 } });

const KINDS: Readonly<Record<string, Kind>> = {
  policies: { max: 1_000, word: 'policies', put: i => [`policies/%2F/policy-${i}`, policy(i)] },
  schedules: {
    max: 4_000,
    word: 'schedules',
    owners: [queue],
    put: i => [
      `parameters/schedule/%2F/schedule-${i}`,
      { value: { cron: `${i % 60} 3 * * *`, zone: 'Europe/Berlin', key: `queue-${i % OWNERS}` } },
    ],
  },
  parameters: {
    max: 10_000,
    word: 'parameters',
    owners: [vhost],
    put: i => [`policies/host-${i % OWNERS}/policy-${i}`, policy(i)],
  },
  'job-queues': { max: 9_000, word: 'parameters', put: i => [`warren/job-queues/%2F/jobs-${i}`, { settings: {} }] },
  vhosts: { max: 10_000, given: 1, word: 'vhost', put: vhost },
  users: { max: 50_000, given: 1, word: 'user', put: user },
  permissions: {
    max: 100_000,
    // The user who creates a virtual host gets permissions in it.
    given: 1 + OWNERS,
    word: 'permission',
    owners: [user, vhost],
    put: i => [`permissions/${pair(i)}`, { configure: `^own-${i}`, write: '.*', read: '.*' }],
  },
  'topic-permissions': {
    max: 100_000,
    word: 'topic',
    owners: [user, vhost],
    put: i => [`topic-permissions/${pair(i)}`, { exchange: 'amq.topic', write: `^own-${i}`, read: '.*' }],
  },
};

const { values } = parseArgs({
  options: {
    kinds: { type: 'string', default: [...Object.keys(KINDS), 'connections'].join() },
    mib: { type: 'string', default: '2048' },
  },
});
const MIB = Number(values.mib);

await runAcceptance(`the limits of the manual on a node with ${MIB} MiB`, async () => {
  const criteria: Criterion[] = [];
  for (const name of values.kinds.split(',')) {
    const cluster = await ServerCluster.start({
      nodes: 1,
      configuration: ({ management, stomp: freePort }) =>
        `  managementPort: ${management}\n  stompPort: off\n  metricsPort: ${freePort}\nmemoryBytesMax: ${MIB}MiB`,
      nodeArguments: [`--max-old-space-size=${MIB / 2}`],
    });
    try {
      for await (const one of name === 'connections' ? fillConnections(cluster) : fill(cluster, KINDS[name]!)) {
        criteria.push({ ...one, name: `${name}: ${one.name}` });
        progress(`${name}: ${one.name}: ${one.measured}, after ${Math.round(process.uptime())} s`);
      }
    } finally {
      await cluster.stop();
    }
  }
  return criteria;
});

async function* fill(cluster: ServerCluster, { max, given = 0, word, put, owners = [] }: Kind) {
  const node = cluster.nodes[0]!;
  const api = new HttpTestClient(node.management);
  const send = ([path, body]: ReturnType<Put>) => api.ask('PUT', `/api/${path}`, body);
  const create = async (count: number, make: Put): Promise<void> => {
    let next = 0;
    const work = async (): Promise<void> => {
      while (next < count) {
        const request = make(next++);
        const { status, text } = await send(request);
        if (status >= 300) throw new Error(`${request[0]} was refused: ${text}`);
      }
    };
    await Promise.all(Array.from({ length: AT_ONCE }, work));
  };
  async function* check(when: string): AsyncGenerator<Criterion> {
    const { status, text } = await send(put(max));
    const isNamed = status === 400 && text.includes(String(max)) && text.includes(word);
    yield fact(`one more is refused ${when}`, isNamed, `${status} ${text}`);
    yield* checkReports(node, when);
  }
  const memory = new MemoryWatch(cluster);
  for (const owner of owners) await create(OWNERS, owner);
  await create(max - given, put);
  yield* check('at the limit');
  await restart(cluster);
  yield* check('after a restart');
  yield below('memory', memory.stop(), MIB, ' MiB');
}

async function* fillConnections(cluster: ServerCluster) {
  const node = cluster.nodes[0]!;
  const isAccepted = (): Promise<boolean> =>
    new Promise(resolve => {
      const socket = connect(node.amqp, '127.0.0.1').unref();
      const channelOpenOk = Buffer.of(0, 20, 0, 11);
      socket.on('data', (bytes: Buffer) => bytes.includes(channelOpenOk) && resolve(true));
      for (const event of ['error', 'close']) socket.on(event, () => resolve(false));
      socket.write(HELLO_BYTES);
    });
  let accepted = 0;
  while (accepted <= CONNECTIONS_MAX && (await isAccepted())) accepted++;
  yield fact('one more is refused', accepted === CONNECTIONS_MAX, `${accepted} are accepted`);
  yield* checkReports(node, 'at the limit');
  yield fact('the log names the limit', readFileSync(cluster.logFile(node.name), 'utf8').includes('connectionsMax'));
  await restart(cluster);
  yield* checkReports(node, 'after a restart');
}

async function restart(cluster: ServerCluster): Promise<void> {
  const { name } = cluster.nodes[0]!;
  await cluster.stopNode(name);
  cluster.startNode(name);
  await cluster.serving(name, 120_000);
}

async function* checkReports({ grpc, stomp: metricsPort }: ClusterNode, when: string): AsyncGenerator<Criterion> {
  const words = [PROGRAM, 'status', '--address', `127.0.0.1:${grpc}`];
  const failure = await promisify(execFile)(process.execPath, words).then(() => undefined, String);
  yield fact(`the status works ${when}`, failure === undefined, failure);
  const metrics = await fetch(`http://127.0.0.1:${metricsPort}/metrics`);
  yield fact(`the metrics work ${when}`, (await metrics.text()).includes('warren_failed_jobs'));
}
