import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { crc32 } from 'node:zlib';
import { Code, Key, RESPONSE } from '../../../src/protocols/stream/spec.ts';

/** A small client of the stream protocol, written after PROTOCOL.adoc. It shares only the numbers with the server. */

export const u8 = (value: number): Buffer => Buffer.of(value);
export const u16 = (value: number): Buffer => Buffer.of(value >> 8, value);
export const u32 = (value: number): Buffer => Buffer.concat([u16(value >>> 16), u16(value & 0xffff)]);
export function u64(value: number | bigint): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(BigInt.asUintN(64, BigInt(value)));
  return bytes;
}
export const string = (text: string): Buffer => Buffer.concat([u16(Buffer.byteLength(text)), Buffer.from(text)]);
export const block = (bytes: Uint8Array): Buffer => Buffer.concat([u32(bytes.length), bytes]);
export const list = (items: readonly Buffer[]): Buffer => Buffer.concat([u32(items.length), ...items]);
export const map = (values: Readonly<Record<string, string>>): Buffer =>
  list(Object.entries(values).map(pair => Buffer.concat(pair.map(string))));
export const frame = (key: number, fields: readonly Buffer[], version = 1): Buffer =>
  block(Buffer.concat([u16(key), u16(version), ...fields]));

/** A message of AMQP 1.0 with only a short body. */
export const data = (body: string): Buffer =>
  Buffer.concat([Buffer.of(0, 0x53, 0x75, 0xa0, Buffer.byteLength(body)), Buffer.from(body)]);
export const entry = (id: number | bigint, message: Uint8Array): Buffer => Buffer.concat([u64(id), block(message)]);

export type Start = 'first' | 'last' | 'next' | number | { readonly timeMs: number };
export function start(at: Start): Buffer {
  if (typeof at === 'string') return u16(['first', 'last', 'next'].indexOf(at) + 1);
  return Buffer.concat(typeof at === 'number' ? [u16(4), u64(at)] : [u16(5), u64(at.timeMs)]);
}

export const login = (user: string, password: string): Buffer[] => [
  string('PLAIN'),
  block(Buffer.from(`\0${user}\0${password}`)),
];

export interface Received {
  readonly offset: number;
  readonly timeMs: number;
  /** The committed chunk in the Deliver frame, if it has version 2. */
  readonly committed: number | undefined;
  readonly bytes: Buffer;
  /** The body of a message that `data` has made. */
  readonly body: string;
}

export interface Reply {
  readonly code: number;
  readonly rest: Buffer;
}

export interface Reader {
  readonly take: (messages: readonly Received[]) => void;
  /** Answers a ConsumerUpdate. */
  readonly update?: (isActive: boolean) => Promise<Start>;
}

export class StreamClient {
  readonly socket: Socket;
  /** Resolves when the connection has ended. */
  readonly closed: Promise<unknown>;
  readonly confirmed: number[] = [];
  readonly errors: (readonly [id: number, code: number])[] = [];
  /** The streams of MetadataUpdate frames. */
  readonly gone: string[] = [];
  /** The Close frame of the server. */
  fault: { readonly code: number; readonly text: string } | undefined;
  readonly #readers = new Map<number, Reader>();
  readonly #replies = new Map<number, (reply: Reply) => void>();
  #lastId = 0;
  #input: Buffer = Buffer.alloc(0);

