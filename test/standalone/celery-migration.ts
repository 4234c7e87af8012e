import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs, promisify } from 'node:util';
import { providePython } from '../clients/libraries.ts';
import { memoryDirectory, provideRabbitMq, startRabbitMq } from '../harness/differential/rabbitmq.ts';
import { below, type Criterion, fact, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { disown, own } from '../harness/nodes/owned-processes.ts';
import { DevCluster, PROGRAM } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

/**
 * Follows the section on Celery in docs/operate/migration.md, from RabbitMQ 4.2, with the program that it prints. Two applications move at
 * once: one with classic queues, whose workers hold the countdowns, and one with quorum queues, whose countdowns wait for TTLs. Each has
 * a task with a countdown and a revoked one.
 *
 *   npm run long -- celery-migration [--install] [--countdown 100]
 */
const { values } = parseArgs({
  options: { install: { type: 'boolean', default: false }, countdown: { type: 'string', default: '100' } },
});
const COUNTDOWN_S = Number(values.countdown);
const LATE_S_MAX = 10;
const WAITING = { timeoutMs: 180_000 + COUNTDOWN_S * 1_000, pauseMs: 1_000 };
const PAGE = readFileSync(join(import.meta.dirname, '../../docs/operate/migration.md'), 'utf8');
const COPY_REVOCATIONS = /```python\n(.*?) {3}```/s.exec(PAGE)![1]!.replace(/^ {3}/gm, '');
const TYPES = ['classic', 'quorum'] as const;
const SHOP = `
import os, time
from celery import Celery

app = Celery("shop", broker=os.environ["BROKER"])
app.conf.broker_transport_options = {"confirm_publish": True}
app.conf.task_default_queue = os.environ["TYPE"]
app.conf.task_default_queue_type = os.environ["TYPE"]
app.conf.task_default_exchange_type = "topic"

@app.task
def pay(name, due):
    with open("runs", "a") as file:
        file.write(f"{name} {time.time() - due} {os.environ['BROKER']}\\n")
`;
const PUBLISH = `
from shop import *
due = time.time() + ${COUNTDOWN_S}
pay.apply_async([os.environ["TYPE"] + "-revoked", due], countdown=${COUNTDOWN_S - 2}).revoke()
pay.apply_async([os.environ["TYPE"], due], countdown=${COUNTDOWN_S})
`;

const cwd = memoryDirectory();
const run = promisify(execFile);
const optionsOf = (BROKER: string, TYPE: string) => ({ cwd, env: { ...process.env, BROKER, TYPE, C_FORCE_ROOT: '1' } });
const python = (broker: string, type: string, code: string) =>
  run(providePython(), ['-c', code], optionsOf(broker, type));

async function startWorker(broker: string, type: string): Promise<ChildProcess> {
  const words = ['-m', 'celery', '-A', 'shop', 'worker', '-n', type, '-l', 'info', '-c', '1'];
  const worker = spawn(providePython(), words, optionsOf(broker, type));
  own(worker.pid!);
  worker.once('exit', () => disown(worker.pid!));
  let log = '';
  for (const output of [worker.stdout, worker.stderr]) output.on('data', piece => (log += piece));
  await eventually('a worker', () => log.includes(' ready.') || worker.exitCode !== null, WAITING);
  if (worker.exitCode !== null) throw new Error(log);
  return worker;
}

const startWorkers = (broker: string) => Promise.all(TYPES.map(type => startWorker(broker, type)));
const stop = (workers: readonly ChildProcess[]) => Promise.all(workers.map(one => one.kill() && once(one, 'exit')));

function criteriaOfRuns(here: string): Criterion[] {
  const runs = readRuns();
  return TYPES.flatMap(type => {
    const own = runs.filter(([name]) => name === type);
    return [
      fact(`${type}: the task has run once, on Warren`, own.length === 1 && own[0]![2] === here),
      below(`${type}: seconds between its time and its run`, Math.abs(Number(own[0]![1])), LATE_S_MAX),
      fact(`${type}: the revoked task has not run`, !runs.some(([name]) => name === `${type}-revoked`)),
    ];
  });
}

const readRuns = (): string[][] =>
  readFileSync(join(cwd, 'runs'), 'utf8')
    .split('\n')
    .map(line => line.split(' '));

await runAcceptance('Celery moves from RabbitMQ with countdowns and revoked tasks', async () => {
  providePython();
  provideRabbitMq(values.install);
  writeFileSync(join(cwd, 'shop.py'), SHOP);
  writeFileSync(join(cwd, 'runs'), '');
  const [rabbit, cluster] = await Promise.all([startRabbitMq(), DevCluster.start()]);
  const warren = async (...words: readonly string[]): Promise<string> => {
    const { stdout, stderr } = await run(process.execPath, [
      PROGRAM,
      ...words,
      '--port-offset',
      `${cluster.portOffset}`,
    ]);
    return stdout + stderr;
  };
  const shown = async (...words: readonly string[]): Promise<string> => {
    const text = await warren(...words);
    progress(`warren ${words.slice(0, 2).join(' ')}\n${text}`);
    return text;
  };
  try {
    const [old, here] = [`amqp://guest:guest@127.0.0.1:${rabbit.amqp}`, cluster.url(cluster.nodes[0]!.name)];
    const from = ['--from', old, '--management', `http://127.0.0.1:${rabbit.management}`];
    const oldWorkers = await startWorkers(old);
    await shown('migrate', 'begin', ...from);
    await Promise.all(TYPES.map(type => python(old, type, PUBLISH)));
    for (const type of TYPES) await warren('shovels', 'pause', `bridge-of-${type}`);
    const newWorkers = await startWorkers(here);
    await python(here, 'classic', COPY_REVOCATIONS.replace('amqp://shop:secret@old-broker', old));
    await stop(oldWorkers);
    for (const type of TYPES) await warren('shovels', 'resume', `bridge-of-${type}`);
    const [plan, status] = [await shown('migrate', 'plan', ...from), await shown('migrate', 'status')];
    let safeChecks = 0;
    const isSafe = async (): Promise<boolean> => {
      safeChecks = (await warren('migrate', 'status')).includes('do not finish yet') ? 0 : safeChecks + 1;
      return safeChecks === 2;
    };
    await eventually('status to allow the finish', isSafe, { ...WAITING, pauseMs: 6_000 });
    const finish = await shown('migrate', 'finish');
    await eventually('the tasks', () => TYPES.every(type => readRuns().some(([name]) => name === type)), WAITING);
    await stop(newWorkers);
    const namesQueue = (text: string): boolean => /safe to finish.* by \d.*\n +queue 'celery_delayed_\d+'/.test(text);
    return [
      fact('plan names the revocations and the countdowns', /revocations/.test(plan) && namesQueue(plan)),
      fact('status names the countdowns', /do not finish yet/.test(status) && namesQueue(status)),
      fact('finish has no warning', !/warning/.test(finish)),
      ...criteriaOfRuns(here),
    ];
  } finally {
    await cluster.stop();
    await rabbit.stop();
  }
});
