import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const PACKAGE = join(import.meta.dirname, '../../integrations/celery');
const PYTHONS = ['python3', '/usr/bin/python3'];

const has = (python: string, modules: string): boolean => spawnSync(python, ['-c', `import ${modules}`]).status === 0;

/** Builds the wheel of `integrations/celery` into `folder`. Returns a sentence if there is none. */
export function makeWheel(folder: string, pythons: readonly string[] = PYTHONS): string | undefined {
  // Without its own setuptools, pip fetches them.
  const offline = pythons.find(python => has(python, 'pip, setuptools.config.pyprojecttoml, wheel'));
  const python = offline ?? pythons.find(python => has(python, 'pip'));
  if (python === undefined) return 'The wheel for Celery is left out: Python 3 with pip is missing.';
  // The build writes into the folder of the sources.
  using temporary = mkdtempDisposableSync(join(tmpdir(), 'warren-wheel-'));
  const copy = temporary.path;
  cpSync(PACKAGE, copy, { recursive: true });
  const words = ['-m', 'pip', 'wheel', '--quiet', '--no-deps', '--wheel-dir', folder, copy];
  const { status, stderr } = spawnSync(python, offline ? [...words, '--no-build-isolation', '--no-index'] : words);
  if (status === 0) return undefined;
  if (offline) throw new Error(`the wheel for Celery could not be built: ${stderr}`);
  return `The wheel for Celery is left out: Python's setuptools and wheel are missing, and pip says: ${stderr}`;
}
