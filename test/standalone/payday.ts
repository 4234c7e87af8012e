import assert from 'node:assert';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempDisposableSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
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
import { buildCommit, PREVIOUS_RELEASE } from '../harness/nodes/builds.ts';
import { PROGRAM } from '../harness/nodes/warren-cluster.ts';
import { Bank } from '../harness/orders/bank.ts';
import { pay } from '../harness/orders/pay.ts';
import { PAYROLLS, type Payment, Payments, SALARIES } from '../harness/orders/payments.ts';
import { WorkerProcesses, type WorkerProgram } from '../harness/orders/worker-processes.ts';
import {
  celerySample,
  goExample,
  httpWorker,
  nodeWorker,
  springExample,
  type WorkerOptions,
} from '../harness/orders/worker-programs.ts';
import { delay, eventually, nowMs, waitAtMost } from '../harness/waiting.ts';

/**
 * Five kinds of worker pay into one ledger, without idempotency keys, and with nothing switched on: `warren.jobs` creates the queues with
 * its defaults, no operator changes a setting, and the nodes have no HTTP port. Payments take up to 20 s, and some fail and are retried.
 * A tenth are parts of batches, some have keys, and the publisher repeats ids from the whole run.
 *
 * First the nodes are upgraded from the previous release, while payments run. Then, each minute, one of the three nodes is killed, frozen,
 * cut off or restarted. Once, all nodes are down for 20 s, and once, an operator runs `warren messages retry`. No worker is killed, so no
 * payment may be lost or paid twice.
 *
 *   npm run long -- payday [--install] [--minutes 60] [--seed 1] [--workers node,batch,celery,spring,go,http]
 *     [--faults kill,stop,isolated,restart] [--outage 20] [--pool prefork] [--prefetch N] [--no-upgrade] [--no-leases]
 *
 * `--outage` is in seconds, and 0 leaves it out. `--pool` is for Celery; `--prefetch` is for Spring. `--no-leases` takes the leases from
 * Celery and Go, which makes the test fail.
 */
const { values } = parseArgs({
  options: {
    install: { type: 'boolean', default: false },
    minutes: { type: 'string', default: '60' },
    seed: { type: 'string', default: '1' },
    workers: { type: 'string', default: 'node,batch,celery,spring,go,http' },
    faults: { type: 'string', default: 'kill,stop,isolated,restart' },
    outage: { type: 'string', default: '20' },
    pool: { type: 'string', default: 'prefork' },
    prefetch: { type: 'string' },
    'no-upgrade': { type: 'boolean', default: false },
    'no-leases': { type: 'boolean', default: false },
  },
});
const [minutes, seed, outageMs] = [Number(values.minutes), Number(values.seed), 1_000 * Number(values.outage)];
const MINUTE_MS = 60_000;
/** A freeze that outlasts the node's death and the lease that follows it, so a worker must notice it. */
const LONG_FREEZE_MS = 45_000;
const BETWEEN_RESTARTS_MS = 10_000;
const FINISH_MAX_MS = 300_000;
/** Less than a lease lasts, so one that is merely no longer renewed counts as left. */
const LAST_RENEWAL_MS = 10_000;

/** One kind of worker. */
interface Kind {
  readonly name: string;
  readonly queue: string;
  /** Together, 74 payments a second, or 266,400 in an hour. The queue of `jobs.work` gets more than 100,000. */
  readonly perSecond: number;
  /** The number of jobs that each worker runs at once. */
  readonly slots: number;
  /** Whether each slot has a consumer of its own. */
  readonly hasThreads?: true;
  /** Installs or builds what the workers need, before the nodes start. */
  prepare(): (options: WorkerOptions) => WorkerProgram | Promise<WorkerProgram>;
}

