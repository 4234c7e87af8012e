import { once } from 'node:events';
import { type ConsumeMessage, connect } from 'amqplib';
import { afterAll, beforeAll, it, type TestContext } from 'vitest';
import type { ClusterStatus } from '../../src/http-api/cluster.ts';
import type { LeasedDeliveries, LeaseRow } from '../../src/http-api/queues.ts';
import { CLOSED_LEASE_MS, LEASE_MS } from '../../src/message/job-lease.ts';
import { startCutProxy } from '../harness/clients/cut-proxy.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { RawClient, spoken } from '../harness/clients/raw-amqp-client.ts';
import { Renewer } from '../harness/clients/renewer.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually, nowMs } from '../harness/waiting.ts';

let cluster: RunningCluster;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
});
afterAll(() => cluster?.stop());

const http = (user = 'guest') => new HttpTestClient(cluster.ports[2]!.management!, `${user}:${user}`);
const post = (body: object, user?: string, vhost = '%2F') =>
  http(user).ask('POST', `/api/warren/leases/${vhost}`, body);
const leasesOf = (queue: string) => http().get<LeaseRow[]>(`/api/warren/queues/%2F/${queue}/leases`);
const stateOf = async (id: string) =>
  (await http().get<{ states: object[] }>(`/api/warren/messages/%2F/${id}`)).states[0];

async function leased(deliveries: readonly object[], ask = false): Promise<string[]> {
  const { status, json } = await post({ deliveries, ask });
  if (status !== 200) throw new Error(JSON.stringify(json));
  return (json as LeasedDeliveries).leased.map(({ receipt }) => receipt);
}

/** A worker behind a proxy holds all jobs of a new queue. Their ids are the queue's name with a number. */
async function holding(
  { onTestFinished }: TestContext,
  queue: string,
  count: number,
  settings = {},
  { heartbeat = 0, exclusive = false, noAck = false, user = 'guest', more = {} } = {},
) {
  const other = await (await cluster.connect('guest')).createConfirmChannel();
  await other.assertQueue(queue, { arguments: { 'x-track': '1h', ...settings } });
  for (let i = 0; i < count; i++)
    other.sendToQueue(queue, Buffer.from('job'), { messageId: `${queue}-${i}`, headers: { 'x-receipt': 'copied' } });
  await other.waitForConfirms();
  const proxy = await startCutProxy(cluster.ports[1]!.amqp);
  onTestFinished(proxy.close);
  const connection = await connect(`amqp://${user}:${user}@${proxy.address}?heartbeat=${heartbeat}`, {
    clientProperties: { connection_name: 'mailer' },
  });
  const channel = await connection.on('error', () => {}).createChannel();
  const held: ConsumeMessage[] = [];
  const { consumerTag } = await channel.consume(queue, message => message && held.push(message), {
    arguments: { 'x-lease': true, ...more },
    exclusive,
    noAck,
  });
  await eventually('the deliveries', () => held.length === count);
  const receipts = held.map(({ properties }) => properties.headers!['x-receipt'] as string);
  const cut = async () => {
    proxy.cut();
    await eventually('the lease', async () => (await leasesOf(queue)).length === 1);
  };
  const ready = async () => (await other.checkQueue(queue)).messageCount;
  return { proxy, connection, channel, consumerTag, held, receipts, cut, ready, other };
}

