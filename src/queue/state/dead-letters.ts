import { assert } from '../../lib/assert.ts';
import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import { type QueueId, queueId } from '../../lib/ids.ts';
import { VERSIONS } from '../../lib/versions.ts';
import { type FailedAttempt, withoutNumbers } from '../../message/failure-reason.ts';
import type { PageKey } from '../../raft/checkpoint.ts';
import {
  DEAD_LETTER_BYTES_MAX,
  DEAD_LETTER_MOVING_MS,
  DEAD_LETTER_STUCK_MS,
  DEAD_LETTERS_CROWDED_SHARE,
  DEAD_LETTERS_EXPIRED_SHARE,
  DEAD_LETTERS_MOVING_MS,
  STEP_SHARES,
} from '../commands/limits.ts';
import type { DeadLetterTarget, QueueConfig } from '../commands/queue-config.ts';
import { readQueueConfig, writeQueueConfig } from '../commands/queue-config-codec.ts';
import { NEVER } from '../commands/shard-time.ts';
import { PageKind, type PageTracker, StatePage } from '../pages/checkpoint-pages.ts';
import type { Notes } from '../pages/notes.ts';
import { AsidePage } from './aside-page.ts';
import { DeadLetterColumns } from './dead-letter-columns.ts';
import { type PendingDeadLetter, readDeadLetter, writeDeadLetter } from './pending-dead-letter.ts';

interface ShardClock {
  readonly timeMs: number;
  readonly version: number;
}

/**
 * The dead letters of one queue, in the order in which it gave them up (R29). They no longer belong to the queue: they reach their targets
 * even if it is deleted. Numbers begin at 1 and are never reused.
 */
export class DeadLetterBox extends StatePage {
  readonly queue: QueueId;
  /** The latest settings of the queue with a dead-letter target. */
  config: QueueConfig;
  /** The maximum number of dead letters that count towards the limits. */
  sizeMax = STEP_SHARES.letters;
  lastNumber = 0;
  /** Shard time until which the dead letters count as moving. 0: they are stuck, or the shard has an earlier version. */
  movingUntilMs = 0;
  /** The size of the dead letters that count towards the limits. */
  bytes = 0;
  /** The dead letters that count towards the limits. */
  readonly #deadLetters = new DeadLetterColumns();
  /** The dead letters that were set aside, and do not count towards the limits. */
  readonly aside: AsideDeadLetters;

  constructor(queue: QueueId, config: QueueConfig) {
    super();
    assert(config.deadLetter !== undefined, () => `queue ${queue} has nowhere to send its dead letters`);
    this.queue = queue;
    this.config = config;
    this.aside = new AsideDeadLetters(queue);
  }

  get pageKey(): PageKey {
    return { space: this.queue, kind: PageKind.letters, number: 0 };
  }

  get target(): DeadLetterTarget {
    return this.config.deadLetter!;
  }

  /** Includes dead letters that were set aside. */
  get size(): number {
    return this.#deadLetters.size + this.aside.size;
  }

  /** Called with the number of dead letters that have left, and with 0 before one is added: the first one gets the same time to leave. */
  noteMovement({ timeMs, version }: ShardClock, count: number): void {
    const { size } = this.#deadLetters;
    if (version < VERSIONS.v74 || (count === 0 && size > 0)) return;
    const earnedMs = size < this.sizeMax ? NEVER : Math.max(this.movingUntilMs, timeMs) + count * DEAD_LETTER_MOVING_MS;
    this.movingUntilMs = Math.min(earnedMs, timeMs + DEAD_LETTERS_MOVING_MS);
  }

  /** Shard time until which consumers wait for room, unless more dead letters leave. `NEVER`: they do not wait. */
  get holdsUntilMs(): number {
    return this.#deadLetters.size >= this.sizeMax && this.movingUntilMs > 0 ? this.movingUntilMs : NEVER;
  }

