import { execFile } from 'node:child_process';
import { mkdtempDisposableSync, readFileSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs, promisify } from 'node:util';
import { targetOf } from '../src/cli/perf/target.ts';
import { PROGRAM, ServerCluster } from '../test/harness/nodes/warren-cluster.ts';
import { processorSeconds } from '../test/harness/process/process-resources.ts';
import { nowMs } from '../test/harness/waiting.ts';

/**
 * Fills a cluster with messages, kills one node and then all of them, and measures how long they take until they serve clients again.
 * Prints the lines that the first node logged meanwhile, with their times. Then times a backup, and its restore into a new cluster.
 *
 *   npm run bench -- starts [--messages 1000000 --bytes 200 --queues 10 --profile FOLDER]
 */
const { values } = parseArgs({
  options: {
    messages: { type: 'string', default: '1000000' },
    bytes: { type: 'string', default: '200' },
    queues: { type: 'string', default: '10' },
    /** Where the nodes write a profile of their CPU time. */
    profile: { type: 'string' },
  },
});
const WINDOW = 2_000;
const READY_MS = 300_000;

async function fill(cluster: ServerCluster): Promise<void> {
  const target = targetOf(cluster.nodes.map(({ name }) => cluster.url(name)));
  if (!target.ok) throw new Error(target.error);
  const queues = Array.from({ length: Number(values.queues) }, (_, i) => `jobs-${i}`);
  for (const queue of queues) await target.value.declare(queue, { type: 'quorum', parts: 1 });
  const publisher = await target.value.publisher(reason => {
    throw new Error(reason);
  });
  const body = Buffer.alloc(Number(values.bytes));
  const count = Number(values.messages);
  await new Promise<void>((resolve, reject) => {
    let sent = 0;
    let confirmed = 0;
    const send = (): void => {
      if (sent === count) return;
      publisher.publish(queues[sent++ % queues.length]!, body, isConfirmed => {
        if (!isConfirmed) reject(new Error('a message was refused'));
        else if (++confirmed === count) resolve();
        else send();
      });
    };
    for (let i = 0; i < WINDOW; i++) send();
  });
  await target.value.close();
}

async function restart(cluster: ServerCluster, names: readonly string[]): Promise<void> {
  await Promise.all(names.map(name => cluster.stopNode(name)));
  const log = cluster.logFile(names[0]!);
  const before = readFileSync(log, 'utf8').length;
  const startMs = nowMs();
  const startedAt = Date.now();
  for (const name of names) cluster.startNode(name);
  const took = await Promise.all(
    names.map(async name => {
      await cluster.serving(name, READY_MS);
      const seconds = ((nowMs() - startMs) / 1_000).toFixed(1);
      return `${seconds} s (${processorSeconds(cluster.node(name).pid).toFixed(2)} s of CPU time)`;
    }),
  );
  console.log(`${names.length} of 3 nodes killed and started: served clients after ${took.join(', ')}`);
  for (const line of readFileSync(log, 'utf8').slice(before).split('\n')) {
    if (!line.startsWith('{')) continue;
    const { time, msg } = JSON.parse(line) as { readonly time: string; readonly msg: string };
    console.log(`  ${((Date.parse(time) - startedAt) / 1_000).toFixed(2)} s  ${msg}`);
  }
}

async function timeCommand({ nodes }: ServerCluster, command: string, file: string): Promise<void> {
  const startMs = nowMs();
  await promisify(execFile)(process.execPath, [PROGRAM, command, file, '--address', `127.0.0.1:${nodes[0]!.grpc}`]);
  const mebibytes = Math.round(statSync(file).size / 2 ** 20);
  console.log(`${command} of ${mebibytes} MiB: ${((nowMs() - startMs) / 1_000).toFixed(1)} s`);
}

using folder = mkdtempDisposableSync(join(tmpdir(), 'warren-backup-'));
const backup = join(folder.path, 'cluster.backup');
const nodeArguments = values.profile === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${values.profile}`];
const cluster = await ServerCluster.start({ readyTimeoutMs: READY_MS, nodeArguments });
try {
  await fill(cluster);
  const names = cluster.nodes.map(({ name }) => name);
  await restart(cluster, names.slice(0, 1));
  await restart(cluster, names);
  await timeCommand(cluster, 'backup', backup);
} finally {
  await cluster.stop();
}
const empty = await ServerCluster.start();
try {
  await timeCommand(empty, 'restore', backup);
} finally {
  await empty.stop();
}
