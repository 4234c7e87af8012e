import { accessSync, constants, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';

export const LOCK_FILE = 'LOCK';

/** LevelDB renames and deletes its files when it opens them, and writes new ones, but never changes an existing one. */
export interface LevelView {
  readonly directory: string;
  readonly remove: () => void;
}

/**
 * Makes a directory of links to the files of a key-value store. The store that is opened there has the same data, and the files stay as
 * they are. The link to the lock file also keeps this process out while a node uses them.
 */
export function viewLevel(directory: string): LevelView {
  // `writeDurably` would write through a link to a temporary file that it has left.
  const names = readdirSync(directory).filter(name =>
    name === LOCK_FILE ? !isReadOnly(directory) : !name.endsWith('.new'),
  );
  const folder = temporaryFolder(dirname(resolve(directory)));
  const view = join(folder, 'level');
  mkdirSync(view);
  for (const name of names) symlinkSync(resolve(directory, name), join(view, name));
  return { directory: view, remove: () => rmSync(folder, { recursive: true, force: true }) };
}

/** On a read-only file system, such as that of a mounted snapshot, no file can be locked. */
export function isReadOnly(directory: string): boolean {
  try {
    accessSync(directory, constants.W_OK);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EROFS';
  }
}

/** A container with a read-only root can write only to its volume, which is the data directory or the directory above it. */
function temporaryFolder(dataDirectory: string): string {
  const reasons: string[] = [];
  for (const parent of [tmpdir(), dirname(dataDirectory), dataDirectory]) {
    try {
      return mkdtempSync(join(parent, 'warren-look-'));
    } catch (error) {
      reasons.push((error as Error).message);
    }
  }
  throw new Error(`cannot create a temporary directory; set TMPDIR to a writable one (${reasons.join('; ')})`);
}
