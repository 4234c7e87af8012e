import { hash } from 'node:crypto';

/** 96 bits of a SHA-256 as three words: enough to make a second text with the same digest infeasible. */
export type Digest = readonly [number, number, number];

/** The digest of bytes, or of a text in UTF-8. */
export function digestOf(content: string | Uint8Array): Digest {
  const digest = hash('sha256', content, 'binary');
  return [wordAt(digest, 0), wordAt(digest, 4), wordAt(digest, 8)];
}

const wordAt = (digest: string, at: number): number =>
  ((digest.charCodeAt(at) << 24) |
    (digest.charCodeAt(at + 1) << 16) |
    (digest.charCodeAt(at + 2) << 8) |
    digest.charCodeAt(at + 3)) >>>
  0;

/** A UUID of version 8 (RFC 9562) that follows from these values, and so is the same on every node and in every attempt. */
export function derivedUuid(...values: readonly unknown[]): string {
  const hex = hash('sha256', JSON.stringify(values));
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-8${hex.slice(13, 16)}-a${hex.slice(17, 20)}-${hex.slice(20, 32)}`;
}
