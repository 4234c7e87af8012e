/**
 * The Node.js that archives and Debian packages contain. For each processor, it is the first of these:
 *
 * 1. the archive or program that `--node` names;
 * 2. the official archive from nodejs.org, or from the mirror in `NODEJS_ORG_MIRROR`;
 * 3. the Node.js that runs the build.
 *
 * An archive must have a pinned hash, and a program must need no library that a Linux system may lack.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdtempSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { failed, type Result, succeeded } from '../../src/lib/result.ts';

const ROOT = join(import.meta.dirname, '../..');

/** The processors that there are archives and Debian packages for, by the names that Node.js and Debian have for them. */
export const PROCESSORS = { x64: 'amd64', arm64: 'arm64' } as const;
export type Processor = keyof typeof PROCESSORS;

/** The same as in the container image. */
export const NODE_VERSION = /node:(\d+\.\d+\.\d+)-/.exec(readFileSync(join(ROOT, 'Dockerfile'), 'utf8'))![1]!;

/** The lines of `https://nodejs.org/dist/vVERSION/SHASUMS256.txt`. Replace them when the image gets another Node.js. */
export const ARCHIVE_HASHES: Readonly<Record<string, string>> = {
  'node-v26.15.1-linux-arm64.tar.gz': '445cbe20f8dd106dabd470c81bcb0f7758684dac81dc2b68dffcb8af6de927b5',
  'node-v26.15.1-linux-arm64.tar.xz': '47740c479c839dec174bfffccda8207540211c4d33031759fa168472f2fa6420',
  'node-v26.15.1-linux-x64.tar.gz': '1866b4e5a0116e006cdffd40c32980429760613406df18fa5e8900efd0a662cd',
  'node-v26.15.1-linux-x64.tar.xz': '382e7f8a496c242fcfa2063d23d7904cb5b0629a6cb059e26548f047511e41ae',
};

/** glibc and the run-time libraries of GCC, which the official programs need, too. */
const SYSTEM_LIBRARY = /^lib(c|m|dl|rt|pthread|atomic|gcc_s|stdc\+\+)\.so\b/;
/** The places of the licence, from the program: in the official archive, and in packages of distributions. */
const LICENCES = ['../../LICENSE', '../../share/doc/nodejs/LICENSE', '../../share/doc/nodejs/copyright'];

export interface NodeRuntime {
  readonly processor: Processor;
  readonly version: string;
  readonly program: string;
  readonly licence: string | undefined;
  /** The official archive that contains the program. */
  readonly archive?: { readonly url: string; readonly sha256: string };
}

export interface RuntimeSources {
  /** The files that `--node` names. */
  readonly named: readonly string[];
  readonly mirror: string;
  readonly hashes: typeof ARCHIVE_HASHES;
  /** The program that runs the build. */
  readonly running: string;
  /** A temporary folder. */
  readonly work: string;
  readonly say: (text: string) => void;
}

/** A Node.js that must not be packed. It ends the command. */
export class RefusedRuntime extends Error {}

export const OFFICIAL_SITE = 'https://nodejs.org/dist';

export const sha256Of = (file: string): string => createHash('sha256').update(readFileSync(file)).digest('hex');

/** Leaves out a processor for which there is no Node.js, and says so. */
export function findRuntimes(processors: readonly Processor[], sources: RuntimeSources): NodeRuntime[] {
  const named = sources.named.map(file => namedRuntime(file, sources));
  return processors.flatMap(
    processor => named.find(one => one.processor === processor) ?? unnamedRuntime(processor, sources) ?? [],
  );
}

function namedRuntime(file: string, sources: RuntimeSources): NodeRuntime {
  if (!statSync(file, { throwIfNoEntry: false })?.isFile())
    throw new RefusedRuntime(`--node needs an archive or a program, but ${file} is not a file`);
  if (readFileSync(file).toString('latin1', 0, 4) !== '\x7fELF')
    return unpack(file, Object.keys(sources.hashes), sources);
  const runtime = programRuntime(file);
  if (!runtime.ok) throw new RefusedRuntime(`${file} cannot be packed: ${runtime.error}`);
  return runtime.value;
}

