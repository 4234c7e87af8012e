import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { afterEach, expect, it } from 'vitest';
import { FullBroker } from '../../../../src/broker/service/full-broker.ts';
import { MqttServer } from '../../../../src/protocols/mqtt/mqtt-server.ts';
import { REFUSALS_MAX } from '../../../../src/protocols/socket/client-connections.ts';
import { stompServer } from '../../../../src/protocols/stomp/stomp-server.ts';
import { SERVER_INFO } from '../../../harness/broker/session-client.ts';
import { connectionSlots } from '../../../harness/clients/connection-slots.ts';
import { CONNECT, RawMqttClient } from '../../../harness/clients/mqtt-client.ts';
import { RawStompClient } from '../../../harness/clients/stomp-client.ts';
import { ManualClock } from '../../../harness/manual-clock.ts';

const warned: string[] = [];
const deps = {
  // Not used by these tests.
  broker: new FullBroker(SERVER_INFO, ''),
  clock: new ManualClock(),
  logger: { info() {}, warn: (_: object, text: string) => void warned.push(text), error() {} },
  slots: connectionSlots(0),
};
let listener: Server;
let server: { accept(socket: Socket): void; close(): Promise<void> };

async function serve(started: typeof server): Promise<number> {
  server = started;
  listener = createServer(socket => server.accept(socket)).listen(0, '127.0.0.1');
  await once(listener, 'listening');
  return (listener.address() as AddressInfo).port;
}

afterEach(async () => {
  listener.close();
  await server.close();
});

it('ends connections of MQTT clients for which there is no room, a few at a time', async () => {
  const port = await serve(new MqttServer({ exchange: 'amq.topic' }, deps));
  const silent = await Promise.all(Array.from({ length: REFUSALS_MAX }, () => RawMqttClient.open(port)));
  expect(await (await RawMqttClient.open(port)).closed()).toEqual([]);
  for (const client of silent) {
    client.send(CONNECT);
    // After a refusal MQTT.js would never come back.
    expect(await client.closed()).toEqual([]);
  }
  expect(warned).toEqual([]);
});

it('tells clients of STOMP', async () => {
  const client = await RawStompClient.open(await serve(stompServer({ trailingLineFeed: true }, deps)));
  client.send('CONNECT', { 'accept-version': '1.2', host: '/' });
  const { body } = await client.next('ERROR');
  expect(body).toContain('this node has its maximum of 0 connections');
  client.drop();
});

it.each([
  [true, '\0\n'],
  [false, '\0'],
])('ends frames for clients of STOMP as configured: a line feed behind NUL is %s', async (trailingLineFeed, end) => {
  const socket = connect(await serve(stompServer({ trailingLineFeed }, deps)), '127.0.0.1');
  socket.write('CONNECT\naccept-version:1.2\nhost:/\n\n\0');
  const pieces: Buffer[] = [];
  for await (const piece of socket) pieces.push(piece as Buffer);
  expect(Buffer.concat(pieces).toString()).toMatch(new RegExp(`^ERROR\n[^\0]*${end}$`));
});
