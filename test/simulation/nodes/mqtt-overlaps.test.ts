import { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { generate, type Packet, parser } from 'mqtt-packet';
import { expect, it } from 'vitest';
import { SeededRandom } from '../../../src/lib/random.ts';
import { MqttServer } from '../../../src/protocols/mqtt/mqtt-server.ts';
import { sessionName } from '../../../src/protocols/mqtt/subscriptions/session-queue.ts';
import { connectionSlots } from '../../harness/clients/connection-slots.ts';
import { CONNECT } from '../../harness/clients/mqtt-client.ts';
import { seeds } from '../../harness/runs.ts';
import { ShellCluster } from './shell-cluster.ts';

const ATTEMPTS = 25;
const QUEUE = sessionName('till');

/** A connection of the client `till` to a server, without a socket. It acknowledges nothing. */
class Till {
  readonly packets: Packet[] = [];
  readonly #stream: Duplex;
  readonly #version: 4 | 5;

  constructor(server: MqttServer, protocolVersion: 4 | 5, expirySeconds = 3_600, clean = false) {
    this.#version = protocolVersion;
    const parsing = parser({ protocolVersion }).on('packet', packet => this.packets.push(packet));
    const stream = new Duplex({
      read() {},
      write(chunk, _, done) {
        parsing.parse(Buffer.from(chunk));
        done();
      },
      final: () => void stream.destroy(),
    });
    this.#stream = stream;
    server.acceptStream(Object.assign(stream, { resetAndDestroy: () => stream.destroy() }), new Socket());
    const login = { clientId: 'till', clean, username: 'guest', password: Buffer.from('guest') };
    this.send({ ...CONNECT, ...login, protocolVersion, properties: { sessionExpiryInterval: expirySeconds } });
  }

  send(packet: object): void {
    this.#stream.push(generate(packet as Packet, { protocolVersion: this.#version }));
  }

  drop(): void {
    this.#stream.destroy();
  }

  all<Name extends Packet['cmd']>(name: Name) {
    return this.packets.filter((packet): packet is Extract<Packet, { cmd: Name }> => packet.cmd === name);
  }
}

async function scene(seed: number, version: 4 | 5, expirySeconds?: number) {
  const cluster = await ShellCluster.formed({ seed });
  const { world } = cluster;
  const logger = { info() {}, warn() {}, error() {} };
  const servers = cluster
    .running()
    .map(
      ({ broker, clock }) =>
        new MqttServer({ exchange: 'amq.topic' }, { broker, clock, logger, slots: connectionSlots() }),
    );
  const connect = async (): Promise<Till> => {
    const till = new Till(servers[0]!, version, expirySeconds);
    await world.until('CONNACK', () => till.all('connack').length > 0);
    return till;
  };
  const first = await connect();
  first.send({ cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: 'pay', qos: 2 }] });
  await world.until('SUBACK', () => first.all('suback').length > 0);
  return { cluster, world, servers, connect, first };
}

it.each(seeds(15))('overlapping connections on slow nodes keep a session and its messages (seed %i)', async seed => {
  const version = seed % 2 === 0 ? 5 : 4;
  const { cluster, world, servers, connect, first } = await scene(seed, version);
  const random = new SeededRandom(seed).fork('overlaps');
  const bodies = Array.from({ length: 10 }, (_, i) => `payment ${i}`);
  for (const [i, payload] of bodies.entries())
    first.send({ cmd: 'publish', topic: 'pay', payload, qos: 1, messageId: i + 1 });
  await world.until('all confirms', () => first.all('puback').length === bodies.length);
  const syncMs = [30, 100, 700][seed % 3]!;
  for (const node of cluster.running()) node.diskMsMin = random.integer(syncMs / 2, syncMs);
  const tills = [first];
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    if (random.next() < 0.5) tills.at(-1)!.drop();
    if (random.next() < 0.3) await world.run(5 * syncMs);
    tills.push(new Till(servers[random.integer(0, 2)]!, version));
    await world.run(random.integer(0, 8 * syncMs));
  }
  for (const node of cluster.running()) node.diskMsMin = 0;
  await world.run(10_000);
  const last = await connect();
  await world.run(2_000);
  const absent = [...tills.slice(1), last].flatMap(till => till.all('connack')).filter(one => !one.sessionPresent);
  expect(absent).toEqual([]);
  expect(last.all('publish').map(({ payload }) => String(payload))).toEqual(bodies);
});

it('a session that has expired is absent', async () => {
  const { world, connect, first } = await scene(1, 5, 2);
  first.drop();
  await world.run(4_000);
  expect((await connect()).all('connack')).toMatchObject([{ sessionPresent: false }]);
});

/** A session that a connection to the second node continues with the expiry 0. */
async function endingSession() {
  const { cluster, world, servers, first } = await scene(1, 5);
  first.drop();
  const ending = new Till(servers[1]!, 5, 0);
  await world.until('CONNACK', () => ending.all('connack').length > 0);
  await world.run(100);
  const publisher = await cluster.client('node-0');
  const pay = async (body: string): Promise<void> => {
    publisher.publish('pay', body, 'amq.topic');
    await world.until('the confirm', () => publisher.unanswered === 0);
  };
  return { world, servers, ending, pay, life: cluster.running()[1]!.life };
}

