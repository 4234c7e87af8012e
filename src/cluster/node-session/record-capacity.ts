import type { QueueHome } from '../../broker/records/topology-records.ts';
import type { QueueId } from '../../lib/ids.ts';
import type { Logger } from '../../lib/logger.ts';
import { OLDEST_VERSION, VERSIONS } from '../../lib/versions.ts';
import type { CommandOf } from '../../queue/commands/command-table.ts';
import { historyId, isHistory } from '../../queue/commands/histories.ts';
import { NEVER } from '../../queue/commands/shard-time.ts';
import { MESSAGE_MEMORY_BYTES } from '../../queue/rules/managing/queue-counts.ts';
import type { ShardReader } from '../../queue/shard-reader.ts';
import { type QueueMemory, recordBytesOf } from '../../queue/views/memory-view.ts';
import { idBytesMax, safeIdBytes } from './id-capacity.ts';

/**
 * Job states, results and history entries grow up to a budget; then each new one replaces an old one (R30). Only this node knows all of
 * its replicas, so it chooses the queues, and asks their leaders for a `drop-records`. So all replicas drop the same records.
 *
 * - The virtual host with most records gives first, from its largest queue. States, results and history go together, by age.
 * - Records from the disk, from a snapshot or from catching up are not new. If they exceed the budget, their size takes its place.
 * - Deduplication ids count, but are never dropped. A queue with too many is asked to refuse new ones (`id-capacity.ts`).
 * - Near the budget, leaders bundle all streams and histories that they can (R40).
 */

const NEAR_SHARE = 0.9;
/** One round cuts at most this number of queues. A cut frees about a quarter of their records, and at most about this size. */
const CUTS_MAX = 32;
const CUT_BYTES = 512 * 1024;
/** Measuring looks at each queue. So it waits until records that grow at full speed could be at their budget. */
const GROWTH_BYTES_PER_MS = 16 * 1024;
const PAUSE_MS_MAX = 10_000;
/** A leader may miss a request, or be missing. The next round then begins after this time. */
const ROUND_MS_MAX = 1_000;
/** After this number of such rounds in a row, the other shards give instead, for `ASIDE_MS`. */
const MISSED_ROUNDS_MAX = 10;
const ASIDE_MS = 10_000;
/** The histories of a shard that has bundled nothing for this time are cut like those that cannot be bundled. */
const BUNDLING_MS_MAX = 5_000;
/** A queue refuses new ids for this time after a node has asked. A node without capacity asks again after `ROUND_MS_MAX`. */
const REFUSAL_MS = 5_000;

interface HostedShard {
  readonly home: QueueHome;
  readonly machine: Pick<ShardReader, 'version' | 'queueMemories' | 'nextCutMs' | 'streamView' | 'largeStreams'>;
}

export interface RecordCut {
  readonly home: QueueHome;
  readonly command: CommandOf<'drop-records' | 'refuse-ids'>;
}

export interface RecordCapacityDependencies {
  /** The shards with a replica on this node, and the home of its volatile queues. */
  readonly shards: () => Iterable<HostedShard>;
  /** Changes while a replica loads its state or catches up. */
  readonly loaded: () => string;
  /** See `MemoryAlarm`. */
  readonly memory: { readonly recordBudget?: number; readonly isTight?: boolean };
  /** Asks the leader of the home to propose the command. */
  readonly ask: (cut: RecordCut) => void;
  /** Asks the leader of the shard to bundle small streams and histories, too. */
  readonly hurry: (home: QueueHome) => void;
  /** See `BundleSizes`. */
  readonly referencesMax: number;
  readonly monotonicMs: () => number;
  readonly logger: Pick<Logger, 'warn'>;
}

/** The records of one queue. A history with bundles is a pile of its own. */
interface Pile extends HostedShard {
  readonly queue: QueueId;
  readonly vhost: string;
  bytes: number;
  /** A cut would drop a history that is about to get its first bundle. */
  readonly mustWait?: boolean;
}

const sizeOf = (piles: readonly Pick<Pile, 'bytes'>[]): number => piles.reduce((sum, { bytes }) => sum + bytes, 0);
const largest = <One extends { readonly bytes: number }>(all: readonly One[]): One =>
  all.reduce((most, one) => (one.bytes > most.bytes ? one : most));

