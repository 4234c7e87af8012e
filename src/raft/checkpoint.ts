import type { EntryId } from './messages.ts';

/**
 * The machine's state is cut into pages; a page is the unit of an incremental checkpoint (R14) and of a snapshot
 * transfer (R17). `space` groups the pages that are counted and hashed together: a queue id, or 0 for the shard itself.
 */
export interface PageKey {
  /** Below 2^48. */
  readonly space: number;
  /** The type of the contents, a number of the machine below 256. */
  readonly kind: number;
  /** Below 2^32. */
  readonly number: number;
}

/** `bytes` is undefined if the page was deleted after the previous checkpoint. */
export interface Page {
  readonly key: PageKey;
  readonly bytes: Uint8Array | undefined;
}

/** `changes`: pages that differ from the previous completed checkpoint. `all`: every page, for a snapshot transfer. */
export type CheckpointScope = 'changes' | 'all';

/**
 * The machine's state at one applied index. While a cut is open, the machine continues to apply entries, and copies each page before
 * its first change. One cut of each scope can be open at a time.
 */
export interface CheckpointCut {
  /** Encodes the next pages, about `bytesMax` bytes; an empty list means that the cut is complete. */
  nextPages(bytesMax: number): readonly Page[];
  /** Called when the pages are durable: later cuts of scope `changes` start from this one. */
  completed(): void;
  /** Ends an incomplete cut; its pages count as changed again. */
  abandoned(): void;
}

export interface Checkpointable {
  cut(scope: CheckpointScope, at: EntryId): CheckpointCut;
}
