import { type ChannelModel, connect } from 'amqplib';
import rhea, { type Message } from 'rhea';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { RheaClient } from '../harness/clients/rhea-client.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const { message: encoding, types } = rhea;

/** AMQP 1.0 as a client library speaks it. */
let cluster: RunningCluster;
let port: number;
let client: RheaClient;
let older: ChannelModel;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  port = cluster.ports[0]!.amqp;
  client = await RheaClient.connect(port);
  older = await cluster.connect('guest');
});

afterAll(async () => {
  await client.close();
  await cluster.stop();
});

let queues = 0;

/** The name of a new queue. */
async function newQueue(queueArguments: Record<string, unknown> = {}): Promise<string> {
  const channel = await older.createChannel();
  const name = `amqp10-${++queues}`;
  await channel.assertQueue(name, { durable: true, arguments: queueArguments });
  await channel.close();
  return name;
}

const textOf = ({ body }: Message): string =>
  String(Buffer.isBuffer(body) ? body : ((body as { content: Buffer }).content ?? body));

describe('a connection', () => {
  it('names a release of RabbitMQ that its clients accept, and a virtual host by vhost:NAME', async () => {
    expect(client.connection.remote.open.properties).toMatchObject({ product: 'RabbitMQ', version: '4.2.0' });
    const operator = new HttpTestClient(cluster.ports[0]!.management);
    expect(await operator.ask('PUT', '/api/vhosts/other')).toMatchObject({ status: 201 });
    const guest = await RheaClient.connect(port, { hostname: 'vhost:other', container_id: 'in-other' } as object);
    const rows = () => operator.get<{ vhost: string }[]>('/api/connections');
    await expect
      .poll(async () => (await rows()).filter(({ vhost }) => vhost === 'other'))
      .toMatchObject([{ protocol: 'AMQP 1-0', user: 'guest', channels: 0, container_id: 'in-other' }]);
    await guest.close();
  });

  it.each<readonly [string, object, string]>([
    ['a virtual host that is not there', { hostname: 'vhost:nowhere' }, ''],
    ['a wrong password', { password: 'wrong' }, 'amqp:unauthorized-access'],
    ['no password, unless the configuration allows it', { username: undefined, password: undefined }, ''],
  ])('is refused for %s', async (_, options, condition) => {
    await expect(RheaClient.connect(port, options)).rejects.toMatchObject({ condition });
  });

  it('has its sessions in the HTTP API, with the queues that they read', async () => {
    const queue = await newQueue();
    const reader = await RheaClient.connect(port, { container_id: 'reader' } as object);
    await reader.receiver(`/queues/${queue}`);
    const operator = new HttpTestClient(cluster.ports[0]!.management);
    // A node caches the list for a moment.
    const { name } = await eventually('the connection in the list', async () => {
      const rows = await operator.get<{ name: string; container_id?: string }[]>('/api/connections');
      return rows.find(row => row.container_id === 'reader');
    });
    await expect
      .poll(() => operator.get(`/api/connections/${encodeURIComponent(name)}/sessions`))
      .toMatchObject([{ outgoing_links: [{ queue_name: queue }] }]);
    await reader.close();
  });

  it('is shared with AMQP 0-9-1 on its port, whatever arrives first', async () => {
    const both = await Promise.all([RheaClient.connect(port), connect(`amqp://guest:guest@127.0.0.1:${port}`)]);
    await Promise.all(both.map(one => one.close()));
  });
});

describe('publishing', () => {
  it('is answered with accepted, released without a queue, and rejected by a full one', async () => {
    const queue = await newQueue({ 'x-max-length': 1, 'x-overflow': 'reject-publish' });
    const sender = await client.sender(`/queues/${queue}`);
    expect(await sender.send({ body: 'first' })).toEqual({ outcome: 'accepted' });
    expect(await sender.send({ body: 'second' })).toMatchObject({
      outcome: 'rejected',
      condition: 'amqp:precondition-failed',
    });
    const nowhere = await client.sender('/exchanges/amq.direct/nothing');
    expect(await nowhere.send({ body: 'lost' })).toEqual({ outcome: 'released' });
  });

  it('without a target goes where each message says, and says what is wrong with it', async () => {
    const queue = await newQueue();
    const relay = await client.sender({ target: {} });
    expect(await relay.send({ to: `/queues/${queue}`, body: 'x' })).toEqual({ outcome: 'accepted' });
    expect(await relay.send({ to: `/line/${queue}`, body: 'x' })).toMatchObject({
      outcome: 'rejected',
      condition: 'amqp:invalid-field',
      description: expect.stringContaining("is not '/queues/NAME'"),
    });
    expect(await relay.send({ to: '/exchanges/none/x', body: 'x' })).toMatchObject({ condition: 'amqp:not-found' });
    expect(await relay.send({ body: 'x' })).toMatchObject({ condition: 'amqp:invalid-field' });
  });

  it.each([
    ['an exchange that is not there', { target: '/exchanges/none' }, 'amqp:not-found'],
    ['a queue that must exist', { target: '/amq/queue/none' }, 'amqp:not-found'],
  ])('is refused to %s', async (_, options, condition) => {
    await expect(client.sender(options)).rejects.toMatchObject({ condition });
  });

  it('takes messages in several transfers', async () => {
    const queue = await newQueue();
    const sender = await client.sender(`/queues/${queue}`);
    const body = Buffer.alloc(3_000_000, 'abcdefg');
    expect(await sender.send({ body: encoding.data_section(body) })).toEqual({ outcome: 'accepted' });
    const receiver = await client.receiver(`/queues/${queue}`);
    const { message, delivery } = await receiver.next();
    expect((message.body as { content: Buffer }).content.equals(body)).toBe(true);
    delivery.accept();
    await receiver.close();
  });
});

