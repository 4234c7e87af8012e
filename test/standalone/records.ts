import { readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { below, fact, none, note, progress, runAcceptance, speed } from '../harness/load/acceptance.ts';
import { CheapJobs, jobId } from '../harness/load/cheap-jobs.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { MemoryWatch, residentMiB } from '../harness/process/process-resources.ts';
import { eventually } from '../harness/waiting.ts';

/**
 * Three small nodes run more jobs with states, results and a history than their memory holds. One node is killed, misses a fifth of the
 * jobs, and returns.
 *
 *   npm run long -- records [--jobs 10000000 --queues 10 --mib 512]
 */
const { values } = parseArgs({
  options: {
    jobs: { type: 'string', default: '10000000' },
    queues: { type: 'string', default: '10' },
    mib: { type: 'string', default: '512' },
  },
});
const [JOBS, MIB] = [Number(values.jobs), Number(values.mib)];
const QUEUES = Array.from({ length: Number(values.queues) }, (_, i) => `jobs-${i}`);
const EACH = Math.ceil(JOBS / QUEUES.length);
const RECORDS = { 'x-track': '7D', 'x-track-max': 10_000_000, 'x-history-max-age': '7D' };
const LONG = { timeoutMs: 3_600_000 };
/** A node is full after about this number of jobs for each MiB. */
const JOBS_PER_MIB = 4_000;

await runAcceptance(`${JOBS} jobs with records on nodes with ${MIB} MiB`, async () => {
  const cluster = await ServerCluster.start({
    configuration: ({ management }) => `  managementPort: ${management}\nmemoryBytesMax: ${MIB}MiB`,
    nodeArguments: [`--max-old-space-size=${MIB / 2}`],
  });
  try {
    return await run(cluster);
  } catch (error) {
    for (const { name } of cluster.nodes) progress(readFileSync(cluster.logFile(name), 'utf8').slice(-3_000));
    throw error;
  } finally {
    await cluster.stop();
  }
});

async function run(cluster: ServerCluster) {
  const [first, second, killed] = [cluster.nodes[0]!, cluster.nodes[1]!, cluster.nodes[2]!];
  const api = new HttpTestClient(first.management);
  for (const queue of QUEUES) await api.ask('PUT', `/api/queues/%2F/${queue}`, { durable: true, arguments: RECORDS });
  const loads = QUEUES.map(
    (queue, i) => new CheapJobs({ port: (i % 2 === 0 ? first : second).amqp, queue, count: EACH, hasWorker: true }),
  );
  const finished = Promise.all(loads.map(load => load.finished));
  const returning = new MemoryWatch({ nodes: [killed] }, 20);
  const peaks: number[] = [];
  for (let tenth = 1; tenth <= 10; tenth++) {
    const watch = new MemoryWatch({ nodes: [first, second] });
    const isReached = (): boolean => loads.reduce((sum, { done }) => sum + done, 0) >= (JOBS * tenth) / 10;
    await Promise.race([finished, eventually(`${tenth} tenths of the jobs`, isReached, LONG)]);
    peaks.push(Math.round(watch.stop()));
    const now = cluster.nodes.map(({ pid, running }) => (running ? Math.round(residentMiB(pid)) : 'down'));
    progress(`${tenth * 10} %: ${now.join(', ')} MiB, at most ${peaks.at(-1)}, ${Math.round(process.uptime())} s`);
    if (tenth === 7) await cluster.stopNode(killed.name);
    if (tenth === 9) cluster.startNode(killed.name);
  }
  await finished;
  await cluster.serving(killed.name, LONG.timeoutMs);
  await eventually('all replicas', async () => (await cluster.status()).shards.every(({ lag }) => lag === 0), LONG);
  const newest = await Promise.all(
    QUEUES.map(queue => api.ask('GET', `/api/warren/messages/%2F/${jobId(EACH - 1)}?queue=${queue}`)),
  );
  const logged = (text: string): number =>
    cluster.nodes.reduce(
      (sum, { name }) => sum + readFileSync(cluster.logFile(name), 'utf8').split(text).length - 1,
      0,
    );
  const problems = (await api.ask('GET', '/api/warren/attention')).text;
  const ofFullNodes = [
    below(
      'growth in the second half',
      (100 * Math.max(...peaks.slice(8))) / Math.max(...peaks.slice(4, 6)) - 100,
      10,
      ' %',
    ),
    fact('the killed node has installed a snapshot', logged('installed a snapshot') > 0),
    fact('the status reports deleted records', problems.includes('budget for records was full')),
  ];
  return [
    none('memory alarms', logged('publishers on this node are stopped')),
    speed(
      none(
        'lost connections',
        loads.reduce((sum, load) => sum + load.lostConnections, 0),
      ),
    ),
    note('cuts, and snapshots', `${logged('deleting the oldest job states')}, ${logged('installed a snapshot')}`),
    note('resident MiB in each tenth', peaks.join(' ')),
    below('resident memory', Math.max(...peaks), MIB, ' MiB'),
    below('resident memory of the killed node', returning.stop(), MIB, ' MiB'),
    ...(JOBS >= 2 * MIB * JOBS_PER_MIB ? ofFullNodes : []),
    none('newest jobs without state or result', newest.filter(({ text }) => !/"done".*result/.test(text)).length),
    none('replicas that differ', logged('a replica differs')),
  ];
}
