import { randomUUID } from 'node:crypto';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { ServerCluster } from '../test/harness/nodes/warren-cluster.ts';
import { type Driver, type Figures, JobClient, type Order } from './jobs/job-client.ts';
import { bullMqFolder } from './peers/bullmq-folder.ts';
import { startPostgresql } from './peers/postgresql-peer.ts';
import { startRedis } from './peers/redis-peer.ts';
import { median } from './peers/report.ts';

/**
 * The calls of applications, with the job API and with BullMQ. All peers run all the time. Each habit first warms each of them up, and then
 * runs at one after the other in each round. Prints the medians of the rounds.
 *
 *   npm run bench -- jobs [--peers one,bullmq,three,postgresql --habits 'call:1 call:100' --seconds 2 --rounds 3 --warm-seconds 6]
 *
 * `one` and `three` are numbers of nodes. `one-before` and `three-before` use the built checkout in `--before`.
 * With three nodes, the client is at the queue's leader in the first round, and at the next node in each further round.
 * `--habits 'parts:100000 singles:100000'` compares one large batch with as many single jobs, in time and in memory.
 * `bullmq` uses Debian's Redis, which syncs each write; `postgresql` is BullMQ on Debian's PostgreSQL with two standbys.
 */
const HABITS =
  'add:1 add:100 work:1 work:100 call:1 void:1 slow:1 call:100 void:100 paced:500 status:1 status:100 busy:1000 batch:1000 waiting:5000';
const { values } = parseArgs({
  options: {
    peers: { type: 'string', default: 'one,bullmq,three,postgresql' },
    habits: { type: 'string', default: HABITS },
    seconds: { type: 'string', default: '2' },
    rounds: { type: 'string', default: '3' },
    'warm-seconds': { type: 'string', default: '6' },
    before: { type: 'string', default: '.' },
  },
});
const ROOT = join(import.meta.dirname, '..');
/** A node compiles its code for clients only when it has one, so the warm-up has the client at each node in turn, as the rounds do. */
const WARM_TURNS = 3;
/** The peers of the habits that not all have. */
const OWN_PEERS: Readonly<Record<string, readonly string[]>> = {
  batch: ['one', 'three', 'bullmq'],
  parts: ['one', 'three'],
  singles: ['one', 'three'],
};

interface Peer {
  run(order: Omit<Order, 'address'>, round: number): Promise<Figures>;
}

await using running = new AsyncDisposableStack();
const kept = <Thing extends { stop(): unknown }>(thing: Thing): Thing =>
  running.adopt(thing, async () => void (await thing.stop()));

async function warren(count: number, checkout = ROOT): Promise<Peer> {
  const cluster = kept(await ServerCluster.start({ nodes: count, program: () => join(checkout, 'bin/warren.js') }));
  const pids = cluster.nodes.map(({ pid }) => pid);
  const client = kept(await JobClient.start(checkout, 'warren', pids));
  const addressOf = (node: number): string => `127.0.0.1:${cluster.nodes[node % count]!.grpc}`;
  return {
    async run(order, round) {
      await client.run({ ...order, address: addressOf(0), onlyDeclares: true });
      const leader = cluster.nodes.indexOf(cluster.node(await cluster.leaderOf(order.queue)));
      return client.run({ ...order, address: addressOf(leader + round) });
    },
  };
}

async function bullMq(driver: Driver, address: string, pids: readonly number[]): Promise<Peer> {
  const client = kept(await JobClient.start(bullMqFolder(), driver, pids));
  return { run: order => client.run({ ...order, address }) };
}

const PEERS: Readonly<Record<string, () => Promise<Peer>>> = {
  one: () => warren(1),
  three: () => warren(3),
  'one-before': () => warren(1, resolve(values.before)),
  'three-before': () => warren(3, resolve(values.before)),
  async bullmq() {
    const { url, pid } = kept(await startRedis('--appendonly', 'yes', '--appendfsync', 'always'));
    return bullMq('bullmq', new URL(url).host, [pid]);
  },
  async postgresql() {
    const { address, pids } = kept(await startPostgresql());
    return bullMq('postgresql', address, pids);
  },
};

/** `first`: the rounds of the first peer. */
function cellOf(rounds: readonly Figures[], first: readonly Figures[]): string {
  if (rounds.length === 0) return '';
  const of = (key: keyof Figures, digits = 0): string => median(rounds.map(round => round[key]!)).toFixed(digits);
  const ratios = first.map((round, i) => round.perSecond / rounds[i]!.perSecond);
  const waits = rounds.reduce((sum, { repeatedWaits }) => sum + repeatedWaits, 0);
  return [
    `${of('perSecond')}/s`,
    rounds[0]!.medianMs !== undefined && `${of('medianMs', 2)} ms`,
    `${of('clientUs')} + ${of('serverUs')} us`,
    rounds[0]!.heapMiB !== undefined && `heap +${of('heapMiB', 1)} MiB`,
    waits > 0 && `${waits} waits began again`,
    rounds !== first &&
      ratios.length > 0 &&
      `ratio ${median(ratios).toFixed(2)} (${ratios.map(ratio => ratio.toFixed(2)).join(', ')})`,
  ]
    .filter(Boolean)
    .join('; ');
}

const names = values.peers.split(',');
if (!names.every(name => name in PEERS)) throw new Error(`the peers are ${Object.keys(PEERS).join(', ')}`);
const peers = await Array.fromAsync(names, async name => ({ name, peer: await PEERS[name]!() }));
console.log(`Node.js ${process.version}. A cell has the rate, the median latency, and the CPU time of client + servers per job.
A ratio is the rate of the first peer to that of the column: the median, and each round.

| habit | ${names.join(' | ')} |
| --- |${' --- |'.repeat(names.length)}`);
for (const word of values.habits.split(' ')) {
  const [habit, lanes] = word.split(':') as [string, string];
  const sides = peers.map(side => ({ ...side, rounds: [] as Figures[] }));
  const able = sides.filter(({ name }) => OWN_PEERS[habit]?.includes(name) ?? true);
  const run = (peer: Peer, seconds: number, round: number): Promise<Figures> =>
    peer.run({ queue: `habit-${randomUUID()}`, habit, lanes: Number(lanes), seconds }, round);
  const warmSeconds = Number(values['warm-seconds']) / WARM_TURNS;
  for (let turn = 0; turn < WARM_TURNS && warmSeconds > 0; turn++)
    for (const { peer } of able) await run(peer, warmSeconds, turn);
  for (let round = 0; round < Number(values.rounds); round++)
    for (const { peer, rounds } of able) rounds.push(await run(peer, Number(values.seconds), round));
  console.log(`| ${word} | ${sides.map(({ rounds }) => cellOf(rounds, sides[0]!.rounds)).join(' | ')} |`);
}
