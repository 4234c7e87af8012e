import { existsSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { Level } from 'level';
import { LOCK_FILE, viewLevel } from './level-view.ts';

/**
 * The lock of a data directory. Node.js cannot lock files, and the key-value store releases its own lock whenever it is opened again.
 * So an empty LevelDB stays open while a process uses the directory.
 */

export type Unlock = () => Promise<void>;

/** Throws the error of LevelDB or of the system. */
export async function takeLock(directory: string): Promise<Unlock> {
  const level = new Level(directory);
  try {
    await level.open();
  } catch (error) {
    if ((error as { cause?: { code?: string } }).cause?.code === 'LEVEL_LOCKED' || !existsSync(directory)) throw error;
    // The other files contain no data, so their damage must not keep a node down.
    for (const name of readdirSync(directory)) if (name !== LOCK_FILE) rmSync(join(directory, name));
    await level.open();
  }
  return () => level.close();
}

/** Takes the lock without a change to a file. The directory of an earlier release has only the lock of its key-value store. */
export async function takeLockUnchanged(directory: string): Promise<Unlock> {
  if (!existsSync(directory)) return async () => {};
  const view = viewLevel(directory);
  try {
    const unlock = await takeLock(view.directory);
    return () => unlock().finally(view.remove);
  } catch (error) {
    view.remove();
    throw error;
  }
}
