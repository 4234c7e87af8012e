import type { Channel, ChannelModel } from 'amqplib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

type Row = Readonly<Record<string, unknown>>;

let cluster: RunningCluster;
let http: HttpTestClient;
let mine: HttpTestClient;
let connections: readonly ChannelModel[];
let channel: Channel;

beforeAll(async () => {
  cluster = await RunningCluster.start(3);
  http = new HttpTestClient(cluster.ports[0]!.management!);
  mine = new HttpTestClient(cluster.ports[1]!.management!, 'joe:joe');
  const administration = cluster.administration();
  await administration.putUser({ user: 'joe', password: { clear: 'joe' }, tags: ['management'] });
  await administration.setPermissions({ user: 'joe', vhost: '/', configure: '.*', write: '.*', read: '.*' });
  connections = [await cluster.connect('guest', { node: 0 }), await cluster.connect('joe', { node: 2 })];
  channel = await connections[1]!.createConfirmChannel();
  await channel.prefetch(7);
  await channel.assertQueue('q');
  for (let i = 0; i < 3; i++) channel.sendToQueue('q', Buffer.from('x'));
  let left = 1;
  await channel.consume('q', message => left-- > 0 && channel.ack(message!), { consumerTag: 'tag' });
});

afterAll(() => cluster.stop());

it('lists the clients of every node, and to those who may not watch their own', async () => {
  const all = await http.get<Row[]>('/api/connections');
  expect(all.map(({ user, node }) => [user, node]).sort()).toEqual([
    ['guest', 'rabbit@node-0'],
    ['joe', 'rabbit@node-2'],
  ]);
  const [own, ...others] = await mine.get<Row[]>('/api/connections');
  expect(others).toEqual([]);
  const { amqp } = cluster.ports[2]!;
  expect(own).toMatchObject({
    name: expect.stringMatching(new RegExp(`^127\\.0\\.0\\.1:\\d+ -> 127\\.0\\.0\\.1:${amqp}$`)),
    protocol: 'AMQP 0-9-1',
    state: 'running',
    channels: 1,
    peer_host: '127.0.0.1',
    port: amqp,
    ssl: false,
    client_properties: { product: 'amqplib' },
  });
  expect(own!.recv_oct).toBeGreaterThan(100);
  const path = `/api/connections/${encodeURIComponent(own!.name as string)}`;
  expect(await http.get(path)).toMatchObject({ name: own!.name, user: 'joe' });
  // As in a form: `quote_plus` of Python writes it so.
  expect(await http.get(path.replaceAll('%20', '+'))).toMatchObject({ name: own!.name });
  expect(await http.get(`${path}/channels`)).toMatchObject([{ name: `${own!.name} (1)` }]);
  expect(await http.get('/api/connections/username/joe')).toHaveLength(1);
});

it('counts the messages of a channel', async () => {
  const rows = (): Promise<Row[]> => mine.get('/api/channels');
  await expect.poll(rows).toMatchObject([
    {
      number: 1,
      user: 'joe',
      consumer_count: 1,
      prefetch_count: 7,
      messages_unacknowledged: 2,
      confirm: true,
      message_stats: { publish: 3, confirm: 3, deliver: 3, deliver_get: 3, ack: 1, deliver_no_ack: 0 },
    },
  ]);
  const [row] = await rows();
  expect(await http.get(`/api/channels/${encodeURIComponent(row!.name as string)}`)).toMatchObject({
    number: 1,
    consumer_details: [{ prefetch_count: 7 }],
  });
});

it('tells of consumers who they are, and of which queue', async () => {
  expect(await http.get('/api/consumers/%2F')).toMatchObject([
    {
      consumer_tag: 'tag',
      queue: { name: 'q', vhost: '/' },
      ack_required: true,
      messages_unacknowledged: 2,
      active: true,
      channel_details: { number: 1, user: 'joe', node: 'rabbit@node-2' },
    },
  ]);
});

it('tells since when a client has the oldest message that it has not acknowledged', async () => {
  const since = await eventually('a look at the consumer', async () => {
    const [row] = await http.get<Row[]>('/api/consumers');
    return row!.unacknowledged_since as string | undefined;
  });
  expect(Math.abs(Date.now() - Date.parse(since))).toBeLessThan(60_000);
  const { consumer_details: consumers } = await http.get<{ consumer_details: Row[] }>('/api/queues/%2F/q');
  expect(consumers[0]).toMatchObject({ messages_unacknowledged: 2, unacknowledged_since: expect.any(String) });
});

