import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { beforeEach, describe, expect, it } from 'vitest';
import { OutputPool } from '../../../../../src/lib/memory-pool.ts';
import { AmqpReader, readU32 } from '../../../../../src/message/primitives.ts';
import { FrameWriter } from '../../../../../src/protocols/amqp10/codec/frame-writer.ts';
import { Code, type Performative, toPerformative } from '../../../../../src/protocols/amqp10/codec/performatives.ts';
import {
  binary,
  boolean,
  composite,
  type Entry,
  map,
  NULL,
  string,
  symbol,
  textOf,
  ubyte,
  uint,
  ulong,
  type Value,
} from '../../../../../src/protocols/amqp10/codec/value.ts';
import { readValue } from '../../../../../src/protocols/amqp10/codec/value-reader.ts';
import { encodeValue } from '../../../../../src/protocols/amqp10/codec/value-writer.ts';
import { DEFAULT_LIMITS } from '../../../../../src/protocols/amqp10/limits.ts';
import { AmqpSession } from '../../../../../src/protocols/amqp10/links/session.ts';
import { OutputBuffer } from '../../../../../src/protocols/socket/output-buffer.ts';
import { MemoryBroker } from '../../../../harness/broker/memory-broker.ts';

const NAMES = Object.fromEntries(Object.entries(Code).map(([name, code]) => [code, name]));
const LIMITS = { ...DEFAULT_LIMITS, incomingWindow: 8, linkCredit: 4, messageBytesMax: 1_000 };
const SOURCE = 0x28;
const TARGET = 0x29;

let broker: MemoryBroker;
let output: OutputBuffer;
let session: AmqpSession;
let unfinished: number;

async function begin(window = 100): Promise<void> {
  const request = { identity: broker.guest, vhost: '/', protocol: '', peerAddress: '', clientName: undefined };
  const listener = { held() {}, resumed() {}, closed() {}, dismissed() {} };
  const connected = await broker.connect(request, listener);
  if (!connected.ok) throw new Error(connected.error.code);
  output = new OutputBuffer(new OutputPool(), () => {});
  session = new AmqpSession(
    0,
    { code: Code.begin, nextOutgoingId: 0, incomingWindow: window, handleMax: 10 },
    {
      connection: connected.value,
      writer: new FrameWriter(output),
      limits: LIMITS,
      nowMs: () => 0,
      unfinished: bytes => {
        unfinished += bytes;
      },
      touched() {},
      management: () => undefined,
      warn() {},
    },
  );
  answers();
}

beforeEach(async () => {
  broker = new MemoryBroker();
  unfinished = 0;
  await begin();
  const flags = { passive: false, durable: true, exclusive: false, autoDelete: false, arguments: new Map() };
  await session.broker.declareQueue({ name: 'q', ...flags });
});

/** After a collection of garbage. */
function heapUsed(): number {
  setFlagsFromString('--expose-gc');
  runInNewContext('gc')();
  return process.memoryUsage().heapUsed;
}

/** The frames that came since the last call: their names, with the fields that are said. */
function answers(): string[] {
  session.flush();
  const lines: string[] = [];
  for (const { bytes, length } of output.take()) {
    for (let at = 0; at < length; at += readU32(bytes, at)) {
      const reader = new AmqpReader();
      reader.reset(bytes, at + 8, at + readU32(bytes, at));
      const value = readValue(reader) as Extract<Value, { type: 'described' }>;
      const code = value.descriptor.type === 'ulong' ? Number(value.descriptor.value) : 0;
      lines.push([NAMES[code], ...detailsOf(code, (value.value as Extract<Value, { type: 'list' }>).value)].join(' '));
    }
  }
  return lines;
}

