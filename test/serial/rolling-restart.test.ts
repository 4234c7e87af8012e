import { afterAll, beforeAll, expect, it } from 'vitest';
import { IS_BUSY_MACHINE } from '../harness/load/acceptance.ts';
import { longestSilenceBetween } from '../harness/load/gaps.ts';
import { checkHistory } from '../harness/load/history-checker.ts';
import { LoadedQueue } from '../harness/load/loaded-queue.ts';
import { wholeCluster } from '../harness/nodes/cluster-members.ts';
import { isAlive } from '../harness/nodes/owned-processes.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { delay, eventually, nowMs } from '../harness/waiting.ts';

/** For clients that go to another node when theirs tells them to go. */
const GAP_MS_MAX = IS_BUSY_MACHINE ? 10_000 : 500;

let cluster: ServerCluster;
let load: LoadedQueue;

beforeAll(async () => {
  cluster = await ServerCluster.start({});
  load = await LoadedQueue.start(cluster, { queue: 'loaded', perSecond: 500, bodyBytes: 500, prefetch: 100 });
});
afterAll(() => cluster.stop());

it('restarts one node after the other without a gap that clients would notice', async () => {
  await eventually('messages to flow', () => load.history.length > 1_000);
  const gaps: { node: string; confirmed: number; delivered: number }[] = [];
  for (const { name } of cluster.nodes) {
    await wholeCluster(cluster);
    // The worst case: it leads, and both clients are connected to it.
    await load.publisher.moveTo(name);
    await load.consumer.moveTo(name);
    const fromMs = nowMs();
    await cluster.stopNode(name, 'SIGTERM');
    cluster.startNode(name);
    await cluster.serving(name);
    const silence = (kind: 'confirmed' | 'delivered') => longestSilenceBetween(load.history, kind, fromMs, nowMs());
    gaps.push({ node: name, confirmed: silence('confirmed'), delivered: silence('delivered') });
  }
  await load.drain(60_000);
  const { counts, examples } = checkHistory(load.history);
  expect(examples).toEqual([]);
  expect(Object.values(counts).every(count => count === 0)).toBe(true);
  expect(gaps.filter(({ confirmed }) => confirmed > GAP_MS_MAX)).toEqual([]);
});

it('stops at any moment of its start', async () => {
  const { name } = cluster.nodes[2]!;
  for (const afterMs of [0, 100, 300, 600, 1_000, 1_500]) {
    await cluster.stopNode(name);
    cluster.startNode(name);
    await delay(afterMs);
    const { pid } = cluster.node(name);
    cluster.kill(name, 'SIGTERM');
    await eventually(`the node to stop ${afterMs} ms after its start`, () => !isAlive(pid));
  }
  cluster.startNode(name);
  await cluster.serving(name);
});
