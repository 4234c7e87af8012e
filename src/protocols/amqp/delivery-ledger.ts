import type { ConsumerHandle, HeldDelivery } from '../../broker/port/broker.ts';
import { assert } from '../../lib/assert.ts';

/** The number of deliveries in a page, which is dropped when all of them are settled. */
const PAGE_TAGS = 512;
const NOBODY = 0;
/** Replaces consumers whose deliveries the broker has taken back. Settling such a delivery has no effect, as in RabbitMQ. */
export const GONE_CONSUMER = 0xffff_ffff;

interface Page {
  firstTag: number;
  /** All deliveries before this index are settled. */
  low: number;
  unsettled: number;
  readonly consumers: Uint32Array;
  readonly numbers: Float64Array;
}

/** Called with each delivery that is settled. */
export type Settled = (consumer: ConsumerHandle, number: number, tag: number) => void;

/** A delivery and its tag. */
export interface Tagged {
  readonly tag: number;
  readonly consumer: ConsumerHandle;
  readonly number: number;
}

/**
 * Delivery tags of a channel (1.8.3.13). They ascend from 1; each refers to a consumer's delivery number until it is settled. Because of
 * the pages, one delivery that stays unsettled does not keep the memory of all later ones.
 */
export class DeliveryLedger {
  readonly #pages = new Map<number, Page>();
  /** An empty page for reuse. */
  #spare: Page | undefined;
  #lastTag = 0;

  /** Returns the tag of a delivery that needs no acknowledgement. */
  skip(): number {
    return ++this.#lastTag;
  }

  /** Returns the tag of a delivery that the client will settle. */
  add(consumer: ConsumerHandle, number: number): number {
    assert(consumer > NOBODY && consumer < GONE_CONSUMER, () => `consumer handle ${consumer}`);
    const tag = ++this.#lastTag;
    const page = this.#pages.get(Math.floor(tag / PAGE_TAGS)) ?? this.#newPage(tag);
    const at = tag - page.firstTag;
    page.consumers[at] = consumer;
    page.numbers[at] = number;
    page.unsettled++;
    return tag;
  }

  has(tag: number): boolean {
    const page = this.#pages.get(Math.floor(tag / PAGE_TAGS));
    return page !== undefined && page.consumers[tag - page.firstTag] !== NOBODY;
  }

  /** The unsettled delivery with this tag. */
  find(tag: number): HeldDelivery | undefined {
    if (!this.has(tag)) return undefined;
    const page = this.#pages.get(Math.floor(tag / PAGE_TAGS))!;
    const at = tag - page.firstTag;
    return { consumer: page.consumers[at]!, number: page.numbers[at]! };
  }

  /** Returns false if no delivery with this tag is unsettled. */
  settle(tag: number, settled: Settled): boolean {
    const page = this.#pages.get(Math.floor(tag / PAGE_TAGS));
    if (page === undefined) return false;
    const at = tag - page.firstTag;
    if (page.consumers[at] === NOBODY) return false;
    this.#settleAt(page, at, settled);
    this.#dropIfSettled(page);
    return true;
  }

  /** Settles all deliveries up to a tag in ascending order. */
  settleUpTo(tag: number, settled: Settled): void {
    for (const page of this.#pages.values()) {
      if (page.firstTag > tag) return;
      const last = Math.min(tag - page.firstTag, PAGE_TAGS - 1);
      for (let at = page.low; at <= last && page.unsettled > 0; at++) {
        if (page.consumers[at] !== NOBODY) this.#settleAt(page, at, settled);
        page.low = at + 1;
      }
      this.#dropIfSettled(page);
    }
  }

  settleAll(settled: Settled): void {
    this.settleUpTo(this.#lastTag, settled);
  }

  /** Makes settled deliveries unsettled again, with their old tags. */
  restore(deliveries: readonly Tagged[]): void {
    if (deliveries.length === 0) return;
    for (const { tag, consumer, number } of deliveries) {
      const page = this.#pages.get(Math.floor(tag / PAGE_TAGS)) ?? this.#newPage(tag);
      const at = tag - page.firstTag;
      page.consumers[at] = consumer;
      page.numbers[at] = number;
      page.low = Math.min(page.low, at);
      page.unsettled++;
    }
    // `settleUpTo` relies on ascending pages.
    const pages = [...this.#pages].sort(([a], [b]) => a - b);
    this.#pages.clear();
    for (const [number, page] of pages) this.#pages.set(number, page);
  }

  /** Called when the broker has taken back a consumer's deliveries. Their tags stay valid, but have no effect. */
  forget(consumer: ConsumerHandle): void {
    for (const page of this.#pages.values()) {
      for (let at = page.low; at < PAGE_TAGS; at++) {
        if (page.consumers[at] === consumer) page.consumers[at] = GONE_CONSUMER;
      }
    }
  }

  #newPage(tag: number): Page {
    const number = Math.floor(tag / PAGE_TAGS);
    const page = this.#spare ?? {
      firstTag: 0,
      low: 0,
      unsettled: 0,
      consumers: new Uint32Array(PAGE_TAGS),
      numbers: new Float64Array(PAGE_TAGS),
    };
    this.#spare = undefined;
    page.firstTag = number * PAGE_TAGS;
    page.low = tag - page.firstTag;
    this.#pages.set(number, page);
    return page;
  }

  #settleAt(page: Page, at: number, settled: Settled): void {
    const consumer = page.consumers[at]!;
    page.consumers[at] = NOBODY;
    page.unsettled--;
    if (consumer !== GONE_CONSUMER) settled(consumer, page.numbers[at]!, page.firstTag + at);
  }

  #dropIfSettled(page: Page): void {
    // The current page is dropped, too: the next delivery creates it again.
    if (page.unsettled > 0) return;
    this.#pages.delete(page.firstTag / PAGE_TAGS);
    this.#spare = page;
  }
}