  /** Whether there is no room for further dead letters. */
  isFull({ timeMs, version }: ShardClock): boolean {
    if (this.#deadLetters.size >= this.sizeMax) return true;
    // One dead letter on its way may be larger than this, so bytes now count only when dead letters are stuck.
    if (version < VERSIONS.v72 && this.bytes >= DEAD_LETTER_BYTES_MAX) return true;
    return (
      !this.hasCapacityForExpired &&
      timeMs - this.#deadLetters.get(this.#deadLetters.firstNumber)!.timeMs >= DEAD_LETTER_STUCK_MS
    );
  }

  /** Whether expired messages may become dead letters. Otherwise they wait in their queue, because a million may expire at once. */
  get hasCapacityForExpired(): boolean {
    return this.#isBelowShare(DEAD_LETTERS_EXPIRED_SHARE);
  }

  /** Whether undeliverable dead letters must be set aside, because others may need the room soon. */
  get isCrowded(): boolean {
    return !this.#isBelowShare(DEAD_LETTERS_CROWDED_SHARE);
  }

  #isBelowShare(share: number): boolean {
    return this.#deadLetters.size < this.sizeMax * share && this.bytes < DEAD_LETTER_BYTES_MAX * share;
  }

  /** The number of the first dead letter; without dead letters, of the next one. */
  get firstNumber(): number {
    const first = this.#deadLetters.size === 0 ? this.lastNumber + 1 : this.#deadLetters.firstNumber;
    return this.aside.size === 0 ? first : Math.min(first, this.aside.from(0)!.number);
  }

  /** The dead letter with this number, or the next one that exists. */
  from(number: number): PendingDeadLetter | undefined {
    const deadLetter = this.inRoomFrom(number);
    const aside = this.aside.size === 0 ? undefined : this.aside.from(number);
    return aside === undefined || (deadLetter !== undefined && deadLetter.number < aside.number) ? deadLetter : aside;
  }

  /** Like `from`, but without dead letters that were set aside. */
  inRoomFrom(number: number): PendingDeadLetter | undefined {
    return this.#deadLetters.get(this.#deadLetters.numberFrom(number));
  }

  /** All dead letters, in no particular order. */
  *all(): IterableIterator<PendingDeadLetter> {
    yield* this.#inRoom();
    for (const page of this.aside.pages()) yield* page.all();
  }

  /** Ascending by number. */
  *#inRoom(): IterableIterator<PendingDeadLetter> {
    for (const number of this.#deadLetters.numbers()) yield this.#deadLetters.get(number)!;
  }

  get(number: number): PendingDeadLetter | undefined {
    return this.#deadLetters.get(number) ?? this.aside.get(number);
  }

  add(deadLetter: Omit<PendingDeadLetter, 'number'>): void {
    this.#deadLetters.add(++this.lastNumber, deadLetter);
    this.bytes += deadLetter.length;
  }

  take(tracker: PageTracker, number: number): PendingDeadLetter | undefined {
    return this.#takeOfRoom(number) ?? this.aside.take(tracker, number);
  }

  /** Replaces the notes of the dead letter with this number, which must exist. */
  setNotes(tracker: PageTracker, number: number, notes: Notes | undefined): void {
    const page = this.aside.pageOf(number);
    tracker.touch(page ?? this);
    (page ?? this.#deadLetters).setNotes(number, notes);
  }

  /** The dead letter no longer counts towards the limits. */
  setAside(tracker: PageTracker, number: number, cause: number): void {
    const deadLetter = this.#takeOfRoom(number);
    if (deadLetter !== undefined) this.aside.add(tracker, deadLetter, cause);
  }

  #takeOfRoom(number: number): PendingDeadLetter | undefined {
    const deadLetter = this.#deadLetters.get(number);
    if (deadLetter === undefined) return undefined;
    this.#deadLetters.remove(number);
    this.bytes -= deadLetter.length;
    return deadLetter;
  }

