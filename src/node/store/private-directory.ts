/** A data directory has all messages, and the passwords of shovels and databases, so only its owner may read it. */
import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import { shellQuote } from '../../broker/operators/problem.ts';
import { attempt } from '../../lib/attempt.ts';
import { levelOf } from '../../storage/files/data-directory.ts';

/** Must be called by each command that writes to a data directory, because LevelDB takes no mode for its files. */
export const keepNewFilesPrivate = (): void => void process.umask(0o077);

/** Warns if other users can reach the key-value store, as in an old directory that was created with the usual umask. Windows has no modes. */
export function privacyWarnings(dataDir: string): string[] {
  const searchers = (path: string): number => (attempt(() => statSync(path).mode) ?? 0) & 0o011;
  if (process.platform === 'win32' || (searchers(dataDir) & searchers(levelOf(dataDir))) === 0) return [];
  const command = `chmod -R go= ${shellQuote(resolve(dataDir))}`;
  return [`other users of this machine can read the messages and passwords in the data directory; run ${command}`];
}
