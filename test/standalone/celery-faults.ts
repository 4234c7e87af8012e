import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { parseArgs } from 'node:util';
import { connect } from '../../src/client/client.ts';
import { type Random, SeededRandom } from '../../src/lib/random.ts';
import { PYTHON_VERSION } from '../clients/libraries.ts';
import { runFault, shuffled } from '../harness/chaos/chaos-run.ts';
import { outageOf, PLAIN_FAULTS, type PlainWorld } from '../harness/chaos/faults.ts';
import { inPlainWorld } from '../harness/chaos/plain-world.ts';
import { atLeast, type Criterion, none, note, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { disown, own } from '../harness/nodes/owned-processes.ts';
import type { WarrenCluster } from '../harness/nodes/warren-cluster.ts';
import { Bank } from '../harness/orders/bank.ts';
import { WorkerProcesses } from '../harness/orders/worker-processes.ts';
import { delay, eventually, waitAtMost } from '../harness/waiting.ts';

/**
 * Celery with `pip install` and `warren_celery.setup(app)` as its only set-up, in a new virtual environment and a new cluster. Each pool has
 * a queue, a publisher and three workers. Some of its tasks are retried or replaced, and some begin a chain or a chord. Nodes are killed,
 * frozen and restarted meanwhile, and once all are down. No worker is killed, so no task may be lost or run twice.
 *
 *   npm run long -- celery-faults [--seed 1] [--pools prefork,threads,gevent] [--tasks 2000] [--faults 20] [--outage 90]
 *
 * `--tasks` is for each pool, and `--outage` is in seconds.
 */
const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    pools: { type: 'string', default: 'prefork,threads,gevent' },
    tasks: { type: 'string', default: '2000' },
    faults: { type: 'string', default: '20' },
    outage: { type: 'string', default: '90' },
  },
});
const [seed, tasks, faults] = [Number(values.seed), Number(values.tasks), Number(values.faults)];
const pools = values.pools.split(',');
const ROOT = join(import.meta.dirname, '../..');
const SLOTS = 4;
const TASK_MAX_MS = 6_000;
const FINISH_MAX_MS = 300_000;
/** The ways of `one_line.py`, each as often as it is drawn. */
const WAYS = [...Array<string>(16).fill('plain'), 'retry', 'replace', 'chain', 'chord'];

/** Returns the Python of the new environment. pip builds in the folder of the sources, so it gets a copy. */
function install(folder: string): string {
  const [sources, python] = [join(folder, 'sources'), join(folder, 'venv/bin/python')];
  cpSync(join(ROOT, 'integrations/celery'), sources, { recursive: true });
  execFileSync(`python${PYTHON_VERSION}`, ['-m', 'venv', join(folder, 'venv')]);
  execFileSync(python, ['-m', 'pip', 'install', '--quiet', sources, 'gevent']);
  return python;
}

const environmentOf = (nodes: WarrenCluster['nodes'], pool: string, bank: number) => ({
  C_FORCE_ROOT: '1',
  PYTHONDONTWRITEBYTECODE: '1',
  PYTHONPATH: join(ROOT, 'test/harness/orders'),
  BROKER: nodes.map(({ amqp }) => `amqp://guest:guest@127.0.0.1:${amqp}`).join(';'),
  QUEUE: pool,
  BANK: String(bank),
});

/** The payments of the orders for which `delay()` has returned, and the number of those orders without their result. */
interface Published {
  readonly payments: readonly string[];
  readonly wrong: number;
}

/** The application of one pool. */
class Shop {
  readonly pool: string;
  readonly bank = new Bank();
  workers!: WorkerProcesses;
  published!: Promise<Published>;
  #input!: NodeJS.WritableStream;
  #orders = 0;

  constructor(pool: string) {
    this.pool = pool;
  }

