import { existsSync, lstatSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { utf8Encode } from '../../lib/bytes.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { PRIVATE_DIRECTORY } from '../files/data-directory.ts';
import { syncDirectory, writeDurably } from '../files/durable-file.ts';
import { checkReadable, withFile } from '../files/read-bytes.ts';
import { ALL_CHECKPOINTS } from './keyspace.ts';
import {
  isBadSector,
  isUnreadable,
  LevelStore,
  type LevelStoreDependencies,
  type LevelStoreOptions,
} from './level-store.ts';
import { mendedTable } from './level-table.ts';

/**
 * Written into the store's directory by a node that could not read it. The next start treats the store as damaged, unless the reason
 * is a read error that has ended.
 */
const UNREADABLE_FILE = 'unreadable';
/** Each start reads this many bytes of tables before LevelDB does, and all of them after a node has met a read error. */
const TABLE_BYTES_MAX = 256 * 1024 * 1024;

interface OpenLevelOptions extends LevelStoreOptions {
  /** The journal that the store belonged to is gone. */
  readonly isLeftover?: boolean;
  /** Whether the malformed parts of tables are dropped, instead of the whole store. The caller must find out what is missing, and then call `acceptMended`. */
  readonly mendsTables?: boolean;
}

interface OpenLevelDependencies extends Omit<LevelStoreDependencies, 'unreadable'> {
  /** Called before a damaged store is set aside. If it returns a sentence, the store stays, and the opening fails with that sentence. */
  readonly whyKept?: () => Promise<string | undefined>;
}

export const setAsideOf = (directory: string): string => `${directory}.damaged`;

interface OpenedLevel {
  readonly store: LevelStore;
  /** If the existing store could not be read: what has happened to it, in one sentence. */
  readonly setAside: string | undefined;
  /** The files of the tables that were damaged. */
  readonly mended: readonly string[];
}

/**
 * Opens the key-value store in a directory. A damaged store is set aside next to it, and replaced by an empty one. Its contents
 * come from other nodes, because the journal knows which checkpoints must exist (R16). A store that was set aside earlier is deleted,
 * except with `mendsTables`: a recovery has no other nodes, so that store may be the only copy.
 * Throws the error of the system or of LevelDB if the directory cannot be used for another reason, such as a read error.
 */
export async function openLevel(
  options: OpenLevelOptions,
  { whyKept, ...deps }: OpenLevelDependencies,
): Promise<OpenedLevel> {
  const { directory } = options;
  mkdirSync(directory, { recursive: true, mode: PRIVATE_DIRECTORY });
  const open = (): Promise<LevelStore> =>
    LevelStore.open(options, {
      ...deps,
      unreadable: reason => writeDurably(directory, UNREADABLE_FILE, utf8Encode(reason)),
    });
  const mended = options.mendsTables ? await mendTables(directory, open) : [];
  const damage = options.isLeftover ? leftoverIn(directory) : damageInDirectory(options);
  const opened = damage === undefined ? await tryOpen(directory, open) : failed(damage);
  if (opened.ok) return { store: opened.value, setAside: undefined, mended };
  const kept = await whyKept?.();
  if (kept !== undefined) throw new Error(`${opened.error}; ${kept}`);
  let aside = setAsideOf(directory);
  for (let number = 2; options.mendsTables && existsSync(aside); number++) aside = `${setAsideOf(directory)}.${number}`;
  rmSync(aside, { recursive: true, force: true });
  renameSync(directory, aside);
  mkdirSync(directory, { mode: PRIVATE_DIRECTORY });
  syncDirectory(dirname(directory));
  const sentence = `the key-value store could not be read and was set aside as ${aside}; this node gets its data again from the other nodes: ${opened.error}`;
  return { store: await open(), setAside: sentence, mended };
}

/** Replaces each malformed table, and keeps a copy of its former bytes. In a view, that replaces only the link. */
async function mendTables(directory: string, open: () => Promise<LevelStore>): Promise<string[]> {
  if (!readdirSync(directory).includes('CURRENT')) return [];
  readFiles(directory, TABLE_BYTES_MAX);
  const opened = await open().then(succeeded, failed<Error>);
  if (!opened.ok && isUnreadable(opened.error)) return [];
  if (!opened.ok) throw opened.error;
  const tables = opened.value.tables();
  await opened.value.close();
  const names: string[] = [];
  for (const { name, size } of tables) {
    // A compaction may have ended before the store was closed.
    if (!existsSync(join(directory, name))) continue;
    const table = withFile(join(directory, name), file => readFileSync(file));
    const mended = mendedTable(table, size);
    if (mended === undefined) continue;
    names.push(name);
    writeDurably(directory, UNREADABLE_FILE, utf8Encode(`${name} was damaged, and the recovery was not finished`));
    const isKept = lstatSync(join(directory, name)).isSymbolicLink() || existsSync(join(directory, `${name}.damaged`));
    if (!isKept) writeDurably(directory, `${name}.damaged`, table);
    writeDurably(directory, name, mended);
  }
  return names;
}

/** Lets a node use a mended store, once nothing refers to the values that it has lost. */
export function acceptMended(directory: string): void {
  rmSync(join(directory, UNREADABLE_FILE), { force: true });
  syncDirectory(directory);
}

const leftoverIn = (directory: string): string | undefined =>
  readdirSync(directory).length === 0 ? undefined : 'the journal is missing';

/** Finds damage without LevelDB, which treats a directory without the file CURRENT as an empty one. */
function damageInDirectory({ directory, mendsTables }: OpenLevelOptions): string | undefined {
  const names = readdirSync(directory);
  const noted =
    !mendsTables && names.includes(UNREADABLE_FILE)
      ? readFileSync(join(directory, UNREADABLE_FILE), 'utf8')
      : undefined;
  readFiles(directory, noted === undefined ? TABLE_BYTES_MAX : Number.POSITIVE_INFINITY);
  if (noted !== undefined && !isBadSector({ message: noted })) return noted;
  if (noted !== undefined) rmSync(join(directory, UNREADABLE_FILE));
  if (names.includes('CURRENT') || !names.some(name => /\.(ldb|log)$/.test(name))) return undefined;
  return 'its file CURRENT is missing';
}

/**
 * Throws the system's error if the disk cannot read a file. LevelDB takes a read error in its log for the end of the log, which it then
 * deletes. It maps its tables into memory, where a read error ends the process with a signal.
 */
function readFiles(directory: string, tableBytesMax: number): void {
  let tableBytes = 0;
  // The newest tables come first. Closing the file LOCK would release the lock of this process.
  for (const name of readdirSync(directory).sort().reverse()) {
    if (!/^(CURRENT|MANIFEST-\d+|\d+\.(log|ldb))$/.test(name)) continue;
    const path = join(directory, name);
    try {
      if (name.endsWith('.ldb')) tableBytes += statSync(path).size;
      if (!name.endsWith('.ldb') || tableBytes <= tableBytesMax) checkReadable(path);
    } catch (error) {
      // Another process is using the store, which LevelDB reports next.
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    }
  }
}

/** Opens the store and reads all checkpoints once, to find damage before replicas rely on them. Returns a sentence if there is some. */
async function tryOpen(directory: string, open: () => Promise<LevelStore>): Promise<Result<LevelStore, string>> {
  let store: LevelStore | undefined;
  try {
    store = await open();
    await store.readOnce(ALL_CHECKPOINTS);
    return succeeded(store);
  } catch (error) {
    await store?.close();
    const cause = ((error as Error).cause ?? error) as Error;
    // LevelDB has the same text for a failed read and a failed write.
    if (isBadSector(cause)) readFiles(directory, Number.POSITIVE_INFINITY);
    if (!isUnreadable(error as Error)) throw error;
    return failed(cause.message);
  }
}
