import { existsSync, mkdtempDisposableSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { generate, generatedFiles } from './generate.ts';

const root = join(import.meta.dirname, '../..');

/** Paths of generated files that differ from what would be generated now; empty if all is up to date. */
export function staleGenerated(): string[] {
  using temporary = mkdtempDisposableSync(join(tmpdir(), 'warren-gen-'));
  const folder = temporary.path;
  generate(folder);
  const paths = new Set([...generatedFiles(folder), ...generatedFiles(root)]);
  return [...paths].filter(path => read(folder, path) !== read(root, path)).sort();
}

function read(folder: string, path: string): string | undefined {
  const file = join(folder, path);
  return existsSync(file) ? readFileSync(file, 'utf8') : undefined;
}
