import { asserted } from '../../lib/assert.ts';
import type { LogIndex } from '../../lib/ids.ts';
import { reached } from '../../lib/reached.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import type { RecoveredGroup } from '../../raft/log-store.ts';
import { decodeMembership, membersOf } from '../../raft/membership.ts';
import type { Entry, EntryKind, Membership } from '../../raft/messages.ts';
import type { Allocate } from './batch-writer.ts';
import type { GroupLog, Location } from './group-log.ts';
import { Journal } from './journal.ts';
import { readEnd } from './journal-end.ts';
import { JournalReplay } from './journal-replay.ts';
import {
  type FileOperation,
  type JournalOptions,
  PARTIAL_FILE,
  parseFileName,
  segmentFile,
  spareFile,
} from './journal-work.ts';
import {
  correctRecordHeader,
  payloadMatches,
  RECORD_HEADER_BYTES,
  RecordType,
  readRecordHeader,
  recordBytes,
} from './record-codec.ts';
import { Segment } from './segment.ts';
import { type JournalFiles, type ScannedRecord, type ScanResult, SegmentReader, scanSegment } from './segment-scan.ts';
import type { Spares } from './spare-files.ts';

/**
 * After a start, the end of the journal may be unreadable for two reasons that need opposite answers (R11). A write
 * that a power failure has cut short was never acknowledged, and must be dropped. Data that was damaged after its sync
 * was acknowledged, and must not be forgotten silently.
 *
 * The order of the writes tells them apart: a batch is written only after the one before it was synced
 * (`segment-scan.ts`).
 *
 * - Torn: the batch is incomplete, and no later one follows. The journal continues before it.
 * - Damaged: a later batch follows, or the segment was sealed. An entry whose header is intact is fetched from another
 *   replica. If records are missing, the groups that may have had them count as damaged (R16).
 * - Cut: an orderly stop has noted a later end than the one that is found (`journal-end.ts`). This is damage, too.
 * - Lost: no segment has a readable head, so the votes are unknown. The directory must not be used again.
 *
 * An idle journal writes a note after its last batch, so that damage to that batch does not look torn. The checksum of
 * a record covers its segment and its position, so an old record in a recycled file is never taken for a new one. The
 * last batch is written and synced again before the node relies on it (R18).
 */

/** The results of a recovery, for the log of the node. */
export interface RecoveryReport {
  readonly segments: number;
  /** The size of the unacknowledged data at the end of the journal. */
  readonly tornBytes: number;
  /** One sentence for each damage. */
  readonly damages: readonly string[];
}

export interface JournalRecovery {
  readonly journal: Journal;
  readonly groups: readonly RecoveredGroup[];
  /** Entries with damaged payloads, while all other data is known. */
  readonly lost: readonly Location[];
  readonly report: RecoveryReport;
}

interface RecoveryOptions {
  /** The journal is an older copy: it may lack what the node has told others (R16). */
  readonly isOutdated?: boolean;
}

interface FoundSegment {
  readonly number: number;
  readonly bytes: number;
}

/**
 * The journal's files as they were read. `unused`: nothing was written yet. `lost`: not even the state of the groups was found. The replicas
 * in this directory have forgotten their votes, so it must not be used again under its id (R16).
 */
type JournalReading =
  | { readonly found: 'unused'; readonly spares: Spares }
  | { readonly found: 'lost' }
  | {
      readonly found: 'journal';
      readonly files: readonly FoundSegment[];
      readonly spares: Spares;
      readonly replay: JournalReplay;
      readonly tail: FoundSegment;
      readonly end: ScanResult;
      /** The number of the last batch that the journal ever had, as far as it is known. */
      readonly lastBatch: number;
      readonly groups: readonly RecoveredGroup[];
    };

/**
 * Reads the journal: the index of sealed segments, and all records of the newest one. The journal's first work must be completed before the
 * recovered data is used: it makes data durable that may only have been in the system's memory. Throws the system's error if a read
 * fails, because the data may be intact.
 */
