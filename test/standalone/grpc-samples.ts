import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect, type Warren } from '../../src/client/client.ts';
import { samplesIn } from '../harness/documents/samples.ts';
import { type Criterion, fact, note, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { startLoadBalancer, withHttpPort } from '../harness/nodes/load-balancer.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { OwnProgram } from '../harness/process/own-program.ts';
import { eventually } from '../harness/waiting.ts';

/**
 * The samples in `examples/grpc`, with the code that the manual's commands generate. Needs Python, `protoc`,
 * Go 1.27, and the registries of Python and Go.
 *
 *   npm run long -- grpc-samples
 */
const ROOT = join(import.meta.dirname, '../..');
/** Longer than a lease of 30 s, so that the job needs its renewals. */
const LONG_JOB_SECONDS = 40;
const [PROCESSES, THREADS, JOBS_OF_THREAD] = [4, 4, 25];
/** The module is loaded before the fork, as with `gunicorn --preload`. Each job is published twice. */
const FORKING_SERVER = `
import os, sys, jobs
from concurrent.futures import ThreadPoolExecutor
jobs.ADDRESSES = sys.argv[1:]
def publish(thread):
    for number in [*range(${JOBS_OF_THREAD})] * 2:
        jobs.publish("forks", f"{os.getpid()}-{thread}-{number}", b"")
for _ in range(${PROCESSES}):
    if os.fork() == 0:
        list(ThreadPoolExecutor().map(publish, range(${THREADS})))
        sys.exit()
sys.exit(any([os.wait()[1] for _ in range(${PROCESSES})]))
`;

const directory = mkdtempSync(join(tmpdir(), 'warren-grpc-'));
process.once('exit', () => rmSync(directory, { recursive: true, force: true }));
const [tools, cwd] = [join(directory, 'tools'), join(directory, 'program')];
const env = { ...process.env, PATH: `${tools}/bin:${process.env.PATH}`, GOBIN: `${tools}/bin`, CGO_ENABLED: '0' };
const run = (commands: string): string => execFileSync('sh', ['-ec', commands], { cwd, env, encoding: 'utf8' }).trim();
const python = (...words: string[]): OwnProgram => new OwnProgram('python', words, { cwd, env });

function install(): Criterion[] {
  const samples = samplesIn('sh');
  cpSync(join(ROOT, 'examples/grpc'), cwd, { recursive: true });
  cpSync(join(ROOT, 'proto'), join(cwd, 'proto'), { recursive: true });
  progress('installing');
  run(`python3 -m venv ${tools}`);
  run(samples.get('docs/reference/grpc.md, Python')!);
  run(`${samples.get('docs/reference/grpc.md, Go')!}go vet . && go build -o sample .`);
  return [
    note('grpcio', run('python -c "import grpc; print(grpc.__version__)"')),
    note('gRPC for Go', run('go list -m -f {{.Version}} google.golang.org/grpc')),
  ];
}

async function publishers(warren: Warren, addresses: string[]): Promise<Criterion[]> {
  await Promise.all(['jobs', 'forks'].map(name => warren.jobs(name)));
  const go = new OwnProgram(join(cwd, 'sample'), [addresses[0]!]);
  await go.says('one');
  await go.kill();
  writeFileSync(join(cwd, 'forking.py'), FORKING_SERVER);
  const server = python('forking.py', ...addresses);
  const isConfirmed = (await server.ended) === 0;
  const { messages } = await warren.existingQueue('forks').count();
  return [
    fact('main.go publishes and consumes a job', go.said === 'one\n', go.said.trim()),
    fact(
      'jobs.py stores each job once, from threads of forked processes',
      isConfirmed && messages === PROCESSES * THREADS * JOBS_OF_THREAD,
      `${messages} ${server.said}`.trim(),
    ),
  ];
}

async function worker(cluster: ServerCluster, warren: Warren, addresses: string[]): Promise<Criterion[]> {
  await warren.jobs('exports');
  const queue = warren.existingQueue('exports');
  const balancer = await startLoadBalancer(cluster);
  const worker = python('worker.py', balancer.address);
  const begin = async (id: string, seconds: number): Promise<void> => {
    await queue.publish(`${seconds}`, { messageId: id });
    await worker.says(`begin ${id}`);
  };
  const ranOnce = async (id: string): Promise<boolean> =>
    (await queue.result(id, { signal: AbortSignal.timeout(120_000) })) === 'exported' &&
    (await queue.status(id)).attempts === 1 &&
    worker.said.split(`begin ${id}`).length === 2;
  const publisher = python('jobs.py', ...addresses);
  await publisher.ended;
  const criteria = [
    fact('jobs.py gets the result of worker.py', publisher.said === 'exported\n', publisher.said.trim()),
  ];

  for (const signal of ['SIGKILL', 'SIGSTOP'] as const) {
    await begin(signal, LONG_JOB_SECONDS);
    const node = balancer.lastNode();
    cluster.kill(node, signal);
    criteria.push(
      fact(`behind one address, worker.py keeps its job after ${signal} of its node`, await ranOnce(signal)),
    );
    await cluster.stopNode(node);
    await cluster.revive(node);
    await cluster.allServing();
  }

  await queue.publish('no number', { messageId: 'failing' });
  await eventually('the reason of a failure', async () =>
    (await queue.status('failing')).reason?.includes('invalid literal'),
  );
  await queue.cancel('failing');

  await begin('last', 3);
  await queue.publish('0', { messageId: 'later' });
  const hasStopped = (await worker.stop()) === 0 && (await ranOnce('last'));
  const { state, attempts } = await queue.status('later');
  criteria.push(
    fact('at SIGTERM, it finishes its job, and takes no other', hasStopped && state === 'waiting' && attempts === 0),
  );
  balancer.close();
  progress(worker.said);
  return criteria;
}

await runAcceptance('The samples for gRPC', async () => {
  const versions = install();
  const cluster = await ServerCluster.start({ configuration: withHttpPort });
  const addresses = cluster.nodes.map(({ grpc }) => `127.0.0.1:${grpc}`);
  const warren = await connect(addresses, { onError: () => {} });
  try {
    return [...versions, ...(await publishers(warren, addresses)), ...(await worker(cluster, warren, addresses))];
  } finally {
    await warren.close();
    await cluster.stop();
  }
});
