import { assert } from '../../lib/assert.ts';
import { ByteReader, type ByteWriter, TruncatedError, UINT48_MAX } from '../../lib/bytes.ts';
import { type Incarnation, incarnation, type NodeId, nodeId } from '../../lib/ids.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { ENSURE_QUEUE, isCommandValid, isKnownKind, LEADER_KIND_MIN, readCommand } from './command-table.ts';
import { InPlaceKind, Settlement } from './commands.ts';
import { isEnqueueValid } from './enqueue-fields.ts';
import { PIECE_BYTES_MAX } from './limits.ts';
import { isQueueConfigValid } from './queue-config-codec.ts';
import { areTermsValid, settlementOf } from './settle-terms.ts';
import type { DayOffset } from './shard-time.ts';

/**
 * The payload of a shard's entry: u8 format version, with `BEHIND_LATE` if earlier entries were late when this one was written, f64 shard
 * time in ms, with `HAS_OFFSET` the u16 `lagMs` and the u48 `aheadMs` of its `DayOffset`, then batches until the end.
 * A batch: u32 length of the rest, u32 node, u32 incarnation, u48 first sequence, u48 seen-through,
 * u48 topology index, u32 command count, then the commands. All values are big-endian.
 */
export const PAYLOAD_FORMAT = 1;
export const BEHIND_LATE = 0x80;
const HAS_OFFSET = 0x40;
export const PAYLOAD_HEADER_BYTES_MAX = 17;
/** Includes the length field. */
export const BATCH_HEADER_BYTES = 34;

/** Node 0 is the shard's own leader. It has no client session, and its incarnation and sequences are 0. */
export interface BatchHeader {
  readonly node: NodeId;
  readonly incarnation: Incarnation;
  /** The sequence of the first command. A batch without commands contains the next sequence. */
  readonly firstSequence: number;
  /** The client session has seen the outcomes up to this sequence, so they can be forgotten. Below `firstSequence`. */
  readonly seenThrough: number;
  /** The index up to which the client session had applied group 0's log. */
  readonly topologyIndex: number;
  readonly commandCount: number;
}

/** `flags`: 0 or `BEHIND_LATE`. */
export function writePayloadHeader(out: ByteWriter, timeMs: number, flags = 0, offset?: DayOffset): void {
  out.u8(PAYLOAD_FORMAT | flags | (offset === undefined ? 0 : HAS_OFFSET));
  out.f64(timeMs);
  if (offset === undefined) return;
  out.u16(offset.lagMs);
  out.u48(offset.aheadMs);
}

interface PayloadHeader {
  readonly timeMs: number;
  readonly isBehindLate: boolean;
  readonly offset: DayOffset | undefined;
}

export function readPayloadHeader(from: ByteReader): PayloadHeader {
  const format = from.u8();
  assert((format & ~(BEHIND_LATE | HAS_OFFSET)) === PAYLOAD_FORMAT, () => `payload of format ${format}`);
  const timeMs = from.f64();
  const offset = (format & HAS_OFFSET) === 0 ? undefined : { lagMs: from.u16(), aheadMs: from.u48() };
  return { timeMs, isBehindLate: (format & BEHIND_LATE) !== 0, offset };
}

/** `commands` contains `header.commandCount` encoded commands. */
export function writeBatch(out: ByteWriter, header: BatchHeader, commands: Uint8Array): void {
  writeBatchHeader(out, header, commands.length);
  out.bytes(commands);
}

export function writeBatchHeader(out: ByteWriter, header: BatchHeader, commandBytes: number): void {
  out.u32(BATCH_HEADER_BYTES - 4 + commandBytes);
  out.u32(header.node);
  out.u32(header.incarnation);
  out.u48(header.firstSequence);
  out.u48(header.seenThrough);
  out.u48(header.topologyIndex);
  out.u32(header.commandCount);
}

/** A batch of the shard's own leader. */
export function writeLeaderBatch(out: ByteWriter, commandCount: number, commands: Uint8Array): void {
  const header = { node: nodeId(0), incarnation: incarnation(0), firstSequence: 0, seenThrough: 0, topologyIndex: 0 };
  writeBatch(out, { ...header, commandCount }, commands);
}

/** Reads the header that follows the batch's length. */
export function readBatchHeader(from: ByteReader): BatchHeader {
  return {
    node: nodeId(from.u32()),
    incarnation: incarnation(from.u32()),
    firstSequence: from.u48(),
    seenThrough: from.u48(),
    topologyIndex: from.u48(),
    commandCount: from.u32(),
  };
}

export type BatchProblem =
  'too-large' | 'truncated' | 'wrong-length' | 'bad-header' | 'unknown-command' | 'leader-command' | 'bad-command';

/**
 * Checks every length, flag and id of a batch from another node. The machine relies on this check, and treats damage in a committed entry
 * as a broken invariant. The caller must check that the header names the peer itself. `bytesMax`: the room in an entry.
 */
export function checkBatch(bytes: Uint8Array, bytesMax = Number.POSITIVE_INFINITY): Result<BatchHeader, BatchProblem> {
  if (bytes.length > bytesMax) return failed('too-large');
  try {
    return checkBatchBytes(bytes);
  } catch (error) {
    if (error instanceof TruncatedError) return failed('truncated');
    throw error;
  }
}

function checkBatchBytes(bytes: Uint8Array): Result<BatchHeader, BatchProblem> {
  const reader = new ByteReader(bytes);
  if (reader.u32() !== bytes.length - 4) return failed('wrong-length');
  const header = readBatchHeader(reader);
  if (!isHeaderValid(header)) return failed('bad-header');
  for (let i = 0; i < header.commandCount; i++) {
    const end = reader.u32() + reader.position;
    if (end > bytes.length || end === reader.position) return failed('truncated');
    const kind = reader.u8();
    if (kind >= LEADER_KIND_MIN) return failed('leader-command');
    if (!isKnownKind(kind)) return failed('unknown-command');
    if (!isWellFormed(reader, bytes, kind, end) || reader.position !== end) return failed('bad-command');
  }
  if (reader.remaining > 0) return failed('wrong-length');
  return succeeded(header);
}

function isHeaderValid(header: BatchHeader): boolean {
  return (
    header.node >= 1 &&
    header.incarnation >= 1 &&
    header.firstSequence >= 1 &&
    header.firstSequence + header.commandCount <= UINT48_MAX &&
    header.seenThrough < header.firstSequence
  );
}

/** Whether a node's command is well-formed. Reads the command to its end. */
function isWellFormed(reader: ByteReader, bytes: Uint8Array, kind: number, end: number): boolean {
  switch (kind) {
    case InPlaceKind.enqueue:
      return isEnqueueValid(reader, bytes, end);
    case InPlaceKind.piece: {
      reader.u32();
      const length = end - reader.position;
      if (length < 1 || length > PIECE_BYTES_MAX) return false;
      reader.skip(length);
      return true;
    }
    case InPlaceKind.settle:
      return isSettleValid(reader, end);
    case ENSURE_QUEUE:
      return reader.u48() >= 1 && isQueueConfigValid(reader);
    default:
      return isCommandValid(readCommand(reader, kind));
  }
}

function isSettleValid(reader: ByteReader, end: number): boolean {
  const flagged = reader.u8();
  const how = settlementOf(flagged);
  if (how === Settlement.lost || how > Settlement.neutral || reader.u32() === 0) return false;
  if (!areTermsValid(reader, flagged)) return false;
  while (reader.position < end) {
    const first = reader.u48();
    if (first < 1 || reader.u48() < first) return false;
  }
  return true;
}
