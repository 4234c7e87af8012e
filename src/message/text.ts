import { shortText, utf8Decode, utf8Encode } from '../lib/bytes.ts';

/** Decodes the UTF-8 in `bytes[start, end)`. */
export const decodeText = (bytes: Uint8Array, start: number, end: number): string =>
  shortText(bytes, start, end) ?? utf8Decode(bytes.subarray(start, end));

/** The longest beginning of `text` with at most `bytesMax` bytes in UTF-8. */
export function shortened(text: string, bytesMax: number): string {
  if (text.length * 3 <= bytesMax) return text;
  const encoded = utf8Encode(text);
  if (encoded.length <= bytesMax) return text;
  let end = bytesMax;
  while (end > 0 && (encoded[end]! & 0xc0) === 0x80) end--;
  return decodeText(encoded, 0, end);
}

/** `*` in the pattern stands for any text. */
export function matchesPattern(text: string, pattern: string): boolean {
  const [first = '', ...others] = pattern.split('*');
  const last = others.pop();
  if (last === undefined) return text === pattern;
  if (!text.startsWith(first) || !text.endsWith(last)) return false;
  let at = first.length;
  for (const part of others) {
    const found = text.indexOf(part, at);
    if (found === -1) return false;
    at = found + part.length;
  }
  return at <= text.length - last.length;
}
