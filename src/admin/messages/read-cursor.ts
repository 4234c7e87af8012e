import type { LastEntries } from '../../broker/operators/queued-message.ts';
import { attempt } from '../../lib/attempt.ts';
import { decoded, encoded, map, number, text } from '../../lib/layout.ts';

const NUMBERS = map('u16', text(), number('u48'));

/**
 * How far a backup has read a queue, so that its next pass reads only new messages. Log entries tell these apart, because a deferred message
 * can change its position, and a newer message can take that of an earlier one. In a stream, offsets do.
 */
export class ReadCursor {
  /** Whether no pass has read the queue yet. */
  readonly isFirst: boolean;
  /** The end of the previous pass. */
  readonly start: LastEntries;
  readonly #reached: Map<string, number>;

  private constructor(isFirst: boolean, start: Map<string, number>) {
    this.isFirst = isFirst;
    this.start = Object.fromEntries(start);
    this.#reached = start;
  }

  /** Empty bytes stand for the first pass. Undefined: the bytes are no cursor. */
  static decode(bytes: Uint8Array): ReadCursor | undefined {
    if (bytes.length === 0) return new ReadCursor(true, new Map());
    return attempt(() => new ReadCursor(false, new Map(decoded(NUMBERS, bytes))));
  }

  /** The end of this pass, so far. */
  get reached(): LastEntries {
    return Object.fromEntries(this.#reached);
  }

  advance(numbers: LastEntries = {}): void {
    for (const [key, value] of Object.entries(numbers))
      this.#reached.set(key, Math.max(this.#reached.get(key) ?? 0, value));
  }

  encode(): Uint8Array {
    return encoded(NUMBERS, this.#reached);
  }
}
