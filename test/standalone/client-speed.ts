import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { installPackages, missingPackages } from '../clients/programs.ts';
import { ratesOf, WORKER_PROGRAMS, withQueue } from '../clients/worker-programs.ts';
import { atLeast, fact, progress, runAcceptance, speed } from '../harness/load/acceptance.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';

/**
 * Client libraries with the options that they come with: no worker waits for TCP between its jobs. `npm run bench -- clients` measures them
 * in full, next to other brokers.
 *
 *   npm run long -- client-speed [--client amqplib] [--install]
 *
 * `--install` fetches missing libraries from Debian first, as root. Those that live on npm are fetched for the run.
 */
const { values } = parseArgs({
  options: { client: { type: 'string' }, install: { type: 'boolean', default: false } },
});
const PREFETCH = 10;
/** It has nothing to wait for: what it does in a second is the measure for all others. */
const MEASURE = 'amqplib, `noDelay: true`';
/** A worker that waits for TCP, which takes 40 ms, does less than a tenth. */
const SHARE_LEAST = 0.25;
const LOAD = { jobs: 5_000, seconds: 5, prefetches: [PREFETCH] };
const QUEUES = {
  plain: {},
  retries: { 'x-delayed-retry-min': 5_000, 'x-delivery-limit': 4 },
  priorities: { 'x-max-priority': 5 },
};

await runAcceptance('workers with the defaults of their libraries', async () => {
  const programs = WORKER_PROGRAMS.filter(
    ({ name, speaks }) =>
      speaks !== 'redis' && (values.client === undefined || [values.client, MEASURE].includes(name)),
  );
  const missing = missingPackages(programs);
  if (missing.length > 0 && !values.install) throw new Error(`not installed: ${missing.join(' ')}; try --install`);
  if (missing.length > 0) installPackages(missing);
  const folder = mkdtempSync(join(tmpdir(), 'warren-clients-'));
  const cluster = await DevCluster.start({});
  try {
    const { name: node, grpc } = cluster.nodes[0]!;
    const rates: { readonly client: string; readonly kind: string; readonly worked: number }[] = [];
    for (const { name, speaks, command } of programs) {
      const program = command(folder);
      const url = speaks === 'grpc' ? `127.0.0.1:${grpc}` : cluster.url(node);
      for (const [kind, queueArguments] of Object.entries(QUEUES)) {
        const run = () => ratesOf(program, url, `jobs.${kind}`, LOAD);
        const [measured] = await withQueue(cluster.url(node), `jobs.${kind}`, queueArguments, run);
        progress(`${name}, ${kind}: ${JSON.stringify(measured)}`);
        rates.push({ client: name, kind, worked: measured!.worked });
      }
    }
    return rates.flatMap(({ client, kind, worked }) => {
      const most = rates.find(one => one.client === MEASURE && one.kind === kind)!.worked;
      const what = `${client}, ${kind}: jobs done`;
      const rate = fact(what, worked > 0, `${worked}/s`);
      return client === MEASURE
        ? [rate]
        : [rate, speed(atLeast(`${what}, of those with noDelay`, worked / most, SHARE_LEAST))];
    });
  } finally {
    await cluster.stop();
    rmSync(folder, { recursive: true, force: true });
  }
});
