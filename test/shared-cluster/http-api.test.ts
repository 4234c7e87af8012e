import { connect } from 'node:net';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

let cluster: RunningCluster;
let http: HttpTestClient;

const client = (credentials?: string): HttpTestClient => new HttpTestClient(cluster.ports[0]!.management!, credentials);

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  http = client();
  const administration = cluster.administration();
  await administration.putVhost({ vhost: 'other', description: '', tags: [] });
  for (const [user, tags] of Object.entries({ plain: [], manager: ['management'], monitor: ['monitoring'] })) {
    await administration.putUser({ user, password: { clear: user }, tags });
    await administration.setPermissions({ user, vhost: '/', configure: '^mine', write: '.*', read: '.*' });
  }
  const channel = await (await cluster.connect('guest')).createChannel();
  for (const queue of ['b', 'a', 'c d/e']) await channel.assertQueue(queue);
  channel.sendToQueue('a', Buffer.from('hello'));
  await channel.checkQueue('a');
});

afterAll(() => cluster.stop());

describe('who asks', () => {
  it.each([
    ['', 401, ''],
    ['guest:no', 401, '{"error":"not_authorized","reason":"Login failed"}'],
    ['plain:plain', 401, '{"error":"not_authorised","reason":"Not management user"}'],
  ])('as "%s" gets %i %s', async (credentials, status, text) => {
    const answer = await client(credentials).ask('GET', '/api/whoami');
    expect([answer.status, answer.text]).toEqual([status, text]);
    expect(answer.headers.has('www-authenticate')).toBe(credentials !== 'plain:plain');
  });

  it('sees what its tags allow', async () => {
    const statuses = async (user: string, path: string): Promise<number> =>
      (await client(`${user}:${user}`).ask('GET', path)).status;
    expect(await statuses('manager', '/api/nodes')).toBe(401);
    expect(await statuses('monitor', '/api/nodes')).toBe(200);
    expect(await statuses('monitor', '/api/queues/other')).toBe(401);
    expect(await statuses('monitor', '/api/vhosts/%2F')).toBe(401);
    expect(await client('manager:manager').get('/api/vhosts?columns=name')).toEqual([{ name: '/' }]);
    expect(await client('monitor:monitor').get('/api/vhosts?columns=name')).toEqual([{ name: '/' }, { name: 'other' }]);
    expect(await client('manager:manager').get('/api/overview')).not.toHaveProperty('listeners');
    expect(await client('manager:manager').get('/api/user-limits')).toEqual([]);
    expect(await statuses('manager', '/api/user-limits/manager')).toBe(200);
    expect(await statuses('manager', '/api/user-limits/guest')).toBe(401);
  });
});

it('tells totals of the virtual hosts that a user can open', async () => {
  const guest = client('guest:guest');
  await cluster
    .administration()
    .setPermissions({ user: 'guest', vhost: 'other', configure: '.*', write: '.*', read: '.*' });
  expect((await guest.ask('PUT', '/api/queues/other/hidden', {})).status).toBe(201);
  for (let i = 0; i < 3; i++) {
    const message = { properties: {}, routing_key: 'hidden', payload: 'x', payload_encoding: 'string' };
    await guest.ask('POST', '/api/exchanges/other/amq.default/publish', message);
  }
  const totalsOf = async (user: string): Promise<unknown> => {
    const { queue_totals: totals, object_totals: objects } = await client(`${user}:${user}`).get<{
      readonly queue_totals: { readonly messages: number };
      readonly object_totals: { readonly queues: number; readonly connections: number };
    }>('/api/overview');
    return [totals.messages, objects.queues, objects.connections];
  };
  await eventually(
    'the messages to be counted',

    async () => ((await totalsOf('monitor')) as number[])[0] === 4,
  );
  expect(await totalsOf('monitor')).toEqual([4, expect.any(Number), 1]);
  expect(await totalsOf('manager')).toEqual([1, 3, 0]);
  await guest.ask('DELETE', '/api/queues/other/hidden');
});

describe('lists', () => {
  const names = async (path: string): Promise<unknown> =>
    (await http.get<{ readonly name: string }[]>(path)).map(({ name }) => name);

  it('are sorted by name, or as asked', async () => {
    expect(await names('/api/queues')).toEqual(['a', 'b', 'c d/e']);
    expect(await names('/api/queues/%2F/?sort=messages&sort_reverse=true')).toEqual(['a', 'c d/e', 'b']);
    expect(await names('/api/queues?sort=no.such')).toEqual(['a', 'b', 'c d/e']);
    expect(await names('/api/queues/other')).toEqual([]);
  });

  it('come in pages', async () => {
    expect(await http.get('/api/queues?page=2&page_size=2&columns=name')).toEqual({
      filtered_count: 3,
      item_count: 1,
      items: [{ name: 'c d/e' }],
      page: 2,
      page_count: 2,
      page_size: 2,
      total_count: 3,
    });
    expect(await http.get('/api/queues/%2F?page=1&name=x')).toMatchObject({ page: 1, page_count: 0, items: [] });
    expect(await http.ask('GET', '/api/queues?page=3&page_size=2')).toMatchObject({
      status: 400,
      json: { error: 'page_out_of_range' },
    });
  });
});

