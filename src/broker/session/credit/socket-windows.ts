/**
 * A consumer without a prefetch would get its whole queue into the memory of its node, also if its client does not
 * read. So each consumer has a window: the messages and bytes that the shard may send before the socket has taken them
 * (R26). This file decides the size of each window, and `socket-credit.ts` turns it into credit.
 *
 * - A window begins with 256 KiB.
 * - It doubles each time the socket has taken half of it, up to 2,000 messages and 4 MiB, or more for large messages.
 * - It falls back to its first size when the socket has taken little for a second: the memory of a node is for the
 *   consumers that are busy now. Consumers that share the prefetch of a channel keep the credit that they had while
 *   busy.
 *
 * All consumers of a node share 256 MiB, including the messages that are read ahead. Beyond that, each gets only a
 * minimum.
 */

import type { CreditDependencies } from './read-ahead.ts';

export interface WindowLimits {
  /** The maximum messages in flight to one consumer. */
  readonly messagesMax: number;
  readonly bytesMax: number;
  /** The initial size of a window. */
  readonly bytesFirst: number;
  /** The maximum bytes in flight to all consumers of the node. Beyond it, each consumer only gets the minimum. */
  readonly nodeBytesMax: number;
}

/** The minimum for a consumer: one message at a time, or a few small ones. */
const BYTES_LEAST = 16 * 1024;
/** A busy consumer of large messages can have this multiple of `bytesMax`. */
const LARGE_TIMES = 4;
/** A window shrinks if its socket takes longer than this for half of it. */
const UNUSED_MS = 1_000;

/** The window of one consumer. Only `SocketWindows` changes it. */
export interface SocketWindow {
  bytes: number;
  messages: number;
  /** Whether the socket has taken half of the window since the last check. */
  isUsed: boolean;
  readonly onUnused: () => void;
}

/** The windows of a node's consumers. */
export class SocketWindows {
  readonly #limits: WindowLimits;
  readonly #clock: Pick<CreditDependencies, 'after'>;
  /** Windows above their initial size. */
  readonly #grown = new Set<SocketWindow>();
  #isChecking = false;
  /** The sum of all windows. */
  #bytes = 0;

  constructor(limits: WindowLimits, clock: Pick<CreditDependencies, 'after'>) {
    this.#limits = limits;
    this.#clock = clock;
  }

  /** `onUnused` is called when the socket takes too long for half of the window. A consumer with nothing in flight can then `shrink` it. */
  open(onUnused: () => void): SocketWindow {
    const { bytesFirst, nodeBytesMax } = this.#limits;
    const window = { bytes: 0, messages: 0, isUsed: false, onUnused };
    this.#resize(window, this.#bytes + bytesFirst <= nodeBytesMax ? bytesFirst : Math.min(BYTES_LEAST, bytesFirst));
    return window;
  }

  /** Called when the socket has taken half of the window. `hasRunDry`: it could have taken more, but the shard had no credit for more bytes. */
  grow(window: SocketWindow, hasRunDry = false): void {
    window.isUsed = true;
    const { bytesFirst, bytesMax, nodeBytesMax } = this.#limits;
    const isLarge = window.bytes >= bytesMax;
    if (isLarge && !hasRunDry) return;
    const more = Math.min(window.bytes, (isLarge ? LARGE_TIMES * bytesMax : bytesMax) - window.bytes);
    // Large windows leave half of the node's memory to the others.
    if (more <= 0 || this.#bytes + more > (isLarge ? nodeBytesMax / 2 : nodeBytesMax)) return;
    this.#resize(window, window.bytes + more);
    if (window.bytes <= bytesFirst) return;
    this.#grown.add(window);
    if (!this.#isChecking) this.#planCheck();
  }

  /** Sets the window to its initial size. */
  shrink(window: SocketWindow): void {
    this.#grown.delete(window);
    this.#resize(window, this.#limits.bytesFirst);
  }

  /** Can be called more than once. */
  close(window: SocketWindow): void {
    this.#grown.delete(window);
    this.#resize(window, 0);
  }

  #resize(window: SocketWindow, bytes: number): void {
    const { messagesMax, bytesMax } = this.#limits;
    this.#bytes += bytes - window.bytes;
    window.bytes = bytes;
    // In proportion to the bytes, because each small message needs additional memory.
    window.messages = Math.min(messagesMax, Math.max(1, Math.ceil((messagesMax * bytes) / bytesMax)));
  }

  #planCheck(): void {
    this.#isChecking = true;
    this.#clock.after(UNUSED_MS, () => {
      for (const window of this.#grown) {
        if (!window.isUsed) window.onUnused();
        window.isUsed = false;
      }
      this.#isChecking = false;
      if (this.#grown.size > 0) this.#planCheck();
    });
  }
}
