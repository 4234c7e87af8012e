const FNV_OFFSET = 0x811c9dc5;
const FNV_PRIME = 0x01000193;
const TWO_32 = 0x1_0000_0000;

/** A hash of 32 bits: FNV-1a with the final mix of MurmurHash3. It must never change, because it chooses the queue for a key. */
export function hashOf(text: string): number {
  let hash = FNV_OFFSET;
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    hash = Math.imul(hash ^ (unit & 0xff), FNV_PRIME);
    hash = Math.imul(hash ^ (unit >>> 8), FNV_PRIME);
  }
  return finalMix(hash);
}

/**
 * Jump consistent hash (Lamping and Veach, 2014): chooses one of `buckets`. A further bucket only moves the keys that now belong to it. The
 * generator differs from that of the paper, whose 64-bit arithmetic is slow here.
 */
export function jumpHash(hash: number, buckets: number): number {
  let bucket = 0;
  let next = 0;
  let state = hash;
  while (next < buckets) {
    bucket = next;
    state = (state + 0x9e3779b9) | 0;
    next = Math.floor((bucket + 1) / ((finalMix(state) + 1) / TWO_32));
  }
  return bucket;
}

/** A hash of 32 bits of safe integers. */
export function hashOfNumbers(...numbers: readonly number[]): number {
  let hash = FNV_OFFSET;
  for (const number of numbers) hash = finalMix(finalMix(hash ^ (number | 0)) ^ Math.floor(number / TWO_32));
  return hash;
}

/**
 * Rendezvous hash (Thaler and Ravishankar, 1998): chooses one of `count` ids. A further id only moves the keys that now belong to it, and a
 * removed id only its own keys.
 */
export function rendezvousHash(hash: number, count: number, idAt: (place: number) => number): number {
  let found = 0;
  let most = -1;
  for (let i = 0; i < count; i++) {
    const weight = finalMix(hash ^ finalMix(idAt(i) + 1));
    if (weight <= most) continue;
    found = i;
    most = weight;
  }
  return found;
}

function finalMix(value: number): number {
  let hash = value;
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}
