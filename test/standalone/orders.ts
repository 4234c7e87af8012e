import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { type Random, SeededRandom } from '../../src/lib/random.ts';
import { providePython } from '../clients/libraries.ts';
import { provideRedis } from '../clients/programs.ts';
import { type Criterion, none, note, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';
import { Bank } from '../harness/orders/bank.ts';
import { playBatchOrders } from '../harness/orders/batch-shop.ts';
import { Course, PROMISES, type World } from '../harness/orders/course.ts';
import { playKeyedOrders } from '../harness/orders/keyed-shop.ts';
import { shutDownBesideLongTask } from '../harness/orders/long-shutdown.ts';
import { Operator } from '../harness/orders/operator.ts';
import { drawOrder, pick, SETUPS } from '../harness/orders/order.ts';
import { Shop } from '../harness/orders/shop.ts';
import { delay } from '../harness/waiting.ts';

/**
 * Draws orders and what happens to them, and runs them with real workers on three nodes. The jobs tell a bank what they really do. That
 * record is compared with their states, their workflows and Celery's results. Each second run needs a cause.
 *
 *   npm run long -- orders [--install] [--seed 1] [--orders 2000] [--setup celery,redis] [--event PATTERN] [--calm] [--python PATH]
 *
 * The setup `keys` plays ten jobs with keys for each order instead (`keyed-orders.ts`), always with this checkout's client.
 * The setup `batches` plays a batch or a row of bookings for every fourth order (`batch-orders.ts`), likewise, on nodes of its own with standbys.
 * The seed determines the orders, but not their timing. `--calm`: without deploys and kills. `--python`: one with another Celery.
 * `BROKER_PROGRAM` names `bin/warren.js` of
 * another checkout, whose clients are used, too.
 */
const { values } = parseArgs({
  options: {
    install: { type: 'boolean', default: false },
    seed: { type: 'string', default: '1' },
    orders: { type: 'string', default: '2000' },
    setup: { type: 'string' },
    event: { type: 'string', default: '.' },
    python: { type: 'string' },
    calm: { type: 'boolean', default: false },
  },
});
/** The number of orders that share a backup and a disturbance, and of those that are played at the same time. */
const ROUND = 170;
const AT_ONCE = 50;

async function playAll(courses: readonly Course[], ...parts: Parameters<Course['play']>[0][]): Promise<void> {
  const left = courses.values();
  const playNext = async (): Promise<void> => {
    for (const course of left) for (const part of parts) await course.play(part);
  };
  await Promise.all(Array.from({ length: AT_ONCE }, playNext));
}

async function rescue(courses: readonly Course[], operator: Operator, file: string): Promise<void> {
  await operator.ask('PUT', 'queues/%/rescued/pause');
  await playAll(courses, 'begin');
  await operator.warren('backup', file);
  await operator.ask('PUT', 'queues/%/rescued/resume');
  await playAll(courses, 'meetEvent');
  for (const one of courses) one.excuseRestore();
  await operator.warren('restore', file, '--queue', 'rescued', '--vhost', operator.vhost);
  await playAll(courses, 'goOn');
}

async function disturb(
  random: Random,
  cluster: DevCluster,
  { shop, bank }: World,
  courses: readonly Course[],
): Promise<void> {
  await delay(random.integer(2_000, 10_000));
  const how = pick(random, ['SIGTERM', 'SIGKILL', 'node'] as const);
  progress(`disturbance: ${how}`);
  shop.disturbances++;
  if (how !== 'SIGTERM')
    for (const one of courses) one.excuseCopies(how === 'node' ? 'connection lost' : 'worker killed');
  if (how === 'node') {
    const { name } = pick(random, cluster.nodes);
    await bank.runs.interrupt(
      'connection lost',
      // The other nodes are running, so a lease outlasts the connection.
      ({ worker }) => !shop.hasLeases(worker),
      async () => {
        cluster.kill(name);
        await cluster.revive(name);
        await cluster.serving(name);
      },
    );
  } else await shop.deploy(how);
  shop.disturbances++;
}

await runAcceptance(`Orders with seed ${values.seed}`, async () => {
  const isChosen = (setup: string): boolean => values.setup?.split(',').includes(setup) ?? true;
  const setups = SETUPS.filter(isChosen);
  if (setups.includes('redis')) provideRedis(values.install);
  const python = values.python ?? providePython();
  const count = Math.ceil(Number(values.orders) / Math.max(1, setups.length));
  let keyed: Criterion[] = [];
  const bank = new Bank();
  const port = await bank.open();
  const broken: string[] = [];
  const report: World['report'] = (promise, text) => {
    broken.push(promise);
    progress(`${promise}: ${text}`);
  };
  const cluster = await DevCluster.start({ restartAfterMs: 1_000 });
  try {
    for (const setup of setups) {
      const random = new SeededRandom(Number(values.seed)).fork(setup);
      const operator = new Operator(cluster, setup);
      const onExit = (worker: string): void => report('worker', worker);
      const shop = new Shop({ cluster, operator, setup, bank: port, runs: bank.runs, python, onExit });
      const world = { bank, shop, operator, report, setup };
      await shop.open();
      for (let first = 0; first < count; first += ROUND) {
        const names = Array.from({ length: Math.min(ROUND, count - first) }, (_, i) => `${setup}-${first + i}`);
        const courses = names.map(
          name => new Course(drawOrder(random.fork(name), name, setup, new RegExp(values.event)), world),
        );
        const rescued = courses.filter(({ order }) => order.next === 'restore');
        const others = courses.filter(course => !rescued.includes(course));
        await Promise.all([
          playAll(others, 'begin', 'meetEvent', 'goOn'),
          rescue(rescued, operator, join(cluster.directory, `${names[0]}.backup`)),
          values.calm || disturb(random, cluster, world, courses),
        ]);
        await playAll(courses, 'judge');
        if (!values.calm && setup !== 'jobs') await shutDownBesideLongTask(world, `${names[0]}-shutdown`);
        const twice = bank.runs.judge().unexplained.length;
        progress(
          `${setup}: ${first + names.length} orders; ${bank.runs.jobs} jobs have run; ${twice} ${PROMISES.twice}`,
        );
      }
      await shop.close();
    }
    if (isChosen('keys'))
      keyed = await playKeyedOrders(
        cluster,
        new SeededRandom(Number(values.seed)),
        10 * Number(values.orders),
        values.calm,
      );
    const { causes, unexplained } = bank.runs.judge();
    progress(`second runs: ${JSON.stringify(causes)}`);
    for (const text of unexplained) report('twice', text);
  } finally {
    if (broken.length > 0) progress(`logs: ${cluster.keepDirectory()}`);
    await cluster.stop();
  }
  const batchCount = Math.ceil(Number(values.orders) / 4) + 1;
  const batches = isChosen('batches')
    ? await playBatchOrders(new SeededRandom(Number(values.seed)), batchCount, values.calm)
    : [];
  const promises = Object.entries(PROMISES).map(([key, name]) => none(name, broken.filter(one => one === key).length));
  return [
    note('orders', count * setups.length),
    note('jobs that ran', bank.runs.jobs),
    ...promises,
    ...keyed,
    ...batches,
  ];
});
