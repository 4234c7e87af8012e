import { parseArgs } from 'node:util';
import { type ConfirmChannel, connect } from 'amqplib';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { below, type Criterion, fact, note, runAcceptance, speed } from '../harness/load/acceptance.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';
import { delay, nowMs } from '../harness/waiting.ts';

/**
 * A search for failed messages in a long queue: the time until the first results, the total time, and the time that other clients wait for
 * a confirm.
 *
 * npm run long -- message-search [--messages 200000]
 */
const { values } = parseArgs({ options: { messages: { type: 'string', default: '200000' } } });
const MESSAGES = Number(values.messages);
const BATCH = 5_000;
const BODY = Buffer.alloc(300, 'x');
const FIRST_MAX_MS = 1_000;
const HOLD_UP_MAX_MS = 100;
/** In one queue by a header, and everywhere by a part of any text. */
const SEARCHES = [
  ['in a queue', '/api/warren/queues/%2F/failed/find', { where: { customer: 4_711 } }],
  ['everywhere', '/api/warren/find', { where: { '': 'c4711' }, match: 'part' }],
] as const;

interface Found {
  readonly messages: readonly unknown[];
  readonly looked: number;
  readonly next?: string;
}

await runAcceptance(`a search through ${MESSAGES} messages`, async () => {
  const cluster = await DevCluster.start({});
  try {
    return await search(cluster);
  } finally {
    await cluster.stop();
  }
});

async function search(cluster: DevCluster): Promise<Criterion[]> {
  const [node, other] = cluster.nodes;
  const client = await connect(cluster.url(node!.name));
  const channel = await client.createConfirmChannel();
  await channel.assertQueue('failed', { durable: true });
  for (let sent = 0; sent < MESSAGES;) {
    for (const until = Math.min(sent + BATCH, MESSAGES); sent < until; sent++) {
      channel.sendToQueue('failed', BODY, {
        persistent: true,
        headers: { customer: sent % 10_000, name: `C${String(sent % 10_000).padStart(4, '0')}` },
      });
    }
    await channel.waitForConfirms();
  }
  const http = new HttpTestClient(cluster.node(other!.name).management);
  const probe = await client.createConfirmChannel();
  await probe.assertQueue('others', { durable: true });
  const usualMs = await longestConfirm(probe, delay(3_000));

  const criteria: Criterion[] = [];
  for (const [what, path, sought] of SEARCHES) {
    const startMs = nowMs();
    let [firstMs, found, looked, answers] = [Number.POSITIVE_INFINITY, 0, 0, 0];
    const searching = (async () => {
      for (let after: string | undefined, isOver = false; !isOver; isOver = after === undefined) {
        const { json } = await http.ask('POST', path, { ...sought, after });
        const answer = json as Found;
        if (answer.messages.length > 0) firstMs = Math.min(firstMs, nowMs() - startMs);
        found += answer.messages.length;
        looked += answer.looked;
        answers++;
        after = answer.next;
      }
    })();
    const longestMs = await longestConfirm(probe, searching);
    const takenMs = nowMs() - startMs;
    // Others publish a few messages meanwhile.
    const isAll = found === Math.ceil(MESSAGES / 10_000) && looked >= MESSAGES;
    criteria.push(
      fact(`${what}: all that match are found`, isAll, String(found)),
      speed(below(`${what}: until the first one is there`, firstMs, FIRST_MAX_MS, ' ms')),
      note(`${what}: seconds for all of it`, takenMs / 1_000),
      note(`${what}: answers`, answers),
      speed(below(`${what}: longest wait of others for a confirm`, longestMs, HOLD_UP_MAX_MS, ' ms')),
    );
  }
  await client.close();
  return [...criteria, note('longest wait of others for a confirm without a search, ms', usualMs)];
}

/** Publishes one message after the other until `end`. */
async function longestConfirm(channel: ConfirmChannel, end: Promise<unknown>): Promise<number> {
  let isOver = false;
  void end.then(() => {
    isOver = true;
  });
  let longestMs = 0;
  while (!isOver) {
    const beganMs = nowMs();
    channel.sendToQueue('others', BODY, { persistent: true });
    await channel.waitForConfirms();
    longestMs = Math.max(longestMs, nowMs() - beganMs);
    await delay(5);
  }
  await end;
  return longestMs;
}