describe('consuming', () => {
  it('offers each outcome', async () => {
    const dead = await newQueue();
    const queue = await newQueue({ 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': dead });
    const sender = await client.sender(`/queues/${queue}`);
    const receiver = await client.receiver(`/queues/${queue}`);
    const deadLetters = await client.receiver(`/queues/${dead}`);
    await sender.send({ body: 'job' });
    const first = await receiver.next();
    expect(first.message).toMatchObject({ first_acquirer: true, message_annotations: { 'x-routing-key': queue } });
    first.delivery.release();
    const second = await receiver.next();
    expect(second.message.first_acquirer).toBe(false);
    expect(second.message.delivery_count ?? 0).toBe(0);
    second.delivery.modified({ delivery_failed: true });
    const third = await receiver.next();
    expect(third.message.delivery_count).toBe(1);
    third.delivery.modified({ undeliverable_here: true });
    const deadLetter = await deadLetters.next();
    expect(deadLetter.message.delivery_count).toBe(1);
    expect(deadLetter.message.message_annotations).toMatchObject({
      'x-last-death-queue': queue,
      'x-last-death-reason': 'rejected',
    });
    expect(deadLetter.message.message_annotations!['x-opt-deaths']).toMatchObject([
      { queue, reason: 'rejected', count: 1 },
    ]);
    deadLetter.delivery.accept();
    await sender.send({ body: 'another' });
    (await receiver.next()).delivery.reject({ condition: 'own:error', description: 'the address is wrong' });
    const rejected = await deadLetters.next();
    expect(rejected.message).toMatchObject({
      body: 'another',
      message_annotations: { 'x-failure-reason': 'the address is wrong' },
    });
    rejected.delivery.accept();
    await receiver.close();
    await deadLetters.close();
  });

  it('tries a message again at the time that x-opt-delivery-time names', async () => {
    const queue = await newQueue();
    const sender = await client.sender(`/queues/${queue}`);
    const receiver = await client.receiver(`/queues/${queue}`);
    await sender.send({ body: 'job' });
    const first = await receiver.next();
    const time = Date.now() + 700;
    const annotations = { 'x-opt-delivery-time': types.wrap_timestamp(time) };
    first.delivery.modified({ delivery_failed: true, message_annotations: annotations } as object);
    const second = await receiver.next();
    expect(Date.now()).toBeGreaterThanOrEqual(time - 1);
    second.delivery.accept();
    await receiver.close();
  });

  it('gives as many messages as the client grants, and tells when there are no more', async () => {
    const queue = await newQueue();
    const sender = await client.sender(`/queues/${queue}`);
    for (let i = 0; i < 5; i++) await sender.send({ body: i });
    const receiver = await client.receiver({ source: `/queues/${queue}`, credit_window: 0 });
    receiver.link.add_credit(2);
    expect((await receiver.next()).message.body).toBe(0);
    expect((await receiver.next()).message.body).toBe(1);
    receiver.link.add_credit(10);
    await receiver.drain();
    expect(receiver.waiting).toBe(3);
    expect((receiver.link as unknown as { credit: number }).credit).toBe(0);
    await sender.send({ body: 'later' });
    receiver.link.add_credit(1);
    for (let i = 2; i < 5; i++) expect((await receiver.next()).message.body).toBe(i);
    expect((await receiver.next()).message.body).toBe('later');
    await receiver.close();
    // All of them are back.
    await eventually('messages to return', async () => {
      const channel = await older.createChannel();
      const { messageCount } = await channel.checkQueue(queue);
      await channel.close();
      return messageCount === 6;
    });
  });

  it('of settled deliveries needs no answer', async () => {
    const queue = await newQueue();
    const sender = await client.sender(`/queues/${queue}`);
    const receiver = await client.receiver({ source: `/queues/${queue}`, snd_settle_mode: 1 });
    await sender.send({ body: 'x' });
    const { delivery } = await receiver.next();
    expect(delivery.remote_settled).toBe(true);
    await receiver.close();
  });

  it('of a dynamic source has a queue of its own, which ends with the link', async () => {
    const receiver = await client.receiver({ source: { dynamic: true } } as object);
    const { address } = receiver.link.source;
    expect(address).toMatch(/^\/queues\/amq\.gen-/);
    const sender = await client.sender(address);
    await sender.send({ body: 'reply' });
    expect((await receiver.next()).message.body).toBe('reply');
    await receiver.close();
    expect(await sender.send({ body: 'late' })).toEqual({ outcome: 'released' });
  });

  it('of a dynamic target has a queue, too, as temporary queues of JMS need it', async () => {
    const target = { dynamic: true, expiry_policy: 'link-detach', capabilities: ['temporary-queue'] };
    const creator = await client.sender({ target } as object);
    const { address } = creator.link.target;
    const receiver = await client.receiver(address);
    const other = await RheaClient.connect(port);
    expect(await (await other.sender(address)).send({ body: 'reply' })).toEqual({ outcome: 'accepted' });
    const { message, delivery } = await receiver.next();
    expect(message.body).toBe('reply');
    delivery.accept();
    const ended = new Promise(resolve => receiver.link.once('receiver_error', resolve));
    creator.link.close();
    await ended;
    expect(receiver.link.error).toMatchObject({ condition: 'amqp:resource-deleted' });
    await other.close();
  });

  it.each<readonly [string, object, string]>([
    ['a queue that is not there', { source: '/queues/none' }, 'amqp:not-found'],
    ['an exchange', { source: '/exchanges/amq.direct' }, 'amqp:invalid-field'],
    ['an exchange that is not there', { source: '/exchange/none/key' }, 'amqp:not-found'],
    [
      'a selector of JMS',
      {
        source: {
          address: '/queues/none',
          filter: { s: types.wrap_described('a = 1', 'apache.org:selector-filter:string') },
        },
      },
      'amqp:not-implemented',
    ],
  ])('is refused from %s', async (_, options, condition) => {
    await expect(client.receiver(options)).rejects.toMatchObject({ condition });
  });

  it('ends when the queue is deleted', async () => {
    const queue = await newQueue();
    const receiver = await client.receiver(`/queues/${queue}`);
    const ended = new Promise(resolve => receiver.link.once('receiver_error', resolve));
    const channel = await older.createChannel();
    await channel.deleteQueue(queue);
    await ended;
    expect(receiver.link.error).toMatchObject({ condition: 'amqp:resource-deleted' });
    await channel.close();
  });

  it('sees messages of other protocols', async () => {
    const queue = await newQueue();
    const channel = await older.createConfirmChannel();
    channel.sendToQueue(queue, Buffer.from('older'), { headers: { a: 1 }, persistent: true });
    await channel.waitForConfirms();
    const receiver = await client.receiver(`/queues/${queue}`);
    const { message, delivery } = await receiver.next();
    expect(textOf(message)).toBe('older');
    expect(message).toMatchObject({ durable: true, application_properties: { a: 1 } });
    delivery.accept();
    await receiver.close();
    await channel.close();
  });
});

describe('a stream', () => {
  const receive = async (stream: string, filter: object): Promise<unknown[]> => {
    const receiver = await client.receiver({ source: { address: `/queues/${stream}`, filter } } as object);
    const bodies: unknown[] = [];
    while (bodies.at(-1) !== 'last') {
      const { message, delivery } = await receiver.next();
      bodies.push(message.body);
      delivery.accept();
    }
    await receiver.close();
    return bodies;
  };
  const offset = (value: unknown) => ({ offset: types.wrap_described(value, 'rabbitmq:stream-offset-spec') });
  const of = (kind: string, fields: object) => ({ [kind]: types.wrap_described(fields, `amqp:${kind}-filter`) });

  it('is read from an offset, and filtered by properties', async () => {
    const stream = await newQueue({ 'x-queue-type': 'stream' });
    const sender = await client.sender(`/queues/${stream}`);
    for (let i = 0; i < 200; i++) {
      const subject = i % 2 === 0 ? 'even' : 'odd';
      await sender.send({ body: i, subject, application_properties: { tens: Math.floor(i / 10), kind: `k-${i % 3}` } });
    }
    await sender.send({ body: 'last', subject: 'even', application_properties: { tens: 19, kind: 'k-1' } });
    expect(await receive(stream, offset('last'))).toEqual(['last']);
    expect(await receive(stream, offset(types.wrap_ulong(198)))).toEqual([198, 199, 'last']);
    const first = offset('first');
    const numbers = Array.from({ length: 200 }, (_, i) => i);
    expect(await receive(stream, first)).toEqual([...numbers, 'last']);
    expect(await receive(stream, { ...first, ...of('properties', { subject: 'even' }) })).toEqual([
      ...numbers.filter(i => i % 2 === 0),
      'last',
    ]);
    const both = {
      ...of('properties', { subject: '&p:ev' }),
      ...of('application-properties', { tens: 19, kind: '&s:-1' }),
    };
    expect(await receive(stream, { ...first, ...both })).toEqual([190, 196, 'last']);
    // RabbitMQ's client for Go describes the filter by its code.
    const sql = types.wrap_described("p.subject LIKE 'ev%' AND tens IN (0, 19) AND kind = 'k-1'", 0x120);
    expect(await receive(stream, { ...first, 'sql-filter': sql })).toEqual([4, 190, 196, 'last']);
  });

  it('is filtered by the values that publishers have set', async () => {
    const stream = await newQueue({ 'x-queue-type': 'stream' });
    const sender = await client.sender(`/queues/${stream}`);
    for (const value of ['a', 'b', 'c', undefined, 'last']) {
      const annotations = value === undefined ? {} : { message_annotations: { 'x-stream-filter-value': value } };
      await sender.send({ body: value ?? 'none', ...annotations });
    }
    // RabbitMQ's client for Java sends plain values, and refuses an answer without one of its filters.
    const values = { ...offset('first'), 'rabbitmq:stream-filter': ['a', 'c', 'last'] };
    expect(await receive(stream, values)).toEqual(['a', 'c', 'last']);
    const described = {
      ...offset('first'),
      value: types.wrap_described('last', 'rabbitmq:stream-filter'),
      unfiltered: types.wrap_described(true, 'rabbitmq:stream-match-unfiltered'),
    };
    expect(await receive(stream, described)).toEqual(['none', 'last']);
    const receiver = await client.receiver({ source: { address: `/queues/${stream}`, filter: values } } as object);
    expect(Object.keys(receiver.link.source.filter as object)).toEqual(Object.keys(values));
    await receiver.close();
  });

  it('tells a client which of its filters count', async () => {
    const [stream, queue] = [await newQueue({ 'x-queue-type': 'stream' }), await newQueue()];
    const filter = { ...offset('first'), other: types.wrap_described('x', 'own:filter') };
    const ofStream = await client.receiver({ source: { address: `/queues/${stream}`, filter } } as object);
    expect(Object.keys(ofStream.link.source.filter as object)).toEqual(['offset']);
    const ofQueue = await client.receiver({ source: { address: `/queues/${queue}`, filter } } as object);
    expect(ofQueue.link.source.filter ?? {}).toEqual({});
    await ofStream.close();
    await ofQueue.close();
  });

  it('gives settled deliveries, too', async () => {
    const stream = await newQueue({ 'x-queue-type': 'stream' });
    await (await client.sender(`/queues/${stream}`)).send({ body: 'x' });
    const source = { address: `/queues/${stream}`, filter: offset('first') };
    const receiver = await client.receiver({ source, snd_settle_mode: 1 } as object);
    expect((await receiver.next()).message.body).toBe('x');
    await receiver.close();
  });
});

describe('addresses of version 1', () => {
  it.each([
    ['NAME', 'NAME'],
    ['/queue/NAME', '/amq/queue/NAME'],
    ['NAME', '/queue'],
    ['/topic/NAME.*', '/exchange/amq.topic/NAME.a'],
    ['/exchange/amq.topic/NAME.#', '/topic/NAME.a.b'],
    ['/exchange/amq.direct/NAME', '/exchange/amq.direct'],
  ])('%s receives what is sent to %s', async (source, target) => {
    const name = `older-${process.pid}-${queues++}`;
    const receiver = await client.receiver(source.replace('NAME', name));
    const sender = await client.sender(target.replace('NAME', name));
    expect(await sender.send({ subject: name, body: 'x' })).toEqual({ outcome: 'accepted' });
    expect((await receiver.next()).message.body).toBe('x');
    await receiver.close();
    await (await older.createChannel()).deleteQueue(name);
  });

  it.each([0, 1])('declare a missing queue as durable as the target: %i', async durable => {
    const name = `older-${process.pid}-${queues++}`;
    await client.sender({ target: { address: name, durable } });
    const channel = await older.createChannel();
    await channel.checkQueue(name);
    expect(await channel.assertQueue(name, { durable: durable === 1 })).toMatchObject({ queue: name });
    await channel.deleteQueue(name);
  });
});
