import { TimeHeap } from '../pages/time-heap.ts';
import { ReadyList } from './ready-list.ts';

/** Tells whether messages are ready, and the turns of their groups. */
interface Turns {
  isReady(position: number): boolean;
  /** The lowest turn is next. It only grows while the message waits. */
  turnAt(position: number): number;
}

const NOTHING = -1;

/**
 * The ready messages of a queue whose groups take turns. The group that was served longest ago comes first. Messages are sorted by the
 * turns that were known at their last check, so each is checked again when it comes to the head.
 */
export class ReadyByTurn extends ReadyList {
  readonly #turns: Turns;
  #heap = new TimeHeap();
  #size: number;
  /** The message that arrived last. It is not in the heap yet. If it must wait for its group, it enters when it is ready. */
  #latest = NOTHING;

  /** `size`: the number of ready messages for which `relist` follows. */
  constructor(turns: Turns, size = 0) {
    super(0);
    this.#size = size;
    this.#turns = turns;
  }

  override get isEmpty(): boolean {
    return this.#size === 0;
  }

  /** -1: no message is ready. */
  override get first(): number {
    this.#pushLatest();
    while (this.#heap.size > 0) {
      const [position, turn] = [this.#heap.firstPosition, this.#heap.firstMs];
      const isReady = this.#turns.isReady(position);
      if (isReady && this.#turns.turnAt(position) === turn) return position;
      this.#heap.pop();
      if (isReady) this.#heap.push(this.#turns.turnAt(position), position);
    }
    return NOTHING;
  }

  override take(): number {
    const position = this.first;
    this.#heap.pop();
    this.#size--;
    return position;
  }

  override passOver(_: unknown, position: number): void {
    this.#size--;
    if (this.#latest === position) this.#latest = NOTHING;
  }

  override putBack(position: number): void {
    this.#pushLatest();
    this.#size++;
    this.#heap.push(0, position);
  }

  override relist(position: number): void {
    this.#heap.push(0, position);
  }

  override standAside(): void {
    this.#pushLatest();
    this.head = this.tail;
    this.#size++;
    this.#latest = this.tail - 1;
  }

  override wake(position: number): void {
    this.putBack(position);
  }

  override clear(): void {
    super.clear();
    this.#heap = new TimeHeap();
    this.#size = 0;
    this.#latest = NOTHING;
  }

  override get readyByPosition(): number {
    return this.#size;
  }

  override restoreGaps(): void {}

  #pushLatest(): void {
    if (this.#latest !== NOTHING) this.#heap.push(0, this.#latest);
    this.#latest = NOTHING;
  }
}
