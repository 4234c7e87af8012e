import { readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { BUNDLE_SIZES } from '../../src/queue/commands/limits.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { below, type Criterion, note, runAcceptance } from '../harness/load/acceptance.ts';
import { CheapJobs } from '../harness/load/cheap-jobs.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { HeldMemory } from '../harness/process/held-memory.ts';
import { residentMiB } from '../harness/process/process-resources.ts';

/**
 * Compares the memory of a node with the table in docs/operate/capacity.md, for three loads.
 *
 *   npm run long -- capacity [--messages 1000000]
 */
const { values } = parseArgs({ options: { messages: { type: 'string', default: '1000000' } } });
const COUNT = Number(values.messages);
const MIB = 1024 * 1024;
const MANUAL = readFileSync(new URL('../../docs/operate/capacity.md', import.meta.url), 'utf8');

const IDS = {
  'x-message-deduplication': true,
  'x-deduplication-header': 'message-id',
  'x-cache-ttl': 3_600_000,
  'x-cache-size': 10_000_000,
};
const RECORDS = { 'x-track': '7D', 'x-track-max': 10_000_000, 'x-history-max-age': '7D' };
/** Each load has the rows of the table that apply to its messages. */
const LOADS = [
  { name: 'finished jobs', settings: RECORDS, hasWorker: true, rows: ['job state', 'result', 'history'] },
  { name: 'backlog with ids', settings: IDS, hasWorker: false, rows: ['waiting message', 'deduplication id'] },
  { name: 'stream', settings: { 'x-queue-type': 'stream' }, hasWorker: false, rows: ['stream'] },
];

const numberIn = (row: string, unit: string): number =>
  Number(new RegExp(`^\\| [^|]*${row}[^|]*\\| (\\d+) ${unit}`, 'm').exec(MANUAL)![1]);

const bytesOf = (row: string): number =>
  ['stream', 'history'].includes(row) && COUNT > BUNDLE_SIZES.messagesMin
    ? numberIn('larger stream', 'KiB') * 1024
    : COUNT * numberIn(row, 'bytes');

const compared = (name: string, measured: number, predicted: number): Criterion =>
  below(
    `${name}: ${Math.round(measured)} MiB, predicted ${Math.round(predicted)}`,
    100 * Math.abs(predicted / measured - 1),
    25,
    ' %',
  );

await runAcceptance(`the memory for ${COUNT} messages`, async () => {
  const criteria: Criterion[] = [];
  for (const load of LOADS) criteria.push(...(await measure(load)));
  return criteria;
});

async function measure({ name, settings, hasWorker, rows }: (typeof LOADS)[number]): Promise<Criterion[]> {
  const held = new HeldMemory();
  const cluster = await ServerCluster.start({
    nodes: 1,
    environment: held.environment,
    configuration: ({ management }) => `  managementPort: ${management}\nmemoryBytesMax: 1GiB`,
  });
  try {
    const { amqp: port, management, pid } = cluster.nodes[0]!;
    const api = new HttpTestClient(management);
    await api.ask('PUT', '/api/queues/%2F/jobs', { durable: true, arguments: settings });
    const before = await held.of(pid);
    await new CheapJobs({ port, queue: 'jobs', count: COUNT, hasWorker }).finished;
    const [resident, after] = [residentMiB(pid), await held.of(pid)];
    const [node] = await api.get<{ readonly mem_by_kind: Record<string, number> }[]>('/api/nodes');
    const reported = Object.values(node!.mem_by_kind).reduce((sum, bytes) => sum + bytes) / MIB;
    const predicted = rows.reduce((sum, row) => sum + bytesOf(row), 0) / MIB;
    const whole = compared(`${name}, the process`, resident, numberIn('the node itself', 'MiB') + predicted);
    return [
      // A short run does not fill the buffers of a node.
      COUNT < 500_000 ? note(whole.name, whole.measured) : whole,
      compared(`${name}, as the node reports it`, reported, predicted),
      note(`${name}: growth of heap and buffers in MiB`, after - before),
    ];
  } finally {
    await cluster.stop();
    held.close();
  }
}
