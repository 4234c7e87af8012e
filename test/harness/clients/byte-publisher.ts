import { once } from 'node:events';
import { connect as connectHttp2 } from 'node:http2';
import { connect, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import { create, toBinary } from '@bufbuild/protobuf';
import { generate } from 'mqtt-packet';
import { PublishRequestSchema } from '../../../src/gen/warren/v1/broker_pb.ts';
import { grpcMethod, METHODS } from '../../../src/grpc-wire/service-methods.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import type { ClientPorts, PortName } from '../../../src/node/config/client-ports.ts';
import { Payload } from '../../../src/protocols/amqp10/codec/frame-writer.ts';
import { Code } from '../../../src/protocols/amqp10/codec/performatives.ts';
import { binary, boolean, composite, NULL, string, uint } from '../../../src/protocols/amqp10/codec/value.ts';
import { contentBytes } from './amqp-client.ts';
import { framesOf, greeting } from './amqp10-frames.ts';
import { CONNECT } from './mqtt-client.ts';
import { HELLO_BYTES, spoken } from './raw-amqp-client.ts';

/** The bytes of a publisher in one protocol. MQTT's topic is the name of the queue, which must be bound to `amq.topic`. */
interface Dialect {
  /** Everything before the first message. */
  hello(queue: string): Uint8Array;
  /** `number` counts from 1. */
  message(queue: string, body: Buffer, number: number): Uint8Array;
  readonly bye: Uint8Array;
  /** A part of the answer to a stored message. */
  readonly confirm: Buffer;
}

const NOTHING = Buffer.alloc(0);
const TRANSFER_BYTES = 64 * 1024;
const TARGET = 0x29;

const withLength = (head: readonly number[], content: Uint8Array): Buffer => {
  const length = Buffer.alloc(4);
  length.writeUInt32BE(content.length);
  return Buffer.concat([Buffer.from(head), length, content]);
};

const amqp: Dialect = {
  hello: queue =>
    Buffer.concat([HELLO_BYTES, spoken(`1 queue.declare queue=${queue} passive=true`), spoken('1 confirm.select')]),
  message: (routingKey, body) => {
    const method = { name: 'basic.publish', exchange: '', routingKey, mandatory: false, immediate: false } as const;
    return contentBytes(1, method, encodeProperties({}), body);
  },
  bye: spoken('0 connection.close replyCode=200'),
  confirm: Buffer.from([0, 60, 0, 80]),
};

const amqp10: Dialect = {
  hello: queue =>
    Buffer.concat([
      greeting(),
      framesOf(writer => {
        const target = composite(TARGET, [string(`/queues/${queue}`)]);
        const link = [string('l'), uint(0), boolean(false), NULL, NULL, NULL, target, NULL, NULL, uint(0)];
        writer.send(0, composite(Code.begin, [NULL, uint(0), uint(1_000), uint(1_000)]));
        writer.send(0, composite(Code.attach, link));
      }),
    ]),
  message: (_, body, number) => {
    const payload = new Payload([withLength([0, 0x53, 0x75, 0xb0], body)]);
    return framesOf(writer => {
      for (let at = 0; at < payload.length; at += TRANSFER_BYTES) {
        const more = boolean(at + TRANSFER_BYTES < payload.length);
        const fields = [uint(0), uint(number - 1), binary(Buffer.from(`${number}`)), uint(0), boolean(false), more];
        writer.transfer(
          0,
          composite(Code.transfer, fields),
          payload,
          at,
          Math.min(TRANSFER_BYTES, payload.length - at),
        );
      }
    });
  },
  bye: framesOf(writer => writer.send(0, composite(Code.close, []))),
  confirm: Buffer.from([0, 0x53, 0x24]),
};

const V5 = { protocolVersion: 5 } as const;
const mqtt: Dialect = {
  hello: () => generate({ ...CONNECT, ...V5, cmd: 'connect', protocolId: 'MQTT', clientId: '' }),
  message: (topic, payload, messageId) =>
    generate({ cmd: 'publish', topic, payload, messageId, qos: 1, dup: false, retain: false }, V5),
  bye: generate({ cmd: 'disconnect' }, V5),
  confirm: Buffer.from([0x40, 2]),
};

const stomp = (hasLength: boolean): Dialect => ({
  hello: () => Buffer.from('CONNECT\naccept-version:1.2\nhost:/\n\n\0'),
  message: (queue, body, number) => {
    const length = hasLength ? `content-length:${body.length}\n` : '';
    const head = `SEND\ndestination:/amq/queue/${queue}\nreceipt:${number}\n${length}\n`;
    return Buffer.concat([Buffer.from(head), body, Buffer.alloc(1)]);
  },
  bye: Buffer.from('DISCONNECT\n\n\0'),
  confirm: Buffer.from('RECEIPT'),
});

const grpc: Dialect = {
  hello: () => NOTHING,
  message: (routingKey, body) =>
    withLength([0], toBinary(PublishRequestSchema, create(PublishRequestSchema, { messages: [{ routingKey, body }] }))),
  bye: NOTHING,
  // The beginning of any response; a refusal also has a reason.
  confirm: Buffer.alloc(4),
};

/** A protocol on one of its ports. */
export interface Way {
  readonly name: string;
  readonly dialect: Dialect;
  readonly port: PortName;
}

export const WAYS: readonly Way[] = (
  [
    ['AMQP 0-9-1', amqp, 'amqp'],
    ['AMQP 1.0', amqp10, 'amqp'],
    ['MQTT', mqtt, 'mqtt'],
    ['MQTT over WebSocket', mqtt, 'mqttWeb'],
    ['STOMP', stomp(true), 'stomp'],
    ['STOMP without content-length', stomp(false), 'stomp'],
    ['STOMP over WebSocket', stomp(true), 'stompWeb'],
    ['gRPC', grpc, 'grpc'],
  ] as const
).flatMap(([name, dialect, port]): Way[] => [
  { name, dialect, port },
  { name: `${name} with TLS`, dialect, port: `${port}Tls` },
]);

/** A publisher that sends its bytes when it is told to, and waits for no answer unless it is asked. */
export class BytePublisher {
  readonly #way: Way;
  readonly #queue: string;
  readonly #socket: Socket;
  readonly #stream: Duplex;
  #number = 0;
  #received = NOTHING;
  #isClosed = false;
  #wake: () => void = () => {};

  private constructor(way: Way, queue: string, socket: Socket, stream: Duplex) {
    this.#way = way;
    this.#queue = queue;
    this.#socket = socket;
    this.#stream = stream;
    const add = (bytes: Buffer): void => {
      this.#received = Buffer.concat([this.#received, bytes]);
      this.#wake();
    };
    stream.on('data', add);
    for (const event of ['response', 'trailers']) {
      stream.on(event, headers => {
        if ('grpc-message' in headers) add(Buffer.from(decodeURI(headers['grpc-message'])));
      });
    }
    stream.on('error', () => {});
    for (const event of ['end', 'close']) {
      stream.on(event, () => {
        this.#isClosed = true;
        this.#wake();
      });
    }
  }

  /** Sends everything before the first message. `authority` is for ports with TLS. */
  static async open(way: Way, queue: string, ports: ClientPorts, authority: string): Promise<BytePublisher> {
    const address = { host: '127.0.0.1', port: ports[way.port]!, noDelay: true };
    const isGrpc = way.dialect === grpc;
    const isTls = way.port.endsWith('Tls');
    const ALPNProtocols = isGrpc ? ['h2'] : undefined;
    const socket = isTls
      ? connectTls({ ...address, servername: 'localhost', ca: authority, ALPNProtocols })
      : connect(address);
    await once(socket, isTls ? 'secureConnect' : 'connect');
    socket.setNoDelay(true).on('error', () => {});
    if (way.port.includes('Web')) await upgrade(socket);
    const publisher = new BytePublisher(way, queue, socket, isGrpc ? await publishCall(socket) : socket);
    await publisher.write(framed(way, way.dialect.hello(queue)));
    return publisher;
  }

  /** The bytes of the next message, for `write`. */
  message(body: Buffer): Buffer {
    return framed(this.#way, this.#way.dialect.message(this.#queue, body, ++this.#number));
  }

  /** Resolves when the system has the bytes, or the connection has ended. */
  write(bytes: Uint8Array): Promise<void> {
    return new Promise(resolve => {
      const done = (): void => {
        this.#stream.off('close', done);
        resolve();
      };
      if (this.#isClosed) done();
      else this.#stream.on('close', done).write(bytes, done);
    });
  }

  /** Resolves with `confirmed`, or with the node's last words. Only one message may be without an outcome. */
  async outcome(): Promise<string> {
    for (;;) {
      const received = this.#received;
      const reason = /[ -~]*(?:larger than|more than|at most|no progress)[ -~]*/.exec(received.toString('latin1'));
      if (reason !== null) return reason[0];
      if (received.includes(this.#way.dialect.confirm)) {
        this.#received = NOTHING;
        return 'confirmed';
      }
      if (this.#isClosed) return 'closed without a reason';
      await new Promise<void>(resolve => {
        this.#wake = resolve;
      });
    }
  }

  /** Sends the protocol's last words, and ends the output. */
  async leave(): Promise<void> {
    await this.write(framed(this.#way, this.#way.dialect.bye));
    this.end();
  }

  /** Ends the output, and still reads. */
  end(): void {
    this.#stream.end();
  }

  /** Closes the socket, as the end of a process does. */
  drop(): void {
    this.#socket.destroy();
  }
}

/** The bytes of a publisher's first message. */
export const firstMessage = (way: Way, queue: string, body: Buffer): Buffer =>
  framed(way, way.dialect.message(queue, body, 1));

/** A WebSocket gets one binary message, with a mask of zeros. */
export function framed(way: Way, bytes: Uint8Array): Buffer {
  if (!way.port.includes('Web')) return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const head = Buffer.from([0x82, 0xff, ...new Array(12).fill(0)]);
  head.writeUInt32BE(bytes.length, 6);
  return Buffer.concat([head, bytes]);
}

export const UPGRADE = `GET /ws HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: ${btoa('x'.repeat(16))}\r\n\r\n`;

async function upgrade(socket: Socket): Promise<void> {
  socket.write(UPGRADE);
  await once(socket, 'data');
}

async function publishCall(socket: Socket): Promise<Duplex> {
  const session = connectHttp2('http://localhost', { createConnection: () => socket, maxSessionMemory: 1_000 });
  session.on('error', () => {});
  await once(session, 'remoteSettings');
  return session.request({
    ':method': 'POST',
    ':path': grpcMethod(METHODS.publish).path,
    'content-type': 'application/grpc',
    te: 'trailers',
    authorization: `Basic ${btoa('guest:guest')}`,
  });
}