/** The piles that must give in order to free this size, the first one first. Reduces their `bytes`. */
function givers(all: readonly Pile[], surplusBytes: number): Set<Pile> {
  const byVhost = new Map<string, Pile[]>();
  for (const pile of all) byVhost.getOrInsertComputed(pile.vhost, () => []).push(pile);
  const vhosts = Array.from(byVhost.values(), piles => ({ piles, bytes: sizeOf(piles) }));
  const chosen = new Set<Pile>();
  for (let cuts = 0, left = surplusBytes; cuts < CUTS_MAX && left > 0 && all.length > 0; cuts++) {
    const vhost = largest(vhosts);
    const pile = largest(vhost.piles);
    const bytes = Math.min(pile.bytes / 4, CUT_BYTES);
    for (const giver of [pile, vhost]) giver.bytes -= bytes;
    left -= bytes;
    chosen.add(pile);
  }
  return chosen;
}

/** Measures the memory of the queues on this node, and has their oldest records dropped. */
export class RecordCapacity {
  readonly #deps: RecordCapacityDependencies;
  #isNear = false;
  #isCutting = false;
  #loaded: string | undefined;
  /** The size of the records after loading, until they fall below the budget. */
  #foundBytes = 0;
  #nextMeasureMs = 0;
  #missedRounds = 0;
  #nextHurryMs = 0;
  #nextRefusalMs = 0;
  /** During a cut: the number of bundled messages in each shard's histories, and when it last grew. */
  readonly #bundled = new Map<HostedShard['machine'], { readonly count: number; readonly grownMs: number }>();
  readonly #asideUntilMs = new WeakMap<HostedShard['machine'], number>();
  /** The first cut of the last round. */
  #awaited: { readonly pile: Pile; readonly throughMs: number; readonly untilMs: number } | undefined;

  constructor(deps: RecordCapacityDependencies) {
    this.#deps = deps;
  }

