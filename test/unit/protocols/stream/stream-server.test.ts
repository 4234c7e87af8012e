import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { ConnectionRoom } from '../../../../src/lib/connection-room.ts';
import { Code, Key } from '../../../../src/protocols/stream/spec.ts';
import { streamServer } from '../../../../src/protocols/stream/stream-server.ts';
import { begin, clock, gateway, service } from '../../../harness/broker/session-client.ts';
import { data, entry, StreamClient, u32 } from '../../../harness/clients/stream-client.ts';

const STREAM = 'orders';
let client: StreamClient;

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
  begin();
  const logger = { info() {}, warn() {}, error() {} };
  const own = { host: '', port: 0 };
  const connections = streamServer(
    { advertised: { plain: own, tls: own }, limits: { frameBytesMax: 1024 * 1024, heartbeatSeconds: 0 } },
    { broker: service, clock, logger, room: new ConnectionRoom({ connectionsMax: 1, advice: '' }, { clock, logger }) },
  );
  const server = createServer(socket => connections.accept(socket)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  client = await served(StreamClient.open((server.address() as AddressInfo).port));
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
