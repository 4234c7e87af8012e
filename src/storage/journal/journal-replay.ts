import { asserted } from '../../lib/assert.ts';
import { type GroupId, groupId } from '../../lib/ids.ts';
import { reached } from '../../lib/reached.ts';
import type { LogBase, RecoveredGroup } from '../../raft/log-store.ts';
import { EntryKind } from '../../raft/messages.ts';
import { GroupLog, type Location } from './group-log.ts';
import { segmentFile } from './journal-work.ts';
import { LATE_INDEX_BATCH, NoteKind, type RecordHeader, RecordType } from './record-codec.ts';
import {
  decodeBaseMembership,
  decodeGroupStatement,
  decodeHardState,
  decodeSegmentHead,
  decodeSegmentIndex,
  decodeVoids,
  encodeSegmentIndex,
  type IndexedRecord,
  type IndexVisitor,
  type SegmentSummary,
} from './record-payloads.ts';
import { Segment, type VoidRange } from './segment.ts';
import { type JournalFiles, type ScannedRecord, type ScanResult, SegmentReader, scanSegment } from './segment-scan.ts';

interface LostRecord extends Pick<Location, 'group' | 'index' | 'segment' | 'position'> {}

/**
 * Rebuilds the groups from records in the order in which they were written. The head of the newest segment lists the valid older segments
 * and the state of every group. Older segments are read only for the locations of records (R12).
 */
export class JournalReplay {
  readonly segments: Segment[] = [];
  readonly damages: string[] = [];
  /** Whether a segment is missing or incomplete. Most missing ones were deleted after the head was written. */
  lacksSegments = false;
  readonly #files: JournalFiles;
  readonly #found: ReadonlyMap<number, number>;
  readonly #groups = new Map<GroupId, GroupLog>();
  /** Groups that have lost records, whatever their later group-state records say. Undefined stands for any group. */
  readonly #losers = new Set<GroupId | undefined>();
  /** Groups that may have lost records in a hole. Later records can prove that they have not. */
  readonly #suspectedLosses = new SuspectedLosses();
  /** Records with damaged payloads. Some of them may have been replaced since. */
  readonly #lost: LostRecord[] = [];
  #isHeadRead = false;
  /** Whether there is damage to records of unknown groups. */
  #hasNamelessHole = false;
  /** Whether the journal has a note that groups may be missing. */
  #isNoted = false;
  /** Whether only one segment is read. Earlier entries of its groups are in other segments. */
  readonly #isAlone: boolean;

  /** `found`: segment files with their sizes. */
  constructor(
    files: JournalFiles,
    found: readonly { readonly number: number; readonly bytes: number }[],
    { isAlone = false } = {},
  ) {
    this.#files = files;
    this.#isAlone = isAlone;
    this.#found = new Map(found.map(one => [one.number, one.bytes]));
  }

