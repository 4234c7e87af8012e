import { connect } from 'node:net';
import * as fc from 'fast-check';
import { generate, type Packet } from 'mqtt-packet';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Payload } from '../../src/protocols/amqp10/codec/frame-writer.ts';
import { Code } from '../../src/protocols/amqp10/codec/performatives.ts';
import { boolean, composite, NULL, string, uint, ulong, type Value } from '../../src/protocols/amqp10/codec/value.ts';
import { encodeValue } from '../../src/protocols/amqp10/codec/value-writer.ts';
import { valueArb } from '../harness/clients/amqp10-arbitraries.ts';
import { framesOf, greeting } from '../harness/clients/amqp10-frames.ts';
import { garbled } from '../harness/clients/garbled.ts';
import { RawMqttClient } from '../harness/clients/mqtt-client.ts';
import { RheaClient } from '../harness/clients/rhea-client.ts';
import { RawStompClient } from '../harness/clients/stomp-client.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { runs } from '../harness/runs.ts';

/** Clients of MQTT, STOMP and AMQP 1.0 that get anything wrong, each on a connection of its own to a live node. */
let cluster: RunningCluster;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
});

afterAll(() => cluster.stop());

const CONVERSATIONS = runs(300);
const AT_ONCE = 20;
const SEED = Number(process.env.FUZZ_SEED ?? 1);

const nameArb = fc.constantFrom('a', 'b/c', '#', '+/c', '$share/g/b/c', '', 'é', 'x'.repeat(300));
const qosArb = fc.constantFrom(0, 1, 2);
const idArb = fc.integer({ min: 1, max: 3 });
const propertiesArb = fc.record(
  {
    topicAlias: fc.integer({ min: 1, max: 200 }),
    messageExpiryInterval: fc.nat(2),
    userProperties: fc.constant({ a: ['1', '2'] }),
    correlationData: fc.constant(Buffer.from([0, 255])),
  },
  { requiredKeys: [] },
);
const packetArb = fc.oneof(
  fc.record({
    cmd: fc.constant('publish'),
    topic: nameArb,
    payload: fc.constantFrom('', 'x', 'y'.repeat(1_000)),
    qos: qosArb,
    retain: fc.boolean(),
    dup: fc.boolean(),
    messageId: idArb,
    properties: propertiesArb,
  }),
  fc.record({
    cmd: fc.constant('subscribe'),
    messageId: idArb,
    subscriptions: fc.array(fc.record({ topic: nameArb, qos: qosArb, nl: fc.boolean(), rh: qosArb }), { minLength: 1 }),
  }),
  fc.record({
    cmd: fc.constant('unsubscribe'),
    messageId: idArb,
    unsubscriptions: fc.array(nameArb, { minLength: 1 }),
  }),
  fc.record({ cmd: fc.constantFrom('puback', 'pubrec', 'pubrel', 'pubcomp'), messageId: idArb }),
  fc.record({ cmd: fc.constantFrom('pingreq', 'disconnect') }),
);
const mqttArb = fc.constantFrom(4, 5).chain(protocolVersion => {
  const greetingArb = fc.record({
    cmd: fc.constant('connect'),
    protocolId: fc.constant('MQTT'),
    protocolVersion: fc.constant(protocolVersion),
    clean: fc.boolean(),
    clientId: fc.integer({ min: 1, max: 100 }).map(String),
    will: fc.option(fc.constant({ topic: 'b/c', payload: Buffer.from('gone'), qos: 2, retain: true }), {
      nil: undefined,
    }),
  });
  const bytesOf = (...packets: object[]): Uint8Array =>
    Buffer.concat(packets.flatMap(packet => written(packet, protocolVersion)));
  return garbled(
    greetingArb.map(packet => bytesOf(packet)),
    fc.array(packetArb, { minLength: 1, maxLength: 8 }).map(packets => bytesOf(...packets)),
  );
});

/** Nothing, if the library does not write this. */
function written(packet: object, protocolVersion: number): Uint8Array[] {
  try {
    return [generate(packet as Packet, { protocolVersion })];
  } catch {
    return [];
  }
}

const headerArb = fc.constantFrom(
  'destination:/queue/garbled',
  'destination:/topic/a.*',
  'destination:/exchange/amq.topic/a',
  'destination:/temp-queue/x',
  'id:1',
  'id:2',
  'ack:client',
  'receipt:r',
  'transaction:t',
  'content-length:3',
  'reply-to:/temp-queue/r',
  'expiration:10',
  'x-max-length:5',
  'durable:false',
);
const commandArb = fc.constantFrom('SEND', 'SUBSCRIBE', 'UNSUBSCRIBE', 'ACK', 'NACK', 'BEGIN', 'COMMIT', 'ABORT');
const stompArb = garbled(
  fc.constantFrom('1.0', '1.1', '1.2').map(version => Buffer.from(`CONNECT\naccept-version:${version}\nhost:/\n\n\0`)),
  fc
    .array(fc.tuple(commandArb, fc.array(headerArb, { maxLength: 5 }), fc.constantFrom('', 'abc')), { minLength: 1 })
    .map(frames =>
      Buffer.from(frames.map(([name, headers, body]) => `${[name, ...headers].join('\n')}\n\n${body}\0`).join('')),
    ),
);

