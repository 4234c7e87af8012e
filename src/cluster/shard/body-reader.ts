import { ByteReader } from '../../lib/bytes.ts';
import { crc32 } from '../../lib/crc32.ts';
import type { LogIndex } from '../../lib/ids.ts';
import { reached } from '../../lib/reached.ts';
import { BLOCK_CHECKSUM_BYTES } from '../../queue/commands/enqueue-fields.ts';
import type { BodyPiece } from '../../raft/bodies.ts';

export interface BodySources {
  /** The size of the entry's payload in the journal; 0 if it is not there. Its segment may be cleaned at any time. */
  readonly bytesInJournal: (entry: LogIndex) => number;
  /** Returns an entry's payload while it is in memory. */
  readonly inMemory: (entry: LogIndex) => Uint8Array | undefined;
  /** Reads the payloads of entries from the journal; undefined for those whose segments were cleaned (R13). */
  readonly fromJournal: (
    entries: readonly LogIndex[],
    done: (payloads: readonly (Uint8Array | undefined)[]) => void,
  ) => void;
  /** Reads pieces of entries from the journal, without checking them for damage; undefined for pieces whose segments were cleaned. */
  readonly piecesFromJournal: (
    pieces: readonly BodyPiece[],
    done: (pieces: readonly (Uint8Array | undefined)[]) => void,
  ) => void;
  /** Reads messages that were moved out of cleaned segments. */
  readonly fromStragglers: (pieces: readonly BodyPiece[]) => Promise<readonly (Uint8Array | undefined)[]>;
  /** Whether a message of a leading replica still has this body. */
  readonly isNeeded: (piece: BodyPiece) => boolean;
  /** Called when the body of a living message is missing. */
  readonly lost: (piece: BodyPiece) => void;
}

interface Waiting {
  readonly piece: BodyPiece;
  readonly done: (isThere: boolean) => void;
}

/** How much one caller loads at a time: the number of entries and moved messages, and their size. Further ones wait for its next turn. */
const LOADS_AT_ONCE = 1_000;
const BYTES_AT_ONCE = 1.5 * 1024 * 1024;
/** Entries are read together until they have this size, so the first of several large ones does not wait for the others. */
const REQUEST_BYTES = 128 * 1024;

interface CachedPayload {
  readonly payload: Uint8Array;
  /** The position of the payload's first byte in its entry: 0 for an entry, the message's position for a straggler. */
  readonly offset: number;
  /** The memory that is freed with it. Of the payloads that share a buffer, the last one frees it. */
  readonly bytes: number;
}

/**
 * Finds message bodies by their references: in Raft's memory, in the journal, or among the stragglers. Payloads that were read are cached,
 * because the messages of one entry are mostly delivered one after the other.
 */
export class BodyReader {
  readonly #sources: BodySources;
  readonly #cacheBytesMax: number;
  /** Ordered by the time of reading, oldest first. Keys: the entry, or the entry and the position of a straggler. */
  readonly #cache = new Map<string | LogIndex, CachedPayload>();
  #cacheBytes = 0;
  readonly #loading = new Map<string | LogIndex, Waiting[]>();
  /** Entries that the next request reads together, and their size. */
  #entries: LogIndex[] = [];
  #entryBytes = 0;
  /** Moved messages that the next request reads together. */
  #moved: BodyPiece[] = [];

  constructor(options: { readonly cacheBytesMax: number }, sources: BodySources) {
    this.#cacheBytesMax = options.cacheBytesMax;
    this.#sources = sources;
  }

  /** Returns the bytes if they are in memory, as a view that is valid until the next call. */
  find(entry: LogIndex, position: number, length: number): Uint8Array | undefined {
    const payload = this.#sources.inMemory(entry);
    if (payload !== undefined) return payload.subarray(position, position + length);
    const cached = this.#cache.get(entry) ?? this.#cache.get(stragglerKey(entry, position));
    if (cached === undefined) return undefined;
    const start = position - cached.offset;
    return cached.payload.subarray(start, start + length);
  }

