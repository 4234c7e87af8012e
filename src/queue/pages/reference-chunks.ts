import { assert } from '../../lib/assert.ts';
import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import type { Digest } from '../../lib/digest.ts';
import { type QueueId, queueId } from '../../lib/ids.ts';
import type { PageKey } from '../../raft/checkpoint.ts';
import { storedGroup } from '../commands/group-number.ts';
import { CHUNK_REFERENCES } from '../commands/limits.ts';
import { NEVER } from '../commands/shard-time.ts';
import { storedRetries } from '../commands/stored-retries.ts';
import type { ArrivingMessage } from './arriving-message.ts';
import { PageKind, StatePage } from './checkpoint-pages.ts';
import { CAPACITIES, type ChunkPool, ChunkStorage, hasDueTime, ReferenceState } from './chunk-storage.ts';
import { readKeys, writeKeys } from './key-columns.ts';
import { readNotes, writeNotes } from './notes.ts';

/**
 * A queue may have millions of messages, and an object for each would fill the heap and keep the garbage collector
 * busy. So a message is a reference: one slot in the typed arrays of a chunk, with its state and the address of its
 * body in the log (R15). A plain message takes 21 bytes.
 *
 * - Features add columns only to the chunks that need them. An expiry time, for example, takes 8 bytes more for each
 *   message in that chunk, and nothing elsewhere.
 * - A chunk with few remaining messages is packed, so a message that waits for months does not keep the columns of
 *   thousands of others.
 * - A chunk is one page. When something in it has changed, the next checkpoint stores all of it (R14).
 */

/** Whether `stateTimes` contains a time of the message. */
const hasDue = (state: number, messageGroup: number): boolean =>
  hasDueTime(state) || (state === ReferenceState.checkedOut && messageGroup !== 0);

/** Flag in the state byte of a reference on its page: a time follows. */
const TIMED = 0x80;
/** Flag in the state byte of a reference on its page: pardons and losses follow. */
const MARKED = 0x40;
/** Flag in the state byte of a reference on its page: the id of the message follows. */
const IDENTIFIED = 0x20;
/** Flag in the state byte of a reference on its page: the group of the message follows. */
const GROUPED = 0x10;
/** Flag in the state byte of a reference on its page: a byte of `TurnField` follows, and the fields that it names. */
const IN_TURN = 0x08;
const STATE = 0x07;

const TurnField = {
  barrier: 1,
  turn: 2,
  pastTime: 4,
  failed: 8,
  tracked: 16,
  cancelled: 32,
  delayEnd: 64,
  noted: 128,
} as const;

/** Flag in the number of references on a chunk's page: the priority of its messages follows, which is above 0. */
const PRIORITIZED = 0x8000;

/** Flag in the number of references on a chunk's page: each is followed by the release that its message needs. */
const NEEDING = 0x4000;

/** Flag in the number of references on a chunk's page: each is followed by the bytes that its queue does not count. */
const UNCOUNTED = 0x2000;

/** Flag in the number of passed positions on a chunk's page: each reference is followed by its value in `deferrals`. */
const DEFERRING = 0x8000;
/** Flag in the number of passed positions on a chunk's page: each reference is followed by its value in `retries`. */
const RETRYING = 0x4000;
/** Flag in the number of passed positions on a chunk's page: each reference is followed by its value in `copies`. */
const COPYING = 0x2000;

/** Added to the generation on a chunk's page: each reference is followed by its own attempts and delays. */
const OWN_RETRIES = 0x8000_0000;

/** The lowest flag in the generation on a chunk's page: each reference is followed by its value in `dueSince`. */
const DUE_SINCE = 0x4000_0000;

/** `shares` of a reference to a large message. Its `positions` contain the id in `LargeMessages`. */
export const LARGE = 0;

/** A chunk is packed when at most this share of its slots is in use. */
const PACKED_SHARE = 1 / 8;
/** A chunk with fewer slots is encoded as fast as it is copied. */
const COPIED_MIN = 256;

/** The live bytes in the journal that one reference accounts for. */
export const accountedBytes = (length: number, shares: number): number =>
  shares <= 1 ? length : Math.ceil(length / shares);

/**
 * The references at a queue's positions `[number * CHUNK_REFERENCES, (number + 1) * CHUNK_REFERENCES)`. Positions are appended in order, so
 * entries ascend unless messages were replaced. The storage begins at `origin`: earlier references were gone when the chunk ran empty.
 */
