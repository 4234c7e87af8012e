import type { GroupId } from '../../lib/ids.ts';
import { reached } from '../../lib/reached.ts';
import type { EntryName, MissingEntry } from '../../raft/log-store.ts';
import type { Entry } from '../../raft/messages.ts';
import type { Location } from './group-log.ts';
import type { JournalDriver } from './journal-driver.ts';
import type { Pin } from './journal-space.ts';
import {
  correctRecordHeader,
  RECORD_HEADER_BYTES,
  type RecordHeader,
  RecordType,
  readRecordHeader,
  recordBytes,
  writeRecordHeader,
} from './record-codec.ts';

/** A record whose payload is damaged on this node. */
interface DamagedRecord {
  readonly location: Location;
  /**
   * Whether the record belongs to the log. Such records are dropped when the log begins after them. Records below the base are messages.
   */
  readonly isOfLog: boolean;
  /** Keeps the record's segment. */
  readonly pin: Pin;
  readonly waiting: (() => void)[];
  /** Whether the disk has failed to read the record, which may also end by itself. */
  readonly isUnreadable: boolean;
  isWriting: boolean;
}

/**
 * The damaged records of the journal, until other replicas have sent their contents. Each is then written once more, with the same bytes
 * and at the same place. Nothing else on the disk changes, so no further data can be lost.
 */
export class RecordMender {
  readonly #journal: JournalDriver;
  readonly #damaged = new Map<string, DamagedRecord>();
  /** Callbacks that wait until no record of a group is missing, in order. */
  readonly #held = new Map<GroupId, (() => void)[]>();
  /** The places of unreadable records that were written again. If that has not helped, the record stays missing. */
  readonly #rewritten = new Set<string>();

  constructor(journal: JournalDriver) {
    this.#journal = journal;
  }

  /** Calls back when the record can be read again: it is repaired, the disk works again, or other data has replaced it. */
  mend(location: Location, done: () => void, { isUnreadable = false } = {}): void {
    const known = this.#damaged.get(keyOf(location));
    if (known !== undefined) {
      known.waiting.push(done);
      return;
    }
    reached('journal.record-damaged');
    const pin = this.#journal.core.space.pinLocations([location]);
    const record = { location, isOfLog: this.#isInLog(location), pin, waiting: [done], isUnreadable, isWriting: false };
    this.#damaged.set(keyOf(location), record);
    if (isUnreadable) this.#readLater(record);
  }

  #readLater(record: DamagedRecord): void {
    const isOpen = (): boolean => !record.isWriting && this.#damaged.get(keyOf(record.location)) === record;
    this.#journal.beforeNextAttempt(() => {
      if (!isOpen()) return;
      this.#journal.read([record.location], ([entry]) => {
        if (!isOpen()) return;
        if (entry === undefined) this.#readLater(record);
        else this.#finishRepair(record);
      });
    });
  }

  /** The entries that other replicas must send. */
  wanted(): MissingEntry[] {
    return [...this.#damaged.values()]
      .filter(({ isWriting }) => !isWriting)
      .map(({ location, isUnreadable }) => (isUnreadable ? { ...location, isUnreadable } : location));
  }

  /** Whether the disk fails to read a record of the group. */
  hasUnreadable(group: GroupId): boolean {
    for (const { location, isUnreadable } of this.#damaged.values())
      if (isUnreadable && location.group === group) return true;
    return false;
  }

  /** Runs the callback when no record of the group is missing, which is usually at once. */
  whenWhole(group: GroupId, then: () => void): void {
    if (this.#damaged.size === 0 && this.#held.size === 0) {
      then();
      return;
    }
    const held = this.#held.get(group);
    if (held !== undefined) held.push(then);
    else if (this.#isGroupIntact(group)) then();
    else this.#held.set(group, [then]);
  }

  /** Repairs a record with an entry that another replica has sent. */
  offered(group: GroupId, entry: Entry): void {
    const key = keyOf({ group, index: entry.index });
    const damaged = this.#damaged.get(key);
    if (damaged === undefined || damaged.isWriting) return;
    const { location } = damaged;
    if (entry.term !== location.term || entry.payload.length !== location.length) return;
    const place = `${location.segment}/${location.position}`;
    if (damaged.isUnreadable && this.#rewritten.has(place)) return;
    // The record after an entry is of the same batch, because each batch ends with a record of its own. The two pieces are on the first
    // and the last page of the record. These are written only in part, which fails if the disk cannot read them.
    const first = { location, offset: 0, length: RECORD_HEADER_BYTES };
    const last = { location, offset: recordBytes(location.length) - 1, length: 1 + RECORD_HEADER_BYTES };
    this.#journal.readPieces([first, last], ([own, end]) => {
      if (damaged.isWriting || this.#damaged.get(key) !== damaged) return;
      const record = own && end && recordAsWritten(location, entry, own, end.subarray(1));
      if (record === undefined) return;
      if (damaged.isUnreadable) this.#rewritten.add(place);
      damaged.isWriting = true;
      this.#journal.rewrite(location, record, () => {
        reached('journal.record-mended');
        this.#finishRepair(damaged);
      });
    });
  }

  /** Drops records that are no longer part of the group's log. */
  reconcile(group: GroupId): void {
    if (this.#damaged.size === 0) return;
    for (const record of [...this.#damaged.values()]) {
      const { location, isOfLog, isWriting } = record;
      if (location.group !== group || isWriting) continue;
      const found = this.#journal.locate(group, location.index);
      const isThere = found?.segment === location.segment && found.position === location.position;
      if (!isThere || (isOfLog && !this.#isInLog(location))) this.#finishRepair(record);
    }
  }

  #isInLog({ group, index }: Location): boolean {
    return index > (this.#journal.core.group(group)?.base.last.index ?? 0);
  }

  #finishRepair(record: DamagedRecord): void {
    const { group } = record.location;
    this.#damaged.delete(keyOf(record.location));
    this.#journal.core.space.unpin(record.pin);
    for (const done of record.waiting) done();
    if (!this.#isGroupIntact(group)) return;
    const held = this.#held.get(group) ?? [];
    this.#held.delete(group);
    for (const then of held) then();
  }

  #isGroupIntact(group: GroupId): boolean {
    for (const { location } of this.#damaged.values()) if (location.group === group) return false;
    return true;
  }
}

const keyOf = ({ group, index }: Pick<EntryName, 'group' | 'index'>): string => `${group}/${index}`;

/**
 * The record with its payload, from the bytes of its header and of the next one. Undefined: it had another payload, or neither header
 * contains its batch.
 */
function recordAsWritten(
  location: Location,
  { kind, payload }: Entry,
  ownHeader: Uint8Array,
  nextHeader: Uint8Array,
): Uint8Array | undefined {
  const { group, index, term, generation, segment, position } = location;
  const headerAt = (bytes: Uint8Array, at: number): RecordHeader | undefined =>
    readRecordHeader(bytes, 0, segment, at) ?? correctRecordHeader(bytes, 0, segment, at);
  const length = recordBytes(payload.length);
  const own = headerAt(ownHeader, position);
  const batch = (own ?? headerAt(nextHeader, position + length))?.batch;
  if (batch === undefined) return undefined;
  const record = new Uint8Array(length);
  const view = new DataView(record.buffer);
  const type = generation === 0 ? RecordType.entry : RecordType.body;
  const fields = { type, kind, group, generation, index, term, segment, position, batch };
  const headerCrc = writeRecordHeader(view, record, 0, fields, payload);
  record.set(payload, RECORD_HEADER_BYTES);
  return own === undefined || own.headerCrc === headerCrc ? record : undefined;
}