it.each([true, false])('a session with the expiry 0 ends with its connection (dropped: %s)', async isDropped => {
  const { world, servers, ending } = await endingSession();
  if (isDropped) ending.drop();
  const next = new Till(servers[0]!, 5);
  await world.run(2_000);
  expect(next.all('connack')).toMatchObject([{ sessionPresent: false }]);
});

it.each(
  [false, true].flatMap(isClean =>
    [false, true].flatMap(isDropped => [1_100, 3_000].map(stallMs => ({ isClean, isDropped, stallMs }))),
  ),
)('a connection with the expiry 0 on a stalled node deletes no later session: %j', async given => {
  const { world, servers, ending, pay, life } = await endingSession();
  world.pause(life);
  if (given.isDropped) world.schedule(0, () => ending.drop(), life);
  const next = new Till(servers[0]!, 5, 3_600, given.isClean);
  await world.run(given.stallMs);
  world.resume(life);
  await world.until('CONNACK', () => next.all('connack').length > 0);
  if (!next.all('connack')[0]!.sessionPresent) {
    next.send({ cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: 'pay', qos: 1 }] });
    await world.until('SUBACK', () => next.all('suback').length > 0);
    next.drop();
  }
  // If the link has ended in the stall, the node has not heard of the takeover, and keeps the old connection until its socket closes.
  await world.run(500);
  ending.drop();
  await pay('payment');
  await world.run(2_000);
  expect(next.all('disconnect')).toEqual([]);
  const last = new Till(servers[2]!, 5);
  await world.run(2_000);
  const received = [next, last].flatMap(till => till.all('publish'));
  expect(received.map(({ payload }) => String(payload))).toEqual(['payment']);
});

it.each([
  { stallMs: 1_500, hasAttempt: false },
  { stallMs: 3_000, hasAttempt: false },
  { stallMs: 1_100, hasAttempt: true },
])('a stalled node keeps a session whose next connection has come and gone: %j', async ({ stallMs, hasAttempt }) => {
  const { world, servers, ending, pay, life } = await endingSession();
  world.pause(life);
  world.schedule(0, () => ending.drop(), life);
  const next = new Till(servers[0]!, 5);
  await world.until('CONNACK', () => next.all('connack').length > 0);
  expect(next.all('connack')).toMatchObject([{ sessionPresent: true }]);
  next.drop();
  await world.run(stallMs - 1_000);
  if (hasAttempt) {
    const attempt = new Till(servers[2]!, 5);
    await world.run(1_100);
    attempt.drop();
  }
  world.resume(life);
  await world.run(5_000);
  await pay('payment');
  const last = new Till(servers[2]!, 5);
  await world.run(2_000);
  expect(last.all('publish').map(({ payload }) => String(payload))).toEqual(['payment']);
});

it('a connection with the expiry 0 on a stalled node leaves the messages in order', async () => {
  const { world, servers, ending, life } = await endingSession();
  ending.send({ cmd: 'publish', topic: 'pay', payload: 'first', qos: 1, messageId: 1 });
  await world.until('the delivery', () => ending.all('publish').length > 0);
  world.pause(life);
  const next = new Till(servers[0]!, 5);
  await world.until('CONNACK', () => next.all('connack').length > 0);
  world.resume(life);
  world.schedule(0, () => ending.drop(), life);
  const later = Array.from({ length: 10 }, (_, i) => `later ${i}`);
  for (const [i, payload] of later.entries()) {
    next.send({ cmd: 'publish', topic: 'pay', payload, qos: 1, messageId: i + 1 });
    await world.run(30);
  }
  await world.run(2_000);
  expect(next.all('publish').map(({ payload }) => String(payload))).toEqual(['first', ...later]);
});

it('an outdated note of unfinished exchanges drops no new message', async () => {
  const { cluster, world, connect, first } = await scene(1, 4);
  const client = await cluster.client('node-1');
  const bindings = () => {
    const found = client.session.bindings(QUEUE);
    return found.ok ? found.value : [];
  };
  await client.declare('audit');
  await client.bind('audit', 'amq.topic', 'sale');
  const sale = { cmd: 'publish', topic: 'sale', payload: 'x', qos: 2, messageId: 5 };
  first.send(sale);
  await world.until('PUBREC', () => first.all('pubrec').length > 0);
  first.drop();
  await world.until('the note', () => bindings().length === 2);
  const note = bindings().find(({ routingKey }) => routingKey !== 'pay')!;
  const second = await connect();
  second.send({ cmd: 'pubrel', messageId: 5 });
  await world.run(500);
  // An attempt to connect on a slow node has taken the note, and puts it back only now.
  await client.answer('bind', client.session.bindQueue(note));
  second.drop();
  await world.run(500);
  (await connect()).send(sale);
  await world.run(500);
  expect(await client.count('audit')).toBe(2);
});

it('a user who may only publish connects, and leaves the session of its client id alone', async () => {
  const { cluster, world, servers, first } = await scene(1, 4);
  first.drop();
  const client = await cluster.client('node-1');
  const permissions = { user: 'guest', vhost: '/', configure: '^$', write: '.*', read: '^$' };
  await client.answer('permit', client.gateway.changeAccess({ kind: 'set-permissions', ...permissions }));
  const till = new Till(servers[0]!, 4, 0, true);
  await world.run(1_000);
  expect(till.all('connack')).toMatchObject([{ returnCode: 0 }]);
  expect(client.session.queueId(QUEUE)).toBeDefined();
});
