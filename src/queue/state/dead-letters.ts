import { assert } from '../../lib/assert.ts';
import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import { type QueueId, queueId } from '../../lib/ids.ts';
import { getOrCreate } from '../../lib/maps.ts';
import { VERSIONS } from '../../lib/versions.ts';
import { type FailedAttempt, withoutNumbers } from '../../message/failure-reason.ts';
import type { PageKey } from '../../raft/checkpoint.ts';
import {
  LETTER_BYTES_MAX,
  LETTER_STUCK_MS,
  LETTERS_CROWDED_SHARE,
  LETTERS_EXPIRED_SHARE,
  STEP_SHARES,
} from '../commands/limits.ts';
import type { DeadLetterTarget, QueueConfig } from '../commands/queue-config.ts';
import { readQueueConfig, writeQueueConfig } from '../commands/queue-config-codec.ts';
import { PageKind, type PageTracker, StatePage } from '../pages/checkpoint-pages.ts';
import { AsidePage } from './aside-page.ts';
import { LetterColumns } from './dead-letter-columns.ts';
import { type Letter, readLetter, writeLetter } from './letter.ts';

/**
 * The dead letters of one queue, in the order in which it gave them up (R29). They no longer belong to the queue: they reach their targets
 * even if it is deleted. Numbers begin at 1 and are never reused.
 */
export class LetterBox extends StatePage {
  readonly queue: QueueId;
  /** The latest settings of the queue with a dead-letter target. */
  config: QueueConfig;
  /** The maximum number of letters that count towards the limits. */
  sizeMax = STEP_SHARES.letters;
  lastNumber = 0;
  /** The size of the letters that count towards the limits. */
  bytes = 0;
  /** The letters that count towards the limits. */
  readonly #letters = new LetterColumns();
  /** The letters that were set aside, and do not count towards the limits. */
  readonly aside: AsideLetters;

  constructor(queue: QueueId, config: QueueConfig) {
    super();
    assert(config.deadLetter !== undefined, () => `queue ${queue} has nowhere to send its dead letters`);
    this.queue = queue;
    this.config = config;
    this.aside = new AsideLetters(queue);
  }

  get pageKey(): PageKey {
    return { space: this.queue, kind: PageKind.letters, number: 0 };
  }

  get target(): DeadLetterTarget {
    return this.config.deadLetter!;
  }

  /** Includes letters that were set aside. */
  get size(): number {
    return this.#letters.size + this.aside.size;
  }

  /** Whether the queue must refuse publishes, because there is no room for further dead letters. */
  isFull({ timeMs, version }: { readonly timeMs: number; readonly version: number }): boolean {
    if (this.#letters.size >= this.sizeMax) return true;
    // One letter on its way may be larger than this, so bytes now count only when letters are stuck.
    if (version < VERSIONS.v0_5_0 && this.bytes >= LETTER_BYTES_MAX) return true;
    return !this.hasRoomForExpired && timeMs - this.#letters.get(this.#letters.firstNumber)!.timeMs >= LETTER_STUCK_MS;
  }

  /** Whether expired messages may become dead letters. Otherwise they wait in their queue, because a million may expire at once. */
  get hasRoomForExpired(): boolean {
    return this.#isBelow(LETTERS_EXPIRED_SHARE);
  }

  /** Whether undeliverable letters must be set aside, because others may need the room soon. */
  get isCrowded(): boolean {
    return !this.#isBelow(LETTERS_CROWDED_SHARE);
  }

  #isBelow(share: number): boolean {
    return this.#letters.size < this.sizeMax * share && this.bytes < LETTER_BYTES_MAX * share;
  }

  /** The number of the first letter; without letters, of the next one. */
  get firstNumber(): number {
    const first = this.#letters.size === 0 ? this.lastNumber + 1 : this.#letters.firstNumber;
    return this.aside.size === 0 ? first : Math.min(first, this.aside.from(0)!.number);
  }

  /** The letter with this number, or the next one that exists. */
  from(number: number): Letter | undefined {
    const letter = this.inRoomFrom(number);
    const aside = this.aside.size === 0 ? undefined : this.aside.from(number);
    return aside === undefined || (letter !== undefined && letter.number < aside.number) ? letter : aside;
  }

  /** Like `from`, but without letters that were set aside. */
  inRoomFrom(number: number): Letter | undefined {
    return this.#letters.get(this.#letters.numberFrom(number));
  }

  /** All letters, in no particular order. */
  *all(): IterableIterator<Letter> {
    yield* this.#inRoom();
    for (const page of this.aside.pages()) yield* page.all();
  }

  /** Ascending by number. */
  *#inRoom(): IterableIterator<Letter> {
    for (const number of this.#letters.numbers()) yield this.#letters.get(number)!;
  }

  get(number: number): Letter | undefined {
    return this.#letters.get(number) ?? this.aside.get(number);
  }

  add(letter: Omit<Letter, 'number'>): void {
    this.#letters.add(++this.lastNumber, letter);
    this.bytes += letter.length;
  }

