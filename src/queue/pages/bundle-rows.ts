import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import { type LogIndex, type QueueId, queueId } from '../../lib/ids.ts';
import type { BodyPiece } from '../../raft/bodies.ts';
import type { PageKey } from '../../raft/checkpoint.ts';
import { type OffsetRange, TABLE_ROW_BYTES } from '../commands/bundle-format.ts';
import { BUNDLE_ROWS_PER_PAGE } from '../commands/limits.ts';
import { PageKind, StatePage } from './checkpoint-pages.ts';

/** The machine's record of a bundle, or of a single message that was not copied into one. */
export interface BundleRow extends OffsetRange, BodyPiece {
  /** `COPIED`, or the `shares` of the single message's reference. */
  readonly shares: number;
  /** When the first and the last message arrived. */
  readonly firstMs: number;
  readonly lastMs: number;
  /** The entry with which the last message arrived. */
  readonly lastEntry: LogIndex;
}

/** The body of the row is a bundle. */
export const COPIED = -1;
const FIELDS = 9;
export const BUNDLE_ROW_BYTES = FIELDS * Float64Array.BYTES_PER_ELEMENT;

/** The size of a row's messages. */
export const messageBytesOf = ({ shares, length, count }: BundleRow): number =>
  shares === COPIED ? length - count * TABLE_ROW_BYTES : length;

/** The rows of a stream with the numbers from `number * BUNDLE_ROWS_PER_PAGE` on. A row changes only to a gap. */
export class BundleRowPage extends StatePage {
  readonly queue: QueueId;
  readonly number: number;
  readonly #values = new Float64Array(BUNDLE_ROWS_PER_PAGE * FIELDS);
  count = 0;
  /** The range of the entries with the bodies. */
  entryMin = Number.POSITIVE_INFINITY;
  entryMax = 0;

  constructor(queue: QueueId, number: number) {
    super();
    this.queue = queue;
    this.number = number;
  }

  get pageKey(): PageKey {
    return { space: this.queue, kind: PageKind.bundleRows, number: this.number % 0x1_0000_0000 };
  }

  add({ first, count, entry, position, length, shares, firstMs, lastMs, lastEntry }: BundleRow): void {
    this.#values.set([entry, position, length, shares, first, count, firstMs, lastMs, lastEntry], this.count * FIELDS);
    this.#countRow();
  }

  /** Sets the length to 0, and the shares to 1. */
  leaveGap(slot: number): void {
    this.#values.set([0, 1], slot * FIELDS + 2);
  }

  #countRow(): void {
    const entry = this.#values[this.count++ * FIELDS]!;
    this.entryMin = Math.min(this.entryMin, entry);
    this.entryMax = Math.max(this.entryMax, entry);
  }

  rowAt(slot: number): BundleRow {
    const values = this.#values;
    const at = slot * FIELDS;
    return {
      entry: values[at]!,
      position: values[at + 1]!,
      length: values[at + 2]!,
      shares: values[at + 3]!,
      first: values[at + 4]!,
      count: values[at + 5]!,
      firstMs: values[at + 6]!,
      lastMs: values[at + 7]!,
      lastEntry: values[at + 8]!,
    };
  }

  encode(out: ByteWriter): void {
    out.u48(this.queue);
    out.u48(this.number);
    for (let i = 0; i < this.count * FIELDS; i++) out.f64(this.#values[i]!);
  }

  static decode(from: ByteReader): BundleRowPage {
    const page = new BundleRowPage(queueId(from.u48()), from.u48());
    while (from.remaining > 0) {
      for (let i = 0; i < FIELDS; i++) page.#values[page.count * FIELDS + i] = from.f64();
      page.#countRow();
    }
    return page;
  }
}
