import {
  create,
  type DescField,
  type DescMessage,
  fromBinary,
  type MessageShape,
  ScalarType,
  toBinary,
} from '@bufbuild/protobuf';
import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  ConsumeResponseSchema,
  DeliveriesSchema,
  DeliverySchema,
  PublishRequestSchema,
} from '../../src/gen/warren/v1/broker_pb.ts';
import { MessageSchema } from '../../src/gen/warren/v1/message_pb.ts';
import {
  decodeConsumeResponse,
  decodePublishRequest,
  encodePublishRequest,
  readConsumeResponse,
  readPublishRequest,
  writeDelivery,
} from '../../src/grpc-wire/message-wire.ts';
import { WireReader, WireWriter } from '../../src/grpc-wire/wire-primitives.ts';
import { runs } from '../harness/runs.ts';

const RUNS = { numRuns: runs(200) };
const DEPTH_MAX = 5;

/** The sizes at which a length needs another byte, or a string takes another way. */
const sizeArb = fc.oneof(
  { weight: 6, arbitrary: fc.nat(130) },
  { weight: 1, arbitrary: fc.integer({ min: 16_200, max: 16_390 }) },
);
const textArb = fc.oneof(
  { weight: 4, arbitrary: fc.string() },
  { weight: 1, arbitrary: fc.string({ unit: 'binary' }) },
  { weight: 1, arbitrary: fc.constantFrom('\ufeffa', '\ud800', '\u0080', '__proto__', '7', 'Aa', 'BB') },
  { weight: 1, arbitrary: fc.nat(130).map(length => 'x'.repeat(length)) },
);

/** `bits`: the maximum size of unsigned numbers outside headers. */
function scalarArb(type: ScalarType, bits: number): fc.Arbitrary<unknown> {
  const arbitraries: Partial<Record<ScalarType, fc.Arbitrary<unknown>>> = {
    [ScalarType.STRING]: textArb,
    [ScalarType.BYTES]: sizeArb.map(size => new Uint8Array(size).fill(size)),
    [ScalarType.BOOL]: fc.boolean(),
    [ScalarType.INT32]: fc.integer(),
    [ScalarType.UINT32]: fc.nat(2 ** 32 - 1),
    [ScalarType.INT64]: fc.oneof(fc.bigInt(0n, 2n ** 54n), fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n)),
    [ScalarType.UINT64]: fc.oneof(fc.bigInt(0n, 300n), fc.bigInt(0n, 2n ** BigInt(bits) - 1n)),
    [ScalarType.FLOAT]: fc.float(),
    [ScalarType.DOUBLE]: fc.double(),
  };
  return arbitraries[type]!;
}

/** Follows the descriptor, so a field that is added to the schema and not to the codec fails these tests. */
function messageArb<Desc extends DescMessage>(desc: Desc, bits: number, depth = 0): fc.Arbitrary<MessageShape<Desc>> {
  const fieldArb = (field: DescField): fc.Arbitrary<unknown> => {
    if (field.enum !== undefined) return fc.nat(4);
    const item = field.message ? messageArb(field.message, bits, depth + 1) : scalarArb(field.scalar!, bits);
    if (field.fieldKind === 'list') return fc.array(item, { maxLength: 3 });
    return field.fieldKind === 'map' ? fc.dictionary(textArb, item, { maxKeys: 4, noNullPrototype: true }) : item;
  };
  const members = (depth > DEPTH_MAX ? [] : desc.members).map(member => [
    member.localName,
    member.kind === 'field'
      ? fieldArb(member)
      : fc.oneof(...member.fields.map(field => fieldArb(field).map(value => ({ case: field.localName, value })))),
  ]);
  return fc.record(Object.fromEntries(members), { requiredKeys: [] }).map(fields => create(desc, fields as never));
}

const deliveriesArb = (bits: number) =>
  messageArb(DeliveriesSchema, bits).map(value =>
    create(ConsumeResponseSchema, { response: { case: 'deliveries', value } }),
  );