describe('paths', () => {
  it.each([
    '/api/queues/%2F/c%20d%2Fe',
    '/api/queues/%2f/c%20d%2fe/',
    '/api/queues///c%20d%2Fe',
    '/api/queues/%252F/c%2520d%252Fe',
  ])('%s leads to the queue', async path => {
    expect(await http.get(`${path}?columns=name`)).toEqual({ name: 'c d/e' });
  });

  it.each([
    ['/api/queues/%2F/none', 404, '{"error":"Object Not Found","reason":"Not Found"}'],
    ['/api/queues/none', 404, '{"error":"Object Not Found","reason":"Not Found"}'],
    ['/api/queues//a', 404, '{"error":"Object Not Found","reason":"Not Found"}'],
    ['/api/none', 404, '{"error":"Object Not Found","reason":"Not Found"}'],
    ['/api/queues/%zz', 400, '{"error":"bad_request","reason":"the path is malformed"}'],
  ])('%s answers %i', async (path, status, text) => {
    const answer = await http.ask('GET', path);
    expect([answer.status, answer.text]).toEqual([status, text]);
  });

  it('say which methods they know', async () => {
    const wrong = await http.ask('PATCH', '/api/overview');
    expect([wrong.status, wrong.headers.get('allow'), wrong.text]).toEqual([405, 'GET, HEAD, OPTIONS', '']);
    expect((await client('').ask('OPTIONS', '/api/overview')).status).toBe(200);
  });
});

it('says what a queue holds', async () => {
  expect(await http.get('/api/queues/%2F/a')).toMatchObject({
    type: 'classic',
    state: 'running',
    node: expect.stringMatching(/^rabbit@node-[012]$/),
    messages: 1,
    messages_ready: 1,
    messages_unacknowledged: 0,
    effective_policy_definition: {},
  });
});

it('tells of the cluster', async () => {
  // While a shard has no leader, the totals are those of some seconds ago.
  await expect
    .poll(() => http.get('/api/overview'))
    .toMatchObject({
      rabbitmq_version: '3.10.8',
      queue_totals: { messages: 1 },
      object_totals: { queues: 3, connections: 1, channels: 1, consumers: 0, exchanges: 14 },
    });
  const [node] = await http.get<Record<string, unknown>[]>('/api/nodes');
  expect(node).toMatchObject({ name: 'rabbit@node-0', running: true, partitions: [], os_pid: String(process.pid) });
  expect(await http.get('/api/nodes/node-0?columns=name')).toEqual({ name: 'rabbit@node-0' });
});

describe('health checks', () => {
  it.each([
    ['alarms', 200],
    ['local-alarms', 200],
    ['virtual-hosts', 200],
    ['node-is-quorum-critical', 200],
    ['protocol-listener/amqp091', 200],
    ['protocol-listener/amqp0_9_1', 200],
    ['protocol-listener/mqtt5', 200],
    ['protocol-listener/stomp1.2', 200],
    ['protocol-listener/web-mqtt', 200],
    ['protocol-listener/http%2Fweb-stomp', 200],
    ['protocol-listener/http%2Fprometheus', 200],
    ['protocol-listener/http', 200],
    ['protocol-listener/clustering', 200],
    ['protocol-listener/amqps', 503],
    ['protocol-listener/amqp,https', 503],
    ['protocol-listener/amqp1.0', 503],
    ['reached-target-cluster-size', 200],
    ['port-listener/1', 503],
    ['port-listener/x', 400],
  ])('%s answers %i', async (check, status) => {
    expect((await http.ask('GET', `/api/health/checks/${check}`)).status).toBe(status);
  });

  it('ask for no credentials where probes have none', async () => {
    expect((await client('').ask('GET', '/')).status).toBe(200);
    expect((await client('').ask('GET', '/api/health/checks/ready-to-serve-clients')).status).toBe(200);
  });
});

it('accepts clients despite a thousand idle connections', async () => {
  const port = cluster.ports[0]!.management!;
  const sockets = Array.from({ length: 1_000 }, () => connect(port, '127.0.0.1').on('error', () => {}));
  await Promise.all(
    sockets.map(socket => new Promise(resolve => socket.once('connect', resolve).once('close', resolve))),
  );
  expect(await http.get('/api/whoami')).toMatchObject({ name: 'guest' });
  for (const socket of sockets) socket.destroy();
});

it('counts what goes through a queue, and tells how fast', async () => {
  const channel = await (await cluster.connect('guest')).createChannel();
  await channel.assertQueue('busy');
  for (let i = 0; i < 10; i++) channel.sendToQueue('busy', Buffer.from('x'));
  const got = await channel.get('busy');
  if (got === false) throw new Error('nothing in the queue');
  channel.nack(got);
  let left = 5;
  await channel.consume('busy', message => left-- > 0 && channel.ack(message!));
  const row = (): Promise<Record<string, unknown>> => http.get('/api/queues/%2F/busy');
  await expect
    .poll(async () => (await row()).message_stats)
    .toMatchObject({
      publish: 10,
      get: 1,
      deliver: 10,
      deliver_get: 11,
      ack: 5,
      redeliver: 1,
    });
  const rate = async (counter: string): Promise<number> => {
    const stats = (await row()).message_stats as Record<string, { readonly rate: number }>;
    return stats[`${counter}_details`]!.rate;
  };
  // A rate needs two looks at the counters, and something that happens between them.
  left = Number.POSITIVE_INFINITY;
  const busyRate = (counter: string): Promise<number> => {
    channel.sendToQueue('busy', Buffer.from('x'));
    return rate(counter);
  };
  await expect.poll(() => busyRate('publish'), { interval: 200 }).toBeGreaterThan(0);
  await expect.poll(() => busyRate('ack'), { interval: 200 }).toBeGreaterThan(0);
  const idle = { idle_since: expect.any(String), message_stats: { publish_details: { rate: 0 } } };
  await expect.poll(row).toMatchObject(idle);
});
