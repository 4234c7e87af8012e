import { existsSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { connect } from 'amqplib';
import type { LeaseRow } from '../../src/http-api/queues.ts';
import { type Random, SeededRandom } from '../../src/lib/random.ts';
import { installPackages } from '../clients/programs.ts';
import { runFault, shuffled } from '../harness/chaos/chaos-run.ts';
import { PLAIN_FAULTS, type PlainWorld } from '../harness/chaos/faults.ts';
import { inPlainWorld } from '../harness/chaos/plain-world.ts';
import { celeryTool, provideCelery } from '../harness/clients/celery-tools.ts';
import { atLeast, type Criterion, none, note, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { Bank } from '../harness/orders/bank.ts';
import { LeasedWorkers, WORKER_KINDS, type WorkerKind } from '../harness/orders/leased-workers.ts';
import { Operator } from '../harness/orders/operator.ts';
import { delay, eventually, nowMs } from '../harness/waiting.ts';

/**
 * AMQP workers with leases run tasks of up to 20 s on three nodes, of which one at a time is killed, frozen, cut off or restarted. The workers
 * can always reach the two others, so no fault excuses a second run.
 *
 *   npm run long -- amqp-leases [--install] [--workers prefork,threads,go] [--tasks 5000] [--faults 30] [--seed 1] [--python PATH] [--no-leases]
 *
 * `--no-leases` shows that the test finds second runs.
 */
const { values } = parseArgs({
  options: {
    install: { type: 'boolean', default: false },
    workers: { type: 'string', default: WORKER_KINDS.join() },
    tasks: { type: 'string', default: '5000' },
    faults: { type: 'string', default: '30' },
    seed: { type: 'string', default: '1' },
    python: { type: 'string', default: celeryTool('python') },
    'no-leases': { type: 'boolean', default: false },
  },
});
const [tasks, faults, seed] = [Number(values.tasks), Number(values.faults), Number(values.seed)];
const KINDS = ['stop', 'kill', 'isolated', 'restart'];
const TASK_MAX_MS = 20_000;
const SLOTS = 40;
/** The first freeze outlasts the node's death and the lease that follows it, so a worker must notice it. */
const LONG_FREEZE_MS = 45_000;
const FINISH_MAX_MS = 300_000;
/** Less than a lease lasts, so one that is merely no longer renewed counts as left. */
const LAST_RENEWAL_MS = 10_000;

/** Short tasks are more frequent than long ones. */
async function publish({ cluster }: PlainWorld, bank: Bank, ids: readonly string[], random: Random): Promise<void> {
  const connection = await connect(cluster.url(cluster.nodes[0]!.name));
  const channel = await connection.createConfirmChannel();
  for (const id of ids) {
    const lengthMs = TASK_MAX_MS * random.next() ** 2;
    bank.of(id).during = () => delay(lengthMs);
    const properties = { persistent: true, messageId: id, contentType: 'application/json', contentEncoding: 'utf-8' };
    const body = Buffer.from(JSON.stringify([[id], {}, {}]));
    channel.sendToQueue('jobs', body, { ...properties, headers: { task: 'step', id } });
  }
  await channel.waitForConfirms();
  await connection.close();
}

async function waitAtMost(forMs: number, isSo: () => Promise<boolean>): Promise<void> {
  for (const endMs = nowMs() + forMs; nowMs() < endMs && !(await isSo()); ) await delay(200);
}

async function underFaults(world: PlainWorld, kind: WorkerKind): Promise<Criterion[]> {
  const { cluster } = world;
  const [bank, operator, random] = [new Bank(), new Operator(cluster, '%2F'), new SeededRandom(seed).fork(kind)];
  await operator.ask('PUT', 'queues/%/jobs', { durable: true, arguments: { 'x-track': '1D' } });
  const queue = () => operator.ask<{ consumers: number; messages: number }>('GET', 'queues/%/jobs');
  const leases = () => operator.ask<LeaseRow[]>('GET', 'warren/queues/%/jobs/leases');
  const options = { cluster, python: values.python, slots: SLOTS, hasLeases: !values['no-leases'] };
  const workers = new LeasedWorkers(kind, { ...options, bank: await bank.open() });
  try {
    await eventually('the workers', async () => (await queue()).consumers === 3, { timeoutMs: FINISH_MAX_MS });
    const ids = Array.from({ length: tasks }, (_, i) => `task-${i}`);
    const names = shuffled(
      Array.from({ length: faults }, (_, i) => KINDS[i % KINDS.length]!),
      random,
    );
    const deaths: string[] = [];
    for (const [i, name] of names.entries()) {
      await publish(world, bank, ids.slice((i * tasks) / faults, ((i + 1) * tasks) / faults), random);
      await delay(random.integer(500, 3_000));
      // Short faults end during an election, and long ones after the node is declared dead.
      const usualMs = random.next() < 0.5 ? random.integer(11_000, 15_000) : random.integer(200, 3_000);
      const faultMs = (): number => (i === names.indexOf('stop') ? LONG_FREEZE_MS : usualMs);
      await runFault({ ...world, faultMs }, name, PLAIN_FAULTS[name]!, [], deaths);
      progress(`${kind}: ${bank.runs.jobs} tasks have begun; ${bank.runs.judge().unexplained.length} twice`);
    }
    const unfinished = (): number => ids.filter(id => bank.of(id).ended === 0).length;
    const isOver = async () => (await queue()).messages === 0 && (await leases()).length === 0;
    await waitAtMost(FINISH_MAX_MS, async () => unfinished() === 0);
    await waitAtMost(LAST_RENEWAL_MS, isOver);
    const { unexplained } = bank.runs.judge();
    for (const text of unexplained) progress(text);
    return [
      note('tasks', tasks),
      note('faults', faults),
      atLeast('connections that workers have lost', workers.losses, 1),
      none('tasks that have not run to their end', unfinished()),
      none('tasks that ran twice', unexplained.length),
      none('leases that are left', (await leases()).length),
      none('messages that are left', (await queue()).messages),
      none('workers that ended by themselves', workers.ended),
      none('nodes that ended by themselves', deaths.length),
    ].map(criterion => ({ ...criterion, name: `${kind}: ${criterion.name}` }));
  } finally {
    workers.kill();
  }
}

await runAcceptance(`AMQP workers with leases, with seed ${seed}`, async () => {
  const kinds = WORKER_KINDS.filter(kind => values.workers.split(',').includes(kind));
  if (kinds.some(kind => kind !== 'go')) provideCelery(values.install);
  if (kinds.includes('go') && values.install && !existsSync('/usr/share/gocode/src/github.com/rabbitmq/amqp091-go'))
    installPackages(['golang-github-rabbitmq-amqp091-go-dev', 'golang-go']);
  const criteria: Criterion[] = [];
  for (const kind of kinds)
    criteria.push(...(await inPlainWorld(seed, world => underFaults(world, kind), { hasHttp: true })));
  return criteria;
});
