import { parseArgs } from 'node:util';
import { none, note, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { PUBLISHERS, runDoubledPublishes } from '../harness/load/duplicate-publishes.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';
import { MemoryWatch } from '../harness/process/process-resources.ts';

/**
 * 1,000,000 publishes of which half are duplicates, by three client libraries, while the leader is killed ten times and each publisher
 * once: each message comes once. Needs Python, a JDK and Maven.
 *
 *   npm run long -- deduplication [--ids 500000 --kills 10 --publishers amqplib,pika,java]
 */
const { values } = parseArgs({
  options: {
    ids: { type: 'string', default: '500000' },
    kills: { type: 'string', default: '10' },
    publishers: { type: 'string', default: Object.keys(PUBLISHERS).join() },
  },
});
const ids = Number(values.ids);
const publishers = values.publishers.split(',') as (keyof typeof PUBLISHERS)[];

await runAcceptance(`${ids} messages, each published twice`, async () => {
  const cluster = await DevCluster.start({ restartAfterMs: 1_000 });
  try {
    const memory = new MemoryWatch(cluster);
    const faults = await runDoubledPublishes(cluster, { ids, publishers, kills: Number(values.kills), progress });
    return [
      ...Object.entries(faults).map(([name, times]) => none(name, times)),
      note('memory of a node, MiB', memory.stop()),
    ];
  } catch (error) {
    progress(`logs and data are in ${cluster.keepDirectory()}`);
    throw error;
  } finally {
    await cluster.stop();
  }
});
