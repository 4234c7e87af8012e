import { randomInt } from 'node:crypto';
import { parseArgs } from 'node:util';
import { wholeNumber } from '../../src/cli/lib/arguments.ts';
import { type Criterion, fact, note, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { runJournal } from '../harness/storage/journal-runs.ts';
import { runOf } from '../simulation/shards/run.ts';
import { simulate } from '../simulation/shards/simulate.ts';
import { Tally } from '../simulation/shards/tally.ts';

/**
 * Property tests of consistency, for a minute. Each seed generates a history of clients and faults for a simulated cluster (`simulate.ts`),
 * and one for the journal (`simulate-journal.ts`). The first violation ends the test.
 *
 *   npm run properties [-- --seed N [--runs N]]
 */
const { values } = parseArgs({
  options: { seed: { type: 'string', default: String(randomInt(10 ** 9)) }, runs: { type: 'string' } },
});
const first = wholeNumber('seed', values.seed, 0, 2 ** 32);
const runs = values.runs === undefined ? undefined : wholeNumber('runs', values.runs, 1, 10 ** 9);
const SECONDS = 60;
const PROGRESS_S = 5;

/** Promise -> the titles of its checkers. */
const PROMISES: Readonly<Record<string, readonly string[]>> = {
  'no confirmed message is lost, doubled or reordered': ['auditor', 'conservation', 'effects'],
  'a confirm waits for the disks of a majority': ['durability at the wire', 'commit rule'],
  'there is at most one leader in each term': ['election'],
  'a committed entry never changes': ['ledger', 'acknowledged entries', 'log matching'],
  'all replicas have the same state, also after restarts': ['replica equality', 'rebuilding'],
  'a replica with a damaged disk does not vote': ['damage'],
  'the journal keeps synced data, or reports the damage': ['journal'],
  'work continues when a majority is back': ['liveness'],
};
const OTHERS = 'all other invariants and assertions hold';

const tally = new Tally();
let repeated = `--seed ${first}`;

/** Returns the checker that has found a violation. */
async function witnessOf(seed: number): Promise<string | undefined> {
  const report = await simulate(await runOf(seed, undefined));
  tally.count(report);
  if (report.violation !== undefined) {
    progress(`${report.violation.message}\nThis finds a shorter history: npm run long -- simulate --shrink ${seed}`);
    return report.violation.witness;
  }
  const { violation } = await runJournal(seed);
  if (violation === undefined) return undefined;
  progress(violation);
  return 'journal';
}

async function run(): Promise<Criterion[]> {
  progress(`seed ${first}: Raft, the journal and the queues on simulated networks, disks and clocks`);
  const { statistics } = tally;
  let witness: string | undefined;
  let shownS = 0;
  do {
    const seed = first + tally.runs;
    witness = await witnessOf(seed);
    repeated = witness === undefined ? `--seed ${first} --runs ${tally.runs}` : `--seed ${seed} --runs 1`;
    if (process.uptime() - shownS < PROGRESS_S) continue;
    shownS = Math.floor(process.uptime());
    progress(`${shownS} s: ${tally.runs} histories, ${tally.faults} faults, ${statistics.confirmed} confirms`);
  } while (witness === undefined && (runs === undefined ? process.uptime() < SECONDS : tally.runs < runs));
  const broken = Object.keys(PROMISES).find(promise => PROMISES[promise]!.some(title => title === witness)) ?? OTHERS;
  // A history ends at its first violation, so it proves none of the other promises.
  const verdict = (promise: string): Criterion =>
    witness === undefined || promise === broken ? fact(promise, witness === undefined) : note(promise, 'unknown');
  return [
    note('random histories', tally.runs),
    note('faults', tally.faults),
    note('of these, power failures', statistics.powerLosses),
    note('failovers', statistics.leaderChanges),
    note('messages confirmed', statistics.confirmed),
    ...[...Object.keys(PROMISES), OTHERS].map(verdict),
  ];
}

await runAcceptance('Property tests of consistency', run, () => `npm run properties -- ${repeated}`);
