import { writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { type LoadResult, runLoad } from '../src/cli/perf/load.ts';
import { processorSeconds } from '../test/harness/process/process-resources.ts';
import { startNats } from './peers/nats-peer.ts';
import type { Peer } from './peers/peer.ts';
import { placedTarget } from './peers/placed-target.ts';
import { startRabbitMq } from './peers/rabbitmq-peer.ts';
import { type Measured, pictureOf, type Row, tableOf } from './peers/report.ts';
import { startWarren } from './peers/warren-peer.ts';
import { CASES, type Case } from './peers/workloads.ts';

/**
 * Compares Warren, RabbitMQ and NATS, with three nodes each. RabbitMQ comes from Debian, unless `RABBITMQ_SERVER` names a newer one. NATS 2.15
 * comes from `go install github.com/nats-io/nats-server/v2@v2.15.4`, and is on the path or named by `NATS_SERVER`.
 * One broker runs at a time, once in every round. Prints a table of medians.
 *
 *   npm run bench -- peers [--rounds 3 --seconds 10 --peers warren,plain,rabbitmq,nats --only "16 KiB|1,000/s"]
 *
 * The peer `plain` is Warren without encryption between its nodes. The peer `moving` is Warren while each queue moves to another shard every second; `earlier` and `earlier-moving` are the build
 * `EARLIER_PROGRAM`.
 */
const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '10' },
    peers: { type: 'string', default: 'warren,plain,rabbitmq,nats' },
    only: { type: 'string', default: '' },
    /** The file for a chart in SVG. */
    picture: { type: 'string' },
  },
});
const program = process.env.EARLIER_PROGRAM;
const START: Readonly<Record<string, () => Promise<Peer>>> = {
  warren: () => startWarren(),
  plain: () => startWarren({ name: 'Warren, plain links', environment: { WARREN_TLS_NODES: 'off' } }),
  moving: () => startWarren({ name: 'Warren, moving', isMoving: true }),
  earlier: () => startWarren({ name: 'earlier build', program }),
  'earlier-moving': () => startWarren({ name: 'earlier build, moving', program, isMoving: true }),
  rabbitmq: startRabbitMq,
  nats: startNats,
};
const PREFETCH = 500;
const WARM_UP_MS = 3_000;

async function run(peer: Peer, which: Case, confirmed: (count: number) => void): Promise<LoadResult> {
  const { queues, publishers = Math.min(queues, 10), bytes, perSecond, window, firstMs, clientsAt } = which;
  const result = await runLoad(
    clientsAt === undefined ? peer.target() : placedTarget(peer, clientsAt),
    {
      publishers,
      consumers: queues,
      queues,
      type: 'quorum',
      bytes,
      perSecond,
      window,
      reading: { prefetch: PREFETCH, ackEvery: 1 },
      warmUpMs: firstMs === undefined ? WARM_UP_MS : 0,
      measureMs: firstMs ?? Number(values.seconds) * 1_000,
    },
    last => confirmed(last.confirmed),
  );
  if (result.problem !== undefined) throw new Error(`${peer.name}, ${which.name}: ${result.problem}`);
  if (result.lost !== 0 || result.doubled > 0)
    console.error(`${peer.name}, ${which.name}: lost ${result.lost}, doubled ${result.doubled}`);
  return result;
}

async function measure(peer: Peer, which: Case): Promise<Measured> {
  const cpu = (): number => peer.pids.reduce((sum, pid) => sum + processorSeconds(pid), 0);
  const [before, ownBefore] = [cpu(), processorSeconds(process.pid)];
  let confirmed = 0;
  const add = (count: number): void => {
    confirmed += count;
  };
  const [result, background] = await Promise.all([
    run(peer, which, add),
    which.background && run(peer, which.background, add),
  ]);
  if (background !== undefined)
    console.error(`${peer.name}, the heavy queue: ${Math.round(background.measured.confirmed / background.seconds)}/s`);
  const { measured, seconds } = result;
  return {
    confirmedPerSecond: measured.confirmed / seconds,
    receivedPerSecond: measured.received / seconds,
    p50Ms: measured.confirms.percentile(50) / 1_000,
    p99Ms: measured.confirms.percentile(99) / 1_000,
    cpuMicroseconds: ((cpu() - before) * 1_000_000) / confirmed,
    clientMicroseconds: ((processorSeconds(process.pid) - ownBefore) * 1_000_000) / confirmed,
  };
}

const cases = CASES.filter(({ name }) => new RegExp(values.only).test(name));
const rows: (Row & { readonly rounds: Measured[] })[] = [];
for (let round = 1; round <= Number(values.rounds); round++) {
  for (const name of values.peers.split(',')) {
    const start = START[name];
    if (start === undefined) throw new Error(`there is no ${name}, only ${Object.keys(START).join(', ')}`);
    const peer = await start();
    try {
      for (const which of cases) {
        const measured = await measure(peer, which);
        console.error(`round ${round}, ${peer.name}, ${which.name}: ${JSON.stringify(measured)}`);
        const known = rows.find(row => row.peer === peer.name && row.which === which);
        if (known !== undefined) known.rounds.push(measured);
        else rows.push({ peer: peer.name, which, rounds: [measured] });
      }
    } finally {
      await peer.stop();
    }
  }
}
console.log(
  'Confirmed/s, received/s; latency of confirms, median and 99 %; CPU time per message, of all nodes + of the clients.\n',
);
console.log(tableOf(rows));
if (values.picture !== undefined) writeFileSync(values.picture, pictureOf(rows));
process.exit(0);
