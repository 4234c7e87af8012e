import { isAtLeast, numberOf, type ReleaseNumber } from '../../message/worker-release.ts';
import { NEEDED_RELEASES_MAX } from '../commands/limits.ts';
import { ReferenceState } from '../pages/chunk-storage.ts';
import type { ReferenceChunk } from '../pages/reference-chunks.ts';
import { ReturnedPositions } from '../pages/returned-positions.ts';

/** Positions of messages, of which some may have another state by now. */
export interface SortedPositions {
  /** The next position. There must be one. */
  readonly first: number;
  putBack(position: number): void;
}

/** The number of positions from which on those of messages that have left are removed. */
const TIDY_MIN = 1_000;

/** The positions in ascending order. */
export class AscendingPositions implements SortedPositions {
  #positions = new ReturnedPositions();
  #tidyAt = TIDY_MIN;
  readonly #isHere: (position: number) => boolean;

  constructor(isHere: (position: number) => boolean) {
    this.#isHere = isHere;
  }

  get first(): number {
    while (!this.#isHere(this.#positions.first)) this.#positions.pop();
    return this.#positions.first;
  }

  putBack(position: number): void {
    if (this.#positions.size >= this.#tidyAt) this.#dropStale();
    this.#positions.push(position);
  }

  /** Messages can expire for weeks while no consumer can take the others, so that `first` is not called. */
  #dropStale(): void {
    const all = this.#positions;
    this.#positions = new ReturnedPositions();
    for (let last = -1; all.size > 0;) {
      const position = all.pop();
      if (position !== last && this.#isHere(position)) this.#positions.push(position);
      last = position;
    }
    this.#tidyAt = Math.max(TIDY_MIN, this.#positions.size * 2);
  }
}

interface Waiting {
  readonly release: string;
  readonly number: ReleaseNumber;
  readonly priority: number;
  positions: SortedPositions;
  count: number;
}

/** Messages that wait for consumers, by the release that these must have. */
export class PositionsByRelease {
  readonly #newPositions: (release: string) => SortedPositions;
  readonly #precedes: (position: number, other: number) => boolean;
  readonly #waiting: Waiting[] = [];

  constructor(
    newPositions: (release: string) => SortedPositions,
    precedes: (position: number, other: number) => boolean,
  ) {
    this.#newPositions = newPositions;
    this.#precedes = precedes;
  }

  add(release: string, priority: number, position: number): void {
    let waiting = this.#find(release, priority);
    if (waiting === undefined) {
      waiting = { release, number: numberOf(release), priority, positions: this.#newPositions(release), count: 0 };
      this.#waiting.push(waiting);
    }
    waiting.positions.putBack(position);
    waiting.count++;
  }

  /** Called when one of these messages waits no longer. */
  left(release: string, priority: number): void {
    const waiting = this.#find(release, priority)!;
    if (--waiting.count === 0) this.#waiting.splice(this.#waiting.indexOf(waiting), 1);
  }

  /** The position of the next message for a consumer with this release, except those with certain needs. Undefined: there is none. */
  firstFor(release: ReleaseNumber, isExcepted?: (need: ReleaseNumber) => boolean): number | undefined {
    let first: number | undefined;
    for (const { number, positions } of this.#waiting) {
      if (!isAtLeast(release, number) || isExcepted?.(number)) continue;
      const next = positions.first;
      if (first === undefined || this.#precedes(next, first)) first = next;
    }
    return first;
  }

  /** Forgets the order of the messages, but not their number. Each of them must leave and be added again before `firstFor`. */
  renewPositions(): void {
    for (const waiting of this.#waiting) waiting.positions = this.#newPositions(waiting.release);
  }

  countFor(release: ReleaseNumber): number {
    return this.#waiting.reduce((sum, { number, count }) => (isAtLeast(release, number) ? sum + count : sum), 0);
  }

  /** The number of messages by release. */
  counts(): ReadonlyMap<string, number> {
    const counts = new Map<string, number>();
    for (const { release, count } of this.#waiting) counts.set(release, (counts.get(release) ?? 0) + count);
    return counts;
  }

  /** Whether messages wait for this release, or not yet for too many others. */
  hasCapacityFor(release: string): boolean {
    return this.#waiting.length < NEEDED_RELEASES_MAX || this.#waiting.some(one => one.release === release);
  }

  #find(release: string, priority: number): Waiting | undefined {
    return this.#waiting.find(one => one.release === release && one.priority === priority);
  }
}

interface PositionStates {
  /** Whether the message at `position` has this state, and needs this release. */
  isKept(position: number, state: number, release: string): boolean;
  precedes(position: number, other: number): boolean;
  newReservedOrder(isReserved: (position: number) => boolean): SortedPositions;
}

/** The waiting messages of a queue that only certain consumers may have. */
export class KeptMessages {
  /** For consumers that hold no other suspect. */
  readonly suspects: PositionsByRelease;
  /** For consumers with the release that they need. */
  readonly reserved: PositionsByRelease;

  constructor(states: PositionStates) {
    const { suspect, reserved } = ReferenceState;
    this.suspects = new PositionsByRelease(
      release => new AscendingPositions(position => states.isKept(position, suspect, release)),
      (position, other) => position < other,
    );
    this.reserved = new PositionsByRelease(
      release => states.newReservedOrder(position => states.isKept(position, reserved, release)),
      (position, other) => states.precedes(position, other),
    );
  }

  /** The number of messages for a consumer with this release. `isFree`: it may have a suspect. */
  countFor(release: ReleaseNumber, isFree: boolean): number {
    return this.reserved.countFor(release) + (isFree ? this.suspects.countFor(release) : 0);
  }
}

/** Adds the message in this slot if it waits for certain consumers. */
export function withKept(
  kept: KeptMessages | undefined,
  states: PositionStates,
  chunk: ReferenceChunk,
  slot: number,
): KeptMessages | undefined {
  const storage = chunk.storage!;
  const state = storage.states[slot];
  if (state !== ReferenceState.suspect && state !== ReferenceState.reserved) return kept;
  const all = kept ?? new KeptMessages(states);
  const [release, position] = [storage.needAt(slot), chunk.positionAt(slot)];
  if (state === ReferenceState.suspect) all.suspects.add(release, 0, position);
  else all.reserved.add(release, chunk.priority, position);
  return all;
}
