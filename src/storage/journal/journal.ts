import { assert } from '../../lib/assert.ts';
import type { GroupId, LogIndex } from '../../lib/ids.ts';
import { reached } from '../../lib/reached.ts';
import type { GroupWrite, LogBase } from '../../raft/log-store.ts';
import { encodeMembership } from '../../raft/membership.ts';
import { type Entry, EntryKind, type HardState } from '../../raft/messages.ts';
import type { TermRun } from '../../raft/ready.ts';
import { type Allocate, type BatchRecord, BatchWriter, type SegmentWrite } from './batch-writer.ts';
import { GroupLog, type Location } from './group-log.ts';
import { groupState, noteEnd } from './journal-end.ts';
import { JournalSpace } from './journal-space.ts';
import {
  durableOperations,
  type FileOperation,
  type JournalOptions,
  type JournalWork,
  segmentFile,
} from './journal-work.ts';
import {
  LATE_INDEX_BATCH,
  NoteKind,
  RECORD_ALIGNMENT,
  RECORD_HEADER_BYTES,
  RecordType,
  recordBytes,
} from './record-codec.ts';
import { encodeSegmentHead, encodeSegmentIndex, encodeVoids, encodeVote } from './record-payloads.ts';
import { INDEX_RECORD_BYTES, Segment } from './segment.ts';
import { SpareFiles, type Spares } from './spare-files.ts';

/**
 * The journal has the logs of all Raft groups of a node, and with them the bodies of all messages. A sync is the most
 * expensive step of a confirm, so all groups share it (R7): appends are collected while the disk is busy, and become
 * one work with one write and one sync.
 *
 * The journal is a sequence of files, the segments. A segment contains batches, and a batch contains records with
 * checksums. A segment is open while records are appended, sealed when it is full and has its index, and recycled when
 * nothing in it is needed (`journal-space.ts`).
 *
 * The driver calls `append`, and then `takeWork` until it returns nothing. It does the operations in order, and reports
 * them with `workCompleted`.
 *
 * This must hold:
 *
 * - An append is durable when `durableThrough` has reached the number that it returned. Raft acknowledges nothing
 *   before.
 * - One work is in progress at a time, and a batch is synced before the next one is written. Recovery relies on this
 *   order.
 * - A segment begins with the vote, the term and the log bounds of every group. That head is synced before an older
 *   segment is deleted (R12).
 * - The first work of a recovered journal is completed before recovered data is reported: until then, the tail may only
 *   be in the system's memory.
 */

const EMPTY = new Uint8Array(0);
const PAGE_BYTES = 4096;
/** In shared memory, so that the thread need not copy them. */
const ZEROS = new Uint8Array(new SharedArrayBuffer(PAGE_BYTES));
/** The state of all groups is recorded again after this many bytes of other records. */
const STATED_EVERY_BYTES = 1024 * 1024;
/** The overhead of writing two records instead of one with both payloads. */
const SECOND_RECORD_BYTES = RECORD_HEADER_BYTES + 2 * RECORD_ALIGNMENT;
/** The fields that are 0 in most records. */
const PLAIN: Omit<BatchRecord, 'type'> = { kind: 0, group: 0, generation: 0, index: 0, term: 0 };
const NOTE: BatchRecord = { ...PLAIN, type: RecordType.note };

/** The state that recovery passes to the journal. */
interface JournalState {
  /** Segments in order. `open`: whether the last one is still open. Otherwise, a new one is created. */
  readonly segments: readonly Segment[];
  readonly open: boolean;
  readonly groups: readonly GroupLog[];
  readonly mayMissGroups: boolean;
  /** Number of the last complete batch. */
  readonly batch: number;
  /** Whether a segment is missing or incomplete. */
  readonly lacksSegments: boolean;
  /** New segments get numbers above this one. */
  readonly segmentNumber: number;
  readonly spares: Spares;
  /** The beginning of the first work: it makes the recovered data durable. */
  readonly repairs: readonly FileOperation[];
}

