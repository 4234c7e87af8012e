export type KeyValueOperation =
  | { readonly type: 'put'; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: 'del'; readonly key: Uint8Array };

export interface ReadOptions {
  /** After damage or a read error, all values count as missing, and the node does not stop. */
  readonly isOptional?: boolean;
  /** Exactly the values in damaged parts of the store count as missing. A read error still stops the node. */
  readonly skipsDamage?: boolean;
}

/** Keys in [from, to), compared as bytes. */
export interface KeyRange {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
}

/**
 * An ordered map of bytes to bytes on disk. `test/contract` checks these guarantees:
 *
 * - A batch is visible entirely or not at all, also after a crash.
 * - A batch with `sync` survives a loss of power when its promise has resolved. Earlier batches without `sync` may be lost.
 * - After a failed write, every later write fails, too (R18).
 * - Returned values may be damaged, so callers must check them (R16).
 */
export interface KeyValueStore {
  /** The values of the keys, in the same order; undefined for missing ones. */
  getMany(keys: readonly Uint8Array[], options?: ReadOptions): Promise<readonly (Uint8Array | undefined)[]>;
  batch(operations: readonly KeyValueOperation[], options: { readonly sync: boolean }): Promise<void>;
  /**
   * Entries ascending by key, as of the first step. If the disk was full in the meantime, they are as of the moment when there was room
   * again.
   */
  iterate(range: KeyRange): AsyncIterable<readonly [key: Uint8Array, value: Uint8Array]>;
  /** The first `countMax` keys of the range, ascending. */
  keys(range: KeyRange, countMax: number): Promise<readonly Uint8Array[]>;
  /** Frees the disk space of deleted values in a range, if that is worth writing the others again, which take `keptBytes`. */
  compact(range: KeyRange, keptBytes: number): Promise<void>;
  close(): Promise<void>;
}
