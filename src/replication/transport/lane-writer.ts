import { assert } from '../../lib/assert.ts';
import { copyBytes } from '../../lib/copy-bytes.ts';
import { MemoryPool } from '../../lib/memory-pool.ts';
import { frameBytes, writeFrameHead } from './envelope-codec.ts';
import { type Lane, MESSAGE_BYTES_MAX } from './transport.ts';

/** The size of gRPC's header before a message: whether it is compressed, and its length. */
export const MESSAGE_HEAD_BYTES = 5;
const CAPACITY_MIN = 4 * 1024;
/** Larger buffers have the size of a whole message. */
const CAPACITY_GROWN_MAX = 64 * 1024;
/** The maximum number of messages that gRPC has and the socket has not. Meanwhile, frames are combined into larger messages. */
const MESSAGES_IN_FLIGHT_MAX = 8;
const SPARE_BUFFERS_MAX = 2;
/** Memory for whole messages, which all lanes share: a large body fills dozens of them at once, and new memory costs more than copying. */
const WHOLE_BYTES = MESSAGE_HEAD_BYTES + MESSAGE_BYTES_MAX;
const wholeMessages = new MemoryPool(WHOLE_BYTES, 8 * 1024 * 1024);
const NO_PARTS: readonly Uint8Array[] = [];

/** Writes one message, including its header. `done` is called when it has been sent and its memory may be reused. */
export type WriteMessage = (message: Buffer, done: () => void) => void;

/** Combines the frames of one lane into messages of at most `MESSAGE_BYTES_MAX`, and keeps the network busy with them. */
export class LaneWriter {
  readonly #lane: Lane;
  readonly #write: WriteMessage;
  readonly #queuedBytesMax: number;
  /** Full messages that wait to be sent, oldest first; those before `#sealedFrom` were sent. */
  #sealed: { readonly buffer: Buffer; readonly length: number }[] = [];
  #sealedFrom = 0;
  #buffer: Buffer;
  #length = MESSAGE_HEAD_BYTES;
  #spare: Buffer[] = [];
  #inFlight = 0;
  #queuedBytes = 0;
  #isOverfull = false;

  constructor(lane: Lane, queuedBytesMax: number, write: WriteMessage) {
    this.#lane = lane;
    this.#write = write;
    this.#queuedBytesMax = queuedBytesMax;
    this.#buffer = Buffer.allocUnsafeSlow(CAPACITY_MIN);
  }

  /** Whether a frame was dropped because the limit was reached. The lane is then incomplete, so its link must be closed. */
  get isOverfull(): boolean {
    return this.#isOverfull;
  }

  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  append(kind: number, group: number, payload: Uint8Array, more: readonly Uint8Array[] = NO_PARTS): void {
    let payloadBytes = payload.length;
    for (const part of more) payloadBytes += part.length;
    const bytes = frameBytes(kind, group, payloadBytes);
    assert(
      bytes <= MESSAGE_BYTES_MAX,
      () => `frame of ${bytes} bytes on lane ${this.#lane}; at most ${MESSAGE_BYTES_MAX}`,
    );
    if (this.#queuedBytes + bytes > this.#queuedBytesMax) {
      this.#isOverfull = true;
      return;
    }
    this.#queuedBytes += bytes;
    if (this.#length + bytes > MESSAGE_HEAD_BYTES + MESSAGE_BYTES_MAX) this.#seal();
    this.#reserve(bytes);
    let at = writeFrameHead(this.#buffer, this.#length, kind, group, payloadBytes);
    copyBytes(payload, this.#buffer, at);
    at += payload.length;
    for (const part of more) {
      copyBytes(part, this.#buffer, at);
      at += part.length;
    }
    this.#length = at;
  }

  /** Sends as much as the network takes now; the rest follows automatically. */
  flush(): void {
    while (this.#inFlight < MESSAGES_IN_FLIGHT_MAX) {
      if (this.#sealedFrom < this.#sealed.length) {
        const { buffer, length } = this.#sealed[this.#sealedFrom++]!;
        this.#send(buffer, length);
      } else if (this.#length > MESSAGE_HEAD_BYTES) {
        const buffer = this.#buffer;
        const length = this.#length;
        this.#renew();
        this.#send(buffer, length);
      } else {
        return;
      }
      if (this.#sealedFrom === this.#sealed.length && this.#sealedFrom > 0) {
        this.#sealed = [];
        this.#sealedFrom = 0;
      }
    }
  }

  #send(buffer: Buffer, length: number): void {
    this.#inFlight++;
    buffer[0] = 0;
    buffer.writeUInt32BE(length - MESSAGE_HEAD_BYTES, 1);
    this.#write(buffer.subarray(0, length), () => {
      this.#inFlight--;
      this.#queuedBytes -= length - MESSAGE_HEAD_BYTES;
      if (this.#spare.length < SPARE_BUFFERS_MAX) this.#spare.push(buffer);
      else wholeMessages.give(buffer);
      this.flush();
    });
  }

  #seal(): void {
    this.#sealed.push({ buffer: this.#buffer, length: this.#length });
    this.#renew();
  }

  #renew(): void {
    this.#buffer = this.#spare.pop() ?? Buffer.allocUnsafeSlow(CAPACITY_MIN);
    this.#length = MESSAGE_HEAD_BYTES;
  }

  #reserve(bytes: number): void {
    const needed = this.#length + bytes;
    if (needed <= this.#buffer.length) return;
    const grown = needed > CAPACITY_GROWN_MAX ? wholeBuffer() : Buffer.allocUnsafeSlow(grownCapacity(needed));
    grown.set(this.#buffer.subarray(0, this.#length));
    this.#buffer = grown;
  }
}

function wholeBuffer(): Buffer {
  const { buffer, byteOffset, length } = wholeMessages.take();
  return Buffer.from(buffer, byteOffset, length);
}

export const grownCapacity = (needed: number): number => 2 ** Math.ceil(Math.log2(needed));