/** The parts of a group that other classes may read. */
type GroupView = Readonly<
  Pick<
    GroupLog,
    | 'hardState'
    | 'base'
    | 'lastIndex'
    | 'lastTerm'
    | 'damaged'
    | 'accounted'
    | 'configurations'
    | 'lastGeneration'
    | 'floorWithin'
  >
>;

/** A work that is being collected or done. */
interface PendingWork {
  readonly number: number;
  readonly operations: FileOperation[];
  readonly ends: { readonly segment: Segment; readonly end: number }[];
  /** The last batch that the work syncs; 0 if there is none. */
  batch: number;
}

/** The log of all groups of a node. This class decides and remembers, but does no I/O. */
export class Journal {
  readonly #options: JournalOptions;
  readonly #writer: BatchWriter;
  readonly #segments = new Map<number, Segment>();
  readonly #groups = new Map<GroupId, GroupLog>();
  readonly #spares: SpareFiles;
  /** Finds dead segments, and those that are worth cleaning. */
  readonly space: JournalSpace;
  #open!: Segment;
  /** Number of entries and bodies in the open segment. */
  #openRecords = 0;
  /** The end of the open segment's head. At least one record follows it, of any size. */
  #headEnd = 0;
  #segmentNumber: number;
  #mayMissGroups: boolean;
  /** Whether files were missing or incomplete when the journal was recovered. Most missing ones were not needed any more. */
  readonly lacksSegments: boolean;
  /** The last batch that recovery has found. */
  readonly recoveredBatch: number;
  #syncedBatch: number;
  #batch: number;
  #hasRecords = false;
  /** Whether nothing was appended since the state of all groups was recorded. */
  #isStated = true;
  /** The position in the open segment at which the state of all groups was recorded. */
  #statedAt = 0;
  /** Whether nothing was appended since the last idle work. */
  #isQuiet = false;
  #gathering: PendingWork = newWork(1);
  #inProgress: PendingWork | undefined;
  #isRetry = false;
  #durableThrough = 0;

