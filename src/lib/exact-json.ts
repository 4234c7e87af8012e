/** JSON with all digits of integers that a `number` cannot hold. */

const INTEGER = /^-?\d+$/;

/** Reads JSON like `JSON.parse`. `long` returns the value for an integer that is not safe as a `number`. */
export function parseExactJson(text: string, long: (value: bigint) => unknown): unknown {
  // A reviver is slow, and each integer with fewer digits is safe.
  if (!/\d{16}/.test(text)) return JSON.parse(text);
  return JSON.parse(text, (_, value: unknown, { source = '' }: { source?: string } = {}) =>
    INTEGER.test(source) && !Number.isSafeInteger(value) ? long(BigInt(source)) : value,
  );
}

/** Reads JSON like `JSON.parse`, with long integers as `bigint`. */
export const parseLongJson = (text: string): unknown => parseExactJson(text, value => value);

/** Writes JSON like `JSON.stringify`, with all digits of each `bigint`. */
export const longJsonText = (value: unknown, indent?: number): string =>
  JSON.stringify(value, (_, part: unknown) => (typeof part === 'bigint' ? JSON.rawJSON(String(part)) : part), indent);

/** A long integer in values that are only passed on or shown. Unlike a `bigint`, `JSON.stringify` can write it. */
export class LongInteger {
  readonly value: bigint;

  constructor(value: bigint) {
    this.value = value;
  }

  toJSON(): unknown {
    return JSON.rawJSON(this.toString());
  }

  toString(): string {
    return String(this.value);
  }
}

/** Reads JSON like `JSON.parse`, so that `JSON.stringify` writes all digits of long integers again. */
export const fromJsonText = (text: string): unknown => parseExactJson(text, value => new LongInteger(value));
