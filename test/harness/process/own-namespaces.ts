import { spawnSync } from 'node:child_process';
import { join } from 'node:path';

const INSIDE = 'INSIDE_OWN_NAMESPACES';
const root = join(import.meta.dirname, '../../..');

/**
 * Starts this program again in namespaces of its own (`--net`, `--mount`), which end with it, and ends as it does. In that second
 * process it does nothing.
 */
export function enterNamespaces(...kinds: readonly string[]): void {
  if (process.env[INSIDE] !== undefined) return;
  const [node, ...words] = process.argv as [string, ...string[]];
  const { status, error } = spawnSync('unshare', [...kinds, '--', node, ...process.execArgv, ...words], {
    cwd: root,
    env: { ...process.env, [INSIDE]: 'yes' },
    stdio: 'inherit',
  });
  if (error !== undefined) throw error;
  process.exit(status ?? 1);
}
