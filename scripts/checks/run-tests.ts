import { spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';

/**
 * The parts of `npm test` and `npm run test:ci`: the groups of a part after the other, and the steps of a group side by side. The first group that
 * fails is the last one. The output ends with the first error of each failed test, and the time of each step.
 *
 * With further arguments, as in `npm test -- FILE`, it builds the program and passes them to Vitest.
 */
interface Step {
  readonly name: string;
  readonly command: string;
}

interface Part {
  readonly groups: readonly (readonly Step[])[];
  /** The last line says what was checked. */
  readonly checked: string;
}

const BUILD: Step = { name: 'build', command: 'node scripts/build-if-changed.mjs' };

const PARTS: Readonly<Record<string, Part>> = {
  quick: {
    groups: [
      [BUILD],
      [
        { name: 'linter', command: 'biome check .' },
        // Each further thread would check the shared types again.
        { name: 'types', command: 'tsc -p tsconfig.json --singleThreaded' },
        { name: 'types of the web UI', command: 'tsc -p web/tsconfig.json --singleThreaded' },
        { name: 'tests', command: 'vitest run --project protocols --project units --project memory' },
      ],
    ],
    checked: 'linter, types, the quick tests without nodes, and a cluster with a client of each protocol.',
  },
  slow: {
    groups: [
      [BUILD],
      [
        { name: 'promises', command: 'npm run --silent lint:promises' },
        { name: 'simulation', command: 'vitest run --project simulation --project slow-units --project installation' },
      ],
    ],
    checked: 'the slow tests without nodes, simulated clusters, and the installation.',
  },
  clusters: {
    groups: [
      [BUILD],
      [
        {
          name: 'clusters',
          command: 'vitest run --project own-cluster --project releases --project shared-cluster --project work',
        },
      ],
    ],
    checked: 'real clusters, the data of earlier releases, and an upgrade.',
  },
};

interface Ended {
  readonly name: string;
  readonly hasPassed: boolean;
  readonly seconds: number;
}

/** Shows the output of a step when it has failed, and otherwise only Vitest's counts and the warnings of Node.js. */
function run({ name, command }: Step): Promise<Ended> {
  const beginMs = performance.now();
  return new Promise((resolve, reject) => {
    const child = spawn(command, { shell: true, stdio: ['ignore', 'pipe', 'pipe'] });
    let output = '';
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', chunk => {
        output += String(chunk);
      });
    child.once('error', reject);
    child.once('close', code => {
      const counts = stripVTControlCharacters(output).match(/^( *Test Files| *Tests|\(node:\d+\)) .*\n/gm) ?? [];
      process.stdout.write(code === 0 ? counts.join('') : output);
      resolve({ name, hasPassed: code === 0, seconds: Math.round((performance.now() - beginMs) / 1_000) });
    });
  });
}

const [partName = 'quick', ...selection] = process.argv.slice(2);
if (selection.length > 0) {
  for (const words of [['scripts/build-if-changed.mjs'], ['node_modules/vitest/vitest.mjs', 'run', ...selection]]) {
    const { status } = spawnSync(process.execPath, words, { stdio: 'inherit' });
    if (status !== 0) process.exit(status ?? 1);
  }
  process.exit(0);
}

const part = PARTS[partName]!;
const directory = mkdtempSync(join(tmpdir(), 'warren-failures-'));
const failures = join(directory, 'failures.txt');
writeFileSync(failures, '');
process.env.TEST_FAILURES_FILE = failures;
process.env.TEST_REPORTER = 'minimal';
// A signal to the process group ends the steps, which then fail and show their output.
for (const signal of ['SIGINT', 'SIGTERM'])
  process.once(signal, () => console.log(`Waiting for the steps after ${signal}`));
const ended: Ended[] = [];
for (const group of part.groups) {
  console.log(`Running: ${group.map(({ name }) => name).join(', ')}`);
  ended.push(...(await Promise.all(group.map(run))));
  if (ended.some(({ hasPassed }) => !hasPassed)) break;
}
process.stdout.write(readFileSync(failures));
rmSync(directory, { recursive: true });
for (const { name, seconds } of ended) console.log(`${String(seconds).padStart(5)} s  ${name}`);
const failed = ended.filter(({ hasPassed }) => !hasPassed).map(({ name }) => name);
console.log(failed.length === 0 ? `Passed: ${part.checked}` : `FAILED: ${failed.join(', ')}`);
process.exitCode = failed.length === 0 ? 0 : 1;
