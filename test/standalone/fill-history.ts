import { readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { at } from '../../src/http-api/paths.ts';
import { atLeast, below, fact, note, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { writeBacklog } from '../harness/nodes/written-backlog.ts';
import { MemoryWatch, residentMiB } from '../harness/process/process-resources.ts';
import { eventually, nowMs } from '../harness/waiting.ts';

/**
 * A node with 1 GiB has a history of 20,000,000 messages, each in an entry of its own, and fills the empty replica of a node that joins.
 * Publishing the messages one by one would take hours, so their entries and a checkpoint are written while the node is stopped.
 *
 *   npm run long -- fill-history [--messages 20000000]
 */
const { values } = parseArgs({ options: { messages: { type: 'string', default: '20000000' } } });
const MESSAGES = Number(values.messages);
const QUEUE = 'kept';
const MEMORY_MIB = 1_024;
const WAIT = { timeoutMs: 3_600_000, pauseMs: 2_000 };

await runAcceptance(`an empty replica of a history of ${MESSAGES} single publishes`, async () => {
  const cluster = await ServerCluster.start({
    nodes: 1,
    nodesMax: 2,
    configuration: `memoryBytesMax: ${MEMORY_MIB * 1024 * 1024}`,
    // In a container, Node.js limits its heap to half of the memory.
    nodeArguments: [`--max-old-space-size=${MEMORY_MIB / 2}`],
  });
  try {
    const leader = cluster.nodes[0]!;
    const group = await writeBacklog(cluster, { queue: QUEUE, messages: MESSAGES, perEntry: 1, isPurged: true });
    const watch = new MemoryWatch({ nodes: [leader] }, 50);
    cluster.startNode(leader.name);
    await eventually('the history', async () => (await historyOf(cluster)) === MESSAGES, WAIT);
    const beforeMiB = residentMiB(leader.pid);
    progress(`the node has started, and has ${Math.round(beforeMiB)} MiB`);

    const startMs = nowMs();
    const joined = cluster.addNode();
    const joinedWatch = new MemoryWatch({ nodes: [cluster.node(joined)] }, 50);
    const isInstalled = (line: string): boolean =>
      line.includes('installed a snapshot') && line.includes(`"group":${group},`);
    const installed = (): string | undefined =>
      readFileSync(cluster.logFile(joined), 'utf8').split('\n').find(isInstalled);
    await eventually('the replica to be filled', () => installed() !== undefined || !leader.running, WAIT);
    if (!leader.running) throw new Error(`the leader has ended; see ${cluster.keepDirectory()}`);
    const { bodies } = JSON.parse(installed()!) as { readonly bodies: number };
    return [
      atLeast('entries that the new replica has received', bodies, MESSAGES),
      fact('the history is whole', (await historyOf(cluster)) === MESSAGES),
      note('seconds until the replica was filled', (nowMs() - startMs) / 1_000),
      note('resident memory of the leader before, in MiB', beforeMiB),
      below('the most resident memory of the leader, from its start on', watch.stop(), MEMORY_MIB, ' MiB'),
      note('the most resident memory of the new node, in MiB', joinedWatch.stop()),
    ];
  } finally {
    await cluster.stop();
  }
});

async function historyOf(cluster: ServerCluster): Promise<number | undefined> {
  const queue = await cluster.ask(client => client.api('GET', at('queues/:vhost/:queue', '/', QUEUE)));
  return queue.history?.messages;
}
