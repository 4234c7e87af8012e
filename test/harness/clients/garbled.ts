import * as fc from 'fast-check';

type Damage = readonly [kind: 'set' | 'remove' | 'insert' | 'repeat' | 'end', place: number, value: number];

const damageArb: fc.Arbitrary<Damage> = fc.tuple(
  fc.constantFrom('set', 'remove', 'insert', 'repeat', 'end'),
  fc.double({ min: 0, max: 1, noNaN: true }),
  fc.oneof(fc.nat(255), fc.constantFrom(0, 10, 13, 0x7f, 0x80, 0xff)),
);

/** Bytes of clients with a few errors; rarely in the greeting, because the rest is not read after that. */
export const garbled = (greeting: fc.Arbitrary<Uint8Array>, rest: fc.Arbitrary<Uint8Array>): fc.Arbitrary<Uint8Array> =>
  fc.oneof(
    { arbitrary: joined(greeting, damagedArb(rest)), weight: 9 },
    { arbitrary: damagedArb(joined(greeting, rest)), weight: 1 },
  );

const joined = (...parts: fc.Arbitrary<Uint8Array>[]): fc.Arbitrary<Uint8Array> =>
  fc.tuple(...parts).map(all => Buffer.concat(all));

const damagedArb = (conversation: fc.Arbitrary<Uint8Array>): fc.Arbitrary<Uint8Array> =>
  fc
    .tuple(conversation, fc.array(damageArb, { maxLength: 4 }))
    .map(([bytes, damages]) => damages.reduce(damaged, bytes));

function damaged(bytes: Uint8Array, [kind, place, value]: Damage): Uint8Array {
  const at = Math.floor(place * bytes.length);
  const [before, after] = [bytes.subarray(0, at), bytes.subarray(at)];
  switch (kind) {
    case 'set':
      return Buffer.concat([before, Uint8Array.of(value), after.subarray(1)]);
    case 'remove':
      return Buffer.concat([before, after.subarray(1 + (value % 8))]);
    case 'insert':
      return Buffer.concat([before, Uint8Array.of(value), after]);
    case 'repeat':
      return Buffer.concat([before, after.subarray(0, value), after]);
    default:
      return before;
  }
}
