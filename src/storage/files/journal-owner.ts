import { closeSync, fstatSync, fsyncSync, openSync, renameSync, statSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { utf8Decode } from '../../lib/bytes.ts';
import { readIfThere, syncDirectory } from './durable-file.ts';

const OWNER_FILE = 'owner';
/** Some file systems round the time when a file was created. */
const ROUNDING_MS = 2_000;

/** What a journal says about its directory. Journals of earlier releases say nothing. */
export interface JournalOwner {
  /** The id of the data directory that the journal belongs to. */
  readonly id: string;
  /** Whether the journal was copied while its node ran. The node may have told others more since then (R16). */
  readonly isOutdated: boolean;
}

interface OwnerNote {
  readonly id: string;
  readonly state: 'running' | 'stopped';
  readonly isNew: boolean;
}

/** Reads the file without changing it. Undefined: there is none, or it is damaged. */
export function readOwner(journal: string): JournalOwner | undefined {
  const path = join(journal, OWNER_FILE);
  const bytes = readIfThere(path);
  const [, id, state, created] = (bytes && /^([0-9a-f]*) (running|stopped) (\d+)\n$/.exec(utf8Decode(bytes))) || [];
  if (id === undefined) return undefined;
  const isCopy = hasCreationTime(journal) && differ(Number(created), Math.floor(statSync(path).birthtimeMs));
  return { id, isOutdated: state === 'running' && isCopy };
}

/**
 * Notes whose journal it is, and whether its node is running. The file contains the time of its own creation, which no copy of it has. Copies
 * of a stopped journal are as good as the original. `isNew`: the file is created, and not only changed.
 */
export function writeOwner(journal: string, { id, state, isNew }: OwnerNote): void {
  const path = join(journal, OWNER_FILE);
  const isChanged = !isNew && readOwner(journal) !== undefined;
  const file = isChanged ? openSync(path, 'r+') : openSync(`${path}.new`, 'w', 0o600);
  try {
    // Both states have the same length, so that a change needs no room on a full disk.
    writeSync(file, `${id} ${state} ${Math.floor(fstatSync(file).birthtimeMs)}\n`, 0);
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
  if (isChanged) return;
  renameSync(`${path}.new`, path);
  syncDirectory(journal);
}

/** Without the time of creation, Node.js returns 0 or the time of the last change, which a directory gets with each new file. */
function hasCreationTime(directory: string): boolean {
  const { birthtimeMs, ctimeMs } = statSync(directory);
  return birthtimeMs > 0 && birthtimeMs !== ctimeMs;
}

const differ = (writtenMs: number, foundMs: number): boolean =>
  writtenMs > 0 && foundMs > 0 && Math.abs(writtenMs - foundMs) > ROUNDING_MS;
