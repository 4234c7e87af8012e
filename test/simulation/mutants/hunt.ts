import { spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, relative } from 'node:path';
import { text } from 'node:stream/consumers';
import type { JsonTestResults } from 'vitest/node';
import { assert } from '../../../src/lib/assert.ts';
import { applyPatch, bundle, type Patch, type Program } from '../bundle.ts';
import type { Quarry } from './mutant.ts';

const ROOT = join(import.meta.dirname, '../../..');
/** A build that fails so often without any mutant has to be repaired first. */
const FAILURES_ELSEWHERE_MAX = 3;
/** A broken build can loop forever. Its process is ended after this CPU time, and the hunt fails with its name. */
const PROCESS_SECONDS_MAX = 3_600;
/** The time after which tests give up waiting for a condition. */
const WAIT_MS_MAX = 120_000;
/**
 * Most hunts are over within ten runs. In that time a process spends more on compiling than on running if it compiles as eagerly as
 * for hours. Each supported version of Node.js must know these options.
 */
const SHORT_LIVED = ['--max-semi-space-size=64', '--no-turbo-inlining'];

export interface Catch {
  /** Runs until the violation was seen; all of them if there was none. */
  readonly runs: number;
  readonly violation: { readonly number: number; readonly witness: string; readonly message: string } | undefined;
  /** The CPU time of the last process. */
  readonly seconds: number;
}

export interface FailedTest {
  readonly file: string;
  readonly test: string;
  /** The CPU time of the test runner. */
  readonly seconds: number;
}

/** Runs simulations and tests of builds in which one mutant's rule is broken. A failure counts only if the unbroken build passes. */
export class Hunt {
  readonly #folder = mkdtempSync(join(tmpdir(), 'warren-mutants-'));
  readonly #builds = new Map<string, Promise<string>>();
  /** Runs of the unbroken build. Each is made once, however many mutants are noticed in it. */
  readonly #controls = new Map<string, Promise<Catch>>();

  /** Runs the mutant's simulation from the seed on, until something is noticed. */
  async search(mutant: Quarry, seed: number, runsMax = mutant.runsMax): Promise<Catch> {
    const build = await this.#build(mutant.name, mutant.program, patchesOf(mutant));
    let failuresElsewhere = 0;
    for (let runs = 0; ;) {
      const found = await simulate(build, seed + runs, runsMax - runs);
      runs += found.runs;
      const failure = found.violation && (await this.#control(mutant.program, found.violation.number)).violation;
      if (failure === undefined) return { ...found, runs };
      failuresElsewhere++;
      console.error(`The unbroken build fails in run ${failure.number} of ${mutant.program}: ${failure.message}`);
      assert(failuresElsewhere < FAILURES_ELSEWHERE_MAX, 'the unbroken build fails too often');
      if (runs >= runsMax) return { ...found, runs, violation: undefined };
    }
  }

  /** The first test of the files that fails with the mutant, also alone. `name` selects one test. Tests of real clusters do not run. */
  async test(mutant: Quarry, files: readonly string[], name?: string): Promise<FailedTest | undefined> {
    const folder = join(this.#folder, `${mutant.name}-sources`);
    mkdirSync(folder, { recursive: true });
    const replaced: Record<string, string> = {};
    for (const [index, patch] of patchesOf(mutant).entries()) {
      const [source, copy] = [join(ROOT, patch.file), join(folder, `${index}.ts`)];
      writeFileSync(copy, applyPatch(readFileSync(replaced[source] ?? source, 'utf8'), patch));
      replaced[source] = copy;
    }
    const failed = await firstFailure(folder, files, name, replaced);
    if (failed === undefined) return undefined;
    if (name === undefined) return this.test(mutant, [failed.file], failed.test);
    const control = await firstFailure(folder, files, name, {});
    assert(control === undefined, () => `the unbroken build fails, too: ${control?.file}: ${control?.test}`);
    return failed;
  }

  close(): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }

  #build(name: string, program: Program, patches: readonly Patch[]): Promise<string> {
    return once(this.#builds, name, () => bundle(program, join(this.#folder, name), patches));
  }

  #control(program: Program, seed: number): Promise<Catch> {
    return once(this.#controls, `${program} ${seed}`, async () =>
      simulate(await this.#build(basename(program), program, []), seed, 1),
    );
  }
}

const patchesOf = (mutant: Quarry): Patch[] => [mutant, ...(mutant.also ?? [])];

function once<Value>(known: Map<string, Value>, key: string, make: () => Value): Value {
  if (!known.has(key)) known.set(key, make());
  return known.get(key)!;
}

async function simulate(build: string, seed: number, runs: number): Promise<Catch> {
  const words = [build, '--seed', String(seed), '--runs', String(runs), '--json'];
  const { lines, complaints, seconds } = await runNode([...SHORT_LIVED, ...words]);
  assert(lines.length > 0, () => `${words.join(' ')} said nothing: ${complaints}`);
  return { ...(JSON.parse(lines.at(-1)!) as Omit<Catch, 'seconds'>), seconds };
}

async function firstFailure(
  folder: string,
  files: readonly string[],
  name: string | undefined,
  replaced: Readonly<Record<string, string>>,
): Promise<FailedTest | undefined> {
  const report = join(folder, 'report.json');
  rmSync(report, { force: true });
  const words = ['run', ...files, '--bail=1', '--maxWorkers=1', '--reporter=json', `--outputFile=${report}`];
  words.push('--project=*units', '--project=*simulation');
  // Vitest's report joins the names of a suite and its test with a space, but its filter with " > ".
  const pattern = name?.replace(/[^\w ]/g, '\\$&').replaceAll(' ', '( | > )');
  if (pattern !== undefined) words.push(`--testNamePattern=^${pattern}$`);
  // With these variables, random tests are the same in each soak, and have all their cases.
  const variables = {
    NODE_OPTIONS: `--import=${import.meta.resolve('./replace-sources.ts')}`,
    REPLACED_SOURCES: JSON.stringify(replaced),
    SEED: '1',
    TEST_RUNS_FACTOR: '1',
  };
  const { seconds } = await runNode(['node_modules/vitest/vitest.mjs', ...words], variables);
  const { testResults } = JSON.parse(readFileSync(report, 'utf8')) as JsonTestResults;
  for (const { name: path, assertionResults } of testResults) {
    // A test that has waited for minutes is no quick find, and the cause may be the load of the machine.
    const failed = assertionResults.find(
      ({ status, duration }) => status === 'failed' && (duration ?? 0) < WAIT_MS_MAX,
    );
    if (failed !== undefined) return { file: relative(ROOT, path), test: failed.fullName, seconds };
  }
  return undefined;
}

/** The shell measures the CPU time, which hardly depends on the load of the machine: `times` prints that of its children last. */
async function runNode(words: readonly string[], variables: Readonly<Record<string, string>> = {}) {
  const child = spawn('sh', ['-c', `ulimit -t ${PROCESS_SECONDS_MAX}; "$0" "$@"; times`, process.execPath, ...words], {
    cwd: ROOT,
    env: { ...process.env, ...variables },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const [said, complaints] = await Promise.all([text(child.stdout), text(child.stderr)]);
  const lines = said.trim().split('\n');
  const times = [...lines.at(-1)!.matchAll(/(\d+)m([\d.]+)/g)];
  const seconds = Math.ceil(times.reduce((sum, [, minutes, rest]) => sum + Number(minutes) * 60 + Number(rest), 0));
  return { lines: lines.slice(0, -2), complaints, seconds };
}
