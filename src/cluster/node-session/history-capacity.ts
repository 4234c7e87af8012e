import { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import type { GroupId, LogIndex } from '../../lib/ids.ts';
import type { Logger } from '../../lib/logger.ts';
import type { ShardMachine } from '../../queue/shard-machine.ts';

/** The share of all histories' bytes that one cut removes. */
const SHARE = 1 / 20;
/** The pause between two cuts, in which a checkpoint and the deletion of segments free the space. */
const PAUSE_MS = 5_000;

export interface HistoryCapacityOptions {
  /** The journal frees space in segments of this size, so smaller histories are not cut. */
  readonly segmentBytes: number;
}

export interface HistoryCapacityDependencies {
  /** The shards with a replica on this node. */
  readonly shards: () => Iterable<{
    readonly group: GroupId;
    readonly machine: Pick<ShardMachine, 'historyBytes' | 'oldestRemembered'>;
  }>;
  /** Asks the shard's leader to remove messages from its histories that came with this entry or before, as many as one entry may remove. */
  readonly cut: (group: GroupId, through: LogIndex) => void;
  /** The size of dead stragglers whose space is being freed. */
  readonly pendingBytes: () => number;
  readonly monotonicMs: () => number;
  readonly logger: Pick<Logger, 'warn'>;
}

export function encodeCut(through: LogIndex): Uint8Array {
  const out = new ByteWriter(6);
  out.u48(through);
  return out.view();
}

export const decodeCut = (payload: Uint8Array): LogIndex => new ByteReader(payload).u48();

/**
 * Cuts histories while the disk of this node is filling up, before publishers must wait (R18): the largest ones first, and their oldest
 * messages first. Each node decides for itself, because only it knows the size of all its histories.
 */
export class HistoryCapacity {
  readonly #options: HistoryCapacityOptions;
  readonly #deps: HistoryCapacityDependencies;
  /** The bytes that remain when the current cut is done. */
  #keptBytes: number | undefined;
  #pausedUntilMs = 0;

  constructor(options: HistoryCapacityOptions, deps: HistoryCapacityDependencies) {
    this.#options = options;
    this.#deps = deps;
  }

  /** With `keepsLog`, a shortage begins with a pause, in which the log that was kept for standbys or snapshots is deleted. */
  tick(isShort: boolean, keepsLog = false): void {
    const { shards, cut, pendingBytes, monotonicMs, logger } = this.#deps;
    const nowMs = monotonicMs();
    if (!isShort && keepsLog) this.#pausedUntilMs = nowMs + PAUSE_MS;
    if (!isShort || nowMs < this.#pausedUntilMs) return;
    const sizes = [...shards()].map(({ group, machine }) => ({ group, machine, bytes: machine.historyBytes }));
    const bytes = sizes.reduce((sum, shard) => sum + shard.bytes, 0);
    if (bytes < this.#options.segmentBytes || bytes <= (this.#keptBytes ?? 0)) {
      this.#keptBytes = undefined;
      this.#pausedUntilMs = nowMs + PAUSE_MS;
      return;
    }
    if (this.#keptBytes === undefined) {
      // The last cut may be enough. Stragglers take longer than the pause to free their space.
      if (pendingBytes() >= (bytes * SHARE) / 2) return;
      this.#keptBytes = Math.floor(bytes * (1 - SHARE));
      logger.warn({ bytes }, 'low on disk space: deleting the oldest messages from the histories of queues');
    }
    // The leader may need several entries, or miss a request, so the request is repeated until the messages are gone here.
    const { group, machine } = sizes.reduce((largest, shard) => (shard.bytes > largest.bytes ? shard : largest));
    cut(group, machine.oldestRemembered(bytes - this.#keptBytes)!);
  }
}
