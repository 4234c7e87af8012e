import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import { queueId } from '../../lib/ids.ts';
import type { PageKey } from '../../raft/checkpoint.ts';
import { CANCELLATION_KINDS, type Cancellation } from '../commands/message-status.ts';
import { PageKind } from './checkpoint-pages.ts';
import { IdPage } from './id-page.ts';

/** The marks of cancelled jobs: see `rules/settling/cancellation.ts`. Written marks never change, so a copy reads the same columns. */
export class CancellationPage extends IdPage {
  #kinds: number[] = [];
  #numbers: number[] = [];

  override get pageKey(): PageKey {
    return { ...super.pageKey, kind: PageKind.cancels };
  }

  override get memoryBytes(): number {
    return super.memoryBytes + 2 * Float64Array.BYTES_PER_ELEMENT * this.count;
  }

  cancellationAt(slot: number): Cancellation {
    return { how: CANCELLATION_KINDS[this.#kinds[slot]!]!, number: this.#numbers[slot]! };
  }

  /** Describes the id that was appended last. */
  describe({ how, number }: Cancellation): void {
    this.#kinds.push(CANCELLATION_KINDS.indexOf(how));
    this.#numbers.push(number);
  }

  override copy(): CancellationPage {
    const copy = this.copyTo(new CancellationPage(this.queue, this.number));
    copy.#kinds = this.#kinds;
    copy.#numbers = this.#numbers;
    return copy;
  }

  override encode(out: ByteWriter): void {
    super.encode(out);
    for (let slot = 0; slot < this.count; slot++) {
      out.u8(this.#kinds[slot]!);
      out.u32(this.#numbers[slot]!);
    }
  }

  static override decode(from: ByteReader): CancellationPage {
    const page = new CancellationPage(queueId(from.u48()), from.u48()).read(from);
    for (let slot = 0; slot < page.count; slot++) {
      page.#kinds.push(from.u8());
      page.#numbers.push(from.u32());
    }
    return page;
  }
}
