import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { AmqpReader } from '../../../../../src/message/primitives.ts';
import { symbol, type Value } from '../../../../../src/protocols/amqp10/codec/value.ts';
import { DEPTH_MAX, readValue, skipValue } from '../../../../../src/protocols/amqp10/codec/value-reader.ts';
import { encodeValue } from '../../../../../src/protocols/amqp10/codec/value-writer.ts';
import { valueArb } from '../../../../harness/clients/amqp10-arbitraries.ts';
import { runs } from '../../../../harness/runs.ts';

function read(bytes: Uint8Array): Value | undefined {
  const reader = new AmqpReader();
  reader.reset(bytes, 0, bytes.length);
  const value = readValue(reader);
  return reader.failed || reader.remaining > 0 ? undefined : value;
}

const hex = (text: string): Uint8Array => Uint8Array.from(Buffer.from(text.replaceAll(' ', ''), 'hex'));

describe('values of AMQP 1.0', () => {
  it('come back as they were, every type and nested', async () => {
    await fc.assert(
      fc.property(valueArb, value => {
        const bytes = encodeValue(value);
        expect(read(bytes)).toEqual(value);
        const reader = new AmqpReader();
        reader.reset(bytes, 0, bytes.length);
        skipValue(reader);
        expect({ failed: reader.failed, left: reader.remaining }).toEqual({ failed: false, left: 0 });
      }),
      { numRuns: runs(1000) },
    );
  });

  it.each<readonly [string, string, Value]>([
    ['a small uint', '5207', { type: 'uint', value: 7 }],
    ['uint 0', '43', { type: 'uint', value: 0 }],
    ['a small long', '55ff', { type: 'long', value: -1n }],
    ['a small int', '54fe', { type: 'int', value: -2 }],
    ['a boolean with a byte', '5601', { type: 'boolean', value: true }],
    ['the empty list', '45', { type: 'list', value: [] }],
    ['a short string', 'a1026869', { type: 'string', value: 'hi' }],
    // The example of part 1, 1.6.24, without its names.
    [
      'an array of described values',
      'e0 08 02 00 a3 01 61 50 01 02',
      {
        type: 'array',
        value: [1, 2].map(value => ({ type: 'described', descriptor: symbol('a'), value: { type: 'ubyte', value } })),
      },
    ],
  ])('reads %s', (_, bytes, value) => {
    expect(read(hex(bytes))).toEqual(value);
  });

  it.each([
    ['no type', 'ff'],
    ['a string that ends too early', 'a10568'],
    ['a list with a wrong size', 'c005 01 40'],
    ['a list with more items than bytes', 'd0 00000005 ffffffff 40'],
    ['a list with fewer items than its size says', 'c0 03 01 40 40'],
    ['a map with a key alone', 'c1 02 01 40'],
    ['an array of 17 times true', 'f0 00000005 00000011 41'],
    ['an array with more items than bytes', 'f0 00000007 3b9aca00 50 00 00'],
    ['a described value without an end', '00'.repeat(100)],
  ])('refuses %s', (_, bytes) => {
    expect(read(hex(bytes))).toBeUndefined();
  });

  it(`refuses values that are nested deeper than ${DEPTH_MAX}`, () => {
    let value: Value = { type: 'null' };
    for (let depth = 0; depth < DEPTH_MAX; depth++) value = { type: 'list', value: [value] };
    expect(read(encodeValue(value))).toEqual(value);
    expect(read(encodeValue({ type: 'list', value: [value] }))).toBeUndefined();
  });

  it('takes any bytes without an error', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), bytes => {
        read(bytes);
      }),
      { numRuns: runs(20_000) },
    );
  });
});
