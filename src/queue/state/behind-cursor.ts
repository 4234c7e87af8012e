import { assert } from '../../lib/assert.ts';
import { CHUNK_REFERENCES } from '../commands/limits.ts';
import type { ReferenceChunk } from '../pages/reference-chunks.ts';

/**
 * Finds the messages of a queue that wait for others: those of the lowest priority first, then by position. A lowered length limit drops
 * thousands of them at once, so each search begins where the last one ended.
 */
export class BehindCursor {
  /** No message of a lower priority, or before this position of this priority, waits for others. */
  #priority = 0;
  #position = 0;
  /** The lowest `ReferenceState` that counts as waiting for others. */
  readonly lowest: number;

  constructor(lowest: number) {
    this.lowest = lowest;
  }

  /** Called when the message at `position` begins to wait for others. */
  add(priority: number, position: number): void {
    if (this.#isPassed(priority, position)) this.#startAt(priority, position);
  }

  /** Returns the position of the first one. There must be one. */
  find(chunks: ReadonlyMap<number, ReferenceChunk>, generation: number): number {
    const current = chunks.get(Math.floor(this.#position / CHUNK_REFERENCES));
    const isCurrent = current?.generation === generation && current.priority === this.#priority;
    const next = isCurrent ? this.#firstIn(current) : undefined;
    if (next !== undefined) return this.#startAt(this.#priority, next);
    const others = Array.from(chunks.values()).filter(chunk => {
      const isPassed = this.#isPassed(chunk.priority, chunk.number * CHUNK_REFERENCES);
      return chunk.generation === generation && !isPassed;
    });
    for (const chunk of others.sort((a, b) => a.priority - b.priority || a.number - b.number)) {
      const first = this.#firstIn(chunk);
      if (first !== undefined) return this.#startAt(chunk.priority, first);
    }
    assert(false, 'a queue counts more messages behind others than it has');
  }

  #isPassed(priority: number, position: number): boolean {
    return priority < this.#priority || (priority === this.#priority && position < this.#position);
  }

  #startAt(priority: number, position: number): number {
    this.#priority = priority;
    this.#position = position;
    return position;
  }

  /** Returns the first position in the chunk, from `#position` on if the chunk contains it. */
  #firstIn(chunk: ReferenceChunk): number | undefined {
    const isCurrent = chunk.number === Math.floor(this.#position / CHUNK_REFERENCES);
    const start = isCurrent ? Math.max(0, chunk.slotOf(this.#position)) : 0;
    const states = chunk.storage?.states;
    for (let slot = start; slot < chunk.slots; slot++) if (states![slot]! >= this.lowest) return chunk.positionAt(slot);
    return undefined;
  }
}
