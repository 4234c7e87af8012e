import type { QueuedPage } from '../../broker/operators/queued-message.ts';
import { digestOf } from '../../lib/digest.ts';
import { textOf } from '../../message/field-table.ts';
import { KEY_HEADER } from '../../message/job-key.ts';
import { decodeMessageBlock } from '../../message/message-block.ts';
import { decodeProperties, trackedIdOf } from '../../message/properties.ts';
import { ReferenceState } from '../../queue/pages/chunk-storage.ts';
import type { ReferenceChunk } from '../../queue/pages/reference-chunks.ts';
import type { SlotFilter } from '../../queue/views/browse.ts';

/**
 * A search for one job must not read the other messages of its queue from disk. A queue with `x-track` has a digest of each job's id, but
 * other queues, such as dead-letter queues, know no ids. For those, the leader keeps hashes of the id and the key of each message that
 * such a search has read. Later searches read only the messages with their hash, and those without one.
 *
 * A hash counts only while its reference has the same body, so no change of a queue has to update the index. The index takes 20 bytes for
 * each reference, and is freed with the chunk or the leadership.
 */

const UNREAD = 0;
/** A hash is the first word of a digest. It is never `UNREAD`. */
const hashIn = (word: number): number => word | 1;
const hashOf = (id: string | undefined): number => hashIn(id === undefined ? 0 : digestOf(id)[0]);

/** By slot: the address of a body, and the hashes of its job's id and key. */
interface Columns {
  readonly entries: Float64Array;
  readonly positions: Uint32Array;
  readonly ids: Int32Array;
  readonly keys: Int32Array;
}

type Read = (filter: SlotFilter) => Promise<QueuedPage | undefined>;
/** `skipped`: the number of messages that are left out because they belong to other jobs. */
export type FilteredPage = QueuedPage & { readonly skipped?: number };

/** The index of one leader. */
export class JobIndex {
  readonly #chunks = new WeakMap<ReferenceChunk, Columns>();
  #lastTurn: Promise<unknown> = Promise.resolve();

  /**
   * Reads the next messages that may belong to the job with this id or key, but no chunk behind `skippedMax` others. Searches take turns, so
   * that they share the work of the first reading.
   */
  page(id: string, skippedMax: number, read: Read): Promise<FilteredPage | undefined> {
    const page = this.#lastTurn.then(() => this.#page(hashOf(id), skippedMax, read));
    const pause = () => new Promise(resolve => setImmediate(resolve));
    this.#lastTurn = page.then(pause, pause);
    return page;
  }

  async #page(wanted: number, skippedMax: number, read: Read): Promise<FilteredPage | undefined> {
    const unread = new Map<number, { readonly columns: Columns; readonly slot: number }>();
    let skipped = 0;
    const page = await read((chunk, isPurged) => {
      if (skipped >= skippedMax) return () => false;
      const stored = chunk.storage!;
      let columns: Columns | undefined;
      const mayMatch = (slot: number): boolean => {
        const tracked = stored.tracked?.[slot * 3];
        if (tracked) return hashIn(tracked) === wanted || hashIn(stored.keys?.[slot * 3] ?? 0) === wanted;
        columns ??= this.#columnsOf(chunk);
        const { entries, positions, ids, keys } = columns;
        if (entries[slot] !== stored.entries[slot] || positions[slot] !== stored.positions[slot]) {
          entries[slot] = stored.entries[slot]!;
          positions[slot] = stored.positions[slot]!;
          ids[slot] = UNREAD;
        }
        if (ids[slot] === UNREAD) unread.set(chunk.positionAt(slot), { columns, slot });
        return ids[slot] === UNREAD || ids[slot] === wanted || keys[slot] === wanted;
      };
      return slot => {
        if (stored.states[slot] === ReferenceState.gone) return false;
        if (mayMatch(slot)) return true;
        if (!isPurged) skipped++;
        return false;
      };
    });
    for (const { position, block } of page?.rows ?? []) {
      const found = unread.get(position);
      if (found === undefined) continue;
      const { properties } = decodeMessageBlock(block);
      const mayHaveKey = Buffer.prototype.includes.call(properties, KEY_HEADER);
      const key = mayHaveKey ? textOf(decodeProperties(properties)?.headers?.get(KEY_HEADER)) : undefined;
      found.columns.ids[found.slot] = hashOf(trackedIdOf(properties));
      found.columns.keys[found.slot] = hashOf(key);
    }
    return page && { ...page, skipped };
  }

  #columnsOf(chunk: ReferenceChunk): Columns {
    const known = this.#chunks.get(chunk);
    if (known !== undefined && known.ids.length >= chunk.slots) return known;
    const length = chunk.storage?.entries.length ?? 0;
    const columns = {
      entries: new Float64Array(length),
      positions: new Uint32Array(length),
      ids: new Int32Array(length),
      keys: new Int32Array(length),
    };
    this.#chunks.set(chunk, columns);
    return columns;
  }
}