  async start(cluster: WarrenCluster, python: string, random: Random): Promise<void> {
    const { pool, bank } = this;
    const port = await bank.open();
    this.workers = new WorkerProcesses(cluster, pool, (nodes, name) => ({
      words: [python, ...`-m celery -A one_line worker -P ${pool} -c ${SLOTS} -n ${name} -l info`.split(' ')],
      env: environmentOf(nodes, pool, port),
    }));
    const env = { ...process.env, ...environmentOf(cluster.nodes, pool, port) };
    const publisher = spawn(python, ['-m', 'one_line', String(TASK_MAX_MS), String(random.integer(0, 2 ** 30))], {
      env,
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    own(publisher.pid!);
    void once(publisher, 'close').then(() => disown(publisher.pid!));
    this.#input = publisher.stdin;
    this.published = text(publisher.stdout).then(json => JSON.parse(json) as Published);
  }

  orderUpTo(count: number, random: Random): void {
    for (; this.#orders < count; this.#orders++) this.#input.write(`${WAYS[random.integer(0, WAYS.length - 1)]}\n`);
    if (count >= tasks) this.#input.end();
  }
}

async function run(world: PlainWorld, python: string): Promise<Criterion[]> {
  const { cluster } = world;
  const [random, shops, deaths] = [new SeededRandom(seed), pools.map(pool => new Shop(pool)), [] as string[]];
  const client = await connect(
    cluster.nodes.map(({ grpc }) => `127.0.0.1:${grpc}`),
    { timeoutMs: FINISH_MAX_MS, onError() {} },
  );
  try {
    for (const shop of shops) await shop.start(cluster, python, random);
    for (const pool of pools) {
      const areThere = async () => (await client.existingQueue(pool).count()).consumers === cluster.nodes.length;
      await eventually(`the workers of ${pool}`, areThere, { timeoutMs: FINISH_MAX_MS, pauseMs: 500 });
    }
    const single = Array.from({ length: faults }, (_, i) => ['kill', 'stop', 'restart'][i % 3]!);
    const names = shuffled([...single, 'outage'], random);
    for (const [i, name] of names.entries()) {
      for (const shop of shops) shop.orderUpTo(Math.ceil((tasks * (i + 1)) / names.length), random);
      await delay(random.integer(2_000, 5_000));
      // Short faults end during an election, and long ones after the node is declared dead.
      const faultMs = () => (random.next() < 0.5 ? random.integer(11_000, 15_000) : random.integer(200, 3_000));
      await runFault(
        { ...world, faultMs },
        name,
        PLAIN_FAULTS[name] ?? outageOf(1_000 * Number(values.outage)),
        [],
        deaths,
      );
      progress(`payments: ${shops.map(({ bank }) => bank.runs.jobs).join(', ')}`);
    }
    const criteria = [note('faults', names.length), none('nodes that ended by themselves', deaths.length)];
    for (const { pool, bank, workers, published } of shops) {
      const [{ payments, wrong }, queue] = [await published, await client.jobs(pool)];
      const left = async (): Promise<number> => {
        const { waiting, delayed, running, failed } = await queue.counts();
        return waiting + delayed + running + failed;
      };
      await waitAtMost(FINISH_MAX_MS / 5, async () => (await left()) === 0);
      const { unexplained } = bank.runs.judge();
      for (const line of unexplained) progress(line);
      criteria.push(
        atLeast(`${pool}: tasks that have paid`, payments.length, tasks),
        none(`${pool}: lost`, payments.filter(id => bank.of(id).ended === 0).length),
        none(`${pool}: run twice`, unexplained.length),
        none(`${pool}: orders without their result`, wrong),
        none(`${pool}: tasks that are left, or have failed`, await left()),
        none(`${pool}: workers that ended by themselves`, workers.ended),
      );
    }
    return criteria;
  } finally {
    for (const { workers } of shops) workers?.kill();
    await client.close();
  }
}

await runAcceptance(`Celery with one line, through faults, with seed ${seed}`, async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'warren-celery-'));
  const python = install(folder.path);
  return await inPlainWorld(seed, world => run(world, python), { hasHttp: true });
});