function unnamedRuntime(processor: Processor, sources: RuntimeSources): NodeRuntime | undefined {
  const name = `node-v${NODE_VERSION}-linux-${processor}.tar.gz`;
  const [url, file] = [`${sources.mirror.replace(/\/$/, '')}/v${NODE_VERSION}/${name}`, join(sources.work, name)];
  const limits = ['--connect-timeout', '15', '--speed-limit', '1000', '--speed-time', '30'];
  // Unlike `fetch`, curl uses the proxy of the environment.
  const { status, stderr, error } = spawnSync('curl', ['-fsSL', ...limits, '-o', file, url], { encoding: 'utf8' });
  if (status === 0) return unpack(file, [name], sources);
  sources.say(`${name} cannot be downloaded: ${error?.message ?? stderr.trim()}`);
  const own = processor === process.arch ? programRuntime(sources.running) : failed('it is for another processor');
  if (own.ok) {
    sources.say(
      `The packages for ${processor} contain ${sources.running}, the Node.js ${own.value.version} of this build.`,
    );
    return own.value;
  }
  sources.say(`The Node.js of this build cannot be packed: ${own.error}.`);
  sources.say(`There is no archive and no Debian package for ${processor}. To get them, name ${name} with --node.`);
  return undefined;
}

/** `names`: the official archives that the file may be. */
function unpack(file: string, names: readonly string[], { hashes, work }: RuntimeSources): NodeRuntime {
  const sha256 = sha256Of(file);
  const name = names.find(one => hashes[one] === sha256);
  if (name === undefined)
    throw new RefusedRuntime(
      `${file} has the SHA-256 ${sha256}, which is not that of an official archive of Node.js ${NODE_VERSION} (${names.join(', ')})`,
    );
  const [folder, directory] = [name.replace(/\.tar\.\w+$/, ''), mkdtempSync(join(work, 'node-'))];
  execFileSync('tar', [
    '-C',
    directory,
    '--strip-components=1',
    '-xf',
    file,
    `${folder}/bin/node`,
    `${folder}/LICENSE`,
  ]);
  return {
    processor: folder.split('-').at(-1) as Processor,
    version: NODE_VERSION,
    program: join(directory, 'bin/node'),
    licence: join(directory, 'LICENSE'),
    archive: { url: `${OFFICIAL_SITE}/v${NODE_VERSION}/${name}`, sha256 },
  };
}

function programRuntime(file: string): Result<NodeRuntime, string> {
  const program = realpathSync(file);
  const { stdout } = spawnSync(program, ['-p', 'process.platform + " " + process.arch + " " + process.versions.node'], {
    encoding: 'utf8',
  });
  const [, processor, version] = /^linux (x64|arm64) (\S+)$/m.exec(stdout ?? '') ?? [];
  if (version === undefined) return failed('it is not a Node.js for Linux that runs on this machine');
  const further = [...(spawnSync('ldd', [program], { encoding: 'utf8' }).stdout ?? '').matchAll(/(\S+) =>/g)]
    .map(([, library]) => library!)
    .filter(library => !SYSTEM_LIBRARY.test(library));
  if (further.length > 0) return failed(`it needs the libraries ${further.join(', ')}`);
  const tried = spawnSync(program, [join(ROOT, 'bin/warren.js'), 'version'], { encoding: 'utf8' });
  if (tried.status !== 0) return failed(tried.stderr.trim());
  const licence = LICENCES.map(path => join(program, path)).find(existsSync);
  return succeeded({ processor: processor as Processor, version, program, licence });
}

/** The entry in the list of components (CycloneDX). Its hash is that of the packed program. */
export function componentOf({ processor, version, program, archive }: NodeRuntime): object {
  const purl = `pkg:generic/node@${version}?arch=${processor}`;
  const hashes = (content: string) => [{ alg: 'SHA-256', content }];
  return {
    'bom-ref': purl,
    type: 'platform',
    name: 'node',
    version,
    purl,
    hashes: hashes(sha256Of(program)),
    licenses: [{ license: { id: 'MIT' } }],
    externalReferences: archive ? [{ type: 'distribution', url: archive.url, hashes: hashes(archive.sha256) }] : [],
  };
}