it.concurrent('settles the deliveries of a lost connection at another node, with each outcome', async context => {
  const { expect } = context;
  const { channel, held, receipts, cut, ready, other } = await holding(context, 'mails', 8, {
    'x-consumer-timeout': 90_000,
  });
  const [acked, runs, done, failed, requeued, released, _forgotten, neutral] = receipts;
  channel.ack(held[0]!);
  await expect.poll(() => stateOf('mails-0')).toMatchObject({ state: 'done' });
  await cut();
  expect(await leasesOf('mails')).toMatchObject([{ worker: 'mailer', messages: 7 }]);
  const deliveries = [
    { receipt: acked, outcome: 'requeue' },
    { receipt: runs },
    { receipt: done, outcome: 'ack', result: btoa('"sent"') },
    { receipt: failed, outcome: 'reject', reason: 'no such address' },
    { receipt: requeued, outcome: 'requeue', progress: 'half' },
    { receipt: released, outcome: 'release' },
    { receipt: neutral, outcome: 'neutral' },
  ];
  for (const _repeat of [1, 2])
    expect((await post({ deliveries })).json).toEqual({ leased: [{ receipt: runs, timeout_ms: 90_000 }] });
  expect([await ready(), await leasesOf('mails')]).toMatchObject([3, [{ job_ids: ['mails-1'] }]]);
  expect(await Promise.all([2, 3, 7].map(i => stateOf(`mails-${i}`)))).toMatchObject([
    { state: 'done' },
    { state: 'failed', reason: 'no such address', worker: 'mailer' },
    { state: 'done' },
  ]);
  expect((await http().ask('GET', '/api/warren/results/%2F/mails/mails-2')).json).toMatchObject({
    results: [{ content_type: 'application/json' }],
  });
  await leased([{ receipt: runs, outcome: 'ack' }]);
  expect([await leasesOf('mails'), await leased([{ receipt: runs }]), await ready()]).toEqual([[], [], 3]);
  expect(await other.get('mails')).toMatchObject({ properties: { headers: { 'x-progress': 'half' } } });
});

it.concurrent('changes nothing when a worker asks, and tells it when its lease has begun', async context => {
  const { receipts, cut, other } = await holding(context, 'asked', 2);
  const some = [{ receipt: receipts[0] }];
  context.expect(await leased(some, true)).toEqual([]);
  context.expect(await other.checkQueue('asked')).toMatchObject({ consumerCount: 1, messageCount: 0 });
  await cut();
  await context.expect.poll(() => leased(some, true), { timeout: 4_000 }).toEqual([receipts[0]]);
  context.expect(await leasesOf('asked')).toMatchObject([{ messages: 2 }]);
});

it.concurrent('keeps the deliveries of a cancelled consumer, and of one whose node has noticed nothing', async context => {
  const cancelled = await holding(context, 'cancelled', 1);
  const { proxy, receipts } = await holding(context, 'unnoticed', 1);
  await cancelled.channel.cancel(cancelled.consumerTag);
  await cancelled.cut();
  proxy.freeze(true);
  const all = [...cancelled.receipts, ...receipts];
  context.expect(await leased(all.map(receipt => ({ receipt })))).toEqual(all);
});

it.concurrent('ends the short lease of a dead worker, and counts the attempt', async context => {
  const { proxy } = await holding(context, 'poison', 1, { 'x-delivery-limit': 0 });
  const { shard } = await http().get<{ shard: number }>('/api/queues/%2F/poison');
  const termOfShard = async () =>
    (await http().get<ClusterStatus>('/api/warren/cluster')).shards.find(({ id }) => id === shard)!.term;
  const term = await termOfShard();
  const cutMs = nowMs();
  proxy.cut();
  await context.expect.poll(() => stateOf('poison-0')).toMatchObject({ state: 'failed' });
  const tookMs = nowMs() - cutMs;
  context.expect(tookMs).toBeGreaterThan(4_000);
  // A busy machine can cause an election, and a new leader lets each lease begin again with its full length.
  const limitMs = (await termOfShard()) === term ? 20_000 : 20_000 + 2 * LEASE_MS;
  context.expect(tookMs).toBeLessThan(limitMs);
});

it.concurrent('starts the long lease when heartbeats are missed, because the worker may live', async context => {
  const { proxy } = await holding(context, 'silent', 1, {}, { heartbeat: 1 });
  proxy.freeze(true);
  const lease = await eventually('the lease', async () => (await leasesOf('silent'))[0]);
  context.expect(lease.left_ms).toBeGreaterThan(CLOSED_LEASE_MS);
});

