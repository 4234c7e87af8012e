import { parseArgs } from 'node:util';
import { RabbitMq } from '../test/clients/rabbitmq.ts';
import { ServerCluster } from '../test/harness/nodes/warren-cluster.ts';
import { processorSeconds } from '../test/harness/process/process-resources.ts';
import { startRabbitMq } from './peers/rabbitmq-peer.ts';
import { median } from './peers/report.ts';
import { type Address, LOADS, type Turn } from './singles/loads.ts';

/**
 * One message of 100 bytes at a time, with Warren and RabbitMQ: both run all the time, are warm, and get the load in turns. All queues are
 * replicated by Raft, also those of MQTT, so both brokers sync before they confirm.
 *
 *   npm run bench -- singles [--nodes 1 --loads amqp,amqp-1.0,mqtt,get,paced --rounds 3 --seconds 2 --warm-seconds 8]
 *
 * `amqp`, `amqp-1.0` and `mqtt` await each confirm, beside a consumer. `get` takes messages with `basic.get`, and acknowledges each.
 * `paced` publishes 500 messages per second, beside a consumer. With three nodes, a turn uses each node for a third of its time.
 */
const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: '1' },
    loads: { type: 'string' },
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '2' },
    'warm-seconds': { type: 'string', default: '8' },
  },
});
if (!['1', '3'].includes(values.nodes)) throw new Error('--nodes is 1 or 3');
const isAlone = values.nodes === '1';
const loads = (values.loads ?? (isAlone ? 'amqp,amqp-1.0,mqtt' : 'paced,get')).split(',');
if (!loads.every(load => load in LOADS)) throw new Error(`the loads are ${Object.keys(LOADS).join(', ')}`);
if (!isAlone && loads.includes('mqtt')) throw new Error('mqtt needs --nodes 1');

interface Broker {
  readonly nodes: readonly Address[];
  readonly pids: readonly number[];
  stop(): unknown;
}

async function warren(): Promise<Broker> {
  const cluster = await ServerCluster.start({
    nodes: Number(values.nodes),
    configuration: ({ mqtt }) => `  mqttPort: ${mqtt}`,
  });
  return { nodes: cluster.nodes, pids: cluster.nodes.map(({ pid }) => pid), stop: () => cluster.stop() };
}

async function rabbitMq(): Promise<Broker> {
  const portOf = (url: string): number => Number(new URL(url).port);
  if (isAlone) {
    const node = await RabbitMq.start(['rabbitmq_mqtt'], 0, ['mqtt.durable_queue_type = quorum']);
    return { nodes: [{ amqp: portOf(node.url), mqtt: node.mqtt }], pids: [node.pid], stop: () => node.stop() };
  }
  const { urls, pids, stop } = await startRabbitMq();
  return { nodes: urls.map(url => ({ amqp: portOf(url) })), pids, stop };
}

interface Figures {
  readonly perSecond: number;
  readonly medianMs: number;
  readonly cpuUs: number;
}

async function measure({ pids }: Broker, turns: readonly Turn[], seconds: string): Promise<Figures> {
  const cpuSeconds = (): number => pids.reduce((sum, pid) => sum + processorSeconds(pid), 0);
  let [times, tookMs, usedSeconds] = [[] as number[], 0, 0];
  for (const turn of turns) {
    const forMs = (Number(seconds) * 1_000) / turns.length;
    await turn.prepare?.(forMs);
    const [before, beganMs] = [cpuSeconds(), performance.now()];
    times = times.concat(await turn.run(forMs));
    tookMs += performance.now() - beganMs;
    usedSeconds += cpuSeconds() - before;
  }
  const { length } = times;
  return { perSecond: (length * 1_000) / tookMs, medianMs: median(times), cpuUs: (usedSeconds * 1e6) / length };
}

const KEYS = ['perSecond', 'medianMs', 'cpuUs'] as const;

function cellOf(rounds: readonly Figures[]): string {
  const [rate, ms, us] = KEYS.map(key => median(rounds.map(round => round[key])));
  return `${rate!.toFixed(0)}/s; ${ms!.toFixed(2)} ms; ${us!.toFixed(0)} us`;
}

function ratiosOf(ours: readonly Figures[], theirs: readonly Figures[]): string {
  return KEYS.map(key => median(ours.map((round, i) => round[key] / theirs[i]![key])).toFixed(2)).join('; ');
}

const brokers = await Promise.all([warren(), rabbitMq()]);
try {
  console.log('Medians of the rate, the median latency, and the CPU time of all nodes per message.\n');
  console.log('| load | Warren | RabbitMQ | ratios |\n| --- | --- | --- | --- |');
  for (const load of loads) {
    const sides = await Array.fromAsync(brokers, async broker => ({
      broker,
      turns: await LOADS[load]!(broker.nodes),
      rounds: [] as Figures[],
    }));
    for (const { broker, turns } of sides) await measure(broker, turns, values['warm-seconds']);
    for (let round = 0; round < Number(values.rounds); round++)
      for (const { broker, turns, rounds } of sides) rounds.push(await measure(broker, turns, values.seconds));
    const [ours, theirs] = [sides[0]!.rounds, sides[1]!.rounds];
    console.log(`| ${load} | ${cellOf(ours)} | ${cellOf(theirs)} | ${ratiosOf(ours, theirs)} |`);
    for (const { turns } of sides) for (const turn of turns) await turn.close();
  }
} finally {
  await Promise.all(brokers.map(broker => broker.stop()));
}
