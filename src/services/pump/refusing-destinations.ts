/** A message on its way to a destination. */
export interface InFlightMessage {
  /** Ascends in the order of the messages. */
  readonly order: number;
  /** Whether the message waits here. */
  isWaiting: boolean;
  /** Set if the target refuses this message for its own content, so that no other waits for it. */
  isOdd: boolean;
}

interface DestinationState<Entry> {
  /** In their order. */
  readonly waiting: Entry[];
  readonly inFlight: Set<Entry>;
  /** The maximum number of messages in flight. It doubles with each success. */
  allowed: number;
  /** Whether the messages wait for the next attempt. */
  isPausing: boolean;
}

/** The destinations that refuse messages. Later messages with such a destination wait for the refused ones, and do not overtake them. */
export class RefusingDestinations<Entry extends InFlightMessage> {
  readonly #destinationOf: (entry: Entry) => string;
  readonly #destinations = new Map<string, DestinationState<Entry>>();

  constructor(destinationOf: (entry: Entry) => string) {
    this.#destinationOf = destinationOf;
  }

  /** Whether the message has to wait for refused ones. */
  holds(entry: Entry): boolean {
    if (entry.isWaiting) return true;
    const state = this.#stateOf(entry);
    if (state === undefined || state.inFlight.has(entry)) return false;
    insert(state.waiting, entry);
    return true;
  }

  /** The next message that may be sent. The caller must send it. */
  next(): Entry | undefined {
    for (const { isPausing, waiting, inFlight, allowed } of this.#destinations.values()) {
      if (isPausing || waiting.length === 0 || inFlight.size >= allowed) continue;
      const entry = waiting.shift()!;
      entry.isWaiting = false;
      inFlight.add(entry);
      return entry;
    }
    return undefined;
  }

  refused(entry: Entry, isOdd: boolean): void {
    this.forget(entry);
    entry.isOdd ||= isOdd;
    const state = this.#stateOf(entry) ?? { waiting: [], inFlight: new Set(), allowed: 1, isPausing: true };
    this.#destinations.set(this.#keyOf(entry), state);
    state.allowed = 1;
    state.isPausing = true;
    insert(state.waiting, entry);
  }

  accepted(entry: Entry): void {
    const state = this.#stateOf(entry);
    if (state === undefined) return;
    if (state.inFlight.has(entry)) state.allowed *= 2;
    state.isPausing = false;
    this.forget(entry);
  }

  forget(entry: Entry): void {
    const state = this.#stateOf(entry);
    if (state === undefined) return;
    state.inFlight.delete(entry);
    if (entry.isWaiting) state.waiting.splice(state.waiting.indexOf(entry), 1);
    entry.isWaiting = false;
    if (state.waiting.length === 0 && state.inFlight.size === 0) this.#destinations.delete(this.#keyOf(entry));
  }

  /** Allows the next attempt of each destination. */
  retry(): void {
    for (const state of this.#destinations.values()) state.isPausing = false;
  }

  /** Called when the target was lost, and with it the messages in flight. */
  clear(): void {
    for (const { waiting } of this.#destinations.values()) for (const entry of waiting) entry.isWaiting = false;
    this.#destinations.clear();
  }

  #stateOf(entry: Entry): DestinationState<Entry> | undefined {
    return this.#destinations.size === 0 ? undefined : this.#destinations.get(this.#keyOf(entry));
  }

  #keyOf(entry: Entry): string {
    return entry.isOdd ? `odd ${entry.order}` : this.#destinationOf(entry);
  }
}

function insert<Entry extends InFlightMessage>(waiting: Entry[], entry: Entry): void {
  entry.isWaiting = true;
  const at = waiting.findLastIndex(({ order }) => order < entry.order);
  waiting.splice(at + 1, 0, entry);
}
