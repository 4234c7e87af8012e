// The samples of docs/use/frameworks: arguments are a folder with the packages from npm, the name of a page, a file with the samples and
// three broker URLs; one line per behaviour. Each page has a worker, which calls `charge`, and a publisher. `kill N` on standard
// output asks for kill -9 of a node.

import { spawn, spawnSync } from 'node:child_process';
import { readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import amqp from 'amqplib';
import { providePython } from './libraries.ts';
import { behaviour, check, until } from './node-behaviours.mjs';
import { declareQueues } from './sample-queues.mjs';

const [folder, name, file, ...urls] = process.argv.slice(2);
const samples = JSON.parse(readFileSync(file, 'utf8'));
const ROOT = join(import.meta.dirname, '../..');
const LIMIT_MS = 60_000;
const PYTHON = providePython();

/** A program in JavaScript that calls the publisher of a sample. */
const calling = module => (order, customer) => [
  process.execPath,
  '-e',
  `import('./${module}').then(({ publish }) => publish(${order}, '${customer}')).then(() => process.exit(0))`,
];

const CONNECTION = { 'jobs.js': 'amqplib.md, amqplib with amqp-connection-manager' };

const PAGES = {
  nestjs: {
    files: {
      'queues.ts': 'nestjs.md, Providers',
      'charges.ts': 'nestjs.md, A service',
      'charges.test.ts': 'nestjs.md, Its test',
      'jobs.ts': 'nestjs.md, The AMQP transport',
      'worker.ts': 'nestjs.md, Worker',
      'publisher.ts': 'nestjs.md, Publisher',
    },
    prepare: compile,
    test: [process.execPath, 'out/charges.test.js'],
    worker: [process.execPath, 'out/worker.js'],
    publish: calling('out/publisher.js'),
  },
  amqplib: {
    files: { ...CONNECTION, 'worker.js': 'amqplib.md, Worker', 'publisher.js': 'amqplib.md, Publisher' },
    worker: [process.execPath, 'worker.js'],
    publish: calling('publisher.js'),
  },
  celery: {
    // The sample uses Celery's own retries.
    attempts: 4,
    hasLease: true,
    prefix: 'raised ConnectionError: ',
    files: {
      ...CONNECTION,
      'shop.py': 'celery.md, Worker',
      'publisher.py': 'celery.md, Publisher',
      'publisher.js': 'celery.md, Publish from Node.js',
    },
    worker: [PYTHON, '-m', 'celery', '-A', 'shop', 'worker', '-c', '2'],
    publish: (order, customer) => (order === 17 ? [PYTHON, 'publisher.py'] : calling('publisher.js')(order, customer)),
  },
};
const page = PAGES[name];

/** The samples of every page call it: order 13 fails, order 41 takes longer than the death of a node, and others take a moment. */
const CHARGES = {
  'charge.js': `import { setTimeout as after } from 'node:timers/promises';
export async function charge(order) {
  console.log('begin', order);
  await after(order === 41 ? 3_000 : 100);
  if (order === 13) throw new Error('the card has expired');
  console.log('end', order);
}
`,
  // Celery redirects sys.stdout to its log.
  'charge.py': `import os, time
def charge(order):
    os.write(1, b"begin %d\\n" % order)
    time.sleep(3 if order == 41 else 0.1)
    if order == 13:
        raise ConnectionError("the card has expired")
    os.write(1, b"end %d\\n" % order)
`,
};

/** The sample with the addresses of the nodes here. That of Celery would retry for 20 minutes. */
const atHome = code =>
  code
    .replaceAll(/10\.0\.0\.(\d):5672/g, (_, number) => new URL(urls[number - 1]).host)
    .replace('max_retries=50', 'max_retries=3');

const write = (path, code) => writeFileSync(join(folder, path), code);

/** Compiles the samples as a new project of NestJS does, with their types checked. */
function compile() {
  for (const [name, path] of Object.entries({ warren: '.', 'warren-client': 'integrations/node' })) {
    rmSync(join(folder, 'node_modules', name), { force: true });
    symlinkSync(join(ROOT, path), join(folder, 'node_modules', name));
  }
  const decorators = { experimentalDecorators: true, emitDecoratorMetadata: true };
  const module = {
    target: 'es2022',
    module: 'nodenext',
    skipLibCheck: true,
    strict: true,
    allowJs: true,
    outDir: 'out',
  };
  const types = { types: ['node'], typeRoots: [join(ROOT, 'node_modules/@types')] };
  const compilerOptions = { ...decorators, ...module, ...types };
  write('tsconfig.json', JSON.stringify({ compilerOptions, files: ['worker.ts', 'publisher.ts', 'charges.test.ts'] }));
  const { status, stdout } = spawnSync(join(ROOT, 'node_modules/.bin/tsc'), { cwd: folder, encoding: 'utf8' });
  check(status === 0, stdout);
}

/** Starts a program in a process group of its own, whose lines are collected. */
function start([program, ...words]) {
  const env = { ...process.env, C_FORCE_ROOT: '1' };
  const child = spawn(program, words, { cwd: folder, env, detached: true, stdio: ['ignore', 'pipe', 'pipe'] });
  const lines = [];
  for (const stream of [child.stdout, child.stderr]) {
    createInterface({ input: stream }).on('line', line => lines.push(line));
  }
  const ended = new Promise(resolve => child.once('close', resolve));
  return { child, lines, ended };
}

async function publish(order, customer = 'acme') {
  const { lines, ended } = start(page.publish(order, customer));
  check((await ended) === 0, `the publisher failed: ${lines.join(' ')}`);
}

// The samples connect to the first node first, which is killed.
const connection = await amqp.connect(urls[1]);
const channel = await connection.createChannel();
await declareQueues(channel, samples);
write(
  'package.json',
  JSON.stringify({ ...JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')), type: 'module' }),
);
for (const [path, code] of Object.entries(CHARGES)) write(path, code);
/** Each job needs the release that the connection of the worker names. */
const needing = code => code.replace(/\bheaders[=:] ?\{/, "$& 'x-needs-release': '1.43',");
for (const [path, sample] of Object.entries(page.files)) {
  const code = atHome(samples[`docs/use/frameworks/${sample}`]);
  write(path, path.startsWith('publisher') ? needing(code) : code);
}
page.prepare?.();
const worker = start(page.worker);
const times = line => worker.lines.filter(each => each === line).length;
const has = (line, count = 1) =>
  until(`line "${line}"`, () => times(line) >= count, LIMIT_MS).catch(error => {
    throw new Error(`${error.message}: ${worker.lines.slice(-20).join(' ')}`);
  });

if (page.test !== undefined)
  await behaviour('the-test-of-a-job-queue-passes', async () => {
    const { lines, ended } = start(page.test);
    check((await ended) === 0 && lines.includes('end 17'), lines.join(' '));
  });

await behaviour('a-job-is-done', async () => {
  await publish(17);
  await has('end 17');
});

await behaviour('a-job-that-fails-is-retried-and-keeps-its-reason', async () => {
  await publish(13);
  const letter = await until('failed job', () => channel.get('jobs.failed', { noAck: true }), LIMIT_MS);
  const reason = letter.properties.headers['x-failure-reason'];
  const { attempts = 10, prefix = '' } = page;
  check(
    times('begin 13') === attempts && reason === `${prefix}the card has expired`,
    `${times('begin 13')} attempts: ${reason}`,
  );
});

await behaviour('jobs-of-a-customer-keep-their-order', async () => {
  for (const order of [21, 22, 23]) await publish(order);
  await has('end 23');
  const seen = worker.lines.filter(line => /^(begin|end) 2\d$/.test(line));
  check(`${seen}` === 'begin 21,end 21,begin 22,end 22,begin 23,end 23', `${seen}`);
});

await behaviour('a-job-whose-node-is-killed-is-done', async () => {
  await publish(41);
  await has('begin 41');
  console.log('kill 0');
  const runs = page.hasLease ? 1 : 2;
  await has('end 41', runs);
  // This job of the same customer waits until the first one is acknowledged.
  await publish(42);
  await has('end 42');
  check(times('begin 41') === runs, `${times('begin 41')} runs`);
});

await behaviour('a-worker-finishes-its-job-before-it-stops', async () => {
  await publish(31);
  await has('begin 31');
  worker.child.kill('SIGTERM');
  await worker.ended;
  check(times('end 31') === 1, 'it did not finish');
  check((await channel.checkQueue('jobs')).messageCount === 0, 'the job came back');
});

if (worker.child.exitCode === null && worker.child.signalCode === null) process.kill(-worker.child.pid, 'SIGKILL');
for (const queue of ['jobs', 'jobs.failed']) await channel.deleteQueue(queue);
await connection.close();
process.exit(0);
