import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { BUILD_CLASSPATH, JAVAC } from '../../clients/libraries.ts';
import { PROGRAM } from '../nodes/warren-cluster.ts';

const ROOT = join(import.meta.dirname, '../../..');
const PROGRAMS = join(ROOT, 'test/clients/spring');

/** Short runs on few cores gain nothing from the optimizing compiler and a concurrent collector. */
const LIGHT_JVM = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC'];

const isThere = (program: string): boolean => spawnSync('which', [program]).status === 0;

const PROFILES = { 'amqp-0-9-1': [], 'amqp-1.0': ['-Pamqp-1.0'] };

/**
 * Builds a copy of `examples/spring`, and for AMQP 0-9-1 the programs of `test/clients/spring` with it. Returns the arguments of `java`
 * before the class. Throws if the build fails, or with `runsTests` a test of the example.
 */
export function buildSpringExample(kind: keyof typeof PROFILES, { mayInstall = false, runsTests = false }): string[] {
  if (!['mvn', 'javac'].every(isThere)) throw new Error('Maven or a JDK cannot be found: see examples/spring/pom.xml');
  const cwd = join(ROOT, 'node_modules/.cache/spring', `${kind}-${runsTests ? 'tested' : 'built'}`);
  rmSync(cwd, { recursive: true, force: true });
  cpSync(join(ROOT, 'examples/spring'), cwd, { recursive: true });
  mkdirSync(join(cwd, 'bin'));
  writeFileSync(join(cwd, 'bin/warren'), `#!/bin/sh\nexec '${process.execPath}' '${PROGRAM}' "$@"\n`, { mode: 0o755 });
  const PATH = join(cwd, 'bin') + delimiter + process.env.PATH;
  const options = { cwd, env: { ...process.env, PATH, JAVA_TOOL_OPTIONS: LIGHT_JVM.join(' ') } };
  const words = [
    '--batch-mode',
    ...(mayInstall ? [] : ['--offline']),
    ...PROFILES[kind],
    runsTests ? 'test' : 'compile',
    BUILD_CLASSPATH,
    '-DincludeScope=runtime',
    '-Dmdep.outputFile=class-path',
  ];
  const { status, stdout } = spawnSync('mvn', words, { ...options, encoding: 'utf8', maxBuffer: 2 ** 28 });
  if (status !== 0) throw new Error(`mvn ${words.join(' ')} in ${cwd}:\n${stdout.slice(-5_000)}`);
  const classes = join(cwd, 'target/classes');
  const path = classes + delimiter + readFileSync(join(cwd, 'class-path'), 'utf8');
  const sources = readdirSync(PROGRAMS).map(name => join(PROGRAMS, name));
  const strict = [...JAVAC.slice(1), '-proc:none', '-parameters'];
  if (kind !== 'amqp-1.0') execFileSync(JAVAC[0], [...strict, '-cp', path, '-d', classes, ...sources], options);
  return [...LIGHT_JVM, '-cp', path];
}
