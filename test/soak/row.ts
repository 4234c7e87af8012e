import { readdirSync } from 'node:fs';
import { join } from 'node:path';

const OUTSIDE_GUARANTEE = ['cli', 'client', 'admin', 'services', 'protocols'];

/** The paths of each row that checks the guarantee. A list of files would miss new ones, and indirect effects. */
export const GUARANTEE = readdirSync(join(import.meta.dirname, '../../src'))
  .filter(name => !OUTSIDE_GUARANTEE.includes(name))
  .map(name => `src/${name}`)
  .concat('package-lock.json')
  .join(' ');

/** A release needs the full forms of the guarantee's rows once, after the last change of these folders. */
export const CORE = 'src/raft src/storage src/replication src/queue';

/** One check that `.ci/run` leaves out, or runs only in part. */
export interface Row {
  readonly name: string;
  /** The text for `npm run soak -- --describe`. */
  readonly shows: string;
  /** `root`, `micromamba`, and packages of Debian, separated by spaces. */
  readonly needs?: string;
  /**
   * The files and folders whose faults the check can find, separated by white space; `*` stands for any characters, also `/`. A row that names
   * few files runs before one that names many. The row's own files, and the files of `test` that they import, are added to these.
   */
  readonly paths: string;
  /** Most take one or two minutes, and none more than 15. It has no limit that needs an idle machine. */
  readonly short: readonly Step[];
  /** The same as the short form if it is missing. */
  readonly full?: readonly Step[];
  /** The row checks the guarantee, so a release needs a pass of its full form with today's `CORE`. */
  readonly release?: 'full';
}

export type Form = 'short' | 'full';

export interface Step {
  /** For `sh`, in the root of the repository. The variable `SEED` has the seed of the run. */
  readonly command: string;
  /** The program, or the test files and folders that it runs. */
  readonly files: readonly string[];
  /** The project of `vitest.config.ts`, if the step runs all of it. */
  readonly project?: string;
  /** If it is there, the step runs only the tests whose names contain it. */
  readonly words?: string;
  /** `TEST_RUNS_FACTOR`, if the step sets it. */
  readonly factor?: number;
}

export const wordsOf = (text = ''): string[] => text.split(/\s+/).filter(word => word !== '');

export const stepsOf = (row: Row, form: Form): readonly Step[] => row[form] ?? row.short;

/** A program of `test/standalone`, with its options. */
export const program = (line: string): Step => ({
  command: `node --expose-gc test/standalone/${line.replace(/^\S+/, '$&.ts')}`,
  files: [`test/standalone/${wordsOf(line)[0]}.ts`],
});

/** Test files of one folder of `test`, or all of them. */
export function tests(folder: string, names = ''): Step {
  const files = names === '' ? [`test/${folder}`] : wordsOf(names).map(name => `test/${folder}/${name}.test.ts`);
  return { command: `npx vitest run ${files.join(' ')}`, files };
}

/** A project of `vitest.config.ts`. */
export const project = (name: string): Step => ({
  command: `npx vitest run --project ${name}`,
  files: [],
  project: name,
});

/** Only the tests of the step whose names contain the words. */
export const only = (words: string, { command, files }: Step): Step => ({
  command: `${command} --testNamePattern '${words}'`,
  files,
  words,
});

/** Random tests take the seed of the run, and make `factor` times their usual number of runs. Only the soak limits their time. */
export const times = (factor: number, step: Step): Step => ({
  ...step,
  factor,
  command: `SEED=$SEED TEST_RUNS_FACTOR=${factor} ${step.command} --testTimeout 0`,
});
