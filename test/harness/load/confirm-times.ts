import { type ConfirmChannel, connect } from 'amqplib';
import { at } from '../../../src/http-api/paths.ts';
import type { WarrenCluster } from '../nodes/warren-cluster.ts';
import { delay, nowMs } from '../waiting.ts';

const CHANGED = 'moves';
const OTHERS = ['stays 0', 'stays 1', 'stays 2'];
const TICK_MS = 5;
const WARM_UP_MS = 10_000;

interface ConfirmTimesOptions {
  /** Messages of each queue. */
  readonly perSecond: number;
  readonly phaseMs: number;
  /** Pairs of a phase without changes and one with them. */
  readonly pairs: number;
  /** `move`: the busy queue moves to another shard. `parts`: it gets three parts, and then one again. */
  readonly change: 'move' | 'parts';
  readonly everyMs: number;
  readonly progress?: (text: string) => void;
}

/** In milliseconds, ascending. */
interface ConfirmTimes {
  /** Of the other queues. */
  readonly others: readonly number[];
  /** Of the busy queue: the longest in each period of `everyMs`. */
  readonly longest: readonly number[];
}

/** How long publishers wait for confirms while a busy queue changes its shards again and again, and while it does not. */
export async function confirmTimesBesideChanges(
  cluster: WarrenCluster,
  { perSecond, phaseMs, pairs, change, everyMs, progress = () => {} }: ConfirmTimesOptions,
): Promise<{ readonly without: ConfirmTimes; readonly beside: ConfirmTimes; readonly changes: number }> {
  const [without, beside] = [1, 2].map(() => ({ others: [] as number[], longest: [] as number[] }));
  let others: number[] = [];
  let longestMs = 0;
  const stops: (() => Promise<void>)[] = [];
  for (const [i, queue] of [CHANGED, ...OTHERS].entries()) {
    const url = cluster.url(cluster.nodes[i % cluster.nodes.length]!.name);
    const client = await connect(url, { noDelay: true });
    const channel = await client.createConfirmChannel();
    await channel.assertQueue(queue);
    await channel.prefetch(100);
    await channel.consume(queue, message => message && channel.ack(message));
    const stop = publishSteadily(channel, queue, perSecond, tookMs => {
      if (queue === CHANGED) longestMs = Math.max(longestMs, tookMs);
      else others.push(tookMs);
    });
    stops.push(async () => {
      stop();
      await channel.waitForConfirms();
      await client.close();
    });
  }
  const admin = await cluster.admin();
  let parts = 1;
  const ask = (): Promise<unknown> => {
    if (change === 'move') return admin.api('PUT', at('queues/:vhost/:queue/relocate', '/', CHANGED));
    parts = 4 - parts;
    return admin.api('PUT', at('queues/:vhost/:queue/parts', '/', CHANGED), { parts });
  };
  let changes = 0;
  const changeNow = async (): Promise<void> => {
    const isDone = await ask().then(
      () => true,
      () => false,
    );
    if (isDone) changes++;
  };
  // The first request takes longest, in this process and in the nodes.
  await changeNow();
  await delay(WARM_UP_MS);
  changes = 0;
  for (let pair = 0; pair < pairs; pair++) {
    for (const phase of [without!, beside!]) {
      others = phase.others;
      for (const endMs = nowMs() + phaseMs; nowMs() < endMs;) {
        const nextMs = nowMs() + everyMs;
        longestMs = 0;
        if (phase === beside) await changeNow();
        await delay(Math.max(0, nextMs - nowMs()));
        phase.longest.push(longestMs);
      }
    }
    progress(`${changes} changes`);
  }
  others = [];
  admin.close();
  for (const stop of stops) await stop();
  for (const { others, longest } of [without!, beside!]) for (const all of [others, longest]) all.sort((a, b) => a - b);
  return { without: without!, beside: beside!, changes };
}

/** Returns a function that stops. */
function publishSteadily(
  channel: ConfirmChannel,
  queue: string,
  perSecond: number,
  confirmed: (tookMs: number) => void,
): () => void {
  const startMs = nowMs();
  let sent = 0;
  const timer = setInterval(() => {
    for (const due = ((nowMs() - startMs) / 1_000) * perSecond; sent < due; sent++) {
      const sentMs = nowMs();
      channel.sendToQueue(queue, Buffer.alloc(100), { persistent: true }, () => confirmed(nowMs() - sentMs));
    }
  }, TICK_MS);
  return () => clearInterval(timer);
}
