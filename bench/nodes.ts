import { parseArgs } from 'node:util';
import { runLoad } from '../src/cli/perf/load.ts';
import { targetOf } from '../src/cli/perf/target.ts';
import { ServerCluster } from '../test/harness/nodes/warren-cluster.ts';
import { processorSeconds } from '../test/harness/process/process-resources.ts';

/**
 * Clusters of three, six and nine nodes, one after the other. Messages of 100 B go through two queues for each node, first at a fixed rate
 * and then as fast as possible, and at last through one queue with as many partitions. All nodes and the load share this machine, so only the
 * CPU time of a message can be compared.
 *
 *   npm run bench -- nodes [--sizes 3,6,9 --rate 2000 --seconds 10]
 */
const { values } = parseArgs({
  options: {
    sizes: { type: 'string', default: '3,6,9' },
    rate: { type: 'string', default: '2000' },
    seconds: { type: 'string', default: '10' },
  },
});
const QUEUES_PER_NODE = 2;

async function measure(
  cluster: ServerCluster,
  perSecond: number,
  isDivided = false,
): Promise<{ perSecond: number; us: number }> {
  const target = targetOf(cluster.nodes.map(({ name }) => cluster.url(name)));
  if (!target.ok) throw new Error(target.error);
  const clients = cluster.nodes.length * QUEUES_PER_NODE;
  const used = (): number => cluster.nodes.reduce((sum, { pid }) => sum + processorSeconds(pid), 0);
  const before = used();
  let confirmed = 0;
  const result = await runLoad(
    target.value,
    {
      publishers: clients,
      consumers: clients,
      queues: isDivided ? 1 : clients,
      parts: isDivided ? clients : 1,
      type: 'quorum',
      bytes: 100,
      perSecond,
      window: 200,
      reading: { prefetch: 500, ackEvery: 1 },
      warmUpMs: 3_000,
      measureMs: Number(values.seconds) * 1_000,
    },
    last => {
      confirmed += last.confirmed;
    },
  );
  if (result.problem !== undefined || result.lost !== 0 || result.doubled > 0) throw new Error(JSON.stringify(result));
  return { perSecond: result.measured.confirmed / result.seconds, us: ((used() - before) * 1_000_000) / confirmed };
}

const round = (number: number): string => Math.round(number).toLocaleString('en');
console.log(
  '| nodes | shards | at a fixed rate | as fast as possible | one queue with as many parts |\n| --- | --- | --- | --- | --- |',
);
for (const nodes of values.sizes.split(',').map(Number)) {
  const cluster = await ServerCluster.start({ nodes });
  try {
    const { shards } = await cluster.status();
    const fixed = await measure(cluster, Number(values.rate));
    const full = await measure(cluster, 0);
    const cells = [fixed, full, await measure(cluster, 0, true)].map(
      ({ perSecond, us }) => `${round(perSecond)}/s, ${round(us)} us`,
    );
    console.log(`| ${nodes} | ${shards.length} | ${cells.join(' | ')} |`);
  } finally {
    await cluster.stop();
  }
}
process.exit(0);
