import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { type Result, succeeded } from '../../lib/result.ts';
import { openLevel } from '../../storage/checkpoints/level-directory.ts';
import { takeLockUnchanged, type Unlock } from '../../storage/checkpoints/level-lock.ts';
import type { LevelStore } from '../../storage/checkpoints/level-store.ts';
import { viewLevel } from '../../storage/checkpoints/level-view.ts';
import { DataDirectory, lockOf } from '../../storage/files/data-directory.ts';
import type { JournalDriver } from '../../storage/journal/journal-driver.ts';
import { DAMAGE_ADVICE, LEVEL, levelRefusal, openJournal } from './disk-store.ts';
import { GroupStore, type GroupStoreDependencies } from './group-store.ts';

interface UnchangedParts {
  readonly level: LevelStore;
  readonly journal: JournalDriver;
  readonly release: () => Promise<void>;
}

/** The data of a node that does not run, for commands that only look at it: no file of its directory changes. */
export class UnchangedStore extends GroupStore {
  readonly #stored: ReturnType<typeof DataDirectory.read>;
  readonly #parts: UnchangedParts;
  readonly isShortOfSpace = false;
  readonly isSpaceTight = false;

  private constructor(stored: ReturnType<typeof DataDirectory.read>, deps: GroupStoreDependencies & UnchangedParts) {
    super(deps);
    this.#stored = stored;
    this.#parts = deps;
  }

  static async open(
    {
      path,
      id = '',
      mendsTables = false,
    }: { readonly path: string; readonly id: string | undefined; readonly mendsTables?: boolean },
    {
      clock,
      logger,
      failed,
    }: { readonly clock: Clock; readonly logger: Logger; readonly failed: (why: string) => void },
  ): Promise<Result<UnchangedStore, string>> {
    const directory = DataDirectory.at(path);
    const view = viewLevel(directory.level);
    let unlock: Unlock | undefined;
    const release = async (): Promise<void> => {
      view.remove();
      await unlock?.();
    };
    let level: LevelStore | undefined;
    try {
      unlock = await takeLockUnchanged(lockOf(path));
      const opened = await openLevel(
        { directory: view.directory, mendsTables, ...LEVEL },
        { failed, room: async () => {}, whyKept: async () => (mendsTables ? undefined : DAMAGE_ADVICE) },
      );
      for (const name of opened.mended) logger.error({}, `level/${name} is damaged`);
      level = opened.store;
      if (opened.setAside !== undefined) logger.error({}, 'the key-value store cannot be read');
    } catch (error) {
      await release();
      return levelRefusal(path, error as Error);
    }
    const opened = await openJournal(
      directory,
      { after: (delayMs, callback) => clock.after(delayMs, callback), failed },
      { isUnchanged: true },
    );
    if (!opened.ok) {
      await level.close();
      await release();
      return opened;
    }
    const { journal, groups, lost } = opened.value;
    const parts = { level, journal, release, isOffline: true };
    return succeeded(
      new UnchangedStore({ ...DataDirectory.read(path), id }, { ...parts, groups, lost, logger, failed }),
    );
  }

  get directoryId(): string {
    return this.#stored.id ?? '';
  }
  get formation(): Uint8Array | undefined {
    return this.#stored.formation;
  }

  async saveFormation(): Promise<void> {
    throw new Error('this data directory must not be changed');
  }

  async close(): Promise<void> {
    await this.#parts.journal.close();
    await this.#parts.level.close();
    await this.#parts.release();
  }
}