  /**
   * Loads the bytes into memory, then calls `done`, in which `find` succeeds. Calls for one entry share one read. `isThere` is false if the
   * body no longer exists. For a living message, `lost` must then be called. The first messages of `ahead`, which are wanted soon,
   * are loaded with it, so that a backlog is read with few requests and without pauses.
   */
  load(piece: BodyPiece, done: (isThere: boolean) => void, ahead: Iterable<BodyPiece> = []): void {
    this.#want({ piece, done });
    const fits = this.#portion();
    for (const next of ahead) {
      if (!fits(next)) break;
      const { entry, position, length } = next;
      if (!this.#loading.has(entry) && this.find(entry, position, length) === undefined)
        this.#want({ piece: next, done: () => {} });
    }
    this.#readEntries();
  }

  /** Returns a function that counts messages, and tells whether each still belongs to those that are loaded at once. */
  #portion(): (piece: BodyPiece) => boolean {
    const entries = new Set<LogIndex>();
    let [loads, bytes] = [0, 0];
    return ({ entry, length }) => {
      if (entries.has(entry)) return true;
      if (loads === LOADS_AT_ONCE || bytes >= BYTES_AT_ONCE) return false;
      const inJournal = this.#sources.bytesInJournal(entry);
      if (inJournal > 0) entries.add(entry);
      loads++;
      bytes += inJournal > 0 ? inJournal : length;
      return true;
    };
  }

