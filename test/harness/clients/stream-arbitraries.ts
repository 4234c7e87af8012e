import { gzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { Key, RESPONSE } from '../../../src/protocols/stream/spec.ts';
import { garbled } from './garbled.ts';
import { block, data, frame, list, login, map, start, string, u8, u16, u32, u64 } from './stream-client.ts';

const id = fc.nat(2).map(u8);
const big = fc.oneof(fc.nat(9).map(BigInt), fc.bigInt(0n, 2n ** 64n - 1n)).map(u64);
const stream = fc.constantFrom('fuzz', 'fuzz', 'fuzz-0', '', 'amq.x', 'é'.repeat(200)).map(string);
const name = fc.constantFrom('', 'name', 'n'.repeat(300)).map(string);
const fields = (...parts: fc.Arbitrary<Buffer>[]) => fc.tuple(...parts).map(all => Buffer.concat(all));
const few = (item: fc.Arbitrary<Buffer>) => fc.array(item, { maxLength: 3 }).map(list);

const message = fc.oneof(
  fc.string().map(data),
  fc.uint8Array().map(bytes => Buffer.from(bytes)),
  fc
    .tuple(fc.integer({ min: 0x70, max: 0x78 }), fc.uint8Array())
    .map(([code, bytes]) => Buffer.of(0, 0x53, code, ...bytes)),
);
const batch = fc.tuple(fc.nat(2), fc.array(message.map(block), { maxLength: 3 })).map(([type, messages]) => {
  const bytes = Buffer.concat(messages);
  const head = [u8(0x80 | (type << 4)), u16(messages.length), u32(bytes.length)];
  return Buffer.concat([...head, block(type === 1 ? gzipSync(bytes) : bytes)]);
});
const content = fc.oneof(message.map(block), batch);
const offset = fc.oneof(
  fc.constantFrom('first', 'last', 'next').map(start),
  fields(fc.constantFrom(4, 5).map(u16), big),
);
const properties = fc
  .subarray([
    ['single-active-consumer', 'true'],
    ['name', 'g'],
    ['super-stream', 'fuzz'],
    ['filter.0', 'name'],
  ])
  .map(pairs => map(Object.fromEntries(pairs)));
const settings = fc.constantFrom('1000', 'x').map(value => map({ 'max-length-bytes': value }));
const correlation = fc.constant(u32(1));

const command = (key: number, ...parts: fc.Arbitrary<Buffer>[]) => fields(...parts).map(bytes => frame(key, [bytes]));
const request = (key: number, ...parts: fc.Arbitrary<Buffer>[]) => command(key, correlation, ...parts);

const frameArb = fc.oneof(
  command(Key.publish, id, few(fields(big, content))),
  fields(id, few(fields(big, name, content))).map(bytes => frame(Key.publish, [bytes], 2)),
  request(Key.declarePublisher, id, name, stream),
  request(Key.subscribe, id, stream, offset, fc.nat(3).map(u16), properties),
  command(Key.credit, id, fc.nat(65_535).map(u16)),
  command(Key.storeOffset, name, stream, big),
  request(Key.consumerUpdate | RESPONSE, fc.constant(u16(1)), offset),
  request(Key.create, stream, settings),
  request(Key.createSuperStream, stream, few(stream), few(name), settings),
  request(Key.metadata, few(stream)),
  ...[Key.deletePublisher, Key.unsubscribe].map(key => request(key, id)),
  ...[Key.queryOffset, Key.queryPublisherSequence, Key.route].map(key => request(key, name, stream)),
  ...[Key.delete, Key.streamStats, Key.partitions, Key.deleteSuperStream, Key.open].map(key => request(key, stream)),
  fc.tuple(fc.nat(32), fc.uint8Array()).map(([key, bytes]) => frame(key, [Buffer.from(bytes)])),
);

const GREETING = Buffer.concat([
  frame(Key.saslAuthenticate, [u32(1), ...login('guest', 'guest')]),
  frame(Key.open, [u32(1), string('/')]),
  frame(Key.create, [u32(1), string('fuzz'), map({ 'max-length-bytes': '1000' })]),
  frame(Key.declarePublisher, [u32(1), u8(0), string('name'), string('fuzz')]),
]);

/** A whole conversation of the stream protocol, with a few errors. */
export const streamConversationArb: fc.Arbitrary<Uint8Array> = garbled(
  fc.constant(GREETING),
  fc.array(frameArb, { maxLength: 12 }).map(frames => Buffer.concat(frames)),
);
