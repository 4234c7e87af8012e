import type { Clock } from '../../lib/clock.ts';
import type { NodeId } from '../../lib/ids.ts';
import type { Logger } from '../../lib/logger.ts';
import { type Failure, failed, type Result, succeeded } from '../../lib/result.ts';
import type { RecoveredGroup } from '../../raft/log-store.ts';
import { membersOf } from '../../raft/membership.ts';
import { openLevel } from '../../storage/checkpoints/level-directory.ts';
import { takeLock, type Unlock } from '../../storage/checkpoints/level-lock.ts';
import type { LevelStore } from '../../storage/checkpoints/level-store.ts';
import { DataDirectory, lockOf } from '../../storage/files/data-directory.ts';
import { DiskSpace } from '../../storage/files/disk-space.ts';
import { isReadError } from '../../storage/files/read-bytes.ts';
import { type OpenedJournal, openDiskJournal } from '../../storage/journal/disk-journal.ts';
import type { Location } from '../../storage/journal/group-log.ts';
import type { JournalDriver } from '../../storage/journal/journal-driver.ts';
import { JOURNAL_DEFAULTS } from '../../storage/journal/journal-work.ts';
import { GroupStore, READ_ERROR_ADVICE } from './group-store.ts';
import { unusableDirectory } from './stored-formation.ts';

/**
 * Opens a data directory: first its lock and the key-value store, then the journal, whose recovery says what each group still has.
 * It watches the free space, and reports a shortage, so that the node can stop publishers before a write fails.
 * The rules for entries and checkpoints are in `GroupStore`, which the simulator shares.
 */

export interface DiskStoreOptions {
  readonly directory: string;
  /** The id by which the cluster knows the directory. Undefined: it belongs to no cluster. */
  readonly id?: string | undefined;
  /** The node that starts. It sets no key-value store aside that a group without other voters needs. */
  readonly self?: NodeId | undefined;
  readonly freeBytesMin: number;
  /** See `GroupStoreDependencies`. */
  readonly isOffline?: boolean;
  /** See `openLevel`. */
  readonly mendsTables?: boolean;
}

export interface DiskStoreDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Called when the disk is no longer reliable. The node must stop (R18). */
  readonly failed: (reason: string) => void;
}

/** `error` is a text for operators. */
export type OpenedStore = Result<DiskStore, string>;

const RETRY_MS = 500;
const IDLE_MS = 250;
/** The interval between two checks of the free space. At full speed, a node writes some ten megabytes in it. */
const SPACE_CHECK_MS = 100;
/** The number of checks after which a key-value store without room stops publishers. Usually, a file is deleted first, and the next write succeeds. */
const FULL_CHECKS_MAX = 20;
/** LevelDB writes its buffer to the disk in one piece, for which the journal may have to wait. */
export const LEVEL = { writeBufferBytes: 2 * 1024 * 1024, cacheBytes: 8 * 1024 * 1024 };

interface DiskStoreParts {
  readonly directory: DataDirectory;
  readonly journal: JournalDriver;
  readonly level: LevelStore;
  readonly unlock: Unlock;
  readonly space: DiskSpace;
  readonly groups: readonly RecoveredGroup[];
  readonly lost: readonly Location[];
  readonly isOffline: boolean;
}

/** The store of this node for the cluster layer: journal, checkpoints and stragglers in one data directory. */
export class DiskStore extends GroupStore {
  readonly #parts: DiskStoreParts;
  readonly #logger: Logger;
  #isShort = false;
  /** The number of checks since the key-value store has no room. */
  #fullChecks = 0;
  #timers: (() => void)[] = [];

  private constructor(parts: DiskStoreParts, { clock, logger, failed }: DiskStoreDependencies) {
    super({ ...parts, logger, failed });
    this.#parts = parts;
    this.#logger = logger;
    this.#checkSpace();
    this.#timers = [
      clock.every(IDLE_MS, () => parts.journal.idle()),
      clock.every(SPACE_CHECK_MS, () => this.#checkSpace()),
    ];
  }

