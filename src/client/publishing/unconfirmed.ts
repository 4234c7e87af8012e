import { assert } from '../../lib/assert.ts';

/** A publish without an outcome. */
export interface Publish<Item> {
  readonly item: Item;
  readonly bytes: number;
}

export interface Window {
  /** The maximum distance between the first number without an outcome and the last one that was sent. */
  readonly numbersMax: number;
  readonly bytesMax: number;
}

/** Publishes with consecutive numbers that are sent in one request. */
export interface Run<Item> {
  readonly first: number;
  readonly items: readonly Item[];
}

/**
 * The publishes without an outcome. Numbers begin with 1 and stay; each stream also has its own count from 1. After a broken stream, all of
 * its publishes are sent again with their old numbers.
 */
export class Unconfirmed<Item> {
  readonly #window: Window;
  readonly #publishes = new Map<number, Publish<Item>>();
  #last = 0;
  #settledTo = 0;
  /** All publishes up to this number were sent over the current stream, or have an outcome. */
  #sentTo = 0;
  /** All publishes up to this number were sent over this or an earlier stream. */
  #everSentTo = 0;
  /** The bytes of `#carried`. A removed publish still counts, because it stays in the stream's buffer while the node does not read. */
  #bytesSent = 0;
  /** The publishes without an outcome on the current stream, by the stream's count. */
  readonly #carried = new Map<number, { readonly number: number; readonly bytes: number }>();
  #streamCount = 0;

  constructor(window: Window) {
    this.#window = window;
  }

  get size(): number {
    return this.#publishes.size;
  }

  /** All publishes up to this number have an outcome. */
  get settledTo(): number {
    return this.#settledTo;
  }

  add(publish: Publish<Item>): number {
    this.#publishes.set(++this.#last, publish);
    return this.#last;
  }

  /** The next publishes to send, at most `messagesMax` and `bytesMax`, or a single larger one; undefined if there are none. */
  next(messagesMax: number, bytesMax: number): Run<Item> | undefined {
    const items: Item[] = [];
    let first = 0;
    let bytes = 0;
    while (items.length < messagesMax && this.#sentTo < this.#last && this.#mayGoOn) {
      const number = this.#sentTo + 1;
      const publish = this.#publishes.get(number);
      if (items.length > 0 && (publish === undefined || bytes + publish.bytes > bytesMax)) break;
      this.#sentTo = number;
      if (publish === undefined) continue;
      if (items.length === 0) first = number;
      this.#everSentTo = Math.max(this.#everSentTo, number);
      this.#carried.set(++this.#streamCount, { number, bytes: publish.bytes });
      this.#bytesSent += publish.bytes;
      bytes += publish.bytes;
      items.push(publish.item);
    }
    return items.length === 0 ? undefined : { first, items };
  }

  get #mayGoOn(): boolean {
    return this.#sentTo - this.#settledTo < this.#window.numbersMax && this.#bytesSent < this.#window.bytesMax;
  }

  /** Removes the publish with this count, and returns its item. Undefined: it was removed before. */
  decided(count: number): Item | undefined {
    const carried = this.#carried.get(count);
    assert(carried !== undefined, () => `an outcome for message ${count}, which the stream has not carried`);
    this.#carried.delete(count);
    this.#bytesSent -= carried.bytes;
    return this.remove(carried.number)?.item;
  }

  /** Whether the publish was sent at least once, and so may be in a queue. */
  wasSent(number: number): boolean {
    return number <= this.#everSentTo;
  }

  /** Removes a publish whose caller no longer waits. */
  remove(number: number): Publish<Item> | undefined {
    const publish = this.#publishes.get(number);
    if (publish === undefined) return undefined;
    this.#publishes.delete(number);
    while (this.#settledTo < this.#last && !this.#publishes.has(this.#settledTo + 1)) this.#settledTo++;
    return publish;
  }

  /** Removes the largest publish that the current stream has carried. Removes nothing if one was removed before, which may have been larger. */
  removeLargest(bytesOf: (item: Item) => number): Item | undefined {
    let largest = { number: 0, bytes: 0 };
    for (const { number } of this.#carried.values()) {
      const publish = this.#publishes.get(number);
      if (publish === undefined) return undefined;
      const bytes = bytesOf(publish.item);
      if (bytes > largest.bytes) largest = { number, bytes };
    }
    return this.remove(largest.number)?.item;
  }

  /** Called for a new stream: all publishes without an outcome are sent again. */
  restart(): void {
    this.#sentTo = this.#settledTo;
    this.#bytesSent = 0;
    this.#carried.clear();
    this.#streamCount = 0;
  }

  /** Removes all publishes and returns them. */
  takeAll(): Item[] {
    const items = [...this.#publishes.values()].map(({ item }) => item);
    for (const number of [...this.#publishes.keys()]) this.remove(number);
    return items;
  }
}