describe('a connection', () => {
  it('is closed by its user or an administrator, who may say why', async () => {
    const [guest] = (await http.get<Row[]>('/api/connections')).filter(({ user }) => user === 'guest');
    const path = `/api/connections/${encodeURIComponent(guest!.name as string)}`;
    expect((await mine.ask('DELETE', path)).status).toBe(401);
    const closed = new Promise(resolve => connections[0]!.once('close', resolve));
    expect((await http.ask('DELETE', path, undefined, { 'x-reason': 'time to go' })).status).toBe(204);
    expect((await http.ask('DELETE', path)).status).toBe(404);
    expect(String(await closed)).toContain('time to go');
  });
});

it('adds up what all nodes have done, and how it was', async () => {
  const overview = (query = ''): Promise<Record<string, Row>> => http.get(`/api/overview${query}`);
  expect(await overview()).toMatchObject({
    message_stats: { publish: 3, confirm: 3, deliver_get: 3, ack: 1 },
    queue_totals: { messages: 2, messages_unacknowledged: 2 },
    churn_rates: { connection_created: 2, queue_declared: 1, queue_created: 1 },
  });
  const query = '?lengths_age=60&lengths_incr=5&msg_rates_age=60&msg_rates_incr=5';
  const samples = async (): Promise<unknown> => {
    const { queue_totals, message_stats } = await overview(query);
    const [lengths, rates] = [queue_totals!.messages_details, message_stats!.publish_details] as Row[];
    return [lengths!.samples, rates!.samples].map(all => (all as Row[] | undefined)?.[0]?.sample);
  };
  await expect.poll(samples).toEqual([2, 3]);
  const { status } = await http.ask('GET', '/api/overview?lengths_age=6000&lengths_incr=5');
  expect(status).toBe(400);
  expect(await overview('?lengths_age=x&lengths_incr=5')).toHaveProperty('queue_totals');
  // The first sample of a node's memory comes some seconds after its start.
  const memory = async (): Promise<unknown> =>
    (await http.get<Row[]>('/api/nodes?node_stats_age=60&node_stats_incr=5'))[0]!.mem_used_details;
  await expect.poll(memory).toHaveProperty('samples');
});

it('a connection that is closed has left the list when the answer comes, whichever node it was on', async () => {
  const names = async () => (await http.get<Row[]>('/api/connections')).map(({ name }) => name as string);
  const before = await names();
  for (const node of [0, 1, 2, 0, 1, 2]) {
    const client = await cluster.connect('guest', { node });
    // It ends with its connection, which takes a word of the whole cluster.
    await (await client.createChannel()).assertQueue('', { exclusive: true });
    const own = await eventually('the connection to be listed', async () =>
      (await names()).find(name => !before.includes(name)),
    );
    expect((await http.ask('DELETE', `/api/connections/${encodeURIComponent(own)}`)).status).toBe(204);
    expect(await names()).toEqual(before);
  }
});

it('has the flags, name and memory that tools ask for', async () => {
  expect(await http.get('/api/feature-flags')).toContainEqual(
    expect.objectContaining({ name: 'stream_queue', state: 'enabled' }),
  );
  const name = await http.get('/api/cluster-name');
  expect((await http.ask('PUT', '/api/cluster-name', name)).status).toBe(204);
  // A node that is busy does not say at once.
  const memory = (): Promise<unknown> => http.get('/api/nodes/node-1/memory');
  await expect.poll(memory).toMatchObject({ memory: { total: { rss: expect.any(Number) } } });
});

it('lists what is known while a node is down', async () => {
  await cluster.nodes[2]!.stop();
  const nodes = (): Promise<Row[]> => http.get('/api/nodes?columns=name,running');
  await expect.poll(nodes).toContainEqual({ name: 'rabbit@node-2', running: false });
  expect((await http.ask('GET', '/api/queues')).status).toBe(200);
  expect(await http.get('/api/connections')).toEqual([]);
});
