import type { GroupId, LogIndex, NodeId } from '../../lib/ids.ts';
import type { Checkpointable, CheckpointCut } from '../../raft/checkpoint.ts';
import type { EntryId } from '../../raft/messages.ts';
import type { Raft } from '../../raft/raft.ts';
import type { NodeStore } from './node-store.ts';
import type { Offered } from './snapshot-source.ts';
import { baseOf, type TrailingWindow } from './trailing-window.ts';

/**
 * A replica could restore its machine by applying the whole log, but then the log could never be shortened. A
 * checkpoint stores the state at one entry in the key-value store (R14). The state is divided into pages, and only the
 * changed ones are written. The machine keeps applying entries meanwhile: a page that changes before it was written is
 * copied first.
 *
 * The journal and the key-value store are synced separately, so only this order is safe:
 *
 * 1. The journal is durable up to the entry of the checkpoint.
 * 2. The pages are written, with pauses, because confirms wait for the same disk.
 * 3. The checkpoint is finished and synced. Until then, a restart finds the previous one.
 * 4. The base of the log advances. Some entries stay for followers that are a little behind (`trailing-window.ts`),
 *    and for standbys, because a snapshot would replace their recovery points (R35).
 *
 * A checkpoint has no bodies. They stay in their entries below the base, until `journal-cleaner.ts` moves them.
 */

/** After each piece of a checkpoint, the disk is left to other work for this many times the duration of the piece. */
const PAUSE_FACTOR = 3;
const PAUSE_MS_MAX = 100;
const NO_ROOM_WANTED: TrailingWindow['wanted'] = { through: 0, isUrgent: false };

export interface CheckpointerOptions {
  /** A checkpoint is due after this many applied entries or bytes, or when changes have waited for `idleMs`. */
  readonly entries: number;
  readonly bytes: number;
  readonly idleMs: number;
  /** The maximum number of applied entries, and of their bytes, that stay in the log for followers that restart (R13). */
  readonly trailingEntries: number;
  readonly trailingBytesMax: number;
  /** The maximum number of bytes that stay while an active follower needs them. */
  readonly catchUpBytesMax: number;
  /** The size of the pages that are encoded before the event loop gets a turn (R10). */
  readonly pageBytes: number;
}

/**
 * Returns lower limits for some replicas. Otherwise groups with the same load, and all replicas of a group, would write their checkpoints
 * at the same moment.
 */
export function staggeredLimits(options: CheckpointerOptions, group: GroupId, node: NodeId): CheckpointerOptions {
  const share = 1 - ((5 * group + 3 * node) % 8) / 16;
  const { entries, bytes, idleMs } = options;
  return { ...options, entries: Math.ceil(entries * share), bytes: bytes * share, idleMs: idleMs * share };
}

export interface CheckpointerDependencies {
  readonly driver: {
    readonly group: GroupId;
    readonly applied: EntryId;
    readonly appliedBytes: number;
    readonly raft: Raft;
  };
  readonly machine: Checkpointable & { readonly applied: LogIndex };
  readonly store: NodeStore;
  /** Returns the part of the log that is kept because a snapshot is being sent to a follower. */
  readonly offered: () => Offered | undefined;
  /** Returns the entry after which the log is kept for standbys; infinity if nothing is kept. */
  readonly keptForStandbys: () => LogIndex;
  readonly monotonicMs: () => number;
  readonly pause: (delayMs: number) => Promise<void>;
}

/** Writes the checkpoints of one group's machine, and moves the base of the log past them. */
export class Checkpointer {
  readonly #options: CheckpointerOptions;
  readonly #deps: CheckpointerDependencies;
  #last: LogIndex;
  #lastBytes: number;
  #lastMs: number;
  /** The entry that the base of the log must reach, and whether followers are disregarded. */
  #wanted: TrailingWindow['wanted'] = NO_ROOM_WANTED;
  /** The entry that a checkpoint must cover soon. */
  #awaited: LogIndex = 0;
  #running: Promise<void> | undefined;
  #isSuspended = false;

  constructor(options: CheckpointerOptions, deps: CheckpointerDependencies) {
    this.#options = options;
    this.#deps = deps;
    this.#last = deps.machine.applied;
    this.#lastBytes = deps.driver.appliedBytes;
    this.#lastMs = deps.monotonicMs();
  }

  /** The last entry that a durable checkpoint covers. */
  get covered(): LogIndex {
    return this.#last;
  }