  /** Opens a data directory, or returns an error text. */
  static async open(options: DiskStoreOptions, { clock, logger, failed }: DiskStoreDependencies): Promise<OpenedStore> {
    const { freeBytesMin, isOffline = false, mendsTables = false } = options;
    let directory: DataDirectory;
    let space: DiskSpace;
    let unlock: Unlock | undefined;
    try {
      directory = DataDirectory.open(options.directory, options.id);
      const lock = await takeLock(lockOf(directory.path)).catch((error: Error) => error);
      // `DiskSpace` may delete the reserve: a running node must keep it, but on a full disk the lock needs its space.
      if (typeof lock === 'function') unlock = lock;
      else if (isInUse(lock)) return levelRefusal(options.directory, lock);
      space = new DiskSpace({ directory: directory.path, freeBytesMin, checkMs: SPACE_CHECK_MS }, clock);
    } catch (error) {
      await unlock?.();
      return { ok: false, error: unusableDirectory(options.directory, error as Error) };
    }
    const journalDeps = { after: clock.after.bind(clock), failed };
    let level: LevelStore;
    try {
      unlock ??= await takeLock(lockOf(directory.path));
      const opened = await openLevel(
        { directory: directory.level, isLeftover: directory.isNew, mendsTables, ...LEVEL },
        {
          failed,
          room: isRetry => space.available(isRetry),
          whyKept: () => whyKept(directory, options.self, journalDeps),
        },
      );
      if (opened.setAside !== undefined) logger.error({}, opened.setAside);
      for (const name of opened.mended) logger.error({}, `level/${name} was damaged; a copy is in ${name}.damaged`);
      level = opened.store;
    } catch (error) {
      space.close();
      await unlock?.();
      return levelRefusal(options.directory, error as Error);
    }
    const opened = await openJournal(directory, journalDeps);
    if (!opened.ok) {
      space.close();
      await level.close();
      await unlock();
      return opened;
    }
    // Only now the journal says by itself what it lacks.
    directory.noteOwner('running');
    const { journal, groups, lost, report } = opened.value;
    const { segments, tornBytes, damages } = report;
    logger.info({ segments, tornBytes, groups: groups.length }, 'journal recovered');
    if (damages.length > 0) logger.error({ places: damages.length }, `the journal is damaged: ${listed(damages)}`);
    const parts = { directory, level, unlock, journal, space, groups, lost, isOffline };
    return succeeded(new DiskStore(parts, { clock, logger, failed }));
  }

  get directoryId(): string {
    return this.#parts.directory.id;
  }
  get formation(): Uint8Array | undefined {
    return this.#parts.directory.readFormation();
  }
  get journalBytes(): number {
    return this.#parts.journal.core.bytesUsed;
  }

  get isShortOfSpace(): boolean {
    return this.#isShort || this.#parts.journal.isFull || this.#fullChecks >= FULL_CHECKS_MAX;
  }

  override get hasSpaceForCopies(): boolean {
    return !this.isShortOfSpace && this.#parts.space.hasSpaceForCopies;
  }

  get isSpaceTight(): boolean {
    return this.isShortOfSpace || this.#parts.space.isTight;
  }

  async saveFormation(bytes: Uint8Array): Promise<void> {
    this.#parts.directory.saveFormation(bytes);
  }

  /** Makes sure that no node starts with this directory again. */
  supersede(reason: string): void {
    this.#parts.directory.supersede(reason);
  }

