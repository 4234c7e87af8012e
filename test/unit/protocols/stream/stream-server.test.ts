import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { NOT_SERVING } from '../../../../src/broker/port/broker-error.ts';
import { newProgress } from '../../../../src/broker/port/stream.ts';
import { ConnectionSlots } from '../../../../src/lib/connection-slots.ts';
import { Code, Key } from '../../../../src/protocols/stream/spec.ts';
import { streamServer } from '../../../../src/protocols/stream/stream-server.ts';
import { begin, Client, clock, gateway, service } from '../../../harness/broker/session-client.ts';
import {
  block,
  data,
  entry,
  list,
  map,
  type Received,
  StreamClient,
  string,
  u16,
  u32,
  u64,
} from '../../../harness/clients/stream-client.ts';

const STREAM = 'orders';
let client: StreamClient;
let port: number;

/** Lets the broker work until the promise is resolved. */
async function served<Value>(promise: Promise<Value>): Promise<Value> {
  let isDone = false;
  void promise.finally(() => {
    isDone = true;
  });
  while (!isDone) await work();
  return promise;
}

async function work(): Promise<void> {
  await gateway.settle();
  service.roomMade();
}

beforeEach(async () => {
  const identify = async ({ user }: { user?: string | undefined }) =>
    user === 'later' ? ({ ok: false, error: NOT_SERVING } as const) : undefined;
  begin({ moreSources: [{ identify }] });
  const logger = { info() {}, warn() {}, error() {} };
  const own = { host: '', port: 0 };
  const connections = streamServer(
    {
      filtersChunks: true,
      advertised: { plain: own, tls: own },
      limits: { frameBytesMax: 1024 * 1024, heartbeatSeconds: 0 },
    },
    {
      broker: service,
      clock,
      logger,
      slots: new ConnectionSlots({ connectionsMax: 2, advice: '' }, { clock, logger }),
    },
  );
  const server = createServer(socket => connections.accept(socket)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  ({ port } = server.address() as AddressInfo);
  client = await served(StreamClient.open(port));
  onTestFinished(() => {
    client.socket.destroy();
    server.close();
  });
  expect([await served(client.create(STREAM)), await served(client.declare(0, STREAM, 'p'))]).toEqual([1, 1]);
});

it('accepts a frame above the negotiated size, and publishes its entries under flow control', async () => {
  const ids = Array.from({ length: 30_000 }, (_, i) => i + 1);
  const entries = ids.map(id => entry(id, data('x'.repeat(50))));
  client.publish(0, entries);
  while (client.confirmed.length === 0) await work();
  expect(client.confirmed.length).toBeLessThan(ids.length);
  const sequence = await served(client.query(Key.queryPublisherSequence, STREAM, 'p'));
  expect([sequence.value, client.confirmed]).toEqual([ids.length, ids]);
});

it.each([
  ['too many bytes', () => client.socket.write(u32(16 * 1024 * 1024 + 1)), Code.frameTooLarge],
  ['too many entries', () => client.publish(0, Array(250_001).fill(entry(1, Buffer.alloc(0)))), Code.unknownFrame],
])('refuses a frame with %s', async (_, send, code) => {
  send();
  await served(client.closed);
  expect([client.fault?.code, client.confirmed]).toEqual([code, []]);
});

async function until(isDone: () => boolean): Promise<void> {
  while (!isDone()) await work();
}

let lastId = 0;
/** Publishes a frame with a message for each filter value. */
async function publish(values: readonly string[], publisher = 0): Promise<void> {
  client.publish(
    publisher,
    values.map(value => Buffer.concat([u64(++lastId), string(value), block(data(value))])),
    2,
  );
  await until(() => client.confirmed.includes(lastId));
  gateway.clock.advance(1_000);
}

async function subscribe(stream: string, options: Parameters<StreamClient['subscribe']>[3]): Promise<Received[]> {
  const received: Received[] = [];
  expect(await served(client.subscribe(0, stream, { take: chunk => received.push(...chunk) }, options))).toBe(Code.ok);
  clock.advance(100);
  return received;
}

describe('a transient condition gets no final answer:', () => {
  const logIn = (user: string) => served(StreamClient.open(port, user).catch(String));
  const limit = (limits: object): void => {
    const guest = gateway.access.user('guest')!;
    gateway.access.put({ ...guest, limits: { ...guest.limits, ...limits } });
  };

  it('a source of users that does not answer', async () => {
    expect(await logIn('later')).toMatch(/code 0$/);
  });

  it('limits of connections and channels', async () => {
    limit({ connectionsMax: 1, channelsMax: 2 });
    expect(await logIn('guest')).toMatch(/code 0$/);
    expect(await served(client.declare(1, STREAM))).toBe(Code.streamNotAvailable);
  });

  it.each([Key.queryOffset, Key.queryPublisherSequence])('a query that fails (%i)', async key => {
    gateway.stalled.add('shard');
    const [{ wakes }, answer] = [gateway, client.query(key, STREAM, 'p')];
    await until(() => gateway.wakes > wakes);
    gateway.end();
    expect([(await served(answer)).code, client.fault]).toEqual([0, undefined]);
  });

  it('a request that the client repeats, because it has waited', async () => {
    expect(await served(client.declare(0, STREAM))).toBe(Code.preconditionFailed);
    gateway.stalled.add('shard');
    const { wakes } = gateway;
    const answers = [0, 1].map(() => client.subscribe(0, STREAM, { take() {} }));
    await until(() => gateway.wakes > wakes);
    clock.advance(10_000);
    gateway.stalled.clear();
    expect([await served(Promise.all(answers)), client.fault]).toEqual([[Code.ok, 0], undefined]);
  });

  it('a stream that a node without its routing lease does not know yet', async () => {
    const other = await Client.connect();
    gateway.isRouting = false;
    const answer = client.declare(1, 'new');
    await until(() => other.holds.length > 0);
    gateway.isRouting = true;
    await other.declare('new', { arguments: new Map([['x-queue-type', { type: 'string', value: 'stream' }]]) });
    service.hold(undefined);
    expect(await served(answer)).toBe(Code.ok);
  });
});

describe('a super stream', () => {
  const names = (count: number): Buffer => list(Array.from({ length: count }, (_, i) => string(`s-${i}`)));
  const create = (count: number, by = client) =>
    by.code(Key.createSuperStream, string('s'), names(count), names(count), map({}));
  const partitions = async () => (await served(client.ask(Key.partitions, string('s')))).rest;

  it('has the partitions of one of two concurrent requests', async () => {
    const other = await served(StreamClient.open(port));
    onTestFinished(() => void other.socket.destroy());
    const codes = await served(Promise.all([create(2), create(3, other)]));
    expect(codes.toSorted()).toEqual([Code.ok, Code.streamAlreadyExists]);
    expect(await partitions()).toEqual(names(codes[0] === Code.ok ? 2 : 3));
  });

  it('that lacks its last binding is finished only by the same request, which restores no deleted partition', async () => {
    await served(create(2));
    const order = new Map([['x-stream-partition-order', { type: 'int32', value: 1 } as const]]);
    await served(
      (await Client.connect()).session.unbindQueue({
        queue: 's-1',
        exchange: 's',
        routingKey: 's-1',
        arguments: order,
      }),
    );
    expect([await served(create(3)), await partitions()]).toEqual([Code.streamAlreadyExists, names(1)]);
    expect([await served(create(2)), await partitions()]).toEqual([Code.ok, names(2)]);
    await served(client.code(Key.delete, string('s-1')));
    expect([await served(create(2)), await partitions()]).toEqual([Code.streamAlreadyExists, names(1)]);
  });
});

describe('a reader', () => {
  async function watch(): Promise<void> {
    clock.advance(5_000);
    await served(service.streams.check());
  }
  const troubles = (): string[] => service.streams.troubles(9).map(({ text }) => text);

  it('is told the end of the stream with each chunk, and has a lag while it gives no credit', async () => {
    await served(client.ask(Key.exchangeCommandVersions, list([Buffer.concat([Key.deliver, 1, 2].map(u16))])));
    await publish(['a']);
    await publish(Array(49).fill('b'));
    const received = await subscribe(STREAM, { credit: 1 });
    await until(() => received.length > 0);
    await publish(['c']);
    await watch();
    expect(service.streams.lags()).toEqual([{ vhost: '/', queue: STREAM, lag: 50 }]);
    expect([gateway.machine('shard').messageCounts.ready, gateway.machine('shard').backlog()]).toEqual([51, 0]);
    client.credit(0, 100);
    await until(() => received.length === 51);
    expect(received.map(({ committed }) => committed)).toEqual([49, ...Array(50).fill(50)]);
    expect([service.streams.lags()[0]!.lag, troubles()]).toEqual([0, []]);
    await publish(Array(49).fill('d'));
    await until(() => received.length > 51);
    expect(received[51]!.committed).toBe(99);
    client.socket.destroy();
    await until(() => service.streams.lags().length === 0);
  });

  it('gets whole chunks with a match, and no others, if the node filters chunks', async () => {
    for (const values of [['us', 'eu', 'us'], ['us', 'us'], ['eu']]) await publish(values);
    const received = await subscribe(STREAM, { credit: 2, properties: { 'filter.0': 'eu' } });
    await until(() => received.length >= 4);
    expect([received.map(({ offset }) => offset), troubles()]).toEqual([[0, 1, 2, 5], []]);
  });

  it.each([
    ['first', 0],
    [0, 0],
    [2, 0],
    [1, 1],
  ] as const)('that begins at %s in a stream from 3 has %i reports', async (at, count) => {
    await served(Promise.all([client.create('short', { 'max-length-bytes': '1' }), client.declare(1, 'short')]));
    await publish(['a', 'b', 'c', 'd'], 1);
    await subscribe('short', { at });
    expect(troubles()).toHaveLength(count);
  });

  it('is reported when retention overtakes it, also while it is stuck', async () => {
    await served(Promise.all([client.create('short', { 'max-length-bytes': '1' }), client.declare(1, 'short')]));
    const reader = await Client.connect();
    const request = {
      queue: 'short',
      consumer: 1,
      tag: '',
      autoAck: false,
      exclusive: false,
      arguments: new Map(),
      window: 1,
    };
    await served(reader.session.consume({ ...request, progress: newProgress('billing') }));
    await publish(['a'], 1);
    await publish(['b', 'c', 'd'], 1);
    await watch();
    await watch();
    expect(troubles()).toEqual([expect.stringContaining('reader billing of stream short: offsets 1 to 2 ')]);
    await publish(['e'], 1);
    reader.session.settle(1, 1, 1, 'settle');
    await until(() => reader.taken.length === 2);
    expect(troubles()).toEqual([expect.stringContaining('offsets 1 to 3 ')]);
  });
});
