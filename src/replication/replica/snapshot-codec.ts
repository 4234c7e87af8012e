import { Arena } from '../../lib/arena.ts';
import { ByteReader, ByteWriter, TruncatedError } from '../../lib/bytes.ts';
import { crc32 } from '../../lib/crc32.ts';
import type { LogIndex } from '../../lib/ids.ts';
import { added, decoded, encoded, flag, type Layout, list, number, record } from '../../lib/layout.ts';
import type { BodyPiece } from '../../raft/bodies.ts';
import type { Page } from '../../raft/checkpoint.ts';
import type { Entry, EntryId, EntryKind } from '../../raft/messages.ts';
import type { TermRun } from '../../raft/ready.ts';

/**
 * A snapshot transfer on the `log` lane (R17): the follower requests numbered chunks, and the leader sends them. The chunks form one stream
 * of items: pages, then message bodies by ascending entry, then the end.
 */
export interface SnapshotRequest {
  /** The number that the leader assigned with its first chunk; 0 in the first request. */
  readonly transfer: number;
  /** The follower's number of this attempt: a new attempt cannot continue an earlier one. */
  readonly attempt: number;
  /** The entry of the requested snapshot. */
  readonly last: EntryId;
  /** The first missing chunk; the leader may release earlier ones. */
  readonly from: number;
  /** The last chunk that the follower has room for. */
  readonly through: number;
  /** Whether chunks from `from` on were lost and must be sent again. */
  readonly again: boolean;
  /** The follower's records at or below its commit index; only in the first request. */
  readonly held: readonly TermRun[];
  /** The follower has the living bodies of all entries up to this one. */
  readonly hasThrough?: LogIndex | undefined;
}

/** `bytes` is undefined if the leader has ended this transfer. */
export interface SnapshotChunk {
  readonly transfer: number;
  readonly last: EntryId;
  readonly number: number;
  readonly bytes: Uint8Array | undefined;
}

/** The bytes of a chunk as the leader has them: pieces that are not copied before they are sent. They are held: see `Arena`. */
export type ChunkPieces = readonly Uint8Array[];

export type SnapshotItem =
  | { readonly kind: 'page'; readonly page: Page }
  /** An entry with living messages. */
  | { readonly kind: 'body'; readonly entry: Entry }
  /** An entry that the follower has, too: it keeps its own record if the payload has this checksum. */
  | { readonly kind: 'kept'; readonly id: EntryId; readonly checksum: number }
  /** A message that was moved out of its entry's segment. */
  | { readonly kind: 'straggler'; readonly piece: BodyPiece; readonly bytes: Uint8Array }
  /** The number of items before this one, and the checksum of their bytes. */
  | { readonly kind: 'end'; readonly items: number; readonly checksum: number };

const ItemCode = { page: 1, body: 2, kept: 3, straggler: 4, end: 5 } as const;
/** The maximum number of runs in a request; the entries of further runs are sent. */
const HELD_RUNS_MAX = 4_096;
const ITEM_BYTES_MAX = 64 * 1024 * 1024;
/** The size of the length before an item. */
const LENGTH_BYTES = 4;
const NOTHING = new Uint8Array(0);

const entryId: Layout<EntryId> = record({ term: number('u48'), index: number('u48') });
const request: Layout<SnapshotRequest> = record({
  transfer: number('u32'),
  attempt: number('u32'),
  last: entryId,
  from: number('u32'),
  through: number('u32'),
  again: flag,
  held: list('u16', record({ term: number('u48'), first: number('u48'), last: number('u48') })),
  hasThrough: added(number('u48')),
});
const chunkHead = record({ transfer: number('u32'), last: entryId, number: number('u32'), hasBytes: flag });

export const encodeRequest = (asked: SnapshotRequest): Uint8Array =>
  encoded(request, { ...asked, held: asked.held.slice(-HELD_RUNS_MAX) });
export const decodeRequest = (payload: Uint8Array): SnapshotRequest => decoded(request, payload);

/** Returns the bytes before the chunk's pieces in its frame. */
export const encodeChunkHead = (head: Omit<SnapshotChunk, 'bytes'>, hasBytes: boolean): Uint8Array =>
  encoded(chunkHead, { ...head, hasBytes });

/** `bytes` is a view of `payload`. */
export function decodeChunk(payload: Uint8Array): SnapshotChunk {
  const reader = new ByteReader(payload);
  const { hasBytes, ...head } = chunkHead.read(reader);
  return { ...head, bytes: hasBytes ? reader.bytes(reader.remaining) : undefined };
}

/**
 * Writes items one after the other and cuts the stream into chunks. An item that fits into one chunk is not divided, so that the follower
 * need not join it.
 */
export class SnapshotWriter {
  readonly #chunkBytes: number;
  #full: ChunkPieces[] = [];
  #pieces: Uint8Array[] = [];
  #bytes = 0;
  #items = 0;
  #checksum = 0;

  constructor(chunkBytes: number) {
    this.#chunkBytes = chunkBytes;
  }

