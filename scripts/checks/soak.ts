import { execFileSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { closeSync, mkdirSync, openSync, readFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { Checkout } from '../../test/soak/checkout.ts';
import { type Choice, choose } from '../../test/soak/choice.ts';
import { failedSeed, type Line, lineOf, readLedger, record } from '../../test/soak/ledger.ts';
import { provide } from '../../test/soak/needs.ts';
import { type Form, type Row, stepsOf, wordsOf } from '../../test/soak/row.ts';
import { runCommand } from '../../test/soak/run-command.ts';
import { ROWS, SECTIONS } from '../../test/soak/table.ts';

/**
 * Runs rows of the table in `test/soak`, and writes each result into the ledger:
 *
 *   npm run soak                          the rows that are due, each in the form that a release needs
 *   npm run soak -- --minutes 30          all rows in the order of `choose`, again and again; none starts after this time
 *   npm run soak -- kill chaos --seed 7   these rows
 *   npm run soak -- --due                 lists the rows that are due, and fails if there is one
 *   npm run soak -- --list                lists all rows in the order of `choose`
 *   npm run soak -- --describe [kill]     prints what all rows, or the named ones, show and need
 *
 * `--minutes`, `--list` and names take the short forms. With `--full`, all commands take the full forms.
 */
const { values, positionals: names } = parseArgs({
  options: {
    minutes: { type: 'string' },
    seed: { type: 'string' },
    full: { type: 'boolean', default: false },
    due: { type: 'boolean', default: false },
    describe: { type: 'boolean', default: false },
    list: { type: 'boolean', default: false },
  },
  allowPositionals: true,
});

/** A row that takes longer hangs, and is ended. */
const MINUTES_MAX: Readonly<Record<Form, number>> = { short: 15, full: 360 };
const SEED_MAX = 1_000_000_000;
const FAILURE_LINES = 40;

const root = join(import.meta.dirname, '../..');
const logs = join(root, 'node_modules/.cache/soak');
const asked: Form = values.full ? 'full' : 'short';
const interrupt = new AbortController();
const failures = new Set<string>();
const skipped = new Map<string, readonly string[]>();

const chosen = (form?: Form): Choice[] => choose(ROWS, readLedger(root), new Checkout(root), form);
const due = (): Choice[] => chosen(values.full ? 'full' : undefined).filter(({ isDue }) => isDue);

const commandOf = ({ row, form, seed }: Line): string =>
  `npm run soak -- ${row}${form === 'full' ? ' --full' : ''}${seed === '-' ? '' : ` --seed ${seed}`}`;

function description({ name, shows, needs, release }: Row): string {
  const needed = needs === undefined ? '' : `; needs ${wordsOf(needs).join(', ')}`;
  return `  ${name} (${release ?? 'short'} form for a release${needed})\n    ${shows}`;
}

function refuse(reason: string): never {
  console.error(reason);
  process.exit(2);
}

function* rowsToRun(): Generator<Pick<Choice, 'row' | 'form'>> {
  if (names.length > 0) yield* names.map(name => ({ row: ROWS.find(row => row.name === name)!, form: asked }));
  else if (values.minutes === undefined) yield* due();
  else {
    const endMs = performance.now() + Number(values.minutes) * 60_000;
    while (skipped.size < ROWS.length)
      for (const { row, form } of chosen(asked)) {
        if (performance.now() >= endMs) return;
        if (!skipped.has(row.name)) yield { row, form };
      }
  }
}

async function run(row: Row, form: Form): Promise<void> {
  const command = stepsOf(row, form)
    .map(step => step.command)
    .join(' && ');
  const seed = command.includes('$SEED')
    ? (values.seed ?? failedSeed(lineOf(readLedger(root), row.name, form)) ?? String(randomInt(SEED_MAX)))
    : undefined;
  const checkout = new Checkout(root);
  // The checkout can change during a soak, and the ledger must name the commit that has run.
  execFileSync(process.execPath, ['scripts/build-if-changed.mjs'], { cwd: root, stdio: 'inherit' });
  const commit = `${checkout.head}${checkout.distance(row, checkout.uncommitted) === undefined ? '' : '+'}`;
  const log = join(logs, `${row.name}-${form}${seed === undefined ? '' : `-${seed}`}.log`);
  const output = openSync(log, 'w');
  const timeout = AbortSignal.timeout(MINUTES_MAX[form] * 60_000);
  const startMs = performance.now();
  process.stdout.write(`${row.name}, ${form} form: `);
  const hasPassed = await runCommand(command, {
    directory: root,
    environment: { ...process.env, SEED: seed, TEST_BUSY_MACHINE: form === 'short' ? 'yes' : undefined },
    output,
    abort: AbortSignal.any([interrupt.signal, timeout]),
  });
  if (!hasPassed && timeout.aborted) writeSync(output, `\nThe soak ended it after ${MINUTES_MAX[form]} minutes.\n`);
  closeSync(output);
  if (interrupt.signal.aborted) return console.log('interrupted');
  const seconds = Math.round((performance.now() - startMs) / 1_000);
  const result = hasPassed ? 'passed' : 'failed';
  const ended = `${new Date().toISOString().slice(0, -'.000Z'.length)}Z`;
  const line: Line = { row: row.name, commit, form, seed: seed ?? '-', seconds, result, ended };
  const kept = record(root, line);
  console.log(`${result} in ${seconds} s${kept === line ? '' : `; the ledger keeps its failure on ${kept.commit}`}`);
  if (kept.result === 'failed') failures.add(commandOf(kept));
  if (hasPassed) return;
  failures.add(commandOf(line));
  const end = readFileSync(log, 'utf8').trimEnd().split('\n').slice(-FAILURE_LINES);
  console.log(`${end.join('\n')}\nThe whole output is in ${log}. Repeat it with: ${commandOf(line)}\n`);
}

const unknown = names.filter(name => !ROWS.some(row => row.name === name));
if (unknown.length > 0) refuse(`The table has no row ${unknown.join(', ')}. \`npm run long\` lists the rows.`);
if (values.seed !== undefined && !/^\d+$/.test(values.seed)) refuse('--seed takes a whole number.');
if (values.minutes !== undefined && !(Number(values.minutes) > 0)) refuse('--minutes takes a positive number.');
if (names.length > 0 && (values.minutes !== undefined || values.due || values.list))
  refuse('Names of rows cannot be combined with --minutes, --due or --list.');

if (values.describe) {
  for (const [section, rows] of Object.entries(SECTIONS)) {
    const named = rows.filter(({ name }) => names.length === 0 || names.includes(name));
    if (named.length > 0) console.log([`${section}:`, ...named.map(description)].join('\n'));
  }
} else if (values.due || values.list) {
  const listed = values.due ? due() : chosen(asked);
  const width = Math.max(...ROWS.map(({ name }) => name.length));
  const lines = listed.map(({ row, form, reason }) => `${row.name.padEnd(width)}  ${form} form: ${reason}`);
  console.log(lines.length === 0 ? 'No row is due.' : lines.join('\n'));
  process.exitCode = values.due && listed.length > 0 ? 1 : 0;
} else {
  mkdirSync(logs, { recursive: true });
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(name, () => interrupt.abort());
  for (const { row, form } of rowsToRun()) {
    const missing = provide(row);
    if (missing.length === 0) await run(row, form);
    else skipped.set(row.name, missing);
    if (interrupt.signal.aborted) break;
  }
  for (const [name, missing] of skipped) console.log(`${name} did not run: it needs ${missing.join(', ')}.`);
  for (const repeat of failures) console.log(`FAILED: ${repeat}`);
  // A soak for a given time runs the rows that this machine can run.
  const isIncomplete = interrupt.signal.aborted || (skipped.size > 0 && values.minutes === undefined);
  process.exitCode = failures.size > 0 || isIncomplete ? 1 : 0;
}
