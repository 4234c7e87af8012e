import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { atLeast, none, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { CheapJobs, jobId } from '../harness/load/cheap-jobs.ts';
import { buildCommit, PREVIOUS_RELEASE } from '../harness/nodes/builds.ts';
import { PROGRAM, ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

/**
 * Three nodes of the previous release are filled with records. They are upgraded one by one, and then one gets a new disk.
 * `--old` names a built program of that release. `--budget-mib` sets a small budget after the upgrade, which few jobs exceed.
 *
 *   npm run long -- records-upgrade [--jobs 2400000 --mib 512 --budget-mib 16 --old PROGRAM]
 */
const { values } = parseArgs({
  options: {
    jobs: { type: 'string', default: '2400000' },
    mib: { type: 'string', default: '512' },
    'budget-mib': { type: 'string' },
    old: { type: 'string' },
  },
});
const QUEUES = ['a', 'b', 'c', 'd'];
const EACH = Math.ceil(Number(values.jobs) / QUEUES.length);
const RECORDS = { 'x-track': '7D', 'x-track-max': 10_000_000 };
const LONG = { timeoutMs: 600_000 };
/** A node compares its records with the budget within this time. */
const MEASURED_MS = 12_000;
const upgraded = new Set<string>();

await runAcceptance(`an upgrade and a new disk after ${values.jobs} jobs`, async () => {
  const build = mkdtempSync(join(tmpdir(), 'warren-release-'));
  const old = values.old ?? buildCommit(build, PREVIOUS_RELEASE);
  const cluster = await ServerCluster.start({
    program: name => (upgraded.has(name) ? PROGRAM : old),
    wrap: name => ['env', ...memorySettings(upgraded.has(name) ? values['budget-mib'] : undefined)],
    configuration: ({ management }) => `  managementPort: ${management}`,
    nodeArguments: [`--max-old-space-size=${Number(values.mib) / 2}`],
    readyTimeoutMs: LONG.timeoutMs,
  });
  try {
    return await run(cluster);
  } finally {
    await cluster.stop();
    rmSync(build, { recursive: true });
  }
});

/** A small budget is a third of the watermark. */
function memorySettings(budgetMib: string | undefined): string[] {
  if (budgetMib === undefined) return [`WARREN_MEMORY_BYTES_MAX=${values.mib}MiB`];
  return [`WARREN_MEMORY_BYTES_MAX=${Number(budgetMib) * 60}MiB`, 'WARREN_MEMORY_HIGH_WATERMARK_PERCENT=5'];
}

/** The number of jobs whose states and results are kept. These are the newest of each queue. */
async function keptJobs(api: HttpTestClient): Promise<number> {
  let kept = 0;
  for (const queue of QUEUES) {
    let [low, high] = [0, EACH];
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      const path = `/api/warren/messages/%2F/${jobId(middle)}?queue=${queue}`;
      const { states } = await eventually('a state', () => api.get<{ states: { result?: object }[] }>(path), LONG);
      if (states[0]?.result) high = middle;
      else low = middle + 1;
    }
    kept += EACH - low;
  }
  return kept;
}

async function run(cluster: ServerCluster) {
  const first = cluster.nodes[0]!;
  const api = new HttpTestClient(first.management);
  for (const queue of QUEUES) await api.ask('PUT', `/api/queues/%2F/${queue}`, { durable: true, arguments: RECORDS });
  await Promise.all(
    QUEUES.map(queue => new CheapJobs({ port: first.amqp, queue, count: EACH, hasWorker: true }).finished),
  );
  await delay(MEASURED_MS);
  const before = await keptJobs(api);
  const restart = async (name: string, { hasNewDisk = false } = {}): Promise<void> => {
    progress(`${name} restarts after ${Math.round(process.uptime())} s`);
    await cluster.stopNode(name, 'SIGTERM');
    if (hasNewDisk) rmSync(cluster.dataDirectory(name), { recursive: true });
    upgraded.add(name);
    cluster.startNode(name);
    await cluster.serving(name, LONG.timeoutMs);
    await eventually('all replicas', async () => (await cluster.status()).shards.every(({ lag }) => lag === 0), LONG);
  };
  const fullness = async (): Promise<number> => {
    const { nodes } = await cluster.ask(client => client.call('getStatus', {}));
    return Math.min(...nodes.map(node => (100 * Number(node.recordBytes)) / Number(node.recordBytesMax)));
  };
  for (const { name } of cluster.nodes) await restart(name);
  await restart(cluster.nodes[2]!.name, { hasNewDisk: true });
  await eventually('full records on all nodes', async () => (await fullness()) > 90, LONG);
  await delay(MEASURED_MS);
  return [
    atLeast('jobs with state and result before', before, 1),
    atLeast('records of the emptiest node', await fullness(), 90, ' % of its budget'),
    none('jobs whose records were lost', before - (await keptJobs(api))),
  ];
}