  constructor(port: number) {
    this.socket = connect({ port, host: '127.0.0.1', noDelay: true });
    this.socket.on('error', () => {});
    this.socket.on('data', (chunk: Buffer) => this.#received(chunk));
    this.closed = once(this.socket, 'close').catch(() => {});
    void this.closed.then(() => {
      for (const reply of this.#replies.values()) reply({ code: 0, rest: Buffer.alloc(8) });
    });
  }

  static async open(port: number, user = 'guest', password = user): Promise<StreamClient> {
    const client = new StreamClient(port);
    await client.ask(Key.peerProperties, map({ connection_name: 'test' }));
    await client.ask(Key.saslHandshake);
    let { code } = await client.ask(Key.saslAuthenticate, ...login(user, password));
    client.send(Key.tune, u32(0), u32(0));
    if (code === Code.ok) ({ code } = await client.ask(Key.open, string('/')));
    if (code === Code.ok) return client;
    client.socket.destroy();
    throw new Error(`the connection was refused with code ${code}`);
  }

  send(key: number, ...fields: readonly Buffer[]): void {
    this.socket.write(frame(key, fields));
  }

  /** The code is 0 if the connection ends before the response. */
  ask(key: number, ...fields: readonly Buffer[]): Promise<Reply> {
    if (this.socket.destroyed) return Promise.resolve({ code: 0, rest: Buffer.alloc(8) });
    const id = ++this.#lastId;
    this.send(key, u32(id), ...fields);
    return new Promise(resolve => this.#replies.set(id, resolve));
  }

  async code(key: number, ...fields: readonly Buffer[]): Promise<number> {
    return (await this.ask(key, ...fields)).code;
  }

  create(stream: string, settings: Readonly<Record<string, string>> = {}): Promise<number> {
    return this.code(Key.create, string(stream), map(settings));
  }

  declare(publisher: number, stream: string, name = ''): Promise<number> {
    return this.code(Key.declarePublisher, u8(publisher), string(name), string(stream));
  }

  publish(publisher: number, entries: readonly Buffer[], version = 1): void {
    this.socket.write(frame(Key.publish, [u8(publisher), list(entries)], version));
  }

  subscribe(
    id: number,
    stream: string,
    reader: Reader,
    {
      at = 'first',
      credit = 1_000,
      properties = {},
    }: { at?: Start; credit?: number; properties?: Record<string, string> } = {},
  ): Promise<number> {
    this.#readers.set(id, reader);
    return this.code(Key.subscribe, u8(id), string(stream), start(at), u16(credit), map(properties));
  }

  credit(id: number, chunks: number): void {
    this.send(Key.credit, u8(id), u16(chunks));
  }

  store(stream: string, name: string, offset: number): void {
    this.send(Key.storeOffset, string(name), string(stream), u64(offset));
  }

  /** QueryOffset or QueryPublisherSequence. */
  async query(key: number, stream: string, name: string): Promise<{ code: number; value: number }> {
    const { code, rest } = await this.ask(key, string(name), string(stream));
    return { code, value: Number(rest.readBigInt64BE()) };
  }

  #received(chunk: Buffer): void {
    let input = this.#input.length === 0 ? chunk : Buffer.concat([this.#input, chunk]);
    while (input.length >= 4 && input.length >= 4 + input.readUInt32BE()) {
      const end = 4 + input.readUInt32BE();
      this.#take(input.readUInt16BE(4), input.readUInt16BE(6), input.subarray(8, end));
      input = input.subarray(end);
    }
    this.#input = input;
  }

  #take(key: number, version: number, bytes: Buffer): void {
    if (key === Key.publishConfirm) {
      for (let at = 5; at < bytes.length; at += 8) this.confirmed.push(Number(bytes.readBigUInt64BE(at)));
    } else if (key === Key.publishError) {
      for (let at = 5; at < bytes.length; at += 10)
        this.errors.push([Number(bytes.readBigUInt64BE(at)), bytes.readUInt16BE(at + 8)]);
    } else if (key === Key.deliver) this.#readers.get(bytes[0]!)!.take(messagesIn(bytes, version));
    else if (key === Key.metadataUpdate) this.gone.push(bytes.subarray(4).toString());
    else if (key === Key.close) this.fault = { code: bytes.readUInt16BE(4), text: bytes.subarray(8).toString() };
    else if (key === Key.consumerUpdate) {
      const answer = (at: Start): void => this.send(key | RESPONSE, bytes.subarray(0, 4), u16(Code.ok), start(at));
      void this.#readers.get(bytes[4]!)!.update!(bytes[5] === 1).then(answer);
    } else if (key > RESPONSE && key !== (Key.credit | RESPONSE)) {
      const id = bytes.readUInt32BE();
      this.#replies.get(id)?.({ code: bytes.readUInt16BE(4), rest: bytes.subarray(6) });
      this.#replies.delete(id);
    }
  }
}

function messagesIn(fields: Buffer, version: number): Received[] {
  const committed = version === 2 ? Number(fields.readBigUInt64BE(1)) : undefined;
  const chunk = fields.subarray(version === 2 ? 9 : 1);
  const entries = chunk.subarray(48);
  if (crc32(entries) !== chunk.readUInt32BE(32) || entries.length !== chunk.readUInt32BE(36))
    throw new Error('a chunk has a wrong checksum or length');
  const [timeMs, first] = [Number(chunk.readBigInt64BE(8)), Number(chunk.readBigUInt64BE(24))];
  let at = 0;
  return Array.from({ length: chunk.readUInt16BE(2) }, (_, i) => {
    const bytes = entries.subarray(at + 4, at + 4 + entries.readUInt32BE(at));
    at += 4 + bytes.length;
    return { offset: first + i, timeMs, committed, bytes, body: bytes.toString('utf8', 5) };
  });
}