  /**
   * Reads messages that have a checksum of their own (`BLOCK_CHECKSUM_BYTES`) without the rest of their entries, which may be a thousand
   * times as large. A message is undefined if it was not found in this way; `load` may still find it.
   */
  loadEach(pieces: readonly BodyPiece[], done: (messages: readonly (Uint8Array | undefined)[]) => void): void {
    const checked = pieces.map(({ entry, position, length }) => ({
      entry,
      position: position - BLOCK_CHECKSUM_BYTES,
      length: length + BLOCK_CHECKSUM_BYTES,
    }));
    this.#sources.piecesFromJournal(checked, blocks => {
      const messages = blocks.map(block => block && soundMessage(block));
      const missing = pieces.flatMap((piece, i) => (messages[i] === undefined ? [{ piece, i }] : []));
      if (missing.length === 0) done(messages);
      else {
        void this.#sources.fromStragglers(missing.map(({ piece }) => piece)).then(found => {
          for (const [at, { i }] of missing.entries()) messages[i] = found[at];
          done(messages);
        });
      }
    });
  }

  /**
   * Returns copies of messages, wherever they are stored; undefined for those that no longer exist. Reads whole entries, because
   * neighbouring messages are mostly wanted, too. Never resolves if a body is lost, so that no backup omits its message (R16).
   */
  async read(pieces: readonly BodyPiece[]): Promise<readonly (Uint8Array | undefined)[]> {
    const found = pieces.map(piece => this.#copy(piece));
    const missing = pieces.flatMap((piece, i) => (found[i] === undefined ? [{ piece, i }] : []));
    for (let next = 0; next < missing.length;) {
      const fits = this.#portion();
      const loads: Promise<void>[] = [];
      for (; next < missing.length && fits(missing[next]!.piece); next++) {
        const { piece, i } = missing[next]!;
        const load = (resolve: () => void): void => {
          const done = (isThere: boolean): void => {
            found[i] = this.#copy(piece);
            if (!isThere && this.#sources.isNeeded(piece)) this.lost(piece);
            else resolve();
          };
          this.#want({ piece, done });
        };
        loads.push(new Promise(load));
      }
      this.#readEntries();
      await Promise.all(loads);
    }
    return found;
  }

  #copy({ entry, position, length }: BodyPiece): Uint8Array | undefined {
    return this.find(entry, position, length)?.slice();
  }

  /** Like `read`, for messages that have a checksum of their own: see `loadEach`. */
  async readEach(pieces: readonly BodyPiece[]): Promise<readonly (Uint8Array | undefined)[]> {
    const found = pieces.map(piece => this.#copy(piece));
    const missing = pieces.flatMap((piece, i) => (found[i] === undefined ? [{ piece, i }] : []));
    if (missing.length === 0) return found;
    const loaded = await new Promise<readonly (Uint8Array | undefined)[]>(resolve =>
      this.loadEach(
        missing.map(({ piece }) => piece),
        resolve,
      ),
    );
    for (const [at, { piece, i }] of missing.entries()) {
      found[i] = loaded[at] ?? (await new Promise(resolve => this.load(piece, () => resolve(this.#copy(piece)))));
    }
    return found;
  }

  /** Reports that `load` did not find the body of a living message: this replica has lost it (R16). */
  lost(piece: BodyPiece): void {
    this.#sources.lost(piece);
  }

  /** Returns whether the caller is the first who waits for `key`. */
  #addWaiter(key: string | LogIndex, caller: Waiting): boolean {
    const waiting = this.#loading.get(key);
    if (waiting === undefined) this.#loading.set(key, [caller]);
    else waiting.push(caller);
    return waiting === undefined;
  }

  /** Adds a message to the next request. The caller must end with `#readEntries`. */
  #want(caller: Waiting): void {
    const { entry } = caller.piece;
    const bytes = this.#sources.bytesInJournal(entry);
    if (bytes === 0) this.#loadMoved(caller);
    else if (this.#addWaiter(entry, caller)) {
      this.#entries.push(entry);
      this.#entryBytes += bytes;
      if (this.#entryBytes >= REQUEST_BYTES) this.#readEntries();
    }
  }

  #readEntries(): void {
    const entries = this.#entries;
    if (entries.length === 0) return;
    this.#entries = [];
    this.#entryBytes = 0;
    this.#sources.fromJournal(entries, payloads => {
      const found: [LogIndex, CachedPayload][] = [];
      for (const [i, entry] of entries.entries()) {
        const payload = payloads[i];
        if (payload !== undefined) {
          const bytes = payload.buffer === payloads[i + 1]?.buffer ? 0 : payload.buffer.byteLength;
          found.push([entry, { payload, offset: 0, bytes }]);
          continue;
        }
        // The segment of the entry was cleaned in the meantime.
        const waiting = this.#loading.get(entry)!;
        this.#loading.delete(entry);
        for (const caller of waiting) this.#loadMoved(caller);
      }
      this.#notifyWaiters(found);
    });
  }

  /** Reads all moved messages that are wanted in one turn together, which takes a tenth of the time of single reads. */
  #loadMoved(caller: Waiting): void {
    const { piece } = caller;
    reached('leader.body-among-stragglers');
    if (!this.#addWaiter(stragglerKey(piece.entry, piece.position), caller)) return;
    this.#moved.push(piece);
    if (this.#moved.length === 1) queueMicrotask(() => void this.#readMoved());
  }

  async #readMoved(): Promise<void> {
    const pieces = this.#moved;
    this.#moved = [];
    const found = await this.#sources.fromStragglers(pieces);
    this.#notifyWaiters(
      pieces.map(({ entry, position }, i) => {
        const payload = found[i];
        return [
          stragglerKey(entry, position),
          payload && { payload, offset: position, bytes: payload.buffer.byteLength },
        ];
      }),
    );
  }

  /** Tells those who wait that the payloads are in memory, or do not exist. */
  #notifyWaiters(payloads: readonly (readonly [key: string | LogIndex, CachedPayload | undefined])[]): void {
    for (const [key, found] of payloads) {
      if (found === undefined) continue;
      this.#evict(key);
      this.#cache.set(key, found);
      this.#cacheBytes += found.bytes;
    }
    for (const [key, found] of payloads) {
      const waiting = this.#loading.get(key)!;
      this.#loading.delete(key);
      for (const { done } of waiting) done(found !== undefined);
    }
    for (const key of this.#cache.keys()) {
      if (this.#cacheBytes <= this.#cacheBytesMax || this.#cache.size === 1) break;
      this.#evict(key);
    }
  }

  #evict(key: string | LogIndex): void {
    this.#cacheBytes -= this.#cache.get(key)?.bytes ?? 0;
    this.#cache.delete(key);
  }
}

function soundMessage(piece: Uint8Array): Uint8Array | undefined {
  const message = piece.subarray(BLOCK_CHECKSUM_BYTES);
  return new ByteReader(piece).u32() === crc32(message) ? message : undefined;
}

const stragglerKey = (entry: LogIndex, position: number): string => `${entry}/${position}`;
