import * as fc from 'fast-check';
import type { Value } from '../../../src/protocols/amqp10/codec/value.ts';

const bytesArb = (length: number): fc.Arbitrary<Uint8Array> => fc.uint8Array({ minLength: length, maxLength: length });
const bits64 = { min: 0n, max: 2n ** 64n - 1n };
const signed64 = { min: -(2n ** 63n), max: 2n ** 63n - 1n };
const textArb = fc.string({ unit: 'grapheme', maxLength: 300 });

const typed = <Type extends Value['type']>(type: Type, value: fc.Arbitrary<unknown>): fc.Arbitrary<Value> =>
  value.map(one => ({ type, value: one }) as unknown as Value);

/** Values of every type that is neither compound nor described. */
export const primitiveArbs: readonly fc.Arbitrary<Value>[] = [
  fc.constant<Value>({ type: 'null' }),
  typed('boolean', fc.boolean()),
  typed('ubyte', fc.nat(0xff)),
  typed('ushort', fc.nat(0xffff)),
  typed('uint', fc.oneof(fc.nat(300), fc.nat(0xffff_ffff))),
  typed('ulong', fc.oneof(fc.bigInt({ min: 0n, max: 300n }), fc.bigInt(bits64))),
  typed('byte', fc.integer({ min: -0x80, max: 0x7f })),
  typed('short', fc.integer({ min: -0x8000, max: 0x7fff })),
  typed('int', fc.integer()),
  typed('long', fc.bigInt(signed64)),
  typed('timestamp', fc.bigInt(signed64)),
  typed('float', fc.float({ noNaN: true })),
  typed('double', fc.double({ noNaN: true })),
  typed('char', fc.nat(0x10_ffff)),
  typed('uuid', bytesArb(16)),
  typed('binary', fc.uint8Array({ maxLength: 300 })),
  typed('string', textArb),
  typed('symbol', textArb),
  typed('decimal', fc.constantFrom(4, 8, 16).chain(bytesArb)),
];

/** Values of every type, within each other. */
export const valueArb: fc.Arbitrary<Value> = fc.letrec<{ value: Value }>(tie => ({
  value: fc.oneof(
    { maxDepth: 4 },
    fc.oneof(...primitiveArbs),
    typed('list', fc.array(tie('value'), { maxLength: 40 })),
    typed('map', fc.array(fc.tuple(tie('value'), tie('value')), { maxLength: 20 })),
    // All items of an array have one type, and its decimal numbers one size.
    fc.constantFrom(...primitiveArbs.slice(0, -1)).chain(items => typed('array', fc.array(items, { maxLength: 16 }))),
    fc
      .tuple(tie('value'), tie('value'))
      .map<Value>(([descriptor, value]) => ({ type: 'described', descriptor, value })),
  ),
})).value;
