import { CHUNK_REFERENCES } from '../commands/limits.ts';

/** The neighbour of a message that is in no line. */
export const NO_NEIGHBOUR = -1;
const NO_CHUNK = 0xffff_ffff;

/** Positions in a queue, 6 bytes each. */
class PositionColumn {
  readonly #chunks: Uint32Array;
  readonly #places: Uint16Array;

  constructor(capacity: number) {
    this.#chunks = new Uint32Array(capacity).fill(NO_CHUNK);
    this.#places = new Uint16Array(capacity);
  }

  at(slot: number): number {
    const chunk = this.#chunks[slot]!;
    return chunk === NO_CHUNK ? NO_NEIGHBOUR : chunk * CHUNK_REFERENCES + this.#places[slot]!;
  }

  copyFrom(other: PositionColumn): void {
    this.#chunks.set(other.#chunks);
    this.#places.set(other.#places);
  }

  set(slot: number, position: number): void {
    this.#chunks[slot] = position === NO_NEIGHBOUR ? NO_CHUNK : Math.floor(position / CHUNK_REFERENCES);
    this.#places[slot] = position === NO_NEIGHBOUR ? 0 : position % CHUNK_REFERENCES;
  }
}

/**
 * The groups of a chunk's messages: 20 bytes per message. The messages of a group are a line, which is stored as a ring: the last message
 * precedes the first one.
 */
export class MessageGroupColumns {
  /** 0: the message is in no group. */
  readonly messageGroups: Float64Array;
  readonly next: PositionColumn;
  readonly previous: PositionColumn;

  constructor(capacity: number) {
    this.messageGroups = new Float64Array(capacity);
    this.next = new PositionColumn(capacity);
    this.previous = new PositionColumn(capacity);
  }

  copyFrom(other: MessageGroupColumns): void {
    this.messageGroups.set(other.messageGroups);
    this.next.copyFrom(other.next);
    this.previous.copyFrom(other.previous);
  }

  copySlot(to: number, other: MessageGroupColumns, from: number): void {
    this.messageGroups[to] = other.messageGroups[from]!;
    this.next.set(to, other.next.at(from));
    this.previous.set(to, other.previous.at(from));
  }

  /** Removes the message from its line. */
  leave(slot: number): void {
    this.next.set(slot, NO_NEIGHBOUR);
    this.previous.set(slot, NO_NEIGHBOUR);
  }
}
