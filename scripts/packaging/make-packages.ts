import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { makeClientPackage } from './client-package.ts';
import { COMPLETIONS, layOutDebianPackage } from './debian-package.ts';
import { makeWheel } from './python-wheel.ts';
import { type Lock, publishedManifest, releasedPackages, shrinkwrap } from './release-contents.ts';

/** The processors that there are archives and Debian packages for, by the names that npm and Debian have for them. */
export const PROCESSORS = { x64: 'amd64', arm64: 'arm64' } as const;
export type Processor = keyof typeof PROCESSORS;

const ROOT = join(import.meta.dirname, '../..');

function run(directory: string, command: string, ...words: readonly string[]): string {
  return execFileSync(command, words, { cwd: directory, encoding: 'utf8', maxBuffer: 2 ** 28 });
}

const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8');
const json = (value: object): string => `${JSON.stringify(value, null, 2)}\n`;

/**
 * Builds the program and packs it into `folder`: the npm packages, for each processor an archive and a Debian package that contain
 * Node.js, a list of all packages in them, the wheel for Celery, and checksums. Returns the checksums.
 */
export function makePackages(
  folder: string,
  processors: readonly Processor[] = Object.keys(PROCESSORS) as Processor[],
): string {
  const { version } = JSON.parse(read('package.json')) as { version: string };
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  const work = mkdtempSync(join(tmpdir(), 'warren-packages-'));
  const steps = 2 + 2 * processors.length;
  let step = 0;
  // Standard output has only the checksums.
  const begin = (what: string): void => console.error(`[${++step}/${steps}] ${what}`);
  try {
    begin('building the program and the npm packages');
    const program = makeNpmPackage(folder, work, version);
    makeClientPackage(folder);
    addCompletions(program);
    const node = nodeVersion();
    for (const processor of processors) {
      const name = `warren-${version}-linux-${processor}`;
      begin(`packing ${name}.tar.gz with Node.js ${node}`);
      const installation = join(work, name);
      cpSync(program, installation, { recursive: true });
      addNode(installation, work, processor, node);
      removeUnused(installation, processor);
      run(work, 'tar', '--owner=0', '--group=0', '--sort=name', '-czf', join(folder, `${name}.tar.gz`), name);
      const architecture = PROCESSORS[processor];
      const tree = join(work, `warren_${version}_${architecture}`);
      begin(`packing ${basename(tree)}.deb`);
      layOutDebianPackage(tree, { installation, version, architecture });
      run(work, 'dpkg-deb', '--root-owner-group', '-Zgzip', '--build', tree, folder);
      rmSync(tree, { recursive: true });
    }
    begin('writing the list of packages, the wheel and the checksums');
    writeFileSync(join(folder, `warren-${version}.cdx.json`), json(packageList(node)));
    const withoutWheel = makeWheel(folder);
    if (withoutWheel !== undefined) console.error(withoutWheel);
    return writeChecksums(folder);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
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

/** The same as in the container image. */
const nodeVersion = (): string => /^FROM node:([\d.]+)-/m.exec(read('Dockerfile'))![1]!;

function addNode(installation: string, work: string, processor: Processor, version: string): void {
  const [archive] = run(work, 'npm', 'pack', '--silent', `node-linux-${processor}@${version}`).trim().split('\n');
  const directory = join(installation, 'node');
  mkdirSync(directory);
  run(work, 'tar', '-C', directory, '--strip-components=1', '-xzf', archive!, 'package/LICENSE');
  run(work, 'tar', '-C', directory, '--strip-components=2', '-xzf', archive!, 'package/bin/node');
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

function packageList(node: string): object {
  const all = JSON.parse(run(ROOT, 'npm', 'sbom', '--sbom-format', 'cyclonedx'));
  const list = releasedPackages(all, lock(), read('dist/web/licences.txt'));
  const purl = `pkg:generic/node@${node}`;
  const runtime = { 'bom-ref': purl, type: 'platform', name: 'node', version: node, purl };
  return { ...list, components: [...list.components, { ...runtime, licenses: [{ license: { id: 'MIT' } }] }] };
}

function writeChecksums(folder: string): string {
  const sums = readdirSync(folder)
    .sort()
    .map(file => {
      const sum = createHash('sha256').update(readFileSync(join(folder, file)));
      return `${sum.digest('hex')}  ${file}\n`;
    })
    .join('');
  writeFileSync(join(folder, 'SHA256SUMS'), sums);
  return sums;
}
