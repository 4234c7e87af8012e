import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import { type QueueId, queueId } from '../../lib/ids.ts';
import { normalizeReason } from '../../message/failure-reason.ts';
import type { PageKey } from '../../raft/checkpoint.ts';
import { PageKind, type PageTracker, StatePage } from '../pages/checkpoint-pages.ts';

/** The maximum number of texts of each kind in a queue. Beyond it, failures are recorded without their texts. */
export const FAILURE_TEXTS_MAX = 1_000;
/** The number of the empty text. */
const NONE = 0;

/** Texts that many messages share, numbered from 1 on. The number of a text without messages is reused. */
class SharedTexts {
  readonly #texts: string[] = [];
  /** The number of messages with each text. Not stored: recounted at a restore. */
  readonly #uses: number[] = [];
  readonly #numbers = new Map<string, number>();
  /** The number of texts that a message has. */
  #used = 0;

  /** `touch` is called before the texts change. */
  take(text: string, touch: () => void): number {
    if (text === '') return NONE;
    const number = this.#numbers.get(text) ?? this.#add(text, touch);
    this.use(number);
    return number;
  }

  /** Whether a message has this text, or less than half of the capacity is in use. */
  hasSpareCapacityFor(text: string): boolean {
    const number = this.#numbers.get(text);
    return this.#used < FAILURE_TEXTS_MAX / 2 || (number !== undefined && this.#uses[number - 1]! > 0);
  }

  #add(text: string, touch: () => void): number {
    const { isFull } = this;
    const place = isFull ? this.#uses.indexOf(0) : this.#texts.length;
    if (place < 0) return NONE;
    touch();
    if (isFull) this.#numbers.delete(this.#texts[place]!);
    this.#texts[place] = text;
    this.#uses[place] = 0;
    this.#numbers.set(text, place + 1);
    return place + 1;
  }

  get isFull(): boolean {
    return this.#texts.length === FAILURE_TEXTS_MAX;
  }

  use(number: number): void {
    if (number !== NONE && this.#uses[number - 1]!++ === 0) this.#used++;
  }

  release(number: number): void {
    if (number !== NONE && --this.#uses[number - 1]! === 0) this.#used--;
  }

  textOf(number: number): string {
    return number === NONE ? '' : this.#texts[number - 1]!;
  }

  /** The text of the most messages. Texts that differ only in numbers count together, with `#` for these. Undefined if no message has one. */
  get mostFrequent(): string | undefined {
    const groups = new Map<string, { readonly text: string; readonly uses: number }>();
    for (const [i, text] of this.#texts.entries()) {
      if (this.#uses[i] === 0) continue;
      const alike = normalizeReason(text);
      const known = groups.get(alike);
      groups.set(alike, { text: known === undefined ? text : alike, uses: (known?.uses ?? 0) + this.#uses[i]! });
    }
    return [...groups.values()].sort((a, b) => b.uses - a.uses)[0]?.text;
  }

  /** For a recount. */
  get uses(): readonly number[] {
    return this.#uses;
  }

  encode(out: ByteWriter): void {
    out.u16(this.#texts.length);
    for (const text of this.#texts) out.string(text);
  }

  decode(from: ByteReader): void {
    for (let count = from.u16(); count > 0; count--) {
      this.#texts.push(from.string());
      this.#uses.push(0);
      this.#numbers.set(this.#texts.at(-1)!, this.#texts.length);
    }
  }
}

/** Why messages that are still in a queue have failed, and the workers that had them. One page of the checkpoint. */
export class QueueFailures extends StatePage {
  readonly queue: QueueId;
  readonly reasons = new SharedTexts();
  readonly workers = new SharedTexts();

  constructor(queue: QueueId) {
    super();
    this.queue = queue;
  }

  get pageKey(): PageKey {
    return { space: this.queue, kind: PageKind.failures, number: 0 };
  }

  /** Whether a text may have found no room. */
  get isFull(): boolean {
    return this.reasons.isFull || this.workers.isFull;
  }

  /** The numbers of the texts, which one more message uses now. */
  take(tracker: PageTracker, reason: string, worker: string): { readonly reason: number; readonly worker: number } {
    const touch = (): void => tracker.touch(this);
    return { reason: this.reasons.take(reason, touch), worker: this.workers.take(worker, touch) };
  }

  encode(out: ByteWriter): void {
    out.u48(this.queue);
    this.reasons.encode(out);
    this.workers.encode(out);
  }

  static decode(from: ByteReader): QueueFailures {
    const failures = new QueueFailures(queueId(from.u48()));
    failures.reasons.decode(from);
    failures.workers.decode(from);
    return failures;
  }
}