function detailsOf(code: number, fields: readonly Value[]): unknown[] {
  const at = (place: number): unknown => {
    const value = fields[place];
    return value !== undefined && 'value' in value ? value.value : '-';
  };
  const errorOf = (value: Value | undefined): string =>
    value?.type === 'described' && value.value.type === 'list'
      ? String((value.value.value[0] as { value: string }).value)
      : '';
  const outcome = (value: Value | undefined): string =>
    value?.type === 'described' && value.descriptor.type === 'ulong' ? value.descriptor.value.toString(16) : '-';
  switch (code) {
    case Code.attach:
      return at(13) === '-' ? [] : (at(13) as Entry[]).map(([key]) => textOf(key));
    case Code.flow:
      return [`credit=${at(6)}`, `count=${at(5)}`, ...(at(8) === true ? ['drained'] : [])];
    case Code.transfer:
      return [at(1), at(5) === true ? 'more' : 'last'];
    case Code.disposition:
      return [`${at(1)}-${at(2)}`, outcome(fields[4])];
    case Code.detach:
      return [errorOf(fields[2])];
    case Code.end:
      return [errorOf(fields[0])];
    default:
      return [];
  }
}

async function send(performative: Value, payload: Uint8Array = new Uint8Array(0)): Promise<string[]> {
  await session.take(toPerformative(performative) as Performative, payload);
  // The broker of this test confirms after the turn.
  await Promise.resolve();
  return answers();
}

/** The fields of the answer to `attach`. */
async function attached(performative: Value): Promise<readonly Value[]> {
  await session.take(toPerformative(performative) as Performative, new Uint8Array(0));
  const { bytes } = output.take()[0]!;
  const reader = new AmqpReader();
  reader.reset(bytes, 8, readU32(bytes, 0));
  const { value } = readValue(reader) as Extract<Value, { type: 'described' }>;
  return (value as Extract<Value, { type: 'list' }>).value;
}

const attach = (
  handle: number,
  isReceiver: boolean,
  terminus: readonly Value[],
  more: readonly Value[] = [],
): Value => {
  const [source, target] = [
    composite(SOURCE, isReceiver ? terminus : []),
    composite(TARGET, isReceiver ? [] : terminus),
  ];
  return composite(Code.attach, [string('l'), uint(handle), boolean(isReceiver), NULL, NULL, source, target, ...more]);
};
const transfer = (handle: number, id: number | undefined, more = false, settled = false): Value =>
  composite(Code.transfer, [
    uint(handle),
    id === undefined ? NULL : uint(id),
    NULL,
    NULL,
    boolean(settled),
    boolean(more),
  ]);
const message = (text: string): Uint8Array =>
  encodeValue({ type: 'described', descriptor: ulong(0x75), value: binary(Buffer.from(text)) });
const flow = (window: number, next: number, credit?: number, drain = false): Value =>
  composite(Code.flow, [
    uint(next),
    uint(window),
    uint(0),
    uint(0),
    ...(credit === undefined ? [] : [uint(0), uint(0), uint(credit), NULL, boolean(drain)]),
  ]);
const bodies = (): string[] =>
  broker.queues.get('q')!.ready.map(({ content }) => Buffer.from(content).toString().slice(-1));