  constructor(state: JournalState, options: JournalOptions, allocate: Allocate = bytes => new Uint8Array(bytes)) {
    assert(options.segmentBytesMax < 2 ** 31, 'segments stay below 2 GiB');
    this.#options = options;
    this.#writer = new BatchWriter(allocate);
    this.recoveredBatch = state.batch;
    this.#syncedBatch = state.batch;
    this.#batch = state.batch;
    this.#segmentNumber = state.segmentNumber;
    this.#mayMissGroups = state.mayMissGroups;
    this.lacksSegments = state.lacksSegments;
    for (const segment of state.segments) this.#segments.set(segment.number, segment);
    for (const group of state.groups) this.#groups.set(group.group, group);
    this.#spares = new SpareFiles(state.spares, options);
    this.space = new JournalSpace(this.#segments, this.#groups, options);
    this.#gathering.operations.push(...state.repairs);
    const last = state.segments.at(-1);
    if (state.open && last !== undefined) {
      this.#open = last;
      for (const usage of last.usages.values()) for (const chunk of usage.chunks) this.#openRecords += chunk.count;
      reached('journal.tail-continued');
      this.#record(NOTE, EMPTY);
    } else {
      // The head names the indexes, but is written first: they overwrite the proof that the last batch was damaged and not torn.
      const indexes = state.segments.filter(({ needsIndex }) => needsIndex).flatMap(one => this.#lateIndex(one));
      this.#openSegment();
      this.#gathering.operations.push(...indexes);
    }
  }

  /** Whether a group without records may have been here, and have lost all of them. */
  get mayMissGroups(): boolean {
    return this.#mayMissGroups;
  }

  groupsMayBeMissing(): void {
    this.#record({ ...NOTE, kind: NoteKind.groupsMayBeMissing }, EMPTY);
    this.#mayMissGroups = true;
  }

  /** From now on, a group without records is new. */
  noGroupIsMissing(): void {
    this.#record({ ...NOTE, kind: NoteKind.noGroupIsMissing }, EMPTY);
    this.#mayMissGroups = false;
  }

  /** Every later recovery finds at least this batch, unless the disk has lost data. */
  get syncedBatch(): number {
    return this.#syncedBatch;
  }

  /** All appends up to this number are durable. */
  get durableThrough(): number {
    return this.#durableThrough;
  }

  /** Bytes of records in all segments; spares are not counted. */
  get bytesUsed(): number {
    return this.space.bytesUsed;
  }

  /**
   * Collects writes in order. Payloads are not copied, so they must not change until they are durable. The entries of a group have no gaps.
   * An entry with an existing index replaces everything from it on. Returns the number that `durableThrough` reaches when all writes are
   * durable.
   */
  append(writes: readonly GroupWrite[]): number {
    if (this.#open.end - this.#statedAt > STATED_EVERY_BYTES) this.#recordAllGroups();
    for (const write of writes) {
      const group = this.#groupOf(write.group);
      this.#isQuiet = false;
      this.#isStated = false;
      if (write.base !== undefined) this.#appendBase(group, write.base);
      if (write.hardState !== undefined) this.#appendHardState(group, write.hardState, write.entries[0]);
      for (const entry of write.entries) this.#appendEntry(group, entry);
    }
    // Writes without records wait only for the previous work, because the next one may never start.
    return this.#hasRecords ? this.#gathering.number : this.#gathering.number - 1;
  }

  /**
   * Stores an entry at or below a future base, from the snapshot transfer for `generation`. The bodies of a generation ascend. They count
   * when a base with that generation is written, and are lost after an earlier restart.
   */
  appendBody(id: GroupId, generation: number, entry: Entry): number {
    const group = this.#groupOf(id);
    assert(generation > group.base.generation, () => `group ${id}: body of generation ${generation}`);
    const { kind, index, term, payload } = entry;
    const position = this.#record({ type: RecordType.body, kind, group: id, generation, index, term }, payload);
    group.addBody(this.#open, { generation, index, term, position, length: payload.length });
    this.#openRecords++;
    return this.#gathering.number;
  }

  /** Marks the bodies of an abandoned transfer as dead. */
  abandonBodies(id: GroupId, generation: number): void {
    reached('journal.bodies-abandoned');
    this.#groups.get(id)?.abandonBodies(generation);
    this.space.changed();
  }

  /** Records durably that a group has lost acknowledged data, or was restored (R16). */
  setDamaged(id: GroupId, damaged: boolean): number {
    const group = this.#groupOf(id);
    reached('journal.damage-remembered');
    group.damaged = damaged;
    this.#recordGroupState(group);
    return this.#gathering.number;
  }

  /** Writes the bytes of a damaged record again, at the same place. Its segment must be pinned. */
  rewrite({ segment, position }: Location, record: Uint8Array): number {
    const file = segmentFile(segment);
    this.#gathering.operations.push({ do: 'write', file, position, buffers: [record] }, { do: 'sync', file });
    return this.#gathering.number;
  }

  /** The next work. Undefined: one is in progress, or there is nothing to do. */
  takeWork(): JournalWork | undefined {
    if (this.#isRetry) {
      assert(this.#inProgress !== undefined, 'nothing to do again');
      this.#isRetry = false;
      return { number: this.#inProgress.number, operations: this.#inProgress.operations };
    }
    if (this.#inProgress !== undefined) return undefined;
    if (this.#hasRecords) this.#closePart();
    this.#reclaim();
    return this.#begin();
  }

  /**
   * Work for a moment without appends. It proves on disk that the last batch was synced, so that damage to it does not seem to be a torn
   * tail (R11), and prepares spare segments. After two quiet moments, it also records the state of all groups, so that unreadable damage is
   * known to belong to none of them. All of this is optional.
   */
  takeIdleWork(): JournalWork | undefined {
    if (this.#inProgress !== undefined || this.#hasRecords) return undefined;
    if (this.#isQuiet && !this.#isStated && this.#groups.size > 0) {
      this.#recordAllGroups();
      this.#closePart();
      return this.#begin();
    }
    this.#isQuiet = true;
    if (!this.#writer.isOpen) {
      this.#beginBatch();
      this.#writer.record(NOTE, EMPTY);
      this.#write(this.#writer.begun());
    }
    this.#gathering.operations.push(...this.#spares.fill());
    return this.#begin();
  }

  /** Work for the end of the process: see `noteEnd`. */
  takeLastWork(): JournalWork | undefined {
    if (this.#inProgress !== undefined || this.#hasRecords) return undefined;
    const complete = this.#writer.isOpen ? this.#batch - 1 : this.#batch;
    this.#gathering.operations.push(...noteEnd(complete, this.#groups.values()));
    return this.#begin();
  }

  /** Notes whether the file system has little room. If so, unneeded files are deleted at once. */
  diskShort(isShort: boolean): void {
    this.#gathering.operations.push(...this.#spares.diskShort(isShort));
  }

  workCompleted(number: number): void {
    const work = this.#inProgress;
    assert(work?.number === number, () => `work ${number} is not under way`);
    this.#inProgress = undefined;
    this.#durableThrough = number;
    this.#syncedBatch = Math.max(this.#syncedBatch, work.batch);
    for (const { segment, end } of work.ends) segment.durableEnd = Math.max(segment.durableEnd, end);
    this.#spares.workDone();
  }

  /**
   * Notes that the operation at `at` of a work found no room. The rest of the work is returned again. True: a file can be deleted first to
   * make room. Otherwise, the driver waits.
   */
  workFull(number: number, at: number): boolean {
    const work = this.#inProgress;
    assert(work?.number === number && !this.#isRetry, () => `work ${number} is not under way`);
    reached('journal.no-room');
    this.#isRetry = true;
    work.operations.splice(0, durableOperations(work.operations, at));
    return this.#spares.makeRoom(work.operations);
  }

  /** The location of an entry's record, which may also be below the base if it still exists. */
  locate(group: GroupId, index: LogIndex): Location | undefined {
    return this.#groups.get(group)?.locate(index);
  }

  isDurable(location: Location): boolean {
    const segment = this.#segments.get(location.segment);
    return segment === undefined || location.position + recordBytes(location.length) <= segment.durableEnd;
  }

  /** Records of a group at or below `through`. */
  recordsThrough(id: GroupId, through: LogIndex): TermRun[] {
    return this.#groups.get(id)?.recordsThrough(through) ?? [];
  }

  /** The journal's view of a group, as the driver may read it. */
  group(id: GroupId): GroupView | undefined {
    return this.#groups.get(id);
  }

  #groupOf(id: GroupId): GroupLog {
    let group = this.#groups.get(id);
    if (group === undefined) {
      group = new GroupLog(id);
      this.#groups.set(id, group);
      this.#recordGroupState(group);
    }
    return group;
  }

  /**
   * Writes the hard state into the same segment as the first entry that comes with it. The head of a new segment between them would combine
   * the hard state with a log that the entry replaces, and with a commit index of entries that were never committed.
   */
  #appendHardState(group: GroupLog, hardState: HardState, first: Entry | undefined): void {
    const vote = encodeVote(hardState);
    if (first !== undefined) this.#rotateFor(vote.length + first.payload.length + SECOND_RECORD_BYTES);
    const isFirstRecord = this.#position <= this.#headEnd;
    const { commit: index, term } = hardState;
    this.#record({ type: RecordType.hardState, kind: 0, group: group.group, generation: 0, index, term }, vote);
    if (isFirstRecord) this.#headEnd = this.#position;
    group.hardState = hardState;
  }

  #appendEntry(group: GroupLog, entry: Entry): void {
    const { kind, index, term, payload } = entry;
    assert(index <= group.lastIndex + 1, () => `group ${group.group}: entry ${index} after ${group.lastIndex}`);
    const record = { type: RecordType.entry, kind, group: group.group, generation: 0, index, term };
    const position = this.#record(record, payload);
    const isConfiguration = kind === EntryKind.configuration;
    group.addEntry(this.#open, { generation: 0, index, term, position, length: payload.length }, isConfiguration);
    this.#openRecords++;
  }

  #appendBase(group: GroupLog, base: LogBase): void {
    const { last, generation, membership } = base;
    const id = group.group;
    const continues = generation === group.base.generation;
    assert(!continues || last.index >= group.base.last.index, () => `group ${id}: base goes back to ${last.index}`);
    assert(!continues || group.termAt(last.index) === last.term, () => `group ${id}: no entry for base ${last.index}`);
    const replacesLog = group.isReplacedBy(base);
    const kind = replacesLog ? 1 : 0;
    const record = { type: RecordType.base, kind, group: id, generation, index: last.index, term: last.term };
    this.#record(record, encodeMembership(membership));
    // Recorded now, because the bodies may be moved and their segments deleted before the next head.
    for (const [{ number }, ranges] of group.setBase(base, replacesLog)) {
      this.#record({ ...PLAIN, type: RecordType.voided, index: number }, encodeVoids(ranges));
    }
    this.space.changed();
  }

  /**
   * Records the state of all groups, including those without writes: a statement after a hole shows whether the hole concerns the group.
   * See `SuspectedLosses`.
   */
  #recordAllGroups(): void {
    this.#statedAt = this.#open.end;
    this.#isStated = true;
    for (const group of this.#groups.values()) this.#recordGroupState(group);
  }

  #recordGroupState(group: GroupLog): void {
    this.#record(...groupState(group));
  }

  /**
   * Writes every record. Must be called before the change in memory: it may seal the segment and open the next one, and their index and
   * head must describe the state without the record.
   */
  #record(record: BatchRecord, payload: Uint8Array): number {
    this.#rotateFor(payload.length);
    this.#beginBatch();
    this.#hasRecords = true;
    return this.#writer.record(record, payload);
  }

  #beginBatch(): void {
    if (!this.#writer.isOpen) this.#writer.begin(this.#open.number, ++this.#batch, this.#open.end);
  }

  /** The position of the next record. */
  get #position(): number {
    return this.#writer.isOpen ? this.#writer.position : this.#open.end;
  }

  #rotateFor(payloadLength: number): void {
    const position = this.#position;
    if (position <= this.#headEnd) return;
    const index = INDEX_RECORD_BYTES * (this.#openRecords + 1) + 2 * RECORD_HEADER_BYTES;
    if (position + recordBytes(payloadLength) + index <= this.#options.segmentBytesMax) return;
    this.#seal();
    this.#openSegment();
  }

  /** Writes the index after the last record. The segment is durable before the next one begins. */
  #seal(): void {
    const segment = this.#open;
    this.#beginBatch();
    for (const usage of segment.usages.values()) for (const chunk of usage.chunks) chunk.trim();
    this.#recordIndex(segment, this.#writer);
    segment.isSealed = true;
    this.space.changed();
    this.#closePart();
  }

  /** Gives a damaged segment an index of the records that recovery has kept, because a snapshot may rely on them from now on. */
  #lateIndex(segment: Segment): FileOperation[] {
    reached('journal.late-index');
    const writer = new BatchWriter(bytes => new Uint8Array(bytes));
    writer.begin(segment.number, LATE_INDEX_BATCH, segment.end);
    this.#recordIndex(segment, writer);
    const { position, bytes, buffers } = writer.end();
    segment.end = position + bytes;
    segment.needsIndex = false;
    const file = segmentFile(segment.number);
    return [
      { do: 'write', file, position, buffers },
      { do: 'sync', file },
    ];
  }

  #recordIndex(segment: Segment, writer: BatchWriter): void {
    const payload = encodeSegmentIndex(segment, id => this.#groups.get(id as GroupId)?.configurations ?? []);
    segment.indexPosition = writer.record({ ...PLAIN, type: RecordType.segmentIndex }, payload);
  }

  /** The head is a separate batch, and synced before anything refers to it, so that an older segment can be deleted (R12). */
  #openSegment(): void {
    const segment = new Segment(++this.#segmentNumber);
    const { operations } = this.#gathering;
    const file = segmentFile(segment.number);
    const spare = this.#spares.take();
    operations.push(spare === undefined ? { do: 'create', file } : { do: 'rename', from: spare, to: file });
    operations.push({ do: 'sync-directory' });
    if (spare !== undefined) segment.fileBytes = this.#options.segmentBytesMax;
    const older = [...this.#segments.values()];
    this.#segments.set(segment.number, segment);
    this.#open = segment;
    this.#openRecords = 0;
    this.#headEnd = Number.POSITIVE_INFINITY;
    this.#record({ ...PLAIN, type: RecordType.segmentHead }, encodeSegmentHead(older));
    if (this.#mayMissGroups) this.#record({ ...NOTE, kind: NoteKind.groupsMayBeMissing }, EMPTY);
    for (const group of this.#groups.values()) this.#recordGroupState(group);
    for (const { number, voids } of older) {
      if (voids.length > 0) {
        reached('journal.voids-repeated');
        this.#record({ ...PLAIN, type: RecordType.voided, index: number }, encodeVoids(voids));
      }
    }
    this.#closePart();
    this.#headEnd = segment.end;
    this.#statedAt = segment.end;
  }

  /** Ends the batch, and requests its write and sync. */
  #closePart(): void {
    const write = this.#writer.end();
    this.#write(write);
    this.#gathering.operations.push({ do: 'sync', file: segmentFile(this.#open.number) });
    this.#open.end = write.position + write.bytes;
    this.#gathering.ends.push({ segment: this.#open, end: this.#open.end });
    this.#gathering.batch = this.#batch;
    this.#hasRecords = false;
  }

  /** Requests the write of the last records of the open segment. */
  #write({ position, bytes, buffers }: SegmentWrite): void {
    const segment = this.#open;
    const file = segmentFile(segment.number);
    const end = position + bytes;
    // A page that is not written whole is read before, if the file has it already.
    const padding = Math.min(-end & (PAGE_BYTES - 1), Math.max(0, segment.fileBytes - end));
    const whole = padding === 0 ? buffers : [...buffers, ZEROS.subarray(0, padding)];
    this.#gathering.operations.push({ do: 'write', file, position, buffers: whole });
    if (end <= segment.fileBytes) return;
    // The sync of a file that has grown takes twice as long. Large writes are few.
    const { growthBytes, segmentBytesMax } = this.#options;
    const growth = bytes > growthBytes / 4 ? 0 : Math.min(growthBytes, segmentBytesMax - end);
    if (growth > 0) this.#gathering.operations.push({ do: 'fill', file, position: end, bytes: growth });
    segment.fileBytes = end + Math.max(0, growth);
  }

  #reclaim(): void {
    for (const segment of this.space.takeDead()) {
      reached('journal.segment-reclaimed');
      for (const id of segment.usages.keys()) this.#groups.get(id)?.removeSegment(segment);
      this.#segments.delete(segment.number);
      const file = segmentFile(segment.number);
      if (segment.hasReadErrors) this.#gathering.operations.push({ do: 'delete', file });
      else this.#gathering.operations.push(...this.#spares.keepOrDelete(file));
    }
  }

  #begin(): JournalWork | undefined {
    const work = this.#gathering;
    if (work.operations.length === 0) return undefined;
    this.#inProgress = work;
    this.#gathering = newWork(work.number + 1);
    return { number: work.number, operations: work.operations };
  }
}

const newWork = (number: number): PendingWork => ({ number, operations: [], ends: [], batch: 0 });
