import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { Checkout } from '../../soak/checkout.ts';
import { choose } from '../../soak/choice.ts';
import { failedSeed, LEDGER, type Line, lineOf, readLedger, record } from '../../soak/ledger.ts';
import { type Form, program, type Row } from '../../soak/row.ts';

const ROWS: readonly Row[] = Object.entries({ wide: 'src', narrow: 'src/*/vote.ts', manual: 'docs' }).map(
  ([name, paths]) => ({ name, shows: '', paths, short: [program(name)] }),
);

let root: string;

function write(path: string, text: string): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), text);
}

function commit(): void {
  const settings = '-c user.name=test -c user.email=test@localhost -c commit.gpgSign=false';
  execFileSync('sh', ['-c', `git init -q && git add -A && git ${settings} commit -qm change`], { cwd: root });
}

function ran(row: string, day: number, rest: Partial<Line> = {}): void {
  const ended = `2030-01-0${day}T00:00:00Z`;
  const { head } = new Checkout(root);
  record(root, { row, commit: head, form: 'short', seed: '7', seconds: 1, result: 'passed', ended, ...rest });
}

const order = (form?: Form): string[] =>
  choose(ROWS, readLedger(root), new Checkout(root), form).map(
    ({ row, isDue }) => `${row.name}${isDue ? ' is due' : ''}`,
  );

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'warren-soak-'));
  for (const path of ['src/raft/vote.ts', 'src/log.ts', 'docs/use.md', 'test/harness/b.ts', LEDGER]) write(path, '');
  write('test/harness/a.ts', "import './b.ts';");
  write('test/standalone/narrow.ts', "import '../harness/a.ts';\nimport '../../src/log.ts';");
  commit();
  ran('manual', 1);
  ran('wide', 2);
  ran('narrow', 3);
  commit();
});

afterEach(() => rmSync(root, { recursive: true }));

it('begins with the row that passed longest ago, and keeps one line for each form', () => {
  expect(order()).toEqual(['manual', 'wide', 'narrow']);
  ran('manual', 4);
  expect(order()).toEqual(['wide', 'narrow', 'manual']);
  expect(readFileSync(join(root, LEDGER), 'utf8').match(/^manual\t/gm)).toHaveLength(1);
});

it('puts the rows of a changed file first, the narrowest before the others', () => {
  write('src/raft/vote.ts', 'changed');
  commit();
  expect(order()).toEqual(['narrow is due', 'wide is due', 'manual']);
  write('docs/new.md', 'uncommitted');
  expect(order()).toEqual(['manual is due', 'narrow is due', 'wide is due']);
});

it('follows the imports of a program through the harness, but not into src', () => {
  write('src/log.ts', 'changed');
  expect(order()).toEqual(['wide is due', 'manual', 'narrow']);
  write('test/harness/b.ts', 'changed');
  expect(order()).toEqual(['wide is due', 'narrow is due', 'manual']);
});

it.each<[string, (head: string) => Partial<Line>]>([
  ['failed', () => ({ result: 'failed' })],
  ['passed on an unknown commit', () => ({ commit: '0123abcd' })],
  ['passed with uncommitted changes', head => ({ commit: `${head}+` })],
])('a row that %s is due', (_, rest) => {
  ran('narrow', 4, rest(new Checkout(root).head));
  expect(order()).toEqual(['narrow is due', 'manual', 'wide']);
});

it('a renamed file concerns the rows of its old name and of its new one', () => {
  renameSync(join(root, 'src/raft/vote.ts'), join(root, 'docs/vote.ts'));
  commit();
  expect(order().toSorted()).toEqual(['manual is due', 'narrow is due', 'wide is due']);
});

it('a full form is due after a pass of the short one', () => {
  ran('wide', 4, { form: 'full' });
  expect(order('full')).toEqual(['narrow is due', 'manual is due', 'wide']);
  expect(order()).toEqual(['manual', 'narrow', 'wide']);
});

const dueForRelease = (): string[] =>
  choose(
    ROWS.map(row => (row.name === 'wide' ? { ...row, release: 'full' } : row)),
    readLedger(root),
    new Checkout(root),
  )
    .filter(({ isDue }) => isDue)
    .map(({ row, form }) => `${row.name} ${form}`);

it('a short pass neither replaces nor renews the full one that a release needs', () => {
  expect(dueForRelease()).toEqual(['wide full']);
  ran('wide', 4, { form: 'full' });
  ran('wide', 5);
  expect(dueForRelease()).toEqual([]);
  write('src/raft/log.ts', 'changed');
  expect(dueForRelease()).toEqual(['wide full']);
  commit();
  ran('wide', 6);
  expect(dueForRelease()).toEqual(['wide full']);
});

it('after a repair outside the core, a release needs only the short forms that it concerns', () => {
  ran('wide', 4, { form: 'full' });
  write('src/log.ts', 'changed');
  write('src/raft/README.md', 'changed');
  commit();
  expect(dueForRelease()).toEqual(['wide short']);
  ran('wide', 5);
  expect(dueForRelease()).toEqual([]);
});

it.each<[Form, Form]>([
  ['full', 'short'],
  ['short', 'full'],
])('a failure of the %s form stays after a pass with another seed, or of the %s form', (form, other) => {
  ran('wide', 3, { form: 'full' });
  for (const row of ['narrow', 'wide']) {
    ran(row, 4, { form, result: 'failed' });
    ran(row, 5, { form, seed: '8' });
    ran(row, 6, { form: other });
    expect(dueForRelease()).toEqual([`${row} ${form}`]);
    expect(failedSeed(lineOf(readLedger(root), row, form))).toBe('7');
    ran(row, 7, { form });
  }
  expect(dueForRelease()).toEqual([]);
});
