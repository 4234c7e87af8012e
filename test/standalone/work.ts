import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { connect, type Warren } from '../../src/client/client.ts';
import { LEASE_MS } from '../../src/message/job-lease.ts';
import { pathWithPython } from '../clients/libraries.ts';
import { startWork } from '../harness/clients/work-process.ts';
import { samplesIn } from '../harness/documents/samples.ts';
import {
  atLeast,
  below,
  type Criterion,
  fact,
  none,
  note,
  progress,
  runAcceptance,
  speed,
} from '../harness/load/acceptance.ts';
import { freePort } from '../harness/nodes/free-port.ts';
import { startLoadBalancer, withHttpPort } from '../harness/nodes/load-balancer.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { OwnProgram } from '../harness/process/own-program.ts';
import { processorSeconds } from '../harness/process/process-resources.ts';
import { delay, eventually, nowMs } from '../harness/waiting.ts';

/**
 * `warren work`: the handlers of the manual, its speed, and jobs that pass faults of nodes and deployments of their handler. Needs Flask,
 * gunicorn, Go and PHP.
 *
 *   npm run long -- work [--only handlers|speed|outage|faults] [--jobs 2000] [--faults 20] [--deployments 5] [--quick-jobs 60000]
 */
const { values } = parseArgs({
  options: {
    only: { type: 'string' },
    jobs: { type: 'string', default: '2000' },
    faults: { type: 'string', default: '20' },
    deployments: { type: 'string', default: '5' },
    'quick-jobs': { type: 'string', default: '60000' },
  },
});
const CONCURRENCY = 100;
const JOB_SECONDS_MAX = 20;
/** In turn, a freeze ends before and after the client and the other nodes have given the node up. */
const FREEZES_MS = [6_000, 20_000];
const SLEEPING_HANDLER = `
import time
from flask import Flask, request
app = Flask(__name__)

@app.post("/")
def sleep():
    with open("runs", "a") as runs:
        runs.write(f"{request.headers['webhook-id']} {request.headers['webhook-attempt']}\\n")
    time.sleep(float(request.data))
    return request.headers["webhook-id"]
`;

const cwd = mkdtempSync(join(tmpdir(), 'warren-work-'));
process.once('exit', () => rmSync(cwd, { recursive: true, force: true }));
const env = { PATH: pathWithPython() };
const host = `127.0.0.1:${await freePort()}`;
const workOn = (queue: string, address: string, concurrency = CONCURRENCY): OwnProgram =>
  startWork([queue, '--url', `http://${host}/`, '--address', address, '--concurrency', `${concurrency}`]);
const addressesOf = ({ nodes }: ServerCluster): string[] => nodes.map(({ grpc }) => `127.0.0.1:${grpc}`);