export class ReferenceChunk extends StatePage {
  readonly queue: QueueId;
  readonly number: number;
  /** Below the queue's generation: the waiting messages of the chunk were purged, and their references must still be dropped. */
  generation: number;
  /** The priority of all messages in the chunk; 0 in queues without priorities. */
  readonly priority: number;
  /** Queue position of the storage's first reference. */
  origin: number;
  count = 0;
  /** The number of references that are not gone. */
  alive = 0;
  /** A message in the chunk has replaced an earlier one, or had another position before, so entries do not ascend. */
  isMixed = false;
  storage: ChunkStorage | undefined = undefined;
  /** The distances from `origin` of the references in a packed chunk, ascending. The other references are gone. */
  #distances: Uint16Array | undefined = undefined;

  constructor(queue: QueueId, number: number, generation: number, priority: number) {
    super();
    this.queue = queue;
    this.number = number;
    this.generation = generation;
    this.priority = priority;
    this.origin = number * CHUNK_REFERENCES;
  }

  get pageKey(): PageKey {
    return { space: this.queue, kind: PageKind.references, number: this.number % 0x1_0000_0000 };
  }

  get isFull(): boolean {
    return this.origin + this.count === (this.number + 1) * CHUNK_REFERENCES;
  }

  /** The number of slots in the storage. Its references are in the order of their positions. */
  get slots(): number {
    return this.#distances?.length ?? this.count;
  }

  /** The slot of the reference at a position; -1 if the reference is gone and has no slot. */
  slotOf(position: number): number {
    const place = position - this.origin;
    return this.#distances === undefined ? place : indexOf(this.#distances, place);
  }

  positionAt(slot: number): number {
    return this.origin + (this.#distances === undefined ? slot : this.#distances[slot]!);
  }

  append(pool: ChunkPool, message: ArrivingMessage): void {
    const i = this.count++;
    const storage = i < (this.storage?.capacity ?? 0) ? this.storage! : this.#grow(pool, this.count);
    storage.put(i, message);
    this.alive++;
  }

  /** Stores the message in place of a ready one. */
  replace(pool: ChunkPool, slot: number, message: ArrivingMessage): void {
    const storage = this.#unshared(pool);
    storage.clear(slot);
    storage.put(slot, message);
    this.isMixed = true;
  }

  /** Changes the expiry of a message. */
  setTime(pool: ChunkPool, slot: number, timeMs: number): void {
    this.#unshared(pool).timeColumn()[slot] = timeMs;
  }

  /** A checkpoint may still read the columns that usually never change. */
  #unshared(pool: ChunkPool): ChunkStorage {
    return this.storage!.isShared ? this.#grow(pool, this.storage!.capacity) : this.storage!;
  }

  /** Frees the storage of a chunk whose references are all gone. */
  empty(pool: ChunkPool): void {
    assert(this.alive === 0, 'a chunk with live references is emptied');
    if (this.storage) pool.give(this.storage);
    this.storage = undefined;
    this.#distances = undefined;
    this.origin += this.count;
    this.count = 0;
  }

  /**
   * Moves the references that are left to a smaller storage, if they are few. Otherwise, a message that waits for a month among thousands
   * that wait for seconds would hold the memory of all of them. Requires a full chunk; changes no page.
   */
  pack(pool: ChunkPool): void {
    const old = this.storage;
    if (old === undefined || old.capacity === CAPACITIES[0] || this.alive > old.capacity * PACKED_SHARE) return;
    const packed = pool.take(this.alive);
    const places = new Uint16Array(this.alive);
    let next = 0;
    for (let slot = 0; slot < this.slots; slot++) {
      if (old.states[slot] === ReferenceState.gone) continue;
      places[next] = this.positionAt(slot) - this.origin;
      packed.copySlot(next++, old, slot);
    }
    pool.give(old);
    this.storage = packed;
    this.#distances = places;
  }

  /** Calls `pack` when a message has left, but only if the number of references that are left is a power of two. */
  packOnce(pool: ChunkPool): void {
    if (this.isFull && (this.alive & (this.alive - 1)) === 0) this.pack(pool);
  }

