import { connect, type Socket } from 'node:net';
import { gunzipSync, gzipSync } from 'node:zlib';
import rhea from 'rhea';
import { Code, Key, RESPONSE } from '../../../src/protocols/stream/spec.ts';
import {
  block,
  frame,
  list,
  login,
  map,
  type Start,
  start,
  string,
  u8,
  u16,
  u32,
  u64,
} from '../clients/stream-client.ts';
import type { Method } from './wire.ts';

/**
 * The stream protocol as steps and events. The step `stream.NAME` is the frame with this name in `Key`, and has the fields of `REQUESTS`.
 * Brokers may cut chunks and confirms anywhere, so each message and each confirm is an event of its own.
 */

type Name = keyof typeof Key;

export interface StreamEntry {
  /** In decimal digits, because it has 64 bits. */
  readonly id: string;
  /** In the form of `rhea`. */
  readonly messages: readonly object[];
  /** Set for a sub-entry batch. */
  readonly compression?: 'none' | 'gzip';
}

const FIELDS = {
  u8,
  u16,
  u32,
  u64,
  string,
  map,
  start,
  strings: (values: readonly string[]) => list(values.map(string)),
  login: (password: string) => Buffer.concat(login('guest', password)),
  versions: (deliver: number) => list([Buffer.concat([Key.deliver, 1, deliver].map(u16))]),
};

const REQUESTS: { readonly [Each in Name]?: Readonly<Record<string, keyof typeof FIELDS>> } = {
  peerProperties: { properties: 'map' },
  saslAuthenticate: { password: 'login' },
  tune: { frameBytes: 'u32', heartbeat: 'u32' },
  open: { vhost: 'string' },
  close: { code: 'u16', text: 'string' },
  exchangeCommandVersions: { deliver: 'versions' },
  declarePublisher: { id: 'u8', name: 'string', stream: 'string' },
  deletePublisher: { id: 'u8' },
  queryPublisherSequence: { name: 'string', stream: 'string' },
  subscribe: { id: 'u8', stream: 'string', at: 'start', credit: 'u16', properties: 'map' },
  credit: { id: 'u8', credit: 'u16' },
  unsubscribe: { id: 'u8' },
  storeOffset: { name: 'string', stream: 'string', offset: 'u64' },
  queryOffset: { name: 'string', stream: 'string' },
  create: { stream: 'string', settings: 'map' },
  delete: { stream: 'string' },
  metadata: { streams: 'strings' },
  streamStats: { stream: 'string' },
  route: { key: 'string', exchange: 'string' },
  partitions: { exchange: 'string' },
  createSuperStream: { exchange: 'string', streams: 'strings', keys: 'strings', settings: 'map' },
  deleteSuperStream: { exchange: 'string' },
};
const WITHOUT_RESPONSE: readonly Name[] = ['tune', 'heartbeat', 'publish', 'credit', 'storeOffset'];
const NAMES = new Map(Object.entries(Key).map(([name, key]) => [key as number, name as Name]));

export const STREAM_LOGIN: readonly Method[] = [
  { op: 'stream.peerProperties', properties: {} },
  { op: 'stream.saslHandshake' },
  { op: 'stream.saslAuthenticate', password: 'guest' },
  { op: 'stream.tune', frameBytes: 1024 * 1024, heartbeat: 0 },
  { op: 'stream.open', vhost: '/' },
];

class Fields {
  #bytes: Buffer;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get next(): number | undefined {
    return this.#bytes[0];
  }

  take(length: number): Buffer {
    const taken = this.#bytes.subarray(0, length);
    this.#bytes = this.#bytes.subarray(length);
    return taken;
  }

  number = (length: number): number => this.take(length).readUIntBE(0, length);
  long = (): string => String(this.take(8).readBigInt64BE());
  string = (): string => this.take(this.number(2)).toString();
  block = (): Buffer => this.take(this.number(4));
  list = <Item>(read: () => Item, length = this.number(4)): Item[] => Array.from({ length }, read);
}