it.concurrent('keeps the lease of a delivery whose queue has moved to another shard since', async context => {
  const { receipts, cut, ready, other } = await holding(context, 'moved', 2, { 'x-track': undefined });
  await eventually('the move', async () => (await http().ask('PUT', '/api/queues/%2F/moved/relocate')).status < 300);
  await cut();
  const deliveries = receipts.map(receipt => ({ receipt }));
  context.expect([await leased(deliveries, true), await leased(deliveries)]).toEqual([receipts, receipts]);
  await leased([{ receipt: receipts[0], outcome: 'ack' }]);
  context.expect([await leasesOf('moved'), await ready()]).toEqual([[], 1]);
  context.expect(await other.get('moved')).toMatchObject({ properties: { messageId: 'moved-1' } });
});

it.concurrent('starts the lease at the acknowledgement timeout only for a consumer that asks for that', async context => {
  const timedOut = async (queue: string, more: object) => {
    const worker = await holding(context, queue, 2, { 'x-consumer-timeout': 2_000 }, { more });
    await new Promise(resolve => worker.channel.on('error', resolve));
    return worker;
  };
  const [kept, plain] = await Promise.all([timedOut('overdue', { 'x-lease-at-timeout': true }), timedOut('late', {})]);
  await context.expect.poll(plain.ready).toBe(2);
  const [overdue, runs] = kept.receipts;
  context.expect(await leased([{ receipt: overdue, outcome: 'requeue' }, { receipt: runs }])).toEqual([runs]);
  context.expect(await kept.ready()).toBe(1);
});

it.concurrent('starts no lease when the worker or an operator closes the connection', async context => {
  const [own, dismissed] = [await holding(context, 'closed', 1), await holding(context, 'dismissed', 1)];
  await own.connection.close();
  context.expect([await own.ready(), await leased([{ receipt: own.receipts[0] }])]).toEqual([1, []]);
  type Consumer = { queue: { name: string }; channel_details: { connection_name: string } };
  const consumers = await http().get<Consumer[]>('/api/consumers/%2F');
  const name = consumers.find(({ queue }) => queue.name === 'dismissed')!.channel_details.connection_name;
  await http().ask('DELETE', `/api/connections/${encodeURIComponent(name)}`);
  await context.expect.poll(dismissed.ready).toBe(1);
  context.expect(await leased([{ receipt: dismissed.receipts[0] }])).toEqual([]);
});

it.concurrent('has a lease for the very first delivery', async ({ expect, onTestFinished }) => {
  const other = await (await cluster.connect('guest')).createConfirmChannel();
  await other.assertQueue('first');
  for (let round = 0; round < 9; round++) {
    other.sendToQueue('first', Buffer.from('job'));
    await other.waitForConfirms();
    const proxy = await startCutProxy(cluster.ports[round % 3]!.amqp);
    onTestFinished(proxy.close);
    const connection = await connect(`amqp://${proxy.address}`, { noDelay: true });
    const channel = await connection.on('error', () => {}).createChannel();
    const receipt = await new Promise(resolve => {
      const take = (message: ConsumeMessage | null) => resolve(message!.properties.headers!['x-receipt']);
      void channel.consume('first', take, { arguments: { 'x-lease': true } });
    });
    proxy.cut();
    await eventually('the lease', async () => (await leasesOf('first')).length === 1);
    expect(await leased([{ receipt }])).toEqual([receipt]);
    await leased([{ receipt, outcome: 'ack' }]);
  }
});

it.concurrent('gives an empty receipt to a consumer that cannot have a lease', async context => {
  context.expect((await holding(context, 'alone', 1, {}, { exclusive: true })).receipts).toEqual(['']);
  context.expect((await holding(context, 'automatic', 1, {}, { noAck: true })).receipts).toEqual(['']);
});

