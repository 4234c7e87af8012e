import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';

const TOOLS = join(import.meta.dirname, '../../../node_modules/.cache/kubernetes');
const PACKAGES = ['kubernetes-helm', 'etcd', 'kubernetes-server=1.34', 'kubernetes-client=1.34', 'shellcheck'];

/** Adds the programs for tests of the chart to `PATH`, and throws if one of `names` is missing. `install` fetches them from conda-forge. */
export function useChartTools(names: readonly string[], { install }: { readonly install: boolean }): void {
  if (install && !existsSync(join(TOOLS, 'bin/helm'))) {
    const words = ['create', '--yes', '--quiet', '--prefix', TOOLS, '--channel', 'conda-forge', ...PACKAGES];
    execFileSync('micromamba', words, { stdio: ['ignore', 2, 2] });
  }
  process.env.PATH = [join(TOOLS, 'bin'), process.env.PATH].join(delimiter);
  const missing = names.filter(name => spawnSync(name, ['--help']).error);
  if (missing.length > 0) throw new Error(`${missing.join(', ')} cannot be found: --install fetches them`);
}
