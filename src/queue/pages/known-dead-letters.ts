import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import { type QueueId, queueId } from '../../lib/ids.ts';
import type { PageKey } from '../../raft/checkpoint.ts';
import { KNOWN_RANGES_MAX, KNOWN_SOURCES_MAX } from '../commands/limits.ts';
import { PageKind, StatePage } from './checkpoint-pages.ts';
import { addNumber, addRanges, addThrough, hasNumber, type NumberRanges } from './number-ranges.ts';

/**
 * Dead letters of other queues that must not enter this shard again: it has stored them, or they have ended elsewhere (R29). Dead letters of a
 * deposed leader may arrive very late, so many numbers are kept (`KNOWN_SOURCES_MAX`), as ranges to save memory. One page of the checkpoint
 * after the first dead letter, and one for each queue that came from another shard.
 */
export class KnownDeadLetters extends StatePage {
  readonly pageKey: PageKey;
  /** Whether the shard has ever received a dead letter. */
  isUsed = false;
  readonly #ranges = new Map<QueueId, NumberRanges>();

  /** `of`: a queue that came from another shard, and has its own producer sequences. 0: the shard. */
  constructor(of: QueueId | 0 = 0) {
    super();
    this.pageKey = { space: of, kind: PageKind.knownLetters, number: 0 };
  }

  /** Whether any dead letter of this queue is known. */
  knows(source: QueueId): boolean {
    return this.#ranges.has(source);
  }

  has(source: QueueId, number: number): boolean {
    const ranges = this.#ranges.get(source);
    return ranges !== undefined && hasNumber(ranges, number);
  }

  /** The number must not be known. */
  add(source: QueueId, number: number): void {
    const ranges = this.#rangesOf(source);
    addNumber(ranges, number);
    // Happens only if dead letters go to several shards, and one of these is unreachable for very long.
    if (ranges.length > KNOWN_RANGES_MAX * 2) ranges.splice(0, 2);
  }

  /** All dead letters of the source up to this one have ended. */
  addThrough(source: QueueId, number: number): void {
    addThrough(this.#rangesOf(source), number);
  }

  #rangesOf(source: QueueId): NumberRanges {
    this.isUsed = true;
    let ranges = this.#ranges.get(source);
    if (ranges !== undefined) return ranges;
    ranges = [];
    this.#ranges.set(source, ranges);
    if (this.#ranges.size > KNOWN_SOURCES_MAX) this.#ranges.delete(this.#ranges.keys().next().value!);
    return ranges;
  }

  encode(out: ByteWriter): void {
    out.u32(this.#ranges.size);
    for (const [source, ranges] of this.#ranges) {
      out.u48(source);
      out.u32(ranges.length);
      for (const bound of ranges) out.u48(bound);
    }
  }

  /** Adds what another table has written with `encode`. */
  learn(from: ByteReader): void {
    const other = new KnownDeadLetters();
    other.decode(from);
    for (const [source, ranges] of other.#ranges) {
      const known = this.#rangesOf(source);
      addRanges(known, ranges);
      known.splice(0, Math.max(0, known.length - KNOWN_RANGES_MAX * 2));
    }
  }

  decode(from: ByteReader): void {
    this.isUsed = true;
    for (let sources = from.u32(); sources > 0; sources--) {
      const source = queueId(from.u48());
      this.#ranges.set(
        source,
        Array.from({ length: from.u32() }, () => from.u48()),
      );
    }
  }
}