  take(tracker: PageTracker, number: number): Letter | undefined {
    return this.#takeOfRoom(number) ?? this.aside.take(tracker, number);
  }

  /** The letter no longer counts towards the limits. */
  setAside(tracker: PageTracker, number: number, way: number): void {
    const letter = this.#takeOfRoom(number);
    if (letter !== undefined) this.aside.add(tracker, letter, way);
  }

  #takeOfRoom(number: number): Letter | undefined {
    const letter = this.#letters.get(number);
    if (letter === undefined) return undefined;
    this.#letters.remove(number);
    this.bytes -= letter.length;
    return letter;
  }

  encode(out: ByteWriter): void {
    out.u48(this.queue);
    writeQueueConfig(out, this.config);
    out.u48(this.lastNumber);
    out.u32(this.#letters.size);
    for (const letter of this.#inRoom()) writeLetter(out, letter);
    if (this.aside.lastPage > 0) out.u32(this.aside.lastPage);
  }

  static decode(from: ByteReader): LetterBox {
    const box = new LetterBox(queueId(from.u48()), readQueueConfig(from));
    box.lastNumber = from.u48();
    for (let count = from.u32(); count > 0; count--) {
      const letter = readLetter(from);
      box.#letters.add(letter.number, letter);
      box.bytes += letter.length;
    }
    if (from.remaining > 0) box.aside.lastPage = from.u32();
    return box;
  }
}

const ATTEMPTS_KNOWN = 1_000;

/**
 * The dead letters of one queue that were set aside, because a routing key leads to no queue, or because a target is full. A small number,
 * the _way_, stands for that reason. Letters of one way are kept together, and a few of them show whether all can be delivered.
 */
class AsideLetters {
  readonly #queue: QueueId;
  readonly #ways = new Map<number, AsidePage[]>();
  /** The page that was found last. Letters usually leave one after the other. */
  #latest: AsidePage | undefined = undefined;
  /** Saves memory, because equal attempts share one object. */
  readonly #attempts = new Map<string, FailedAttempt>();
  size = 0;
  /** The number of pages that ever existed. Page keys are never reused. */
  lastPage = 0;

  constructor(queue: QueueId) {
    this.#queue = queue;
  }

  get ways(): IterableIterator<number> {
    return this.#ways.keys();
  }

  *pages(): IterableIterator<AsidePage> {
    for (const pages of this.#ways.values()) yield* pages;
  }

  /** The letter with this number, or the next one. `way`: considers only letters of this way. */
  from(number: number, way?: number): Letter | undefined {
    let found: Letter | undefined;
    for (const page of way === undefined ? this.pages() : (this.#ways.get(way) ?? [])) {
      const letter = page.from(number);
      if (letter !== undefined && letter.number < (found?.number ?? Number.POSITIVE_INFINITY)) found = letter;
    }
    return found;
  }

  get(number: number): Letter | undefined {
    return this.#pageOf(number)?.get(number);
  }

  /** There may be a million letters, so reasons are stored without their numbers and ids. */
  add(tracker: PageTracker, found: Letter, way: number): void {
    const letter = found.failure === undefined ? found : { ...found, failure: this.#shared(found.failure) };
    const pages = getOrCreate(this.#ways, way, () => []);
    if (pages.at(-1)?.takes(letter.number) !== true) pages.push(new AsidePage(this.#queue, ++this.lastPage, way));
    const page = pages.at(-1)!;
    tracker.touch(page);
    page.add(letter);
    this.size++;
  }

  take(tracker: PageTracker, number: number): Letter | undefined {
    const page = this.#pageOf(number);
    if (page === undefined) return undefined;
    const letter = page.get(number);
    tracker.touch(page);
    page.remove(number);
    this.size--;
    if (page.size === 0) this.#drop(tracker, page);
    return letter;
  }

  /** Pages must be restored in ascending order. */
  restore(page: AsidePage): void {
    getOrCreate(this.#ways, page.way, () => []).push(page);
    this.size += page.size;
  }

  /** Returns one object for all letters with similar failures, as far as it is still known. */
  #shared({ worker, reason }: FailedAttempt): FailedAttempt {
    const alike = { worker, reason: withoutNumbers(reason) };
    const key = `${worker}\n${alike.reason}`;
    const known = this.#attempts.get(key);
    if (known !== undefined) return known;
    if (this.#attempts.size === ATTEMPTS_KNOWN) this.#attempts.clear();
    this.#attempts.set(key, alike);
    return alike;
  }

  #drop(tracker: PageTracker, page: AsidePage): void {
    tracker.remove(page);
    this.#latest = undefined;
    const left = this.#ways.get(page.way)!.filter(other => other !== page);
    if (left.length === 0) this.#ways.delete(page.way);
    else this.#ways.set(page.way, left);
  }

  #pageOf(number: number): AsidePage | undefined {
    if (this.size === 0) return undefined;
    if (this.#latest?.get(number) !== undefined) return this.#latest;
    for (const page of this.pages()) {
      if (page.get(number) === undefined) continue;
      this.#latest = page;
      return page;
    }
    return undefined;
  }
}
