import { execFileSync } from 'node:child_process';
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { installPackages } from '../../clients/programs.ts';

const ROOT = join(import.meta.dirname, '../../..');
const TOOLS = join(ROOT, 'node_modules/.cache/celery');
const OF_CONDA = ['python=3.13', 'celery=5.6', 'pip', 'ruff', 'mypy', 'redis-py', 'redis-server'];
const OF_DEBIAN = ['celery', 'pip', 'redis', 'setuptools', 'wheel'];

/** A program from conda-forge. */
export const celeryTool = (name: string): string => join(TOOLS, 'bin', name);

export function provideCelery(mayInstall: boolean): void {
  const missing = OF_DEBIAN.filter(name => !existsSync(`/usr/lib/python3/dist-packages/${name}`));
  const hasConda = ['celery', 'pip', 'ruff', 'mypy', 'redis-server'].every(name => existsSync(celeryTool(name)));
  if (missing.length === 0 && hasConda) return;
  if (!mayInstall) throw new Error('Celery, Redis, pip, ruff or mypy cannot be found: --install fetches them');
  if (missing.length > 0) installPackages(missing.map(name => `python3-${name}`));
  if (hasConda) return;
  rmSync(TOOLS, { recursive: true, force: true });
  const words = ['create', '--yes', '--quiet', '--prefix', TOOLS, '--channel', 'conda-forge', ...OF_CONDA];
  execFileSync('micromamba', words, { stdio: ['ignore', 2, 2] });
}
