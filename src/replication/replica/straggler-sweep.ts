import type { LogIndex } from '../../lib/ids.ts';
import type { Logger } from '../../lib/logger.ts';
import type { StragglerRun } from '../../raft/bodies.ts';
import type { SweepWanted } from '../../raft/log-store.ts';
import type { CleanableGroup, JournalCleanerDependencies } from './journal-cleaner.ts';
import type { StragglerId } from './node-store.ts';

export interface SweepOptions {
  readonly periodMs: number;
  /** The number of stragglers that are compared with the machine together. */
  readonly pieceCount: number;
  /** The maximum number of dead stragglers that are remembered until a checkpoint covers their death. */
  readonly deadMax: number;
  readonly sliceMs: number;
}

/** The time between two checks whether a checkpoint was written, and their number after which other groups come first. */
const CHECKPOINT_WAIT_MS = 100;
const CHECKPOINT_WAITS_MAX = 300;
/** A run ends at this size of living stragglers, because a compaction needs free space for their copies. */
const RUN_LIVE_BYTES_MAX = 4 * 1024 * 1024;
/** After this number of runs, a sweep deletes what it has found. */
const RUNS_MAX = 16;
/** While it finds little, a sweep of all entries pauses after each piece for this many times the duration of the piece, up to a limit. */
const PAUSE_FACTOR = 4;
const PAUSE_MS_MAX = 1_000;
/** The length of a straggler to which no message refers. */
const DEAD = -1;

/**
 * Deletes dead stragglers (R13). A restored machine needs every message of its checkpoint, so a straggler is deleted only when a durable
 * checkpoint covers its death. The key-value store frees the space only when it compacts the deleted keys.
 */
export class StragglerSweep {
  readonly #options: SweepOptions;
  readonly #deps: JournalCleanerDependencies;
  readonly #logger: Logger;
  #checkedMs = Number.NEGATIVE_INFINITY;
  #isSweeping = false;
  /** The dead bytes for which the current sweep has begun. */
  #sweptBytes = 0;
  #isStopped = false;

  constructor(options: SweepOptions, deps: JournalCleanerDependencies) {
    this.#options = options;
    this.#deps = deps;
    this.#logger = deps.logger;
  }