it.concurrent.for([8_192, 131_072])(
  'gives its own receipt or none to a message whose headers nearly fill a frame of %i bytes',
  async (frameMax, { expect, onTestFinished }) => {
    const queue = `filled-${frameMax}`;
    const connection = await connect(`amqp://127.0.0.1:${cluster.ports[1]!.amqp}?frameMax=${frameMax}`);
    onTestFinished(() => connection.close());
    const channel = await connection.createChannel();
    await channel.assertQueue(queue);
    // amqplib cannot send more than 64 KiB of headers.
    const publisher = await RawClient.open(cluster.ports[0]!.amqp);
    onTestFinished(() => publisher.end());
    for (const room of [300, 80]) {
      const headers = `x-receipt:S:copied;filler:S:${'x'.repeat(frameMax - room)}`;
      publisher.send(spoken(`1 basic.publish routingKey=${queue} headers=${headers} body=job`));
    }
    const receipts: unknown[] = [];
    await channel.consume(queue, message => receipts.push(message!.properties.headers!['x-receipt']), {
      arguments: { 'x-lease': true },
    });
    await expect.poll(() => receipts).toEqual([expect.stringContaining(queue), undefined]);
  },
);

it.concurrent('refuses a wrong, foreign or oversized renewal, which changes nothing', async context => {
  const { receipts, other } = await holding(context, 'guarded', 2);
  const [first, second] = receipts as [string, string];
  const [administration, all] = [cluster.administration(2), '.*'];
  await administration.putUser({ user: 'eve', password: { clear: 'eve' }, tags: [] });
  await administration.setPermissions({ user: 'eve', vhost: '/', configure: all, write: all, read: all });
  await http().ask('PUT', '/api/vhosts/elsewhere', {});
  const good = { receipt: first, outcome: 'ack' };
  const refusal = async (...request: Parameters<typeof post>) => {
    const { status, json } = await post(...request);
    return `${status} ${(json as { reason: string }).reason}`;
  };
  const wrong: [object, RegExp][] = [
    [{ receipt: '' }, /^400 the receipt of delivery 2 is no value of x-receipt/],
    [{ receipt: 7 }, /^400 .*must be a string/],
    [{ receipt: second.replace(/^2/, '3') }, /^401 .*was altered/],
    [{ receipt: `${second}s` }, /^401 .*was altered/],
    [{ receipt: first }, /^400 delivery 2 repeats/],
    [{ receipt: second, outcome: 'done' }, /^400 .*outcome/],
    [{ receipt: second, outcome: 'ack', result: '%' }, /^400 .*base64/],
    [{ receipt: second, result: '' }, /^400 a result needs/],
    [{ receipt: second, outcome: 'ack', content_type: 'x'.repeat(300) }, /^400 content_type has more/],
  ];
  for (const [delivery, text] of wrong) context.expect(await refusal({ deliveries: [good, delivery] })).toMatch(text);
  context.expect(await refusal({ deliveries: Array(10_001).fill(good) })).toMatch(/^400 .*at most 10000/);
  context.expect(await refusal({ deliveries: [good] }, 'eve')).toMatch(/^401 .*another user/);
  context.expect(await refusal({ deliveries: [good] }, 'guest', 'elsewhere')).toMatch(/^401 .*virtual host/);
  context.expect(await leasesOf('guarded')).toEqual([]);
  context.expect(await other.checkQueue('guarded')).toMatchObject({ consumerCount: 1, messageCount: 0 });
  context.expect(await stateOf('guarded-0')).toMatchObject({ state: 'running' });
});

