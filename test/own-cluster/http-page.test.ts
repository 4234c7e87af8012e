import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

const PAGE = { 'x-warren-page': '1' };

let cluster: RunningCluster;
let http: HttpTestClient;
let browser: HttpTestClient;

beforeAll(async () => {
  cluster = await RunningCluster.start(2);
  const port = cluster.ports[0]!.management!;
  http = new HttpTestClient(port);
  browser = new HttpTestClient(port, '');
});

afterAll(() => cluster.stop());

describe('users who log in to the web UI', () => {
  const login = { username: 'guest', password: 'guest' };

  it('is known by a cookie that counts for the web UI alone, until logging out', async () => {
    const entered = await browser.ask('POST', '/api/warren/session', login, PAGE);
    expect(entered).toMatchObject({ status: 200, json: { name: 'guest', tags: ['administrator'] } });
    const set = entered.headers.get('set-cookie')!;
    expect(set).toMatch(/; Path=\/; Max-Age=43200; HttpOnly; SameSite=Strict$/);
    const cookie = set.split(';')[0]!;
    const status = async (headers: Record<string, string>, method = 'GET', path = '/api/overview') =>
      (await browser.ask(method, path, undefined, headers)).status;
    expect(await status({ cookie, ...PAGE })).toBe(200);
    expect(await status({ cookie })).toBe(401);
    const otherNode = new HttpTestClient(cluster.ports[1]!.management!, '');
    expect((await otherNode.ask('GET', '/api/overview', undefined, { cookie, ...PAGE })).status).toBe(200);
    expect(await status({ cookie, ...PAGE }, 'GET', '/api/warren/session')).toBe(200);
    // Another tab has logged in as another user: a page that shows `worker` does nothing as `guest`.
    expect(await status({ cookie, ...PAGE, 'x-warren-user': 'guest' })).toBe(200);
    expect(await status({ cookie, ...PAGE, 'x-warren-user': 'worker' })).toBe(401);
    const elsewhere = { cookie, ...PAGE, 'sec-fetch-site': 'cross-site' };
    expect(await status(elsewhere, 'DELETE', '/api/queues/%2F/q')).toBe(403);
    expect(await status({ cookie, ...PAGE }, 'DELETE', '/api/warren/session')).toBe(204);
    expect(await status({ cookie, ...PAGE })).toBe(401);
    expect((await otherNode.ask('GET', '/api/overview', undefined, { cookie, ...PAGE })).status).toBe(401);
  });

  it('is refused without a question of the browser', async () => {
    const refused = await browser.ask('POST', '/api/warren/session', { ...login, password: 'x' }, PAGE);
    expect(refused).toMatchObject({ status: 401, json: { reason: 'Login failed' } });
    expect(refused.headers.has('www-authenticate')).toBe(false);
    expect((await browser.ask('POST', '/api/warren/session', login)).status).toBe(400);
    expect((await browser.ask('GET', '/api/overview')).headers.has('www-authenticate')).toBe(true);
  });

  it('gets a page that runs nothing but its own', async () => {
    const { status, headers } = await browser.ask('GET', '/');
    expect(status).toBe(200);
    expect(headers.get('content-security-policy')).toContain("default-src 'none'; script-src 'self'");
    expect((await browser.ask('GET', '/..%2f..%2fpackage.json')).status).toBe(404);
  });
});

