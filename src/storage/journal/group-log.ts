import { assert } from '../../lib/assert.ts';
import type { GroupId, LogIndex, Term } from '../../lib/ids.ts';
import type { LogBase } from '../../raft/log-store.ts';
import { NO_MEMBERS } from '../../raft/membership.ts';
import type { EntryId, HardState } from '../../raft/messages.ts';
import type { TermRun } from '../../raft/ready.ts';
import { Chunk, type Segment, type VoidRange } from './segment.ts';

/** An entry or a body in its segment. */
export interface PlacedRecord {
  readonly index: LogIndex;
  readonly term: Term;
  /** 0 for an entry of the log. The generation of the snapshot transfer for a body. */
  readonly generation: number;
  readonly position: number;
  /** Length of the payload in bytes. */
  readonly length: number;
}

/** The location of an entry's payload. */
export interface Location extends PlacedRecord {
  readonly group: GroupId;
  readonly segment: number;
}

const EMPTY_BASE: LogBase = { last: { term: 0, index: 0 }, membership: NO_MEMBERS, generation: 0 };

/** The state of one group in the journal. Appends and recovery fill the same object. */
export class GroupLog {
  readonly group: GroupId;
  hardState: HardState = { term: 0, vote: undefined, commit: 0 };
  base: LogBase = EMPTY_BASE;
  lastIndex: LogIndex = 0;
  lastTerm: Term = 0;
  /** Acknowledged records are lost (R16). */
  damaged = false;
  /** A durable checkpoint contains the state after this entry, or after a later one. */
  checkpointedTo: LogIndex = 0;
  /** Whether all live messages at or below the base are known to the accounting. */
  accounted = true;
  /** Configuration entries after the base, ascending. */
  configurations: LogIndex[] = [];
  /** Chunks of log entries, ascending and without overlap. */
  readonly #entries: Chunk[] = [];
  #lastGeneration = 0;
  /** Bodies by generation, the newest last. Within a generation they are ascending and without overlap. */
  readonly #bodies: { readonly generation: number; readonly chunks: Chunk[] }[] = [];

  constructor(group: GroupId) {
    this.group = group;
  }

