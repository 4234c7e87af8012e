import { readdirSync, readFileSync, statSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { Level } from 'level';
import { inTurn } from '../../lib/loop-turn.ts';
import { failed, succeeded } from '../../lib/result.ts';
import { syncDirectory } from '../files/durable-file.ts';
import { checkReadable } from '../files/read-bytes.ts';
import type { KeyRange, KeyValueOperation, KeyValueStore } from './key-value-store.ts';

export interface LevelStoreOptions {
  readonly directory: string;
  /** Memory for writes that are not in a table file yet. */
  readonly writeBufferBytes: number;
  readonly cacheBytes: number;
}

export interface LevelStoreDependencies {
  /** Called once, when a write fails: the node must stop (R18). */
  readonly failed: (reason: string) => void;
  /** Called once, before `failed`, when stored data cannot be read: the next start must know the reason (R16). */
  readonly unreadable: (reason: string) => void;
  /** Resolves when the disk has room for a write, which waits for it. `isRetry`: a write has failed although this had resolved before. */
  readonly room: (isRetry: boolean) => Promise<void>;
}

const ITERATED_AT_ONCE = 1_000;
/** For work that the end of the node interrupts: an error would look like a fault of the node. */
const NEVER = new Promise<never>(() => {});
/** The number of operations of a batch that are prepared before the event loop gets a turn (R10). */
const PREPARED_AT_ONCE = 500;
/** LevelDB's minimum: ten files and 64 tables. It maps each open table into memory. */
const OPEN_FILES_MAX = 74;
/** Each compaction goes through the list of all tables under a lock, for which reads wait on the event loop. So tables must be few. */
const TABLE_BYTES = 8 * 1024 * 1024;
/**
 * LevelDB appends to its files MANIFEST and LOG until it is opened again, which needs four times the size of MANIFEST as memory.
 * The store is opened again when MANIFEST has grown by this size.
 */
const MANIFEST_GROWTH_BYTES_MAX = 4 * 1024 * 1024;
/** A range is compacted if that frees this size, and this share of the size that is written again. */
const FREED_BYTES_MIN = 512 * 1024;
const FREED_SHARE_MIN = 1 / 4;
/** LevelDB leaves its write buffer out of a compaction that begins during other writes. The deletions in it then need another one. */
const COMPACTIONS_MAX = 3;

/** Methods that `level` has in Node.js, but does not declare. */
interface ClassicLevel {
  getProperty(name: string): string;
  approximateSize(from: Uint8Array, to: Uint8Array): Promise<number>;
  compactRange(from: Uint8Array, to: Uint8Array): Promise<void>;
}

/**
 * The key-value store over LevelDB. It runs in libuv's pool, so confirms must not wait for it (R19). LevelDB accepts no more writes after
 * one has found no room. The store is then opened again when there is room, and the failed batch is written once more, which does no harm
 * if it was stored before. If data cannot be read, the read never returns, and the node stops.
 */
export class LevelStore implements KeyValueStore {
  readonly #level: Level<Uint8Array, Uint8Array>;
  readonly #deps: LevelStoreDependencies;
  #poison: Error | undefined;
  #isClosed = false;
  /** Pending while the store is opened again. */
  #opened: Promise<void> = Promise.resolve();
  #isReopening = false;
  #isFull = false;
  /** How often the store was opened again. Operations that were in progress at that moment end with a meaningless error. */
  #reopenings = 0;
  readonly #writes = new Set<Promise<void>>();
  /** The number of iterations and compactions in progress. The size of MANIFEST is no reason to interrupt them. */
  #longReads = 0;
  #manifest = { path: '', bytesMax: 0 };

  private constructor(level: Level<Uint8Array, Uint8Array>, deps: LevelStoreDependencies) {
    this.#level = level;
    this.#deps = deps;
  }

  static async open(options: LevelStoreOptions, deps: LevelStoreDependencies): Promise<LevelStore> {
    const level = new Level<Uint8Array, Uint8Array>(options.directory, {
      keyEncoding: 'view',
      valueEncoding: 'view',
      compression: false,
      writeBufferSize: options.writeBufferBytes,
      cacheSize: options.cacheBytes,
      maxOpenFiles: OPEN_FILES_MAX,
      maxFileSize: TABLE_BYTES,
    });
    const store = new LevelStore(level, deps);
    await store.#open();
    return store;
  }

  async #open(): Promise<void> {
    await this.#level.open();
    // LevelDB syncs the data that it has read from its log, but not the name of the new file (R14).
    syncDirectory(this.#level.location);
    const path = join(this.#level.location, readFileSync(join(this.#level.location, 'CURRENT'), 'latin1').trim());
    this.#manifest = { path, bytesMax: statSync(path).size + MANIFEST_GROWTH_BYTES_MAX };
  }

  /** Whether the last write or opening found no room, and is being repeated. */
  get isFull(): boolean {
    return this.#isFull;
  }

  async getMany(
    keys: readonly Uint8Array[],
    { isOptional = false, skipsDamage = false } = {},
  ): Promise<readonly (Uint8Array | undefined)[]> {
    const values = await this.#read(() =>
      this.#level.getMany([...keys]).catch((error: Error) => {
        if (isUnreadable(error) ? isOptional || skipsDamage : isOptional && isBadSector(error)) return undefined;
        throw error;
      }),
    );
    if (values !== undefined) return values.map(value => value && plainBytes(value));
    if (isOptional || keys.length === 1) return keys.map(() => undefined);
    return (await Promise.all(keys.map(key => this.getMany([key], { skipsDamage })))).flat();
  }

  async batch(operations: readonly KeyValueOperation[], options: { readonly sync: boolean }): Promise<void> {
    for (;;) {
      await this.#deps.room(false);
      while (this.#isReopening) await this.#opened;
      if (this.#poison !== undefined) throw this.#poison;
      const reopenings = this.#reopenings;
      try {
        // An array of thousands of operations would block the event loop five times as long.
        const batch = this.#level.batch();
        for (const [i, operation] of operations.entries()) {
          if (i > 0 && i % PREPARED_AT_ONCE === 0) await new Promise<void>(inTurn);
          if (operation.type === 'put') batch.put(operation.key, operation.value);
          else batch.del(operation.key);
        }
        await this.#write(batch.write(options));
        if (reopenings !== this.#reopenings || this.#poison !== undefined) continue;
        this.#isFull = false;
        void this.#limitManifest();
        return;
      } catch (error) {
        if (this.#isClosed) return NEVER;
        // The batch was being prepared when the store was closed.
        if (reopenings !== this.#reopenings) continue;
        if (!isWithoutRoom(error as Error)) throw this.#failed(error as Error);
        this.#isFull = true;
        this.#reopen();
      }
    }
  }

  /** LevelDB appends a batch even behind a torn one, and loses it at the next opening. So a write fails with each that may precede it. */
  async #write(write: Promise<void>): Promise<void> {
    this.#writes.add(write);
    try {
      await write;
      await Promise.all(this.#writes);
    } finally {
      this.#writes.delete(write);
    }
  }

  async #limitManifest(): Promise<void> {
    const manifest = this.#manifest;
    // The file is gone if the store was opened again meanwhile.
    const found = await stat(manifest.path).then(succeeded, failed);
    const isLarge = found.ok && found.value.size > manifest.bytesMax && manifest === this.#manifest;
    if (isLarge && this.#longReads === 0 && !this.#isClosed && this.#poison === undefined) this.#reopen();
  }

  async *iterate(range: KeyRange): AsyncGenerator<readonly [key: Uint8Array, value: Uint8Array]> {
    const open = (start: { readonly gte: Uint8Array } | { readonly gt: Uint8Array }) => ({
      iterator: this.#level.iterator({ ...start, lt: range.to }),
      reopenings: this.#reopenings,
    });
    let current: ReturnType<typeof open> | undefined;
    let last: Uint8Array | undefined;
    this.#longReads++;
    try {
      for (;;) {
        const found = await this.#read(async () => {
          // An iteration that has failed or ended with the store continues after its last entry.
          if (current?.reopenings !== this.#reopenings)
            current = open(last === undefined ? { gte: range.from } : { gt: last });
          const { iterator } = current;
          try {
            return await iterator.nextv(ITERATED_AT_ONCE);
          } catch (error) {
            current = undefined;
            await iterator.close();
            throw error;
          }
        });
        if (found.length === 0) return;
        last = found.at(-1)![0];
        for (const [key, value] of found) yield [plainBytes(key), plainBytes(value)];
      }
    } finally {
      this.#longReads--;
      await current?.iterator.close();
    }
  }

  async keys(range: KeyRange, countMax: number): Promise<readonly Uint8Array[]> {
    const keys = await this.#read(() => this.#level.keys({ gte: range.from, lt: range.to, limit: countMax }).all());
    return keys.map(plainBytes);
  }

  /** By itself, LevelDB compacts only where much is written, and a deletion is small. A failed compaction fails the next write. */
  async compact({ from, to }: KeyRange, keptBytes: number): Promise<void> {
    const level = this.#level as unknown as ClassicLevel;
    for (let i = 0; i < COMPACTIONS_MAX; i++) {
      const deadBytes = (await this.#read(() => level.approximateSize(from, to))) - keptBytes;
      if (deadBytes < Math.max(FREED_BYTES_MIN, keptBytes * FREED_SHARE_MIN)) return;
      await this.#deps.room(false);
      this.#longReads++;
      await this.#read(() => level.compactRange(from, to));
      this.#longReads--;
    }
  }

  /** The files of the tables, with the sizes that they must have. */
  tables(): { readonly name: string; readonly size: number }[] {
    const list = (this.#level as unknown as ClassicLevel).getProperty('leveldb.sstables');
    return [...list.matchAll(/^ (\d+):(\d+)\[/gm)].map(([, number, size]) => ({
      name: `${number!.padStart(6, '0')}.ldb`,
      size: Number(size),
    }));
  }

  /** Reads a range once, and throws LevelDB's error if that fails. LevelDB does not check whether values are the written ones. */
  async readOnce(range: KeyRange): Promise<void> {
    await using iterator = this.#level.iterator({ gte: range.from, lt: range.to });
    while ((await iterator.nextv(ITERATED_AT_ONCE)).length > 0);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#opened;
    await this.#level.close();
  }

  async #read<Result>(read: () => Promise<Result>): Promise<Result> {
    for (;;) {
      while (this.#isReopening) await this.#opened;
      const reopenings = this.#reopenings;
      try {
        return await read();
      } catch (error) {
        if (this.#isClosed) return NEVER;
        if (reopenings !== this.#reopenings) continue;
        if (isWithoutRoom(error as Error)) {
          await this.#deps.room(true);
          continue;
        }
        this.#failed(error as Error, isUnreadable(error as Error) || isBadSector(error as Error));
        return NEVER;
      }
    }
  }

  /** Writes can also meet an unreadable table, because LevelDB merges tables in the meantime. */
  #failed(error: Error, cannotBeRead = isUnreadable(error)): Error {
    const isFirst = this.#poison === undefined && !this.#isClosed;
    this.#poison ??= error;
    if (!isFirst) return error;
    if (cannotBeRead) this.#deps.unreadable(error.message);
    this.#deps.failed(`the key-value store ${cannotBeRead ? 'could not be read' : 'failed'}: ${error.message}`);
    return error;
  }

  /** Opens the store again, while reads and writes wait. All acknowledged writes are still there, as after a crash. */
  #reopen(): void {
    if (this.#isReopening) return;
    this.#isReopening = true;
    this.#reopenings++;
    const reopen = async (): Promise<void> => {
      await this.#level.close();
      const { location } = this.#level;
      const wasFull = this.#isFull;
      while (!this.#isClosed) {
        if (this.#isFull) await this.#deps.room(true);
        try {
          // LevelDB would take a read error for the end of its log.
          for (const name of readdirSync(location)) if (name.endsWith('.log')) checkReadable(join(location, name));
          await this.#open();
          this.#isFull = wasFull;
          return;
        } catch (error) {
          this.#isFull = isWithoutRoom(error as Error);
          if (this.#isFull) continue;
          this.#failed(error as Error);
          return;
        }
      }
    };
    this.#opened = reopen().finally(() => {
      this.#isReopening = false;
    });
  }
}

/**
 * Whether LevelDB has found damage: it reports corruption, or one of its files is missing or too short. Other errors of the system say
 * nothing about the stored data. After a failed opening, the actual error is the `cause`.
 */
export function isUnreadable(error: Error): boolean {
  const { code, message } = (error.cause ?? error) as { code?: string; message?: string };
  if (code === 'LEVEL_CORRUPTION') return true;
  return code === 'LEVEL_IO_ERROR' && /(ldb|MANIFEST-\d+): (no such file|invalid argument)/i.test(message ?? '');
}

/** Whether the disk could not read a part of a file. Writes and syncs fail with the same text, which says nothing about the stored data. */
export const isBadSector = ({ message }: Pick<Error, 'message'>): boolean => /input\/output error/i.test(message);

/**
 * Whether the disk is full, or too many files are open, which LevelDB reports only in its text. After a failed opening, the actual error is
 * the `cause`.
 */
function isWithoutRoom(error: Error): boolean {
  const cause = error.cause instanceof Error ? error.cause.message : '';
  return /no space left on device|disk quota exceeded|too many open files/i.test(`${error.message} ${cause}`);
}

/** LevelDB's binding returns Buffers. Their `slice` is a view, while that of a Uint8Array is a copy. */
const plainBytes = (bytes: Uint8Array): Uint8Array => new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength);
