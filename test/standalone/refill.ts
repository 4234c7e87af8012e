import { rm } from 'node:fs/promises';
import { parseArgs } from 'node:util';
import {
  atLeast,
  below,
  type Criterion,
  fact,
  none,
  note,
  progress,
  runAcceptance,
  speed,
} from '../harness/load/acceptance.ts';
import { publishInBulk } from '../harness/load/bulk.ts';
import type { History } from '../harness/load/history.ts';
import { checkHistory } from '../harness/load/history-checker.ts';
import { LoadedQueue } from '../harness/load/loaded-queue.ts';
import { wholeCluster } from '../harness/nodes/cluster-members.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { processorSeconds } from '../harness/process/process-resources.ts';
import { delay, nowMs } from '../harness/waiting.ts';

/**
 * A node has lost its disk, and is filled from the others, who have a backlog, while 1,000 messages per second go on:
 * how fast, and what publishers notice.
 *
 *   npm run long -- refill [--mebibytes 2048] [--body-bytes 4096] [--per-second 1000]
 */
const { values } = parseArgs({
  options: {
    mebibytes: { type: 'string', default: '2048' },
    'body-bytes': { type: 'string', default: '4096' },
    'per-second': { type: 'string', default: '1000' },
  },
});
const MIB = 1024 * 1024;
const MEBIBYTES = Number(values.mebibytes);
const BODY_BYTES = Number(values['body-bytes']);
const CALM_MS = 20_000;
const FILLED_MAX_MS = 900_000;

await runAcceptance(`a lost disk with a backlog of ${MEBIBYTES} MiB`, async () => {
  const cluster = await ServerCluster.start({});
  try {
    return await refill(cluster);
  } finally {
    await cluster.stop();
  }
});

async function refill(cluster: ServerCluster): Promise<Criterion[]> {
  const [first, second, third] = cluster.nodes;
  const count = Math.ceil((MEBIBYTES * MIB) / BODY_BYTES);
  const { confirmed } = await publishInBulk(cluster.url(first!.name), {
    queue: 'backlog',
    count,
    bodyBytes: BODY_BYTES,
  });
  progress('the backlog is there');
  const perSecond = Number(values['per-second']);
  const load = await LoadedQueue.start(cluster, { queue: 'loaded', perSecond, bodyBytes: 1_024, prefetch: 200 });
  await load.publisher.moveTo(first!.name);
  await load.consumer.moveTo(second!.name);
  await delay(CALM_MS);
  const calmMs = nowMs();

  const victim = third!.name;
  await cluster.stopNode(victim);
  await rm(cluster.dataDirectory(victim), { recursive: true });
  const processorBefore = processorSeconds(first!.pid) + processorSeconds(second!.pid);
  const emptyMs = nowMs();
  cluster.startNode(victim);
  await cluster.serving(victim);
  progress('the empty node serves clients');
  await wholeCluster(cluster, FILLED_MAX_MS);
  const filledMs = nowMs();
  const seconds = (filledMs - emptyMs) / 1_000;
  const processor = processorSeconds(third!.pid) + processorSeconds(first!.pid) + processorSeconds(second!.pid);

  // The data on the third node is now sufficient without one that was there before.
  await cluster.stopNode(second!.name);
  await load.drain(120_000);
  const { counts } = checkHistory(load.history);
  const before = latenciesMs(load.history, calmMs - CALM_MS / 2, calmMs);
  const during = latenciesMs(load.history, emptyMs, filledMs);
  return [
    fact('the backlog was confirmed', confirmed === count, String(confirmed)),
    note('filled after', `${seconds.toFixed(1)} s`),
    speed(atLeast('filled per second', MEBIBYTES / seconds, 50, ' MiB')),
    note('processor time of all nodes', `${(processor - processorBefore).toFixed(1)} s`),
    note('confirms before, median', `${share(before, 0.5).toFixed(1)} ms`),
    note('confirms before, p99', `${share(before, 0.99).toFixed(1)} ms`),
    note('confirms meanwhile, median', `${share(during, 0.5).toFixed(1)} ms`),
    speed(below('confirms meanwhile, p99', share(during, 0.99), Math.ceil(2 * share(before, 0.99)), ' ms')),
    none(
      'violations of promises',
      Object.values(counts).reduce((sum, one) => sum + one, 0),
    ),
  ];
}

/** From publish to confirm, ascending, of what was published in this time. */
function latenciesMs(history: History, fromMs: number, toMs: number): number[] {
  const published = new Map<string, number>();
  const latencies: number[] = [];
  for (let row = 0; row < history.length; row++) {
    const { kind, timeMs, publisher, sequence } = history.at(row);
    const key = `${publisher}-${sequence}`;
    if (kind === 'published' && timeMs >= fromMs && timeMs < toMs) published.set(key, timeMs);
    else if (kind === 'confirmed' && published.has(key)) latencies.push(timeMs - published.get(key)!);
  }
  return latencies.sort((a, b) => a - b);
}

function share(sorted: readonly number[], part: number): number {
  return sorted[Math.floor(sorted.length * part)] ?? 0;
}
