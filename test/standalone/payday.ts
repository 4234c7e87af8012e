import assert from 'node:assert';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { parseArgs, promisify } from 'node:util';
import { connect, type Jobs } from '../../src/client/client.ts';
import type { LeaseRow } from '../../src/http-api/queues.ts';
import { type Random, SeededRandom } from '../../src/lib/random.ts';
import { providePython } from '../clients/libraries.ts';
import { runFault, shuffled } from '../harness/chaos/chaos-run.ts';
import { outageOf, PLAIN_FAULTS, type PlainWorld } from '../harness/chaos/faults.ts';
import { inPlainWorld } from '../harness/chaos/plain-world.ts';
import { buildSpringExample } from '../harness/clients/spring-example.ts';
import { atLeast, type Criterion, none, note, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { PROGRAM } from '../harness/nodes/warren-cluster.ts';
import { type Answer, Bank } from '../harness/orders/bank.ts';
import { pay } from '../harness/orders/pay.ts';
import { WorkerProcesses, type WorkerProgram } from '../harness/orders/worker-processes.ts';
import {
  celerySample,
  goExample,
  httpWorker,
  nodeSample,
  springExample,
  type WorkerOptions,
} from '../harness/orders/worker-programs.ts';
import { delay, eventually, nowMs, waitAtMost } from '../harness/waiting.ts';

/**
 * The manual's five kinds of worker pay into one ledger, without idempotency keys. Payments take up to 20 s, and some fail and are retried.
 * Each minute, one of three nodes is killed, frozen, cut off or restarted. Once, all nodes are down for 20 s, and once, an operator runs
 * `warren messages retry`. No worker is killed, so no payment may be lost or paid twice.
 *
 *   npm run long -- payday [--install] [--minutes 60] [--seed 1] [--workers node,celery,spring,go,http]
 *     [--faults kill,stop,isolated,restart] [--outage 20] [--pool prefork] [--prefetch N] [--no-leases]
 *
 * `--outage` is in seconds, and 0 leaves it out. `--pool` is for Celery; `--prefetch` is for Spring. The nodes have an HTTP
 * port only if Celery or Go needs it. `--no-leases` takes the leases from these two, which makes the test fail.
 */
const { values } = parseArgs({
  options: {
    install: { type: 'boolean', default: false },
    minutes: { type: 'string', default: '60' },
    seed: { type: 'string', default: '1' },
    workers: { type: 'string', default: 'node,celery,spring,go,http' },
    faults: { type: 'string', default: 'kill,stop,isolated,restart' },
    outage: { type: 'string', default: '20' },
    pool: { type: 'string', default: 'prefork' },
    prefetch: { type: 'string' },
    'no-leases': { type: 'boolean', default: false },
  },
});
const [minutes, seed, outageMs] = [Number(values.minutes), Number(values.seed), 1_000 * Number(values.outage)];
const MINUTE_MS = 60_000;
/** For each kind of worker. That makes 108,000 payments in an hour. */
const PER_SECOND = 6;
const PAYMENT_MAX_MS = 20_000;
const FAILING_SHARE = 0.03;
const SLOTS = 16;
/** A freeze that outlasts the node's death and the lease that follows it, so a worker must notice it. */
const LONG_FREEZE_MS = 45_000;
const FINISH_MAX_MS = 300_000;
/** Less than a lease lasts, so one that is merely no longer renewed counts as left. */
const LAST_RENEWAL_MS = 10_000;
const REFUSAL: Answer = { kind: 'retry', seconds: 0 };

/** One kind of worker. */
interface Kind {
  readonly name: string;
  readonly queue: string;
  /** The number of consumers of one worker, if it is not 1. */
  readonly consumers?: number;
  readonly needsHttp?: true;
  /** Installs or builds what the workers need, before the nodes start. */
  prepare(): (options: WorkerOptions) => WorkerProgram | Promise<WorkerProgram>;
}

const KINDS: Readonly<Record<string, Kind>> = {
  node: { name: 'jobs.work', queue: 'node', prepare: () => nodeSample },
  celery: {
    name: 'Celery',
    queue: 'celery',
    // For its results.
    needsHttp: true,
    prepare() {
      const python = providePython();
      return options => celerySample(python, values.pool, options);
    },
  },
  spring: {
    name: 'Spring',
    queue: 'jobs',
    consumers: SLOTS,
    prepare() {
      const java = buildSpringExample('amqp-0-9-1', { mayInstall: values.install });
      const settings = values.prefetch === undefined ? [] : [`listener.simple.prefetch=${values.prefetch}`];
      return options => springExample(java, options, settings);
    },
  },
  go: {
    name: 'leased.go',
    queue: 'go',
    needsHttp: true,
    prepare: () => goExample,
  },
  http: {
    name: 'warren work',
    queue: 'http',
    prepare: () => async options => httpWorker(await startHandler(options.bank), options),
  },
};

const kinds = values.workers.split(',').map(key => KINDS[key] ?? assert.fail(`there is no worker ${key}`));
const faults = values.faults.split(',');
for (const name of faults) assert(name in PLAIN_FAULTS, `there is no fault ${name}`);

async function warren({ cluster }: PlainWorld, ...words: readonly string[]): Promise<string> {
  const address = cluster.nodes.map(({ grpc }) => `127.0.0.1:${grpc}`).join();
  return (await promisify(execFile)(process.execPath, [PROGRAM, ...words, '--address', address])).stdout;
}

/** Starts the handler that `warren work` calls, and returns its URL. */
async function startHandler(bank: number): Promise<string> {
  const server = createServer((request, response) =>
    pay(bank, String(request.resume().headers['webhook-id']), 'handler').then(
      () => response.end(),
      error => response.writeHead(500).end(String(error)),
    ),
  );
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
}

/**
 * Publishes payments at a steady rate, also while no node answers. Returns the ids of each queue, when all are confirmed. Those that begin
 * after `over` take no time: with a large prefetch, the first consumer to reconnect runs a whole backlog in turn.
 */
async function publish(queues: readonly Jobs[], bank: Bank, random: Random, over: AbortSignal): Promise<string[][]> {
  const confirms = queues.map((): Promise<string>[] => []);
  const beganMs = nowMs();
  for (let number = 0; number < minutes * 60 * PER_SECOND; number++) {
    await delay(Math.max(0, beganMs + (1_000 * number) / PER_SECOND - nowMs()));
    for (const [i, queue] of queues.entries()) {
      const id = `${kinds[i]!.queue}-${number}`;
      // Short payments are more frequent than long ones.
      const lengthMs = PAYMENT_MAX_MS * random.next() ** 4;
      const account = bank.of(id);
      account.during = () => delay(over.aborted ? 0 : lengthMs);
      if (random.next() < FAILING_SHARE) account.answers.unshift(REFUSAL);
      confirms[i]!.push(queue.publish([[id], {}, {}], { id, headers: { task: 'shop.charge', id } }).then(() => id));
    }
  }
  return Promise.all(confirms.map(all => Promise.all(all)));
}

/** Returns the number of jobs that the operator has made ready. */
async function retryNow(world: PlainWorld): Promise<number> {
  const answers = await Promise.all(kinds.map(({ queue }) => warren(world, 'messages', 'retry', queue)));
  return answers.reduce((sum, answer) => sum + Number(/^retried (\d+)/.exec(answer)![1]), 0);
}

async function hurt(world: PlainWorld, bank: Bank, random: Random): Promise<Criterion[]> {
  const outages = outageMs > 0 ? ['outage'] : [];
  const single = Array.from({ length: minutes - outages.length }, (_, i) => faults[i % faults.length]!);
  const names = shuffled([...single, ...outages], random);
  const retryMinute = random.integer(0, minutes - 1);
  const [beganMs, deaths] = [nowMs(), [] as string[]];
  let retried = 0;
  for (const [minute, name] of names.entries()) {
    await delay(Math.max(0, beganMs + minute * MINUTE_MS + random.integer(3_000, 10_000) - nowMs()));
    // The operator tries again if no job happens to wait for its retry.
    if (minute === retryMinute)
      await waitAtMost(MINUTE_MS, async () => {
        retried = await retryNow(world);
        return retried > 0;
      });
    // Short faults end during an election, and long ones after the node is declared dead.
    const usualMs = random.next() < 0.5 ? random.integer(11_000, 15_000) : random.integer(200, 3_000);
    const faultMs = (): number => (minute === names.indexOf('stop') ? LONG_FREEZE_MS : usualMs);
    await runFault({ ...world, faultMs }, name, PLAIN_FAULTS[name] ?? outageOf(outageMs), [], deaths);
    progress(
      `minute ${minute + 1}: ${bank.runs.jobs} payments have begun; ${bank.runs.judge().unexplained.length} twice`,
    );
  }
  return [
    note('faults', names.length),
    atLeast('jobs that the operator has retried', retried, 1),
    none('nodes that ended by themselves', deaths.length),
  ];
}

async function jobsLeft(queues: readonly Jobs[]): Promise<number> {
  const counts = await Promise.all(queues.map(queue => queue.counts()));
  return counts.reduce((sum, { waiting, delayed, running, failed }) => sum + waiting + delayed + running + failed, 0);
}

async function leasesLeft({ cluster }: PlainWorld): Promise<number> {
  const leasesOf = ({ queue }: Kind) => cluster.ask(client => client.api('GET', `warren/queues/%2F/${queue}/leases`));
  return ((await Promise.all(kinds.map(leasesOf))) as LeaseRow[][]).flat().length;
}

async function payday(world: PlainWorld, programs: readonly ReturnType<Kind['prepare']>[]): Promise<Criterion[]> {
  const { cluster } = world;
  const [bank, random] = [new Bank(), new SeededRandom(seed)];
  const settings = ['--preset', 'jobs', '--settings', '{"deduplication-header":"message-id"}'];
  for (const { queue } of kinds) await warren(world, 'queues', 'declare', queue, ...settings);
  const addresses = cluster.nodes.map(({ grpc }) => `127.0.0.1:${grpc}`);
  const publisher = await connect(addresses, { timeoutMs: FINISH_MAX_MS, onError() {} });
  const options = { cluster, bank: await bank.open(), slots: SLOTS, hasLeases: !values['no-leases'] };
  const workers: WorkerProcesses[] = [];
  try {
    for (const [i, { queue }] of kinds.entries())
      workers.push(new WorkerProcesses(cluster, queue, await programs[i]!({ ...options, queue })));
    for (const { name, queue, consumers = 1 } of kinds) {
      const all = addresses.length * consumers;
      const areThere = async () => (await publisher.existingQueue(queue).count()).consumers === all;
      await eventually(`the workers of ${name}`, areThere, { timeoutMs: FINISH_MAX_MS, pauseMs: 500 });
    }
    const queues = await Promise.all(kinds.map(({ queue }) => publisher.jobs(queue)));
    const over = new AbortController();
    const [ids, ofFaults] = await Promise.all([
      publish(queues, bank, random.fork('payments'), over.signal),
      hurt(world, bank, random.fork('faults')),
    ]);
    over.abort();
    await waitAtMost(FINISH_MAX_MS, async () => (await jobsLeft(queues)) === 0);
    await waitAtMost(LAST_RENEWAL_MS, async () => (await leasesLeft(world)) === 0);
    const { unexplained, causes } = bank.runs.judge();
    for (const text of unexplained) progress(text);
    return [
      note('payments', ids.flat().length),
      atLeast('payments that failed and were retried', causes.threw ?? 0, 1),
      ...ofFaults,
      ...kinds.flatMap(({ name }, i) => [
        none(`${name}: lost`, ids[i]!.filter(id => bank.of(id).ended === 0).length),
        none(`${name}: paid twice`, ids[i]!.filter(id => bank.of(id).ended > 1).length),
        none(`${name}: workers that ended by themselves`, workers[i]!.ended),
      ]),
      none('second runs without a failure', unexplained.length),
      none('jobs that are left, or have failed for good', await jobsLeft(queues)),
      none('leases that are left', await leasesLeft(world)),
    ];
  } finally {
    for (const group of workers) group.kill();
    await publisher.close();
  }
}

await runAcceptance(`A payday of ${minutes} minutes, with seed ${seed}`, () => {
  const programs = kinds.map(kind => kind.prepare());
  return inPlainWorld(seed, world => payday(world, programs), { hasHttp: kinds.some(kind => kind.needsHttp) });
});