  encode(out: ByteWriter): void {
    out.u48(this.queue);
    writeQueueConfig(out, this.config);
    out.u48(this.lastNumber);
    out.u32(this.#deadLetters.size);
    for (const deadLetter of this.#inRoom()) writeDeadLetter(out, deadLetter);
    const isMoving = this.movingUntilMs > 0 && this.#deadLetters.size > 0;
    if (this.aside.lastPage > 0 || isMoving) out.u32(this.aside.lastPage);
    if (isMoving) out.f64(this.movingUntilMs);
  }

  static decode(from: ByteReader): DeadLetterBox {
    const box = new DeadLetterBox(queueId(from.u48()), readQueueConfig(from));
    box.lastNumber = from.u48();
    for (let count = from.u32(); count > 0; count--) {
      const deadLetter = readDeadLetter(from);
      box.#deadLetters.add(deadLetter.number, deadLetter);
      box.bytes += deadLetter.length;
    }
    if (from.remaining > 0) box.aside.lastPage = from.u32();
    if (from.remaining > 0) box.movingUntilMs = from.f64();
    return box;
  }
}

const ATTEMPTS_KNOWN = 1_000;

/**
 * The dead letters of one queue that were set aside, because a routing key leads to no queue, or because a target is full. A small number,
 * the _cause_, stands for that reason. Dead letters of one cause are kept together, and a few of them show whether all can be delivered.
 */
class AsideDeadLetters {
  readonly #queue: QueueId;
  readonly #causes = new Map<number, AsidePage[]>();
  /** The page that was found last. Dead letters usually leave one after the other. */
  #latest: AsidePage | undefined = undefined;
  /** Saves memory, because equal attempts share one object. */
  readonly #attempts = new Map<string, FailedAttempt>();
  size = 0;
  /** The number of pages that ever existed. Page keys are never reused. */
  lastPage = 0;

  constructor(queue: QueueId) {
    this.#queue = queue;
  }

  get causes(): IterableIterator<number> {
    return this.#causes.keys();
  }

  *pages(): IterableIterator<AsidePage> {
    for (const pages of this.#causes.values()) yield* pages;
  }

  /** The dead letter with this number, or the next one. `cause`: considers only dead letters of this cause. */
  from(number: number, cause?: number): PendingDeadLetter | undefined {
    let found: PendingDeadLetter | undefined;
    for (const page of cause === undefined ? this.pages() : (this.#causes.get(cause) ?? [])) {
      const deadLetter = page.from(number);
      if (deadLetter !== undefined && deadLetter.number < (found?.number ?? Number.POSITIVE_INFINITY))
        found = deadLetter;
    }
    return found;
  }

  get(number: number): PendingDeadLetter | undefined {
    return this.pageOf(number)?.get(number);
  }

  /** There may be a million dead letters, so reasons are stored without their numbers and ids. */
  add(tracker: PageTracker, found: PendingDeadLetter, cause: number): void {
    const deadLetter = found.failure === undefined ? found : { ...found, failure: this.#shared(found.failure) };
    const pages = this.#causes.getOrInsertComputed(cause, () => []);
    if (pages.at(-1)?.takes(deadLetter.number) !== true) pages.push(new AsidePage(this.#queue, ++this.lastPage, cause));
    const page = pages.at(-1)!;
    tracker.touch(page);
    page.add(deadLetter);
    this.size++;
  }

  take(tracker: PageTracker, number: number): PendingDeadLetter | undefined {
    const page = this.pageOf(number);
    if (page === undefined) return undefined;
    const deadLetter = page.get(number);
    tracker.touch(page);
    page.remove(number);
    this.size--;
    if (page.size === 0) this.#drop(tracker, page);
    return deadLetter;
  }

  /** Pages must be restored in ascending order. */
  restore(page: AsidePage): void {
    this.#causes.getOrInsertComputed(page.cause, () => []).push(page);
    this.size += page.size;
  }

  /** Returns one object for all dead letters with similar failures, as far as it is still known. */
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
    const left = this.#causes.get(page.cause)!.filter(other => other !== page);
    if (left.length === 0) this.#causes.delete(page.cause);
    else this.#causes.set(page.cause, left);
  }

  pageOf(number: number): AsidePage | undefined {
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
