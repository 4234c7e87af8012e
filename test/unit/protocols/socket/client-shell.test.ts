import { once } from 'node:events';
import { connect } from 'node:net';
import { generate, type Packet } from 'mqtt-packet';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { DEFAULT_LIMITS } from '../../../../src/protocols/mqtt/limits.ts';
import { MqttServer } from '../../../../src/protocols/mqtt/mqtt-server.ts';
import { stompServer } from '../../../../src/protocols/stomp/stomp-server.ts';
import { begin, Client, clock, gateway, service } from '../../../harness/broker/session-client.ts';
import { listen } from '../../../harness/clients/client-port.ts';
import { connectionSlots } from '../../../harness/clients/connection-slots.ts';
import { CONNECT, RawMqttClient } from '../../../harness/clients/mqtt-client.ts';
import { RawStompClient } from '../../../harness/clients/stomp-client.ts';

const logger = { info() {}, warn() {}, error() {} };
const deps = () => ({ broker: service, clock, logger, slots: connectionSlots() });

/** The only queue of the topic `door` is deleted, and this node still has its binding. */
beforeEach(async () => {
  begin();
  const owner = await Client.connect();
  await owner.declare('q');
  const binding = { queue: 'q', exchange: 'amq.topic', routingKey: 'door', arguments: new Map() };
  await gateway.answer(owner.session.bindQueue(binding));
  gateway.removeQueue = () => new Promise(() => {});
  void owner.session.deleteQueue({ name: 'q', ifUnused: false, ifEmpty: false });
  await gateway.settle();
  const turns = setInterval(() => void gateway.settle(), 1);
  onTestFinished(() => clearInterval(turns));
});

it('answers an MQTT client whose only subscriber has just left, and what it publishes then', async () => {
  const server = new MqttServer({ exchange: 'amq.topic' }, deps());
  onTestFinished(() => server.close());
  const login = { username: 'guest', password: Buffer.from('guest') };
  const client = await RawMqttClient.enter(await listen(server), login);
  onTestFinished(() => client.drop());
  for (const messageId of [1, 2]) {
    client.send({ cmd: 'publish', topic: 'door', payload: 'open', qos: 1, messageId });
    expect(await client.next('puback')).toMatchObject({ messageId });
  }
});

it('answers a STOMP client whose only subscriber has just left, and what it publishes then', async () => {
  const server = stompServer({ trailingLineFeed: true }, deps());
  onTestFinished(() => server.close());
  const client = await RawStompClient.enter(await listen(server), '1.2', { login: 'guest', passcode: 'guest' });
  onTestFinished(() => client.drop());
  for (const receipt of ['1', '2']) {
    client.send('SEND', { destination: '/topic/door', receipt }, 'open');
    expect((await client.next('RECEIPT')).headers).toEqual({ 'receipt-id': receipt });
  }
});

it('closes the socket of an MQTT client that keeps it open after DISCONNECT', async () => {
  const server = new MqttServer({ exchange: 'amq.topic' }, deps());
  const socket = connect({ port: await listen(server), host: '127.0.0.1', allowHalfOpen: true }).resume();
  onTestFinished(() => void socket.destroy());
  socket.write(generate({ ...CONNECT, username: 'guest', password: Buffer.from('guest') } as Packet));
  socket.write(generate({ cmd: 'disconnect' }));
  await once(socket, 'end');
  clock.advance(DEFAULT_LIMITS.closeTimeoutMs);
  // The server closes only when it has no more sockets.
  await server.close();
});