it.concurrent('renews and settles over AMQP, for a user who may only read the queue', async context => {
  const { expect } = context;
  const administration = cluster.administration(2);
  await administration.putUser({ user: 'reader', password: { clear: 'reader' }, tags: [] });
  await administration.setPermissions({ user: 'reader', vhost: '/', configure: '', write: '', read: '^carried$' });
  const { receipts, cut } = await holding(context, 'carried', 2, { 'x-consumer-timeout': 90_000 }, { user: 'reader' });
  const connection = await cluster.connect('reader', { node: 2 });
  expect(connection.connection.serverProperties).toMatchObject({ capabilities: { 'warren.amq.lease': true } });
  const renewer = await Renewer.open(connection);
  await cut();
  const deliveries = [{ receipt: receipts[0], outcome: 'ack' }, { receipt: receipts[1] }];
  expect(await renewer.ask({ deliveries })).toEqual({
    status: 200,
    isConfirmed: true,
    json: { leased: [{ receipt: receipts[1], timeout_ms: 90_000 }] },
  });
  expect([await stateOf('carried-0'), await leasesOf('carried')]).toMatchObject([{ state: 'done' }, [{ messages: 1 }]]);

  const refused = once(renewer.channel, 'error');
  const ended = Buffer.from(JSON.stringify({ deliveries: [{ receipt: receipts[1], outcome: 'ack' }] }));
  renewer.channel.sendToQueue('amq.lease', ended, { replyTo: 'carried' });
  expect(String(await refused)).toMatch(/403.*exchange 'amq.default'/);
  expect(await leasesOf('carried')).toMatchObject([{ messages: 1 }]);
});

it.concurrent('sends the answer to a queue, or only confirms a renewal without reply_to', async context => {
  const { receipts, cut, other } = await holding(context, 'answered', 1);
  const { queue } = await other.assertQueue('', { exclusive: true });
  await cut();
  const renewal = (outcome?: string) =>
    Buffer.from(JSON.stringify({ deliveries: [{ receipt: receipts[0], outcome }] }));
  other.sendToQueue('amq.lease', renewal(), { replyTo: queue, correlationId: 'first' });
  const { content, properties } = await eventually('the answer', async () => (await other.get(queue)) || undefined);
  context.expect(properties).toMatchObject({ correlationId: 'first', headers: { status: 200 } });
  context.expect(JSON.parse(String(content))).toMatchObject({ leased: [{ receipt: receipts[0] }] });
  other.sendToQueue('amq.lease', renewal('ack'));
  await other.waitForConfirms();
  context.expect(await stateOf('answered-0')).toMatchObject({ state: 'done' });
});

it.concurrent('refuses a wrong, foreign or oversized renewal over AMQP, which changes nothing', async context => {
  const { expect } = context;
  const { receipts, other } = await holding(context, 'watched', 1);
  const [administration, all] = [cluster.administration(2), '.*'];
  await administration.putUser({ user: 'mallory', password: { clear: 'mallory' }, tags: [] });
  await administration.setPermissions({ user: 'mallory', vhost: '/', configure: all, write: all, read: all });
  await http().ask('PUT', '/api/vhosts/a%2Fb%3F', {});
  const good = { receipt: receipts[0], outcome: 'ack' };
  const refusal = async (request: object | string, user = 'guest', vhost = '/') => {
    const renewer = await Renewer.open(await cluster.connect(user, { node: 2, vhost }));
    const { status, json, isConfirmed } = await renewer.ask(request);
    expect(isConfirmed).toBe(false);
    return `${status} ${(json as { reason: string }).reason}`;
  };
  expect(await refusal({ deliveries: [good] }, 'mallory')).toMatch(/^401 .*another user/);
  expect(await refusal({ deliveries: [good] }, 'guest', 'a/b?')).toMatch(/^401 .*virtual host/);
  expect(await refusal({ deliveries: [good, { receipt: 7 }] })).toMatch(/^400 receipt must be a string/);
  expect(await refusal('{"deliveries": [')).toMatch(/^400 /);
  expect(await refusal('')).toBe('400 deliveries is missing');
  expect(await refusal({ deliveries: Array(10_001).fill(good) })).toMatch(/^400 .*at most 10000/);
  expect(await refusal({ deliveries: [good], more: 'x'.repeat(20_000_000) })).toMatch(/^400 .*20000000 bytes/);

  const closing = async (user: string, request: object, options = {}) => {
    const channel = await (await cluster.connect(user, { node: 2 })).createChannel();
    channel.sendToQueue('amq.lease', Buffer.from(JSON.stringify(request)), options);
    return String(await once(channel, 'error'));
  };
  expect(await closing('mallory', { deliveries: [good] })).toMatch(/403.*amq.lease: .*another user/);
  expect(await closing('guest', {})).toMatch(/406.*amq.lease: deliveries is missing/);
  const unanswerable = { replyTo: 'amq.rabbitmq.reply-to' };
  expect(await closing('guest', { deliveries: [good] }, unanswerable)).toMatch(/406.*fast reply consumer/);
  expect(await leasesOf('watched')).toEqual([]);
  expect(await other.checkQueue('watched')).toMatchObject({ consumerCount: 1, messageCount: 0 });
  expect(await stateOf('watched-0')).toMatchObject({ state: 'running' });
});

