import { afterEach, expect, it } from 'vitest';
import { connect } from '../../src/client/client.ts';
import { GroupLedger } from '../harness/load/group-ledger.ts';
import { GroupWorker } from '../harness/load/group-worker.ts';
import { checkHistory } from '../harness/load/history-checker.ts';
import { LoadedQueue } from '../harness/load/loaded-queue.ts';
import { listedMembers } from '../harness/nodes/cluster-members.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { delay, eventually } from '../harness/waiting.ts';

const FOUNDERS = 3;
const NODES = 9;
const SHARDS_PER_NODE = 2;
const GROUPS = 100;
/** Jobs of this many groups are published together, with pauses between them. */
const JOBS = 10;
const PAUSE_MS = 200;
const TIMEOUT_MS = 300_000;
const LOAD = { perSecond: 20, bodyBytes: 200, prefetch: 20 };

let cluster: ServerCluster;

afterEach(() => cluster.stop());

/** Until every node leads shards, and there are enough for all. */
const sharesOf = (nodes: number) =>
  eventually(
    'every node to lead its share',
    async () => {
      const listed = await listedMembers(cluster);
      const led = listed.reduce((sum, { leads }) => sum + leads, 0);
      if (led === nodes * SHARDS_PER_NODE && listed.every(({ leads }) => leads > 0)) return listed;
      throw new Error(JSON.stringify(listed));
    },
    { timeoutMs: TIMEOUT_MS },
  );

function expectNothingWrong({ history }: LoadedQueue): void {
  const { counts, examples } = checkHistory(history);
  expect(examples).toEqual([]);
  expect(Object.values(counts).every(count => count === 0)).toBe(true);
}

/** Publishes jobs of many groups until it is stopped, which returns their number. */
function publishJobs(ledger: GroupLedger, publish: (body: Uint8Array, group: string) => Promise<unknown>) {
  let isStopped = false;
  const publishing = (async () => {
    let count = 0;
    for (; !isStopped; count += JOBS) {
      const jobs = Array.from({ length: JOBS }, (_, i) => ledger.next((count + i) % GROUPS));
      await Promise.all(jobs.map(({ group, body }) => publish(body, group)));
      await delay(PAUSE_MS);
    }
    return count;
  })();
  return () => {
    isStopped = true;
    return publishing;
  };
}

it('three nodes become nine under load: each leads its share, and nothing is lost, doubled or reordered', async () => {
  cluster = await ServerCluster.start({ nodes: FOUNDERS, nodesMax: NODES });
  const queues: LoadedQueue[] = [];
  const start = async (queue: string, node: string) =>
    queues.push(await LoadedQueue.start(cluster, { queue, ...LOAD }, node));
  for (const { name } of cluster.nodes) for (const nth of ['first', 'second']) await start(`${nth} of ${name}`, name);
  const client = await connect(
    cluster.nodes.map(({ grpc }) => `127.0.0.1:${grpc}`),
    { timeoutMs: 60_000 },
  );
  const ledger = new GroupLedger(GROUPS);
  const grouped = await client.queue('grouped', { groupHeader: 'x-group' });
  const urls = cluster.nodes.map(({ name }) => cluster.url(name));
  const workers = [0, 1, 2].map(at => new GroupWorker({ queue: 'grouped', urls, prefetch: 10, ledger }, at));
  const stopJobs = publishJobs(ledger, (body, group) => grouped.publish(body, { group }));

  while (cluster.nodes.length < NODES) await cluster.serving(cluster.addNode(), TIMEOUT_MS);
  await sharesOf(NODES);

  // Clients of new nodes use queues that these nodes lead.
  for (const { name } of cluster.nodes.slice(FOUNDERS)) await start(`of ${name}`, name);
  const messages = queues.map(({ history }) => history.length);
  await eventually(
    'messages to flow everywhere',
    () => queues.every(({ history }, i) => history.length > messages[i]! + 200),
    { timeoutMs: TIMEOUT_MS },
  );

  const published = await stopJobs();
  await eventually('all jobs to be done', () => ledger.done === published, { timeoutMs: TIMEOUT_MS });
  expect(published).toBeGreaterThan(GROUPS);
  expect(ledger.faults).toEqual({ early: 0, together: 0, repeated: 0 });
  await Promise.all(workers.map(worker => worker.stop()));
  await client.close();
  await Promise.all(queues.map(queue => queue.drain(TIMEOUT_MS)));
  queues.forEach(expectNothingWrong);
}, 1_200_000);
