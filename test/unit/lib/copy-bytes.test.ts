import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { copyBytes } from '../../../src/lib/copy-bytes.ts';

const BYTES = 2_000;
const memory = (isShared: boolean, fill: number): Uint8Array =>
  new Uint8Array(isShared ? new SharedArrayBuffer(BYTES) : new ArrayBuffer(BYTES)).fill(fill);

it('copies as much as there is, wherever it lies, and no further bytes', async () => {
  const place = fc.nat(BYTES / 2);
  await fc.assert(
    fc.property(
      fc.boolean(),
      fc.boolean(),
      fc.nat(BYTES / 2),
      place,
      place,
      (fromShared, toShared, count, from, at) => {
        const source = memory(fromShared, 0);
        for (let i = 0; i < BYTES; i++) source[i] = (i * 7) % 251;
        const target = memory(toShared, 255);
        const copied = source.subarray(from, from + count);
        copyBytes(copied, target, at);
        const expected = [...memory(false, 255)];
        expected.splice(at, count, ...copied);
        expect([...target]).toEqual(expected);
      },
    ),
  );
});

it.each([10, 1_000])('never cuts off %i bytes that do not fit', length => {
  expect(() => copyBytes(new Uint8Array(length), new Uint8Array(length), 1)).toThrow();
});
