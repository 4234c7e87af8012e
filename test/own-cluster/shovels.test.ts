import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { SystemClock } from '../../src/lib/clock.ts';
import type { FieldValue } from '../../src/message/field-table.ts';
import { encodeProperties } from '../../src/message/properties.ts';
import { parseAmqpAddress, type RemoteAddress } from '../../src/service-definitions/shovel/amqp-address.ts';
import { definitionIn } from '../../src/service-definitions/shovel/own-queue.ts';
import type { AmqpChannel } from '../../src/services/ends/amqp-channel.ts';
import { reachAlone } from '../../src/services/ends/reach.ts';
import { openRemoteSource } from '../../src/services/ends/remote-end.ts';
import type { PumpedMessage, PumpSource, TakenMessage } from '../../src/services/pump/ends.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { clientOf, expectJobsToRun, publishJobs, TWO_ATTEMPTS } from '../harness/clients/travelling-jobs.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { valueOrError } from '../harness/results.ts';
import { eventually } from '../harness/waiting.ts';

let there: RunningCluster;
let here: RunningCluster;
let http: HttpTestClient;
let uri: string;

beforeAll(async () => {
  there = await RunningCluster.start(1);
  here = await RunningCluster.start(1);
  http = new HttpTestClient(here.ports[0]!.management);
  uri = `amqp://guest:guest@127.0.0.1:${there.ports[0]!.amqp}`;
});

afterAll(() => Promise.all([there.stop(), here.stop()]));

interface Row {
  readonly name: string;
  readonly state: string;
  readonly exact_state: string;
  readonly reason?: string;
}

const put = (name: string, value: object) => http.ask('PUT', `/api/parameters/shovel/%2F/${name}`, { value });
const rowOf = async (name: string): Promise<Row | undefined> =>
  (await http.get<readonly Row[]>('/api/shovels')).find(row => row.name === name);

async function shovel(name: string, value: object): Promise<void> {
  const { status, text } = await put(name, value);
  expect([status, text]).toEqual([201, '']);
}

const untilState = (name: string, state: string): Promise<Row> =>
  eventually(`shovel ${name} to be ${state}`, async () => {
    const row = await rowOf(name);
    return row?.exact_state === state && row;
  });

/** What is in a queue, taken out of it. */
async function drain(cluster: RunningCluster, queue: string, count: number): Promise<string[]> {
  const client = await cluster.connect('guest');
  const channel = await client.createChannel();
  await channel.assertQueue(queue);
  const bodies: string[] = [];
  await eventually(`${count} messages in ${queue}`, async () => {
    for (let got = await channel.get(queue); got !== false; got = await channel.get(queue)) {
      bodies.push(got.content.toString());
      channel.ack(got);
    }
    return bodies.length >= count;
  });
  await client.close();
  return bodies;
}

async function fill(cluster: RunningCluster, queue: string, bodies: readonly string[]): Promise<void> {
  const client = await cluster.connect('guest');
  const channel = await client.createConfirmChannel();
  await channel.assertQueue(queue);
  for (const body of bodies) channel.sendToQueue(queue, Buffer.from(body));
  await channel.waitForConfirms();
  await client.close();
}

const numbered = (count: number): string[] => Array.from({ length: count }, (_, i) => `message ${i}`);

