import { readU32 } from '../../message/primitives.ts';
import { InputBuffer } from '../socket/input-buffer.ts';
import { type Request, readRequest } from './requests.ts';
import { Code, type Fault } from './spec.ts';

const SIZE_BYTES = 4;
/** The size of a frame before the login. It has room for a token. */
const LOGIN_FRAME_BYTES_MAX = 64 * 1024;

/** Splits the input of a client into requests. */
export class FrameParser extends InputBuffer {
  frameBytesMax = LOGIN_FRAME_BYTES_MAX;
  /** The reason for which there is no next request. */
  error: Fault | undefined;
  #lastStart = 0;

  next(): Request | undefined {
    const { bytes, start, end } = this;
    if (end - start < SIZE_BYTES) return undefined;
    const size = readU32(bytes, start);
    if (size > this.frameBytesMax) {
      this.error = { code: Code.frameTooLarge, text: `frame too large: ${size} bytes; at most ${this.frameBytesMax}` };
      return undefined;
    }
    const frameEnd = start + SIZE_BYTES + size;
    if (frameEnd > end) {
      this.expectedBytes = SIZE_BYTES + size;
      return undefined;
    }
    const request = readRequest(bytes, start + SIZE_BYTES, frameEnd);
    if (request === undefined) this.error = { code: Code.unknownFrame, text: 'unknown frame' };
    this.#lastStart = start;
    this.takeTo(frameEnd);
    return request;
  }

  /** Makes `next` return the last request again. */
  unread(): void {
    this.takeTo(this.#lastStart);
  }
}