export function recoverJournal(
  files: JournalFiles,
  options: JournalOptions & RecoveryOptions,
  allocate?: Allocate,
): Result<JournalRecovery, string> {
  const reading = readJournal(files, options);
  if (reading.found === 'lost') return failed('no segment of the journal has a readable head');
  if (reading.found === 'unused') return start(options, allocate, reading.spares);
  const { replay, tail, end, lastBatch, groups, spares } = reading;
  const isIntact = replay.damages.length === 0;
  const last = asserted(replay.segments.at(-1), 'a journal that is in use has a segment');
  const isOpen = isIntact && end.indexPosition === 0;
  last.isSealed = !isOpen;
  // The index of an open segment will not list the records that are void now, but may list later ones with the same indexes.
  if (isOpen) last.voids.length = 0;
  const journal = new Journal(
    {
      segments: replay.segments,
      open: isOpen,
      groups: replay.groups,
      mayMissGroups: replay.mayMissGroups,
      lacksSegments: replay.lacksSegments,
      batch: lastBatch,
      segmentNumber: tail.number,
      spares,
      repairs: [...rewriteLastBatch(files, tail, end), ...leftovers(reading.files, replay.segments)],
    },
    options,
    allocate,
  );
  const report = {
    segments: replay.segments.length,
    tornBytes: isIntact ? tornBytes(files, tail, end) : 0,
    damages: replay.damages,
  };
  return succeeded({ journal, groups, lost: replay.lost, report });
}

/** Whether other nodes may have a replica of the group. */
const isShared = ({ base, configurations }: RecoveredGroup): boolean =>
  membersOf(configurations.at(-1)?.membership ?? base.membership).length !== 1;

/** The groups that a recovery would find, for tools that change nothing. Undefined: the journal is lost. */
export function readGroups(files: JournalFiles): readonly RecoveredGroup[] | undefined {
  const reading = readJournal(files);
  if (reading.found === 'lost') return undefined;
  return reading.found === 'unused' ? [] : reading.groups;
}

function readJournal(files: JournalFiles, { isOutdated = false }: RecoveryOptions = {}): JournalReading {
  const { segments, spares } = listFiles(files);
  const newest = segments.findLast(segment => hasHead(files, segment));
  if (newest === undefined) return isUnused(files, segments) ? { found: 'unused', spares } : { found: 'lost' };
  const replay = new JournalReplay(files, segments);
  const newer = segments.filter(segment => segment.number > newest.number);
  let end = scanTail(files, replay, newest, undefined, newer.length > 0);
  let tail = newest;
  for (const segment of newer) {
    const reader = readerOf(files, segment);
    if (!reader.hasLaterBatch(0, end.batch + 1)) {
      reached('recovery.segment-without-head');
      continue;
    }
    end = scanTail(files, replay, segment, end.batch + 1, segment !== newer.at(-1));
    tail = segment;
  }
  const noted = readEnd(files);
  const isCut = noted !== undefined && noted.batch > end.batch;
  if (isCut) replay.cut(noted.records);
  replay.finish();
  const found = replay.groups.map(group => recoveredGroup(files, group, replay.damages));
  const outdated = isOutdated ? found.filter(isShared) : [];
  replay.outdated(outdated);
  return {
    found: 'journal',
    files: segments,
    spares,
    replay,
    tail,
    end,
    lastBatch: isCut ? noted.batch : end.batch,
    groups: found.map(group => (outdated.includes(group) ? { ...group, damaged: true } : group)),
  };
}

/** Decodes the bytes that were read at a location. Undefined: the entry is no longer there as it was written. */
export function decodeEntryAt(location: Location, record: Uint8Array): Entry | undefined {
  const { segment, position } = location;
  const header = readRecordHeader(record, 0, segment, position) ?? correctRecordHeader(record, 0, segment, position);
  if (header === undefined || header.group !== location.group || header.index !== location.index) return undefined;
  const payload = record.subarray(RECORD_HEADER_BYTES, RECORD_HEADER_BYTES + header.length);
  if (header.term !== location.term || !payloadMatches(header, payload)) return undefined;
  return { kind: header.kind as EntryKind, index: header.index, term: header.term, payload };
}

/** The number of bytes that `decodeEntryAt` needs from a location. */
export const bytesAt = (location: Location): number => recordBytes(location.length);

/** An interrupted first start leaves at most a first segment with nothing after its head. */
function isUnused(files: JournalFiles, segments: readonly FoundSegment[]): boolean {
  const first = segments[0];
  if (first === undefined) return true;
  return segments.length === 1 && first.number === 1 && !readerOf(files, first).hasLaterBatch(0, 1);
}

function start(
  options: JournalOptions,
  allocate: Allocate | undefined,
  spares: Spares,
): Result<JournalRecovery, string> {
  const state = { segments: [], open: false, groups: [], batch: 0, segmentNumber: 0, spares, repairs: [] };
  const journal = new Journal({ ...state, mayMissGroups: false, lacksSegments: false }, options, allocate);
  const report = { segments: 0, tornBytes: 0, damages: [] };
  return succeeded({ journal, groups: [], lost: [], report });
}

