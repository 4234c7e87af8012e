/** Sub-entry batches are unpacked on arrival, so that each message has its own offset for all protocols. */

import { gunzip } from 'node:zlib';
import { readU32 } from '../../message/primitives.ts';
import type { Batch } from './requests.ts';

/** The unpacked size of a compressed batch. A larger one gets a PublishError. */
const UNPACKED_BYTES_MAX = 16 * 1024 * 1024;
const Compression = { none: 0, gzip: 1 } as const;

/** Returns the messages of a batch. Undefined if it is malformed or too large, or has another compression than gzip. */
export async function unpack(bytes: Uint8Array, batch: Batch): Promise<Uint8Array[] | undefined> {
  const { compression, count, unpackedBytes } = batch;
  if (compression === Compression.none) return split(bytes, count);
  if (compression !== Compression.gzip || unpackedBytes === 0 || unpackedBytes > UNPACKED_BYTES_MAX) return undefined;
  const unpacked = await new Promise<Uint8Array | undefined>(resolve =>
    gunzip(bytes, { maxOutputLength: unpackedBytes }, (error, result) => resolve(error === null ? result : undefined)),
  );
  // A plain view, because `slice` of a Buffer does not copy.
  return unpacked && split(new Uint8Array(unpacked.buffer, unpacked.byteOffset, unpacked.length), count);
}

function split(bytes: Uint8Array, count: number): Uint8Array[] | undefined {
  const messages: Uint8Array[] = [];
  let at = 0;
  while (messages.length < count && at + 4 <= bytes.length) {
    const start = at + 4;
    at = start + readU32(bytes, at);
    messages.push(bytes.subarray(start, at));
  }
  return count > 0 && messages.length === count && at === bytes.length ? messages : undefined;
}
