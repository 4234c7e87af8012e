import { parseArgs } from 'node:util';
import { connect } from '../../src/client/client.ts';
import { SeededRandom } from '../../src/lib/random.ts';
import { keepWorking, PLAIN_WORKERS } from '../harness/chaos/plain-workers.ts';
import {
  atLeast,
  below,
  type Criterion,
  none,
  note,
  progress,
  runAcceptance,
  speed,
} from '../harness/load/acceptance.ts';
import { wholeCluster } from '../harness/nodes/cluster-members.ts';
import { isAlive } from '../harness/nodes/owned-processes.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { SecondRuns } from '../harness/orders/second-runs.ts';
import { delay, eventually, nowMs } from '../harness/waiting.ts';

/**
 * Workers of four protocols, none with a lease, run jobs of up to 20 s while all nodes restart in turn. The jobs fit the deadline of a stop,
 * so nothing excuses a second run.
 *
 *   npm run long -- planned-restarts [--jobs 5000] [--rounds 10] [--seed 1]
 */
const { values } = parseArgs({
  options: {
    jobs: { type: 'string', default: '5000' },
    rounds: { type: 'string', default: '10' },
    seed: { type: 'string', default: '1' },
  },
});
const NODES = 3;
const PROTOCOLS = Object.entries(PLAIN_WORKERS);
const STOPS = NODES * Number(values.rounds);
/** The number of jobs of each protocol that begin before a stop. */
const PER_STOP = Math.ceil(Number(values.jobs) / STOPS / PROTOCOLS.length);
/** The limit for the jobs of each stop, in turn. Short jobs end close to each other, and to the steps of the stop. */
const LONGEST_MS = [20_000, 500, 8_000, 2_000];

async function underRestarts(cluster: ServerCluster): Promise<Criterion[]> {
  const random = new SeededRandom(Number(values.seed));
  const runs = new SecondRuns();
  const lengthsMs = new Map<string, number>();
  const done = new Set<string>();
  const addresses = cluster.nodes.map(({ grpc }) => `127.0.0.1:${grpc}`);
  const warren = await connect(addresses, { onError() {} });
  const queues = await Promise.all(PROTOCOLS.map((_, i) => warren.queue(`jobs-${i}`)));
  let end = (): void => {};
  const over = new Promise<void>(resolve => {
    end = resolve;
  });
  const workers = PROTOCOLS.flatMap(([protocol, session], i) =>
    cluster.nodes.map((_, first) => {
      const run = async (id: string): Promise<void> => {
        const ended = runs.begin(id, `${protocol} ${first}`);
        await delay(lengthsMs.get(id)!);
        ended('returned');
        done.add(id);
      };
      return keepWorking(session, cluster.nodes, first, { queue: `jobs-${i}`, prefetch: PER_STOP, run, over });
    }),
  );

  let longestPublishMs = 0;
  const stopsMs: number[] = [];
  let running = 0;
  let isPublishing = true;
  const publishers = Array.from({ length: 2 * NODES }, async () => {
    const client = await connect(addresses, { onError() {} });
    const queue = await client.queue('probes');
    while (isPublishing) {
      const sentMs = nowMs();
      await queue.publish('');
      longestPublishMs = Math.max(longestPublishMs, nowMs() - sentMs);
      await delay(200);
    }
    await client.close();
  });
  for (let stop = 0; stop < STOPS; stop++) {
    const { name, pid } = cluster.nodes[stop % NODES]!;
    const published = queues.flatMap(queue =>
      Array.from({ length: PER_STOP }, () => {
        const messageId = `job-${lengthsMs.size}`;
        lengthsMs.set(messageId, random.integer(0, LONGEST_MS[stop % LONGEST_MS.length]!));
        return queue.publish('', { messageId });
      }),
    );
    await Promise.all(published);
    running += runs.jobs - done.size;
    const startMs = nowMs();
    cluster.kill(name, 'SIGTERM');
    await eventually(`${name} to stop`, () => !isAlive(pid), { timeoutMs: 40_000 });
    stopsMs.push(Math.round(nowMs() - startMs));
    cluster.startNode(name);
    await cluster.serving(name);
    await wholeCluster(cluster);
    progress(`stop ${stop + 1} of ${STOPS}: ${stopsMs.at(-1)} ms; longest publish: ${Math.round(longestPublishMs)} ms`);
  }
  isPublishing = false;
  const areEmpty = async (): Promise<boolean> =>
    (await cluster.status()).queues!.every(({ name, ready, unacked }) => name === 'probes' || ready! + unacked! === 0);
  await eventually('all jobs to end', areEmpty);
  end();
  await Promise.all([...workers, ...publishers, warren.close()]);
  const { unexplained } = runs.judge();
  for (const line of unexplained.slice(0, 10)) progress(line);
  return [
    note('stops of nodes', STOPS),
    atLeast('jobs', lengthsMs.size, Number(values.jobs)),
    atLeast('jobs that were running when a stop began', running, lengthsMs.size / 4),
    none('jobs that did not run', lengthsMs.size - done.size),
    none('jobs that ran twice', unexplained.length),
    note('longest stop', `${Math.max(...stopsMs)} ms`),
    speed(below("longest publish of Warren's client", Math.round(longestPublishMs), 1_500, 'ms')),
  ];
}

await runAcceptance(`Planned restarts with seed ${values.seed}`, async () => {
  const cluster = await ServerCluster.start({
    configuration: ({ stomp }) => `  stompPort: ${stomp}\nstopTimeoutMs: 30s`,
  });
  let hasPassed = false;
  try {
    const criteria = await underRestarts(cluster);
    hasPassed = criteria.every(({ holds }) => holds);
    return criteria;
  } finally {
    if (!hasPassed) progress(`the nodes' logs and data are in ${cluster.keepDirectory()}`);
    await cluster.stop();
  }
});
