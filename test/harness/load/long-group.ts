import { connect, type Queue } from '../../../src/client/client.ts';
import type { DevCluster } from '../nodes/warren-cluster.ts';
import { eventually, nowMs } from '../waiting.ts';
import { GroupLedger } from './group-ledger.ts';
import { GroupWorker } from './group-worker.ts';

const SHORT_GROUPS = 1_000;
const SHORT_LENGTH = 10;
const WORKERS = 10;
const PREFETCH = 50;
const TIMEOUT_MS = 600_000;

/** Returns the time that many short groups take next to an earlier one with `length` messages. */
export async function shortGroupsMs(cluster: DevCluster, length: number): Promise<number> {
  const warren = await connect(cluster.nodes.map(({ grpc }) => `127.0.0.1:${grpc}`));
  const queue = await warren.queue(`next to ${length}`, { groupHeader: 'x-group' });
  const ledger = new GroupLedger(1 + SHORT_GROUPS);
  await publish(queue, ledger, length, () => 0);
  const all = SHORT_GROUPS * SHORT_LENGTH;
  await publish(queue, ledger, all, i => 1 + (i % SHORT_GROUPS));
  const urls = cluster.nodes.map(({ name }) => cluster.url(name));
  const startMs = nowMs();
  const options = { queue: queue.name, urls, prefetch: PREFETCH, ledger };
  const workers = Array.from({ length: WORKERS }, (_, i) => new GroupWorker(options, i));
  await eventually('the short groups', () => ledger.done - ledger.doneOf(0) === all, { timeoutMs: TIMEOUT_MS });
  const takenMs = nowMs() - startMs;
  await Promise.all(workers.map(worker => worker.stop()));
  await queue.delete();
  await warren.close();
  return takenMs;
}

async function publish(
  queue: Queue,
  ledger: GroupLedger,
  count: number,
  groupOf: (i: number) => number,
): Promise<void> {
  const published: Promise<void>[] = [];
  for (let i = 0; i < count; i++) {
    const { group, body } = ledger.next(groupOf(i));
    published.push(queue.publish(body, { group }));
  }
  await Promise.all(published);
}
