import { assert } from '../../lib/assert.ts';
import { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import type { Incarnation, NodeId } from '../../lib/ids.ts';
import { number, record } from '../../lib/layout.ts';
import { type MetadataRequest, readCommand, writeCommand } from './metadata-commands.ts';

/**
 * The payload of an entry of group 0: u8 format version, then requests until the end. A request: u32 length of the rest, u8 whether it has
 * an id, the id (u32 node, u32 incarnation, u48 number, u48 seen-through), u8 kind, the command's fields. All values are big-endian.
 */
export const METADATA_FORMAT = 1;
export const METADATA_HEAD = Uint8Array.of(METADATA_FORMAT);
export const METADATA_HEAD_BYTES = METADATA_HEAD.length;

export function writeMetadataHead(payload: Uint8Array): void {
  payload.set(METADATA_HEAD);
}

const requestId = record({
  node: number<NodeId>('u32'),
  incarnation: number<Incarnation>('u32'),
  number: number('u48'),
  seenThrough: number('u48'),
});

/** Returns one batch for the entry's payload. The command must have passed `checkCommand`. */
export function encodeRequest(request: MetadataRequest): Uint8Array {
  const out = new ByteWriter();
  out.u32(0);
  out.u8(request.id ? 1 : 0);
  if (request.id) requestId.write(out, request.id);
  writeCommand(out, request.command);
  out.patchU32(0, out.length - 4);
  return out.finish();
}

/** Throws `TruncatedError` or `InvariantError` for bytes that no node wrote. */
export function decodePayload(payload: Uint8Array): MetadataRequest[] {
  const reader = new ByteReader(payload);
  const format = reader.u8();
  assert(format === METADATA_FORMAT, () => `metadata entry of format ${format}`);
  const requests: MetadataRequest[] = [];
  while (reader.remaining > 0) requests.push(readRequest(new ByteReader(reader.block())));
  return requests;
}

function readRequest(reader: ByteReader): MetadataRequest {
  const id = reader.u8() === 0 ? undefined : requestId.read(reader);
  return { id, command: readCommand(reader) };
}
