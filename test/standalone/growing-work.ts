import { parseArgs } from 'node:util';
import { type ChannelModel, connect } from 'amqplib';
import { type Criterion, fact, note, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { delay, nowMs } from '../harness/waiting.ts';
import { ShellCluster } from '../simulation/nodes/shell-cluster.ts';

/**
 * Three nodes with 18 equally busy queues become nine. Each queue has a backlog of a second. Prints when no node leads more than one and a
 * half times the work of another, and the work of the nodes five minutes after the last one has joined. The nodes are simulated, and are
 * busy with three queues or more: a node that has room keeps its queues. With `--real`, they are processes on this machine.
 *
 *   npm run long -- growing-work [--real]
 */
const { values } = parseArgs({ options: { real: { type: 'boolean', default: false } } });
const QUEUES = Array.from({ length: 18 }, (_, i) => `busy ${i}`);
const NODES = 3;
const NODES_ADDED = 6;
const PUBLISH_MS = 100;
const WORK_MS = 1_000;
const WINDOW = 30;
const MINUTE_MS = 60_000;
const STEP_MS = 5_000;
const RATIO_MAX = 1.5;
/** The publishes and deliveries per second of four queues fill the event loop of a simulated node. */
const CAPACITY = (4 * 2 * 1_000) / PUBLISH_MS;

/** Nine nodes, of which six have just joined. */
interface GrownCluster {
  readonly nowMs: () => number;
  readonly run: (forMs: number) => Promise<void>;
  /** Returns the number of queues that each node leads. */
  readonly work: () => Promise<readonly number[]>;
  readonly stop: () => Promise<void>;
}

async function simulated(): Promise<GrownCluster> {
  const cluster = await ShellCluster.formed({ nodes: NODES });
  const { world } = cluster;
  for (const [i, name] of QUEUES.entries()) {
    const client = await cluster.client(cluster.names[i % NODES]!);
    await client.declare(name);
    client.onDelivery = received => world.schedule(WORK_MS, () => client.settle(received));
    await client.consume(name, 1, { window: WINDOW });
    const next = (): void => {
      if (client.connection.mayPublish) client.publish(name, 'work');
      world.schedule(PUBLISH_MS, next);
    };
    next();
  }
  for (let i = 0; i < NODES_ADDED; i++) cluster.grow(`added-${i}`);
  for (const node of cluster.running()) node.capacity = CAPACITY;
  await cluster.allReady();
  return {
    nowMs: () => world.nowMs,
    run: forMs => world.run(forMs),
    work: async () => {
      const leaders = QUEUES.map(name => cluster.leaderOf(cluster.homeOf(name)));
      return cluster.running().map(node => leaders.filter(leader => leader === node).length);
    },
    stop: async () => {},
  };
}

async function real(): Promise<GrownCluster> {
  const cluster = await ServerCluster.start({ nodes: NODES, nodesMax: NODES + NODES_ADDED });
  const clients: ChannelModel[] = [];
  let isOver = false;
  const stop = async (): Promise<void> => {
    isOver = true;
    for (const client of clients) await client.close();
    await cluster.stop();
  };
  try {
    for (const [i, name] of QUEUES.entries()) {
      const client = await connect(cluster.url(cluster.nodes[i % NODES]!.name));
      clients.push(client);
      const channel = await client.createChannel();
      await channel.assertQueue(name);
      await channel.prefetch(WINDOW);
      await channel.consume(name, message => {
        setTimeout(() => isOver || channel.ack(message!), WORK_MS);
      });
      setInterval(() => isOver || channel.sendToQueue(name, Buffer.from('work'), { persistent: true }), PUBLISH_MS);
    }
    for (let i = 0; i < NODES_ADDED; i++) cluster.addNode();
    await cluster.allServing();
  } catch (error) {
    await stop();
    throw error;
  }
  return {
    nowMs,
    run: forMs => delay(forMs),
    work: async () => {
      const { queues } = await cluster.status();
      return cluster.nodes.map(({ name }) => queues!.filter(({ leader }) => leader === name).length);
    },
    stop,
  };
}

await runAcceptance('three nodes become nine under load', async (): Promise<readonly Criterion[]> => {
  const cluster = await (values.real ? real() : simulated());
  try {
    const startMs = cluster.nowMs();
    let evenAfterMs: number | undefined;
    let minutes = 0;
    for (;;) {
      const work = await cluster.work();
      const ratio = Math.max(...work) / Math.min(...work);
      const passedMs = cluster.nowMs() - startMs;
      if (ratio <= RATIO_MAX) evenAfterMs ??= passedMs;
      if (passedMs >= minutes * MINUTE_MS) {
        progress(`after ${Math.round(passedMs / 1_000)} s: ${work.join(' ')}`);
        minutes++;
      }
      if (passedMs >= 5 * MINUTE_MS) {
        return [
          note('seconds until the work was even', evenAfterMs === undefined ? 'never' : evenAfterMs / 1_000),
          note('queues that each node leads after five minutes', work.join(' ')),
          fact('the most work of a node is at most 1.5 times the least', ratio <= RATIO_MAX, String(ratio)),
        ];
      }
      await cluster.run(STEP_MS);
    }
  } finally {
    await cluster.stop();
  }
});
