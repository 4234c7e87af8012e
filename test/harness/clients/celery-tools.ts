import { execFileSync } from 'node:child_process';
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';

const TOOLS = join(import.meta.dirname, '../../../node_modules/.cache');

/**
 * The oldest supported Celery, the series before the newest, and the one that pip installs today. Each has the newest Python that it supports,
 * and the Kombu of its time. Python and Redis come from conda-forge, and the rest from PyPI.
 */
const CELERIES = {
  '5.2': { python: '3.10', packages: ['celery==5.2.*', 'kombu==5.2.*', 'amqp==5.1.*'] },
  '5.6': { python: '3.13', packages: ['celery==5.6.*', 'kombu==5.6.*'] },
  newest: { python: '3.15', packages: ['celery', 'ruff', 'mypy', 'setuptools', 'wheel'] },
} as const;
export type CelerySeries = keyof typeof CELERIES;
export const CELERY_SERIES = Object.keys(CELERIES) as CelerySeries[];

const folderOf = (series: CelerySeries): string => join(TOOLS, `celery-${series}`);

/** A program beside this Celery. */
export const celeryTool = (name: string, series: CelerySeries = 'newest'): string =>
  join(folderOf(series), 'bin', name);

export function provideCelery(mayInstall: boolean, series: CelerySeries = 'newest'): void {
  if (existsSync(celeryTool('celery', series))) return;
  if (!mayInstall) throw new Error(`Celery (${series}) cannot be found: --install fetches it`);
  const { python, packages } = CELERIES[series];
  const run = (program: string, words: readonly string[]) => execFileSync(program, words, { stdio: ['ignore', 2, 2] });
  rmSync(folderOf(series), { recursive: true, force: true });
  const place = ['--prefix', folderOf(series), '--channel', 'conda-forge'];
  run('micromamba', ['create', '--yes', '--quiet', ...place, `python=${python}`, 'pip', 'redis-server']);
  run(celeryTool('python', series), [
    '-m',
    'pip',
    'install',
    '--quiet',
    '--root-user-action=ignore',
    ...packages,
    'gevent',
    'redis',
  ]);
}