describe('a shovel', () => {
  it('takes from a queue elsewhere, and makes the queue here', async () => {
    await fill(there, 'orders', numbered(2_500));
    await shovel('pull', { 'src-uri': uri, 'src-queue': 'orders', 'dest-uri': 'amqp://', 'dest-queue': 'taken' });
    expect(await drain(here, 'taken', 2_500)).toEqual(numbered(2_500));
    await expect
      .poll(() => rowOf('pull'))
      .toMatchObject({
        state: 'running',
        vhost: '/',
        type: 'dynamic',
        src_uri: uri.replace('guest:guest@', ''),
        src_queue: 'orders',
        dest_uri: 'amqp://',
        dest_queue: 'taken',
        forwarded: 2_500,
        pending: 0,
      });
  });

  it('gives to a queue elsewhere, as a user of this cluster', async () => {
    await fill(here, 'outgoing', numbered(300));
    const source = { 'src-uri': 'amqp://guest:guest@/%2F', 'src-queue': 'outgoing', 'src-prefetch-count': 7 };
    await shovel('push', { ...source, 'dest-uri': uri, 'dest-queue': 'incoming' });
    expect(await drain(there, 'incoming', 300)).toEqual(numbered(300));
  });

  it('ends when it has moved all that was there, if that is asked for', async () => {
    await fill(here, 'old-name', numbered(20));
    const source = { 'src-uri': 'amqp://', 'src-queue': 'old-name', 'src-delete-after': 'queue-length' };
    await shovel('move', { ...source, 'dest-uri': 'amqp://', 'dest-queue': 'new-name' });
    await eventually('the shovel to be gone', async () => (await rowOf('move')) === undefined);
    expect(await drain(here, 'new-name', 20)).toEqual(numbered(20));
    expect((await http.ask('GET', '/api/parameters/shovel/%2F/move')).status).toBe(404);
  });

  it('ends when its time is over, if that is asked for', async () => {
    const source = { 'src-uri': 'amqp://', 'src-queue': 'short', 'src-delete-after-duration': 0.5 };
    const unused = { 'src-consumer-name': 'mine', internal: true };
    await shovel('short', { ...source, ...unused, 'dest-uri': 'amqp://', 'dest-queue': 'lived' });
    await eventually('the shovel to be gone', async () => (await rowOf('short')) === undefined);
    expect((await http.ask('GET', '/api/parameters/shovel/%2F/short')).status).toBe(404);
  });

  it('holds what no queue takes there, says so, and sends it when there is one', async () => {
    await fill(here, 'early', ['too early']);
    const destination = { 'dest-uri': uri, 'dest-exchange': 'amq.direct', 'dest-exchange-key': 'late' };
    await shovel('held', { 'src-uri': 'amqp://', 'src-queue': 'early', ...destination });
    expect((await untilState('held', 'blocked')).reason).toMatch(/no queue takes it/);
    const client = await there.connect('guest');
    const channel = await client.createChannel();
    await channel.assertQueue('late');
    await channel.bindQueue('late', 'amq.direct', 'late');
    expect(await drain(there, 'late', 1)).toEqual(['too early']);
    await untilState('held', 'running');
  });

  it.each(['local', 'remote'])(
    'names unroutable messages for a %s exchange, and drops them if asked to',
    async kind => {
      const [name, cluster] = [`events-${kind}`, kind === 'local' ? here : there];
      const [from, to] = [await here.connect('guest'), await cluster.connect('guest')];
      const [source, target] = [await from.createConfirmChannel(), await to.createChannel()];
      await source.assertQueue(name);
      await source.bindQueue(name, 'amq.topic', `${kind}.#`);
      await target.assertQueue(`${name}-paid`);
      await target.bindQueue(`${name}-paid`, 'amq.direct', `${kind}.paid`);
      for (const key of ['seen', 'left', 'seen', 'paid'])
        source.publish('amq.topic', `${kind}.${key}`, Buffer.from(key));
      await source.waitForConfirms();
      await Promise.all([from.close(), to.close()]);
      const destination = { 'dest-uri': kind === 'local' ? 'amqp://' : uri, 'dest-exchange': 'amq.direct' };
      const value = { 'src-uri': 'amqp://', 'src-queue': name, 'src-prefetch-count': 3, ...destination };
      await shovel(name, value);
      const text = `shovel ${name} is blocked by unroutable messages with routing keys '${kind}.seen', '${kind}.left'`;
      const problems = async () => (await http.ask('GET', '/api/warren/attention')).text;
      await eventually('the warning', async () => (await problems()).includes(text));
      expect(await problems()).toContain('dest-unroutable');
      await put(name, { ...value, 'dest-unroutable': 'drop' });
      expect(await drain(cluster, `${name}-paid`, 1)).toEqual(['paid']);
      expect(await untilState(name, 'running')).toMatchObject({ dropped: 3 });
    },
  );

  it.each(['here', 'there'])(
    'keeps the messages of an exchange %s while it is paused, follows a new key, and deletes its queue with its definition',
    async side => {
      const [from, to] = side === 'here' ? [here, there] : [there, here];
      const uris =
        side === 'here' ? { 'src-uri': 'amqp://', 'dest-uri': uri } : { 'src-uri': uri, 'dest-uri': 'amqp://' };
      const name = `lasting-${side}`;
      const value = { ...uris, 'src-exchange': 'amq.direct', 'src-exchange-key': 'a', 'dest-queue': name };
      await shovel(name, value);
      await untilState(name, 'running');
      const api = new HttpTestClient(from.ports[0]!.management);
      const own = async () =>
        (await api.get<readonly { name: string }[]>('/api/queues')).filter(one =>
          one.name.startsWith(`shovel-${name}-`),
        );
      const channel = await (await from.connect('guest')).createChannel();
      const hasConsumer = async () => (await channel.checkQueue((await own())[0]!.name)).consumerCount > 0;
      await eventually('its consumer', hasConsumer);
      await http.ask('PUT', `/api/shovels/vhost/%2F/${name}/pause`);
      await eventually('the end of its consumer', async () => !(await hasConsumer()));
      const message = { routing_key: 'a', properties: {}, payload: 'kept', payload_encoding: 'string' };
      await api.ask('POST', '/api/exchanges/%2F/amq.direct/publish', message);
      await expect.poll(own).toMatchObject([{ durable: true, messages: 1 }]);
      expect(await http.get(`/api/warren/shovels/%2F/${name}/removal`)).toMatchObject({ messages: 1 });
      expect((await http.ask('DELETE', `/api/parameters/shovel/%2F/${name}?shown=0`)).status).toBe(409);
      await put(name, { ...value, 'src-exchange-key': 'b' });
      expect(await drain(to, name, 1)).toEqual(['kept']);
      const bindings = `/api/bindings/%2F/e/amq.direct/q/${(await own())[0]!.name}`;
      await expect.poll(() => api.get(bindings)).toMatchObject([{ routing_key: 'b' }]);
      await http.ask('DELETE', `/api/parameters/shovel/%2F/${name}`);
      await eventually('the end of its queue', async () => (await own()).length === 0);
    },
  );

  it('is refused if its user may not declare a durable queue there, also after an import', async () => {
    const api = new HttpTestClient(there.ports[0]!.management);
    await api.ask('PUT', '/api/users/narrow', { password: 'narrow', tags: '' });
    await api.ask('PUT', '/api/permissions/%2F/narrow', { configure: '^amq', write: '^amq', read: '^amq' });
    const source = { 'src-uri': uri.replace('guest:guest', 'narrow:narrow'), 'src-exchange': 'amq.fanout' };
    const target = { 'dest-uri': 'amqp://', 'dest-queue': 'narrow' };
    expect(
      await http.ask('PUT', '/api/parameters/shovel/%2F/narrow', { value: { ...source, ...target } }),
    ).toMatchObject({
      status: 400,
      text: expect.stringContaining("may not declare the queue 'shovel-narrow-"),
    });
    const parameters = [{ vhost: '/', component: 'shovel', name: 'narrow', value: { ...source, ...target } }];
    await http.ask('POST', '/api/definitions', { parameters });
    expect((await put('narrow', { ...source, ...target })).status).toBe(400);
    expect((await http.ask('DELETE', '/api/parameters/shovel/%2F/narrow')).status).toBe(204);
  });

  it.each(['here', 'there'])('goes on after its exchange %s was deleted and declared again', async side => {
    const [cluster, from] = side === 'here' ? [here, 'amqp://'] : [there, uri];
    const name = `again-${side}`;
    const client = await cluster.connect('guest');
    const channel = await client.createConfirmChannel();
    await channel.assertExchange(name, 'fanout');
    await shovel(name, { 'src-uri': from, 'src-exchange': name, 'dest-uri': 'amqp://', 'dest-queue': name });
    await untilState(name, 'running');
    await channel.deleteExchange(name);
    await channel.assertExchange(name, 'fanout');
    const api = new HttpTestClient(cluster.ports[0]!.management);
    await eventually(
      'the binding',
      async () => (await api.get<unknown[]>(`/api/exchanges/%2F/${name}/bindings/source`)).length > 0,
    );
    channel.publish(name, '', Buffer.from('later'));
    expect(await drain(here, name, 1)).toEqual(['later']);
    await http.ask('DELETE', `/api/parameters/shovel/%2F/${name}`);
    await client.close();
  });

  it('takes from an exchange, and adds what is asked for', async () => {
    const source = { 'src-uri': uri, 'src-exchange': 'amq.topic', 'src-exchange-key': 'a.#' };
    const more = { 'dest-add-forward-headers': true, 'dest-publish-properties': { app_id: 'shovelled' } };
    await shovel('exchange', { ...source, 'dest-uri': 'amqp://', 'dest-queue': 'topics', ...more });
    await untilState('exchange', 'running');
    const publisher = await (await there.connect('guest')).createConfirmChannel();
    const channel = await (await here.connect('guest')).createChannel();
    // Nothing tells when its queue is bound and consumed from.
    const message = await eventually('a message to arrive', async () => {
      publisher.publish('amq.topic', 'a.b', Buffer.from('x'));
      await publisher.waitForConfirms();
      return channel.get('topics', { noAck: true });
    });
    expect(message.properties).toMatchObject({
      appId: 'shovelled',
      headers: {
        'x-shovelled': [
          { 'shovel-name': 'exchange', 'src-exchange': 'amq.topic', 'src-uri': expect.not.stringMatching('guest') },
        ],
      },
    });
  });

  it('says why it cannot begin, without the password, and goes on when it can', async () => {
    const wrong = uri.replace('guest:guest', 'eve:s3cret');
    const value = { 'src-uri': 'amqp://', 'src-queue': 'q', 'dest-uri': wrong, 'dest-queue': 'q' };
    await shovel('refused', value);
    const refused = await eventually('a reason', async () => {
      const row = await rowOf('refused');
      return row?.reason?.includes('ACCESS_REFUSED') && row;
    });
    expect(refused.state).toBe('starting');
    expect(JSON.stringify([await http.get('/api/shovels'), here.warnings])).not.toMatch(/s3cret/);
    expect((await put('refused', { ...value, 'dest-uri': uri })).status).toBe(204);
    await untilState('refused', 'running');
  });

  it('is paused, resumed and started again', async () => {
    const path = '/api/shovels/vhost/%2F/pull';
    expect((await http.ask('PUT', `${path}/pause`)).status).toBe(204);
    // Tools that know RabbitMQ's states alone list no shovel if one has another, or no node.
    const paused = { state: 'terminated', node: expect.stringMatching(/^rabbit@/) };
    expect(await untilState('pull', 'paused')).toMatchObject({
      ...paused,
      reason: expect.stringContaining('warren shovels resume'),
    });
    await fill(there, 'orders', ['while it pauses']);
    await http.ask('PUT', `${path}/resume`);
    expect(await drain(here, 'taken', 1)).toEqual(['while it pauses']);
    expect((await http.ask('DELETE', `${path}/restart`)).status).toBe(204);
    expect((await http.ask('DELETE', '/api/shovels/vhost/%2F/none/restart')).status).toBe(404);
  });
});

