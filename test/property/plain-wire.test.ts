import { create, type DescField, type DescMessage, fromBinary, ScalarType, toBinary } from '@bufbuild/protobuf';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { JobsRequestSchema, JobsResponseSchema } from '../../src/gen/warren/v1/broker_pb.ts';
import { plainCodec } from '../../src/grpc-wire/plain-wire.ts';
import { attempt } from '../../src/lib/attempt.ts';
import { runs } from '../harness/runs.ts';

const SCALARS: Partial<Record<ScalarType, fc.Arbitrary<unknown>>> = {
  [ScalarType.STRING]: fc.oneof(fc.string(), fc.string({ unit: 'grapheme', size: 'medium' })),
  [ScalarType.BYTES]: fc.uint8Array({ size: 'medium' }),
  [ScalarType.BOOL]: fc.boolean(),
  [ScalarType.UINT32]: fc.nat(2 ** 32 - 1),
  [ScalarType.UINT64]: fc.oneof({ arbitrary: fc.bigInt(0n, 2n ** 44n), weight: 20 }, fc.bigInt(0n, 2n ** 64n - 1n)),
};

function valuesOf({ fieldKind, message, scalar }: DescField): fc.Arbitrary<unknown> {
  const one = message ? messagesOf(message) : scalar ? SCALARS[scalar]! : fc.integer({ min: -1, max: 20 });
  return fieldKind === 'list' ? fc.array(one, { maxLength: 2 }) : one;
}

const messagesOf = (desc: DescMessage) =>
  fc
    .record(Object.fromEntries(desc.fields.map(field => [field.localName, valuesOf(field)])), { requiredKeys: [] })
    .map(fields => create(desc, fields));

it.each<DescMessage>([JobsRequestSchema, JobsResponseSchema])(
  'writes and reads $name as the library does, also damaged',
  async desc => {
    const { encode, decode } = plainCodec(desc);
    await fc.assert(
      fc.property(messagesOf(desc), fc.nat(), fc.nat(255), (message, at, byte) => {
        expect(fromBinary(desc, new Uint8Array(encode(message)))).toEqual(message);
        const bytes = toBinary(desc, message);
        expect(decode(bytes)).toEqual(message);
        for (const damaged of [
          bytes.subarray(0, at % (bytes.length + 1)),
          bytes.map((old, i) => (i === at % bytes.length ? byte : old)),
        ])
          expect(attempt(() => decode(damaged))).toEqual(attempt(() => fromBinary(desc, damaged)));
      }),
      { numRuns: runs(1_000) },
    );
  },
);