  /** Damaged entries and bodies that are still in a log. */
  get lost(): Location[] {
    return this.#lost.flatMap(({ group, index, segment, position }) => {
      const location = this.#groups.get(group)?.locate(index);
      return location?.segment === segment && location.position === position ? [location] : [];
    });
  }

  /** Whether groups may be missing because all of their records are lost. */
  get mayMissGroups(): boolean {
    return this.#isNoted || this.#hasNamelessHole || this.#losers.has(undefined);
  }

  get groups(): GroupLog[] {
    return [...this.#groups.values()];
  }

  /** Adds one batch of the segment that is being scanned. */
  batch(segment: Segment, records: readonly ScannedRecord[]): void {
    const head = this.#isHeadRead ? undefined : records.find(one => one.header.type === RecordType.segmentHead);
    if (head !== undefined) {
      this.#isHeadRead = true;
      const voids = new Map<number, VoidRange[]>();
      for (const { header, payload } of records) {
        if (header.type === RecordType.voided) voids.set(header.index, decodeVoids(payload));
      }
      for (const summary of decodeSegmentHead(head.payload)) this.#loadOlder(summary, voids.get(summary.number) ?? []);
    }
    const stated = new Set<GroupId>();
    for (const record of records) {
      if (record.header.type === RecordType.groupState) stated.add(groupId(record.header.group));
      this.#apply(segment, record);
    }
    if (head === undefined) return;
    for (const [id, group] of this.#groups) {
      if (stated.has(id)) continue;
      group.drop();
      this.#groups.delete(id);
    }
  }

  /** Ends the scan of a segment. */
  tail(segment: Segment, { damages, isIndexed }: ScanResult): void {
    segment.isSealed = true;
    this.segments.push(segment);
    // Without an index, the next recovery may read this segment alone. Later segments then prove nothing.
    if (!isIndexed) this.#suspectedLosses.confirmAll();
    if (damages.length > 0) this.lacksSegments = true;
    segment.needsIndex = damages.length > 0 && segment.usages.size > 0;
    for (const { group, position, isHole } of damages) {
      reached('recovery.damage-found');
      const whose = group === undefined ? 'any group' : `group ${group}`;
      this.damages.push(`segment ${segment.number}: position ${position} is damaged, ${whose}`);
      if (!isHole) this.#losers.add(undefined);
    }
  }

  /** The end of the journal is missing. `states`: what the groups were there. Groups that were the same before have lost nothing. */
  cut(states: readonly ScannedRecord[]): void {
    reached('recovery.cut');
    this.damages.push('the end of the journal is missing, which was there when the node stopped');
    this.#suspectedLosses.raise([...this.#groups.keys(), ...states.map(({ header }) => groupId(header.group))]);
    this.batch(asserted(this.segments.at(-1), 'the end of the journal is read after its segments'), states);
  }

  finish(): void {
    for (const { segment, index, group } of this.#lost)
      this.damages.push(`segment ${segment}: entry ${index} is damaged, group ${group}`);
    for (const id of this.#suspectedLosses.groups()) this.#losers.add(id);
    // Adds the damaged groups that have no readable record.
    for (const id of this.#losers) if (id !== undefined) this.#groupOf(id);
    for (const group of this.#groups.values()) {
      if (this.#losers.has(undefined) || this.#losers.has(group.group)) group.damaged = true;
      group.abandonPendingBodies();
      this.#closeGap(group);
      group.accounted = group.base.last.index === 0;
    }
    for (const segment of this.segments) {
      for (const usage of segment.usages.values()) for (const chunk of usage.chunks) chunk.trim();
    }
  }

  /** The journal is an older copy: marks these groups as damaged, because their later records are missing. Other groups may be missing, too. */
  outdated(groups: readonly RecoveredGroup[]): void {
    if (groups.length === 0) return;
    reached('recovery.outdated');
    this.damages.push(
      'it is a copy that was made while the node ran, and may lack what the node has stored since then',
    );
    this.#losers.add(undefined);
    for (const { group } of groups) this.#groupOf(group).damaged = true;
  }

  #apply(segment: Segment, { header, payload, isLost, hole }: ScannedRecord): void {
    const { type, index, term, generation } = header;
    if (hole !== undefined) {
      this.#hasNamelessHole ||= hole.group === undefined;
      this.#suspectedLosses.raise(hole.group === undefined ? this.#groups.keys() : [groupId(hole.group)]);
      return;
    }
    switch (type) {
      case RecordType.groupState:
        this.#applyGroupState(header, payload);
        return;
      case RecordType.entry:
      case RecordType.body:
        if (isLost) this.#markLost(segment, header);
        this.#add(segment, header);
        return;
      case RecordType.hardState: {
        this.#knownGroup(header, segment).hardState = decodeHardState(term, index, payload);
        return;
      }
      case RecordType.base: {
        const group = this.#knownGroup(header, segment);
        const base: LogBase = { last: { term, index }, membership: decodeBaseMembership(payload), generation };
        if (generation !== group.base.generation) this.#suspectedLosses.confirm(group.group);
        if (index >= group.base.last.index || generation > group.base.generation)
          group.setBase(base, header.kind === 1);
        return;
      }
      case RecordType.voided:
        for (const range of decodeVoids(payload)) this.#groups.get(range.group)?.discard(index, range);
        return;
      case RecordType.note:
        if (header.kind !== NoteKind.empty) this.#isNoted = header.kind === NoteKind.groupsMayBeMissing;
        return;
      default:
        return;
    }
  }

  /** The entry stays in the log, because other replicas have it with the same index and term. */
  #markLost({ number }: Segment, { group, index, position }: RecordHeader): void {
    reached('recovery.record-lost');
    this.#lost.push({ group: groupId(group), index, segment: number, position });
  }

  /** Sets the state from a group-state record. From then on, the log is exactly as the record states. */
  #applyGroupState(header: RecordHeader, payload: Uint8Array): void {
    const id = groupId(header.group);
    // The group may have begun in the hole. The first statement of a new group has an empty log, which ends the suspicion.
    if (this.#hasNamelessHole && !this.#isAlone && !this.#groups.has(id)) this.#suspectedLosses.raise([id]);
    const group = this.#groupOf(id);
    const { hardState, base, damaged } = decodeGroupStatement(payload, header.generation);
    this.#suspectedLosses.stated(group, header);
    group.hardState = hardState;
    group.damaged = damaged;
    group.establish(base, { term: header.term, index: header.index });
  }

  #add(segment: Segment, header: RecordHeader): void {
    const { type, index } = header;
    const group = this.#knownGroup(header, segment);
    if (type === RecordType.entry) this.#suspectedLosses.continued(group, header);
    if (type === RecordType.body) {
      group.addBody(segment, header);
    } else if (index <= group.base.last.index || (index > group.lastIndex + 1 && !this.#isAlone)) {
      this.#losers.add(group.group);
      this.damages.push(`segment ${segment.number}: entry ${index} of group ${group.group} does not follow its log`);
    } else {
      group.addEntry(segment, header, header.kind === EntryKind.configuration);
    }
  }

  /** Takes the locations of an older segment from its index, or from its records if the index is damaged. */
  #loadOlder(summary: SegmentSummary, voids: readonly VoidRange[]): void {
    const bytes = this.#found.get(summary.number);
    if (bytes === undefined) {
      this.lacksSegments = true;
      return;
    }
    const segment = new Segment(summary.number);
    segment.end = summary.end;
    segment.durableEnd = summary.end;
    segment.isSealed = true;
    segment.voids.push(...voids);
    this.segments.push(segment);
    const end = Math.min(summary.end, bytes);
    const reader = new SegmentReader(this.#files, segmentFile(summary.number), summary.number, end);
    const add = (record: IndexedRecord): void => {
      const { group, generation, index } = record;
      const isVoid = voids.some(
        range => range.group === group && range.generation === generation && range.from <= index && index <= range.to,
      );
      if (isVoid) return;
      const log = this.#groupOf(groupId(group));
      if (generation > 0) log.addBody(segment, record);
      else log.addEntry(segment, record, record.isConfiguration);
    };
    segment.indexPosition = summary.indexPosition;
    const at = summary.indexPosition;
    const index = at === 0 ? undefined : (reader.recordAt(at) ?? reader.damagedRecordAt(at, undefined));
    if (index?.header.batch === LATE_INDEX_BATCH) this.lacksSegments = true;
    if (index?.header.type === RecordType.segmentIndex) decodeSegmentIndex(index.payload, add);
    else this.#rebuildIndex(summary, Math.min(at || summary.end, bytes), add);
  }

  /**
   * Rebuilds the index of a segment from its records. If a record of a group is lost, earlier ones are left out, because it may have
   * replaced them. The log then has a gap after its base, or lacks messages at or below it.
   */
  #rebuildIndex({ number }: SegmentSummary, recordsEnd: number, visit: IndexVisitor): void {
    const reader = new SegmentReader(this.#files, segmentFile(number), number, recordsEnd);
    reached('recovery.index-rebuilt');
    const alone = new JournalReplay(this.#files, [], { isAlone: true });
    const segment = new Segment(number);
    const { damages } = scanSegment(reader, { batch: undefined, wasSealed: true, isWithoutIndex: true }, records =>
      alone.batch(segment, records),
    );
    if (damages.some(({ isHole }) => !isHole)) alone.#losers.add(undefined);
    if (damages.length > 0) this.lacksSegments = true;
    this.#lost.push(...alone.#lost);
    const payload = encodeSegmentIndex(segment, id => alone.#groups.get(groupId(id))?.configurations ?? []);
    decodeSegmentIndex(payload, record => {
      const { group, position } = record;
      const isDoubted = alone.#losers.has(undefined) || alone.#suspectedLosses.has(groupId(group));
      if (isDoubted && damages.some(lost => position < lost.position && (lost.group ?? group) === group)) {
        reached('recovery.lost-before-index');
        return;
      }
      visit(record);
    });
  }

  /** Ends the log of a group before its first missing entry and marks the group as damaged. */
  #closeGap(group: GroupLog): void {
    const { missingFrom } = group.termRuns();
    if (missingFrom === undefined) return;
    const { lastIndex } = group;
    const which = missingFrom === lastIndex ? `entry ${lastIndex} is` : `entries ${missingFrom} to ${lastIndex} are`;
    this.damages.push(`group ${group.group}: ${which} missing`);
    reached('recovery.gap-closed');
    group.damaged = true;
    group.truncate(missingFrom);
  }

  #groupOf(id: GroupId): GroupLog {
    return this.#groups.getOrInsertComputed(id, () => new GroupLog(id));
  }

  /** The group of a record. Each group begins with a group-state record, so an unknown group has lost that record. */
  #knownGroup(header: RecordHeader, segment: Segment): GroupLog {
    const id = groupId(header.group);
    const known = this.#groups.get(id);
    if (known !== undefined) return known;
    this.damages.push(`segment ${segment.number}: the first record of group ${id} is missing`);
    this.#losers.add(id);
    return this.#groupOf(id);
  }
}

/** The evidence from later records about a group that may have lost records in a hole. */
interface Suspicion {
  /** Whether no entry of the group has been found after the hole yet. */
  awaitsEntry: boolean;
  /** Whether the group has lost records, or the opposite can no longer be proved. */
  isCertain: boolean;
}

/**
 * Groups that may have had records where the journal cannot be read. A later statement of a group contains its complete state, except for
 * its entries. These are intact if the log ends as the statement says, and continues over the hole within one term: the writer of an entry
 * had all earlier entries of the term (Raft 5.3), so nothing in the hole can have replaced earlier ones.
 */
class SuspectedLosses {
  readonly #suspicions = new Map<GroupId, Suspicion>();

  groups(): IterableIterator<GroupId> {
    return this.#suspicions.keys();
  }

  has(group: GroupId): boolean {
    return this.#suspicions.has(group);
  }

  /** Suspects that these groups have lost records in a hole. */
  raise(groups: Iterable<GroupId>): void {
    for (const group of groups) {
      const isCertain = this.#suspicions.get(group)?.isCertain ?? false;
      this.#suspicions.set(group, { awaitsEntry: true, isCertain });
    }
  }

  confirm(group: GroupId): void {
    const suspicion = this.#suspicions.get(group);
    if (suspicion !== undefined) suspicion.isCertain = true;
  }

  /** Confirms all suspicions, because no later record can disprove them. */
  confirmAll(): void {
    for (const suspicion of this.#suspicions.values()) suspicion.isCertain = true;
  }

  /** Checks a suspicion against an entry that is about to be added to the group's log. */
  continued(log: GroupLog, { index, term }: Pick<RecordHeader, 'index' | 'term'>): void {
    const suspicion = this.#suspicions.get(log.group);
    if (suspicion === undefined || !suspicion.awaitsEntry) return;
    suspicion.awaitsEntry = false;
    const termBefore = index - 1 === log.lastIndex ? log.lastTerm : log.termAt(index - 1);
    if (termBefore !== term) suspicion.isCertain = true;
  }

  /** Checks a suspicion against a statement of the group. `log` must be in the state before the statement. */
  stated(log: GroupLog, { index, term, generation }: Pick<RecordHeader, 'index' | 'term' | 'generation'>): void {
    const suspicion = this.#suspicions.get(log.group);
    if (suspicion === undefined) return;
    const isAsKnown = index === log.lastIndex && term === log.lastTerm && generation === log.base.generation;
    if (isAsKnown && !suspicion.isCertain) this.#suspicions.delete(log.group);
    else suspicion.isCertain = true;
  }
}