it.concurrent('leaves its messages to a queue with the name amq.lease, except those with the type of a renewal', async ({
  expect,
}) => {
  await http().ask('PUT', '/api/vhosts/imported', {});
  // No release has another way to such a queue: an import removes line breaks after it has looked for the reserved prefix.
  // Only administrators import, and their files must keep working, so this way stays open.
  const queues = [{ name: 'amq\n.lease', durable: true, auto_delete: false, arguments: {} }];
  await http().ask('POST', '/api/definitions/imported', { queues });
  const renewer = await Renewer.open(await cluster.connect('guest', { node: 2, vhost: 'imported' }));
  const { channel } = renewer;
  expect(await renewer.ask({ deliveries: [] }, 'warren.amq.lease')).toMatchObject({
    status: 200,
    json: { leased: [] },
  });
  channel.sendToQueue('amq.lease', Buffer.from('a flat'));
  await channel.waitForConfirms();
  expect(await channel.get('amq.lease')).toMatchObject({ content: Buffer.from('a flat') });
});

it.concurrent('makes a queue a job queue over AMQP, with the permissions of the HTTP API', async ({ expect }) => {
  const administration = cluster.administration(2);
  await administration.putUser({ user: 'plain', password: { clear: 'plain' }, tags: [] });
  await administration.setPermissions({ user: 'plain', vhost: '/', configure: '^a/b$', write: '.*', read: '.*' });
  const declared = async (user: string, name: string | Uint8Array) => {
    const channel = await (await cluster.connect(user, { node: 2 })).createConfirmChannel();
    channel.sendToQueue('amq.job-queue', Buffer.from(name));
    return Promise.any([channel.waitForConfirms().then(() => 'confirmed'), once(channel, 'error').then(String)]);
  };
  expect(await declared('plain', 'a/b')).toMatch(/403.*amq.job-queue: .*a\/b.failed/);
  expect(await declared('guest', 'x'.repeat(2_000))).toMatch(/406.*amq.job-queue/);
  for (const name of ['', Uint8Array.of(0xff), '€'.repeat(400)])
    expect(await declared('guest', name)).toMatch(/406.*amq.job-queue: the body must be the name of a queue/);
  expect([await declared('guest', 'a/b'), await declared('plain', 'a/b')]).toEqual(['confirmed', 'confirmed']);
  expect(await http().get('/api/queues/%2F/a%2Fb.failed')).toMatchObject({ durable: true });
});

it.concurrent('postpones a job without an attempt, and without a failure for the circuit breaker', async context => {
  const settings = { 'x-delivery-limit': 0, 'x-circuit-breaker': 2 };
  const { channel, held, other } = await holding(context, 'postponed', 4, settings);
  for (const [i, message] of held.slice(0, 4).entries()) {
    const headers = { 'x-retry-after-ms': i < 3 ? 3_600_000 : 1 };
    channel.publish('', `amq.reason.${message.fields.deliveryTag}`, Buffer.alloc(0), { type: 'neutral', headers });
    channel.reject(message, true);
  }
  await eventually('the last job', () => held.length === 5);
  other.sendToQueue('postponed', Buffer.from('job'), { messageId: 'new' });
  await eventually('a new job', () => held.length === 6);
  const later = held.slice(4).map(({ properties }) => [properties.messageId, properties.headers!['x-probe']]);
  context.expect(later).toEqual([
    ['postponed-3', undefined],
    ['new', undefined],
  ]);
  context.expect(await stateOf('postponed-0')).toMatchObject({ state: 'delayed' });
});
