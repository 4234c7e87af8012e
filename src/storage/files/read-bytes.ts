import { closeSync, openSync, readSync } from 'node:fs';

const PIECE_BYTES = 1024 * 1024;

/** Whether the disk could not read a part of a file. The data may be intact, and a later read may succeed. */
export const isReadError = (error: unknown): boolean => (error as NodeJS.ErrnoException).code === 'EIO';

/** Reads bytes at a position, and returns their number, which is smaller only at the end of the file. Throws the system's error. */
export function readBytes(file: number, into: Uint8Array, position: number): number {
  let done = 0;
  while (done < into.length) {
    const count = readSync(file, into, done, into.length - done, position + done);
    if (count === 0) break;
    done += count;
  }
  return done;
}

/** Opens a file for `read`. Throws the system's error with the path, which the errors of reads lack. */
export function withFile<Result>(path: string, read: (file: number) => Result): Result {
  const file = openSync(path, 'r');
  try {
    return read(file);
  } catch (error) {
    (error as Error).message += ` '${path}'`;
    throw error;
  } finally {
    closeSync(file);
  }
}

/** Reads a whole file and keeps nothing, to find out whether the disk can read it. Throws the system's error. */
export function checkReadable(path: string): void {
  const piece = new Uint8Array(PIECE_BYTES);
  withFile(path, file => {
    for (let at = 0; readBytes(file, piece, at) === piece.length;) at += piece.length;
  });
}