function listFiles(files: JournalFiles): {
  segments: FoundSegment[];
  spares: Spares;
} {
  const segments: FoundSegment[] = [];
  const spares: string[] = [];
  let number = 0;
  let partialBytes: number | undefined;
  for (const { name, bytes } of files.list()) {
    if (name === PARTIAL_FILE) partialBytes = bytes;
    const parsed = parseFileName(name);
    if (parsed === undefined) continue;
    if (parsed.isSpare) {
      spares.push(spareFile(parsed.number));
      number = Math.max(number, parsed.number);
    } else {
      segments.push({ number: parsed.number, bytes });
    }
  }
  segments.sort((a, b) => a.number - b.number);
  return { segments, spares: { files: spares.sort(), partialBytes, number } };
}

const readerOf = (files: JournalFiles, segment: FoundSegment): SegmentReader =>
  new SegmentReader(files, segmentFile(segment.number), segment.number, segment.bytes);

/** Whether the segment begins with a complete batch. */
function hasHead(files: JournalFiles, segment: FoundSegment): boolean {
  const reader = readerOf(files, segment);
  const batch = reader.firstBatch;
  if (batch === undefined) return false;
  for (let position = 0; ;) {
    const record: ScannedRecord | undefined = reader.recordAt(position) ?? reader.damagedRecordAt(position, batch);
    if (record === undefined || record.header.batch !== batch) return false;
    if (record.header.type === RecordType.batchEnd) return record.header.index === position;
    position += recordBytes(record.header.length);
  }
}

function scanTail(
  files: JournalFiles,
  replay: JournalReplay,
  found: FoundSegment,
  batch: number | undefined,
  wasSealed: boolean,
): ScanResult {
  const segment = new Segment(found.number);
  const result = scanSegment(readerOf(files, found), { batch, wasSealed }, records => replay.batch(segment, records));
  segment.end = result.end;
  segment.durableEnd = result.end;
  segment.fileBytes = found.bytes;
  segment.indexPosition = result.indexPosition;
  replay.tail(segment, result);
  return result;
}

/**
 * Deletes the segments that the newest head does not mention, because their deletion was not done or not durable. That head may be the last
 * batch, and must be durable first (R12).
 */
function leftovers(found: readonly FoundSegment[], known: readonly Segment[]): FileOperation[] {
  const last = asserted(known.at(-1), 'the newest head mentions its own segment').number;
  const unknown = found.filter(one => one.number < last && !known.some(segment => segment.number === one.number));
  return unknown.map(one => ({ do: 'delete', file: segmentFile(one.number) }));
}

/**
 * Makes the last batch durable before the next one, which proves that. A sync alone is not enough: after an earlier one has failed, Linux
 * shows data that is not on disk, and no longer writes it (R18).
 */
function rewriteLastBatch(files: JournalFiles, tail: FoundSegment, { end }: ScanResult): FileOperation[] {
  const file = segmentFile(tail.number);
  const last = readerOf(files, tail).headerAt(end - recordBytes(0));
  // A damaged last batch was synced, because a later one follows or followed it.
  if (last?.type !== RecordType.batchEnd) return [{ do: 'sync', file }];
  const position = last.position - last.index;
  const buffers = [files.read(file, position, end - position)];
  return [
    { do: 'write', file, position, buffers },
    { do: 'sync', file },
  ];
}

/** Counts the unacknowledged bytes after the end. The unused rest of a spare does not count. */
function tornBytes(files: JournalFiles, tail: FoundSegment, result: ScanResult): number {
  const reader = readerOf(files, tail);
  const torn = result.indexPosition === 0 ? reader.nextRecord(result.end, result.batch + 1) : undefined;
  if (torn === undefined) return 0;
  let position = torn.header.position;
  for (let record = reader.recordAt(position); record !== undefined; record = reader.recordAt(position)) {
    position += recordBytes(record.header.length);
  }
  return position - result.end;
}

function recoveredGroup(files: JournalFiles, group: GroupLog, damages: string[]): RecoveredGroup {
  const configurations: { index: LogIndex; membership: Membership }[] = [];
  for (const index of group.configurations) {
    const location = group.locate(index);
    if (location === undefined) continue;
    const record = files.read(segmentFile(location.segment), location.position, bytesAt(location));
    const entry = decodeEntryAt(location, record);
    const membership = entry === undefined ? undefined : decodeMembership(entry.payload);
    if (membership !== undefined) {
      configurations.push({ index, membership });
      continue;
    }
    group.damaged = true;
    damages.push(`group ${group.group}: configuration ${index} is damaged`);
  }
  const { hardState, base, damaged } = group;
  return { group: group.group, hardState, base, log: group.termRuns().runs, configurations, damaged };
}