  /** The size of the dead stragglers that the current sweep and the due ones delete. */
  get pendingBytes(): number {
    const { store, group } = this.#deps;
    const due = store.sweepsWanted().filter(wanted => group(wanted.group) !== undefined);
    return due.reduce((sum, { deadBytes }) => sum + deadBytes, this.#sweptBytes);
  }

  tick(): void {
    const { store, group, monotonicMs } = this.#deps;
    const nowMs = monotonicMs();
    if (this.#isStopped || this.#isSweeping || nowMs - this.#checkedMs < this.#options.periodMs) return;
    this.#checkedMs = nowMs;
    for (const wanted of store.sweepsWanted()) {
      const found = group(wanted.group);
      if (found === undefined) continue;
      this.#isSweeping = true;
      this.#sweptBytes = wanted.deadBytes;
      this.#sweep(found, wanted)
        .catch(error =>
          this.#logger.error(
            { error: String(error) },
            'could not delete copies of messages that have left their queues',
          ),
        )
        .finally(() => {
          this.#isSweeping = false;
          this.#sweptBytes = 0;
        });
      return;
    }
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #sweep(group: CleanableGroup, wanted: SweepWanted): Promise<void> {
    const { store, monotonicMs, pause } = this.#deps;
    const found = new Findings();
    let next: StragglerId | undefined = FIRST;
    for (const { first, last } of store.sweepBegins(wanted)) {
      if (next !== undefined && next.entry < first) {
        next = { entry: first, position: 0 };
        found.skipTo(next);
      }
      while (next !== undefined && next.entry <= last) {
        const startMs = monotonicMs();
        const piece: readonly StragglerId[] = await store.listStragglers(group.group, next, this.#options.pieceCount);
        if (this.#isOver(group)) return;
        await this.#compare(group, piece, found);
        // Keys may have been deleted after the last one, too.
        if (piece.length === 0 && next.entry < group.applied) found.add({ entry: group.applied, position: 0 }, 0);
        next = piece.length === 0 ? undefined : after(piece.at(-1)!);
        if (found.dead.length >= this.#options.deadMax || found.runs.length >= RUNS_MAX) {
          if (!(await this.#delete(group, found))) return;
        } else if (wanted.deadBytes > 0 || next === undefined) continue;
        // A sweep of all entries can take minutes, so space that is known to be dead comes first.
        else if (this.pendingBytes > 0 && next.entry > first) {
          store.sweepPostponed(group.group, next.entry);
          break;
        } else if (found.dead.length < piece.length)
          await pause(Math.min(PAUSE_MS_MAX, PAUSE_FACTOR * (monotonicMs() - startMs)));
      }
    }
    await this.#delete(group, found);
  }

  /** A replica that is opened again is another object, with its own count of living messages, and gets another sweep. */
  #isOver(group: CleanableGroup): boolean {
    return this.#isStopped || this.#deps.group(group.group) !== group;
  }

  /** Asks the machine which stragglers live. Entries that are not applied here yet belong to a snapshot that is being received. */
  async #compare(group: CleanableGroup, piece: readonly StragglerId[], found: Findings): Promise<void> {
    const { applied } = group;
    const known = piece.filter(({ entry }) => entry <= applied);
    const first = known[0]?.entry;
    if (first === undefined) return;
    const lengthsAt = new Map<LogIndex, Map<number, number>>();
    for (const { entry, position } of known) lengthsAt.getOrInsertComputed(entry, () => new Map()).set(position, DEAD);
    let sliceMs = this.#deps.monotonicMs();
    for (const { entries, positions, lengths } of group.liveReferences(first, known.at(-1)!.entry)) {
      for (let i = 0; i < entries.length; i++) lengthsAt.get(entries[i]!)?.set(positions[i]!, lengths[i]!);
      if (this.#deps.monotonicMs() - sliceMs < this.#options.sliceMs) continue;
      await this.#deps.pause(0);
      sliceMs = this.#deps.monotonicMs();
    }
    for (const straggler of known) found.add(straggler, lengthsAt.get(straggler.entry)!.get(straggler.position)!);
  }

  /** Returns false if the sweep cannot go on. */
  async #delete(group: CleanableGroup, found: Findings): Promise<boolean> {
    const { store, pause } = this.#deps;
    const { dead, runs } = found.take();
    if (dead.length > 0 && !(await this.#isCovered(group))) {
      store.sweepPostponed(group.group, dead[0]!.entry);
      return false;
    }
    for (let at = 0; at < dead.length; at += this.#options.pieceCount) {
      if (this.#isOver(group)) return false;
      await store.deleteStragglers(group.group, dead.slice(at, at + this.#options.pieceCount));
      await pause(0);
    }
    for (const run of runs) if (!this.#isStopped) await store.compactStragglers(group.group, run);
    const about = { group: group.group, messages: dead.length };
    if (dead.length > 0) this.#logger.info(about, 'deleted copies of messages that have left their queues');
    return true;
  }

  /** Asks for a checkpoint of all applied entries, and waits for it. */
  async #isCovered(group: CleanableGroup): Promise<boolean> {
    const { applied } = group;
    group.cover(applied);
    for (let waits = 0; group.covered < applied; waits++) {
      if (waits === CHECKPOINT_WAITS_MAX || this.#isOver(group)) return false;
      await this.#deps.pause(CHECKPOINT_WAIT_MS);
    }
    return true;
  }
}

const FIRST: StragglerId = { entry: 0, position: 0 };
const after = ({ entry, position }: StragglerId): StragglerId => ({ entry, position: position + 1 });

/**
 * Dead stragglers, and the runs that are compacted after their deletion. The runs also cover the gaps between keys, because an earlier
 * sweep may have ended between a deletion and its compaction.
 */
class Findings {
  readonly dead: StragglerId[] = [];
  readonly runs: StragglerRun[] = [];
  /** The current run, and the place at which it begins. */
  #run: StragglerRun | undefined;
  #first = FIRST;

  /** Takes stragglers in ascending order. */
  add(last: StragglerId, length: number): void {
    const { liveCount = 0, liveBytes = 0 } = this.#run ?? {};
    const live =
      length === DEAD ? { liveCount, liveBytes } : { liveCount: liveCount + 1, liveBytes: liveBytes + length };
    if (length === DEAD) this.dead.push(last);
    this.#run = { first: this.#first, last, ...live };
    if (live.liveBytes > RUN_LIVE_BYTES_MAX) this.skipTo(after(last));
  }

  /** Ends the current run. */
  skipTo(first: StragglerId): void {
    if (this.#run !== undefined) this.runs.push(this.#run);
    this.#run = undefined;
    this.#first = first;
  }

  take(): Pick<Findings, 'dead' | 'runs'> {
    if (this.#run !== undefined) this.skipTo(after(this.#run.last));
    return { dead: this.dead.splice(0), runs: this.runs.splice(0) };
  }
}
