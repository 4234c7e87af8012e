import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { afterEach, expect, it } from 'vitest';
import { utf8Encode } from '../../../../src/lib/bytes.ts';
import { SystemClock } from '../../../../src/lib/clock.ts';
import { isAmqpError } from '../../../../src/protocols/amqp/amqp-error.ts';
import { FrameParser } from '../../../../src/protocols/amqp/frame-parser.ts';
import { decodeMethod, type Method } from '../../../../src/protocols/amqp/methods.ts';
import { FRAME_METHOD } from '../../../../src/protocols/amqp/spec.ts';
import { parseAmqpAddress, type RemoteAddress } from '../../../../src/service-definitions/shovel/amqp-address.ts';
import { sharingConnections } from '../../../../src/services/ends/reach.ts';
import { methodBytes } from '../../../harness/clients/amqp-client.ts';
import { valueOrError } from '../../../harness/results.ts';

const HEADER_BYTES = 8;
const START: Method = {
  name: 'connection.start',
  versionMajor: 0,
  versionMinor: 9,
  serverProperties: new Map(),
  mechanisms: utf8Encode('PLAIN'),
  locales: utf8Encode('en_US'),
};
const NOT_FOUND = { replyCode: 404, replyText: 'NOT_FOUND', classId: 50, methodId: 10 };
const UNEXPECTED = { replyCode: 504, replyText: "CHANNEL_ERROR - expected 'channel.open'", classId: 20, methodId: 40 };

let server: Server;
/** The heartbeat that the broker offers, and the agreed one. */
let heartbeat = 0;
const sockets: Socket[] = [];

afterEach(() => {
  for (const socket of sockets.splice(0)) socket.destroy();
  server.close();
});

/** A broker without queues that ends the connection when a closed channel is used, as RabbitMQ does. */
function serve(socket: Socket): void {
  sockets.push(socket);
  const open = new Set<number>();
  const parser = new FrameParser(131_072, 'client');
  const answer = (channel: number, method: Method): void => void socket.write(methodBytes(channel, method));
  const handle = (channel: number, method: Method): void => {
    const { name } = method;
    if (name === 'connection.start-ok') answer(0, { name: 'connection.tune', channelMax: 10, frameMax: 0, heartbeat });
    else if (name === 'connection.tune-ok') heartbeat = method.heartbeat;
    else if (name === 'connection.open') answer(0, { name: 'connection.open-ok' });
    else if (name === 'channel.open') {
      open.add(channel);
      answer(channel, { name: 'channel.open-ok' });
    } else if (channel > 0 && !open.has(channel) && name !== 'channel.close-ok') {
      answer(0, { name: 'connection.close', ...UNEXPECTED });
    } else if (name === 'queue.declare') {
      open.delete(channel);
      answer(channel, { name: 'channel.close', ...NOT_FOUND });
    } else if (name === 'confirm.select') answer(channel, { name: 'confirm.select-ok' });
  };
  let isGreeted = false;
  socket.on('error', () => {});
  socket.on('data', (chunk: Buffer) => {
    if (!isGreeted) answer(0, START);
    parser.push(isGreeted ? chunk : chunk.subarray(HEADER_BYTES));
    isGreeted = true;
    for (let frame = parser.next(); frame !== undefined; frame = parser.next()) {
      const method = frame.type === FRAME_METHOD ? decodeMethod(frame.bytes, frame.start, frame.end) : undefined;
      if (method !== undefined && !isAmqpError(method)) handle(frame.channel, method);
    }
    parser.retain();
  });
}

async function listen(query = ''): Promise<RemoteAddress> {
  server = createServer(serve);
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  return valueOrError(parseAmqpAddress(`amqp://127.0.0.1:${port}${query}`)) as RemoteAddress;
}

const newReach = () => sharingConnections({ clock: new SystemClock(), name: 'test', version: '1' });
const ignore = (): void => {};
const listener = { delivered: ignore, returned: ignore, decided: ignore, blocked: ignore, ended: ignore };

it.each([
  [60, '', 10],
  [0, '', 10],
  [5, '', 5],
  [60, '?heartbeat=30', 30],
])('a dead line is noticed soon: offered %i, URI %j, agreed %i', async (offered, query, agreed) => {
  heartbeat = offered;
  expect(await newReach()(await listen(query), listener)).toMatchObject({ ok: true });
  expect(heartbeat).toBe(agreed);
});

it('a channel that the other end has closed does not take the others along', async () => {
  const address = await listen();
  const reach = newReach();
  const [one, other] = [valueOrError(await reach(address, listener)), valueOrError(await reach(address, listener))];
  if (typeof one === 'string' || typeof other === 'string') throw new Error(`${one} ${other}`);
  const flags = {
    passive: true,
    durable: true,
    exclusive: false,
    autoDelete: false,
    noWait: false,
    arguments: new Map(),
  };
  expect(other.giveUp(await other.ask({ name: 'queue.declare', queue: 'gone', ...flags }))).toBe('404 NOT_FOUND');
  expect((await one.ask({ name: 'confirm.select', noWait: false })).name).toBe('confirm.select-ok');
  expect(typeof valueOrError(await reach(address, listener))).toBe('object');
  expect((await one.ask({ name: 'confirm.select', noWait: false })).name).toBe('confirm.select-ok');
  expect(sockets).toHaveLength(1);
});
