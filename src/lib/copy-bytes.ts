import { assert } from './assert.ts';

/** The minimum number of bytes that are copied by native code. */
const NATIVE_COPY_MIN = 256;
const { copy } = Buffer.prototype;

/** Copies `source` to `target[at...]`. `set` takes ten times as long as `Buffer#copy` to copy from or to shared memory. */
export function copyBytes(source: Uint8Array, target: Uint8Array, at: number): void {
  if (source.length < NATIVE_COPY_MIN) target.set(source, at);
  else assert(copy.call(source, target, at) === source.length, 'the bytes fit into their target');
}
