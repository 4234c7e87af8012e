/** A file operation of the journal. Names are relative to the journal's directory. */
export type FileOperation =
  /** Writes the buffers one after the other, over existing data. */
  | { readonly do: 'write'; readonly file: string; readonly position: number; readonly buffers: readonly Uint8Array[] }
  /** Writes zeros over existing data. */
  | { readonly do: 'fill'; readonly file: string; readonly position: number; readonly bytes: number }
  /** Makes all earlier writes to the file durable. */
  | { readonly do: 'sync'; readonly file: string }
  /** Creates the file, or empties it. */
  | { readonly do: 'create'; readonly file: string }
  /** Renames a file. If `from` is missing and `to` exists, the rename was done before a failure. */
  | { readonly do: 'rename'; readonly from: string; readonly to: string }
  /** Deletes a file, if it exists. */
  | { readonly do: 'delete'; readonly file: string }
  /** Makes all earlier creations, renames and deletions durable. */
  | { readonly do: 'sync-directory' };

/**
 * A unit of disk work. Works are done one at a time, in the order of their numbers. A work that found no room is repeated from its last
 * sync on.
 */
export interface JournalWork {
  readonly number: number;
  readonly operations: readonly FileOperation[];
}

/**
 * `full`: there was no room for the operation at this index, and later ones were not tried. `failed`: the state of the disk is unknown, and
 * the node stops (R18).
 */
export type WorkOutcome =
  | { readonly outcome: 'done' }
  | { readonly outcome: 'full'; readonly at: number }
  | { readonly outcome: 'failed'; readonly reason: string };

/**
 * The number of operations that are not repeated after a work found no room. A later operation may rely on a synced file, which must not be
 * created again. Everything after the last sync is written again, because a sync without room may have dropped it.
 */
export function durableOperations(operations: readonly FileOperation[], at: number): number {
  const last = operations.slice(0, at).findLastIndex(one => one.do === 'sync' || one.do === 'sync-directory');
  return last + 1;
}

/** A part of a file. The thread reads it into `into`, if that is given: shared memory of this length. */
export interface DiskPiece {
  readonly file: string;
  readonly position: number;
  readonly length: number;
  readonly into?: Uint8Array | undefined;
}

/**
 * A request to a thread that does file operations for the node's main thread, in the order of the requests. The journal has one thread for
 * writes and one for reads, so neither waits for libuv's pool or for the other one (R19).
 */
export type DiskRequest =
  | { readonly do: 'work'; readonly number: number; readonly operations: readonly FileOperation[] }
  | {
      readonly do: 'read';
      readonly number: number;
      readonly pieces: readonly DiskPiece[];
    }
  /** Closes files that were renamed or deleted, so that the system frees their blocks. */
  | { readonly do: 'forget'; readonly files: readonly string[] };

/** The data that a thread receives at its start. With a mailbox, it receives all works through that. */
export interface DiskThreadData {
  readonly directory: string;
  readonly role: 'write' | 'read';
  readonly mailbox?: SharedArrayBuffer;
}

/** The disk could not read a piece, which may still be intact. */
export interface ReadFailure {
  /** The system's error, with the name of the file. */
  readonly error: string;
}

/** `filled`: the bytes are in `into`. Undefined: the file is missing or too short. */
export type ReadPiece = Uint8Array | 'filled' | ReadFailure | undefined;

export type DiskReply =
  /** `tookMs`: the time of the operations in the thread, if they sync, and delete no file. */
  | ({ readonly did: 'work'; readonly number: number; readonly tookMs?: number | undefined } & WorkOutcome)
  | { readonly did: 'read'; readonly number: number; readonly pieces: readonly ReadPiece[] }
  /** The system refused a read, which says nothing about the stored data. */
  | { readonly did: 'not-read'; readonly number: number; readonly reason: string; readonly mayPass: boolean };

/** Errors because of resources that the system may soon have again. */
const PASSING: ReadonlySet<unknown> = new Set(['EMFILE', 'ENFILE', 'ENOMEM', 'EAGAIN', 'EINTR']);

/** Whether a refusal of the system may end by itself. */
export const isTransient = (error: unknown): boolean => PASSING.has((error as NodeJS.ErrnoException).code);

const SEGMENT_NAME = /^(\d{12})\.(segment|spare)$/;

export const segmentFile = (number: number): string => `${String(number).padStart(12, '0')}.segment`;
export const spareFile = (number: number): string => `${String(number).padStart(12, '0')}.spare`;
/** The name of an incomplete spare. */
export const PARTIAL_FILE = 'partial.spare';
/** The name of the file that notes where the journal ended when the node stopped. */
export const END_FILE = 'end';

export function parseFileName(name: string): { readonly number: number; readonly isSpare: boolean } | undefined {
  const match = SEGMENT_NAME.exec(name);
  return match === null ? undefined : { number: Number(match[1]), isSpare: match[2] === 'spare' };
}

export interface JournalOptions {
  /** A segment is sealed when it has grown to about this size. */
  readonly segmentBytesMax: number;
  /** The maximum number of spare segments that are kept. At least one of them is the room for hard states when the disk is full (R18). */
  readonly sparesMax: number;
  /** The number of spares that are filled with zeros in idle moments; 0: none. */
  readonly sparesMin: number;
  /** The room that the file of a new segment gets with a small write that reaches its end; 0: none. */
  readonly growthBytes: number;
  /** The size that the journal may have beyond twice the live bytes (R13). */
  readonly deadBytesReserve: number;
}

export const JOURNAL_DEFAULTS: JournalOptions = {
  segmentBytesMax: 64 * 1024 * 1024,
  sparesMax: 2,
  sparesMin: 1,
  growthBytes: 128 * 1024,
  deadBytesReserve: 256 * 1024 * 1024,
};