describe('the web UI is told', () => {
  it('how the cluster is', async () => {
    const { nodes, shards, queueCount } = await http.get<Record<string, unknown[]>>('/api/warren/cluster');
    expect(nodes).toMatchObject([
      { name: 'node-0', up: true },
      { name: 'node-1', up: true },
    ]);
    expect(shards![0]).toMatchObject({ leader: expect.any(String), problem: null });
    expect(queueCount).toBe(0);
  });

  it('what a new queue can be asked for', async () => {
    const known = await http.get<{ readonly name: string }[]>('/api/warren/queue-arguments');
    expect(known.find(({ name }) => name === 'x-consumer-timeout')).toEqual({
      name: 'x-consumer-timeout',
      policy_key: 'consumer-timeout',
      label: 'consumer timeout',
      meaning: expect.stringContaining('0 means no timeout'),
      form: 'number',
      unit: 'ms',
      choices: null,
      queues: true,
      streams: false,
      operator_policies: true,
    });
    expect(known.map(({ name }) => name)).not.toContain('x-queue-mode');
  });

  it('what holds for a queue, and who says so', async () => {
    await http.ask('PUT', '/api/queues/%2F/set', { durable: true, arguments: { 'x-max-length': 5 } });
    const definition = { 'message-ttl': 1000 };
    await http.ask('PUT', '/api/policies/%2F/short', { pattern: '^set$', definition });
    expect(await http.get('/api/warren/queues/%2F/set/settings')).toEqual([
      { setting: 'x-max-length', value: 5, source: 'argument', policy: null, no_effect: null },
      { setting: 'x-message-ttl', value: 1000, source: 'policy', policy: 'short', no_effect: null },
    ]);
  });

  it('where messages go, what is wrong there, and problems', async () => {
    await http.ask('PUT', '/api/queues/%2F/seen', { durable: true, arguments: { 'x-dead-letter-exchange': 'none' } });
    await http.ask('POST', '/api/bindings/%2F/e/amq.topic/q/seen', { routing_key: 'a.*' });
    const traced = await http.ask('POST', '/api/warren/trace-route/%2F', { exchange: 'amq.topic', routing_key: 'a.b' });
    const [from, to] = [
      { kind: 'exchange', name: 'amq.topic' },
      { kind: 'queue', name: 'seen' },
    ];
    const reason = "the binding key 'a.*' matches the routing key";
    const outcome = "queue 'seen' gets the message";
    expect(traced.json).toEqual({ steps: [{ from, to, reason, taken: true }], queues: ['seen'], outcome });
    expect(await http.get('/api/warren/topology/%2F?around=queue:seen')).toMatchObject({
      nodes: [
        { id: 'queue:seen', messages: 0, consumers: 0, publish_rate: 0 },
        { id: 'exchange:amq.topic', type: 'topic' },
      ],
      edges: [{ from: 'exchange:amq.topic', to: 'queue:seen', kind: 'binding', label: 'a.*', count: 1 }],
      left_out: 0,
    });
    expect(await http.get('/api/warren/findings/%2F')).toMatchObject([
      { kind: 'dead-letters-nowhere', about: { kind: 'queue', name: 'seen' } },
    ]);
    expect(await http.get('/api/warren/topology')).toMatchObject({
      nodes: expect.arrayContaining([expect.objectContaining({ id: '/ queue:seen', vhost: '/', name: 'seen' })]),
      edges: [{ from: '/ exchange:amq.topic', to: '/ queue:seen' }],
    });
    expect(await http.get('/api/warren/findings')).toMatchObject([{ vhost: '/', kind: 'dead-letters-nowhere' }]);
    expect((await http.ask('GET', '/api/warren/topology?around=queue:seen')).status).toBe(400);
    expect(await http.get('/api/warren/attention')).toMatchObject([
      { level: 'warning', next: expect.any(String), about: { kind: 'queue', vhost: '/', name: 'seen' } },
    ]);
    const { text } = await new HttpTestClient(cluster.ports[0]!.metrics, '').ask('GET', '/metrics');
    expect(text).toContain('warren_concerns{level="warning"} 1\n');
    expect(text).toContain('warren_failed_jobs 0\n');
    expect((await http.ask('GET', '/api/warren/topology/%2F?around=seen')).status).toBe(400);
  });
});

describe('what the command line can do, the web UI can', () => {
  it('keeps a node, and says why it cannot let one go', async () => {
    expect(await http.get('/api/warren/members')).toMatchObject([
      { name: 'node-0', up: true, leaving: false },
      { name: 'node-1', up: true, leaving: false },
    ]);
    const ask = (node: string, standing: string) => http.ask('PUT', `/api/warren/members/${node}`, { standing });
    expect((await ask('node-1', 'staying')).status).toBe(204);
    expect((await ask('node-7', 'staying')).status).toBe(404);
    expect((await ask('node-1', 'gone')).status).toBe(400);
    expect(await ask('node-1', 'removed')).toMatchObject({
      status: 400,
      json: { reason: expect.stringMatching(/node/) },
    });
  });

  it('lists what an exchange holds back, and cancels it', async () => {
    const exchange = { type: 'x-delayed-message', arguments: { 'x-delayed-type': 'direct' } };
    await http.ask('PUT', '/api/exchanges/%2F/later', exchange);
    await http.ask('PUT', '/api/queues/%2F/mail', {});
    await http.ask('POST', '/api/bindings/%2F/e/later/q/mail', { routing_key: 'k' });
    const headers = { 'x-delay': 3_600_000 };
    const message = {
      properties: { headers, message_id: 'm' },
      routing_key: 'k',
      payload: 'x',
      payload_encoding: 'string',
    };
    expect(await http.ask('POST', '/api/exchanges/%2F/later/publish', message)).toMatchObject({
      json: { routed: true },
    });
    const place = '/api/warren/delays/%2F/later';
    const { messages, next } = await http.get<{ messages: { id: string }[]; next?: string }>(place);
    expect([messages, next]).toEqual([[expect.objectContaining({ routing_key: 'k', message_id: 'm' })], undefined]);
    expect((await http.ask('DELETE', place)).status).toBe(400);
    const cancelled = await http.ask('DELETE', place, { ids: messages.map(({ id }) => id) });
    expect(cancelled).toMatchObject({ status: 200, json: { cancelled: 1 } });
    expect(await http.get(place)).toMatchObject({ messages: [] });
    expect((await http.ask('GET', `${place}?after=x`)).status).toBe(400);
  });
});
