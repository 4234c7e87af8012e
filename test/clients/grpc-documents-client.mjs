// The examples for gRPC in Python and Go, with code that Debian's compilers make of `proto`: arguments are a file with
// their texts and three URLs; one line per behaviour on standard output. `kill N` there asks for kill -9 of a node.

import { spawn } from 'node:child_process';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { connect } from '../../dist/client/client.js';
import { behaviour, check, until } from './node-behaviours.mjs';

const [file, ...urls] = process.argv.slice(2);
const samples = JSON.parse(readFileSync(file, 'utf8'));
const folder = dirname(file);
const proto = resolve(import.meta.dirname, '../../proto');
const example = name => readFileSync(resolve(import.meta.dirname, '../../examples/grpc', name), 'utf8');
const addresses = urls.map(url => new URL(url).host);
const [address, ...others] = addresses;

/** Ends the program after as many lines, if it does not end by itself. */
async function linesOf(command, args, { lines = Number.POSITIVE_INFINITY, ...options }) {
  const child = spawn(command, args, { stdio: ['ignore', 'pipe', 'inherit'], ...options });
  const ended = new Promise((done, fail) => child.once('error', fail).once('close', done));
  const said = [];
  for await (const line of createInterface({ input: child.stdout })) {
    said.push(line);
    if (said.length === lines) child.kill();
  }
  const status = await ended;
  check(status === 0 || said.length === lines, `${command} ended with ${status}: ${said.join('; ')}`);
  return said;
}

await behaviour('python-publishes-nothing-twice-and-consumes', async () => {
  const sources = samples['docs/reference/grpc.md, Python'].match(/\S+\.proto\b/g);
  const plugin = '--plugin=protoc-gen-grpc_python=/usr/bin/grpc_python_plugin';
  await linesOf('protoc', ['-I', proto, plugin, '--python_out=.', '--grpc_python_out=.', ...sources], { cwd: folder });
  writeFileSync(join(folder, 'jobs.py'), example('jobs.py').replace('127.0.0.1:7672', address));
  const said = await linesOf('/usr/bin/python3', ['jobs.py'], { cwd: folder });
  check(said.slice(-3).join() === "b'one',b'two',done" && said.length === 5, said.join('; '));
});

await behaviour('go-publishes-and-consumes', async () => {
  const program = join(folder, 'go/src/jobs');
  mkdirSync(program, { recursive: true });
  symlinkSync(proto, join(program, 'proto'));
  await linesOf('sh', ['-ec', samples['docs/reference/grpc.md, Go']], { cwd: program });
  writeFileSync(join(program, 'main.go'), example('main.go').replace('127.0.0.1:7672', address));
  const env = {
    ...process.env,
    GO111MODULE: 'off',
    GOPATH: `${join(folder, 'go')}:/usr/share/gocode`,
    GOCACHE: join(folder, 'go-cache'),
  };
  await linesOf('go', ['build', '-o', 'jobs-program', 'jobs'], { cwd: program, env });
  const said = await linesOf(join(program, 'jobs-program'), [], { cwd: program, lines: 2 });
  check(said.join() === 'PUBLISH_STATUS_CONFIRMED,one', said.join('; '));
});

/** Starts the worker, which uses the modules that were generated above, and collects its lines. */
function startWorker(nodes) {
  const child = spawn('/usr/bin/python3', ['worker.py', ...nodes], {
    cwd: folder,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const said = [];
  createInterface({ input: child.stdout }).on('line', line => said.push(line));
  const says = start => until(`line '${start}'`, () => said.some(line => line.startsWith(start)));
  return { said, says, kill: () => child.kill('SIGKILL') };
}

/** Longer than a lease of 30 s, so that the job needs its renewals. */
const JOB_SECONDS = 40;

await behaviour('a-python-worker-keeps-its-job-when-its-node-is-killed', async () => {
  writeFileSync(join(folder, 'worker.py'), example('worker.py'));
  const warren = await connect(others);
  const queue = await warren.queue('exports', { track: '1D' });
  const resultOf = id => queue.result(id, { signal: AbortSignal.timeout(3 * JOB_SECONDS * 1_000) });
  const worker = startWorker(addresses);
  let rival;
  try {
    await queue.publish(`${JOB_SECONDS}`, { messageId: 'long' });
    await worker.says('begin long');
    // The rival gets the job if the queue takes it from the worker.
    rival = startWorker(others);
    await rival.says('consuming');
    console.log('kill 0');
    await worker.says('call failed: UNAVAILABLE');
    check((await resultOf('long')) === 'exported', 'the job has another result');
    const runs = [worker, rival].map(({ said }) => said.filter(line => line.endsWith(' long')).join());
    check(runs[0] === 'begin long,end long' && runs[1] === '', `the job did not run once: ${runs.join('; ')}`);
    check((await queue.status('long')).attempts === 1, 'the job has lost an attempt');

    rival.kill();
    await until('one consumer', async () => (await queue.count()).consumers === 1);
    await queue.publish('no number', { messageId: 'failing' });
    await until('retry', async () => (await queue.status('failing')).reason?.includes('invalid literal'));
    await queue.cancel('failing');
    await queue.publish('0', { messageId: 'next' });
    check((await resultOf('next')) === 'exported', 'the worker does not go on');

    await queue.delete();
    await worker.says('call failed: ABORTED CONSUMER_CANCELLED');
  } finally {
    worker.kill();
    rival?.kill();
    await warren.close();
  }
});
