import { parseArgs } from 'node:util';
import { connect } from 'amqplib';
import {
  below,
  type Criterion,
  fact,
  IS_BUSY_MACHINE,
  note,
  progress,
  runAcceptance,
  speed,
} from '../harness/load/acceptance.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';
import { LongestTurn } from '../harness/process/longest-turn.ts';
import { MemoryWatch } from '../harness/process/process-resources.ts';
import { delay, eventually, nowMs } from '../harness/waiting.ts';

/**
 * 1,000,000 messages that expire in one moment, into a queue for dead letters: memory, how long the event loops of
 * the nodes are busy at a stretch and others wait for a confirm meanwhile, and whether all arrive.
 *
 *   npm run long -- expiry-storm [--messages 1000000]
 */
const { values } = parseArgs({ options: { messages: { type: 'string', default: '1000000' } } });
const MESSAGES = Number(values.messages);
const BODY = Buffer.alloc(200, 'x');
const MEMORY_MAX_MIB = 400;
const TURN_MAX_MS = 50;
/** The minimum number of messages published in a second. */
const PUBLISHED_PER_SECOND_MIN = 5_000;
const MARGIN_MS = IS_BUSY_MACHINE ? 20_000 : 5_000;
const BATCH = 5_000;

const turns = new LongestTurn();

await runAcceptance(`${MESSAGES} messages that expire at once`, async () => {
  const cluster = await DevCluster.start({ environment: turns.environment });
  try {
    return await storm(cluster);
  } finally {
    await cluster.stop();
    turns.close();
  }
});

async function storm(cluster: DevCluster): Promise<Criterion[]> {
  const [first, second] = cluster.nodes;
  const client = await connect(cluster.url(first!.name));
  const channel = await client.createConfirmChannel();
  await channel.assertQueue('dead', { durable: true });
  await channel.assertQueue('waiting', { durable: true, deadLetterExchange: '', deadLetterRoutingKey: 'dead' });
  const memory = new MemoryWatch(cluster);
  const endMs = nowMs() + (MESSAGES / PUBLISHED_PER_SECOND_MIN) * 1_000 + MARGIN_MS;
  for (let sent = 0; sent < MESSAGES;) {
    for (const until = Math.min(sent + BATCH, MESSAGES); sent < until; sent++) {
      channel.sendToQueue('waiting', BODY, { persistent: true, expiration: Math.max(1, Math.round(endMs - nowMs())) });
    }
    await channel.waitForConfirms();
    progress(`${sent} confirmed`);
  }
  const isEarly = nowMs() < endMs;
  const { messageCount: waiting } = await channel.checkQueue('waiting');

  const others = await connect(cluster.url(second!.name));
  const probe = await others.createConfirmChannel();
  await probe.assertQueue('others', { durable: true, arguments: { 'x-max-length': 10 } });
  let isOver = false;
  let longestMs = 0;
  const probing = (async () => {
    while (!isOver) {
      const startMs = nowMs();
      probe.sendToQueue('others', BODY, { persistent: true });
      await probe.waitForConfirms();
      longestMs = Math.max(longestMs, nowMs() - startMs);
      await delay(10);
    }
  })();
  await delay(Math.max(0, endMs - nowMs()));
  await turns.ofAll(cluster.nodes);
  const expiredMs = nowMs();
  await eventually(
    'all dead letters',
    async () => {
      const { messageCount } = await channel.checkQueue('dead');
      progress(`${messageCount} dead letters`);
      await delay(500);
      return messageCount >= MESSAGES;
    },
    { timeoutMs: 600_000 },
  );
  const takenMs = nowMs() - expiredMs;
  const turnMs = await turns.ofAll(cluster.nodes);
  isOver = true;
  await probing;
  const { messageCount: dead } = await channel.checkQueue('dead');
  const { messageCount: left } = await channel.checkQueue('waiting');
  await Promise.all([client.close(), others.close()]);
  return [
    fact('all waited when the last was confirmed', isEarly && waiting === MESSAGES, String(waiting)),
    fact('each arrived once', dead === MESSAGES && left === 0, `${dead}, and ${left} are left`),
    note('dead letters per second', Math.round(MESSAGES / (takenMs / 1_000))),
    note('longest wait of others for a confirm, ms', Math.round(longestMs)),
    speed(below('longest turn of an event loop', turnMs, TURN_MAX_MS, ' ms')),
    below('memory of a node', memory.stop(), MEMORY_MAX_MIB, ' MiB'),
  ];
}
