import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';

/**
 * Starts a program of `test/standalone` or `bench` by its name, or lists them with the lines that the manual has about them:
 *
 *   npm run long
 *   npm run long -- kill --rounds 30
 *   npm run bench -- routing
 */
const MANUALS: Readonly<Record<string, string>> = {
  'test/standalone': 'docs/develop/testing.md',
  bench: 'bench/README.md',
};
/** Runs that do not need `dist`, or build it themselves. */
const UNBUILT: ReadonlySet<string> = new Set([
  'simulate',
  'simulate-shell',
  'simulate-gate',
  'simulate-jobs',
  'simulate-lost-shards',
  'simulate-journal',
  'simulate-read-errors',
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

const root = join(import.meta.dirname, '..');
const [folder = '', name, ...options] = process.argv.slice(2);
const names = readdirSync(join(root, folder))
  .filter(file => file.endsWith('.ts'))
  .map(file => file.slice(0, -'.ts'.length));

if (name !== undefined && names.includes(name)) {
  if (!UNBUILT.has(name)) execFileSync('npm', ['run', '--silent', 'build'], { cwd: root, stdio: 'inherit' });
  const file = join(root, folder, `${name}.ts`);
  process.argv = [process.argv[0]!, file, ...options];
  await import(pathToFileURL(file).href);
} else {
  if (name !== undefined) console.error(`there is no ${name}; these are there:\n`);
  const manual = readFileSync(join(root, MANUALS[folder]!), 'utf8');
  const width = Math.max(...names.map(({ length }) => length));
  const lines = names.map(known => `${known.padEnd(width)}  ${lineAbout(known, manual)}`);
  const command = folder === 'bench' ? 'bench' : 'long';
  console.log(`${lines.join('\n')}\n\nnpm run ${command} -- NAME starts one; ${MANUALS[folder]} tells more.`);
  process.exitCode = name === undefined ? 0 : 2;
}

/** The second cell of the row that begins with the name, up to the details, without links. */
function lineAbout(run: string, manual: string): string {
  const row = new RegExp(`^\\| \`${run}(?: [^\`]*)?\` \\| ([^|]*) \\|`, 'm').exec(manual);
  return (row?.[1] ?? '')
    .replace(/\[([^\]]*)\]\([^)]*\)/g, '$1')
    .replaceAll('`', '')
    .replace(/[:;] .*/, '');
}