const smallArb = fc.oneof(fc.nat(3), fc.constantFrom(1_000, 2 ** 31, 2 ** 32 - 1)).map(uint);
const addressArb = fc
  .constantFrom('/queues/garbled', '/exchanges/amq.topic/a', '/queue/x', '/queues/%', '')
  .map(string);
const terminusArb = (code: number): fc.Arbitrary<Value> =>
  fc
    .tuple(addressArb, fc.boolean())
    .map(([address, isDynamic]) => composite(code, isDynamic ? [NULL, NULL, NULL, NULL, boolean(true)] : [address]));
const bodyArb = fc.oneof(
  fc.uint8Array({ maxLength: 50 }),
  valueArb.map(value => encodeValue({ type: 'described', descriptor: ulong(0x77), value })),
);
/** Frames of a session, each with a message behind it. */
const frameArb: fc.Arbitrary<readonly [Value, Uint8Array]> = fc.tuple(
  fc.oneof(
    fc
      .tuple(smallArb, fc.boolean(), terminusArb(0x28), terminusArb(0x29))
      .map(([handle, isReceiver, source, target]) =>
        composite(Code.attach, [
          string('l'),
          handle,
          boolean(isReceiver),
          NULL,
          NULL,
          source,
          target,
          NULL,
          NULL,
          uint(0),
        ]),
      ),
    fc
      .tuple(smallArb, smallArb, fc.boolean(), fc.boolean())
      .map(([handle, id, isSettled, hasMore]) =>
        composite(Code.transfer, [handle, id, NULL, NULL, boolean(isSettled), boolean(hasMore)]),
      ),
    fc
      .tuple(smallArb, smallArb, smallArb, smallArb, fc.boolean())
      .map(([id, window, handle, credit, drain]) =>
        composite(Code.flow, [
          id,
          window,
          uint(0),
          uint(1),
          handle,
          uint(0),
          credit,
          NULL,
          boolean(drain),
          boolean(true),
        ]),
      ),
    fc
      .tuple(smallArb, smallArb, fc.boolean(), valueArb)
      .map(([first, last, settled, state]) =>
        composite(Code.disposition, [boolean(true), first, last, boolean(settled), state]),
      ),
    smallArb.map(handle => composite(Code.detach, [handle, boolean(true)])),
    fc.constant(composite(Code.begin, [NULL, uint(0), uint(10), uint(10)])),
    fc.constant(composite(Code.end, [])),
  ),
  bodyArb,
);
const amqp10Arb = garbled(
  fc.constant(greeting()),
  fc.array(frameArb, { minLength: 1, maxLength: 12 }).map(frames =>
    framesOf(writer => {
      writer.send(0, composite(Code.begin, [NULL, uint(0), uint(10), uint(10)]));
      for (const [performative, body] of frames) {
        writer.transfer(0, performative, new Payload([body]), 0, body.length);
      }
    }),
  ),
);

/** Resolves when the node has closed the connection, with the bytes that it has answered. */
function converse(port: number, bytes: Uint8Array): Promise<number> {
  return new Promise(resolve => {
    const socket = connect(port, '127.0.0.1');
    let answered = 0;
    socket.on('error', () => {});
    socket.on('close', () => resolve(answered));
    socket.on('data', chunk => {
      answered += chunk.length;
    });
    socket.end(bytes);
  });
}

/** Most are understood so far that there is more than a greeting, or a word about what is wrong. */
async function converseAll(port: number, conversations: readonly Uint8Array[], greetingBytes: number): Promise<void> {
  const left = conversations.values();
  let understood = 0;
  const one = async (): Promise<void> => {
    for (const bytes of left) if ((await converse(port, bytes)) > greetingBytes) understood++;
  };
  await Promise.all(Array.from({ length: AT_ONCE }, one));
  expect(understood).toBeGreaterThan(conversations.length / 3);
}

it('MQTT', async () => {
  const { mqtt } = cluster.ports[0]!;
  await converseAll(mqtt, await fc.sample(mqttArb, { seed: SEED, numRuns: CONVERSATIONS }), 4);
  const client = await RawMqttClient.enter(mqtt, { clientId: 'one' });
  client.send({ cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: 'well', qos: 1 }] });
  client.send({ cmd: 'publish', topic: 'well', payload: 'done', qos: 1, messageId: 2 });
  expect(String((await client.next('publish')).payload)).toBe('done');
  client.drop();
});

it('STOMP', async () => {
  const { stomp } = cluster.ports[0]!;
  await converseAll(stomp, await fc.sample(stompArb, { seed: SEED, numRuns: CONVERSATIONS }), 120);
  const client = await RawStompClient.enter(stomp);
  client.send('SUBSCRIBE', { destination: '/queue/well', id: 1 });
  client.send('SEND', { destination: '/queue/well' }, 'done');
  expect((await client.next('MESSAGE')).body).toBe('done');
  client.drop();
});

it('AMQP 1.0', async () => {
  const { amqp } = cluster.ports[0]!;
  await converseAll(amqp, await fc.sample(amqp10Arb, { seed: SEED, numRuns: CONVERSATIONS }), 340);
  const client = await RheaClient.connect(amqp);
  const receiver = await client.receiver({ source: { dynamic: true } } as object);
  await (await client.sender(receiver.link.source.address)).send({ body: 'done' });
  expect((await receiver.next()).message.body).toBe('done');
  await client.close();
});