  /** Directly after a cut, messages of hundreds of chunks may leave at once. Copying is faster than encoding. */
  override copy(): ReferenceChunk | undefined {
    if (this.storage === undefined || this.slots < COPIED_MIN) return undefined;
    const copy = new ReferenceChunk(this.queue, this.number, this.generation, this.priority);
    copy.origin = this.origin;
    copy.count = this.count;
    copy.storage = new ChunkStorage(this.storage.capacity, this.storage);
    copy.#distances = this.#distances;
    return copy;
  }

  #grow(pool: ChunkPool, capacityMin: number): ChunkStorage {
    const old = this.storage;
    const grown = pool.take(capacityMin);
    if (old) {
      grown.copyFrom(old);
      pool.give(old);
    }
    this.storage = grown;
    return grown;
  }

  encode(out: ByteWriter): void {
    out.u48(this.queue);
    out.u48(this.number);
    const storage = this.storage;
    const hasOwnRetries = storage?.ownRetries !== undefined && this.#hasOwnRetries(storage);
    const hasDueSince = storage?.dueSince !== undefined && this.#hasSome(storage, storage.dueSince, 0);
    out.u32(this.generation + (hasOwnRetries ? OWN_RETRIES : 0) + (hasDueSince ? DUE_SINCE : 0));
    const isDeferring = storage?.deferrals !== undefined && this.#hasSome(storage, storage.deferrals, 0);
    const isRetrying = storage?.retries !== undefined && this.#hasSome(storage, storage.retries, 0);
    const hasCopies = storage?.copies !== undefined && this.#hasSome(storage, storage.copies, 0);
    out.u16(
      (this.origin - this.number * CHUNK_REFERENCES) |
        (isDeferring ? DEFERRING : 0) |
        (isRetrying ? RETRYING : 0) |
        (hasCopies ? COPYING : 0),
    );
    const isNeeding = storage?.needs !== undefined && this.#hasSome(storage, storage.needs, '');
    const hasUncounted = storage?.uncounted !== undefined && this.#hasSome(storage, storage.uncounted, 0);
    out.u16(
      this.count | (hasUncounted ? UNCOUNTED : 0) | (this.priority === 0 ? 0 : PRIORITIZED) | (isNeeding ? NEEDING : 0),
    );
    if (this.priority > 0) out.u8(this.priority);
    if (!storage) return;
    let next = 0;
    for (let place = 0; place < this.count; place++) {
      const i = this.positionAt(next) === this.origin + place ? next++ : -1;
      const state = i < 0 ? ReferenceState.gone : storage.states[i]!;
      if (state === ReferenceState.gone) {
        out.u8(state);
        continue;
      }
      const timeMs = storage.times?.[i] ?? NEVER;
      const pardons = storage.pardons?.[i] ?? 0;
      const flags = storage.flags?.[i] ?? 0;
      const isMarked = pardons + flags > 0;
      const id = storage.idOf(i);
      const messageGroup = storage.messageGroupOf(i);
      const turnFields = turnFieldsOf(storage, i);
      out.u8(
        state |
          (timeMs === NEVER ? 0 : TIMED) |
          (isMarked ? MARKED : 0) |
          (id === undefined ? 0 : IDENTIFIED) |
          (messageGroup === 0 ? 0 : GROUPED) |
          (turnFields === 0 ? 0 : IN_TURN),
      );
      if (timeMs !== NEVER) out.f64(timeMs);
      if (isMarked) {
        out.u16(pardons);
        out.u8(flags);
      }
      if (id !== undefined) for (const word of id) out.u32(word);
      if (messageGroup !== 0) storedGroup.write(out, messageGroup);
      if (hasDue(state, messageGroup)) out.f64(storage.stateTimes![i]!);
      if (turnFields !== 0) writeTurn(out, storage, i, turnFields);
      out.u48(storage.entries[i]!);
      out.u32(storage.positions[i]!);
      out.u32(storage.lengths[i]!);
      out.u16(storage.counts[i]!);
      out.u16(storage.shares[i]!);
      if (hasUncounted) out.u32(storage.uncounted![i]!);
      if (hasDueSince) out.f64(storage.dueSince![i]!);
      if (isDeferring) out.f64(storage.deferrals![i]!);
      if (isRetrying) out.u16(storage.retries![i]!);
      if (hasCopies) out.f64(storage.copies![i]!);
      if (hasOwnRetries) storedRetries.write(out, storage.ownRetriesAt(i) ?? {});
      if (isNeeding) out.string(storage.needs![i]!);
    }
    writeKeys(out, storage, this.slots, slot => this.positionAt(slot) - this.origin);
  }

  /** Whether a message has another value than `none` in this column. */
  #hasSome<Value>({ states }: ChunkStorage, column: ArrayLike<Value>, none: Value): boolean {
    for (let i = 0; i < this.slots; i++) if (column[i] !== none && states[i] !== ReferenceState.gone) return true;
    return false;
  }

  #hasOwnRetries(storage: ChunkStorage): boolean {
    for (let i = 0; i < this.slots; i++)
      if (storage.states[i] !== ReferenceState.gone && storage.ownRetriesAt(i) !== undefined) return true;
    return false;
  }

  static decode(from: ByteReader, pool: ChunkPool): ReferenceChunk {
    const [queue, number, generation] = [queueId(from.u48()), from.u48(), from.u32()];
    const passed = from.u16();
    const flagged = from.u16();
    const priority = (flagged & PRIORITIZED) === 0 ? 0 : from.u8();
    const chunk = new ReferenceChunk(queue, number, generation % DUE_SINCE, priority);
    chunk.origin += passed & ~(DEFERRING | RETRYING | COPYING);
    chunk.count = flagged & ~(UNCOUNTED | PRIORITIZED | NEEDING);
    const isNeeding = (flagged & NEEDING) !== 0;
    const hasUncounted = (flagged & UNCOUNTED) !== 0;
    if (chunk.count === 0) return chunk;
    const storage = pool.take(chunk.count);
    chunk.storage = storage;
    for (let i = 0; i < chunk.count; i++) {
      const flagged = from.u8();
      const state = flagged & STATE;
      storage.states[i] = state;
      if (state === ReferenceState.gone) {
        // The entry of the neighbour keeps the column ascending for the search of live references.
        storage.entries[i] = i > 0 ? storage.entries[i - 1]! : 0;
        continue;
      }
      chunk.alive++;
      if ((flagged & TIMED) !== 0) storage.timeColumn()[i] = from.f64();
      if ((flagged & MARKED) !== 0) {
        storage.pardonColumn()[i] = from.u16();
        storage.flagColumn()[i] = from.u8();
      }
      if ((flagged & IDENTIFIED) !== 0) storage.idColumn().set([from.u32(), from.u32(), from.u32()], i * 3);
      const messageGroup = (flagged & GROUPED) === 0 ? 0 : storedGroup.read(from);
      if (messageGroup !== 0) storage.messageGroupColumns().messageGroups[i] = messageGroup;
      if (hasDue(state, messageGroup)) storage.stateTimeColumn()[i] = from.f64();
      if ((flagged & IN_TURN) !== 0) readTurn(from, storage, i);
      storage.entries[i] = from.u48();
      storage.positions[i] = from.u32();
      storage.lengths[i] = from.u32();
      storage.counts[i] = from.u16();
      storage.shares[i] = from.u16();
      if (hasUncounted) storage.uncountedColumn()[i] = from.u32();
      if ((generation & DUE_SINCE) !== 0) storage.dueSinceColumn()[i] = from.f64();
      if ((passed & DEFERRING) !== 0) storage.deferralColumn()[i] = from.f64();
      if ((passed & RETRYING) !== 0) storage.retryColumn()[i] = from.u16();
      if ((passed & COPYING) !== 0) storage.copyColumn()[i] = from.f64();
      if (generation >= OWN_RETRIES) storage.setOwnRetries(i, storedRetries.read(from));
      if (isNeeding) storage.setNeed(i, from.string());
      // An operator has let all consumers have the message.
      else if (state === ReferenceState.reserved) storage.needColumn();
      chunk.isMixed ||= i > 0 && storage.entries[i]! < storage.entries[i - 1]!;
    }
    readKeys(from, storage);
    if (chunk.isFull) chunk.pack(pool);
    return chunk;
  }
}

