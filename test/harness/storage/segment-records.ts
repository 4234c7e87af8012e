import type { Random } from '../../../src/lib/random.ts';
import { parseFileName } from '../../../src/storage/journal/journal-work.ts';
import {
  RECORD_ALIGNMENT,
  RECORD_HEADER_BYTES,
  type RecordHeader,
  RecordType,
  readRecordHeader,
  recordBytes,
} from '../../../src/storage/journal/record-codec.ts';
import { type JournalFiles, SegmentReader } from '../../../src/storage/journal/segment-scan.ts';
import type { SimulatedFiles } from './simulated-files.ts';

type SegmentFiles = Pick<SimulatedFiles, 'list' | 'read' | 'flipBit'>;

/** Headers of the records from the start of a segment up to the first that is not whole. */
export function recordsOf(files: JournalFiles, name: string): RecordHeader[] {
  const { bytes } = files.list().find(one => one.name === name)!;
  const reader = new SegmentReader(files, name, parseFileName(name)!.number, bytes);
  const headers: RecordHeader[] = [];
  for (let record = reader.recordAt(0); record !== undefined;) {
    headers.push(record.header);
    record = reader.recordAt(record.header.position + recordBytes(record.header.length));
  }
  return headers;
}

/** Whether a segment is a recycled file that still has a valid record header of an earlier segment. */
export function hasOldRecords(files: JournalFiles, name: string): boolean {
  const bytes = files.read(name, 0, Number.POSITIVE_INFINITY);
  const view = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const { number } = parseFileName(name)!;
  for (let at = 0; at + RECORD_HEADER_BYTES <= bytes.length; at += RECORD_ALIGNMENT) {
    const segment = view.readUIntBE(at + 8, 6);
    if (segment < number && readRecordHeader(bytes, at, segment, at) !== undefined) return true;
  }
  return false;
}

/**
 * Damages some records of a segment, its index often among them, or any byte. The last batch of the journal
 * (`isNewest`) proves that those before it were synced, and stays.
 */
export function damageSegment(files: SegmentFiles, name: string, isNewest: boolean, random: Random): void {
  const records = recordsOf(files, name);
  const lastBatch = isNewest ? records.at(-1)?.batch : undefined;
  const synced = records.filter(({ batch }) => batch !== lastBatch);
  const index = synced.find(({ type }) => type === RecordType.segmentIndex);
  const any = (): RecordHeader => synced[random.integer(0, synced.length - 1)]!;
  const hit = Array.from({ length: synced.length && random.integer(0, 2) }, any);
  if (index !== undefined && random.integer(0, 1) === 1) hit.push(index);
  const places = hit.map(({ position, length }) => position + random.integer(0, RECORD_HEADER_BYTES + length - 1));
  const { bytes } = files.list().find(one => one.name === name)!;
  if (places.length === 0) places.push(random.integer(0, bytes - 1));
  // One bit can be corrected in places, more cannot.
  for (const place of places) {
    const first = random.integer(0, 7);
    const bits = random.integer(0, 1) === 0 ? 1 : 3;
    for (let bit = first; bit < first + bits; bit++) files.flipBit(name, place, bit % 8);
  }
}