  async close(): Promise<void> {
    for (const cancel of this.#timers) cancel();
    const { directory, space, journal, level, unlock } = this.#parts;
    space.close();
    await journal.close();
    await level.close();
    directory.noteOwner('stopped');
    await unlock();
  }

  #checkSpace(): void {
    const { space, journal, level } = this.#parts;
    this.#noteFull(level.isFull);
    if (this.#isShort === space.isShort) return;
    this.#isShort = space.isShort;
    journal.diskShort(this.#isShort);
  }

  /** Without room for checkpoints, the journal cannot delete anything, and would grow until the disk is full. */
  #noteFull(isFull: boolean): void {
    if (!isFull && this.#fullChecks >= FULL_CHECKS_MAX)
      this.#logger.warn({}, 'the key-value store has room again: publishers continue');
    this.#fullChecks = isFull ? this.#fullChecks + 1 : 0;
    if (this.#fullChecks === FULL_CHECKS_MAX)
      this.#logger.error(
        {},
        'the system reports no room for the key-value store: publishers wait; check the free space, and quotas',
      );
  }
}

/** Only a leader can fill a replica again, so the only voter of a group depends on its own checkpoint (R16). */
async function whyKept(
  directory: DataDirectory,
  self: NodeId | undefined,
  deps: Parameters<typeof openDiskJournal>[1],
): Promise<string | undefined> {
  if (self === undefined) return undefined;
  const opened = await openJournal(directory, deps, { isUnchanged: true });
  if (!opened.ok) return opened.error;
  await opened.value.journal.close();
  const isNeeded = opened.value.groups.some(({ base, configurations }) => {
    const voters = membersOf({ ...(configurations.at(-1) ?? base).membership, learners: [] });
    return base.last.index > 0 && voters.length === 1 && voters[0] === self;
  });
  return isNeeded ? `no other node can send its data again; ${DAMAGE_ADVICE}` : undefined;
}

export const DAMAGE_ADVICE =
  'nothing was removed: warren cluster recover shows what can be saved; see "A damaged key-value store" in docs/operate/recovery.md';

export async function openJournal(
  directory: DataDirectory,
  deps: Parameters<typeof openDiskJournal>[1],
  mode: { readonly isUnchanged?: boolean } = {},
): Promise<Result<OpenedJournal, string>> {
  try {
    const mustExist = directory.readFormation() !== undefined;
    const options = {
      directory: directory.journal,
      journal: JOURNAL_DEFAULTS,
      retryMs: RETRY_MS,
      mustExist,
      ...mode,
      isOutdated: directory.isOutdated,
    };
    const opened = await openDiskJournal(options, deps);
    return opened.ok ? opened : failed(journalSentence(directory.path, opened.error));
  } catch (error) {
    return journalRefusal(directory.path, error as Error);
  }
}

/** An error of the operating system says nothing about the stored data. Other errors are thrown again. */
export function journalRefusal(directory: string, error: NodeJS.ErrnoException): Failure<string> {
  if (error.code === undefined) throw error;
  return refusal(`the journal in ${directory} could not be read: ${error.message}`, error);
}

const refusal = (sentence: string, error: Error): Failure<string> =>
  failed(isReadError(error) ? `${sentence}; ${READ_ERROR_ADVICE}` : sentence);

const causeOf = (error: Error) => (error.cause ?? error) as { code?: string; message: string };

/** LevelDB reports `LEVEL_LOCKED` for any error with its lock file. */
const isInUse = (error: Error): boolean =>
  causeOf(error).code === 'LEVEL_LOCKED' && /temporarily unavailable|already held/i.test(causeOf(error).message);

export function levelRefusal(directory: string, error: Error): Failure<string> {
  if (isInUse(error)) {
    const advice = 'stop it, or give this node a directory of its own';
    return failed(`the data directory ${directory} is in use by another process; ${advice}`);
  }
  return refusal(`the key-value store in ${directory} cannot be opened: ${causeOf(error).message}`, error);
}

const journalSentence = (directory: string, reason: string): string =>
  `the journal in ${directory} cannot be used: ${reason}. It contains the votes and messages of this node. Restore it exactly as the node left it, ` +
  'not from an older copy. If other nodes have the data, you can also start this node with an empty data directory; keep this one until the node has all data again';

const LISTED_MAX = 5;

/** Returns the first damaged records as text, because one damaged block may contain thousands. */
const listed = (damages: readonly string[]): string =>
  damages.slice(0, LISTED_MAX).join('; ') +
  (damages.length > LISTED_MAX ? `; and ${damages.length - LISTED_MAX} more` : '');