const trackedId = (storage: ChunkStorage, i: number): Digest | undefined =>
  storage.earlierIdOf(i) ?? storage.idOf(i, 'tracked');

function turnFieldsOf(storage: ChunkStorage, i: number): number {
  return (
    (storage.barriers?.[i] ? TurnField.barrier : 0) |
    (storage.turns?.[i] ? TurnField.turn : 0) |
    (pastTimeOf(storage, i) > 0 ? TurnField.pastTime : 0) |
    (storage.failures?.seconds[i] ? TurnField.failed : 0) |
    (trackedId(storage, i) === undefined ? 0 : TurnField.tracked) |
    (storage.cancelled?.[i] ? TurnField.cancelled : 0) |
    (storage.delayEnds?.[i] ? TurnField.delayEnd : 0) |
    (storage.notes?.has(i) || storage.stackTraces?.at(i) ? TurnField.noted : 0)
  );
}

/** The time that `stateTimes` contains as a negative number, unless it is on the page anyway. */
function pastTimeOf(storage: ChunkStorage, i: number): number {
  if (storage.states[i] !== ReferenceState.checkedOut) return storage.readySinceMs(i);
  return storage.messageGroupOf(i) !== 0 || storage.idOf(i, 'tracked') !== undefined
    ? 0
    : storage.delayedAgainUntilMs(i);
}

