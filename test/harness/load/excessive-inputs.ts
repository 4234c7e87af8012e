import { connect as connectHttp2 } from 'node:http2';
import { connect } from 'node:net';
import { deflateSync, gzipSync } from 'node:zlib';
import { DeclareQueueRequestSchema, PublishRequestSchema } from '../../../src/gen/warren/v1/broker_pb.ts';
import type { ClientPorts } from '../../../src/node/config/client-ports.ts';
import { Key } from '../../../src/protocols/stream/spec.ts';
import { HANDSHAKE } from '../../../src/replication/transport/node-service.ts';
import { contentBytes } from '../clients/amqp-client.ts';
import { firstMessage, framed, UPGRADE, WAYS } from '../clients/byte-publisher.ts';
import { field, GUEST, nestedEntry, prefixed, rawCall } from '../clients/raw-grpc.ts';
import { block, frame, StreamClient, u8, u16, u32, u64 } from '../clients/stream-client.ts';

/** Input that is too large, too deep, has too many values or is highly compressed, for each listener of a node with 512 MiB. */

export interface ExcessiveInput {
  readonly name: string;
  /** Sends the input on a new connection, and resolves with the answer of the node. */
  readonly send: () => Promise<string>;
  readonly expected: RegExp;
}

export type AllPorts = Readonly<
  Record<
    'amqp' | 'grpc' | 'management' | 'metrics' | 'mqtt' | 'mqttWeb' | 'stomp' | 'stompWeb' | 'stream' | 'cluster',
    number
  >
>;

const MIB = 1024 * 1024;
const OVERSIZED = Buffer.alloc(40 * MIB, 'x');
const ANY = /^/;
const bytesOf = (...parts: readonly (Uint8Array | string)[]): Buffer =>
  Buffer.concat(parts.map(one => Buffer.from(one)));
const repeated = (part: Uint8Array, count: number): Buffer => Buffer.alloc(part.length * count, part);

/** Resolves with what the node has sent when it closes the connection, or when its answer is `enough`. */
function exchange(port: number, bytes: Uint8Array, enough?: RegExp): Promise<string> {
  const socket = connect(port, '127.0.0.1').on('error', () => {});
  let answer = '';
  socket.on('data', data => {
    answer += data.toString('latin1');
    if (enough?.test(answer)) socket.destroy();
  });
  if (enough === undefined) socket.end(bytes);
  else socket.write(bytes);
  return new Promise(resolve => socket.on('close', () => resolve(answer)));
}

export function* excessiveInputs(ports: AllPorts, queue: string): Generator<ExcessiveInput> {
  for (const [name, port] of Object.entries(ports))
    yield { name: `${name}: 40 MiB without a login`, send: () => exchange(port, OVERSIZED), expected: ANY };
  yield* ofHttp(ports.management);
  yield* ofSockets(ports, queue);
  yield* ofStreams(ports.stream);
  yield* ofGrpc(ports);
}

function* ofGrpc({ grpc, cluster }: AllPorts): Generator<ExcessiveInput> {
  const input = (name: string, path: string, bytes: Buffer, headers: object, expected: RegExp, calls = 1) => ({
    name: `gRPC ${path.split('/').at(-1)}: ${name}${headers === GUEST ? '' : ', without a login'}`,
    expected,
    send: async () => {
      const port = path === HANDSHAKE.path ? cluster : grpc;
      const session = connectHttp2(`http://127.0.0.1:${port}`, { maxSessionMemory: 1_000 }).on('error', () => {});
      const answer = await Promise.race(Array.from({ length: calls }, () => rawCall(session, path, bytes, headers)));
      session.destroy();
      return answer;
    },
  });
  const [declare, publish] = ['/warren.v1.BrokerService/DeclareQueue', '/warren.v1.BrokerService/Publish'];
  const zipped = (bytes: Uint8Array): Buffer => prefixed(gzipSync(bytes), true);
  const bomb = prefixed(deflateSync(OVERSIZED), true);
  const all = {
    oversized: prefixed(OVERSIZED),
    compressed: bomb,
    'many values': zipped(repeated(field(1_000), 2_000_000)),
  };
  for (const path of [declare, publish, '/warren.v1.AdminService/CallApi', '/warren.v1.AdminService/StoreMessages']) {
    for (const [name, bytes] of Object.entries(all)) {
      yield input(name, path, bytes, {}, /^16 /);
      yield input(name, path, bytes, GUEST, /^8 /);
    }
  }
  const argument = DeclareQueueRequestSchema.field.arguments.number;
  yield input('deep', declare, prefixed(field(argument, nestedEntry(5_000))), GUEST, /^8 .*nested/);
  yield input('30 MiB when unpacked', declare, zipped(field(1, OVERSIZED.subarray(10 * MIB))), GUEST, /^[389] /);
  yield input(
    'many messages',
    publish,
    zipped(repeated(field(PublishRequestSchema.field.messages.number), 4 * MIB)),
    GUEST,
    /^8 /,
  );
  yield input('compressed', '/grpc.health.v1.Health/Check', bomb, {}, /^8 /);
  yield input('compressed', '/grpc.reflection.v1.ServerReflection/ServerReflectionInfo', bomb, GUEST, /^8 /);
  yield input('200 open calls', '/grpc.health.v1.Health/Watch', Buffer.alloc(60_000), {}, /^closed/, 200);
  yield input('compressed', HANDSHAKE.path, repeated(zipped(Buffer.alloc(250_000)), 200), {}, /^12 |^closed/, 8);
}

