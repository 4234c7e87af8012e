import type { LogIndex } from '../../lib/ids.ts';
import type { Pause } from '../../lib/pause.ts';
import type { BodyPiece, LiveReferences } from '../../raft/bodies.ts';
import type { TermRun } from '../../raft/ready.ts';

/** An entry with messages that still exist. `stragglers` are their bodies, if the journal no longer has the entry's record. */
export interface LivingBody {
  readonly entry: LogIndex;
  readonly stragglers: readonly BodyPiece[] | undefined;
}

export function isAmong(references: Iterable<LiveReferences>, { entry, position }: Omit<BodyPiece, 'length'>): boolean {
  for (const { entries, positions } of references) {
    if (entries.some((one, i) => one === entry && positions[i] === position)) return true;
  }
  return false;
}

/** Entries are collected and sorted in blocks of this many, because each step on a large collection would hold the event loop. */
const BLOCK_ENTRIES = 8_192;
/** A listed straggler takes some hundred bytes, so further blocks wait for the next search of the machine when there are this many. */
const LISTED_STRAGGLERS_MAX = 50_000;

interface Block {
  readonly first: LogIndex;
  /** One bit for each entry, which is set if the entry has a living message and the journal has its record. */
  readonly records: Uint8Array;
  /** The number of living messages of the other entries. */
  stragglers: number;
}

export interface LivingBodiesSource {
  /** Returns the living messages of the entries from `first` through `last`. */
  readonly liveReferences: (first: LogIndex, last: LogIndex) => Iterable<LiveReferences>;
  readonly isInJournal: (entry: LogIndex) => boolean;
  /** Called between two pieces; resolves when the work may continue (R10). */
  readonly pause: Pause;
}

const firstOfBlock = (entry: LogIndex): LogIndex => entry - (entry % BLOCK_ENTRIES);

/**
 * Finds the bodies that a snapshot needs. The result lists them by ascending entry, one block at a time, because a list of all would be
 * several times as large as the machine. A message that is removed in the meantime may be missing, although the snapshot's pages refer to
 * it. The removal is committed, so a replica applies it before it leads, and a standby uses no recovery point from that time (R35).
 */
export async function gatherLivingBodies(
  through: LogIndex,
  source: LivingBodiesSource,
): Promise<AsyncIterable<readonly LivingBody[]>> {
  const blocks = new Map<LogIndex, Block>();
  const emptyBlock = (first: LogIndex): Block => ({ first, records: new Uint8Array(BLOCK_ENTRIES / 8), stragglers: 0 });
  for (const { entries } of source.liveReferences(0, through)) {
    for (const entry of entries) {
      const first = firstOfBlock(entry);
      const block = blocks.getOrInsertComputed(first, () => emptyBlock(first));
      if (isMarked(block, entry)) continue;
      if (source.isInJournal(entry)) block.records[(entry - first) >> 3]! |= 1 << ((entry - first) & 7);
      else block.stragglers++;
    }
    await source.pause();
  }
  const ascending = [...blocks.values()].sort((a, b) => a.first - b.first);
  return listBodies(ascending, through, source);
}

const isMarked = ({ first, records }: Block, entry: LogIndex): boolean =>
  (records[(entry - first) >> 3]! & (1 << ((entry - first) & 7))) !== 0;

async function* listBodies(
  blocks: readonly Block[],
  through: LogIndex,
  source: LivingBodiesSource,
): AsyncGenerator<readonly LivingBody[]> {
  let stragglers: Stragglers = new Map();
  let listedThrough = -1;
  for (const [at, block] of blocks.entries()) {
    if (block.stragglers > 0 && block.first > listedThrough) {
      let end = at;
      for (let count = 0; end < blocks.length && count < LISTED_STRAGGLERS_MAX; end++) count += blocks[end]!.stragglers;
      listedThrough = Math.min(through, blocks[end - 1]!.first + BLOCK_ENTRIES - 1);
      stragglers = await listStragglers(blocks.slice(at, end), listedThrough, source);
    }
    const bodies: LivingBody[] = [];
    for (let entry = block.first; entry < block.first + BLOCK_ENTRIES && entry <= through; entry++) {
      if (isMarked(block, entry)) bodies.push({ entry, stragglers: undefined });
      else if (stragglers.has(entry)) bodies.push({ entry, stragglers: [...stragglers.get(entry)!.values()] });
    }
    yield bodies;
    await source.pause();
  }
}

/** By entry and position. */
type Stragglers = Map<LogIndex, Map<number, BodyPiece>>;

/** Lists the living messages of the entries that are not marked. The journal is not asked again, so that no entry is left out of both. */
async function listStragglers(
  blocks: readonly Block[],
  last: LogIndex,
  source: LivingBodiesSource,
): Promise<Stragglers> {
  const byFirst = new Map(blocks.map(block => [block.first, block]));
  const stragglers: Stragglers = new Map();
  for (const { entries, positions, lengths } of source.liveReferences(blocks[0]!.first, last)) {
    for (const [i, entry] of entries.entries()) {
      const block = byFirst.get(firstOfBlock(entry));
      if (block === undefined || isMarked(block, entry)) continue;
      const position = positions[i]!;
      stragglers.getOrInsertComputed(entry, () => new Map()).set(position, { entry, position, length: lengths[i]! });
    }
    await source.pause();
  }
  return stragglers;
}

/** Ranges of records that a follower has, for lookups by index. */
export class HeldEntries {
  readonly #runs: readonly TermRun[];

  constructor(runs: readonly TermRun[]) {
    this.#runs = [...runs].sort((a, b) => a.first - b.first);
  }

  has(index: LogIndex, term: number): boolean {
    let low = 0;
    let high = this.#runs.length - 1;
    while (low <= high) {
      const middle = (low + high) >> 1;
      const run = this.#runs[middle]!;
      if (run.last < index) low = middle + 1;
      else if (run.first > index) high = middle - 1;
      else return run.term === term;
    }
    return false;
  }
}