/** Changes, inserts or removes some bytes, or cuts off the end. */
const damaged = (valid: fc.Arbitrary<Uint8Array>): fc.Arbitrary<Uint8Array> =>
  fc
    .tuple(
      valid,
      fc.array(fc.tuple(fc.nat(), fc.constantFrom(0, 1, 1, 1, 1, Infinity), fc.uint8Array({ maxLength: 2 })), {
        minLength: 1,
        maxLength: 3,
      }),
    )
    .map(([bytes, changes]) =>
      changes.reduce((before, [place, removed, added]) => {
        const at = place % (before.length + 1);
        return new Uint8Array(Buffer.concat([before.subarray(0, at), added, before.subarray(at + removed)]));
      }, bytes),
    );

/** Fields with true lengths, but in any order, repeated, unknown, or of another wire type. */
function jumbled(desc: DescMessage | 'entry' | undefined, depth = 0, value?: DescMessage): fc.Arbitrary<Uint8Array> {
  if (desc === undefined || depth > DEPTH_MAX) return fc.uint8Array({ maxLength: 4 });
  const block = (field: number, content: fc.Arbitrary<Uint8Array>) =>
    content.map(bytes => new BinaryWriter().tag(field, WireType.LengthDelimited).bytes(bytes).finish());
  const varint = (field: fc.Arbitrary<number>) =>
    fc
      .tuple(field, fc.nat(64), fc.bigInt(0n, 2n ** 64n - 1n))
      .map(([no, shift, bits]) => new BinaryWriter().tag(no, WireType.Varint).uint64(bits >> BigInt(shift)))
      .map(writer => writer.finish());
  const known =
    desc === 'entry'
      ? [block(1, jumbled(undefined)), block(2, jumbled(value, depth + 1))]
      : desc.fields.map(({ number, fieldKind, message, scalar }) => {
          if (fieldKind === 'map') return block(number, jumbled('entry', depth + 1, message));
          const isBlock = message !== undefined || scalar === ScalarType.STRING || scalar === ScalarType.BYTES;
          return isBlock ? block(number, jumbled(message, depth + 1)) : varint(fc.constant(number));
        });
  const field = fc.oneof(...known.map(arbitrary => ({ weight: 5, arbitrary })), {
    weight: 1,
    arbitrary: varint(fc.nat(20)),
  });
  return fc.array(field, { maxLength: 3 }).map(fields => new Uint8Array(Buffer.concat(fields)));
}

function outcome(run: () => unknown): unknown {
  try {
    return { value: run() };
  } catch (error) {
    return { error: String(error) };
  }
}

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');

function responseOf(...deliveries: readonly Uint8Array[]): Uint8Array {
  const writer = new BinaryWriter().tag(ConsumeResponseSchema.field.deliveries.number, WireType.LengthDelimited).fork();
  for (const bytes of deliveries)
    writer.tag(DeliveriesSchema.field.deliveries.number, WireType.LengthDelimited).bytes(bytes);
  return writer.join().finish();
}

const JOB = create(MessageSchema, {
  routingKey: 'q',
  body: Uint8Array.of(1, 2),
  headers: { a: { value: { case: 'string', value: 'b' } }, n: { value: { case: 'int32', value: 300 } } },
  messageId: 'id',
  priority: 3,
  group: 'g',
});

