import { parseArgs } from 'node:util';
import { connect } from 'amqplib';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { below, type Criterion, note, progress, runAcceptance, speed } from '../harness/load/acceptance.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';
import { processorSeconds } from '../harness/process/process-resources.ts';
import { delay, nowMs } from '../harness/waiting.ts';

/**
 * The cost for three otherwise idle nodes if monitoring tools request everything every few seconds.
 *
 * npm run long -- polling [--queues 5000] [--every 5] [--seconds 60]
 */
const { values } = parseArgs({
  options: {
    queues: { type: 'string', default: '5000' },
    every: { type: 'string', default: '5' },
    seconds: { type: 'string', default: '60' },
  },
});
const QUEUES = Number(values.queues);
const EVERY_MS = Number(values.every) * 1_000;
const MEASURED_MS = Number(values.seconds) * 1_000;
const SHARE_MAX = 5;
/** Flower gives up then. */
const ANSWER_MAX_MS = 2_000;

/** The requests of five tools in each round. */
const TOOLS: Readonly<Record<string, readonly string[]>> = {
  Telegraf: ['/overview', '/nodes', '/queues', '/exchanges'],
  exporter: ['/overview?sort=', '/nodes?sort=', '/queues?sort=', '/exchanges?sort='],
  Zabbix: ['/overview', '/exchanges', '/queues', '/health/checks/alarms'],
  Flower: ['/queues/'],
  'a browser': [
    '/overview?lengths_age=60&lengths_incr=5&msg_rates_age=60&msg_rates_incr=5',
    '/queues?page=1&page_size=100&name=&use_regex=false&pagination=true',
    '/nodes',
  ],
};

await runAcceptance(`${Object.keys(TOOLS).length} tools that ask every ${values.every} s`, async () => {
  const cluster = await DevCluster.start();
  try {
    return await measure(cluster);
  } finally {
    await cluster.stop();
  }
});

async function measure(cluster: DevCluster): Promise<Criterion[]> {
  const client = await connect(cluster.url('warren-0'), { noDelay: true });
  const channel = await client.createChannel();
  for (let i = 0; i < QUEUES; i++) await channel.assertQueue(`queue-${i}`, { durable: true });
  for (let i = 0; i < QUEUES; i++) channel.sendToQueue(`queue-${i}`, Buffer.from('x'));
  await channel.checkQueue('queue-0');
  await client.close();
  await delay(5_000);
  const idle = await shareWhile(cluster, () => delay(MEASURED_MS));
  progress('the tools begin');
  let slowestMs = 0;
  const asked = await shareWhile(cluster, async () => {
    const polls = Object.values(TOOLS).map((paths, i) => poll(cluster.nodes[i % 3]!.management, paths));
    slowestMs = Math.max(...(await Promise.all(polls)));
  });
  return [
    note('processor share of the idle cluster, % of a core', idle),
    speed(below('what the tools add to it', asked - idle, SHARE_MAX, ' % of a core')),
    speed(below('slowest answer', slowestMs, ANSWER_MAX_MS, ' ms')),
  ];
}

/** Returns the time that the slowest answer took. */
async function poll(port: number, paths: readonly string[]): Promise<number> {
  const http = new HttpTestClient(port);
  const endMs = nowMs() + MEASURED_MS;
  let slowestMs = 0;
  while (nowMs() < endMs) {
    const beganMs = nowMs();
    for (const path of paths) {
      const askedMs = nowMs();
      const { status, text } = await http.ask('GET', `/api${path}`);
      if (status !== 200) throw new Error(`${path}: ${status} ${text}`);
      slowestMs = Math.max(slowestMs, nowMs() - askedMs);
    }
    await delay(Math.max(0, beganMs + EVERY_MS - nowMs()));
  }
  return slowestMs;
}

async function shareWhile(cluster: DevCluster, work: () => Promise<unknown>): Promise<number> {
  const used = (): number => cluster.nodes.reduce((sum, { pid }) => sum + processorSeconds(pid), 0);
  const [before, beganMs] = [used(), nowMs()];
  await work();
  return ((used() - before) / ((nowMs() - beganMs) / 1_000)) * 100;
}