  /**
   * Called when the journal needs the space of entries up to this one (R13): checkpoint and base move past it as soon as it is applied.
   * Unless it is urgent, entries that active followers still need are kept.
   */
  makeRoom(through: LogIndex, isUrgent: boolean): void {
    this.#wanted = { through, isUrgent };
  }

  /** Called when dead stragglers wait for a checkpoint of this entry. */
  cover(through: LogIndex): void {
    this.#awaited = through;
  }

  tick(): void {
    if (this.#running !== undefined || this.#isSuspended) return;
    if (!this.#isDue()) {
      if (this.#wanted.through > 0) this.#advanceBase(this.#last);
      return;
    }
    this.#running = this.#checkpoint().finally(() => {
      this.#running = undefined;
      this.#lastMs = this.#deps.monotonicMs();
    });
  }

  /** Starts no more checkpoints until `resume`. Resolves when the current one is finished. */
  async suspend(): Promise<void> {
    this.#isSuspended = true;
    await this.#running;
  }

  /** `isReplaced`: the machine was replaced by another one, whose checkpoint is already stored. */
  resume({ isReplaced }: { readonly isReplaced: boolean }): void {
    this.#isSuspended = false;
    if (!isReplaced) return;
    this.#last = this.#deps.machine.applied;
    this.#lastBytes = this.#deps.driver.appliedBytes;
  }

  /** A cut is at the last entry that changed the machine, or at the last applied entry if the journal needs the space up to there. */
  get #cutIndex(): LogIndex {
    const { machine, driver } = this.#deps;
    return this.#wanted.through > machine.applied ? driver.applied.index : machine.applied;
  }

  /** The entries up to a cut must be durable in this node's own journal. */
  #isDue(): boolean {
    const { driver, monotonicMs } = this.#deps;
    const { entries, bytes, idleMs } = this.#options;
    const index = this.#cutIndex;
    const behind = index - this.#last;
    if (behind <= 0 || driver.raft.durable < index) return false;
    if (Math.max(this.#wanted.through, this.#awaited) > this.#last) return true;
    if (behind >= entries || driver.appliedBytes - this.#lastBytes >= bytes) return true;
    return monotonicMs() - this.#lastMs >= idleMs;
  }

  async #checkpoint(): Promise<void> {
    const { machine, driver, store, monotonicMs, pause } = this.#deps;
    const { raft, group } = driver;
    const index = this.#cutIndex;
    const term = raft.termAt(index);
    if (term === undefined) return;
    const at = { index, term };
    const bytes = driver.appliedBytes;
    const cut: CheckpointCut = machine.cut('changes', at);
    const writer = store.beginCheckpoint(group, store.generationOf(group), at);
    for (let pages = cut.nextPages(this.#options.pageBytes); pages.length > 0;) {
      const startMs = monotonicMs();
      await writer.add(pages);
      pages = cut.nextPages(this.#options.pageBytes);
      // Pauses, because confirms wait for the same disk, and all replicas write their checkpoints at about the same entry.
      const isAwaited = this.#isSuspended || this.#wanted.isUrgent;
      if (pages.length > 0 && !isAwaited) await pause(Math.min(PAUSE_MS_MAX, PAUSE_FACTOR * (monotonicMs() - startMs)));
    }
    await writer.finish();
    cut.completed();
    store.journal.checkpointed(group, index);
    this.#last = index;
    this.#lastBytes = bytes;
    this.#advanceBase(index);
  }

  #advanceBase(checkpointed: LogIndex): void {
    const { driver, store, offered, keptForStandbys } = this.#deps;
    const { raft, group } = driver;
    const kept = keptForStandbys();
    if (kept <= raft.base.index) return;
    const { trailingEntries, trailingBytesMax, catchUpBytesMax } = this.#options;
    const awaited = offered();
    const unneeded = baseOf({
      checkpointed,
      wanted: this.#wanted,
      entries: trailingEntries,
      restartFloor: store.floorWithin(group, checkpointed, trailingBytesMax),
      catchUpFloor: store.floorWithin(group, checkpointed, awaited?.bytesMax ?? catchUpBytesMax),
      followers: raft.status().peers,
      offered: awaited?.index,
    });
    const index = Math.min(unneeded, kept);
    if (this.#wanted.through <= index) this.#wanted = NO_ROOM_WANTED;
    const term = raft.termAt(index);
    if (index <= raft.base.index || term === undefined) return;
    const last = { index, term };
    const base = { last, membership: raft.membershipAt(index), generation: store.generationOf(group) };
    // The order matters: Raft must not request entries that the journal has given up.
    raft.compactTo(last);
    store.journal.append({ group, hardState: undefined, entries: [], base }, () => {});
  }
}
