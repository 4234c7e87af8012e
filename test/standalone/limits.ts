import { parseArgs } from 'node:util';
import { CLUSTER_LIMITS } from '../harness/limits/cluster-limits.ts';
import { CONNECTION_LIMITS } from '../harness/limits/connection-limits.ts';
import { type Limit, type OneMore, statusOf } from '../harness/limits/limit.ts';
import { queueLimits } from '../harness/limits/queue-limits.ts';
import { below, type Criterion, fact, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { type ClusterNode, ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { MemoryWatch } from '../harness/process/process-resources.ts';

/**
 * Fills a node with the chart's memory to each count that the manual allows, one kind at a time. Before and after a restart, the
 * status and the metrics must work, and one more object must meet the limit.
 *
 *   npm run long -- limits [--kinds schedules,users --mib 2048 --records 10000000]
 */
const { values } = parseArgs({
  options: {
    kinds: { type: 'string' },
    mib: { type: 'string', default: '2048' },
    records: { type: 'string', default: '10000000' },
  },
});
const MIB = Number(values.mib);
const LIMITS = { ...CLUSTER_LIMITS, ...CONNECTION_LIMITS, ...queueLimits(Number(values.records)) };

/** The ports of a second node are free. */
const morePorts = ({ amqp, management }: ClusterNode) => ({ stream: amqp + 1, metrics: management + 1 });

await runAcceptance(`the limits of the manual on a node with ${MIB} MiB`, async () => {
  const criteria: Criterion[] = [];
  for (const kind of values.kinds?.split(',') ?? Object.keys(LIMITS)) {
    const add = (one: Criterion): void => {
      criteria.push({ ...one, name: `${kind}: ${one.name}` });
      progress(
        `${kind}: ${one.holds ? '' : 'FAILED: '}${one.name}: ${one.measured}, after ${Math.round(process.uptime())} s`,
      );
    };
    const cluster = await start(LIMITS[kind]!);
    try {
      for await (const one of check(cluster, kind)) add(one);
    } catch (error) {
      add(fact('the run ends', false, String(error)));
    } finally {
      await cluster.stop();
    }
  }
  return criteria;
});

function start({ configuration = '' }: Limit): Promise<ServerCluster> {
  const listen = (node: ClusterNode): string[] => {
    const { management, mqtt, stomp } = node;
    return Object.entries({ management, mqtt, stomp, mqttWeb: 'off', stompWeb: 'off', ...morePorts(node) }).map(
      ([name, port]) => `  ${name}Port: ${port}`,
    );
  };
  return ServerCluster.start({
    nodes: 1,
    configuration: node => [...listen(node), `memoryBytesMax: ${MIB}MiB`, configuration].join('\n'),
    nodeArguments: [`--max-old-space-size=${MIB / 2}`],
  });
}

async function* check(cluster: ServerCluster, kind: string): AsyncGenerator<Criterion> {
  const { fill, answer } = LIMITS[kind]!;
  const node = cluster.nodes[0]!;
  async function* checkNode(when: string, oneMore: OneMore | undefined): AsyncGenerator<Criterion> {
    const failure = await statusOf(node).then(() => undefined, String);
    yield fact(`the status works ${when}`, failure === undefined, failure);
    const metrics = await fetch(`http://127.0.0.1:${morePorts(node).metrics}/metrics`);
    yield fact(`the metrics work ${when}`, (await metrics.text()).includes('warren_failed_jobs'));
    if (oneMore === undefined) return;
    const told = await oneMore();
    yield fact(`one more meets the limit ${when}`, answer.test(told), answer.exec(told)?.[0].slice(-60) ?? told);
  }
  const memory = new MemoryWatch(cluster);
  const oneMore = await fill({ ...node, ...morePorts(node), logFile: cluster.logFile(node.name) });
  yield* checkNode('when full', oneMore);
  await cluster.stopNode(node.name);
  cluster.startNode(node.name);
  await cluster.serving(node.name, 120_000);
  yield* checkNode('after a restart', kind in CONNECTION_LIMITS ? undefined : oneMore);
  yield below('memory', memory.stop(), MIB, ' MiB');
}