describe('a link for publishing', () => {
  beforeEach(async () => {
    expect(await send(attach(0, false, [string('/queues/q')]))).toEqual(['attach', 'flow credit=4 count=0']);
  });

  it('renews its credit, and answers neighbouring messages together', async () => {
    expect(await send(transfer(0, 0), message('a'))).toEqual(['disposition 0-0 24']);
    void session.take(toPerformative(transfer(0, 1)) as Performative, message('b'));
    expect(await send(transfer(0, 2), message('c'))).toEqual(['flow credit=4 count=2', 'disposition 1-2 24']);
    expect(bodies()).toEqual(['a', 'b', 'c']);
  });

  it('takes a message in several transfers, and counts what is not complete', async () => {
    const bytes = message('abc');
    await send(transfer(0, 0, true), bytes.subarray(0, 3));
    await send(transfer(0, undefined, true), bytes.subarray(3, 6));
    expect(unfinished).toBe(6);
    expect(await send(transfer(0, undefined), bytes.subarray(6))).toEqual(['disposition 0-0 24']);
    expect([bodies(), unfinished]).toEqual([['c'], 0]);
  });

  it('answers across the end of the numbers', async () => {
    void session.take(toPerformative(transfer(0, 0xffff_ffff)) as Performative, message('a'));
    expect(await send(transfer(0, 0), message('b'))).toEqual(['flow credit=4 count=2', 'disposition 4294967295-0 24']);
  });

  it('needs no memory for empty parts of a message', () => {
    void session.take(toPerformative(transfer(0, 0, true)) as Performative, new Uint8Array(0));
    const part = toPerformative(transfer(0, undefined, true)) as Performative;
    const before = heapUsed();
    for (let i = 0; i < 20_000; i++) {
      void session.take(part, new Uint8Array(0));
      output.take();
    }
    expect(heapUsed() - before).toBeLessThan(1_000_000);
  });

  it('forgets a message that the client aborts', async () => {
    await send(transfer(0, 0, true), message('abc').subarray(0, 3));
    await send(composite(Code.transfer, [uint(0), NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, boolean(true)]));
    expect(await send(transfer(0, 1), message('d'))).toContain('disposition 1-1 24');
    expect([bodies(), unfinished]).toEqual([['d'], 0]);
  });

  it('rejects a message that is malformed, and ends if the client does not wait for an answer', async () => {
    expect(await send(transfer(0, 0), Uint8Array.of(1))).toEqual(['disposition 0-0 25']);
    expect(await send(transfer(0, 1, false, true), Uint8Array.of(1))).toEqual([
      'flow credit=4 count=2',
      'detach amqp:decode-error',
    ]);
    // Frames that were under way are passed over, and the client may use the handle again.
    expect(await send(transfer(0, 2), message('x'))).toEqual([]);
    expect(await send(composite(Code.detach, [uint(0), boolean(true)]))).toEqual([]);
    expect(await send(attach(0, false, [string('/queues/q')]))).toContain('attach');
  });

  it('ends with a message that is too large, before all of it has come', async () => {
    const part = new Uint8Array(LIMITS.headBytesMax);
    await send(transfer(0, 0, true), part);
    expect(await send(transfer(0, undefined, true), part)).toEqual(['detach amqp:link:message-size-exceeded']);
    expect(unfinished).toBe(0);
  });

  it('releases a message whose queue was deleted, and ends', async () => {
    broker.queues.delete('q');
    expect(await send(transfer(0, 0), message('a'))).toEqual(['disposition 0-0 26', 'detach amqp:resource-deleted']);
  });
});