/** A client that reads and writes properties as bytes. */
async function openRaw(port: number, delivered: (message: PumpedMessage) => void): Promise<AmqpChannel> {
  const address = valueOrError(parseAmqpAddress(`amqp://127.0.0.1:${port}`)) as RemoteAddress;
  const nothing = (): void => {};
  const listener = { returned: nothing, decided: nothing, blocked: nothing, ended: nothing };
  const reach = reachAlone({ clock: new SystemClock(), name: 'raw', version: '1' });
  const channel = await reach(address, { ...listener, delivered: (_, message) => delivered(message) });
  if (!channel.ok) throw new Error(channel.error);
  return channel.value;
}

it('leaves its temporary queue after an upgrade, when its user may use the durable one and all messages are settled', async () => {
  const api = new HttpTestClient(there.ports[0]!.management);
  const permit = (pattern: string, more = {}) =>
    api.ask('PUT', '/api/permissions/%2F/upgraded', { configure: pattern, write: pattern, read: pattern, ...more });
  await api.ask('PUT', '/api/users/upgraded', { password: 'upgraded', tags: '' });
  await permit('^amq');
  const from = { 'src-uri': uri.replace('guest:guest', 'upgraded:upgraded'), 'src-exchange': 'amq.direct' };
  const value = { ...from, 'src-exchange-key': 'up', 'src-prefetch-count': 1, 'dest-uri': uri, 'dest-queue': 'up' };
  const { source } = definitionIn(JSON.stringify(value))!;
  let isUpgraded = false;
  const never = () => false;
  const states = { isStopped: never, isDeleted: never, keepsMessages: never, isUpgraded: () => isUpgraded };
  const own = { name: 'shovel-up', mayBeTemporary: true, ...states };
  const taken: TakenMessage[] = [];
  const lost: string[] = [];
  const listener = { taken: (one: TakenMessage) => void taken.push(one), lost: (why: string) => void lost.push(why) };
  const reach = reachAlone({ clock: new SystemClock(), name: 'upgraded', version: '1' });
  const open = async () =>
    valueOrError(
      await openRemoteSource(reach, source.addresses[0] as RemoteAddress, source, listener, false, own),
    ) as PumpSource;
  const publish = (payload: string) =>
    api.ask('POST', '/api/exchanges/%2F/amq.direct/publish', {
      routing_key: 'up',
      properties: {},
      payload,
      payload_encoding: 'string',
    });
  const first = await open();
  /** Makes ten checks, and returns the queues that are bound. */
  const check = async (): Promise<string> => {
    let bindings: readonly { routing_key: string; destination: string }[] = [];
    for (let i = 0; i < 10 && lost.length === 0; i++) {
      first.rebind!();
      bindings = await api.get('/api/exchanges/%2F/amq.direct/bindings/source');
    }
    return bindings.flatMap(one => (one.routing_key === 'up' ? one.destination : [])).join();
  };
  first.start();
  await publish('1');
  isUpgraded = true;
  for (const missing of ['configure', 'write', 'read']) {
    await permit('^(amq|shovel-)', { [missing]: '^amq' });
    const restarted = await open();
    expect(restarted, missing).toMatchObject({ awaitedQueue: own.name });
    restarted.close();
  }
  await eventually('the end of those queues', async () => /^amq.gen-[^,]+$/.test(await check()));
  expect(await check()).toMatch(/^amq.gen-[^,]+$/);
  await publish('2');
  await permit('^(amq|shovel-)');
  await eventually('the new binding', async () => (await check()) === own.name);
  await publish('3');
  for (const i of [0, 1]) {
    const { tag } = await eventually('a message', () => taken[i]);
    await check();
    expect(lost).toEqual([]);
    first.settle(tag);
  }
  await eventually('the end of the source', () => check().then(() => lost.length > 0));
  await publish('4');
  const second = await open();
  expect(second.awaitedQueue).toBeUndefined();
  second.start();
  for (const i of [2, 3]) second.settle((await eventually('a message', () => taken[i])).tag);
  second.close();
  expect(taken.map(({ body }) => Buffer.concat(body).toString())).toEqual(['1', '2', '3', '4']);
});

