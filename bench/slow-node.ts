import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { runLoad, type Workload } from '../src/cli/perf/load.ts';
import { type Target, targetAt } from '../src/cli/perf/target.ts';
import { SICKNESSES, type Sickness, SlowSyncs } from '../test/harness/chaos/sicknesses.ts';
import { ServerCluster } from '../test/harness/nodes/warren-cluster.ts';
import { enterNamespaces } from '../test/harness/process/own-namespaces.ts';
import { delay, eventually } from '../test/harness/waiting.ts';
import { startRabbitMq } from './peers/rabbitmq-peer.ts';

/**
 * Measures what one slow node of three costs the clients of another one, with Warren and RabbitMQ. Each node leads one of three queues, 300
 * messages of 1 KiB pass per second, and a sync takes 2 ms. The measurement begins ten seconds after the node has become slow. In three
 * rounds, each node has each sickness once. Needs root, nftables and a C compiler; `RABBITMQ_SERVER` names RabbitMQ.
 *
 *   npm run bench -- slow-node [--rounds 3 --seconds 15 --peers warren,rabbitmq --only none,disk,stall,cpu,pause,loss]
 */
const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '15' },
    peers: { type: 'string', default: 'warren,rabbitmq' },
    only: { type: 'string', default: 'none,disk,stall,cpu,pause,loss' },
  },
});
enterNamespaces('--net');
execFileSync('ip', ['link', 'set', 'lo', 'up']);

const LOAD: Workload = {
  ...{ publishers: 3, consumers: 3, queues: 3, type: 'quorum', bytes: 1_024, perSecond: 300, window: 5_000 },
  reading: { prefetch: 500, ackEvery: 1 },
  warmUpMs: 10_000,
  measureMs: Number(values.seconds) * 1_000,
};
const WARM_UP: Workload = { ...LOAD, perSecond: 2_000, warmUpMs: 15_000, measureMs: 0 };
const RECOVERY_MAX_MS = 300_000;

interface Broker {
  readonly urls: readonly string[];
  readonly pids: readonly number[];
  /** Resolves when the node leads queues, so that its sickness matters. Returns a remark for the log. */
  leads?(node: number): Promise<string>;
  stop(): unknown;
}

async function startWarren(environment: Readonly<Record<string, string>>): Promise<Broker> {
  const cluster = await ServerCluster.start({ environment });
  const leads = async (node: number): Promise<string> => {
    const { name } = cluster.nodes[node]!;
    const led = async () => (await cluster.status()).shards.filter(({ leader }) => leader === name).map(({ id }) => id);
    await eventually(`leaders on ${name}`, async () => (await led()).length > 0, {
      timeoutMs: RECOVERY_MAX_MS,
      pauseMs: 500,
    });
    return `, which leads the shards ${await led()}`;
  };
  const urls = cluster.nodes.map(({ name }) => cluster.url(name));
  return { urls, pids: cluster.nodes.map(({ pid }) => pid), leads, stop: () => cluster.stop() };
}

/** No client uses the node, so its connections lead to the other nodes. */
async function losePackets(pid: number, end: Promise<unknown>): Promise<void> {
  const sockets = execFileSync('ss', ['-Htnp'], { encoding: 'utf8' }).split('\n');
  const ports = sockets.filter(line => line.includes(`pid=${pid},`)).map(line => line.match(/(?<=:)\d+(?=\s)/g)!);
  const links = ports.flatMap(([own, other]) => [`${own} . ${other}`, `${other} . ${own}`]);
  const rule = `tcp sport . tcp dport { ${links} } numgen random mod 100 < 5 drop`;
  execFileSync('nft', [`table inet sick { chain in { type filter hook input priority 0; ${rule}; }; }`]);
  await end.finally(() => execFileSync('nft', ['delete table inet sick']));
}

const ROWS: Readonly<Record<string, Sickness>> = {
  none: { what: 'is healthy', run: (_, end) => end },
  ...SICKNESSES,
  loss: { what: 'loses 5 % of its packets', run: losePackets },
};
const START: Readonly<Record<string, typeof startWarren>> = { warren: startWarren, rabbitmq: startRabbitMq };

/** Clients use one node. Each queue is declared through another node, which then leads it; `declared` follows the last one. */
function spreadTarget({ urls }: Broker, node: number, declared = (): void => {}): Target {
  const target = targetAt([new URL(urls[node]!)]);
  let count = 0;
  target.declare = async (queue, kind) => {
    const through = targetAt([new URL(urls[count++]!)]);
    await through.declare(queue, kind);
    await through.close();
    if (count === urls.length) declared();
  };
  return target;
}

/** Returns the 99th percentile of confirms. */
async function measure(broker: Broker, sickness: Sickness, sick: number): Promise<number> {
  let illness: Promise<unknown> | undefined;
  const target = spreadTarget(broker, (sick + 1) % broker.urls.length, () => {
    illness = sickness.run(broker.pids[sick]!, delay(LOAD.warmUpMs + LOAD.measureMs), syncs);
  });
  const { problem, lost, doubled, measured } = await runLoad(target, LOAD, () => {});
  await illness;
  if (problem !== undefined || lost !== 0 || doubled > 0)
    throw new Error(problem ?? `${lost} lost, ${doubled} repeated`);
  return measured.confirms.percentile(99) / 1_000;
}

const [peers, rows] = [values.peers.split(','), values.only.split(',')];
const unknown = [...peers.filter(name => !(name in START)), ...rows.filter(name => !(name in ROWS))];
if (unknown.length > 0) throw new Error(`there is no ${unknown}, only ${Object.keys({ ...START, ...ROWS })}`);
const directory = mkdtempSync(join(tmpdir(), 'warren-slow-'));
process.on('exit', () => rmSync(directory, { recursive: true }));
const syncs = new SlowSyncs(directory, 2);
const results: { peer: string; row: string; ms: number }[] = [];
for (let round = 0; round < Number(values.rounds); round++) {
  for (const peer of peers) {
    const broker = await START[peer]!(syncs.environment);
    try {
      await runLoad(spreadTarget(broker, 0), WARM_UP, () => {});
      for (const [index, row] of rows.entries()) {
        const sick = (round + index) % broker.urls.length;
        const remark = (await broker.leads?.(sick)) ?? '';
        const ms = await measure(broker, ROWS[row]!, sick);
        console.error(`round ${round + 1}, ${peer}, ${row} on node ${sick}${remark}: ${ms.toFixed(1)} ms`);
        results.push({ peer, row, ms });
      }
    } finally {
      await broker.stop();
    }
  }
}
console.log(`| one other node | ${peers.join(' | ')} |\n|${' --- |'.repeat(peers.length + 1)}`);
for (const row of rows) {
  const medians = peers.map(peer => {
    const all = results.filter(one => one.peer === peer && one.row === row).sort((a, b) => a.ms - b.ms);
    return all[all.length >> 1]!.ms.toFixed(1);
  });
  console.log(`| ${ROWS[row]!.what} | ${medians.join(' | ')} |`);
}
process.exit(0);
