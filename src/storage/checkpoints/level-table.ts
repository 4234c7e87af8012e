/**
 * LevelDB refuses all writes once a compaction has met a malformed block, and a key out of order hides the keys behind it. Its own
 * repair keeps such keys, and rewrites the whole store. So a recovery fills these blocks with zeros, which LevelDB reads as an empty
 * block: it checks no checksums. Damaged values stay, because each has its own checksum (R16). A damaged index is built again.
 *
 * The format is that of LevelDB's `table/format.cc` and `table/block.cc`, without compression: data blocks, an index block with an upper
 * bound and an address for each of them, and a footer with the address of the index.
 */

const FOOTER_BYTES = 48;
const MAGIC = Buffer.from('57fb808b247547db', 'hex');
/** The type of compression, and a checksum. */
const TRAILER_BYTES = 5;
/** Each key ends with its type (0: deletion, 1: value) and a sequence number. */
const TAG_BYTES = 8;
const NO_KEY: Buffer = Buffer.alloc(0);

type BlockEntry = readonly [key: Buffer, value: Buffer];

/** Returns the table without its malformed parts, or undefined if it has none. `size`: that which LevelDB expects. */
export function mendedTable(table: Buffer, size: number): Buffer | undefined {
  const blocks = table.length >= size ? dataBlocks(table.subarray(0, size)) : undefined;
  if (blocks === undefined) return withNewIndex(table, size);
  let mended: Buffer | undefined;
  let start = 0;
  for (const [i, [bound, block]] of blocks.entries()) {
    const keys = entriesOf(block)?.map(([key]) => key);
    if (keys === undefined || !isSorted([blocks[i - 1]?.[0] ?? NO_KEY, ...keys, bound])) {
      mended ??= Buffer.from(table);
      mended.fill(0, start, start + block.length);
    }
    start += block.length;
  }
  return mended;
}

const isSorted = (keys: readonly Buffer[]): boolean =>
  keys.every((key, i) => i === 0 || keys[i - 1]!.compare(key) <= 0);

/** Keeps the data blocks up to the first damaged one. The new index also takes the room of the filters, which are optional. */
function withNewIndex(table: Buffer, size: number): Buffer {
  const rows: number[] = [];
  let start = 0;
  for (;;) {
    const length = intactLength(table.subarray(start));
    const last = entriesOf(table.subarray(start, start + length))?.at(-1)?.[0];
    if (last === undefined) break;
    // A key can have versions in two blocks. With the lowest tag, a search finds the first of them, which has the newest.
    const key = [...last, ...Buffer.alloc(TAG_BYTES)];
    const address = varints(start, length - TRAILER_BYTES);
    const row = [...varints(0, key.length, address.length), ...key, ...address];
    if (start + length + rows.length + row.length + 8 + TRAILER_BYTES + FOOTER_BYTES > size) break;
    rows.push(...row);
    start += length;
  }
  // One restart point at 0, the number of restart points, and no compression.
  const index = Buffer.from([...rows, 0, 0, 0, 0, Number(rows.length > 0), 0, 0, 0, 0]);
  const mended = Buffer.concat([table.subarray(0, start), index], size);
  mended.writeUInt32LE(masked(index.reduce(crcStep, -1)), start + index.length);
  // The index also stands for the list of filters, of which it names none.
  mended.set(varints(start, index.length - 1, start, index.length - 1), size - FOOTER_BYTES);
  mended.set(MAGIC, size - MAGIC.length);
  return mended;
}

const varints = (...values: number[]): number[] =>
  values.flatMap(value => (value < 0x80 ? value : [(value & 0x7f) | 0x80, ...varints(value >>> 7)]));