function* ofHttp(port: number): Generator<ExcessiveInput> {
  const multipart = '--b\r\ncontent-disposition: form-data; name="a"\r\n\r\n\r\n';
  const bodies = {
    oversized: ['application/json', `{"queues":["${'x'.repeat(51e6)}"]}`],
    deep: ['application/json', `{"queues":${'['.repeat(9e6)}${']'.repeat(9e6)}}`],
    'many values': ['application/json', `{"queues":[[${'{},'.repeat(6e6)}{}]]}`],
    'many escapes': ['application/json', `{'queues':'${'"'.repeat(9e6)}'}`],
    'many fields': ['application/x-www-form-urlencoded', 'a=&'.repeat(6e6)],
    'many parts': ['multipart/form-data; boundary=b', `${multipart.repeat(3e5)}--b--\r\n`],
    compressed: ['application/json\r\ncontent-encoding: gzip', gzipSync(OVERSIZED)],
  } as const;
  for (const path of ['login', 'exchanges/%2F/amq.default/publish', 'definitions']) {
    for (const [name, [type, body]] of Object.entries(bodies)) {
      const login = path === 'login' ? '' : `authorization: ${GUEST.authorization}\r\n`;
      const head = `POST /api/${path} HTTP/1.1\r\nhost: localhost\r\n${login}content-type: ${type}\r\ncontent-length: ${body.length}`;
      const bytes = bytesOf(head, '\r\n\r\n', body);
      // A reset can overtake the refusal while the client still writes.
      yield {
        name: `HTTP ${path}: ${name}`,
        send: () => exchange(port, bytes, /\r\n\r\n/),
        expected: /^HTTP\/1.1 (400|503)|^$/,
      };
    }
  }
}

function* ofSockets(ports: Partial<ClientPorts>, queue: string): Generator<ExcessiveInput> {
  for (const way of WAYS.filter(({ port }) => !port.endsWith('Tls') && port !== 'grpc')) {
    const upgrade = way.port.includes('Web') ? UPGRADE : '';
    const input = (name: string, rest: Uint8Array, hello = way.dialect.hello(queue)): ExcessiveInput => {
      const bytes = bytesOf(upgrade, framed(way, hello), rest);
      return { name: `${way.name}: ${name}`, send: () => exchange(ports[way.port]!, bytes), expected: ANY };
    };
    const oversized = firstMessage(way, queue, OVERSIZED);
    yield input('oversized, without a login', oversized, way.dialect.hello(queue).subarray(0, 8));
    yield input('oversized', oversized);
    for (const [name, bytes] of shapesFor(way.name, queue)) yield input(name, framed(way, bytes));
  }
}

function* shapesFor(protocol: string, routingKey: string): Generator<readonly [string, Uint8Array]> {
  if (protocol.startsWith('MQTT')) {
    const sized = (bytes: Buffer): Buffer =>
      bytesOf(
        Buffer.from([0, 7, 14, 21].map(shift => ((bytes.length >> shift) & 127) | (shift < 21 ? 128 : 0))),
        bytes,
      );
    const properties = sized(repeated(Buffer.of(0x26, 0, 0, 0, 0), 3e6));
    yield ['many properties', bytesOf(u8(0x30), sized(bytesOf(u16(1), 't', properties)))];
    yield ['many filters', bytesOf(u8(0x82), sized(bytesOf(u16(1), u8(0), repeated(Buffer.of(0, 1, 97, 0), 4e6))))];
  } else if (protocol.startsWith('STOMP')) yield ['many headers', bytesOf('SEND\n', 'a:\n'.repeat(5e6), '\n\0')];
  else if (protocol === 'AMQP 1.0') yield ['deep', bytesOf(u32(100_008), Buffer.of(2, 0, 0, 0), Buffer.alloc(100_000))];
  else {
    const lists = Array.from({ length: 20_000 }, (_, level) => bytesOf('A', u32((19_999 - level) * 5)));
    const method = { name: 'basic.publish', exchange: '', routingKey, mandatory: false, immediate: false } as const;
    yield ['deep', contentBytes(1, method, bytesOf(u16(0x2000), block(bytesOf(u8(1), 'a', ...lists))), u8(0))];
  }
}

function* ofStreams(port: number): Generator<ExcessiveInput> {
  const batch = (plain: Buffer, count: number): Buffer =>
    bytesOf(u64(1), u8(0x90), u16(count), u32(Math.min(plain.length, 16 * MIB)), block(gzipSync(plain)));
  const message = block(bytesOf(Buffer.of(0, 0x53, 0x75, 0xb0), block(Buffer.alloc(100_000))));
  const entries = {
    oversized: [1, bytesOf(u64(1), block(OVERSIZED))],
    'too many entries': [1e6, bytesOf(u64(1), u32(0))],
    'many malformed batches': [250_000, bytesOf(u64(1), u8(0x80), u16(0), u32(0), block(Buffer.alloc(40)))],
    compressed: [1, batch(OVERSIZED, 1)],
    '16 MB when unpacked': [1, batch(repeated(message, 160), 160)],
  } as const;
  for (const [name, [count, entry]] of Object.entries(entries)) {
    const bytes = frame(Key.publish, [u8(1), u32(count), repeated(entry, count)]);
    const send = async (): Promise<string> => {
      const client = await StreamClient.open(port);
      await client.create('excess', { 'max-length-bytes': '1000000' });
      await client.declare(1, 'excess');
      client.socket.write(bytes);
      const code = await client.declare(2, 'excess');
      client.socket.destroy();
      return String(code);
    };
    yield { name: `stream: ${name}`, send, expected: /^[01]$/ };
  }
}
