import { randomInt } from 'node:crypto';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { SeededRandom } from '../../src/lib/random.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { differencesOf } from '../harness/differential/lockstep.ts';
import { memoryDirectory } from '../harness/differential/rabbitmq.ts';
import { randomProgram } from '../harness/differential/random-programs.ts';
import { ACCEPTED_DIFFERENCES } from '../harness/last-release/accepted-differences.ts';
import { celeryCalls } from '../harness/last-release/celery-calls.ts';
import { clientCalls } from '../harness/last-release/client-calls.ts';
import { commandCalls } from '../harness/last-release/command-calls.ts';
import { Comparison } from '../harness/last-release/comparison.ts';
import { httpCalls, type OpenApi } from '../harness/last-release/http-calls.ts';
import type { Side } from '../harness/last-release/scene.ts';
import { atLeast, type Criterion, none, note, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { buildCommit, PREVIOUS_RELEASE } from '../harness/nodes/builds.ts';
import { streamPortOf, withStreamPort } from '../harness/nodes/stream-ports.ts';
import { PROGRAM, ServerCluster } from '../harness/nodes/warren-cluster.ts';

/**
 * Runs the same generated calls with the last release and with this build. It fails if a call that succeeded now fails, or leaves fewer
 * messages, unless `accepted-differences.ts` has the reason. The client, the command line and `warren_celery` of the release also call the new
 * node. `PYTHON` names another Python with Celery than Debian's.
 *
 *   npm run long -- last-release [--seed N] [--share 1] [--only PATTERN] [--earlier COMMIT] [--later COMMIT]
 *
 * `--share` runs a random part of the calls of the client, of HTTP, of Celery and of AMQP. `--only` runs the calls whose text matches.
 */
const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: String(randomInt(2 ** 30)) },
    share: { type: 'string', default: '1' },
    only: { type: 'string', default: '' },
    earlier: { type: 'string', default: PREVIOUS_RELEASE },
    later: { type: 'string' },
  },
});
const [seed, share, only] = [Number(values.seed), Number(values.share), new RegExp(values.only)];
const AMQP_PROGRAMS = 100;
const PARALLEL = 8;
/** Each of these calls starts Python. */
const CELERY_PARALLEL = 2;
/** If a smaller share of a kind of calls succeeds with the release, their generator is broken, and the run proves nothing. */
const SUCCEEDING_MIN = 0.1;

const random = new SeededRandom(seed);
const clusters: ServerCluster[] = [];
const accepted = new Set<string>();
let [compared, breaks] = [0, 0];

async function start(name: string, commit: string | undefined): Promise<Side> {
  const program =
    commit === undefined ? PROGRAM : buildCommit(join(memoryDirectory(), 'build'), commit, 'integrations/celery/src');
  const options = { nodes: 1, directory: memoryDirectory(), configuration: withStreamPort, program: () => program };
  const cluster = await ServerCluster.start(options);
  clusters.push(cluster);
  return { name, program, node: cluster.nodes[0]! };
}

async function check<One extends { readonly text: string }>(
  kind: string,
  all: Iterable<One> | AsyncIterable<One>,
  compare: (one: One) => Promise<readonly string[] | undefined>,
  part = share,
  parallel = PARALLEL,
): Promise<Criterion> {
  const chosen: One[] = [];
  for await (const one of all) if (random.next() < part && only.test(one.text)) chosen.push(one);
  progress(`${kind}: ${chosen.length} calls`);
  const [waiting, before] = [chosen.values(), compared];
  const work = async (): Promise<void> => {
    for (const one of waiting) {
      const lines = await compare(one).catch(error => [`${one.text} could not be compared: ${error}`]);
      if (lines !== undefined) compared++;
      for (const line of lines ?? []) {
        const reason = ACCEPTED_DIFFERENCES.find(([pattern]) => pattern.test(line))?.[1];
        if (reason === undefined) progress(`break ${++breaks}: ${line}`);
        else accepted.add(reason);
      }
    }
  };
  await Promise.all(Array.from({ length: parallel }, work));
  const name = `${kind}: of ${chosen.length} calls, those that succeed with ${values.earlier}`;
  return atLeast(name, compared - before, values.only === '' ? Math.floor(chosen.length * SUCCEEDING_MIN) : 0);
}

function checkAmqp(earlier: Side, later: Side): Promise<Criterion> {
  const brokerOf = ({ node }: Side) => ({ ...node, stream: streamPortOf(node) });
  const brokers = { rabbit: brokerOf(earlier), warren: brokerOf(later) };
  const programs = Array.from({ length: AMQP_PROGRAMS }, (_, i) => ({
    text: `AMQP program ${seed + i}`,
    steps: randomProgram(seed + i),
  }));
  return check('AMQP', programs, async ({ text, steps }) => {
    const found = await differencesOf(brokers, steps, undefined, ({ kind }) => kind.startsWith('lenient'));
    return found.filter(({ kind }) => !kind.startsWith('lenient')).map(({ kind }) => `${text}: ${kind}`);
  });
}

async function run(): Promise<Criterion[]> {
  const [earlier, later] = [await start('earlier', values.earlier), await start('new build', values.later)];
  const api = await new HttpTestClient(earlier.node.management).get<OpenApi>('/api/openapi.json');
  const hasJobs = Object.keys(api.paths).some(path => path.includes('/job-queues/'));
  const installed = { ...later, name: 'released client at the new node', program: earlier.program };
  const [both, one] = [new Comparison(earlier, [later, installed], hasJobs), new Comparison(earlier, [later], hasJobs)];
  return [
    await check('client and job API', clientCalls(seed), call => both.differencesOf(call)),
    await check('HTTP', httpCalls(api), call => one.differencesOf(call)),
    await check('command line', commandCalls(seed), call => both.differencesOf(call), 1),
    await check('Celery', celeryCalls(), call => both.differencesOf(call), share, CELERY_PARALLEL),
    await checkAmqp(earlier, later),
    ...[...accepted].map(reason => note(`accepted: ${reason}`, '')),
    atLeast('calls that were compared', compared, 1),
    none('calls that now fail, or leave fewer messages', breaks),
  ];
}

// The warnings about sloppy calls would hide the report.
process.removeAllListeners('warning');
await runAcceptance(
  'The same calls with the last release and with this build',
  async () => {
    try {
      return await run();
    } finally {
      await Promise.all(clusters.map(cluster => cluster.stop()));
    }
  },
  () =>
    `npm run long -- last-release ${Object.entries(values)
      .map(([name, value]) => `--${name} '${value}'`)
      .join(' ')}`,
);
