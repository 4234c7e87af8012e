import { PropertyFlag } from './properties.ts';

/** The encoded name of a header, for `mayHaveHeader`. */
export const encodedName = (header: string): readonly number[] => [
  header.length,
  ...Array.from(header, letter => letter.charCodeAt(0)),
];

export const hasHeaders = (properties: Uint8Array): boolean => (properties[0]! & (PropertyFlag.headers >> 8)) !== 0;

/** Whether encoded properties seem to have a header. This is much faster than decoding them, so each publish can ask. */
export function mayHaveHeader(properties: Uint8Array, name: readonly number[]): boolean {
  if (!hasHeaders(properties)) return false;
  const last = properties.length - name.length;
  for (let at = 2; at <= last; at++) {
    let same = 0;
    while (same < name.length && properties[at + same] === name[same]) same++;
    if (same === name.length) return true;
  }
  return false;
}
