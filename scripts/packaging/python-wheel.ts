import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const PACKAGE = join(import.meta.dirname, '../../integrations/celery');

/** Builds the wheel of `integrations/celery` into `folder`. Returns a sentence if there is none. */
export function makeWheel(folder: string, python = 'python3'): string | undefined {
  // The build writes into the folder of the sources.
  using copy = mkdtempDisposableSync(join(tmpdir(), 'warren-wheel-'));
  cpSync(PACKAGE, copy.path, { recursive: true });
  const words = ['-m', 'pip', 'wheel', '--quiet', '--no-deps', '--wheel-dir', folder, copy.path];
  const { status, stderr, error } = spawnSync(python, words);
  return status === 0 ? undefined : `The wheel for Celery is left out: ${error?.message ?? stderr}`;
}