describe('the codec for publishes and deliveries', () => {
  it('writes the same requests as the library', async () => {
    await fc.assert(
      fc.property(fc.oneof(messageArb(PublishRequestSchema, 53), messageArb(PublishRequestSchema, 64)), request => {
        expect(hex(encodePublishRequest(request))).toBe(hex(toBinary(PublishRequestSchema, request)));
      }),
      RUNS,
    );
  });

  it('writes the same deliveries as the library, and returns their sizes', async () => {
    await fc.assert(
      fc.property(messageArb(DeliveriesSchema, 53), all => {
        const out = new WireWriter(0);
        const sizes = all.deliveries.map(delivery => writeDelivery(out, delivery));
        expect(hex(out.finish())).toBe(hex(toBinary(DeliveriesSchema, all)));
        expect(sizes).toEqual(all.deliveries.map(delivery => toBinary(DeliverySchema, delivery).length));
      }),
      RUNS,
    );
  });

  it.each<object>([
    { priority: 1.5 },
    { priority: -1 },
    { priority: '7' },
    { messageId: 42 },
    { messageId: null },
    { expirationMs: -1n },
    { headers: { n: { $typeName: 'warren.v1.FieldValue', value: { case: 'int64', value: 2n ** 63n } } } },
  ])('converts or refuses a value of a sloppy caller as the library does: %o', fields => {
    const request = create(PublishRequestSchema);
    request.messages.push({ ...create(MessageSchema), ...fields });
    expect(outcome(() => hex(encodePublishRequest(request)))).toEqual(
      outcome(() => hex(toBinary(PublishRequestSchema, request))),
    );
  });

  it('merges two messages in one delivery, as the library does', () => {
    const halves = [JOB, { type: 't' }].map(message => toBinary(DeliverySchema, create(DeliverySchema, { message })));
    const bytes = responseOf(Buffer.concat(halves));
    expect(comparable(decodeConsumeResponse(bytes))).toEqual(comparable(fromBinary(ConsumeResponseSchema, bytes)));
  });

  describe.each([
    {
      desc: PublishRequestSchema as DescMessage,
      decode: decodePublishRequest,
      read: readPublishRequest,
      sample: toBinary(PublishRequestSchema, create(PublishRequestSchema, { messages: [JOB, JOB], firstNumber: 1n })),
      valid: (bits: number) => messageArb(PublishRequestSchema, bits).map(one => toBinary(PublishRequestSchema, one)),
    },
    {
      desc: ConsumeResponseSchema,
      decode: decodeConsumeResponse,
      read: readConsumeResponse,
      sample: responseOf(
        ...[1n, 2n].map(number => toBinary(DeliverySchema, create(DeliverySchema, { number, message: JOB }))),
      ),
      valid: (bits: number) => deliveriesArb(bits).map(one => toBinary(ConsumeResponseSchema, one)),
    },
  ])('$desc.name', ({ desc, decode, read, sample, valid }) => {
    it('gives the same value or error as the library after each small change of one byte', () => {
      for (const [at, byte] of sample.entries()) {
        for (const other of [0, byte - 2, byte - 1, byte + 1, byte + 2, byte + 8, byte ^ 0x80]) {
          const bytes = sample.slice().fill(other, at, at + 1);
          expect(comparable(outcome(() => decode(bytes))), hex(bytes)).toEqual(
            comparable(outcome(() => fromBinary(desc, bytes))),
          );
        }
      }
    });

    it('is read as the library reads it, without falling back to it', async () => {
      await fc.assert(
        fc.property(valid(49), bytes => {
          expect(comparable(read(new WireReader(bytes), bytes.length))).toEqual(comparable(fromBinary(desc, bytes)));
        }),
        RUNS,
      );
    });

    it.each([
      ['with the largest numbers', valid(64), 1],
      ['with damaged bytes', damaged(valid(49)), 2],
      ['with jumbled fields', jumbled(desc), 5],
      ['with jumbled fields and damaged bytes', damaged(jumbled(desc)), 5],
    ])('gives the same value or error as the library %s', async (_, bytesArb, factor) => {
      await fc.assert(
        fc.property(bytesArb, fc.boolean(), (plain, isBuffer) => {
          const bytes = isBuffer ? Buffer.from(plain) : plain;
          expect(comparable(outcome(() => decode(bytes)))).toEqual(comparable(outcome(() => fromBinary(desc, bytes))));
        }),
        { numRuns: RUNS.numRuns * factor },
      );
    });
  });
});

/** Replaces bytes with their class and a string, which is compared much faster. */
function comparable(value: unknown): unknown {
  if (value instanceof Uint8Array) return `${value.constructor.name} ${hex(value)}`;
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, comparable(item)]));
}
