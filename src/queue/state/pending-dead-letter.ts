import { assert } from '../../lib/assert.ts';
import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import type { LogIndex } from '../../lib/ids.ts';
import { DEATH_REASONS, type DeathReason } from '../../message/death-headers.ts';
import type { FailedAttempt } from '../../message/failure-reason.ts';
import { type Notes, readNotes, writeNotes } from '../pages/notes.ts';

/** A dead letter that waits for its targets: the columns of its reference, and why its queue gave it up. */
export interface PendingDeadLetter {
  readonly number: number;
  readonly entry: LogIndex;
  readonly position: number;
  readonly length: number;
  readonly shares: number;
  readonly reason: DeathReason;
  /** Shard time at which the queue gave the message up. */
  readonly timeMs: number;
  /** The last failed attempt, if one is known. */
  readonly failure: FailedAttempt | undefined;
  /** Progress and annotations that consumers have attached. The targets of the dead letter receive them. */
  readonly notes?: Notes | undefined;
}

/** Flag in the byte of the reason: the last failed attempt follows. */
const FAILED = 0x80;
/** Flag in the byte of the reason: the notes follow. */
const NOTED = 0x40;

export function writeDeadLetter(
  out: ByteWriter,
  { number, entry, position, length, shares, reason, timeMs, failure, notes }: PendingDeadLetter,
): void {
  out.u48(number);
  out.u48(entry);
  out.u32(position);
  out.u32(length);
  out.u16(shares);
  out.u8(DEATH_REASONS.indexOf(reason) | (failure === undefined ? 0 : FAILED) | (notes === undefined ? 0 : NOTED));
  out.f64(timeMs);
  if (failure !== undefined) {
    out.string(failure.worker);
    out.string(failure.reason);
  }
  if (notes !== undefined) writeNotes(out, notes);
}

export function readDeadLetter(from: ByteReader): PendingDeadLetter {
  const number = from.u48();
  const reference = { entry: from.u48(), position: from.u32(), length: from.u32(), shares: from.u16() };
  const flagged = from.u8();
  const reason = DEATH_REASONS[flagged & ~(FAILED | NOTED)];
  assert(reason !== undefined, 'the reason of a dead letter is unknown');
  const timeMs = from.f64();
  const failure = (flagged & FAILED) === 0 ? undefined : { worker: from.string(), reason: from.string() };
  const notes = (flagged & NOTED) === 0 ? undefined : readNotes(from);
  return { number, ...reference, reason, timeMs, failure, notes };
}