const KINDS: Readonly<Record<string, Kind>> = {
  node: { name: 'jobs.work', queue: 'node', perSecond: 34.6, slots: 80, prepare: () => nodeWorker },
  batch: { name: 'job.batch', queue: PAYROLLS, perSecond: 7.4, slots: 16, prepare: () => nodeWorker },
  celery: {
    name: 'Celery',
    queue: 'celery',
    perSecond: 8,
    slots: 16,
    prepare() {
      const python = providePython();
      return options => celerySample(python, values.pool, options);
    },
  },
  spring: {
    name: 'Spring',
    queue: 'jobs',
    perSecond: 8,
    slots: 16,
    hasThreads: true,
    prepare() {
      const java = buildSpringExample('amqp-0-9-1', { mayInstall: values.install });
      const settings = values.prefetch === undefined ? [] : [`listener.simple.prefetch=${values.prefetch}`];
      return options => springExample(java, options, settings);
    },
  },
  go: { name: 'leased.go', queue: 'go', perSecond: 8, slots: 16, prepare: () => goExample },
  http: {
    name: 'warren work',
    queue: 'http',
    perSecond: 8,
    slots: 16,
    prepare: () => async options => httpWorker(await startHandler(options.bank), options),
  },
};

const kinds = values.workers.split(',').map(key => KINDS[key] ?? assert.fail(`there is no worker ${key}`));
const queueNames = kinds.flatMap(({ queue }) => (queue === PAYROLLS ? [queue, SALARIES] : [queue]));
const faults = values.faults.split(',');
for (const name of faults) assert(name in PLAIN_FAULTS, `there is no fault ${name}`);
/** The nodes that run this release from their next start on. */
const upgraded = new Set<string>();

async function warren({ cluster }: PlainWorld, ...words: readonly string[]): Promise<string> {
  const address = cluster.nodes.map(({ grpc }) => `127.0.0.1:${grpc}`).join();
  return (await promisify(execFile)(process.execPath, [PROGRAM, ...words, '--address', address])).stdout;
}

/** Starts the handler that `warren work` calls, and returns its URL. */
async function startHandler(bank: number): Promise<string> {
  const server = createServer((request, response) =>
    json(request)
      .then(payment => pay(bank, (payment as Payment)[0][0], 'handler'))
      .then(
        () => response.end(),
        error => response.writeHead(500).end(String(error)),
      ),
  );
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
}

/** Follows docs/operate/upgrade.md. */
async function upgrade(world: PlainWorld): Promise<void> {
  const { cluster } = world;
  for (const { name } of cluster.nodes) {
    await delay(BETWEEN_RESTARTS_MS);
    upgraded.add(name);
    await PLAIN_FAULTS.restart!.run(world, name, []);
    await cluster.serving(name);
    await warren(world, 'cluster', 'members', '--wait');
  }
  await warren(world, 'cluster', 'finish-upgrade');
  progress('the upgrade is finished');
}

/** Returns the number of jobs that the operator has made ready. */
async function retryNow(world: PlainWorld): Promise<number> {
  const answers = await Promise.all(queueNames.map(queue => warren(world, 'messages', 'retry', queue)));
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
  await delay(Math.max(0, beganMs + minutes * MINUTE_MS - nowMs()));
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
  const leasesOf = (queue: string) => cluster.ask(client => client.api('GET', `warren/queues/%2F/${queue}/leases`));
  return ((await Promise.all(queueNames.map(leasesOf))) as LeaseRow[][]).flat().length;
}

/** Publishes while `meanwhile` runs. */
async function paying<Result>(
  all: Iterable<[Kind, Payments]>,
  hasKeys: boolean,
  meanwhile: Promise<Result>,
): Promise<Result> {
  const end = new AbortController();
  const publishers = Array.from(all, ([{ perSecond }, payments]) => payments.publish(perSecond, end.signal, hasKeys));
  const [result] = await Promise.all([meanwhile.finally(() => end.abort()), ...publishers]);
  return result;
}