function writeTurn(out: ByteWriter, storage: ChunkStorage, i: number, fields: number): void {
  out.u8(fields);
  if ((fields & TurnField.turn) !== 0) out.u48(storage.turns![i]!);
  if ((fields & TurnField.pastTime) !== 0) out.f64(pastTimeOf(storage, i));
  if ((fields & TurnField.failed) !== 0) {
    const { seconds, reasons, workers } = storage.failures!;
    out.u32(seconds[i]!);
    out.u16(reasons[i]!);
    out.u16(workers[i]!);
  }
  if ((fields & TurnField.delayEnd) !== 0) out.f64(storage.delayEnds![i]!);
  if ((fields & TurnField.noted) !== 0) writeAllNotes(out, storage, i);
  if ((fields & TurnField.tracked) === 0) return;
  for (const word of trackedId(storage, i)!) out.u32(word);
  if (isHeldAlone(storage, i)) out.f64(storage.stateTimes![i]!);
}

/** Whether a consumer has the message, and the time of its delivery is not stored with its group. */
const isHeldAlone = (storage: ChunkStorage, i: number): boolean =>
  storage.states[i] === ReferenceState.checkedOut && storage.messageGroupOf(i) === 0;

function readTurn(from: ByteReader, storage: ChunkStorage, i: number): void {
  const fields = from.u8();
  if ((fields & TurnField.barrier) !== 0) storage.barrierColumn()[i] = 1;
  if ((fields & TurnField.turn) !== 0) storage.turnColumn()[i] = from.u48();
  if ((fields & TurnField.pastTime) !== 0) storage.stateTimeColumn()[i] = -from.f64();
  if ((fields & TurnField.failed) !== 0) storage.failureColumns().set(i, from.u32(), from.u16(), from.u16());
  if ((fields & TurnField.cancelled) !== 0) storage.cancelledColumn()[i] = 1;
  if ((fields & TurnField.delayEnd) !== 0) storage.delayEndColumn()[i] = from.f64();
  if ((fields & TurnField.noted) !== 0) readAllNotes(from, storage, i);
  if ((fields & TurnField.tracked) === 0) return;
  storage.idColumn('tracked').set([from.u32(), from.u32(), from.u32()], i * 3);
  if (isHeldAlone(storage, i)) storage.stateTimeColumn()[i] = from.f64();
}

function writeAllNotes(out: ByteWriter, storage: ChunkStorage, i: number): void {
  const notes = storage.allNotesAt(i)!;
  writeNotes(out, notes);
  if (notes.stackTrace !== undefined) out.u8(Number(storage.stackTraces!.isAnnounced(i)));
}

function readAllNotes(from: ByteReader, storage: ChunkStorage, i: number): void {
  const { progress, annotations, stackTrace } = readNotes(from);
  if ((progress ?? annotations) !== undefined) storage.tableOfNotes().set(i, { progress, annotations });
  if (stackTrace === undefined) return;
  storage.stackTraceColumns().announce(i, stackTrace);
  if (from.u8() === 0) storage.stackTraces!.confirm(i);
}

/** Searches an ascending list; -1: `place` is not in it. */
function indexOf(places: Uint16Array, place: number): number {
  let low = 0;
  let high = places.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (places[middle]! < place) low = middle + 1;
    else high = middle;
  }
  return places[low] === place ? low : -1;
}
