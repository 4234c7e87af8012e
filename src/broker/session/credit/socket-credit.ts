import type { SocketWindow, SocketWindows } from './socket-windows.ts';

/**
 * The credit that a consumer's socket permits: one window of messages and bytes beyond those that the socket has taken. It is renewed when
 * the socket has taken half of the window, so that the shard need not wait for the renewal.
 */
export class SocketCredit {
  readonly #windows: SocketWindows;
  readonly #window: SocketWindow;
  /** The last delivery with credit, and the same in bytes. */
  deliverThrough: number;
  bytesThrough: number;
  /** The limit before the last renewal, which takes a while to reach the shard. */
  #bytesThroughBefore = 0;
  /** Whether the socket has taken all bytes up to the earlier limit, and then waited for the shard. */
  #hasRunDry = false;
  /** The last withdrawn delivery. */
  #withdrawnThrough = 0;
  /** The last delivery that was sent to the client, the bytes of all up to it, and its own bytes. */
  delivered = 0;
  deliveredBytes = 0;
  lastBytes = 0;
  /** The last delivery that the socket has taken, and the bytes of all up to it. */
  flushed = 0;
  #flushedBytes = 0;

  constructor(windows: SocketWindows, window: SocketWindow) {
    this.#windows = windows;
    this.#window = window;
    this.deliverThrough = window.messages;
    this.bytesThrough = window.bytes;
  }

  allows(number: number): boolean {
    return number <= this.deliverThrough && this.deliveredBytes < this.bytesThrough;
  }

  /** Called for each delivery that is sent to the client. */
  sent(number: number, bytes: number): void {
    this.delivered = number;
    this.lastBytes = bytes;
    this.deliveredBytes += bytes;
  }

  /** Withdrawn deliveries use no credit. */
  withdrawn(first: number, last: number): void {
    this.deliverThrough += last - first + 1;
    this.#withdrawnThrough = last;
  }

  /** Frees the credit of the last delivery, because the client cannot receive it. */
  setAside(): void {
    this.deliverThrough++;
    this.bytesThrough += this.lastBytes;
  }

  /** Called when deliveries up to `number`, with `bytes` in total, are in the socket. Returns whether there is new credit. */
  flushedThrough(number: number, bytes: number): boolean {
    this.flushed = number;
    this.#flushedBytes = bytes;
    const through = Math.max(number, this.#withdrawnThrough);
    const before = this.#bytesThroughBefore;
    if (bytes === this.deliveredBytes && bytes >= before && bytes - this.lastBytes < before) this.#hasRunDry = true;
    const { messages, bytes: bytesAhead } = this.#window;
    if ((this.deliverThrough - through) * 2 > messages && (this.bytesThrough - bytes) * 2 > bytesAhead) return false;
    this.#windows.grow(this.#window, this.#hasRunDry);
    this.#renew(through, bytes);
    return true;
  }

  /** Sets the window to its initial size if all deliveries up to `received` have been sent. Returns whether it did. */
  shrink(received: number): boolean {
    const through = Math.max(this.flushed, this.#withdrawnThrough);
    if (this.flushed < this.delivered || through < received) return false;
    this.#windows.shrink(this.#window);
    this.#renew(through, this.deliveredBytes);
    return true;
  }

  /** Called when the consumer continues after a while. The window may have changed. */
  resume(): void {
    this.deliverThrough = Math.max(this.flushed, this.#withdrawnThrough) + this.#window.messages;
    this.bytesThrough = this.#flushedBytes + this.#window.bytes;
  }

  #renew(through: number, bytes: number): void {
    this.#hasRunDry = false;
    this.deliverThrough = through + this.#window.messages;
    this.#bytesThroughBefore = this.bytesThrough;
    this.bytesThrough = bytes + this.#window.bytes;
  }
}
