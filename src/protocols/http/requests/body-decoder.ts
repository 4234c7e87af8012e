import { TextDecoder } from 'node:util';
import { badRequest } from './refusal.ts';

const BOM_BYTES = 2;

/**
 * Decodes text that arrives in parts: UTF-8, or the encoding in its byte order mark. Other bytes are refused, because a wrong guess would
 * silently change names and passwords.
 */
export class BodyDecoder {
  #begin = new Uint8Array(0);
  #decoder: TextDecoder | undefined;

  /** Decodes the next part. Throws a `Refusal` if its bytes are not text. */
  push(part: Uint8Array): string {
    if (this.#decoder !== undefined) return decoded(this.#decoder, part, true);
    this.#begin = Buffer.concat([this.#begin, part]);
    return this.#begin.length < BOM_BYTES ? '' : decoded(this.#choose(), this.#begin, true);
  }

  end(): string {
    const rest = this.#decoder === undefined ? this.#begin : new Uint8Array(0);
    return decoded(this.#choose(), rest, false);
  }

  #choose(): TextDecoder {
    this.#decoder ??= decoderFor(this.#begin);
    return this.#decoder;
  }
}

function decoderFor([first, second]: Uint8Array): TextDecoder {
  const encoding =
    first === 0xff && second === 0xfe ? 'utf-16le' : first === 0xfe && second === 0xff ? 'utf-16be' : 'utf-8';
  return new TextDecoder(encoding, { fatal: true });
}

/** Node.js decodes a whole text far faster than a stream. */
export const decodeBody = (bytes: Uint8Array): string => decoded(decoderFor(bytes), bytes, false);

function decoded(decoder: TextDecoder, bytes: Uint8Array, stream: boolean): string {
  try {
    return decoder.decode(bytes, { stream });
  } catch {
    const name = decoder.encoding.toUpperCase();
    throw badRequest(`the body is not valid ${name}: send UTF-8, or UTF-16 with a byte order mark`);
  }
}
