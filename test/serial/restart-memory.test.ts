import { expect, it, onTestFinished } from 'vitest';
import { open } from '../harness/nodes/stored-data.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { writeBacklog } from '../harness/nodes/written-backlog.ts';
import { HeldMemory } from '../harness/process/held-memory.ts';

const QUEUE = 'full';
/** With the queue's history, the pages of the checkpoint are about twice as large as the margin. */
const MESSAGES = 500_000;
/** For buffers of a bounded size that an empty node has not allocated yet. */
const MARGIN_MIB = 10;

it('a node that has restarted frees the memory of a full queue that is deleted', { timeout: 240_000 }, async () => {
  const held = new HeldMemory();
  onTestFinished(() => held.close());
  const cluster = await ServerCluster.start({ nodes: 1, environment: held.environment });
  onTestFinished(() => cluster.stop());
  const node = cluster.nodes[0]!;
  const buffersMiB = async (): Promise<number> => (await held.partsOf(node.pid)).buffersMiB;
  const emptyMiB = await buffersMiB();

  await writeBacklog(cluster, { queue: QUEUE, messages: MESSAGES, perEntry: 1_000, isPurged: false });
  cluster.startNode(node.name);
  await cluster.serving(node.name);
  expect(await buffersMiB()).toBeGreaterThan(emptyMiB + 2 * MARGIN_MIB);

  const { client, channel } = await open(cluster, 0);
  expect(await channel.deleteQueue(QUEUE)).toEqual({ messageCount: MESSAGES });
  await client.close();
  await expect.poll(buffersMiB, { timeout: 60_000, interval: 500 }).toBeLessThan(emptyMiB + MARGIN_MIB);
});
