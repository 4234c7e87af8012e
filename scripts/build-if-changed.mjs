// Builds `dist` unless it was built from the present sources. npm runs this after an installation in this directory, and before it packs
// what was asked for by a git address. Without the tools of development (npm ci --omit=dev) the program was built before, or will be.

import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { tooOld } from '../bin/too-old.js';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
const SOURCES = [
  'src',
  'web',
  'bin/too-old.js',
  'integrations/node/copy-build.ts',
  'package.json',
  'package-lock.json',
  'tsconfig.json',
  'tsconfig.build.json',
  'vite.config.ts',
];
/** Each build empties `dist`, so a build that has failed or was started by hand leaves no such file. */
const BUILT_FROM = join(ROOT, 'dist/.built-from');

function addTo(hash, path) {
  const found = statSync(join(ROOT, path), { throwIfNoEntry: false });
  if (found?.isFile()) hash.update(`${path}\0${found.size}\0`).update(readFileSync(join(ROOT, path)));
  if (found?.isDirectory()) for (const name of readdirSync(join(ROOT, path)).sort()) addTo(hash, `${path}/${name}`);
  return hash;
}

const obstacle = tooOld();
if (obstacle !== undefined) {
  console.error(obstacle);
  process.exitCode = 1;
} else if (existsSync(join(ROOT, 'node_modules/typescript'))) {
  const sources = SOURCES.reduce(addTo, createHash('sha256')).digest('hex');
  if (!existsSync(BUILT_FROM) || readFileSync(BUILT_FROM, 'utf8') !== sources) {
    const shell = process.platform === 'win32';
    execFileSync('npm', ['run', '--silent', 'build'], { cwd: ROOT, stdio: 'inherit', shell });
    writeFileSync(BUILT_FROM, sources);
  }
}
