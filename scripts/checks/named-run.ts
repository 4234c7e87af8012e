import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { ROWS } from '../../test/soak/table.ts';

/**
 * Starts a program of `test/standalone` or `bench` by its name, with options of your own. Without a name, it lists the rows of the soak, or
 * the measurements:
 *
 *   npm run long
 *   npm run long -- kill --rounds 30
 *   npm run bench -- routing
 */

/** Runs that do not need `dist`, or build it themselves. */
const UNBUILT: ReadonlySet<string> = new Set([
  'simulate',
  'simulate-nodes',
  'simulate-disasters',
  'simulate-gate',
  'simulate-leases',
  'simulate-limits',
  'simulate-moves',
  'simulate-redrives',
  'simulate-reverts',
  'simulate-services',
  'simulate-jobs',
  'simulate-lost-ends',
  'simulate-lost-shards',
  'simulate-journal',
  'simulate-read-errors',
  'short-properties',
  'mutants',
  'installations',
  'manifests',
  'kubernetes',
  'amqp-codec',
  'queue-machine',
  'known-ids',
  'notes',
  'tracked-messages',
  'routing',
  'transport',
]);

const root = join(import.meta.dirname, '../..');
const [folder = '', name, ...options] = process.argv.slice(2);
const names = readdirSync(join(root, folder))
  .filter(file => file.endsWith('.ts'))
  .map(file => file.slice(0, -'.ts'.length));

if (name !== undefined && names.includes(name)) {
  if (!UNBUILT.has(name))
    execFileSync(process.execPath, ['scripts/build-if-changed.mjs'], { cwd: root, stdio: 'inherit' });
  const file = join(root, folder, `${name}.ts`);
  process.argv = [process.argv[0]!, file, ...options];
  await import(pathToFileURL(file).href);
} else {
  if (name !== undefined) console.error(`${folder} has no program ${name}.\n`);
  console.log(folder === 'bench' ? measurements() : rows());
  process.exitCode = name === undefined ? 0 : 2;
}

function rows(): string {
  const list = listOf(ROWS.map(row => [`${row.name}${names.includes(row.name) ? '' : ' *'}`, row.shows]));
  return `${list}

npm run soak -- NAME [--full] runs a row; --describe tells more.
npm run long -- NAME [OPTIONS] starts its program. Rows with * have only test files.`;
}

function measurements(): string {
  const manual = readFileSync(join(root, 'bench/README.md'), 'utf8');
  const about = (run: string): string =>
    new RegExp(`^\\| \`${run}(?: [^\`]*)?\` \\| ([^|]*) \\|`, 'm').exec(manual)?.[1] ?? '';
  return `${listOf(names.map(run => [run, about(run)]))}\n\nnpm run bench -- NAME starts one; bench/README.md tells more.`;
}

/** Each name with its text up to the details, without links. */
function listOf(entries: readonly (readonly [name: string, text: string])[]): string {
  const width = Math.max(...entries.map(([{ length }]) => length));
  const plain = (text: string): string =>
    text
      .replace(/\[([^\]]*)\]\([^)]*\)/g, '$1')
      .replaceAll('`', '')
      .replace(/[:;] .*/, '');
  return entries.map(([run, text]) => `${run.padEnd(width)}  ${plain(text)}`).join('\n');
}
