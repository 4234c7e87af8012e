import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { assert } from '../../../src/lib/assert.ts';
import { runGate } from '../../harness/queue/gate-promises.ts';
import { runJournal } from '../../harness/storage/journal-runs.ts';
import { bundle, type Program } from '../bundle.ts';
import { runJobs } from '../jobs/run.ts';
import { runDisaster } from '../nodes/disasters.ts';
import { runLimited } from '../nodes/limited.ts';
import { runLostShards } from '../nodes/lost-shards.ts';
import { runRestless } from '../nodes/moves-run.ts';
import { runReadErrors } from '../nodes/read-errors.ts';
import { loseRedriver } from '../nodes/redriven.ts';
import { runReverts } from '../nodes/reverts.ts';
import { runSchedule } from '../nodes/schedule.ts';
import { runServices } from '../nodes/services-run.ts';
import { runOf } from '../shards/run.ts';
import { simulate } from '../shards/simulate.ts';
import type { Quarry } from './mutant.ts';

/** Processes at the same time. */
const HUNTERS = 2;
/** A build that fails so often without any mutant has to be repaired first. */
const FAILURES_ELSEWHERE_MAX = 3;
/** A broken build can loop forever. Its process is ended after this time, and the hunt fails with its name. */
const PROCESS_MS_MAX = 3_600_000;
/**
 * Most hunts are over within ten runs. In that time a process spends more on compiling than on running if it compiles as eagerly as
 * for hours: without inlining and at twice the usual use of a function it is a third less, for seven runs.
 */
const SHORT_LIVED = ['--no-turbo-inlining', '--interrupt-budget=135000'];

export interface Catch {
  /** Runs until the violation was seen; all of them if there was none. */
  readonly runs: number;
  readonly violation: { readonly number: number; readonly witness: string; readonly message: string } | undefined;
}

/**
 * Runs the ordinary simulation of builds in which one mutant's rule is broken, from each of the seeds on until something is
 * noticed; several at a time. A run in which the unbroken build fails, too, says nothing. `caught` hears of each try when it is
 * over.
 */
export async function hunt(
  mutants: readonly Quarry[],
  seeds: readonly number[],
  caught: (mutant: Quarry, seed: number, found: Catch) => void,
): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'warren-mutants-'));
  const control = new Control();
  // The slowest hunts start first, among them all runs of whole nodes, so that all hunters finish at about the same time.
  const waiting = mutants.toSorted((a, b) => Number(isOfShell(b)) - Number(isOfShell(a)) || b.runsMax - a.runsMax);
  try {
    await Promise.all(
      Array.from({ length: HUNTERS }, async () => {
        for (let mutant = waiting.shift(); mutant !== undefined; mutant = waiting.shift()) {
          const build = await bundle(mutant.program, join(folder, mutant.name), [mutant, ...(mutant.also ?? [])]);
          for (const seed of seeds) caught(mutant, seed, await search(mutant, build, control, seed));
        }
      }),
    );
  } finally {
    rmSync(folder, { recursive: true });
  }
}

const isOfShell = ({ program }: Quarry): boolean => program !== 'test/standalone/simulate.ts';

/** The sources as they are. They make a run once, however many mutants are noticed in it. */
class Control {
  readonly #failures = new Map<string, Promise<string | undefined>>();
  /** One run at a time, because a run counts all unhandled errors as its own. */
  #latest: Promise<unknown> = Promise.resolve();

  /** What is wrong in this run without any mutant. */
  failureOf(program: Program, number: number): Promise<string | undefined> {
    const name = `${program} ${number}`;
    const known = this.#failures.get(name);
    if (known !== undefined) return known;
    const failure = this.#latest.then(() => runUnbroken(program, number));
    this.#failures.set(name, failure);
    this.#latest = failure;
    return failure;
  }
}

async function runUnbroken(program: Program, number: number): Promise<string | undefined> {
  switch (program) {
    case 'test/standalone/simulate.ts':
      return (await simulate(runOf(number))).violation?.message;
    case 'test/standalone/simulate-nodes.ts':
      return (await runSchedule(number)).violation;
    case 'test/standalone/simulate-redrives.ts':
      return loseRedriver(number);
    case 'test/standalone/simulate-services.ts':
      return (await runServices(number)).violation;
    case 'test/standalone/simulate-moves.ts':
      return (await runRestless(number)).violation;
    case 'test/standalone/simulate-limits.ts':
      return (await runLimited(number)).violation;
    case 'test/standalone/simulate-lost-shards.ts':
      return (await runLostShards(number)).violation;
    case 'test/standalone/simulate-disasters.ts':
      return (await runDisaster(number)).violation;
    case 'test/standalone/simulate-journal.ts':
      return (await runJournal(number)).violation;
    case 'test/standalone/simulate-read-errors.ts':
      return (await runReadErrors(number)).violation;
    case 'test/standalone/simulate-reverts.ts':
      return (await runReverts(number)).violation;
    case 'test/standalone/simulate-jobs.ts':
      return (await runJobs(number)).violation;
    case 'test/standalone/simulate-gate.ts':
      return runGate(number).violation;
  }
}

async function search({ program, runsMax }: Quarry, build: string, control: Control, seed: number): Promise<Catch> {
  let failuresElsewhere = 0;
  for (let runs = 0; ; ) {
    const found = await run(build, seed + runs, runsMax - runs);
    runs += found.runs;
    const { violation } = found;
    const failure = violation && (await control.failureOf(program, violation.number));
    if (failure === undefined) return { runs, violation };
    failuresElsewhere++;
    assert(failuresElsewhere < FAILURES_ELSEWHERE_MAX, () => `the unbroken build fails, too: ${failure}`);
    if (runs >= runsMax) return { runs, violation: undefined };
  }
}

/** In a process of its own: the broken build has nothing in common with this one. */
async function run(build: string, seed: number, runs: number): Promise<Catch> {
  const options = ['--seed', String(seed), '--runs', String(runs), '--json'];
  const child = spawn(process.execPath, ['--max-semi-space-size=64', ...SHORT_LIVED, build, ...options], {
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: PROCESS_MS_MAX,
  });
  const [said, complaints] = await Promise.all([text(child.stdout), text(child.stderr)]);
  assert(!child.killed, () => `${build} ${options.join(' ')} did not end within ${PROCESS_MS_MAX} ms`);
  assert(said.trim() !== '', () => `the simulation said nothing: ${complaints}`);
  return JSON.parse(said.trim().split('\n').at(-1)!) as Catch;
}
