import type { QueuedPage } from '../../broker/operators/queued-message.ts';
import { digestOf } from '../../lib/digest.ts';
import { decodeMessageBlock } from '../../message/message-block.ts';
import { trackedIdOf } from '../../message/properties.ts';
import { ReferenceState } from '../../queue/pages/chunk-storage.ts';
import type { ReferenceChunk } from '../../queue/pages/reference-chunks.ts';
import type { SlotFilter } from '../../queue/views/browse.ts';

/**
 * Each cancellation searches a dead-letter queue for its job, but a queue without `x-track` knows no ids. So the leader keeps a hash of
 * the job id of each message that such a search has read. Later searches read only the messages with their hash, and those without one.
 *
 * A hash counts only while its reference has the same body, so no change of a queue has to update the index. The index takes 16 bytes for
 * each reference, and is freed with the chunk or the leadership.
 */

const UNREAD = 0;
const hashOf = (id: string): number => digestOf(id)[0] | 1;

/** By slot: the address of a body, and the hash of its job id. */
interface Columns {
  readonly entries: Float64Array;
  readonly positions: Uint32Array;
  readonly hashes: Int32Array;
}

type Read = (filter: SlotFilter) => Promise<QueuedPage | undefined>;
/** `skipped`: the number of messages that are left out because they belong to other jobs. */
export type FilteredPage = QueuedPage & { readonly skipped?: number };

/** The index of one leader. */
export class JobIndex {
  readonly #chunks = new WeakMap<ReferenceChunk, Columns>();
  #lastTurn: Promise<unknown> = Promise.resolve();

  /**
   * Reads the next messages that may belong to a job, but no chunk behind `skippedMax` others. Searches take turns, so that they share the
   * work of the first reading.
   */
  page(id: string, skippedMax: number, read: Read): Promise<FilteredPage | undefined> {
    const page = this.#lastTurn.then(() => this.#page(hashOf(id), skippedMax, read));
    const pause = () => new Promise(resolve => setImmediate(resolve));
    this.#lastTurn = page.then(pause, pause);
    return page;
  }

  async #page(wanted: number, skippedMax: number, read: Read): Promise<FilteredPage | undefined> {
    const unread = new Map<number, { readonly hashes: Int32Array; readonly slot: number }>();
    let skipped = 0;
    const page = await read((chunk, isPurged) => {
      if (skipped >= skippedMax) return () => false;
      const stored = chunk.storage!;
      const { entries, positions, hashes } = this.#columnsOf(chunk);
      return slot => {
        if (stored.states[slot] === ReferenceState.gone) return false;
        if (entries[slot] !== stored.entries[slot] || positions[slot] !== stored.positions[slot]) {
          entries[slot] = stored.entries[slot]!;
          positions[slot] = stored.positions[slot]!;
          hashes[slot] = UNREAD;
        }
        if (hashes[slot] === UNREAD) unread.set(chunk.positionAt(slot), { hashes, slot });
        else if (hashes[slot] !== wanted && !isPurged) skipped++;
        return hashes[slot] === UNREAD || hashes[slot] === wanted;
      };
    });
    for (const { position, block } of page?.rows ?? []) {
      const place = unread.get(position);
      if (place) place.hashes[place.slot] = hashOf(trackedIdOf(decodeMessageBlock(block).properties) ?? '');
    }
    return page && { ...page, skipped };
  }

  #columnsOf(chunk: ReferenceChunk): Columns {
    const known = this.#chunks.get(chunk);
    if (known !== undefined && known.hashes.length >= chunk.slots) return known;
    const length = chunk.storage?.entries.length ?? 0;
    const columns = {
      entries: new Float64Array(length),
      positions: new Uint32Array(length),
      hashes: new Int32Array(length),
    };
    this.#chunks.set(chunk, columns);
    return columns;
  }
}
