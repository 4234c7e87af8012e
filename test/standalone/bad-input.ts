import { parseArgs } from 'node:util';
import {
  atLeast,
  below,
  type Criterion,
  IS_BUSY_MACHINE,
  none,
  progress,
  runAcceptance,
  speed,
} from '../harness/load/acceptance.ts';
import { SilentConnections, sendGarbage } from '../harness/load/bad-clients.ts';
import { longestSilenceBetween } from '../harness/load/gaps.ts';
import { checkHistory } from '../harness/load/history-checker.ts';
import { LoadedQueue } from '../harness/load/loaded-queue.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';
import { MemoryWatch } from '../harness/process/process-resources.ts';
import { delay, nowMs } from '../harness/waiting.ts';

/**
 * Random bytes on every port that listens, and 1,000 connections that say nothing, while a queue is under load whose
 * clients must not notice.
 *
 *   npm run long -- bad-input [--garbage 600]
 */
const { values } = parseArgs({ options: { garbage: { type: 'string', default: '600' } } });
const GARBAGE = Number(values.garbage);
const AT_ONCE = 20;
const SILENT = 1_000;
const TIMEOUT_MS = IS_BUSY_MACHINE ? 60_000 : 15_000;
/** A connection that has not finished its handshake by then is of no use to anybody. */
const SILENT_MAX_MS = IS_BUSY_MACHINE ? 120_000 : 30_000;
const SILENCE_MAX_MS = 1_000;
const MEMORY_MAX_MIB = 400;

await runAcceptance('bad input', async () => {
  const cluster = await DevCluster.start();
  try {
    return await harass(cluster);
  } finally {
    await cluster.stop();
  }
});

async function harass(cluster: DevCluster): Promise<Criterion[]> {
  const memory = new MemoryWatch(cluster);
  const perSecond = IS_BUSY_MACHINE ? 20 : 500;
  const load = await LoadedQueue.start(cluster, { queue: 'others', perSecond, bodyBytes: 100, prefetch: 200 });
  await delay(1_000);
  const startMs = nowMs();
  const silent = new SilentConnections();
  // The last node gets its garbage last, when these connections no longer fill its listen queue.
  silent.open(cluster.nodes.at(-1)!.amqp, SILENT);
  progress('sending garbage');
  const left = await sendAllGarbage(cluster);
  progress('waiting for silent connections to be closed');
  while (silent.closed < SILENT && nowMs() - startMs < SILENT_MAX_MS) await delay(100);
  const endMs = nowMs();
  const closed = silent.closed;
  silent.destroy();
  await load.drain(30_000);
  const report = checkHistory(load.history);
  const silence = (kind: 'confirmed' | 'delivered'): number =>
    longestSilenceBetween(load.history, kind, startMs, endMs);
  return [
    none('connections with AMQP garbage left open', left),
    atLeast('silent connections closed', closed, SILENT),
    speed(below("longest wait for others' confirms", silence('confirmed'), SILENCE_MAX_MS, ' ms')),
    speed(below("longest wait for others' deliveries", silence('delivered'), SILENCE_MAX_MS, ' ms')),
    none(
      "violations of others' promises",
      Object.values(report.counts).reduce((sum, count) => sum + count, 0),
    ),
    none(
      "others' connections that ended",
      load.history.connections.filter(({ reason }) => reason !== 'stopped').length,
    ),
    none('nodes that exited', cluster.events.filter(({ event }) => event === 'exited').length),
    below('memory of a node', memory.stop(), MEMORY_MAX_MIB, ' MiB'),
  ];
}

/** Returns how many of the connections to AMQP ports were not closed by the node. */
async function sendAllGarbage(cluster: DevCluster): Promise<number> {
  const clusterPort = 25_672 + cluster.portOffset;
  let left = 0;
  for (let first = 0; first < GARBAGE; first += AT_ONCE) {
    const { amqp, grpc } = cluster.nodes[(first / AT_ONCE) % cluster.nodes.length]!;
    const answers = Array.from({ length: AT_ONCE }, (_, i) => sendGarbage(amqp, first + i, TIMEOUT_MS));
    // Whether HTTP/2 servers hang up on garbage is up to them; they must not fall over.
    const others = [grpc, clusterPort].map(port => sendGarbage(port, first / AT_ONCE, 500));
    left += (await Promise.all(answers)).filter(closed => !closed).length;
    await Promise.all(others);
  }
  return left;
}
