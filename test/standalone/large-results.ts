import { hash } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { connect, type Warren } from '../../src/client/client.ts';
import { collectGarbage, heldMemory } from '../../src/node/health/process-memory.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { below, fact, none, note, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

/**
 * Results of 1 MiB stay on disk, and pass a failover, a backup and a restore. The three nodes and the client run in this process, so the
 * measured heap is that of all of them together.
 */

const { values } = parseArgs({ options: { results: { type: 'string', default: '1000' } } });
const COUNT = Number(values.results);
const MIB = 1024 * 1024;
const AT_ONCE = 4;
const QUEUE = 'reports';

const resultOf = (number: number): string => hash('sha256', `${number}`).repeat(MIB / 64);
const clientOf = ({ ports }: RunningCluster, node: number): Promise<Warren> =>
  connect(`127.0.0.1:${ports[node]!.grpc}`, { onError() {} });

async function eachNumber(first: number, end: number, run: (number: number) => Promise<unknown>): Promise<void> {
  let next = first;
  const lane = async (): Promise<void> => {
    while (next < end) await run(next++);
  };
  await Promise.all(Array.from({ length: AT_ONCE }, lane));
}

/** Closes the client, and returns the number of results that are missing or differ. */
async function wrongResults(warren: Warren): Promise<number> {
  const jobs = await warren.jobs(QUEUE);
  let wrong = 0;
  await eachNumber(0, COUNT, async number => {
    if ((await jobs.job(`${number}`).result().catch(String)) !== resultOf(number)) wrong++;
  });
  await warren.close();
  return wrong;
}

function memory(): ReturnType<typeof heldMemory> {
  // The first collection only begins to free buffers.
  collectGarbage('all');
  collectGarbage('all');
  return heldMemory();
}

/** Returns how much the memory has grown, in MiB. */
async function storeResults(warren: Warren): Promise<{ readonly heap: number; readonly buffers: number }> {
  const jobs = await warren.jobs<number, string>(QUEUE);
  jobs.work(resultOf, { concurrency: AT_ONCE });
  const run = async (number: number) => Array.fromAsync((await jobs.publish(number, { id: `${number}` })).watch());
  // These jobs load and compile the code.
  await eachNumber(-20, 0, run);
  const before = memory();
  await eachNumber(0, COUNT, run);
  const after = memory();
  await warren.close();
  return { heap: (after.heapBytes - before.heapBytes) / MIB, buffers: (after.bufferBytes - before.bufferBytes) / MIB };
}

await runAcceptance('large results', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'warren-results-'));
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }));
  const file = join(directory, 'backup');
  const cluster = await RunningCluster.start(3);
  const grown = await storeResults(await clientOf(cluster, 0));
  progress(`stored; the heap has grown by ${grown.heap.toFixed(1)} MiB`);

  const { leader } = await new HttpTestClient(cluster.ports[0]!.management).get<{ leader: string }>(
    `/api/queues/%2F/${QUEUE}`,
  );
  const lost = Number(leader.at(-1));
  await cluster.nodes[lost]!.end();
  const afterFailover = await wrongResults(await clientOf(cluster, (lost + 1) % 3));
  progress(`${afterFailover} wrong results after the failover`);

  await cluster.restart(lost, {});
  const backup = await runWarren(cluster, 'backup', file);
  await cluster.stop();
  const other = await RunningCluster.start(1);
  const restore = await runWarren(other, 'restore', file);
  progress('restored');
  const afterRestore = await wrongResults(await clientOf(other, 0));
  await other.stop();
  return [
    below(`growth of the heap for ${COUNT} results`, grown.heap, 10, ' MiB'),
    note('growth of buffers', `${grown.buffers.toFixed(1)} MiB`),
    none('wrong results after the loss of the leader', afterFailover),
    fact('the backup and the restore succeed', backup.code === 0 && restore.code === 0),
    none('wrong results after the restore', afterRestore),
  ];
});
