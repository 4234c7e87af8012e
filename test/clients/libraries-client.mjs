// The programs of examples/libraries, and Celery's sample: arguments are a file with the texts of samples and three broker URLs; one line
// per behaviour. Each program publishes a job, and works. Workers are restarted while there are jobs: each job is done once. Celery may repeat a task.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import amqp from 'amqplib';
import { goModule, JAVAC, provideJars, providePython } from './libraries.ts';
import { behaviour, check, until } from './node-behaviours.mjs';
import { declareQueues } from './sample-queues.mjs';

const [file, ...urls] = process.argv.slice(2);
const samples = JSON.parse(readFileSync(file, 'utf8'));
const EXAMPLES = join(import.meta.dirname, '../../examples/libraries');
const folder = mkdtempSync(join(tmpdir(), 'libraries-'));
const JARS = provideJars();
/** For each worker. It is stopped when it has done some of them. */
const JOBS = 20;
const RESTARTS = 6;
const LIMIT_MS = 120_000;
const GRACE_MS = 30_000;
/** With a limit of 2, a job is given up when it ends its worker for the fifth time, or for the third time if the connection breaks. */
const DELIVERY_LIMIT = 2;
const ENDS_MAX = 5;
const REASON = 'the card has expired';

// The function `work` of each language: the job "fails" fails, and "poison" ends the worker.
const PYTHON_WORK = `
import os, time
def work(body):
    open("began", "a").write(body.decode() + "\\n")
    if body == b"fails":
        raise ValueError("${REASON}")
    if body == b"poison":
        os._exit(1)
    time.sleep(0.02)
    open("done", "a").write(body.decode() + "\\n")
`;
const PHP_WORK = `<?php
require_once 'PhpAmqpLib/autoload.php';
function work($body) {
    file_put_contents('began', "$body\\n", FILE_APPEND);
    if ($body === 'fails') throw new Exception('${REASON}');
    if ($body === 'poison') posix_kill(posix_getpid(), SIGKILL);
    usleep(20000);
    file_put_contents('done', "$body\\n", FILE_APPEND);
}
`;
const JAVA_WORK = `public class Jobs {
  static void note(String file, String body) throws java.io.IOException {
    try (java.io.FileWriter out = new java.io.FileWriter(file, true)) { out.write(body + "\\n"); }
  }
  static void work(byte[] bytes) throws Exception {
    String body = new String(bytes);
    note("began", body);
    if (body.equals("fails")) throw new IllegalStateException("${REASON}");
    if (body.equals("poison")) Runtime.getRuntime().halt(1);
    Thread.sleep(20);
    note("done", body);
  }
`;
const GO_WORK = `package main

import ("errors"; "os"; "time")

func note(name string, body []byte) {
	file, err := os.OpenFile(name, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	check(err)
	_, err = file.Write(append(body, '\\n'))
	check(err)
	check(file.Close())
}

func work(body []byte) error {
	note("began", body)
	if string(body) == "fails" {
		return errors.New("${REASON}")
	}
	if string(body) == "poison" {
		os.Exit(1)
	}
	time.Sleep(20 * time.Millisecond)
	note("done", body)
	return nil
}
`;
const RUBY_WORK = `
def work(body)
  File.write("began", "#{body}\\n", mode: "a")
  raise "${REASON}" if body == "fails"
  exit!(1) if body == "poison"
  sleep 0.02
  File.write("done", "#{body}\\n", mode: "a")
end
`;

const PYTHON = providePython();

/** The file of each program of examples/libraries, or the heading of its sample, its text or other files with `work`, and the commands that build and run it. */
const PROGRAMS = {
  pika: {
    path: 'jobs.py',
    text: code => PYTHON_WORK + code,
    run: [PYTHON, 'jobs.py'],
  },
  php: {
    path: 'jobs.php',
    files: { 'vendor/autoload.php': PHP_WORK },
    run: ['/usr/bin/php', 'jobs.php'],
  },
  java: {
    path: 'Jobs.java',
    text: code => code.replace('public class Jobs {\n', JAVA_WORK),
    build: [...JAVAC, '-cp', JARS, 'Jobs.java'],
    run: ['java', '-cp', `${JARS}:.`, 'Jobs'],
  },
  go: {
    path: 'jobs.go',
    files: { ...goModule(), 'work.go': GO_WORK },
    build: ['go', 'build', '-o', 'jobs'],
    run: ['./jobs'],
  },
  ruby: {
    path: 'jobs.rb',
    text: code => RUBY_WORK + code,
    run: ['/usr/bin/ruby', 'jobs.rb'],
  },
  // Celery publishes its own tasks. It does not acknowledge a task that its pool took in the moment of SIGTERM
  // (github.com/celery/celery/issues/3802).
  celery: {
    repeatsPerRestart: 1,
    mayHang: true,
    sample: 'docs/use/frameworks/celery.md, Worker',
    path: 'shop.py',
    files: { 'charge.py': `${PYTHON_WORK}\ndef charge(order):\n    work(str(order).encode())\n` },
    publish: [PYTHON, '-c', `import shop; import sys; [shop.charge.delay(i) for i in map(int, sys.argv[1:])]`],
    run: [PYTHON, '-m', 'celery', '-A', 'shop', 'worker', '-c', '1', '-l', 'ERROR'],
  },
};

/** Writes the sample into a folder of its own, with the address of a node here. */
function place(name, { sample, path, text = code => code, files = {} }, url) {
  const { hostname, port } = new URL(url);
  const directory = join(folder, name);
  const original = sample ? samples[sample] : readFileSync(join(EXAMPLES, path), 'utf8');
  const code = original.replaceAll(/10\.0\.0\.\d/g, hostname).replaceAll('5672', port);
  for (const [file, content] of Object.entries({ ...files, [path]: text(code) })) {
    mkdirSync(dirname(join(directory, file)), { recursive: true });
    writeFileSync(join(directory, file), content);
  }
  return directory;
}

