import type { ClaimedRow, OutboxRow } from './row.ts';

/** The maximum number of claimed rows of one group. Its other rows stay in the table, and do not hold up those of other groups. */
const GROUP_ROWS_MAX = 16;
/**
 * Above this number of claimed rows, many rows wait for something. A lane then gets one row until it has published one, and after that at
 * most `CROWDED_ROWS_MAX`, because its queue may be the next to fill up.
 */
const CROWDED = 5_000;
const CROWDED_ROWS_MAX = 100;
/** Above this number, each lane gets one row, so that 5,000 more lanes can be blocked before the others stop. */
const JAMMED = 14_000;
/** The maximum number of claimed rows. Above it, none are claimed until some are published. */
const CLAIMED_MAX = 20_000;

/** The rows of a group, or those without a group that have the same exchange and routing key. */
interface Lane extends Pick<OutboxRow, 'group' | 'exchange' | 'routingKey'> {
  /** In the order of their numbers. */
  readonly waiting: ClaimedRow[];
  /** At most 1 for a group. */
  inFlight: number;
}

/** The rows with the same exchange and routing key, of all groups. */
interface Destination {
  inFlight: number;
  /** The maximum number of rows in flight: 1 after a refusal. It doubles with each success. */
  allowed: number;
  /** The refused row that is sent again, to find out whether this way is open. */
  probe: ClaimedRow | undefined;
  /** The lanes whose next row waits for this way, in the order in which they may continue. */
  readonly held: Set<Lane>;
}

export type FullLane = Pick<OutboxRow, 'group' | 'exchange' | 'routingKey'>;

const destinationKeyOf = ({ exchange, routingKey }: FullLane): string => JSON.stringify([exchange, routingKey]);
const keyOf = (row: FullLane): string =>
  row.group === undefined ? destinationKeyOf(row) : JSON.stringify([row.group]);

/**
 * Decides which rows are claimed, and when each is published. A refused row holds up its group and the rows with its destination. All of
 * them wait for one row, which is sent again and takes no place from other destinations.
 */
export class Lanes {
  /** The maximum number of rows in flight, apart from refused ones that are sent again. */
  readonly #windowMax: number;
  readonly #lanes = new Map<string, Lane>();
  /** The destinations of rows in flight, and of those that wait for these. */
  readonly #destinations = new Map<string, Destination>();
  /** The lanes that may have rows to publish, those that have published last at the end. */
  readonly #ready = new Set<Lane>();
  /** The keys of the lanes that have published a row since there are more than `CROWDED`. */
  readonly #flowing = new Set<string>();
  #claimed = 0;
  #inFlight = 0;

  constructor(windowMax: number) {
    this.#windowMax = windowMax;
  }

  get isEmpty(): boolean {
    return this.#claimed === 0;
  }

  /** The number of rows that may be claimed. */
  get room(): number {
    return CLAIMED_MAX - this.#claimed;
  }

