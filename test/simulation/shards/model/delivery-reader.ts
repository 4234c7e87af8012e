import { type ConsumerAddress, type DeliveryList, NO_OFFSET } from '../../../../src/queue/commands/effects.ts';
import type { ModelMessage } from './model-state.ts';

/** One delivery as the machine listed it. */
export interface ListedDelivery {
  readonly at: number;
  readonly address: ConsumerAddress;
  readonly number: number;
}

/** Reads the deliveries of one entry in their order. */
export class DeliveryReader {
  readonly #list: DeliveryList;
  #next = 0;

  constructor(list: DeliveryList) {
    this.#list = list;
  }

  get isDone(): boolean {
    return this.#next === this.#list.length;
  }

  take(): ListedDelivery | undefined {
    if (this.isDone) return undefined;
    const at = this.#next++;
    return { at, address: this.#list.consumers[at]!, number: this.#list.numbers[at]! };
  }

  /** The one of these messages that the delivery brings. */
  find({ at }: ListedDelivery, messages: readonly ModelMessage[]): ModelMessage | undefined {
    const { entry, position } = this.#list.bodyAt(at);
    return messages.find(({ pieces: [first] }) => first!.entry === entry && first!.position === position);
  }

  /** What is wrong with a delivery that should bring `message` under `number`. */
  compare(
    { at }: ListedDelivery,
    number: number,
    message: ModelMessage,
    { isOfStream, count: expected }: { readonly isOfStream: boolean; readonly count: number },
  ): string | undefined {
    const listed = this.#list;
    if (listed.numbers[at] !== number) return `its number should be ${number}`;
    const pieces = listed.large.get(at) ?? [listed.bodyAt(at)];
    const hasSamePieces =
      pieces.length === message.pieces.length &&
      message.pieces.every((piece, i) => piece.entry === pieces[i]!.entry && piece.position === pieces[i]!.position);
    // A gap in a stream keeps its entry, but has no pieces.
    const isSame = message.bytes === 0 ? listed.entries[at] === message.pieces[0]!.entry : hasSamePieces;
    if (!isSame || listed.lengths[at] !== message.bytes) {
      const { entry, position } = listed.bodyAt(at);
      const { entry: wanted, position: place } = message.pieces[0]!;
      return `it brings the message at ${entry}/${position}, the first ready one is at ${wanted}/${place}`;
    }
    const offset = listed.offsetAt(at);
    if (offset !== (isOfStream ? message.place : NO_OFFSET))
      return `its offset is ${offset}; ${message.place} messages came before it`;
    const count = listed.deliveryCounts[at];
    if (count !== expected) return `its delivery count is ${count}, but should be ${expected}`;
    return undefined;
  }

  describe(): string {
    const address = this.#list.consumers[this.#next]!;
    return `delivery ${this.#list.numbers[this.#next]} to consumer ${address.consumer} of node ${address.node}`;
  }
}