/** Runs each handler of the manual with the command in its first line. */
async function handlers(cluster: ServerCluster, warren: Warren): Promise<Criterion[]> {
  const samples = samplesIn('python', 'go', 'php');
  const jobs = await warren.jobs('reports', { attempts: 1 });
  const criteria: Criterion[] = [];
  for (const [language, file] of Object.entries({ Python: 'handler.py', Go: 'handler.go', PHP: 'handler.php' })) {
    const code = samples.get(`docs/use/http-workers.md, ${language}`)!.replaceAll('127.0.0.1:8080', host);
    writeFileSync(join(cwd, file), code);
    const work = workOn('reports', addressesOf(cluster).join(), 10);
    const handler = new OwnProgram('sh', ['-c', /(?:#|\/\/) (.*)/.exec(code)![1]!], { cwd, env });
    const id = `${language}-17`;
    const job = await jobs.publish({ pages: 3 }, { id });
    const result = await job.result({ signal: AbortSignal.timeout(300_000) }).catch(cause => {
      throw new Error(`${language}: ${work.said}${handler.said}`, { cause });
    });
    await warren.existingQueue('reports').publish('no JSON', { messageId: language });
    const failure = await jobs.job(language).result().then(String, String);
    criteria.push(
      fact(
        `the handler in ${language} returns its result`,
        JSON.stringify(result) === JSON.stringify({ id, pages: 3 }),
      ),
      fact(`the handler in ${language} fails a bad job`, /is failed: [45]\d\d /.test(failure)),
    );
    await work.stop();
    await handler.kill();
  }
  return criteria;
}

async function quickJobs(cluster: ServerCluster, warren: Warren): Promise<Criterion[]> {
  const count = Number(values['quick-jobs']);
  const jobs = await warren.jobs('quick');
  for (let i = 0; i < count; i += 1_000) await Promise.all(Array.from({ length: 1_000 }, () => jobs.publish({})));
  const program = `let calls = 0, beganMs;
    http.createServer((request, response) => {
      response.end();
      beganMs ??= performance.now();
      if (++calls === ${count}) console.log('ms', performance.now() - beganMs, 'done');
    }).listen(${host.split(':')[1]}, '127.0.0.1');`;
  const handler = new OwnProgram(process.execPath, ['-e', program]);
  const work = workOn('quick', addressesOf(cluster).join());
  await handler.says('done');
  const peakKib = Number(/^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${work.child.pid}/status`, 'latin1'))![1]);
  const seconds = processorSeconds(work.child.pid!);
  await work.stop();
  await handler.kill();
  return [
    speed(atLeast('jobs per second', Math.round((count * 1_000) / Number(handler.said.split(' ')[1])), 3_000)),
    note('CPU of warren work for each job', `${Math.round((seconds * 1e6) / count)} µs`),
    below('its peak memory', peakKib / 1_024, 150, ' MiB'),
    none('jobs left in the queue', (await warren.existingQueue('quick').count()).messages),
  ];
}

/** The only node is down for longer than a lease. One job ends meanwhile, after its handler has stopped listening, and one later. */
async function outage(cluster: ServerCluster, warren: Warren): Promise<Criterion[]> {
  const jobs = await warren.jobs('outage');
  const calls: ServerResponse[] = [];
  const handler = createServer((request, response) => request.resume() && calls.push(response));
  const listen = (): unknown => handler.listen(Number(host.split(':')[1]), '127.0.0.1');
  const work = workOn('outage', addressesOf(cluster).join());
  listen();
  await jobs.publish(1, { id: 'early' });
  await eventually('the first job', () => calls[0]);
  handler.close();
  await jobs.publish(2, { id: 'late' });
  await work.says('is not listening');
  listen();
  await eventually('the second job', () => calls[1]);
  await cluster.stopNode('warren-0');
  calls[0]!.end('early');
  // A consumer that stops waits for the time of a lease, and its last renewal as long again.
  await delay(2 * LEASE_MS + 10_000);
  const isOpen = !calls[1]!.destroyed;
  await cluster.revive('warren-0');
  await cluster.allServing();
  calls[1]!.end('late');
  const signal = AbortSignal.timeout(60_000);
  const results = await Promise.all(['early', 'late'].map(id => jobs.job(id).result({ signal }).catch(String)));
  await work.kill();
  handler.close();
  return [
    fact('a request stays open in an outage of the cluster', isOpen),
    fact('jobs that end in and after the outage run once', results.join() === 'early,late' && calls.length === 2),
  ];
}

async function hurt(cluster: ServerCluster, node: string, round: number): Promise<void> {
  const how = (['SIGKILL', 'SIGSTOP', 'SIGTERM'] as const)[round % 3]!;
  progress(`fault ${round + 1}: ${how} to ${node}`);
  if (how === 'SIGSTOP') {
    cluster.kill(node, how);
    await delay(FREEZES_MS[round % 2]!);
    cluster.kill(node, 'SIGCONT');
  } else {
    await cluster.stopNode(node, how);
    await cluster.revive(node);
  }
  await cluster.allServing();
}

async function faults(cluster: ServerCluster, warren: Warren): Promise<Criterion[]> {
  const [count, rounds, deployments] = [Number(values.jobs), Number(values.faults), Number(values.deployments)];
  const jobs = await warren.jobs('sleeps');
  writeFileSync(join(cwd, 'sleeping.py'), SLEEPING_HANDLER);
  writeFileSync(join(cwd, 'runs'), '');
  const runs = (): string[] => readFileSync(join(cwd, 'runs'), 'utf8').split('\n').slice(0, -1);
  const startHandler = () =>
    new OwnProgram('gunicorn', ['--bind', host, '--threads', `${CONCURRENCY}`, 'sleeping:app'], { cwd, env });
  const balancer = await startLoadBalancer(cluster);
  const work = workOn('sleeps', balancer.address);
  let handler = startHandler();
  work.child.stderr!.pipe(process.stderr);
  const ids: string[] = [];
  let deployed = 0;
  for (let round = 0; round < rounds; round++) {
    const before = ids.length;
    while (ids.length < (count * (round + 1)) / rounds) ids.push(`job-${ids.length}`);
    const secondsOf = (i: number): number => (((i * 37) % 100) + 1) * (JOB_SECONDS_MAX / 100);
    await Promise.all(ids.slice(before).map((id, i) => jobs.publish(secondsOf(i), { id })));
    await eventually('new jobs to run', () => runs().length > before + (ids.length - before) / 4);
    // Three of four faults hit the node of the worker, and the others the leader of its queue.
    const node = round % 4 === 3 ? await cluster.leaderOf('sleeps') : balancer.lastNode();
    const fault = hurt(cluster, node, round);
    if (deployed < Math.floor(((round + 1) * deployments) / rounds)) {
      progress(`deployment ${++deployed}`);
      await handler.stop();
      await delay(1_000);
      handler = startHandler();
    }
    await fault;
  }
  const signal = AbortSignal.timeout(120_000);
  const results = await Promise.all(ids.map(id => jobs.job(id).result({ signal }).catch(String)));
  const states = await Promise.all(ids.map(id => jobs.job(id).status()));
  const exitCode = await work.stop();
  await handler.stop();
  balancer.close();
  return [
    note('jobs, faults, deployments', `${ids.length}, ${rounds}, ${deployed}`),
    none('jobs without their result', results.filter((result, i) => result !== ids[i]).length),
    none('second runs', runs().length - new Set(runs().map(line => line.split(' ')[0])).size),
    none('jobs that have lost an attempt', states.filter(({ attempts }) => attempts !== 1).length),
    fact('warren work has never ended before its SIGTERM', exitCode === 0),
  ];
}

await runAcceptance('warren work', async () => {
  const criteria: Criterion[] = [];
  for (const [name, part, nodes] of [
    ['handlers', handlers, 1],
    ['speed', quickJobs, 1],
    ['outage', outage, 1],
    ['faults', faults, 3],
  ] as const) {
    if ((values.only ?? name) !== name) continue;
    const [beganMs, cluster] = [nowMs(), await ServerCluster.start({ nodes, configuration: withHttpPort })];
    const warren = await connect(addressesOf(cluster), { onError: () => {} });
    criteria.push(...(await part(cluster, warren).finally(() => warren.close().then(() => cluster.stop()))));
    progress(`${name}: ${Math.round((nowMs() - beganMs) / 1_000)} s`);
  }
  return criteria;
});
