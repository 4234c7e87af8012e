import { assert } from '../../lib/assert.ts';

/**
 * Unsettled deliveries of one consumer. The client numbers its deliveries without gaps. The broker's numbers have gaps where a message was
 * not delivered to this client.
 */
export class UnsettledDeliveries {
  /** The broker's numbers by the client's. The map is in ascending order, like the deliveries. */
  readonly #numbers = new Map<number, number>();
  #last = 0;

  get isEmpty(): boolean {
    return this.#numbers.size === 0;
  }

  has(number: number): boolean {
    return this.#numbers.has(number);
  }

  /** The broker's number of an unsettled delivery. */
  find(number: number): number | undefined {
    return this.#numbers.get(number);
  }

  delivered(number: number, brokerNumber: number): void {
    assert(number > this.#last, () => `delivery ${number} after ${this.#last}`);
    this.#last = number;
    this.#numbers.set(number, brokerNumber);
  }

  clear(): void {
    this.#numbers.clear();
  }

  /**
   * Removes deliveries and returns them as ranges of the broker's numbers. If `first` is 0, takes all that are unsettled up to `last`.
   * Otherwise takes `first` to `last`, or returns undefined and removes nothing if one of them is not unsettled.
   */
  take(first: number, last: number): readonly (readonly [first: number, last: number])[] | undefined {
    if (last > this.#last || last < first) return undefined;
    const ranges: [number, number][] = [];
    if (first === 0) {
      for (const [number, brokerNumber] of this.#numbers) {
        if (number > last) break;
        this.#take(number, brokerNumber, ranges);
      }
      return ranges;
    }
    if (last - first >= this.#numbers.size) return undefined;
    for (let number = first; number <= last; number++) if (!this.#numbers.has(number)) return undefined;
    for (let number = first; number <= last; number++) this.#take(number, this.#numbers.get(number)!, ranges);
    return ranges;
  }

  #take(number: number, brokerNumber: number, ranges: [number, number][]): void {
    this.#numbers.delete(number);
    const range = ranges.at(-1);
    if (range !== undefined && range[1] === brokerNumber - 1) range[1] = brokerNumber;
    else ranges.push([brokerNumber, brokerNumber]);
  }
}