/** The fields after the code. Addresses and the properties of the server are not compared. */
const RESPONSES: { readonly [Each in Name]?: (from: Fields) => object } = {
  queryPublisherSequence: from => ({ sequence: from.long() }),
  queryOffset: from => ({ offset: from.long() }),
  streamStats: from => Object.fromEntries(from.list(() => [from.string(), from.long()])),
  route: from => ({ streams: from.list(from.string).sort().join() }),
  partitions: from => ({ streams: from.list(from.string).join() }),
  metadata: from => {
    const brokers = from.list(() => [from.number(2), from.string(), from.number(4)][0]);
    const isKnown = () => brokers.includes(from.number(2));
    return {
      streams: from
        .list(() => [from.string(), from.number(2), isKnown(), ...from.list(isKnown)].join(' '))
        .sort()
        .join(),
    };
  },
};

function entryBytes({ id, messages, compression }: StreamEntry, filter: string | undefined): Buffer {
  const bytes = Buffer.concat(
    messages.map(({ body, ...rest }: { body?: string }) =>
      block(rhea.message.encode({ ...rest, body: rhea.message.data_section(Buffer.from(body!)) })),
    ),
  );
  const head = [u64(BigInt(id)), ...(filter === undefined ? [] : [string(filter)])];
  if (compression === undefined) return Buffer.concat([...head, bytes]);
  const [type, packed] = compression === 'gzip' ? [0x90, gzipSync(bytes)] : [0x80, bytes];
  return Buffer.concat([...head, u8(type), u16(messages.length), u32(bytes.length), block(packed)]);
}

function messagesOfEntry(from: Fields): Buffer[] {
  if (from.next! < 0x80) return [from.block()];
  const [type, count] = [from.number(1), from.number(2), from.number(4)];
  const batch = new Fields(type === 0x90 ? gunzipSync(from.block()) : from.block());
  return batch.list(batch.block, count);
}

interface Typed {
  readonly type: { readonly name: string };
  readonly value: unknown;
  readonly descriptor?: Typed;
}
const { Reader } = rhea.types as unknown as { Reader: new (bytes: Buffer) => { read(): Typed; remaining(): number } };
const SECTIONS = [
  'header',
  'delivery',
  'annotations',
  'properties',
  'application',
  'data',
  'sequence',
  'value',
  'footer',
];

/** A value of AMQP 1.0 with its type, whichever of its encodings it has. A list becomes an object without its nulls. */
function shown({ type, value }: Typed): unknown {
  const kind = type.name.replace(/^Small|\d+$/g, '').replace(/True|False/, 'Boolean');
  if (kind === 'Boolean') return [kind, Boolean(value)];
  if (!Array.isArray(value)) return [kind, Buffer.isBuffer(value) ? value.toString('latin1') : value];
  const items = value as readonly Typed[];
  const entries = items.flatMap((item, i) => {
    if (kind === 'Map') return i % 2 === 0 ? [] : [[items[i - 1]!.value, shown(item)]];
    return item.value === null ? [] : [[i, shown(item)]];
  });
  return Object.fromEntries(entries);
}

function sectionsOf(message: Buffer): { readonly body: string } {
  const sections: Record<string, unknown> = { header: {}, annotations: {}, properties: {}, application: {} };
  for (const reader = new Reader(message); reader.remaining() > 0;) {
    const section = reader.read();
    sections[SECTIONS[Number(section.descriptor!.value) - 0x70]!] = shown(section);
  }
  const { data, ...others } = sections;
  // The default of `delivery-count` is 0.
  others.header = { 4: ['Uint', 0], ...(others.header as object) };
  return { body: String(data), ...others };
}

export class StreamWire {
  isClosed = false;
  readonly #socket: Socket;
  readonly #onEvent: (event: Method) => void;
  readonly #answerMaxMs: number;
  /** Where each subscription begins. Like all clients, this one drops the messages of a chunk that are before that offset. */
  readonly #starts = new Map<number, Start>();
  #pending: { readonly step: Method; readonly done: () => void } | undefined;
  #input: Buffer = Buffer.alloc(0);

  constructor(port: number, answerMaxMs: number, onEvent: (event: Method) => void) {
    this.#onEvent = onEvent;
    this.#answerMaxMs = answerMaxMs;
    this.#socket = connect({ port, host: '127.0.0.1', noDelay: true }).on('error', () => {});
    this.#socket.on('close', () => this.end({ op: 'lost' })).on('data', (bytes: Buffer) => this.#received(bytes));
  }