async function payday(
  world: PlainWorld,
  programs: ReadonlyMap<Kind, ReturnType<Kind['prepare']>>,
): Promise<Criterion[]> {
  const { cluster } = world;
  const [bank, random] = [new Bank(), new SeededRandom(seed)];
  const addresses = cluster.nodes.map(({ grpc }) => `127.0.0.1:${grpc}`);
  const publisher = await connect(addresses, { timeoutMs: FINISH_MAX_MS, onError() {} });
  const options = { cluster, bank: await bank.open(), hasLeases: !values['no-leases'] };
  const [payments, workers] = [new Map<Kind, Payments>(), new Map<Kind, WorkerProcesses>()];
  const start = async (kind: Kind): Promise<void> => {
    const { name, queue, slots, hasThreads } = kind;
    payments.set(kind, new Payments(await publisher.jobs(queue), queue, bank, random.fork(queue)));
    workers.set(kind, new WorkerProcesses(cluster, queue, await programs.get(kind)!({ ...options, queue, slots })));
    const all = addresses.length * (hasThreads ? slots : 1);
    const areThere = async () => (await publisher.existingQueue(queue).count()).consumers === all;
    await eventually(`the workers of ${name}`, areThere, { timeoutMs: FINISH_MAX_MS, pauseMs: 500 });
  };
  try {
    await Promise.all(kinds.filter(kind => kind !== KINDS.batch).map(start));
    if (!values['no-upgrade']) await paying(payments, false, upgrade(world));
    await Promise.all(kinds.filter(kind => kind === KINDS.batch).map(start));
    const ofFaults = await paying(payments, true, hurt(world, bank, random.fork('faults')));
    const all = [...payments.values()];
    for (const one of all) one.hurry();
    const queues = await Promise.all(queueNames.map(queue => publisher.jobs(queue)));
    await waitAtMost(FINISH_MAX_MS, async () => (await jobsLeft(queues)) === 0);
    await waitAtMost(LAST_RENEWAL_MS, async () => (await leasesLeft(world)) === 0);
    const { unexplained, causes } = bank.runs.judge();
    const [forgotten, early] = [all.flatMap(one => one.forgottenIds), all.flatMap(one => one.earlyPayrolls)];
    for (const text of [...unexplained, ...forgotten, ...early]) progress(text);
    const sum = (of: (one: Payments) => number): number => all.reduce((total, one) => total + of(one), 0);
    return [
      note(
        'payments',
        sum(one => one.timesPaid.length),
      ),
      atLeast('payments that failed and were retried', causes.threw ?? 0, 1),
      atLeast(
        'publishes that repeated an id',
        sum(one => one.repeats),
        1,
      ),
      none('repeated ids that were stored again', forgotten.length),
      note(
        'publishes whose key was taken',
        sum(one => one.takenKeys),
      ),
      none('final jobs that ran before their parts', early.length),
      ...ofFaults,
      ...[...payments].flatMap(([kind, { timesPaid }]) => [
        note(`${kind.name}: payments`, timesPaid.length),
        none(`${kind.name}: lost`, timesPaid.filter(times => times === 0).length),
        none(`${kind.name}: paid twice`, timesPaid.filter(times => times > 1).length),
        none(`${kind.name}: workers that ended by themselves`, workers.get(kind)!.ended),
      ]),
      none('second runs without a failure', unexplained.length),
      none('jobs that are left, or have failed for good', await jobsLeft(queues)),
      none('leases that are left', await leasesLeft(world)),
    ];
  } finally {
    for (const group of workers.values()) group.kill();
    await publisher.close();
  }
}

await runAcceptance(`A payday of ${minutes} minutes, with seed ${seed}`, async () => {
  const programs = new Map(kinds.map(kind => [kind, kind.prepare()]));
  using builds = mkdtempDisposableSync(join(tmpdir(), 'warren-builds-'));
  const first = values['no-upgrade'] ? PROGRAM : buildCommit(builds.path, PREVIOUS_RELEASE);
  return await inPlainWorld(seed, world => payday(world, programs), {
    program: node => (upgraded.has(node) ? PROGRAM : first),
  });
});
