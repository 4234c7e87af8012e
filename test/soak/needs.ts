import { spawnSync } from 'node:child_process';
import { installPackages } from '../clients/programs.ts';
import { type Row, wordsOf } from './row.ts';

const isRoot = (): boolean => process.getuid?.() === 0;
const hasProgram = (name: string): boolean => spawnSync(name, ['--version']).status === 0;

function isMet(need: string): boolean {
  if (need === 'root') return isRoot();
  if (need === 'micromamba') return hasProgram(need);
  const { stdout } = spawnSync('dpkg-query', ['--status', need], { encoding: 'utf8' });
  return /^Status: \w+ ok installed$/m.test(stdout ?? '');
}

/** Installs the Debian packages that the row lacks, if this process can. Returns the needs that are still missing. */
export function provide(row: Pick<Row, 'needs'>): string[] {
  const missing = (): string[] => wordsOf(row.needs).filter(need => !isMet(need));
  const packages = missing().filter(need => need !== 'root' && need !== 'micromamba');
  if (packages.length > 0 && isRoot() && hasProgram('apt-get')) {
    try {
      installPackages(packages);
    } catch (error) {
      console.error(`${packages.join(', ')} could not be installed: ${(error as Error).message}`);
    }
  }
  return missing();
}
