import { connect, constants } from 'node:http2';
import { gzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import {
  ConsumeOpenSchema,
  DeclareQueueRequestSchema,
  PublishRequestSchema,
} from '../../../../src/gen/warren/v1/broker_pb.ts';
import { FieldValueSchema, MessageSchema } from '../../../../src/gen/warren/v1/message_pb.ts';
import { shapeOf } from '../../../../src/protocols/grpc/request-shape.ts';
import { GrpcPort } from '../../../harness/clients/grpc-port.ts';
import { field, GUEST, nestedEntry, prefixed, rawCall } from '../../../harness/clients/raw-grpc.ts';

const grpc = new GrpcPort();
const DECLARE = '/warren.v1.BrokerService/DeclareQueue';
const zipped = (bytes: Uint8Array): Buffer => prefixed(gzipSync(bytes), true);
const nested = (depth: number): Buffer => field(DeclareQueueRequestSchema.field.arguments.number, nestedEntry(depth));
const unknownFields = (count: number): Buffer => Buffer.alloc(3 * count, field(1_000));

const session = (settings = {}) => connect(`http://127.0.0.1:${grpc.port}`, { settings }).on('error', () => {});

it.each([
  ['asks for the login before it reads', DECLARE, prefixed(Buffer.from('no gzip'), true), {}, /^16 /],
  ['reads little without a login', '/grpc.health.v1.Health/Check', zipped(Buffer.alloc(9_000)), {}, /^8 .* 8192/],
  ['limits the depth', DECLARE, prefixed(nested(5_000)), GUEST, /^8 .*100 levels/],
  ['names the depth at which the library gives up', DECLARE, prefixed(nested(50)), GUEST, /^8 .*100 levels/],
  ['leaves a smaller depth to the broker', DECLARE, prefixed(nested(49)), GUEST, /^3 /],
  ['limits the values', DECLARE, zipped(unknownFields(250_001)), GUEST, /^8 .*250000 values/],
  ['limits the values of a publish', '/warren.v1.BrokerService/Publish', zipped(unknownFields(250_001)), GUEST, /^8 /],
  ['takes a large compressed request', DECLARE, zipped(field(1_000, Buffer.alloc(1e6))), GUEST, /^0 /],
  ['answers a call without a request', DECLARE, Buffer.alloc(0), GUEST, /^12 /],
])('%s', async (_, path, bytes, headers, expected) => {
  const client = session();
  expect(await rawCall(client, path, bytes, headers).finally(() => client.destroy())).toMatch(expected);
});

const LATIN_1 = Buffer.from('café', 'latin1');
const published = (...fields: readonly Buffer[]): Buffer =>
  field(PublishRequestSchema.field.messages.number, ...fields);
const { body, headers, messageId } = MessageSchema.field;

it.each([
  ['DeclareQueue', 'DeclareQueueRequest.name', field(DeclareQueueRequestSchema.field.name.number, LATIN_1)],
  ['Consume', 'ConsumeOpen.queue', field(1, field(ConsumeOpenSchema.field.queue.number, LATIN_1))],
  ['Publish', 'Message.message_id', published(field(messageId.number, LATIN_1))],
  [
    'Publish',
    'Message.message_id',
    published(field(body.number, Buffer.alloc(1e5, 0xff)), field(messageId.number, LATIN_1)),
  ],
  ['Publish', 'Message.headers', published(field(headers.number, field(1, LATIN_1), field(2)))],
  [
    'Publish',
    'FieldValue.string',
    published(field(headers.number, field(1, 'a'), field(2, field(FieldValueSchema.field.string.number, LATIN_1)))),
  ],
])('refuses a call of %s whose %s is not UTF-8', async (method, name, request) => {
  const client = session();
  const ended = rawCall(client, `/warren.v1.BrokerService/${method}`, prefixed(request), GUEST);
  expect(await ended.finally(() => client.destroy())).toBe(`3 a string in the field ${name} is not valid UTF-8`);
});

it('refuses calls of a connection without a login that hold too much', async () => {
  // This client takes no responses. Once a call is answered, the node drops its further bytes.
  const client = session({ initialWindowSize: 0 });
  const watch = () => rawCall(client, '/grpc.health.v1.Health/Watch', Buffer.alloc(60_000));
  expect(await Promise.race(Array.from({ length: 110 }, watch))).toBe(`closed ${constants.NGHTTP2_REFUSED_STREAM}`);
  client.destroy();
});

it('counts the values of any bytes without an exception', async () => {
  expect(shapeOf(DeclareQueueRequestSchema, nested(31), 100)).toEqual({ values: 64 });
  await fc.assert(
    fc.property(fc.nat(100), fc.uint8Array(), (at, bytes) => {
      const garbled = Buffer.concat([nested(31).subarray(0, at), bytes]);
      const shape = shapeOf(DeclareQueueRequestSchema, garbled, 1_000);
      return shape === undefined || ('values' in shape && shape.values <= garbled.length);
    }),
  );
});
