import { spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/**
 * `npm test`, `npm run test:ci` and `npm run test:all`: the steps of each one after the other, those of a group side by side. All of them
 * run, whatever fails; the last line says what was checked.
 */
interface Step {
  readonly name: string;
  readonly command: string;
}

interface Part {
  readonly steps: readonly (readonly Step[])[];
  /** The last line says what was checked. */
  readonly checked: string;
}

const BUILD: Step = { name: 'build', command: 'npm run --silent build' };
const QUICK: Part['steps'] = [
  [
    { name: 'linter', command: 'biome check .' },
    { name: 'types', command: 'tsc -p tsconfig.json' },
    { name: 'types of the web UI', command: 'tsc -p web/tsconfig.json' },
  ],
  [{ name: 'tests', command: 'vitest run --project shared-cluster --project recorded --project units' }],
];
const LONGER: Part['steps'] = [
  [
    {
      name: 'simulation',
      command: 'vitest run --project simulated-nodes --project installation --project simulated-shards',
    },
  ],
  [
    {
      name: 'clusters',
      command: 'vitest run --project own-cluster --project slow --project slow-units --project work',
    },
  ],
  [{ name: 'earlier releases', command: 'vitest run --project releases' }],
];
const BEFORE_RELEASE: Part['steps'] = [
  [{ name: 'three partitions', command: 'vitest run --project parts' }],
  [{ name: 'faults', command: 'vitest run --project serial' }],
  [{ name: 'databases', command: 'vitest run --project databases' }],
  [{ name: 'web UI', command: 'vitest run --project page' }],
];

const PARTS: Readonly<Record<string, Part>> = {
  quick: {
    steps: [[BUILD], ...QUICK],
    checked:
      'linter, types, all code without nodes, recorded runs of the simulator, and a cluster with real clients.\n' +
      '`npm run test:ci` runs longer tests, and `npm run test:all` every test file.',
  },
  ci: {
    steps: [[BUILD], ...LONGER],
    checked:
      'faults of whole nodes, simulated and real, the installation, and the data of earlier releases and an upgrade.',
  },
  all: { steps: [[BUILD], ...QUICK, ...LONGER, ...BEFORE_RELEASE], checked: 'linter, types, and every test file.' },
};

/** Shows the output at once if the step runs alone, and otherwise at its end. */
function run({ command }: Step, isAlone: boolean): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const child = spawn(command, { shell: true, stdio: ['ignore', isAlone ? 'inherit' : 'pipe', 'inherit'] });
    let output = '';
    child.stdout?.on('data', chunk => {
      output += String(chunk);
    });
    child.once('error', reject);
    child.once('close', code => {
      if (code !== 0) process.stdout.write(output);
      resolve(code === 0);
    });
  });
}

const part = PARTS[process.argv[2] ?? 'quick']!;
const failed: string[] = [];
const directory = mkdtempSync(join(tmpdir(), 'warren-failures-'));
const failures = join(directory, 'failures.txt');
writeFileSync(failures, '');
process.env.TEST_FAILURES_FILE = failures;
for (const group of part.steps) {
  const ended = await Promise.all(group.map(step => run(step, group.length === 1)));
  failed.push(...group.filter((_, i) => !ended[i]).map(({ name }) => name));
  if (failed.includes('build')) break;
}
process.stdout.write(readFileSync(failures));
rmSync(directory, { recursive: true });
console.log(failed.length === 0 ? `Passed: ${part.checked}` : `FAILED: ${failed.join(', ')}`);
process.exitCode = failed.length === 0 ? 0 : 1;