  /** The highest generation of a base or a body, including abandoned transfers. The next transfer needs a higher one. */
  get lastGeneration(): number {
    return Math.max(this.#lastGeneration, this.base.generation);
  }

  /** Adds an entry; if the log has that index already, everything from it on is replaced. */
  addEntry(segment: Segment, record: PlacedRecord, isConfiguration: boolean): void {
    const { index, term } = record;
    if (index <= this.lastIndex) this.truncate(index);
    addTo(this.#entries, segment, this.group, record);
    if (isConfiguration && index > this.base.last.index) this.configurations.push(index);
    this.lastIndex = index;
    this.lastTerm = term;
  }

  /** Adds a body of a snapshot transfer. An index that does not ascend restarts the transfer. */
  addBody(segment: Segment, record: PlacedRecord): void {
    const { generation, index } = record;
    this.#lastGeneration = Math.max(this.#lastGeneration, generation);
    let bodies = this.#bodies.find(one => one.generation === generation);
    if (bodies === undefined) {
      bodies = { generation, chunks: [] };
      this.#bodies.push(bodies);
      this.#bodies.sort((a, b) => a.generation - b.generation);
    }
    const last = bodies.chunks.at(-1);
    if (last !== undefined && index <= last.last) this.abandonBodies(generation);
    addTo(bodies.chunks, segment, this.group, record);
  }

  /** Forgets the bodies of a generation that will not be installed. */
  abandonBodies(generation: number): void {
    const bodies = this.#bodies.find(one => one.generation === generation);
    if (bodies === undefined) return;
    for (const chunk of bodies.chunks.splice(0)) detach(chunk, chunk.first);
  }

  /** Removes everything from `from` on. */
  truncate(from: LogIndex): void {
    assert(
      from > this.base.last.index,
      () => `group ${this.group}: truncation at ${from}, base ${this.base.last.index}`,
    );
    while (this.#entries.length > 0 && this.#entries.at(-1)!.last >= from) {
      const chunk = this.#entries.at(-1)!;
      detach(chunk, from);
      if (chunk.count > 0) break;
      this.#entries.pop();
    }
    while (this.configurations.length > 0 && this.configurations.at(-1)! >= from) this.configurations.pop();
    this.lastIndex = Math.min(this.lastIndex, from - 1);
    this.lastTerm = this.termAt(this.lastIndex) ?? this.base.last.term;
  }

  /** Whether an installed snapshot has another history than this log (Raft, figure 13), or the log starts again. Then no later entry may stay. */
  isReplacedBy({ generation, last }: LogBase): boolean {
    return generation !== this.base.generation && (last.index === 0 || this.termAt(last.index) !== last.term);
  }

  /**
   * Moves the base. `replacesLog` is the result of `isReplacedBy`, which recovery cannot determine again. A new generation makes its bodies
   * part of the log, and voids the records that they replace (R17). Entries of another history may stay below the base, because no message
   * in them is live. The live messages must then be reported again. A base before the present one restarts the log, without any later
   * entries. Bodies of abandoned transfers are not used. Returns where bodies have replaced older records, because a recovery may not find
   * those bodies any more.
   */
  setBase(base: LogBase, replacesLog: boolean): ReadonlyMap<Segment, VoidRange[]> {
    const replaced = new Map<Segment, VoidRange[]>();
    const { last } = base;
    const formerGeneration = this.base.generation;
    const installs = base.generation !== formerGeneration;
    if (last.index < this.base.last.index) this.#forgetBehind(last.index);
    if (replacesLog && this.lastIndex > last.index) this.truncate(last.index + 1);
    this.base = base;
    this.checkpointedTo = Math.max(this.checkpointedTo, last.index);
    if (this.lastIndex <= last.index) {
      this.lastIndex = last.index;
      this.lastTerm = last.term;
    }
    this.configurations = this.configurations.filter(index => index > last.index);
    if (!installs) return replaced;
    this.accounted = false;
    for (const bodies of this.#bodies) {
      if (bodies.generation > base.generation) continue;
      if (bodies.generation > formerGeneration && bodies.generation < base.generation)
        this.abandonBodies(bodies.generation);
      const lists = this.#bodies.filter(one => one.generation < bodies.generation).map(one => one.chunks);
      const older = [...lists, this.#entries];
      for (const chunk of bodies.chunks) {
        for (let slot = 0; slot < chunk.count; slot++) {
          if (!chunk.isVoidAt(slot)) this.#replace(older, chunk.indexAt(slot), replaced);
        }
      }
    }
    return replaced;
  }

  /** Voids records of one segment, according to the journal. */
  discard(segment: number, { generation, from, to }: VoidRange): void {
    const chunks = generation === 0 ? this.#entries : this.#bodies.find(one => one.generation === generation)?.chunks;
    for (let index = from; chunks !== undefined && index <= to; index++) {
      const chunk = chunkWith(chunks, index);
      if (chunk?.segment.number === segment) discard(chunk, index);
    }
  }

  /** Sets the base and the last entry from a statement on disk. The caller must check whether the entries up to it exist. */
  establish(base: LogBase, last: EntryId): void {
    this.base = base;
    this.checkpointedTo = base.last.index;
    this.configurations = this.configurations.filter(index => index > base.last.index);
    if (this.lastIndex > last.index) this.truncate(last.index + 1);
    if (last.index > base.last.index && this.termAt(last.index) !== last.term) this.truncate(last.index);
    this.lastIndex = last.index;
    this.lastTerm = last.term;
  }

  /** Forgets the bodies of transfers that were not installed. */
  abandonPendingBodies(): void {
    for (const { generation } of [...this.#bodies]) {
      if (generation > this.base.generation) this.abandonBodies(generation);
    }
  }

  /** The term of an entry, if it is the base's last one or is in the journal. */
  termAt(index: LogIndex): Term | undefined {
    if (index === this.base.last.index) return this.base.last.term;
    return this.#entryChunk(index)?.term;
  }

  /** The chunk with the valid record for `index`. */
  chunkOf(index: LogIndex): Chunk | undefined {
    for (let i = this.#bodies.length - 1; i >= 0; i--) {
      const { generation, chunks } = this.#bodies[i]!;
      if (generation > this.base.generation) continue;
      const chunk = chunkWith(chunks, index);
      if (chunk !== undefined) return chunk;
    }
    return this.#entryChunk(index);
  }

  locate(index: LogIndex): Location | undefined {
    const chunk = this.chunkOf(index);
    if (chunk === undefined) return undefined;
    const slot = chunk.slotOf(index);
    return {
      group: this.group,
      index,
      term: chunk.term,
      generation: chunk.generation,
      segment: chunk.segment.number,
      position: chunk.positionAt(slot),
      length: chunk.lengthAt(slot),
    };
  }

  /** The entry after which the entries up to `last` have no more than this number of bytes; at least the base. */
  floorWithin(last: LogIndex, bytesMax: number): LogIndex {
    const base = this.base.last.index;
    let bytes = 0;
    for (let i = this.#entries.length - 1; i >= 0; i--) {
      const chunk = this.#entries[i]!;
      if (chunk.last <= base) break;
      for (let slot = chunk.count - 1; slot >= 0; slot--) {
        const index = chunk.indexAt(slot);
        if (index <= base) break;
        if (index > last) continue;
        bytes += chunk.lengthAt(slot);
        if (bytes > bytesMax) return index;
      }
    }
    return base;
  }

  /**
   * The terms of the entries after the base, up to the first gap. A void record is a gap, too. It is after the base only if the record of
   * the snapshot that has replaced it is lost.
   */
  termRuns(): { readonly runs: TermRun[]; readonly missingFrom: LogIndex | undefined } {
    const runs: { term: Term; first: LogIndex; last: LogIndex }[] = [];
    let next = this.base.last.index + 1;
    for (const chunk of this.#entries) {
      if (chunk.last < next) continue;
      const first = next;
      while (chunk.slotOf(next) >= 0) next++;
      if (next === first) break;
      const previous = runs.at(-1);
      if (previous !== undefined && previous.term === chunk.term) previous.last = next - 1;
      else runs.push({ term: chunk.term, first, last: next - 1 });
      if (next <= chunk.last) break;
    }
    return { runs, missingFrom: next <= this.lastIndex ? next : undefined };
  }

  /** Valid records at or below `through`, ascending, with the bodies of installed snapshots. */
  recordsThrough(through: LogIndex): TermRun[] {
    const runs: { term: Term; first: LogIndex; last: LogIndex }[] = [];
    for (const chunk of this.chunks()) {
      if (chunk.generation > this.base.generation) continue;
      let previous: (typeof runs)[number] | undefined;
      for (let slot = 0; slot < chunk.count; slot++) {
        const index = chunk.indexAt(slot);
        if (index > through) break;
        if (chunk.isVoidAt(slot) || chunk.lengthAt(slot) === 0) continue;
        if (previous?.last === index - 1) {
          previous.last = index;
          continue;
        }
        previous = { term: chunk.term, first: index, last: index };
        runs.push(previous);
      }
    }
    return runs.sort((a, b) => a.first - b.first);
  }

  /** Whether the log itself still needs a record of this chunk, apart from live messages at or below the base. */
  needs(chunk: Chunk): boolean {
    if (chunk.count === 0) return false;
    return chunk.generation === 0 ? chunk.last > this.base.last.index : chunk.generation > this.base.generation;
  }

  /** Forgets all records in a segment that is deleted. */
  removeSegment(segment: Segment): void {
    remove(this.#entries, segment);
    for (const bodies of this.#bodies) remove(bodies.chunks, segment);
    for (let i = this.#bodies.length - 1; i >= 0; i--) {
      if (this.#bodies[i]!.chunks.length === 0) this.#bodies.splice(i, 1);
    }
  }

  /** Forgets all records, because the group has left this node. */
  drop(): void {
    const chunks = [...this.#entries, ...this.#bodies.flatMap(bodies => bodies.chunks)];
    for (const chunk of chunks) {
      detach(chunk, chunk.first);
      chunk.segment.usages.delete(this.group);
    }
  }

  /** All chunks of entries and bodies. */
  *chunks(): Generator<Chunk> {
    yield* this.#entries;
    for (const bodies of this.#bodies) yield* bodies.chunks;
  }

  /** Truncates the log after an index. Bodies of a transfer that is in progress stay, because they belong to another log. */
  #forgetBehind(index: LogIndex): void {
    const installed = this.#bodies.filter(({ generation }) => generation <= this.base.generation);
    for (const chunks of [this.#entries, ...installed.map(({ chunks }) => chunks)]) {
      while (chunks.length > 0 && chunks.at(-1)!.last > index) {
        const chunk = chunks.at(-1)!;
        detach(chunk, index + 1);
        if (chunk.count > 0) break;
        chunks.pop();
      }
    }
    this.configurations = [];
    this.checkpointedTo = 0;
    this.lastIndex = 0;
    this.lastTerm = 0;
  }

  #entryChunk(index: LogIndex): Chunk | undefined {
    return chunkWith(this.#entries, index);
  }

  /** Voids the records of an index in these older lists, because a body has replaced them. */
  #replace(older: readonly (readonly Chunk[])[], index: LogIndex, replaced: Map<Segment, VoidRange[]>): void {
    for (const chunks of older) {
      const chunk = chunkWith(chunks, index);
      if (chunk === undefined) continue;
      discard(chunk, index);
      const ranges = replaced.getOrInsertComputed(chunk.segment, () => []);
      addRange(ranges, { group: this.group, generation: chunk.generation, from: index, to: index });
    }
  }
}

function addTo(chunks: Chunk[], segment: Segment, group: GroupId, record: PlacedRecord): void {
  const { generation, index, term } = record;
  let chunk = chunks.at(-1);
  const follows = chunk !== undefined && (generation !== 0 || index === chunk.last + 1);
  if (chunk === undefined || !follows || chunk.segment !== segment || chunk.term !== term) {
    const usage = segment.usageOf(group);
    chunk = new Chunk(segment, usage, generation, term, index);
    usage.chunks.push(chunk);
    chunks.push(chunk);
  }
  chunk.push(index, record.position, record.length);
}

/**
 * The chunk with a valid record of `index` in an ascending list. The last chunk is checked first, because most requests are for the newest
 * entries.
 */
function chunkWith(chunks: readonly Chunk[], index: LogIndex): Chunk | undefined {
  let low = 0;
  let high = chunks.length - 1;
  if (high < 0) return undefined;
  if (chunks[high]!.first > index) {
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (chunks[middle]!.first <= index) low = middle;
      else high = middle - 1;
    }
    high = low;
  }
  const chunk = chunks[high]!;
  return chunk.slotOf(index) >= 0 ? chunk : undefined;
}

/** Truncates a chunk, and notes the void records if the index of a sealed segment still lists them. */
function detach(chunk: Chunk, from: LogIndex): void {
  const { last } = chunk;
  chunk.truncate(from);
  if (chunk.count === 0) chunk.usage.chunks.splice(chunk.usage.chunks.indexOf(chunk), 1);
  noteVoid(chunk, Math.max(from, chunk.first), last);
}

function discard(chunk: Chunk, index: LogIndex): void {
  chunk.discard(index);
  noteVoid(chunk, index, index);
}

function noteVoid(chunk: Chunk, from: LogIndex, to: LogIndex): void {
  const { segment, generation, usage } = chunk;
  if (segment.isSealed && from <= to) addRange(segment.voids, { group: usage.group, generation, from, to });
}

/** Adds a range, or extends the last one if the new one directly follows it. */
function addRange(ranges: VoidRange[], { group, generation, from, to }: VoidRange): void {
  const previous = ranges.at(-1);
  const extendsIt = previous?.group === group && previous.generation === generation && previous.to + 1 === from;
  if (extendsIt) ranges.pop();
  ranges.push({ group, generation, from: extendsIt ? previous.from : from, to });
}

function remove(chunks: Chunk[], segment: Segment): void {
  let kept = 0;
  for (const chunk of chunks) if (chunk.segment !== segment) chunks[kept++] = chunk;
  chunks.length = kept;
}
