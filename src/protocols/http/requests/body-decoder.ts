import { StrictRefusal } from './refusal.ts';

/** Decodes UTF-8, whole or in parts. Other bytes are refused, because a wrong guess would silently change names and passwords. */
export class BodyDecoder {
  readonly #decoder = new TextDecoder('utf-8', { fatal: true });

  /** Decodes the next part. Throws a `Refusal` if its bytes are not text. */
  push(part: Uint8Array): string {
    return this.#decode(part, true);
  }

  end(last?: Uint8Array): string {
    return this.#decode(last, false);
  }

  #decode(bytes: Uint8Array | undefined, stream: boolean): string {
    try {
      return this.#decoder.decode(bytes, { stream });
    } catch {
      throw new StrictRefusal('the body is not valid UTF-8; if it comes from a file, save it as UTF-8');
    }
  }
}

export const decodeBody = (bytes: Uint8Array): string => new BodyDecoder().end(bytes);