describe('a link for consuming', () => {
  const fill = (count: number): void => {
    const properties = new Uint8Array(2);
    for (let i = 0; i < count; i++) {
      const body = [Uint8Array.of(0x61 + i)];
      const routing = {
        exchange: '',
        routingKey: 'q',
        moreRoutingKeys: [],
        headers: () => undefined,
        property: () => undefined,
      };
      session.broker.publish({ ...routing, properties, body, bodyBytes: 1, expirationMs: undefined, sequence: 0 });
    }
  };

  it('sends within its credit and the window of the session, with numbers without a gap', async () => {
    await begin(1);
    fill(5);
    await send(attach(0, true, [string('/queues/q')]));
    expect(await send(flow(1, 0, 3))).toEqual(['transfer 0 last']);
    expect(await send(flow(1, 1))).toEqual(['transfer 1 last']);
    // The third message was not sent when its link ends, and returns to the queue.
    expect(await send(composite(Code.detach, [uint(0), boolean(true)]))).toEqual(['detach ']);
    expect(bodies()).toEqual(['a', 'b', 'c', 'd', 'e']);
    await send(attach(0, true, [string('/queues/q')]));
    expect(await send(flow(5, 2, 1))).toEqual(['transfer 2 last']);
  });

  it('takes the largest credit and the largest window that a client can grant', async () => {
    await begin(0xffff_ffff);
    fill(2);
    await send(attach(0, true, [string('/queues/q')]));
    expect(await send(flow(0xffff_ffff, 0, 0xffff_ffff))).toEqual(['transfer 0 last', 'transfer 1 last']);
  });

  it('ends if its consumer is cancelled before the broker has answered', async () => {
    const consume = session.broker.consume.bind(session.broker);
    session.broker.consume = async request => {
      const consumed = await consume(request);
      broker.queues.delete('q');
      session.consumerCancelled(request.consumer);
      return consumed;
    };
    expect(await send(attach(0, true, [string('/queues/q')]))).toEqual(['attach', 'detach amqp:resource-deleted']);
  });

  it('sends nothing about a link that has ended', async () => {
    await begin(0);
    fill(1);
    await send(attach(0, true, [string('/queues/q')]));
    await send(flow(0, 0, 5, true));
    expect(await send(composite(Code.detach, [uint(0), boolean(true)]))).toEqual(['detach ']);
    expect([await send(flow(5, 0)), session.isWaiting]).toEqual([[], false]);
  });

  it('ends if the client asks for answers without end, and never opens its window', async () => {
    await begin(0);
    fill(1);
    await send(attach(0, true, [string('/queues/q')]));
    await send(flow(0, 0, 1));
    const answered: string[] = [];
    for (let i = 0; i < 2_000 && answered.length === 0; i++) answered.push(...(await send(flow(0, 0, 0, true))));
    expect([answered, session.isWaiting]).toEqual([['end amqp:resource-limit-exceeded'], false]);
  });

  it('tells that credit has ended after the messages for it', async () => {
    fill(2);
    await send(attach(0, true, [string('/queues/q')]));
    expect(await send(flow(100, 0, 5, true))).toEqual([
      'transfer 0 last',
      'transfer 1 last',
      'flow credit=0 count=5 drained',
    ]);
  });

  it('settles deliveries, and answers a client that waits for it', async () => {
    fill(3);
    await send(attach(0, true, [string('/queues/q')]));
    await send(flow(100, 0, 3));
    const disposition = (first: number, last: number, settled: boolean): Value =>
      composite(Code.disposition, [boolean(true), uint(first), uint(last), boolean(settled), composite(0x24, [])]);
    expect(await send(disposition(0, 1, true))).toEqual([]);
    await send(disposition(2, 1_000, false));
    await Promise.resolve();
    expect(answers()).toEqual(['disposition 2-1000 24']);
    expect(broker.calls).toEqual(['settle 1 1-2', 'settle 1 3-3', 'settled']);
    // There is no such delivery any more.
    await send(disposition(2, 2, false));
    await Promise.resolve();
    expect(answers()).toEqual([]);
  });
});