/** CRC-32C, and the form in which LevelDB stores it (`util/crc32c.h`). */
const CRC_TABLE = Int32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte;
  for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f63b78 : 0);
  return crc;
});
const crcStep = (crc: number, byte: number): number => CRC_TABLE[(crc ^ byte) & 0xff]! ^ (crc >>> 8);
const masked = (crc: number): number => (((~crc >>> 15) | (~crc << 17)) + 0xa282ead8) >>> 0;

/** Finds the end of the first block by its checksum. 0: it is damaged. */
function intactLength(bytes: Buffer): number {
  for (let at = 0, crc = -1; at + TRAILER_BYTES <= bytes.length; at++) {
    crc = crcStep(crc, bytes[at]!);
    if (bytes[at] === 0 && masked(crc) === bytes.readUInt32LE(at + 1)) return at + TRAILER_BYTES;
  }
  return 0;
}

/** The upper bound and the bytes of each data block. Undefined: the footer or the index is damaged. */
function dataBlocks(table: Buffer): BlockEntry[] | undefined {
  if (!table.subarray(-MAGIC.length).equals(MAGIC)) return undefined;
  const footer = new Varints(table.subarray(-FOOTER_BYTES));
  const [filters, indexAt] = [footer.address(), footer.address()];
  if (Math.max(filters.end, indexAt.end) > table.length) return undefined;
  const indexBlock = table.subarray(indexAt.start, indexAt.end);
  const index = intactLength(indexBlock) === indexBlock.length ? entriesOf(indexBlock) : undefined;
  if (index === undefined) return undefined;
  const blocks: BlockEntry[] = [];
  let next = 0;
  for (const [bound, value] of index) {
    const { start, end } = new Varints(value).address();
    if (start !== next || end < start + 4 + TRAILER_BYTES || end > indexAt.start) return undefined;
    blocks.push([bound, table.subarray(start, end)]);
    next = end;
  }
  return blocks;
}

/** The entries of a block with its trailer, with keys that lack their tags. Undefined: it is malformed. */
function entriesOf(block: Buffer): BlockEntry[] | undefined {
  const countAt = block.length - TRAILER_BYTES - 4;
  if (countAt < 0 || block[countAt + 4] !== 0) return undefined;
  const end = countAt - 4 * block.readUInt32LE(countAt);
  if (end === countAt) return [];
  if (end < 0) return undefined;
  const entries: BlockEntry[] = [];
  const reader = new Varints(block);
  // The entries are followed by the positions of restart points: keys that share no bytes with their predecessor.
  let restartAt = end;
  for (let key = NO_KEY; reader.at < end;) {
    if (restartAt < countAt && block.readUInt32LE(restartAt) === reader.at) [key, restartAt] = [NO_KEY, restartAt + 4];
    const [sharedBytes, ownBytes, valueBytes] = [reader.next(), reader.next(), reader.next()];
    const valueAt = reader.at + ownBytes;
    if (sharedBytes > key.length || valueAt + valueBytes > end) return undefined;
    key = Buffer.concat([key.subarray(0, sharedBytes), block.subarray(reader.at, valueAt)]);
    if (key.length < TAG_BYTES || key.at(-TAG_BYTES)! > 1) return undefined;
    reader.at = valueAt + valueBytes;
    entries.push([key.subarray(0, -TAG_BYTES), block.subarray(valueAt, reader.at)]);
  }
  return restartAt === countAt ? entries : undefined;
}

class Varints {
  at = 0;
  readonly #bytes: Buffer;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  /** A malformed number is infinite, so it exceeds each bound. */
  next(): number {
    for (let value = 0, shift = 0; shift < 35 && this.at < this.#bytes.length; shift += 7) {
      const byte = this.#bytes[this.at++]!;
      value += (byte & 0x7f) * 2 ** shift;
      if (byte < 0x80) return value;
    }
    return Number.POSITIVE_INFINITY;
  }

  /** The place of a block with its trailer. */
  address(): { readonly start: number; readonly end: number } {
    const start = this.next();
    return { start, end: start + this.next() + TRAILER_BYTES };
  }
}