function start([command, ...words], directory) {
  const env = { ...process.env, C_FORCE_ROOT: '1' };
  const child = spawn(command, words, { cwd: directory, env, stdio: ['ignore', 'ignore', 'pipe'] });
  const worker = { child, errors: '', ended: once(child, 'exit') };
  child.stderr.on('data', chunk => (worker.errors += chunk));
  children.add(child);
  child.once('exit', () => children.delete(child));
  return worker;
}

async function finish(words, directory) {
  const program = start(words, directory);
  const [code] = await program.ended;
  check(code === 0, `${words[0]}: ${program.errors.slice(-300)}`);
}

/**
 * Celery's worker can wait for ever after SIGTERM: its handler raises an exception inside a read, and an answer is lost.
 * Such a worker is killed after a grace period, as Kubernetes does it.
 */
async function stop(worker, mayHang = false) {
  worker.child.kill('SIGTERM');
  const kill = mayHang && setTimeout(() => worker.child.kill('SIGKILL'), GRACE_MS);
  const ended = () => worker.child.exitCode !== null || worker.child.signalCode !== null;
  await until(`end of the worker: ${worker.errors.slice(-300)}`, ended, LIMIT_MS);
  clearTimeout(kill);
}

const linesOf = path => (existsSync(path) ? readFileSync(path, 'utf8').split('\n').slice(0, -1) : []);
/** The jobs of this program have numbers. Each start of a sample publishes another one. */
const jobsIn = path => linesOf(path).filter(body => /^\d+$/.test(body));

const children = new Set();
// The run ends this program if it takes too long.
process.once('exit', () => {
  for (const child of children) child.kill('SIGKILL');
});

/** Each worker does some jobs before the next one replaces it, while there are more. */
async function restarts(program, directory, channel) {
  const done = join(directory, 'done');
  const published = [];
  const publish = async () => {
    const jobs = Array.from({ length: JOBS }, (_, i) => `${published.length + i}`);
    published.push(...jobs);
    if (program.publish !== undefined) await finish([...program.publish, ...jobs], directory);
    else for (const job of jobs) channel.sendToQueue('jobs', Buffer.from(job));
  };
  let worker = start(program.run, directory);
  for (let i = 1; i <= RESTARTS; i++) {
    // All others have ended: these jobs are its own.
    const before = jobsIn(done).length;
    await publish();
    await until(`job of worker ${i}: ${worker.errors.slice(-300)}`, () => jobsIn(done).length >= before + 5, LIMIT_MS);
    const next = start(program.run, directory);
    await stop(worker, program.mayHang);
    worker = next;
  }
  await publish();
  await until('end of the jobs', () => new Set(jobsIn(done)).size === published.length, LIMIT_MS);
  await stop(worker, program.mayHang);
  const began = jobsIn(join(directory, 'began'));
  const repeats = began.length - published.length;
  check(repeats <= (program.repeatsPerRestart ?? 0) * (RESTARTS + 1), `${repeats} jobs were repeated`);
  check((await channel.checkQueue('jobs.failed')).messageCount === 0, 'a job has failed');
  if (program.publish === undefined) check(linesOf(done).includes('one'), 'the job of the sample was not done');
}

async function reason(program, directory, channel) {
  channel.sendToQueue('jobs', Buffer.from('fails'));
  const worker = start(program.run, directory);
  const letter = await until('failed job', () => channel.get('jobs.failed', { noAck: true }), LIMIT_MS);
  const given = letter.properties.headers['x-failure-reason'];
  check(`${letter.content}` === 'fails' && given === REASON, `${letter.content}: ${given}`);
  await stop(worker);
}

/** The job ends each worker. The others are done. */
async function poison(program, directory, channel) {
  const began = join(directory, 'began');
  for (const body of ['poison', 'healthy']) channel.sendToQueue('jobs', Buffer.from(body));
  const tries = () => linesOf(began).filter(body => body === 'poison').length;
  const isParked = async () => (await channel.checkQueue('jobs.failed')).messageCount > 0;
  while (!(await isParked())) {
    const before = tries();
    check(before <= ENDS_MAX, `not parked after ${before} ends`);
    const worker = start(program.run, directory);
    await until(`try ${before + 1}`, async () => tries() > before || (await isParked()), LIMIT_MS);
    // Some libraries close only the channel.
    await stop(worker);
  }
  const parked = await channel.get('jobs.failed', { noAck: true });
  check(`${parked.content}` === 'poison', `${parked.content} is parked`);
}

for (const [i, [name, program]] of Object.entries(PROGRAMS).entries()) {
  const url = urls[i % urls.length];
  const connection = await amqp.connect(url);
  const channel = await connection.createChannel();
  await declareQueues(channel, samples, { 'delivery-limit': DELIVERY_LIMIT });
  const directory = place(name, program, url);
  const promise = program.repeatsPerRestart === undefined ? 'do-each-job-once' : 'lose-no-job';
  await behaviour(`restarts-of-${name}-${promise}`, async () => {
    if (program.build !== undefined) await finish(program.build, directory);
    await restarts(program, directory, channel);
  });
  if (program.publish === undefined) {
    await behaviour(`a-job-that-fails-in-${name}-keeps-its-reason`, () => reason(program, directory, channel));
    await behaviour(`a-job-that-ends-${name}-is-parked`, () => poison(program, directory, channel));
  }
  for (const queue of ['jobs', 'jobs.failed']) await channel.deleteQueue(queue);
  await connection.close();
}
rmSync(folder, { recursive: true, force: true });
process.exit(0);
