import { parseArgs } from 'node:util';
import { type ConfirmChannel, connect } from 'amqplib';
import {
  atLeast,
  below,
  type Criterion,
  fact,
  note,
  progress,
  runAcceptance,
  speed,
} from '../harness/load/acceptance.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';
import { MemoryWatch } from '../harness/process/process-resources.ts';
import { delay, eventually, nowMs } from '../harness/waiting.ts';

/**
 * Messages that are delayed in one queue while others are used: how fast these are, and how long they wait when a tenth of the messages
 * is due within one second.
 *
 *   npm run long -- resting-storm [--messages 1000000]
 */
const { values } = parseArgs({ options: { messages: { type: 'string', default: '1000000' } } });
const MESSAGES = Number(values.messages);
const DUE = MESSAGES / 10;
const BODY = Buffer.alloc(200, 'x');
const BATCH = Math.min(5_000, MESSAGES / 10);
/** The minimum number of messages published in a second. */
const PUBLISHED_PER_SECOND_MIN = 5_000;
const LATER_MS = 3_600_000;
/** The minimum quotient of the rates with and without delayed messages. */
const SHARE_MIN = 0.9;
const HOLD_UP_MAX_MS = 100;
const ROUNDS = 3;

await runAcceptance(`${MESSAGES} messages that rest`, async () => {
  const cluster = await DevCluster.start({});
  try {
    return await storm(cluster);
  } finally {
    await cluster.stop();
  }
});

async function storm(cluster: DevCluster): Promise<Criterion[]> {
  const client = await connect(cluster.url(cluster.nodes[0]!.name));
  const channel = await client.createConfirmChannel();
  await channel.assertQueue('resting', { durable: true });
  const others = await connect(cluster.url(cluster.nodes[1]!.name));
  const probe = await others.createConfirmChannel();
  await probe.assertQueue('others', { durable: true });
  await rateOf(probe);
  const without = await rateOf(probe);
  const memory = new MemoryWatch(cluster);
  const dueMs = Date.now() + (MESSAGES / PUBLISHED_PER_SECOND_MIN) * 1_000 + 20_000;
  for (let sent = 0; sent < MESSAGES;) {
    for (const until = Math.min(sent + BATCH, MESSAGES); sent < until; sent++) {
      const time = sent < DUE ? dueMs + Math.floor((sent / DUE) * 1_000) : dueMs + LATER_MS + sent;
      channel.sendToQueue('resting', BODY, { persistent: true, headers: { 'x-opt-delivery-time': time } });
    }
    await channel.waitForConfirms();
    progress(`${sent} confirmed`);
  }
  const isEarly = Date.now() < dueMs;
  const during = await rateOf(probe);
  const isMeasuredEarly = Date.now() < dueMs;

  await delay(Math.max(0, dueMs - Date.now()));
  const startMs = nowMs();
  let longestMs = 0;
  const readyCount = async (): Promise<number> => (await channel.checkQueue('resting')).messageCount;
  let ready = 0;
  const counting = eventually('those that are due', async () => {
    ready = await readyCount();
    await delay(100);
    return ready >= DUE;
  });
  while (ready < DUE && nowMs() - startMs < 60_000) {
    const beganMs = nowMs();
    probe.sendToQueue('others', BODY, { persistent: true });
    await probe.waitForConfirms();
    longestMs = Math.max(longestMs, nowMs() - beganMs);
    await delay(5);
  }
  await counting;
  const takenMs = nowMs() - startMs;
  await delay(1_000);
  const left = await readyCount();
  await Promise.all([client.close(), others.close()]);
  return [
    fact('all rested when the last was confirmed', isEarly),
    fact('those that were due are ready, and no others', left === DUE, String(left)),
    note('messages per second through another queue without them', Math.round(without)),
    speed(fact('all rested during the second measurement', isMeasuredEarly)),
    speed(atLeast('the same during the storm, as a share', during / without, SHARE_MIN)),
    note('seconds until all of them were ready', takenMs / 1_000),
    speed(below('longest wait of others for a confirm meanwhile', longestMs, HOLD_UP_MAX_MS, ' ms')),
    note('memory of a node, MiB', memory.stop()),
  ];
}

/** Messages per second through a queue, the median of some rounds. */
async function rateOf(channel: ConfirmChannel): Promise<number> {
  const rates: number[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    const startMs = nowMs();
    let arrived = 0;
    const { consumerTag } = await channel.consume('others', () => void arrived++, { noAck: true });
    for (let sent = 0; sent < 4 * BATCH; sent += BATCH) {
      for (let i = 0; i < BATCH; i++) channel.sendToQueue('others', BODY, { persistent: true });
      await channel.waitForConfirms();
    }
    await eventually('the messages of the other queue', () => arrived >= 4 * BATCH);
    await channel.cancel(consumerTag);
    rates.push((4 * BATCH * 1_000) / (nowMs() - startMs));
  }
  return rates.sort((a, b) => a - b)[ROUNDS >> 1]!;
}