describe('a session', () => {
  const described = (name: string, value: Value): Entry => [
    symbol(name),
    { type: 'described', descriptor: symbol(name), value },
  ];
  const selector = map([described('apache.org:selector-filter:string', string('a = 1'))]);
  /** As Qpid JMS sends it. */
  const codedSelector: Entry = [
    symbol('jms-selector'),
    { type: 'described', descriptor: ulong(0x468c_0000_0004), value: string('a = 1') },
  ];
  const filtered = (...filters: readonly Entry[]): Value =>
    attach(0, true, [string('/queues/q'), NULL, NULL, NULL, NULL, NULL, NULL, map(filters)]);
  const settling = (sender: number, receiver: number): Value => {
    const source = composite(SOURCE, [string('/queues/q')]);
    return composite(Code.attach, [string('l'), uint(0), boolean(true), ubyte(sender), ubyte(receiver), source]);
  };

  it.each<readonly [string, Value, string]>([
    [
      'transactions',
      composite(Code.attach, [
        string('l'),
        uint(0),
        boolean(false),
        NULL,
        NULL,
        composite(SOURCE, []),
        composite(0x30, []),
      ]),
      'amqp:not-implemented',
    ],
    [
      'links that continue',
      attach(0, true, [string('/queues/q')], [map([[binary(Uint8Array.of(1)), NULL]])]),
      'amqp:not-implemented',
    ],
    [
      'filters in SQL',
      attach(0, true, [string('/queues/q'), NULL, NULL, NULL, NULL, NULL, NULL, selector]),
      'amqp:not-implemented',
    ],
    ['selectors of JMS', filtered(codedSelector), 'amqp:not-implemented'],
    [
      'filters that only streams can apply',
      filtered(described('amqp:properties-filter', map([[symbol('subject'), string('a')]]))),
      'amqp:not-implemented',
    ],
    [
      'browsers',
      attach(0, true, [string('/queues/q'), NULL, NULL, NULL, NULL, NULL, symbol('copy')]),
      'amqp:not-implemented',
    ],
    ['queues that are not there', attach(0, true, [string('/queues/none')]), 'amqp:not-found'],
    ['receivers that settle unsettled messages last', settling(0, 1), 'amqp:not-implemented'],
    [
      'temporary topics of JMS',
      attach(0, false, [NULL, NULL, NULL, NULL, boolean(true), NULL, symbol('temporary-topic')]),
      'amqp:not-implemented',
    ],
    ['unknown addresses', attach(0, false, [string('/queue/q/r')]), 'amqp:invalid-field'],
  ])('refuses %s when the link attaches', async (_, performative, condition) => {
    expect(await send(performative)).toEqual(['attach', `detach ${condition}`]);
  });

  it.each<readonly [string, Value, string]>([
    ['an unknown handle', transfer(5, 0), 'amqp:session:unattached-handle'],
    ['a handle that is too high', attach(256, false, []), 'amqp:not-allowed'],
    ['transfers that were never sent', flow(1, 7), 'amqp:session:window-violation'],
    [
      'an unknown outcome',
      composite(Code.disposition, [boolean(true), uint(0), NULL, NULL, composite(0x99, [])]),
      'amqp:not-implemented',
    ],
  ])('ends with %s', async (_, performative, condition) => {
    expect(await send(performative)).toEqual([`end ${condition}`]);
    expect(await send(performative)).toEqual([]);
  });

  it('repeats the mode of a receiver that gets settled messages', async () => {
    expect((await attached(settling(1, 1)))[4]).toEqual(ubyte(1));
  });

  it('repeats the address that the client has sent, however it is encoded', async () => {
    const flags = { passive: false, durable: true, exclusive: false, autoDelete: false, arguments: new Map() };
    await session.broker.declareQueue({ name: 'grüße(a):b', ...flags });
    for (const address of ['/queues/grüße(a):b', '/queues/gr%c3%bc%C3%9Fe%28a%29%3Ab']) {
      for (const isReceiver of [true, false]) {
        const fields = await attached(attach(0, isReceiver, [string(address)]));
        const end = fields[isReceiver ? 5 : 6] as Extract<Value, { type: 'described' }>;
        expect((end.value as Extract<Value, { type: 'list' }>).value[0]).toEqual(string(address));
        await send(composite(Code.detach, [uint(0), boolean(true)]));
      }
    }
  });

  it('deletes the queues of dynamic addresses when it ends', async () => {
    const dynamic = [NULL, NULL, NULL, NULL, boolean(true)];
    await send(attach(0, true, dynamic));
    await send(attach(1, false, dynamic));
    expect(broker.queues.size).toBe(3);
    await session.end('orderly');
    expect([...broker.queues.keys()]).toEqual(['q']);
  });

  it('tells a consumer that may no longer read its queue', async () => {
    await send(attach(0, true, [string('/queues/q')]));
    broker.refusal = { code: 'access-refused', text: "read access to queue 'q' refused" };
    session.consumerCancelled(1);
    expect(answers()).toEqual(['detach amqp:unauthorized-access']);
  });

  it('says that the links for management are a pair', async () => {
    const paired = [NULL, NULL, uint(0), NULL, NULL, NULL, map([[symbol('paired'), boolean(true)]])];
    expect(await send(attach(0, false, [string('/management')], paired))).toContain('attach paired');
    expect(await send(attach(1, true, [string('/management')], paired))).toEqual(['attach paired']);
  });

  it('ends when a handle is used twice', async () => {
    await send(attach(0, false, []));
    expect(await send(attach(0, false, []))).toEqual(['end amqp:session:handle-in-use']);
  });
});
