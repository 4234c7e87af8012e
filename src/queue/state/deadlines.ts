import { NEVER } from '../commands/shard-time.ts';
import type { QueueState } from './queue-state.ts';

/** When a queue must be checked, for example because its first message expires, or because it was not used for too long. */
export class Deadline {
  readonly queue: QueueState;
  /** Shard time. */
  atMs = NEVER;
  /** The index in the heap; -1: the deadline is not in it. */
  slot = -1;

  constructor(queue: QueueState) {
    this.queue = queue;
  }
}

/**
 * The deadlines of a shard, the earliest first; by queue id if they are equal, so every replica handles them in the same order, also after
 * a restore. A binary heap in which each deadline knows its index. Checkpoints do not contain it, because it follows from the queues.
 */
export class Deadlines {
  readonly #heap: Deadline[] = [];

  get first(): Deadline | undefined {
    return this.#heap[0];
  }

  /** For a recount. */
  all(): readonly Deadline[] {
    return this.#heap;
  }

  /** `NEVER` removes the deadline from the heap. */
  set(deadline: Deadline, atMs: number): void {
    if (atMs === deadline.atMs) return;
    deadline.atMs = atMs;
    if (atMs === NEVER) this.#remove(deadline);
    else {
      if (deadline.slot < 0) {
        deadline.slot = this.#heap.length;
        this.#heap.push(deadline);
      }
      this.#sift(deadline);
    }
  }

  #remove(deadline: Deadline): void {
    const last = this.#heap.pop()!;
    if (last !== deadline) {
      this.#place(last, deadline.slot);
      this.#sift(last);
    }
    deadline.slot = -1;
  }

  /** Moves the deadline up or down, until the heap is in order. */
  #sift(deadline: Deadline): void {
    const heap = this.#heap;
    while (deadline.slot > 0) {
      const parent = heap[(deadline.slot - 1) >> 1]!;
      if (!isBefore(deadline, parent)) break;
      this.#swap(deadline, parent);
    }
    for (;;) {
      const left = heap[deadline.slot * 2 + 1];
      const right = heap[deadline.slot * 2 + 2];
      const child = right !== undefined && isBefore(right, left!) ? right : left;
      if (child === undefined || !isBefore(child, deadline)) return;
      this.#swap(deadline, child);
    }
  }

  #swap(one: Deadline, other: Deadline): void {
    const { slot } = one;
    this.#place(one, other.slot);
    this.#place(other, slot);
  }

  #place(deadline: Deadline, slot: number): void {
    deadline.slot = slot;
    this.#heap[slot] = deadline;
  }
}

export const isBefore = (one: Deadline, other: Deadline): boolean =>
  one.atMs < other.atMs || (one.atMs === other.atMs && one.queue.id < other.queue.id);
