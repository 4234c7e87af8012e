/**
 * A live backup reads one queue after another. A message that is passed on from an unread queue to one that was read would be in neither.
 * So further passes read what has arrived since.
 *
 * A pass saves each message that stays in its queue during that pass. A message is therefore missed only if it moves during every pass, or
 * is a dead letter on its way; those are read once, between two series of passes. Passes get shorter, because they read only new messages. A
 * series ends when no queue has had an arrival, or after a fixed number, because a busy cluster always has arrivals.
 */

/** A location of messages: a queue, or an exchange that delays messages. */
export interface MessageLocation {
  readonly vhost: string;
  readonly queue?: string;
  readonly exchange?: string;
}

export interface ListedLocation extends MessageLocation {
  /** The number of messages that have ever arrived. Undefined: unknown. */
  readonly arrivals?: bigint | undefined;
}

/** One location in one pass. */
export interface PassStep {
  readonly location: MessageLocation;
  readonly cursor: Uint8Array;
  /** For the progress line. */
  readonly text: string;
  /** Takes the cursor for the next pass. A location that gets none is not read again. */
  advance(cursor: Uint8Array): void;
}

/**
 * The maximum number of passes of `further`. Then the backup goes on, without messages that have moved during each of them. More passes
 * would repeat more: each can save a copy of a message that circles through a retry queue.
 */
const FURTHER_PASSES_MAX = 2;

const keyOf = ({ vhost, queue, exchange }: MessageLocation): string => JSON.stringify([vhost, queue, exchange]);

export class BackupPasses {
  readonly #locations: readonly ListedLocation[];
  readonly #list: () => Promise<readonly ListedLocation[]>;
  /** The cursor of each location, and its arrivals before it was last read. */
  readonly #read = new Map<string, { readonly cursor: Uint8Array; readonly arrivals: bigint | undefined }>();

  constructor(locations: readonly ListedLocation[], list: () => Promise<readonly ListedLocation[]>) {
    this.#locations = locations;
    this.#list = list;
  }

  first(): Iterable<PassStep> {
    return this.#steps(this.#locations, 'queue');
  }

  async *further(): AsyncIterable<PassStep> {
    for (let pass = 0; pass < FURTHER_PASSES_MAX && this.#read.size > 0; pass++) {
      const changed = (await this.#list()).filter(location => {
        const read = this.#read.get(keyOf(location));
        return read !== undefined && (location.arrivals === undefined || location.arrivals !== read.arrivals);
      });
      if (changed.length === 0) return;
      yield* this.#steps(changed, 'new messages of queue');
    }
  }

  *#steps(locations: readonly ListedLocation[], what: string): Iterable<PassStep> {
    for (const [index, { arrivals, ...location }] of locations.entries()) {
      const key = keyOf(location);
      const cursor = this.#read.get(key)?.cursor ?? new Uint8Array(0);
      this.#read.delete(key);
      yield {
        location,
        cursor,
        text: `saving ${what} ${index + 1} of ${locations.length}`,
        advance: next => this.#read.set(key, { cursor: next, arrivals }),
      };
    }
  }
}
