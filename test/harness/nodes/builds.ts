import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as Client from '../../../src/client/client.ts';
import { assert } from '../../../src/lib/assert.ts';

const ROOT = join(import.meta.dirname, '../../..');
const BUILT_FROM = ['bin', 'proto', 'src', 'package.json', 'vite.config.ts'];

export const RELEASE_0_5_0 = '50b938d4';

/** The released commits, the oldest first. The data of each must open. */
export const RELEASES: readonly string[] = [
  '1fc5467',
  'b3a855b',
  '1a5788c',
  '59e303f2',
  '40a97abc',
  'a874415b',
  '0d7a8f7f',
  RELEASE_0_5_0,
  '2de87e2a',
  '24e46e94',
  '3b74e6e0',
  '76a15320',
  '8fb7baea',
];
export const PREVIOUS_RELEASE = RELEASES.at(-1)!;

/** A change of the sources: `find` must be there once. */
export interface BuildPatch {
  /** Below `src`. */
  readonly file: string;
  readonly find: string;
  readonly replace: string;
}

/** Copies the program to `directory`, and changes and builds it there; returns the program to start. */
export function makeBuild(directory: string, patches: readonly BuildPatch[]): string {
  mkdirSync(directory, { recursive: true });
  for (const part of BUILT_FROM) {
    cpSync(join(ROOT, part), join(directory, part), { recursive: true });
  }
  for (const { file, find, replace } of patches) {
    const path = join(directory, 'src', file);
    const text = readFileSync(path, 'utf8');
    assert(text.split(find).length === 2, () => `${file} has "${find}" ${text.split(find).length - 1} times`);
    writeFileSync(
      path,
      text.replace(find, () => replace),
    );
  }
  return build(directory);
}

/**
 * Builds a commit of the repository's history in `directory`; returns the program to start. It uses the packages of this checkout, so
 * those that only earlier releases need, such as Fastify, are development dependencies. `more`: further paths to extract.
 */
export function buildCommit(directory: string, commit: string, ...more: readonly string[]): string {
  mkdirSync(directory, { recursive: true });
  execFileSync('git', ['archive', '-o', join(directory, 'sources.tar'), commit, ...BUILT_FROM, ...more], { cwd: ROOT });
  execFileSync('tar', ['-xf', 'sources.tar'], { cwd: directory });
  return build(directory);
}

/** Loads `warren/client` from the build of a program. */
export const clientOf = (program: string): Promise<typeof Client> =>
  import(new URL('../dist/client/client.js', pathToFileURL(program)).href);

function build(directory: string): string {
  symlinkSync(join(ROOT, 'node_modules'), join(directory, 'node_modules'));
  const vite = join(ROOT, 'node_modules/vite/bin/vite.js');
  execFileSync(process.execPath, [vite, 'build'], { cwd: directory, stdio: 'inherit' });
  cpSync(join(ROOT, 'dist/web'), join(directory, 'dist/web'), { recursive: true });
  return join(directory, 'bin/warren.js');
}
