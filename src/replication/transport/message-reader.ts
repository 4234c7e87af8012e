import { overwriteInTests } from '../../lib/arena.ts';
import { copyBytes } from '../../lib/copy-bytes.ts';
import { grownCapacity, MESSAGE_HEAD_BYTES } from './lane-writer.ts';
import { MESSAGE_BYTES_MAX } from './transport.ts';

/**
 * Reads gRPC messages from the bytes of an HTTP/2 stream. A message that arrives complete is a view of these bytes; others are copied once,
 * into memory that the next message uses again. So a message is valid only while `take` runs (R20).
 * Wire format: github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md, "Length-Prefixed-Message".
 */
export class MessageReader {
  readonly #take: (message: Buffer) => void;
  readonly #head = Buffer.alloc(MESSAGE_HEAD_BYTES);
  #headLength = 0;
  /** The incomplete message; undefined until its header is complete. */
  #message: Buffer | undefined;
  #length = 0;
  #memory = Buffer.alloc(0);

  constructor(take: (message: Buffer) => void) {
    this.#take = message => {
      take(message);
      overwriteInTests(message);
    };
  }

  /** Returns false for a message that no node sends: compressed, or too long. */
  read(bytes: Buffer): boolean {
    let at = 0;
    while (at < bytes.length) {
      if (this.#message === undefined) {
        if (this.#headLength === 0 && bytes.length - at >= MESSAGE_HEAD_BYTES) {
          const start = at + MESSAGE_HEAD_BYTES;
          const end = start + bytes.readUInt32BE(at + 1);
          if (!isValidHeader(bytes, at)) return false;
          if (end <= bytes.length) {
            this.#take(bytes.subarray(start, end));
            at = end;
            continue;
          }
        }
        const headBytes = Math.min(MESSAGE_HEAD_BYTES - this.#headLength, bytes.length - at);
        bytes.copy(this.#head, this.#headLength, at, at + headBytes);
        at += headBytes;
        this.#headLength += headBytes;
        if (this.#headLength < MESSAGE_HEAD_BYTES) return true;
        if (!isValidHeader(this.#head, 0)) return false;
        const length = this.#head.readUInt32BE(1);
        if (length > this.#memory.length) this.#memory = Buffer.allocUnsafeSlow(grownCapacity(length));
        this.#message = this.#memory.subarray(0, length);
        this.#length = 0;
      }
      const message = this.#message;
      const part = bytes.subarray(at, at + message.length - this.#length);
      copyBytes(part, message, this.#length);
      at += part.length;
      this.#length += part.length;
      if (this.#length < message.length) return true;
      this.#message = undefined;
      this.#headLength = 0;
      this.#take(message);
    }
    return true;
  }
}

const isValidHeader = (head: Buffer, at: number): boolean =>
  head[at] === 0 && head.readUInt32BE(at + 1) <= MESSAGE_BYTES_MAX;
