import { NEVER } from '../commands/shard-time.ts';
import type { ReferenceChunk } from '../pages/reference-chunks.ts';
import { ReturnedPositions } from '../pages/returned-positions.ts';

/** Tells whether messages are ready. */
interface PositionStates {
  isReady(position: number): boolean;
}

/**
 * The messages of one priority of a queue, in the order of their positions. Those from `head` on are ready and were never delivered, except
 * for a few that have left before their turn. Those before it are ready again (returned), checked out, or gone.
 */
export class ReadyList {
  readonly priority: number;
  head = 0;
  /** Position of the next message that arrives. */
  tail = 0;
  /** The chunk to which the next message is added, unless it is full. */
  tailChunk: ReferenceChunk | undefined = undefined;
  #returned: ReturnedPositions | undefined = undefined;
  /** The number of positions from `head` on whose messages have left before their turn; `#returnedGaps`: the same for returned messages. */
  #gaps = 0;
  #returnedGaps = 0;
  /**
   * Ranges of positions that are skipped, because their chunks are gone or have other priorities. Ascending, after `head`, with positions
   * of this list between them. `#jumpAt` is the start of the first one.
   */
  #jumps: { readonly from: number; readonly to: number }[] | undefined = undefined;
  #jumpAt = NEVER;

  constructor(priority: number) {
    this.priority = priority;
  }

  get isEmpty(): boolean {
    return this.head === this.tail && this.#returned === undefined;
  }

  /** Position of the first ready message. The list must not be empty, as for `take`. */
  get first(): number {
    return this.#returned === undefined ? this.head : this.#returned.first;
  }

  take(states: PositionStates): number {
    if (this.#returned !== undefined) {
      const position = this.#returned.pop();
      // A message that was passed over and returned is listed twice.
      while (this.#returned.size > 0 && this.#returned.first === position) {
        this.#returned.pop();
        this.#returnedGaps--;
      }
      if (this.#returned.size === 0) this.#returned = undefined;
      if (this.#returnedGaps > 0) this.#skipReturnedGaps(states);
      return position;
    }
    const position = this.head;
    this.#advance();
    if (this.#gaps > 0) this.#skipGaps(states);
    return position;
  }

  /** Called when the message at `position` has left, whatever its place. */
  passOver(states: PositionStates, position: number): void {
    if (position < this.head) {
      if (!this.#returned!.takeLast(position)) this.#returnedGaps++;
      if (this.#returned!.size === 0) this.#returned = undefined;
      this.#skipReturnedGaps(states);
    } else {
      this.#gaps++;
      this.#skipGaps(states);
    }
  }

  putBack(position: number): void {
    this.#returned ??= new ReturnedPositions();
    this.#returned.push(position);
  }

  /** Called for a ready message that the list counts, but may not know. This kind of list knows all. */
  relist(_position: number): void {}

  /** Lists the message that has just arrived like a returned one. */
  standAside(): void {
    this.head = this.tail;
    this.putBack(this.tail - 1);
  }

  /** Called when a message that was passed over is ready again. */
  wake(position: number): void {
    if (position < this.head) this.putBack(position);
    else this.#gaps--;
  }

  /** The next messages get the positions from `start` on. */
  goOnAt(start: number): void {
    if (start === this.tail) return;
    if (this.head === this.tail) this.head = start;
    else this.#addSkippedRange(this.tail, start);
    this.tail = start;
  }

  /**
   * Called when nothing is left of the chunk with these positions. Any number of messages may come and go while the first one stays, and a
   * search for the next one must not visit all of them.
   */
  chunkGone(start: number, end: number): void {
    if (start <= this.head) return;
    this.#gaps -= end - start;
    this.#addSkippedRange(start, end);
  }

  /** Removes all ready messages. */
  clear(): void {
    this.head = this.tail;
    this.#returned = undefined;
    this.#gaps = 0;
    this.#returnedGaps = 0;
    this.#jumps = undefined;
    this.#jumpAt = NEVER;
  }

  /** The number of ready messages, for a recount. */
  get readyByPosition(): number {
    const jumped = this.#jumps?.reduce((sum, { from, to }) => sum + to - from, 0) ?? 0;
    return this.tail - this.head - jumped - this.#gaps + (this.#returned?.size ?? 0) - this.#returnedGaps;
  }

  /** Counts the gaps of a restored list that has all of its positions, of which `ready` are ready. */
  restoreGaps(ready: number): void {
    this.#gaps = this.readyByPosition - ready;
  }

  /** Moves `head` to the first ready message, or to the tail. */
  #skipGaps(states: PositionStates): void {
    while (this.#gaps > 0 && !states.isReady(this.head)) {
      this.#advance();
      this.#gaps--;
    }
  }

  #skipReturnedGaps(states: PositionStates): void {
    while (this.#returnedGaps > 0 && !states.isReady(this.#returned!.first)) {
      this.#returned!.pop();
      this.#returnedGaps--;
      if (this.#returned!.size === 0) this.#returned = undefined;
    }
  }

  #addSkippedRange(start: number, end: number): void {
    this.#jumps ??= [];
    const jumps = this.#jumps;
    const before = jumps.findIndex(({ to }) => to >= start);
    const at = before < 0 ? jumps.length : before;
    let [from, to, joined] = [start, end, 0];
    for (let next = jumps[at]; next !== undefined && next.from <= end; next = jumps[at + joined]) {
      from = Math.min(from, next.from);
      to = Math.max(to, next.to);
      joined++;
    }
    jumps.splice(at, joined, { from, to });
    this.#jumpAt = jumps[0]!.from;
  }

  #advance(): void {
    this.head++;
    if (this.head !== this.#jumpAt) return;
    this.head = this.#jumps!.shift()!.to;
    this.#jumpAt = this.#jumps![0]?.from ?? NEVER;
  }
}
