import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { ServerCluster } from '../test/harness/nodes/warren-cluster.ts';
import { startRabbitMq } from './peers/rabbitmq-peer.ts';
import { startRedis } from './peers/redis-peer.ts';

/**
 * The calls of Celery, with three nodes of Warren, and with three of RabbitMQ and one Redis. The peers get them in turns.
 *
 *   npm run bench -- celery [--peers warren,rabbitmq --habits 'delay and get,chord of 5' --seconds 4 --warm-seconds 4 --turns 3 --python python3]
 *
 * `--python` must have Celery 5.7, and redis. The peer `before` uses the built checkout in `--before`.
 */
const { values } = parseArgs({
  options: {
    peers: { type: 'string', default: 'warren,rabbitmq' },
    habits: { type: 'string', default: '' },
    seconds: { type: 'string', default: '4' },
    'warm-seconds': { type: 'string', default: '4' },
    turns: { type: 'string', default: '3' },
    before: { type: 'string', default: '.' },
    python: { type: 'string', default: 'python3' },
  },
});
const ROOT = join(import.meta.dirname, '..');

await using running = new AsyncDisposableStack();
const kept = <Thing extends { stop(): unknown }>(thing: Thing): Thing =>
  running.adopt(thing, async () => void (await thing.stop()));

async function warren(checkout: string): Promise<NodeJS.ProcessEnv> {
  const cluster = await ServerCluster.start({
    program: () => join(checkout, 'bin/warren.js'),
    configuration: ({ management }) => `  managementPort: ${management}`,
  });
  return { BROKER: kept(cluster).url('warren-0'), PYTHONPATH: join(checkout, 'integrations/celery/src') };
}

/** Each starts its servers, and returns the variables for `celery_habits.py`. */
const PEERS: Readonly<Record<string, () => Promise<NodeJS.ProcessEnv>>> = {
  warren: () => warren(ROOT),
  before: () => warren(resolve(values.before)),
  rabbitmq: async () => ({
    BROKER: kept(await startRabbitMq()).url,
    RESULTS: kept(await startRedis('--appendonly', 'yes', '--appendfsync', 'always')).url,
    PYTHONPATH: join(ROOT, 'integrations/celery/src'),
  }),
};

const names = values.peers.split(',');
if (!names.every(name => name in PEERS)) throw new Error(`the peers are ${Object.keys(PEERS).join(', ')}`);
const peers = await Array.fromAsync(names, async name => ({ name, own: await PEERS[name]!() }));
for (let turn = 1; turn <= Number(values.turns); turn++) {
  for (const { name, own } of peers) {
    console.log(`\n${name}, turn ${turn}`);
    const env = {
      ...process.env,
      HABITS: values.habits,
      SECS: values.seconds,
      WARM_SECS: values['warm-seconds'],
      PYTHONDONTWRITEBYTECODE: '1',
      ...own,
    };
    const program = join(import.meta.dirname, 'jobs/celery_habits.py');
    const [code] = await once(spawn(values.python, [program], { env, stdio: 'inherit' }), 'close');
    if (code !== 0) throw new Error(`celery_habits.py has ended with ${code}`);
  }
}
