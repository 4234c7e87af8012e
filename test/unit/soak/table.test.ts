import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { expect, it } from 'vitest';
import { Checkout, filesIn } from '../../soak/checkout.ts';
import { readLedger } from '../../soak/ledger.ts';
import { type Step, stepsOf, wordsOf } from '../../soak/row.ts';
import { ROWS } from '../../soak/table.ts';

const root = join(import.meta.dirname, '../../..');
const { files } = new Checkout(root);
const names = ROWS.map(({ name }) => name);
const isWhole = ({ words }: Step): boolean => words === undefined;
const read = (path: string): string => readFileSync(join(root, path), 'utf8');

it('each test file runs whole in `.ci/run` or in a row, in each of its projects', () => {
  const steps = ROWS.flatMap(row => [...row.short, ...stepsOf(row, 'full')]).filter(isWhole);

  const words = ['node_modules/vitest/vitest.mjs', 'list', '--filesOnly', '--json'];
  const listed: { file: string; projectName: string }[] = JSON.parse(
    execFileSync(process.execPath, words, { cwd: root, encoding: 'utf8' }),
  );
  const runs = listed.map(({ file, projectName }) => ({ file: relative(root, file), project: projectName }));
  const inProjects = new Set(runs.map(({ file }) => file));
  expect(filesIn('*.test.ts', files).filter(file => !inProjects.has(file))).toEqual([]);

  const ofRows = steps.flatMap(({ project }) => project ?? []);
  expect(ofRows.filter(name => !runs.some(({ project }) => project === name))).toEqual([]);
  const ofCi = [...read('scripts/checks/run-tests.ts').matchAll(/--project ([\w-]+)/g)].map(match => match[1]!);
  const projects = [...ofCi, ...ofRows];
  const inRows = new Set(steps.flatMap(step => step.files).flatMap(path => filesIn(path, files)));
  expect(runs.filter(({ file, project }) => !projects.includes(project) && !inRows.has(file))).toEqual([]);

  const inFullSize = steps.filter(({ factor = 0 }) => factor >= 1);
  const onlySmall = runs
    .filter(({ file }) => /\b(shareOf|upTo)\b.*\/runs\.ts/.test(read(file)))
    .filter(
      ({ file, project }) =>
        !inFullSize.some(step => step.project === project || step.files.some(path => file.startsWith(path))),
    );
  expect(onlySmall).toEqual([]);
});

it.each(['simulate', 'simulate-nodes', 'simulation-tests', 'properties', 'mutants', 'kill', 'chaos', 'durability'])(
  'a release needs the full form of %s',
  name => expect(ROWS.find(row => row.name === name)?.release).toBe('full'),
);

it.each(['package-lock.json', 'src/queue/shard-machine.ts', 'src/lib/bytes.ts', 'src/node/node.ts'])(
  'a change of %s concerns each row of the guarantee',
  file => {
    const rows = ROWS.filter(({ name }) => /^(kill|chaos|simulat.*|stored-data|upgrade)$/.test(name));
    const others = rows.filter(({ paths }) => wordsOf(paths).every(path => filesIn(path, [file]).length === 0));
    expect(others.map(({ name }) => name)).toEqual([]);
  },
);

it('each program of test/standalone runs in the full form of a row, or whole in `.ci/run`', () => {
  const inRows = ROWS.flatMap(row => stepsOf(row, 'full')).flatMap(step => step.files);
  const inCi = [...read('.ci/run').matchAll(/long -- ([\w-]+)$/gm)].map(match => `test/standalone/${match[1]}.ts`);
  expect(filesIn('test/standalone', files).filter(file => ![...inRows, ...inCi].includes(file))).toEqual([]);
});

it('each path of a row exists', () => {
  const missing = ROWS.flatMap(row =>
    [...wordsOf(row.paths), ...[...row.short, ...stepsOf(row, 'full')].flatMap(step => step.files)]
      .filter(path => filesIn(path, files).length === 0)
      .map(path => `${row.name}: ${path}`),
  );
  expect(missing).toEqual([]);
});

it('each step that selects tests by their names finds one', () => {
  const empty = ROWS.flatMap(row => [...row.short, ...stepsOf(row, 'full')]).filter(
    ({ files, words }) => words !== undefined && !files.some(file => read(file).includes(words)),
  );
  expect(empty).toEqual([]);
});

it('each row has a name of its own, and the ledger has no other rows', () => {
  expect(names.filter((name, i) => names.indexOf(name) !== i)).toEqual([]);
  expect(readLedger(root).filter(({ row }) => !names.includes(row))).toEqual([]);
});
