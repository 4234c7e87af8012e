import { utf8Encode } from '../../lib/bytes.ts';
import { AmqpWriter } from '../../message/primitives.ts';
import type { OutputBuffer } from '../socket/output-buffer.ts';
import type { Request } from './requests.ts';
import { type Code, Key, RESPONSE } from './spec.ts';

/** A string is cut at this length, which its signed size can express. */
const STRING_BYTES_MAX = 0x7fff;

/** Writes the types of the protocol. */
export class FieldWriter extends AmqpWriter {
  string(value: string): void {
    const bytes = utf8Encode(value).subarray(0, STRING_BYTES_MAX);
    this.u16(bytes.length);
    this.raw(bytes);
  }

  list<Item>(items: readonly Item[], write: (item: Item) => void): void {
    this.u32(items.length);
    for (const item of items) write(item);
  }

  strings(values: readonly string[]): void {
    this.list(values, value => this.string(value));
  }

  map(values: Readonly<Record<string, string>>): void {
    this.list(Object.entries(values), pair => {
      for (const text of pair) this.string(text);
    });
  }
}

export type Fields = (out: FieldWriter) => void;

/** The answer to a request: its code, and the fields after it. */
export interface Answer {
  readonly code: Code;
  readonly fields?: Fields;
}

/** The fields of the current frame. All connections share this buffer. */
const encoded = new FieldWriter();

/** Writes frames into the output of a connection. */
export class FrameWriter {
  readonly #output: OutputBuffer;

  constructor(output: OutputBuffer) {
    this.#output = output;
  }

  send(key: number, fields?: Fields): void {
    encoded.length = 0;
    encoded.u32(0);
    encoded.u16(key);
    encoded.u16(1);
    fields?.(encoded);
    encoded.storeU32(0, encoded.length - 4);
    this.whole(encoded.bytes.subarray(0, encoded.length));
  }

  answer({ kind, id }: { readonly kind: Request['kind']; readonly id: number }, { code, fields }: Answer): void {
    this.send(Key[kind] | RESPONSE, out => {
      out.u32(id);
      // Metadata has a code for each stream instead.
      if (kind !== 'metadata') out.u16(code);
      fields?.(out);
    });
  }

  /** Writes an encoded frame. */
  whole(frame: Uint8Array): void {
    this.#output.begin(frame.length).raw(frame);
  }
}
