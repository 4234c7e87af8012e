import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { basename, join } from 'node:path';
import { JAVAC, provideJars, providePython } from './libraries.ts';

/** A program in this folder that uses a third-party client library. */
export interface Program {
  readonly name: string;
  /** Debian packages that it needs. */
  readonly packages: readonly string[];
  /** Files that these packages install and the program uses; a missing one is a failure. A library from any other registry comes with the run. */
  readonly needs: readonly string[];
  /** Compiles what has to be compiled into the folder, and returns the command without the URLs. */
  readonly command: (folder: string) => readonly string[];
}

const HERE = import.meta.dirname;

export const python = (file: string) => (): readonly string[] => [providePython(), join(HERE, file)];

/** For a library or a program from Debian. */
export const debiansPython = (file: string) => (): readonly string[] => ['/usr/bin/python3', join(HERE, file)];

export const go =
  (file: string) =>
  (folder: string): readonly string[] => {
    const program = join(folder, basename(file, '.go'));
    execFileSync('go', ['build', '-o', program, file], { cwd: HERE });
    return [program];
  };

export const java =
  (file: string) =>
  (folder: string): readonly string[] => {
    const classes = join(folder, 'java');
    const path = provideJars();
    execFileSync(JAVAC[0], [...JAVAC.slice(1), '-cp', path, '-d', classes, join(HERE, `${file}.java`)]);
    return ['java', '-cp', `${path}:${classes}`, basename(file)];
  };

/** Fetches the packages from npm, exactly these versions, into a folder of the run; the program is told where. */
export const npm =
  (file: string, ...packages: readonly string[]) =>
  (folder: string): readonly string[] => {
    const prefix = join(folder, basename(file, '.mjs'));
    execFileSync('npm', ['install', '--prefix', prefix, '--no-audit', '--no-fund', '--save-exact', ...packages], {
      stdio: ['ignore', 'ignore', 'inherit'],
    });
    return [process.execPath, join(HERE, file), prefix];
  };

/** The Debian packages of those whose library is not there. */
export const missingPackages = (programs: readonly Program[]): string[] =>
  programs.filter(({ needs }) => !needs.every(file => existsSync(file))).flatMap(({ packages }) => packages);

/** As root, from Debian's archive. Waits for other installations, and repeats failed downloads. */
export function installPackages(packages: readonly string[]): void {
  const patient = ['-o', 'DPkg::Lock::Timeout=120', '-o', 'Acquire::Retries=3'];
  const environment = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' };
  const run = (...args: readonly string[]): void => {
    execFileSync('apt-get', [...patient, ...args], { stdio: ['ignore', 'ignore', 'inherit'], env: environment });
  };
  run('update');
  run('install', '--yes', '--no-install-recommends', ...packages);
}

export function provideRedis(mayInstall: boolean): void {
  if (existsSync('/usr/bin/redis-server')) return;
  if (!mayInstall) throw new Error('Redis cannot be found: --install fetches it');
  installPackages(['redis-server']);
}