  *queues(): IterableIterator<QueueMemory> {
    for (const { machine } of this.#deps.shards()) yield* machine.queueMemories();
  }

  /** The memory of all records. */
  measure(): number {
    let bytes = 0;
    for (const memory of this.queues()) bytes += recordBytesOf(memory);
    return bytes;
  }

  /** The size up to which the records grow. */
  get bytesMax(): number {
    return Math.max(this.#deps.memory.recordBudget ?? Number.POSITIVE_INFINITY, this.#foundBytes);
  }

  isNearBudget(bytes = this.measure()): boolean {
    return bytes >= this.bytesMax * NEAR_SHARE;
  }

  tick(): void {
    const { hurry, shards, memory, monotonicMs } = this.#deps;
    const nowMs = monotonicMs();
    if ((memory.isTight || this.#isNear) && nowMs >= this.#nextHurryMs) {
      this.#nextHurryMs = nowMs + ROUND_MS_MAX;
      for (const { home } of shards()) hurry(home);
    }
    if (nowMs < this.#nextMeasureMs || !this.#endRound()) return;
    const [bytes, loaded] = [this.measure(), this.#deps.loaded()];
    if (bytes < (memory.recordBudget ?? Number.POSITIVE_INFINITY)) this.#foundBytes = 0;
    else if (loaded !== this.#loaded) this.#foundBytes = Math.max(this.#foundBytes, bytes);
    this.#loaded = loaded;
    this.#isNear = this.isNearBudget(bytes);
    this.#isCutting &&= this.#isNear;
    const idBytes = this.#limitIds(nowMs);
    if (bytes > this.bytesMax) this.#cut(nowMs, idBytes);
    else this.#bundled.clear();
    const freeBytes = Math.min(this.bytesMax - bytes, safeIdBytes(this.bytesMax) - idBytes);
    const pauseMs = Math.max(ROUND_MS_MAX, freeBytes / GROWTH_BYTES_PER_MS);
    if (this.#awaited === undefined) this.#nextMeasureMs = nowMs + Math.min(pauseMs, PAUSE_MS_MAX);
  }

  /** Returns the memory of all ids. */
  #limitIds(nowMs: number): number {
    const queues = [...this.#deps.shards()].flatMap(({ home, machine }) =>
      [...machine.queueMemories()].flatMap(({ id, ids }) => (ids > 0 ? { home, machine, queue: id, bytes: ids } : [])),
    );
    const bytesMax = idBytesMax(
      this.bytesMax,
      queues.map(({ bytes }) => bytes),
    );
    const full = queues.filter(({ machine, bytes }) => bytes > bytesMax && machine.version >= VERSIONS.v2_0_0);
    if (full.length > 0 && nowMs >= this.#nextRefusalMs) {
      this.#nextRefusalMs = nowMs + ROUND_MS_MAX;
      for (const { home, queue } of full)
        this.#deps.ask({ home, command: { kind: 'refuse-ids', queue, forMs: REFUSAL_MS } });
    }
    return sizeOf(queues);
  }

  #cut(nowMs: number, idBytes: number): void {
    const { ask, logger } = this.#deps;
    const { bytesMax } = this;
    const all = [...this.#piles()];
    const led = all.filter(({ machine }) => nowMs >= (this.#asideUntilMs.get(machine) ?? 0));
    for (const pile of givers(led, sizeOf(all) + idBytes - bytesMax)) {
      const { home, machine, queue, mustWait } = pile;
      const throughMs = machine.nextCutMs(queue);
      this.#awaited ??= { pile, throughMs, untilMs: nowMs + ROUND_MS_MAX };
      if (throughMs === NEVER || mustWait) continue;
      if (!this.#isCutting)
        logger.warn(
          { bytesMax },
          'low on memory for records: deleting the oldest job states, results and history entries',
        );
      this.#isCutting = true;
      const command = { kind: 'drop-records', queue, areResults: false, throughMs } as const;
      const ofResults = { ...command, areResults: true, throughMs: machine.nextCutMs(queue, true) };
      ask({ home, command });
      if (!isHistory(queue)) ask({ home, command: ofResults });
    }
  }

  /** Returns false while the last round may still be applied. */
  #endRound(): boolean {
    if (this.#awaited === undefined) return true;
    const { pile, throughMs, untilMs } = this.#awaited;
    const nowMs = this.#deps.monotonicMs();
    const isMissed = pile.machine.nextCutMs(pile.queue) === throughMs;
    if (isMissed && nowMs < untilMs) return false;
    this.#missedRounds = isMissed ? this.#missedRounds + 1 : 0;
    if (this.#missedRounds >= MISSED_ROUNDS_MAX) this.#asideUntilMs.set(pile.machine, nowMs + ASIDE_MS);
    this.#awaited = undefined;
    return true;
  }

  #isBundling(machine: HostedShard['machine']): boolean {
    const views = [...machine.largeStreams(Number.POSITIVE_INFINITY)]
      .filter(isHistory)
      .map(id => machine.streamView(id)!);
    const count = views.reduce((sum, { head, firstReference }) => sum + firstReference - head, 0);
    const [last, nowMs] = [this.#bundled.get(machine), this.#deps.monotonicMs()];
    const grownMs = last === undefined || count > last.count ? nowMs : last.grownMs;
    this.#bundled.set(machine, { count, grownMs });
    return nowMs < grownMs + BUNDLING_MS_MAX;
  }

  *#piles(): IterableIterator<Pile> {
    for (const { home, machine } of this.#deps.shards()) {
      // A node has replicas while it waits for the last upgrade to be finished. Earlier releases may still read their logs.
      if (machine.version < OLDEST_VERSION) continue;
      const isBundling = this.#isBundling(machine);
      for (const { id: queue, vhost, states, histories, results } of machine.queueMemories()) {
        const view = histories > 0 ? machine.streamView(historyId(queue)) : undefined;
        const surplus =
          view && isBundling ? Math.max(0, view.tail - view.firstReference - this.#deps.referencesMax) : 0;
        const left = histories - surplus * MESSAGE_MEMORY_BYTES;
        const jobs = states + results;
        const pile = { home, machine, queue, vhost };
        if (view !== undefined && view.head < view.firstReference) {
          yield { ...pile, queue: historyId(queue), bytes: left };
          if (jobs > 0) yield { ...pile, bytes: jobs };
        } else if (jobs + left > 0) yield { ...pile, bytes: jobs + left, mustWait: surplus > 0 };
      }
    }
  }
}
