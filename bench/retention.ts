import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { at } from '../src/http-api/paths.ts';
import { CheapJobs, jobId } from '../test/harness/load/cheap-jobs.ts';
import { streamPortOf, withStreamPort } from '../test/harness/nodes/stream-ports.ts';
import { PROGRAM, ServerCluster } from '../test/harness/nodes/warren-cluster.ts';
import { processorSeconds, residentMiB } from '../test/harness/process/process-resources.ts';
import { delay, eventually, nowMs } from '../test/harness/waiting.ts';
import {
  BODY_BYTES,
  type Broker,
  bodyOf,
  consume,
  idle,
  measure,
  openChannel,
  readStream,
  STREAM,
  WAIT,
  writeStream,
} from './retention/stream-load.ts';

/**
 * The cost of messages of 100 bytes that are kept on disk, on nodes with 1 GiB. CPU times include the cleaning that follows a load.
 *
 * - `singles`: messages that were published one at a time are read from a stream and from a backlog, after a restart.
 * - `batches`: a stream is written in batches, and read after a restart.
 * - `queue`: messages are published to a queue without a history.
 * - `stream`: memory and restarts with a million messages, and with all. A follower is away, and the retention is halved.
 * - `history`: the same for the memory of a history. A search and a replay must find its oldest message.
 *
 *   npm run bench -- retention [--parts singles,batches,queue --singles 50000 --messages 4000000 --nodes 1]
 *
 * `BROKER_PROGRAM` names `bin/warren.js` of another build. With `--pid`, the first three parts use a running broker with the usual ports,
 * such as RabbitMQ, and do not restart it.
 */
const { values } = parseArgs({
  options: {
    parts: { type: 'string', default: 'singles,batches,queue' },
    singles: { type: 'string', default: '50000' },
    messages: { type: 'string', default: '4000000' },
    nodes: { type: 'string', default: '1' },
    pid: { type: 'string' },
  },
});
const COUNT = Number(values.messages);
const JOBS = 'retention.jobs';
const BACKLOG = 'retention.backlog';
const MILLION = 1_000_000;
const MIB = 1024 * 1024;
const AWAY_MS = 120_000;

async function singles(broker: Broker): Promise<void> {
  const count = Number(values.singles);
  const { client, channel } = await openChannel(broker);
  for (const [queue, type] of Object.entries({ [STREAM]: 'stream', [BACKLOG]: 'quorum' })) {
    await channel.assertQueue(queue, { arguments: { 'x-queue-type': type } });
    await channel.bindQueue(queue, 'amq.fanout', '');
  }
  for (let number = 0; number < count; number++) {
    channel.publish('amq.fanout', '', Buffer.from(bodyOf(number)));
    await channel.waitForConfirms();
  }
  await client.close();
  await broker.restart?.();
  await measure(broker, 'single messages, stream protocol', count, () => readStream(broker, count));
  await broker.restart?.();
  await measure(broker, 'single messages, backlog', count, () => consume(broker, BACKLOG, count));
}

async function batches(broker: Broker): Promise<void> {
  await fill(broker, 'batches, writing', COUNT, () => writeStream(broker, 0, COUNT));
  await broker.restart?.();
  await measure(broker, 'batches, stream protocol', COUNT, () => readStream(broker, COUNT));
}

async function queue(broker: Broker): Promise<void> {
  await declare(broker, JOBS, { 'x-queue-type': 'quorum' });
  await measure(broker, 'publishing to a queue', COUNT, () => writeJobs(broker, COUNT));
}

async function stream(broker: Broker, cluster: ServerCluster): Promise<void> {
  for (const [first, end] of [
    [0, MILLION],
    [MILLION, COUNT],
  ] as const) {
    await fill(broker, `writing up to ${end}`, end - first, () => writeStream(broker, first, end - first));
    await broker.restart!();
  }
  await fill(broker, 'reading', COUNT, () => readStream(broker, COUNT));
  if (cluster.nodes.length > 1) await followerReturns(broker, cluster);
  const sizes = (): number[] => cluster.nodes.map(({ name }) => diskMiB(cluster.dataDirectory(name)));
  const [before, startMs] = [sizes(), nowMs()];
  await cluster.ask(async admin => {
    const { message_bytes: bytes } = await admin.api('GET', at('queues/:vhost/:queue', '/', STREAM));
    await admin.api('PUT', 'policies/%2F/half', {
      pattern: STREAM,
      definition: { 'max-length-bytes': Math.floor(bytes! / 2) },
    });
  });
  while (sizes().some((size, i) => size > (before[i]! * 2) / 3) && nowMs() < startMs + 600_000) await delay(2_000);
  console.log(
    `half the retention: ${before} MiB of disk, and ${sizes()} after ${Math.round((nowMs() - startMs) / 1_000)} s`,
  );
}

