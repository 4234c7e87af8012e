import { execFileSync } from 'node:child_process';
import {
  cpSync,
  mkdirSync,
  mkdtempDisposableSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { COMPLETIONS, layOutDebianPackage } from './debian-package.ts';
import {
  ARCHIVE_HASHES,
  componentOf,
  findRuntimes,
  type NodeRuntime,
  OFFICIAL_SITE,
  PROCESSORS,
  type Processor,
  sha256Of,
} from './node-runtime.ts';
import { makeWheel } from './python-wheel.ts';
import { type Lock, publishedManifest, releasedPackages, shrinkwrap } from './release-contents.ts';

const ROOT = join(import.meta.dirname, '../..');

function run(directory: string, command: string, ...words: readonly string[]): string {
  return execFileSync(command, words, { cwd: directory, encoding: 'utf8', maxBuffer: 2 ** 28 });
}

/** Standard output has only the checksums. */
const say = (text: string): void => console.error(text);
const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8');
const json = (value: object): string => `${JSON.stringify(value, null, 2)}\n`;

interface PackageOptions {
  readonly processors?: readonly Processor[];
  /** The archives or programs of Node.js that `--node` names. */
  readonly named?: readonly string[] | undefined;
}

/**
 * Builds the program and packs it into `folder`: the npm packages, for each processor an archive and a Debian package that contain
 * Node.js, a list of all packages in them, the wheel for Celery, and checksums. Returns the checksums.
 */
export function makePackages(
  folder: string,
  { processors = Object.keys(PROCESSORS) as Processor[], named = [] }: PackageOptions = {},
): string {
  const { version } = JSON.parse(read('package.json')) as { version: string };
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  using temporary = mkdtempDisposableSync(join(tmpdir(), 'warren-packages-'));
  const work = temporary.path;
  say('building the program and the npm packages');
  const program = makeNpmPackage(folder, work, version);
  run(ROOT, 'npm', 'pack', '--silent', '--workspace', 'warren-client', '--pack-destination', folder);
  addCompletions(program);
  const mirror = process.env.NODEJS_ORG_MIRROR || OFFICIAL_SITE;
  const sources = { named, mirror, hashes: ARCHIVE_HASHES, running: process.execPath, work, say };
  const runtimes = findRuntimes(processors, sources);
  for (const runtime of runtimes) {
    const { processor } = runtime;
    const name = `warren-${version}-linux-${processor}`;
    say(`packing ${name}.tar.gz with Node.js ${runtime.version}`);
    const installation = join(work, name);
    cpSync(program, installation, { recursive: true });
    addNode(installation, runtime);
    removeUnused(installation, processor);
    run(work, 'tar', '--owner=0', '--group=0', '--sort=name', '-czf', join(folder, `${name}.tar.gz`), name);
    const architecture = PROCESSORS[processor];
    const tree = join(work, `warren_${version}_${architecture}`);
    say(`packing ${basename(tree)}.deb`);
    layOutDebianPackage(tree, { installation, version, architecture });
    run(work, 'dpkg-deb', '--root-owner-group', '-Zgzip', '--build', tree, folder);
    rmSync(tree, { recursive: true });
  }
  say('writing the list of packages, the wheel and the checksums');
  writeFileSync(join(folder, `warren-${version}.cdx.json`), json(packageList(runtimes)));
  const withoutWheel = makeWheel(folder);
  if (withoutWheel !== undefined) say(withoutWheel);
  return writeChecksums(folder);
}

/** Returns the directory of the package, with its dependencies. */
function makeNpmPackage(folder: string, work: string, version: string): string {
  // `npm pack` builds the program first.
  run(ROOT, 'npm', 'pack', '--silent', '--pack-destination', work);
  run(work, 'tar', '-xzf', `warren-${version}.tgz`);
  const program = join(work, 'package');
  writeFileSync(join(program, 'package.json'), json(publishedManifest(JSON.parse(read('package.json')), lock())));
  writeFileSync(join(program, 'npm-shrinkwrap.json'), json(shrinkwrap(lock())));
  // npm 12 neither packs nor reads npm-shrinkwrap.json, but earlier releases install from it.
  run(work, 'tar', '--owner=0', '--group=0', '--sort=name', '-czf', join(folder, `warren-${version}.tgz`), 'package');
  renameSync(join(program, 'npm-shrinkwrap.json'), join(program, 'package-lock.json'));
  // Copies of the links in `node_modules/.bin` would point into this temporary folder.
  run(program, 'npm', 'ci', '--ignore-scripts', '--no-bin-links', '--no-audit', '--no-fund');
  return program;
}

function addCompletions(program: string): void {
  mkdirSync(join(program, 'completions'));
  for (const [shell, { file }] of Object.entries(COMPLETIONS))
    writeFileSync(
      join(program, 'completions', file),
      run(ROOT, process.execPath, 'bin/warren.js', 'completion', shell),
    );
}

const lock = (): Lock => JSON.parse(read('package-lock.json')) as Lock;

function addNode(installation: string, { program, licence }: NodeRuntime): void {
  cpSync(program, join(installation, 'node/node'));
  if (licence === undefined) say(`The licence of ${program} was not found; add it before you pass the packages on.`);
  else cpSync(licence, join(installation, 'node/LICENSE'));
}

/** Deletes types, source maps, and the key-value store's sources and its builds for other systems. */
function removeUnused(installation: string, processor: Processor): void {
  const store = join(installation, 'node_modules/classic-level');
  const unused = [
    ...['@types', 'undici-types'].map(name => join(installation, 'node_modules', name)),
    ...['deps', 'binding.cc', 'binding.gyp'].map(name => join(store, name)),
    ...readdirSync(join(store, 'prebuilds'))
      .filter(name => name !== `linux-${processor}`)
      .map(name => join(store, 'prebuilds', name)),
    ...readdirSync(installation, { recursive: true, encoding: 'utf8' })
      .filter(name => /\.(map|d\.[cm]?ts)$/.test(name))
      .map(name => join(installation, name)),
  ];
  for (const path of unused) rmSync(path, { recursive: true, force: true });
}

function packageList(runtimes: readonly NodeRuntime[]): object {
  const all = JSON.parse(run(ROOT, 'npm', 'sbom', '--sbom-format', 'cyclonedx'));
  const list = releasedPackages(all, lock(), read('dist/web/licences.txt'));
  return { ...list, components: [...list.components, ...runtimes.map(componentOf)] };
}

function writeChecksums(folder: string): string {
  const sums = readdirSync(folder)
    .sort()
    .map(file => `${sha256Of(join(folder, file))}  ${file}\n`)
    .join('');
  writeFileSync(join(folder, 'SHA256SUMS'), sums);
  return sums;
}