  /** The item's memory must not change before the chunks are released. */
  add(item: SnapshotItem): void {
    const { head, content } = encodeItem(item);
    this.#items++;
    this.#checksum = crc32(content, crc32(head.subarray(LENGTH_BYTES), this.#checksum));
    if (this.#bytes + head.length + content.length > this.#chunkBytes) this.#cut();
    this.#put(head);
    this.#put(content);
  }

  end(): void {
    this.add({ kind: 'end', items: this.#items, checksum: this.#checksum });
  }

  /** Returns the full chunks; after `end` also the last one. */
  takeChunks(isEnded = false): ChunkPieces[] {
    if (isEnded) this.#cut();
    const chunks = this.#full;
    this.#full = [];
    return chunks;
  }

  #put(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length;) {
      const piece = bytes.subarray(at, at + this.#chunkBytes - this.#bytes);
      Arena.hold(piece);
      this.#pieces.push(piece);
      this.#bytes += piece.length;
      at += piece.length;
      if (this.#bytes === this.#chunkBytes) this.#cut();
    }
  }

  #cut(): void {
    if (this.#bytes > 0) this.#full.push(this.#pieces);
    this.#pieces = [];
    this.#bytes = 0;
  }
}

/** Reads a snapshot: returns the items of the chunks as they arrive. */
export class SnapshotReader {
  #rest: Uint8Array = new Uint8Array(0);
  #items = 0;
  #checksum = 0;
  #isEnded = false;

  /** Whether the whole snapshot has arrived and its checksum is correct. */
  get isEnded(): boolean {
    return this.#isEnded;
  }

  /** Returns the items that are complete now, as views of the chunk; undefined if the bytes are not a snapshot. */
  add(chunk: Uint8Array): SnapshotItem[] | undefined {
    const bytes = this.#rest.length === 0 ? chunk : joined(this.#rest, chunk);
    const items: SnapshotItem[] = [];
    const reader = new ByteReader(bytes);
    let start = 0;
    while (reader.remaining >= LENGTH_BYTES) {
      const length = reader.u32();
      if (length === 0 || length > ITEM_BYTES_MAX || this.#isEnded) return undefined;
      if (reader.remaining < length) break;
      const encoded = reader.bytes(length);
      const item = decodeItem(encoded);
      if (item === undefined || !this.#count(item, encoded)) return undefined;
      items.push(item);
      start = reader.position;
    }
    // Copied, because the chunk's memory is used again.
    this.#rest = bytes.slice(start);
    return items;
  }

  #count(item: SnapshotItem, encoded: Uint8Array): boolean {
    if (item.kind === 'end') {
      this.#isEnded = true;
      return item.items === this.#items && item.checksum === this.#checksum;
    }
    this.#items++;
    this.#checksum = crc32(encoded, this.#checksum);
    return true;
  }
}

function joined(first: Uint8Array, second: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(first.length + second.length);
  bytes.set(first);
  bytes.set(second, first.length);
  return bytes;
}

/** The head begins with the length of everything that follows it. */
function encodeItem(item: SnapshotItem): { readonly head: Uint8Array; readonly content: Uint8Array } {
  const head = new ByteWriter(32);
  head.u32(0);
  head.u8(ItemCode[item.kind]);
  const content = writeItem(head, item);
  head.patchU32(0, head.length - LENGTH_BYTES + content.length);
  return { head: head.view(), content };
}

/** Writes the item's fields, and returns the bytes that follow them. */
function writeItem(out: ByteWriter, item: SnapshotItem): Uint8Array {
  switch (item.kind) {
    case 'page': {
      const { key, bytes } = item.page;
      out.u48(key.space);
      out.u8(key.kind);
      out.u32(key.number);
      return bytes ?? NOTHING;
    }
    case 'body':
      entryId.write(out, item.entry);
      out.u8(item.entry.kind);
      return item.entry.payload;
    case 'kept':
      entryId.write(out, item.id);
      out.u32(item.checksum);
      return NOTHING;
    case 'straggler':
      out.u48(item.piece.entry);
      out.u32(item.piece.position);
      return item.bytes;
    case 'end':
      out.u48(item.items);
      out.u32(item.checksum);
      return NOTHING;
  }
}

function decodeItem(bytes: Uint8Array): SnapshotItem | undefined {
  try {
    return readItem(new ByteReader(bytes));
  } catch (error) {
    if (error instanceof TruncatedError) return undefined;
    throw error;
  }
}

function readItem(reader: ByteReader): SnapshotItem | undefined {
  const rest = (): Uint8Array => reader.bytes(reader.remaining);
  switch (reader.u8()) {
    case ItemCode.page: {
      const key = { space: reader.u48(), kind: reader.u8(), number: reader.u32() };
      return { kind: 'page', page: { key, bytes: rest() } };
    }
    case ItemCode.body: {
      const id = entryId.read(reader);
      const kind = reader.u8() as EntryKind;
      return { kind: 'body', entry: { ...id, kind, payload: rest() } };
    }
    case ItemCode.kept:
      return { kind: 'kept', id: entryId.read(reader), checksum: reader.u32() };
    case ItemCode.straggler: {
      const [entry, position] = [reader.u48(), reader.u32()];
      const content = rest();
      return { kind: 'straggler', piece: { entry, position, length: content.length }, bytes: content };
    }
    case ItemCode.end:
      return { kind: 'end', items: reader.u48(), checksum: reader.u32() };
    default:
      return undefined;
  }
}
