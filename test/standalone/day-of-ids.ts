import { readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { AdminClient } from '../../src/cli/lib/admin-client.ts';
import { connect } from '../../src/client/client.ts';
import { digestOf } from '../../src/lib/digest.ts';
import { decoded, rest } from '../../src/lib/layout.ts';
import { knownId } from '../../src/queue/commands/command-table.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { below, type Criterion, fact, none, note, progress, runAcceptance, speed } from '../harness/load/acceptance.ts';
import { CheapJobs, jobId } from '../harness/load/cheap-jobs.ts';
import { restoredId, restoreIds } from '../harness/load/restored-ids.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { HeldMemory } from '../harness/process/held-memory.ts';
import { MemoryWatch, processorSeconds } from '../harness/process/process-resources.ts';
import { eventually } from '../harness/waiting.ts';

/**
 * One node with 2 GiB keeps the ids of a day at 250 jobs per second, is killed, and still knows each. The older ids arrive as from a
 * backup, with times that are spread over the past day. The last ones are those of real jobs, whose states and results fill the rest of the
 * budget. A second node with a tenth of the ids gives the cost of a job for comparison.
 *
 *   npm run long -- day-of-ids [--ids 21600000 --jobs 4500000]
 */
const { values } = parseArgs({
  options: { ids: { type: 'string', default: '21600000' }, jobs: { type: 'string', default: '4500000' } },
});
const [IDS, JOBS] = [Number(values.ids), Number(values.jobs)];
const RESTORED = IDS - JOBS;
const TIMED = Math.min(JOBS, 300_000);
const SAMPLES = 5_000;
const MIB = 1024 * 1024;
const MEMORY_MIB = 2_048;
const LONG = { timeoutMs: 3_600_000 };
const PLACE = { vhost: '/', queue: 'payments' };

const idAt = (number: number): string => (number < RESTORED ? restoredId(number) : jobId(number - RESTORED));

await runAcceptance(`${IDS} ids of one day on a node with 2 GiB`, async () => {
  const fewMicros = await withNode(async cluster => {
    await restore(cluster, Math.floor(RESTORED / 10));
    return runJobs(cluster, TIMED);
  });
  return withNode((cluster, held) => fillAndRestart(cluster, held, fewMicros));
});

async function withNode<Value>(use: (cluster: ServerCluster, held: HeldMemory) => Promise<Value>): Promise<Value> {
  const held = new HeldMemory();
  const cluster = await ServerCluster.start({
    nodes: 1,
    environment: held.environment,
    configuration: ({ management }) => `  managementPort: ${management}\nmemoryBytesMax: ${MEMORY_MIB}MiB`,
    nodeArguments: [`--max-old-space-size=${MEMORY_MIB / 2}`],
  });
  try {
    const settings = { 'deduplication-header': 'message-id' };
    await apiOf(cluster).ask('PUT', `/api/warren/job-queues/%2F/${PLACE.queue}`, { settings });
    return await use(cluster, held);
  } finally {
    await cluster.stop();
    held.close();
  }
}

async function fillAndRestart(cluster: ServerCluster, held: HeldMemory, fewMicros: number): Promise<Criterion[]> {
  const node = cluster.nodes[0]!;
  const filling = new MemoryWatch(cluster);
  const emptyMiB = await held.of(node.pid);
  await restore(cluster, RESTORED);
  const heldBytes = (((await held.of(node.pid)) - emptyMiB) * MIB) / RESTORED;
  const micros = await runJobs(cluster, JOBS);
  const [{ mem_by_kind: use }] = await apiOf(cluster).get<[{ mem_by_kind: Record<string, number> }]>('/api/nodes');
  const fillingMiB = filling.stop();

  await cluster.stopNode(node.name);
  const [starting, beganMs] = [new MemoryWatch(cluster, 20), performance.now()];
  cluster.startNode(node.name);
  await cluster.serving(node.name, LONG.timeoutMs);
  const stored = await storedAgain(cluster);
  progress(`restarted and sampled after ${Math.round((performance.now() - beganMs) / 1_000)} s`);
  const intact = await intactIds(cluster);
  const log = readFileSync(cluster.logFile(node.name), 'utf8');
  const measured = below('bytes of heap and buffers for an id', heldBytes, 32);
  return [
    fact('ids that the node has after the restart', intact === IDS, String(intact)),
    none(`jobs stored again, of ${SAMPLES} from all over the day`, stored),
    none('memory alarms', log.split('publishers on this node are stopped').length - 1),
    below('bytes for an id, as the node reports it', use.ids! / IDS, 32),
    // With few ids, the node's own buffers outweigh them.
    RESTORED < 5_000_000 ? note(measured.name, measured.measured) : measured,
    note(
      'MiB of ids, states and results',
      [use.ids!, use.states!, use.results!].map(one => Math.round(one / MIB)).join(', '),
    ),
    below('resident memory before the restart', fillingMiB, MEMORY_MIB, ' MiB'),
    below('resident memory during and after it', starting.stop(), MEMORY_MIB, ' MiB'),
    note('µs of CPU for a job with a tenth of the ids, and with all', `${fewMicros.toFixed(1)}, ${micros.toFixed(1)}`),
    speed(below('CPU for a job, as a percentage', (100 * micros) / fewMicros, 115, ' %')),
  ];
}

function apiOf({ nodes }: ServerCluster): HttpTestClient {
  return new HttpTestClient(nodes[0]!.management);
}

function addressOf({ nodes }: ServerCluster): string {
  return `127.0.0.1:${nodes[0]!.grpc}`;
}

async function restore(cluster: ServerCluster, count: number): Promise<void> {
  await restoreIds(addressOf(cluster), PLACE.queue, count);
  progress(`${count} ids restored at ${Math.round(process.uptime())} s`);
}

/** Returns the node's CPU time for each of the first jobs, in microseconds. */
async function runJobs({ nodes }: ServerCluster, count: number): Promise<number> {
  const { amqp: port, pid } = nodes[0]!;
  const before = processorSeconds(pid);
  const jobs = new CheapJobs({ port, queue: PLACE.queue, count, hasWorker: true });
  await Promise.race([jobs.finished, eventually('the first jobs', () => jobs.done >= TIMED, LONG)]);
  const micros = ((processorSeconds(pid) - before) * 1e6) / jobs.done;
  await jobs.finished;
  progress(`${count} jobs done at ${Math.round(process.uptime())} s`);
  return micros;
}

/** Publishes jobs with known ids, from the first to the last, and counts those that are no duplicates. */
async function storedAgain(cluster: ServerCluster): Promise<number> {
  await using warren = await connect(addressOf(cluster));
  const jobs = await warren.jobs(PLACE.queue);
  const numbers = Array.from({ length: SAMPLES }, (_, i) => Math.floor(((IDS - 1) * i) / (SAMPLES - 1)));
  const handles = await Promise.all(numbers.map(number => jobs.publish(null, { id: idAt(number) })));
  return handles.filter(({ isDuplicate }) => !isDuplicate).length;
}

/** Reads all ids as a backup does, and counts those that are the expected ones. */
async function intactIds(cluster: ServerCluster): Promise<number> {
  const admin = await AdminClient.connect(new Map([['address', addressOf(cluster)]]));
  let [seen, intact] = [0, 0];
  for await (const { knownIds } of admin.stream('readMessages', { ...PLACE, withoutMessages: true })) {
    for (const { digest } of decoded(rest(knownId), knownIds)!)
      if (digestOf(idAt(seen++)).every((word, i) => word === digest[i])) intact++;
  }
  admin.close();
  return intact;
}
