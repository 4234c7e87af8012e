import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { WORKER_PROGRAMS } from '../test/clients/worker-programs.ts';
import { ServerCluster } from '../test/harness/nodes/warren-cluster.ts';
import { startPostgresql } from './peers/postgresql-peer.ts';
import { startRabbitMq } from './peers/rabbitmq-peer.ts';
import { startRedis } from './peers/redis-peer.ts';

/**
 * The calls of applications, warm and in turns: the job API and BullMQ, and Celery with Warren and with RabbitMQ and Redis.
 *
 *   npm run bench -- jobs [--peers one,bullmq,three,postgresql,celery,rabbitmq --habits 'call:1 call:100' --seconds 4 --rounds 2 --turns 1]
 *
 * `one` and `three` are numbers of nodes. `one-before`, `three-before` and `celery-before` use the built checkout in `--before`.
 * `--habits 'parts:100000 singles:100000'` compares one large batch with as many single jobs, in time and in memory.
 * `--celery-habits 'delay and get,chord of 5'` measures only these calls of Celery.
 * `bullmq` uses Debian's Redis, which syncs each write; `postgresql` is BullMQ on Debian's PostgreSQL with two standbys.
 * `--python` must have Celery 5.7, and redis.
 */
const HABITS =
  'add:1 add:100 work:1 work:100 call:1 void:1 slow:1 call:100 void:100 paced:500 status:1 status:100 busy:1000 batch:1000 waiting:5000';
const { values } = parseArgs({
  options: {
    peers: { type: 'string', default: 'one,bullmq,three,postgresql,celery,rabbitmq' },
    habits: { type: 'string', default: HABITS },
    'celery-habits': { type: 'string', default: '' },
    seconds: { type: 'string', default: '4' },
    rounds: { type: 'string', default: '2' },
    turns: { type: 'string', default: '1' },
    before: { type: 'string', default: '.' },
    python: { type: 'string', default: 'python3' },
  },
});
const ROOT = join(import.meta.dirname, '..');

async function run(program: string, file: string, words: readonly string[], more: object = {}): Promise<void> {
  const env = { ...process.env, HABITS: values.habits, SECS: values.seconds, ROUNDS: values.rounds, ...more };
  const [code] = await once(
    spawn(program, [join(ROOT, 'bench/jobs', file), ...words], { env, stdio: 'inherit' }),
    'close',
  );
  if (code !== 0) throw new Error(`${file} has ended with ${code}`);
}

async function using<Server extends { stop(): unknown }>(
  starting: Promise<Server>,
  use: (server: Server) => Promise<void>,
): Promise<void> {
  const server = await starting;
  await use(server).finally(() => server.stop());
}

const redis = () => startRedis('--appendonly', 'yes', '--appendfsync', 'always');
const warren = (nodes: number, checkout = ROOT) =>
  ServerCluster.start({
    nodes,
    program: () => join(checkout, 'bin/warren.js'),
    configuration: ({ management }) => `  managementPort: ${management}`,
  });
const jobApi = (count: number, checkout = ROOT): Promise<void> =>
  using(warren(count, checkout), ({ nodes }) =>
    run(process.execPath, 'job-habits.mjs', [
      checkout,
      'warren',
      `127.0.0.1:${nodes[0]!.grpc}`,
      nodes.map(({ pid }) => pid).join(),
    ]),
  );
function bullMq(driver: string, address: string, pids: readonly number[]): Promise<void> {
  // The command installs BullMQ, and ends with its folder.
  const folder = WORKER_PROGRAMS.find(({ name }) => name === 'BullMQ')!
    .command(join(ROOT, 'node_modules/.cache'))
    .at(-1)!;
  return run(process.execPath, 'job-habits.mjs', [folder, driver, address, pids.join()]);
}
const celery = (env: object, checkout = ROOT): Promise<void> =>
  run(values.python, 'celery_habits.py', [], {
    PYTHONPATH: join(checkout, 'integrations/celery/src'),
    HABITS: values['celery-habits'],
    PYTHONDONTWRITEBYTECODE: '1',
    ...env,
  });
const celeryWithWarren = (checkout = ROOT): Promise<void> =>
  using(warren(3, checkout), cluster => celery({ BROKER: cluster.url('warren-0') }, checkout));

const PEERS: Readonly<Record<string, () => Promise<void>>> = {
  one: () => jobApi(1),
  three: () => jobApi(3),
  'one-before': () => jobApi(1, resolve(values.before)),
  'three-before': () => jobApi(3, resolve(values.before)),
  bullmq: () => using(redis(), ({ url, pid }) => bullMq('bullmq', new URL(url).host, [pid])),
  postgresql: () => using(startPostgresql(), ({ address, pids }) => bullMq('postgresql', address, pids)),
  celery: () => celeryWithWarren(),
  'celery-before': () => celeryWithWarren(resolve(values.before)),
  rabbitmq: () =>
    using(redis(), results => using(startRabbitMq(), ({ url }) => celery({ BROKER: url, RESULTS: results.url }))),
};

const peers = values.peers.split(',');
if (!peers.every(peer => peer in PEERS)) throw new Error(`the peers are ${Object.keys(PEERS).join(', ')}`);
console.log(
  `Node.js ${process.version}. Each line: habit and concurrency, rate, CPU of client + servers for each job, latency.`,
);
for (let turn = 0; turn < Number(values.turns); turn++) {
  for (const peer of peers) {
    console.log(`\n${peer}`);
    await PEERS[peer]!();
  }
}
