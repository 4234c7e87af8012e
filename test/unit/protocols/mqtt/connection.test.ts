import { connect } from 'node:tls';
import { beforeEach, expect, it } from 'vitest';
import { MqttServer } from '../../../../src/protocols/mqtt/mqtt-server.ts';
import { begin, Client, clock, gateway, service } from '../../../harness/broker/session-client.ts';
import { listen } from '../../../harness/clients/client-port.ts';
import { connectionSlots } from '../../../harness/clients/connection-slots.ts';
import { RawMqttClient } from '../../../harness/clients/mqtt-client.ts';

const BYTES_MAX = 1_000;
const SMALL = { cmd: 'publish', topic: 'door', payload: 'open', qos: 1, messageId: 1 };
const large = (bytes: number, qos: number) => ({ ...SMALL, payload: 'x'.repeat(bytes), qos, messageId: 2 });

let port: number;
const warnings: string[] = [];

beforeEach(async () => {
  begin({ bodyBytesMax: BYTES_MAX });
  const owner = await Client.connect();
  await owner.declare('q');
  const binding = { queue: 'q', exchange: 'amq.topic', routingKey: 'door', arguments: new Map() };
  await gateway.answer(owner.session.bindQueue(binding));
  const turns = setInterval(() => void gateway.settle(), 1);
  const server = new MqttServer(
    { exchange: 'amq.topic', limits: { messageBytesMax: BYTES_MAX, headBytesMax: BYTES_MAX } },
    {
      broker: service,
      clock,
      logger: { info() {}, warn: (_, text) => warnings.push(text), error() {} },
      slots: connectionSlots(),
    },
  );
  port = await listen(server);
  return async () => {
    await server.close();
    clearInterval(turns);
  };
});

const enter = (version: 4 | 5, more: object = {}): Promise<RawMqttClient> =>
  RawMqttClient.enter(port, { username: 'guest', password: Buffer.from('guest'), ...more }, version);

// The broker refuses the smaller size, and the parser the larger one.
it.each([
  [1, BYTES_MAX + 1],
  [2, BYTES_MAX + 1],
  [1, 10 * BYTES_MAX],
  [2, 10 * BYTES_MAX],
])('confirms only the messages before one that is too large, in MQTT 3.1.1: QoS %i, %i bytes', async (qos, bytes) => {
  const client = await enter(4);
  client.send(large(bytes, 0), SMALL, large(bytes, qos));
  expect(await client.next('puback')).toMatchObject({ messageId: 1 });
  expect(await client.closed()).toEqual([]);
});

it('confirms the messages before a packet that is too large, in MQTT 5', async () => {
  const client = await enter(5);
  client.send(SMALL, large(10 * BYTES_MAX, 1));
  expect(await client.closed()).toEqual(['puback', 'disconnect']);
});

it('stores a retained message with QoS 2 once, if its connection ends before PUBREC', async () => {
  const message = { ...SMALL, qos: 2, retain: true };
  const first = await enter(4, { clean: false });
  first.send(message, { cmd: 'disconnect' });
  await first.closed();
  const second = await enter(4, { clean: false });
  second.send({ ...message, dup: true });
  await second.next('pubrec');
  second.drop();
  const owner = await Client.connect();
  expect(await owner.declare('q')).toMatchObject({ value: { messageCount: 1 } });
});

it('logs a client id that a second connection uses, and a client with TLS', async () => {
  const first = await enter(4, { clientId: 'thermostat' });
  (await enter(4, { clientId: 'thermostat' })).drop();
  await first.closed();
  expect(warnings.join()).toContain("the same client id 'thermostat'");
  await new Promise(ended => connect(port, '127.0.0.1').on('error', ended));
  expect(warnings.join()).toContain('the client uses TLS');
});
