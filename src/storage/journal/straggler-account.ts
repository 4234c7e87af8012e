import type { GroupId, LogIndex } from '../../lib/ids.ts';
import type { EntryRange, SweepWanted } from '../../raft/log-store.ts';

interface Balance {
  liveBytes: number;
  /** The size of messages that have left since the last sweep began, and the blocks of their entries. */
  deadBytes: number;
  readonly deadBlocks: Set<number>;
  /** The size of messages that have left since the last sweep of all entries became due. */
  leftBytes: number;
  /** The entry from which on dead messages of unknown size may be stored, as after a start or a snapshot. */
  unsweptFrom: LogIndex;
}

const BLOCK_ENTRIES = 256;
/** A sweep is due when this share of the live bytes is dead. */
const DEAD_SHARE = 1 / 8;
/** If the disk is short, a sweep is due at this share of the usual minimum, however much is alive. */
const SHORT_SHARE = 1 / 8;
const NO_END = Number.POSITIVE_INFINITY;

const newBalance = (unsweptFrom: LogIndex): Balance => ({
  liveBytes: 0,
  deadBytes: 0,
  deadBlocks: new Set(),
  leftBytes: 0,
  unsweptFrom,
});

/**
 * The live and the dead bytes of the messages that were moved out of the journal (R13), by group. The account only says when and where a
 * sweep looks; the machine decides which stragglers are dead.
 */
export class StragglerAccount {
  readonly #balances = new Map<GroupId, Balance>();
  readonly #deadBytesMin: number;

  /** `deadBytesMin`: fewer dead bytes are not worth a sweep. */
  constructor(deadBytesMin: number) {
    this.#deadBytesMin = deadBytesMin;
  }

  liveBytesOf(group: GroupId): number {
    return this.#balanceOf(group).liveBytes;
  }

  add(group: GroupId, bytes: number): void {
    this.#balanceOf(group).liveBytes += bytes;
  }

  release(group: GroupId, index: LogIndex, bytes: number): void {
    const balance = this.#balanceOf(group);
    balance.liveBytes -= bytes;
    balance.deadBytes += bytes;
    balance.leftBytes += bytes;
    balance.deadBlocks.add(Math.floor(index / BLOCK_ENTRIES));
  }

  /** Restarts the account of a group, after a restart or a snapshot. Dead messages may then still be stored. */
  reset(group: GroupId): void {
    this.#balances.set(group, newBalance(0));
  }

  /** The groups whose sweeps are due. The one with the most dead bytes comes first. */
  sweepsWanted(isDiskShort: boolean): SweepWanted[] {
    const wanted = [...this.#balances].flatMap(([group, { liveBytes, deadBytes, unsweptFrom }]) => {
      const min = isDiskShort ? this.#deadBytesMin * SHORT_SHARE : Math.max(this.#deadBytesMin, liveBytes * DEAD_SHARE);
      if (deadBytes > min) return [{ group, deadBytes }];
      return unsweptFrom < NO_END ? [{ group, deadBytes: 0 }] : [];
    });
    return wanted.sort((a, b) => b.deadBytes - a.deadBytes);
  }

  /** Notes that a sweep begins, and returns the entries in which it must look, ascending. Messages that leave later count for the next one. */
  sweeping({ group, deadBytes }: SweepWanted): EntryRange[] {
    const balance = this.#balanceOf(group);
    if (deadBytes === 0) {
      const first = balance.unsweptFrom;
      balance.unsweptFrom = NO_END;
      return [{ first, last: NO_END }];
    }
    // A message that leaves between its copy and the end of its segment is in no block, so some sweeps look everywhere.
    if (balance.leftBytes >= balance.liveBytes) {
      balance.leftBytes = 0;
      balance.unsweptFrom = 0;
    }
    const blocks = [...balance.deadBlocks].sort((a, b) => a - b);
    balance.deadBytes = 0;
    balance.deadBlocks.clear();
    return blocks.map(block => ({ first: block * BLOCK_ENTRIES, last: (block + 1) * BLOCK_ENTRIES - 1 }));
  }

  /** Leaves the entries from this one on to a later sweep. */
  postponed(group: GroupId, from: LogIndex): void {
    const balance = this.#balanceOf(group);
    balance.unsweptFrom = Math.min(balance.unsweptFrom, from);
  }

  #balanceOf(group: GroupId): Balance {
    return this.#balances.getOrInsertComputed(group, () => newBalance(NO_END));
  }
}
