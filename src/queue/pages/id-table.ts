import type { Digest } from '../../lib/digest.ts';

/** Stores ids at positions, which are integers below 2^48. */
export interface IdStore {
  /** One of the three words of the id at `position`. */
  idWordAt(position: number, word: number): number;
}

type Slots = Uint32Array | Float64Array;

/** The position of an unknown id. */
export const NOT_FOUND = -1;

const FIRST_SLOTS = 8;
/** The maximum share of slots in use. */
const LOAD_MAX = 0.75;
/** A table with more than `SLOTS_KEPT` slots is halved when less than this share is in use. */
const LOAD_MIN = 0.35;
const SLOTS_KEPT = 128;
/** A slot also contains the id's last word modulo this number. Most other ids are skipped without reading the store. */
const TAGS = 8;
/** The number of positions that slots of 32 bits can name. */
export const SMALL_POSITIONS = 2 ** 32 / TAGS - 1;
const TABLES = 256;

/**
 * Finds ids in a store that has millions of them. The first byte of an id selects one of 256 hash tables with open addressing and linear
 * probing. Each table grows alone, so no publish waits until all ids have new slots.
 */
export class IdTable {
  readonly #store: IdStore;
  readonly #newSlots: (count: number) => Slots;
  /** A slot contains a position plus 1 and a tag, or 0. */
  readonly #tables: (Slots | undefined)[] = [];
  readonly #used: number[] = [];
  size = 0;
  memoryBytes = 0;

  constructor(store: IdStore, newSlots: (count: number) => Slots) {
    this.#store = store;
    this.#newSlots = newSlots;
  }

  /** Gives an empty table the size for this number of ids, so that it does not grow step by step. */
  reserve(count: number): void {
    const slots = 2 ** Math.ceil(Math.log2(count / TABLES / LOAD_MAX));
    if (slots > SLOTS_KEPT) for (let number = 0; number < TABLES; number++) this.#resize(number, slots);
  }

  find(id: Digest): number {
    const slots = this.#tables[id[0] >>> 24];
    if (slots === undefined) return NOT_FOUND;
    const mask = slots.length - 1;
    const tag = tagIn(id[2]);
    for (let at = id[1] & mask; slots[at] !== 0; at = (at + 1) & mask) {
      const value = slots[at]!;
      if (tagIn(value) === tag && this.#isAt(positionIn(value), id)) return positionIn(value);
    }
    return NOT_FOUND;
  }

  /** The positions of all ids that begin with the same two words as this one, in no order. */
  *alike(id: Digest): Generator<number> {
    const slots = this.#tables[id[0] >>> 24];
    if (slots === undefined) return;
    const mask = slots.length - 1;
    for (let at = id[1] & mask; slots[at] !== 0; at = (at + 1) & mask) {
      const position = positionIn(slots[at]!);
      if (this.#store.idWordAt(position, 1) === id[1] && this.#store.idWordAt(position, 0) === id[0]) yield position;
    }
  }

  /** Records the position of an id that is already in the store. Returns its previous position, or `NOT_FOUND`. */
  set(id: Digest, position: number): number {
    const number = id[0] >>> 24;
    let slots = this.#tables[number];
    if (slots === undefined || (this.#used[number] ?? 0) >= slots.length * LOAD_MAX)
      slots = this.#resize(number, slots === undefined ? FIRST_SLOTS : slots.length * 2);
    const mask = slots.length - 1;
    const tag = tagIn(id[2]);
    let at = id[1] & mask;
    while (slots[at] !== 0 && !(tagIn(slots[at]!) === tag && this.#isAt(positionIn(slots[at]!), id)))
      at = (at + 1) & mask;
    const before = slots[at]!;
    if (before === 0) {
      this.#used[number] = (this.#used[number] ?? 0) + 1;
      this.size++;
    }
    slots[at] = slotOf(id, position);
    return before === 0 ? NOT_FOUND : positionIn(before);
  }

  /** Removes the id if `position` is its recorded position. The store must still contain all recorded ids. */
  remove(id: Digest, position: number): void {
    const number = id[0] >>> 24;
    const slots = this.#tables[number];
    if (slots === undefined) return;
    const mask = slots.length - 1;
    const value = slotOf(id, position);
    let hole = id[1] & mask;
    while (slots[hole] !== value) {
      if (slots[hole] === 0) return;
      hole = (hole + 1) & mask;
    }
    // Moves up later ids that a search would not find across the gap.
    for (let next = (hole + 1) & mask; slots[next] !== 0; next = (next + 1) & mask) {
      const home = this.#store.idWordAt(positionIn(slots[next]!), 1) & mask;
      if (((next - home) & mask) < ((next - hole) & mask)) continue;
      slots[hole] = slots[next]!;
      hole = next;
    }
    slots[hole] = 0;
    this.#used[number]!--;
    this.size--;
    if (slots.length > SLOTS_KEPT && this.#used[number]! < slots.length * LOAD_MIN)
      this.#resize(number, slots.length / 2);
  }

  /** All recorded positions, in no order. */
  *positions(): Generator<number> {
    for (const slots of this.#tables) for (const value of slots ?? []) if (value !== 0) yield positionIn(value);
  }

  clear(): void {
    this.#tables.length = 0;
    this.#used.length = 0;
    this.size = 0;
    this.memoryBytes = 0;
  }

  #isAt(position: number, id: Digest): boolean {
    const store = this.#store;
    return (
      store.idWordAt(position, 1) === id[1] &&
      store.idWordAt(position, 0) === id[0] &&
      store.idWordAt(position, 2) === id[2]
    );
  }

  #resize(number: number, count: number): Slots {
    const old = this.#tables[number];
    const slots = this.#newSlots(count);
    this.memoryBytes += slots.byteLength - (old?.byteLength ?? 0);
    for (const value of old ?? []) {
      if (value === 0) continue;
      let at = this.#store.idWordAt(positionIn(value), 1) & (slots.length - 1);
      while (slots[at] !== 0) at = (at + 1) & (slots.length - 1);
      slots[at] = value;
    }
    this.#tables[number] = slots;
    return slots;
  }
}

/** `%` takes many times as long for numbers above 2^31. */
const tagIn = (value: number): number => value & (TAGS - 1);
const slotOf = (id: Digest, position: number): number => (position + 1) * TAGS + tagIn(id[2]);
const positionIn = (value: number): number => Math.floor(value / TAGS) - 1;
