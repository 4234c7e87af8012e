import { parseArgs } from 'node:util';
import { type ConfirmChannel, connect } from 'amqplib';
import { below, type Criterion, fact, note, progress, runAcceptance, speed } from '../harness/load/acceptance.ts';
import { noStalledWork } from '../harness/load/stalled-work.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';
import { MemoryWatch, processorSeconds } from '../harness/process/process-resources.ts';
import { delay, eventually, nowMs } from '../harness/waiting.ts';

/**
 * 1,000,000 messages in a delayed exchange, whose times come in an order of their own, 5,000 in a second: memory, and
 * how late each is delivered.
 *
 *   npm run long -- delay-storm [--messages 1000000 --per-second 5000]
 */
const { values } = parseArgs({
  options: {
    messages: { type: 'string', default: '1000000' },
    'per-second': { type: 'string', default: '5000' },
    'published-per-second': { type: 'string', default: '5000' },
  },
});
const MESSAGES = Number(values.messages);
const DUE_PER_SECOND = Number(values['per-second']);
/** The first one is due some seconds after the last was published. */
const PUBLISHED_PER_SECOND = Number(values['published-per-second']);
const MEMORY_MAX_MIB = 400;
const LATE_MAX_MS = 200;
const BODY_BYTES = 200;
const WINDOW = 1_000;
/** Messages before the measurement, because the code of a node is slow in its first seconds. */
const FIRST_MESSAGES = Math.min(50_000, MESSAGES);
/** Prime to the number of messages, so that each place in the order of times is taken once. */
const STEP = 611_953;

await runAcceptance(`${MESSAGES} delayed messages, ${DUE_PER_SECOND} due in a second`, async () => {
  const cluster = await DevCluster.start({});
  try {
    const first = await storm(cluster, FIRST_MESSAGES);
    return [
      note('latest on nodes that have just started, ms', first.lateMs.at(-1)!),
      ...criteria(await storm(cluster, MESSAGES)),
      noStalledWork(cluster),
    ];
  } finally {
    await cluster.stop();
  }
});

interface Storm {
  /** Ascending. */
  readonly lateMs: readonly number[];
  readonly hasEachOnce: boolean;
  readonly haveAllWaited: boolean;
  readonly publishedPerSecond: number;
  /** The processor time of all nodes. */
  readonly busySeconds: number;
  readonly waitingMiB: number;
  readonly leavingMiB: number;
}

async function storm(cluster: DevCluster, messages: number): Promise<Storm> {
  const [first, second] = cluster.nodes;
  const client = await connect(cluster.url(first!.name));
  const channel = await client.createConfirmChannel();
  await channel.assertExchange('later', 'x-delayed-message', { arguments: { 'x-delayed-type': 'fanout' } });
  await channel.assertQueue('due', { durable: true });
  await channel.bindQueue('due', 'later', '');
  const memory = new MemoryWatch(cluster);
  const startMs = nowMs();
  const firstMs = startMs + (messages / PUBLISHED_PER_SECOND) * 1_000 + 5_000;
  const dueMs = await publish(channel, messages, firstMs);
  const publishedPerSecond = messages / ((nowMs() - startMs) / 1_000);
  const haveAllWaited = nowMs() < firstMs;
  const waitingMiB = memory.stop();

  const drain = new MemoryWatch(cluster);
  const others = await connect(cluster.url(second!.name));
  const reader = await others.createChannel();
  const lateMs: number[] = [];
  const came = new Uint8Array(messages);
  await reader.prefetch(2_000);
  await reader.consume('due', message => {
    const number = message!.content.readUInt32BE(0);
    came[number]!++;
    lateMs.push(nowMs() - dueMs[number]!);
    reader.ack(message!);
  });
  await delay(Math.max(0, firstMs - nowMs()));
  const busy = (): number => cluster.nodes.reduce((seconds, { pid }) => seconds + processorSeconds(pid), 0);
  const busySeconds = busy();
  await eventually(
    'all messages',
    async () => {
      const from = lateMs.length;
      await delay(1_000);
      const latestMs = lateMs.slice(from).reduce((a, b) => Math.max(a, b), 0);
      progress(`${lateMs.length} delivered, those of the last second late by at most ${latestMs.toFixed(0)} ms`);
      return lateMs.length >= messages;
    },
    { timeoutMs: (messages / DUE_PER_SECOND) * 1_000 + 600_000 },
  );
  const spentSeconds = busy() - busySeconds;
  await Promise.all([client.close(), others.close()]);
  return {
    lateMs: lateMs.sort((a, b) => a - b),
    hasEachOnce: came.every(times => times === 1),
    haveAllWaited,
    publishedPerSecond,
    busySeconds: spentSeconds,
    waitingMiB,
    leavingMiB: drain.stop(),
  };
}

function criteria(storm: Storm): Criterion[] {
  const { lateMs } = storm;
  const at = (share: number): number => lateMs[Math.floor((lateMs.length - 1) * share)]!;
  return [
    fact('all waited when the last was confirmed', storm.haveAllWaited),
    note('published per second', Math.round(storm.publishedPerSecond)),
    fact('each arrived once', storm.hasEachOnce),
    fact('none too early', at(0) >= 0, `${Math.round(at(0))} ms`),
    note('half of them late by at most, ms', at(0.5)),
    note('99 % late by at most, ms', at(0.99)),
    speed(below('latest of all', at(1), LATE_MAX_MS, ' ms')),
    note('processor time of the nodes for each, µs', (storm.busySeconds / lateMs.length) * 1e6),
    below('memory of a node while they wait', storm.waitingMiB, MEMORY_MAX_MIB, ' MiB'),
    below('memory of a node while they leave', storm.leavingMiB, MEMORY_MAX_MIB, ' MiB'),
  ];
}

/**
 * Returns when each is due, by its number. A message's delay begins when its shard has it, and what waits for that is
 * late by as much: so they are published evenly, and not as fast as the cluster takes them.
 */
async function publish(channel: ConfirmChannel, messages: number, firstMs: number): Promise<Float64Array> {
  const dueMs = new Float64Array(messages);
  const startMs = nowMs();
  let confirmed = 0;
  for (let sent = 0; sent < messages; await delay(1)) {
    const offered = ((nowMs() - startMs) / 1_000) * PUBLISHED_PER_SECOND;
    for (const until = Math.min(offered, confirmed + WINDOW, messages); sent < until; sent++) {
      const place = (sent * STEP) % messages;
      const delayMs = Math.max(1, Math.round(firstMs + (place / DUE_PER_SECOND) * 1_000 - nowMs()));
      dueMs[sent] = nowMs() + delayMs;
      const body = Buffer.alloc(BODY_BYTES);
      body.writeUInt32BE(sent);
      channel.publish('later', '', body, { persistent: true, headers: { 'x-delay': delayMs } }, () => {
        if (++confirmed % 50_000 === 0) progress(`${confirmed} confirmed`);
      });
    }
  }
  await channel.waitForConfirms();
  return dueMs;
}