  /** The claimed rows that are not in flight. */
  get waiting(): readonly ClaimedRow[] {
    return [...this.#lanes.values()].flatMap(({ waiting }) => waiting);
  }

  /** The lanes of which no rows may be claimed now. */
  get full(): readonly FullLane[] {
    return [...this.#lanes.values()].filter(lane => this.#roomIn(lane) <= 0);
  }

  /** Returns the rows that may be claimed, in their order. */
  choose<Row extends FullLane>(rows: readonly Row[]): readonly Row[] {
    const counts = new Map<string, number>();
    return rows.filter(row => {
      const key = keyOf(row);
      const count = (counts.get(key) ?? 0) + 1;
      const lane = this.#lanes.get(key);
      if (count > (lane === undefined ? this.#laneMaxOf(row) : this.#roomIn(lane))) return false;
      counts.set(key, count);
      return true;
    });
  }

  /** The refused rows that are sent again, and all rows that wait for them, in the order of their numbers. */
  get blocked(): readonly ClaimedRow[] {
    const rows = new Set<ClaimedRow>();
    for (const { probe, held } of this.#destinations.values()) {
      if (probe === undefined) continue;
      rows.add(probe);
      for (const { waiting } of [this.#laneOf(probe), ...held]) for (const row of waiting) rows.add(row);
    }
    return [...rows].sort((one, other) => one.number - other.number);
  }

  /** Adds claimed rows, in the order of their numbers. */
  add(rows: readonly ClaimedRow[]): void {
    for (const row of rows) {
      const lane = this.#laneOf(row);
      lane.waiting.push(row);
      if (lane.waiting.length === 1) this.#ready.add(lane);
    }
    this.#claimed += rows.length;
  }

  /** Returns the rows that are published now. */
  next(): readonly ClaimedRow[] {
    const rows: ClaimedRow[] = [];
    for (const lane of this.#ready) {
      if (this.#inFlight >= this.#windowMax) break;
      this.#takeFrom(lane, rows);
    }
    // Rows with different destinations are published in their order, too.
    return rows.sort((one, other) => one.number - other.number);
  }

  /** Takes the next rows of a lane, and removes it from `#ready` unless it has to wait for the window only. */
  #takeFrom(lane: Lane, rows: ClaimedRow[]): void {
    while (lane.waiting.length > 0 && (lane.group === undefined || lane.inFlight === 0)) {
      if (this.#inFlight >= this.#windowMax) return;
      const destination = this.#destinationFor(lane.waiting[0]!);
      if (destination.inFlight >= destination.allowed) {
        destination.held.add(lane);
        break;
      }
      destination.held.delete(lane);
      rows.push(lane.waiting.shift()!);
      lane.inFlight++;
      destination.inFlight++;
      this.#inFlight++;
    }
    this.#ready.delete(lane);
  }

  /** The row was published, or set aside. */
  over(row: ClaimedRow): void {
    const destination = this.#destinationFor(row);
    destination.allowed = Math.min(destination.allowed * 2, this.#windowMax);
    this.#claimed--;
    if (this.#claimed >= CROWDED && this.#flowing.size < CLAIMED_MAX) this.#flowing.add(keyOf(row));
    else if (this.#flowing.size > 0) this.#flowing.clear();
    this.#leave(row, destination);
  }

  /** Returns whether the row waits here until another one with its destination is accepted. Otherwise it has to be sent again. */
  refused(row: ClaimedRow): boolean {
    const destination = this.#destinationFor(row);
    destination.allowed = 1;
    this.#flowing.delete(keyOf(row));
    if (destination.probe === row) return false;
    if (destination.inFlight === 1) {
      destination.probe = row;
      this.#inFlight--;
      return false;
    }
    const { waiting } = this.#laneOf(row);
    const at = waiting.findIndex(({ number }) => number > row.number);
    waiting.splice(at === -1 ? waiting.length : at, 0, row);
    this.#leave(row, destination);
    return true;
  }

  /** The row is no longer in flight. */
  #leave(row: ClaimedRow, destination: Destination): void {
    const lane = this.#laneOf(row);
    lane.inFlight--;
    destination.inFlight--;
    if (destination.probe === row) destination.probe = undefined;
    else this.#inFlight--;
    this.#ready.delete(lane);
    if (lane.waiting.length > 0) this.#ready.add(lane);
    else if (lane.inFlight === 0) this.#lanes.delete(keyOf(row));
    let free = destination.allowed - destination.inFlight;
    let isInUse =
      destination.inFlight > 0 ||
      (lane.waiting.length > 0 && destinationKeyOf(lane.waiting[0]!) === destinationKeyOf(row));
    for (const held of destination.held) {
      if (free-- <= 0) break;
      destination.held.delete(held);
      this.#ready.add(held);
      isInUse = true;
    }
    if (!isInUse) this.#destinations.delete(destinationKeyOf(row));
  }

  #laneOf(row: ClaimedRow): Lane {
    const { group, exchange, routingKey } = row;
    return this.#lanes.getOrInsertComputed(keyOf(row), () => ({
      group,
      exchange,
      routingKey,
      waiting: [],
      inFlight: 0,
    }));
  }

  #destinationFor(row: ClaimedRow): Destination {
    const create = () => ({ inFlight: 0, allowed: this.#windowMax, probe: undefined, held: new Set<Lane>() });
    return this.#destinations.getOrInsertComputed(destinationKeyOf(row), create);
  }

  #laneMaxOf(lane: FullLane): number {
    const isCrowded = this.#claimed >= CROWDED;
    if (isCrowded && (this.#claimed >= JAMMED || !this.#flowing.has(keyOf(lane)))) return 1;
    if (lane.group !== undefined) return GROUP_ROWS_MAX;
    // The next row of a destination that refuses rows shows whether it accepts them again; more would only fill memory.
    const allowed = this.#destinations.get(destinationKeyOf(lane))?.allowed ?? this.#windowMax;
    return isCrowded ? Math.min(allowed, CROWDED_ROWS_MAX) : allowed;
  }

  #roomIn(lane: Lane): number {
    return this.#laneMaxOf(lane) - lane.inFlight - lane.waiting.length;
  }
}