async function followerReturns(broker: Broker, cluster: ServerCluster): Promise<void> {
  const leader = await cluster.leaderOf(STREAM);
  const node = cluster.nodes.slice(1).find(({ name }) => name !== leader)!;
  await cluster.stopNode(node.name);
  await Promise.all([writeStream(broker, COUNT, MILLION), delay(AWAY_MS)]);
  cluster.startNode(node.name);
  await cluster.serving(node.name, WAIT.timeoutMs);
  await eventually('the follower', async () => (await cluster.status()).shards.every(({ lag }) => lag === 0), {
    ...WAIT,
    pauseMs: 1_000,
  });
  const sockets = execFileSync('ss', ['-tinpO'], { encoding: 'utf8' })
    .split('\n')
    .filter(line => line.includes(`pid=${node.pid},`));
  const received = sockets.reduce((sum, line) => sum + Number(/bytes_received:(\d+)/.exec(line)?.[1] ?? 0), 0);
  console.log(
    `a follower has missed ${MILLION} bodies, and received ${(received / MILLION / BODY_BYTES).toFixed(2)} times their size`,
  );
}

async function history(broker: Broker, cluster: ServerCluster): Promise<void> {
  await declare(broker, JOBS, { 'x-history-max-age': '7D', 'x-history-max-length': COUNT, 'x-max-length': 1_000 });
  await declare(broker, 'again', {});
  for (const count of [MILLION, COUNT - MILLION]) {
    await fill(broker, `publishing ${count} jobs`, count, () => writeJobs(broker, count));
    await broker.restart!();
  }
  const address = `127.0.0.1:${cluster.nodes[0]!.grpc}`;
  const run = (...words: string[]): string =>
    execFileSync(process.execPath, [PROGRAM, 'messages', ...words, '--address', address], { encoding: 'utf8' });
  const [found] = JSON.parse(run('history', JOBS, '--where', `=${jobId(0)}`, '--count', '1', '--json'));
  run('replay', JOBS, '--offset', '0-0', '--to', 'again');
  if (found?.offset !== 0 || !run('peek', 'again', '--json').includes(jobId(0)))
    throw new Error('the oldest job is missing');
  console.log('a search and a replay have found the oldest job');
}

const writeJobs = ({ amqpPort: port }: Broker, count: number): Promise<void> =>
  new CheapJobs({ port, queue: JOBS, count, hasWorker: false, bodyBytes: BODY_BYTES }).finished;

async function declare(broker: Broker, name: string, settings: object): Promise<void> {
  const { client, channel } = await openChannel(broker);
  await channel.assertQueue(name, { arguments: settings });
  await client.close();
}

/** Like `measure`, with the anonymous memory of the largest node. */
async function fill(broker: Broker, what: string, count: number, work: () => Promise<void>): Promise<void> {
  const memory = (): number => Math.round(Math.max(...broker.pids().map(residentMiB)));
  let peak = 0;
  const timer = setInterval(() => {
    peak = Math.max(peak, memory());
  }, 500);
  await measure(broker, what, count, work);
  clearInterval(timer);
  console.log(`  memory: ${memory()} MiB, at most ${peak}`);
}

function diskMiB(directory: string): number {
  const files = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  const blocks = files.reduce(
    (sum, file) => sum + (statSync(join(directory, file), { throwIfNoEntry: false })?.blocks ?? 0),
    0,
  );
  return Math.round((blocks * 512) / MIB);
}

function brokerOf(cluster: ServerCluster): Broker {
  const node = cluster.nodes[0]!;
  const broker = {
    amqpPort: node.amqp,
    streamPort: streamPortOf(node),
    pids: () => cluster.nodes.map(({ pid }) => pid),
  };
  const restart = async (): Promise<void> => {
    await cluster.stopNode(node.name);
    cluster.startNode(node.name);
    await cluster.serving(node.name, WAIT.timeoutMs);
    const serving = processorSeconds(node.pid);
    const all = await idle({ ...broker, pids: () => [node.pid] });
    console.log(
      `restart: ${serving} s of CPU until it serves, ${all} until it is idle; ${Math.round(residentMiB(node.pid))} MiB`,
    );
  };
  return { ...broker, restart };
}

const isChosen = ([name]: readonly [string, unknown]): boolean => values.parts.split(',').includes(name);
if (values.pid !== undefined) {
  const broker = { amqpPort: 5672, streamPort: 5552, pids: () => [Number(values.pid)] };
  for (const [, part] of Object.entries({ singles, batches, queue }).filter(isChosen)) {
    await part(broker);
    const { client, channel } = await openChannel(broker);
    for (const name of [STREAM, BACKLOG, JOBS]) await channel.deleteQueue(name);
    await client.close();
  }
  process.exit(0);
}
for (const [, part] of Object.entries({ singles, batches, queue, stream, history }).filter(isChosen)) {
  const cluster = await ServerCluster.start({
    nodes: Number(values.nodes),
    configuration: node => `${withStreamPort(node)}\nmemoryBytesMax: 1GiB`,
    readyTimeoutMs: WAIT.timeoutMs,
  });
  try {
    await part(brokerOf(cluster), cluster);
    const alarmed = cluster.nodes.find(({ name }) => readFileSync(cluster.logFile(name), 'utf8').includes('low on '));
    if (alarmed !== undefined) throw new Error(`${alarmed.name} has had an alarm`);
  } finally {
    await cluster.stop();
  }
}
process.exit(0);