it('a message with every property and each type of header arrives byte for byte', async () => {
  const values: readonly FieldValue[] = [
    { type: 'boolean', value: true },
    { type: 'int8', value: -1 },
    { type: 'uint8', value: 255 },
    { type: 'int16', value: -2 },
    { type: 'uint16', value: 2 },
    { type: 'int32', value: 3 },
    { type: 'uint32', value: 4 },
    { type: 'int64', value: 5n },
    { type: 'float', value: 0.5 },
    { type: 'double', value: 0.25 },
    { type: 'decimal', scale: 2, value: 314 },
    { type: 'string', value: 'é' },
    { type: 'bytes', value: new Uint8Array([0, 255]) },
    { type: 'timestamp', value: 1n },
    { type: 'array', value: [{ type: 'void' }] },
    { type: 'table', value: new Map([['reason', { type: 'string', value: 'rejected' }]]) },
    { type: 'void' },
  ];
  // The count comes last in what was published, which changes no more.
  const death: FieldValue = {
    type: 'table',
    value: new Map<string, FieldValue>([
      ['reason', { type: 'string', value: 'expired' }],
      ['queue', { type: 'string', value: 'elsewhere' }],
      ['count', { type: 'int64', value: 2n }],
    ]),
  };
  const properties = encodeProperties({
    contentType: 'text/plain',
    contentEncoding: 'utf-8',
    headers: [...values.map(value => [value.type, value] as const), ['x-death', { type: 'array', value: [death] }]],
    deliveryMode: 2,
    priority: 3,
    correlationId: 'c',
    replyTo: 'r',
    expiration: '3600000',
    messageId: 'm',
    timestamp: 7n,
    type: 't',
    userId: 'guest',
    appId: 'a',
    clusterId: 'k',
  });
  const body = new Uint8Array(300_000).fill(7);
  const got: PumpedMessage[] = [];
  const target = await openRaw(here.ports[0]!.amqp, message => got.push(message));
  const source = await openRaw(there.ports[0]!.amqp, () => {});
  const declared = { passive: false, durable: true, exclusive: false, autoDelete: false, noWait: false };
  for (const [client, queue] of [
    [source, 'whole'],
    [target, 'whole-copy'],
  ] as const) {
    await client.ask({ name: 'queue.declare', queue, ...declared, arguments: new Map() });
  }
  const consumer = { consumerTag: '', noLocal: false, noAck: true, exclusive: false, noWait: false };
  await target.ask({ name: 'basic.consume', queue: 'whole-copy', ...consumer, arguments: new Map() });
  source.publish({ exchange: '', routingKey: 'whole', properties, body: [body], bodyBytes: body.length });
  // There, and back again through a third queue.
  await shovel('whole-1', { 'src-uri': uri, 'src-queue': 'whole', 'dest-uri': 'amqp://', 'dest-queue': 'whole-way' });
  await shovel('whole-2', {
    'src-uri': 'amqp://',
    'src-queue': 'whole-way',
    'dest-uri': uri,
    'dest-queue': 'whole-back',
  });
  await shovel('whole-3', {
    'src-uri': uri,
    'src-queue': 'whole-back',
    'dest-uri': 'amqp://',
    'dest-queue': 'whole-copy',
  });
  const message = await eventually('the message', () => got[0]);
  expect(Buffer.compare(message.properties, properties)).toBe(0);
  expect(Buffer.compare(message.body[0]!, body)).toBe(0);
  source.close();
  target.close();
});

it('carries jobs to the job queue of another cluster, and makes messages without a delivery mode persistent', async () => {
  const [near, far] = [await clientOf(here.ports[0]!), await clientOf(there.ports[0]!)];
  await far.jobs('payments', TWO_ATTEMPTS);
  await publishJobs(await near.jobs('payments'));
  await shovel('payments', {
    'src-uri': 'amqp://',
    'src-queue': 'payments',
    'dest-uri': uri,
    'dest-queue': 'payments',
  });
  await expectJobsToRun(far, 'payments');
  await fill(here, 'payments', ['{}']);
  const channel = await (await there.connect('guest')).createChannel();
  expect(await eventually('the message', () => channel.get('payments'))).toMatchObject({
    properties: { deliveryMode: 2 },
  });
});