  /** Resolves with the response, if the frame has one. */
  async send(step: Method): Promise<void> {
    if (this.isClosed) return;
    const name = step.op.slice('stream.'.length) as Name;
    const fields = Object.entries(REQUESTS[name] ?? {}).map(([field, type]) => FIELDS[type](step[field] as never));
    const filter = step.filter as string | undefined;
    if (name === 'publish')
      fields.push(u8(step.id as number), list((step.entries as StreamEntry[]).map(entry => entryBytes(entry, filter))));
    if (WITHOUT_RESPONSE.includes(name))
      return void this.#socket.write(frame(Key[name], fields, filter === undefined ? 1 : 2));
    this.#socket.write(frame(Key[name], [u32(1), ...fields]));
    const timer = setTimeout(() => this.end({ op: 'silence' }), this.#answerMaxMs);
    await new Promise<void>(done => {
      this.#pending = { step, done };
    });
    clearTimeout(timer);
    if (name === 'close') this.end();
  }

  end(event?: Method): void {
    if (event !== undefined && !this.isClosed) this.#onEvent(event);
    this.isClosed = true;
    this.#socket.destroy();
    this.#pending?.done();
  }

  #received(bytes: Buffer): void {
    this.#input = Buffer.concat([this.#input, bytes]);
    while (!this.isClosed && this.#input.length >= 4 && this.#input.length >= 4 + this.#input.readUInt32BE()) {
      const end = 4 + this.#input.readUInt32BE();
      const from = new Fields(this.#input.subarray(4, end));
      this.#input = this.#input.subarray(end);
      const [key, version] = [from.number(2), from.number(2)];
      const name = NAMES.get(key % RESPONSE)!;
      if (key > RESPONSE && name !== 'credit') this.#answered(name, from);
      else for (const event of this.#eventsOf(name, version, from)) this.#onEvent({ op: `stream.${name}`, ...event });
    }
  }

  #answered(name: Name, from: Fields): void {
    const { step, done } = this.#pending!;
    from.take(4);
    const code = name === 'metadata' ? Code.ok : from.number(2);
    if (code === Code.ok && name === 'subscribe') this.#starts.set(step.id as number, step.at as Start);
    this.#onEvent(
      code === Code.ok ? { op: `${step.op}-ok`, ...RESPONSES[name]?.(from) } : { op: 'stream-error', code },
    );
    done();
  }

  #eventsOf(name: Name, version: number, from: Fields): readonly object[] {
    switch (name) {
      case 'publishConfirm':
      case 'publishError': {
        const id = from.number(1);
        // The field `consumer` makes the order irrelevant.
        return from.list(() => ({
          consumer: `${id} ${from.long()}`,
          code: name === 'publishError' ? from.number(2) : Code.ok,
        }));
      }
      case 'deliver':
        return this.#messagesOfChunk(version, from);
      case 'credit':
        return [{ code: from.number(2), id: from.number(1) }];
      case 'metadataUpdate':
        return [{ code: from.number(2), consumer: from.string() }];
      case 'consumerUpdate':
        this.#socket.write(frame(Key.consumerUpdate | RESPONSE, [from.take(4), u16(Code.ok), u16(0)]));
        return [{ consumer: `${from.number(1)}`, body: from.number(1) === 1 ? 'active' : 'inactive' }];
      case 'close':
        this.end({ op: 'connection.close', code: from.take(6).readUInt16BE(4) });
        return [];
      default:
        return [{}];
    }
  }

  #messagesOfChunk(version: number, from: Fields): readonly object[] {
    const id = from.number(1);
    if (version === 2) from.long();
    const head = from.take(48);
    const [first, at] = [Number(head.readBigUInt64BE(24)), this.#starts.get(id)];
    return from
      .list(() => messagesOfEntry(from), head.readUInt16BE(2))
      .flat()
      .map((message, i) => ({ consumer: `${id}`, version, offset: first + i, ...sectionsOf(message) }))
      .filter(({ offset }) => typeof at !== 'number' || offset >= at);
  }
}
