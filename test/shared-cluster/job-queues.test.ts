import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { connect, type Warren } from '../../src/client/client.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { runHere } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

let cluster: RunningCluster;
let clients: Warren[];
let warren: Warren;
let http: HttpTestClient;
const warnings: string[] = [];

const addressOf = (node: number): string => `127.0.0.1:${cluster.ports[node]!.grpc}`;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  clients = await Promise.all(
    [0, 1, 2].map(node => connect(addressOf(node), { onError: ({ message }) => warnings.push(message) })),
  );
  warren = clients[0]!;
  http = new HttpTestClient(cluster.ports[0]!.management);
});

afterAll(async () => {
  await Promise.all(clients.map(client => client.close()));
  await cluster?.stop();
});

const put = (path: string, body: object = {}) => http.ask('PUT', `/api/${path}`, body);
const exists = async (path: string): Promise<boolean> => (await http.ask('GET', `/api/${path}`)).status === 200;
const policy = (queue: string, priority: number, definition: object) =>
  put(`policies/%2F/${queue}`, { pattern: `^${queue}$`, priority, definition });

async function settingsOf(queue: string): Promise<Record<string, string>> {
  const rows = await http.get<{ setting: string; value: unknown; source: string }[]>(
    `/api/warren/queues/%2F/${queue}/settings`,
  );
  return Object.fromEntries(rows.map(({ setting, value, source }) => [setting.slice(2), `${value} ${source}`]));
}

it('has its defaults, and frameworks declare it without arguments', async () => {
  await runHere(['queues', 'declare', 'plain', '--preset', 'jobs', '--address', addressOf(1)]);
  const defaults = {
    'delivery-limit': 9,
    'delayed-retry-min': 5_000,
    'delayed-retry-multiplier': 2,
    'delayed-retry-max': 3_600_000,
    'delayed-retry-jitter': 20,
    track: '1D',
    'message-deduplication': true,
    'cache-ttl': 86_400_000,
    'dead-letter-exchange': '',
    'dead-letter-routing-key': 'plain.failed',
  };
  expect(await settingsOf('plain')).toEqual(
    Object.fromEntries(Object.entries(defaults).map(([key, value]) => [key, `${value} job defaults`])),
  );
  const channel = await (await cluster.connect('guest')).createChannel();
  await channel.assertQueue('plain');
  await channel.deleteQueue('plain');
  expect([await exists('parameters/job-settings/%2F/plain'), await exists('queues/%2F/plain.failed')]).toEqual([
    false,
    true,
  ]);
});

it('keeps the omitted settings for ids and results, and resets the others', async () => {
  const lasting = { track: '7D', trackMax: 9, cacheTtlMs: 8, cacheSize: 7, deduplicationHeader: 'message-id' };
  await warren.jobs('lasting', { ...lasting, retryJitter: 1 });
  const { json } = await put('warren/job-queues/%2F/lasting', { settings: { 'delivery-limit': 4 } });
  expect(json).toMatchObject({ changes: [{ setting: 'delayed-retry-jitter' }, { setting: 'delivery-limit' }] });
  expect(json).toMatchObject({ warnings: [] });
  const queues = [{ vhost: '/', name: 'lasting', preset: 'jobs', settings: { 'delivery-limit': 5 } }];
  await http.ask('POST', '/api/definitions', { queues });
  expect(await settingsOf('lasting')).toMatchObject({
    'delivery-limit': '5 job settings',
    'delayed-retry-jitter': '20 job defaults',
    track: '7D job settings',
    'track-max': '9 job settings',
    'cache-ttl': '8 job settings',
    'cache-size': '7 job settings',
    'deduplication-header': 'message-id job settings',
  });
});

it('keeps all settings in a call without any, and warns when a call asks to forget', async () => {
  await warren.jobs('deployed', { attempts: 3, track: '7D' });
  const { json } = await put('warren/job-queues/%2F/deployed', { settings: { 'delivery-limit': 4, track: '2D' } });
  expect(json).toMatchObject({
    changes: [
      { setting: 'delivery-limit', from: 2, to: 4 },
      { setting: 'track', from: '7D', to: '2D' },
    ],
    warnings: [expect.stringContaining('fewer job states')],
  });
  await warren.jobs('deployed');
  expect(await settingsOf('deployed')).toMatchObject({ 'delivery-limit': '4 job settings', track: '2D job settings' });
});

it("leaves the workers' settings when twenty programs start at once", async () => {
  await Promise.all(Array.from({ length: 20 }, (_, i) => clients[i % 3]!.jobs('raced', i < 4 ? { attempts: 3 } : {})));
  expect(await settingsOf('raced')).toMatchObject({ 'delivery-limit': '2 job settings' });
});

it('converts a queue in place, and mixes no defaults into what its arguments enable', async () => {
  const old = { type: 'quorum', deliveryLimit: 1, deadLetterExchange: 'amq.fanout', groupHeader: 'customer' } as const;
  await warren.queue('old', old);
  await warren.jobs('old', { attempts: 7 });
  await warren.queue('old', old);
  const settings = await settingsOf('old');
  expect([settings['delivery-limit'], settings['dead-letter-routing-key']]).toEqual(['6 job settings', undefined]);
  await expect(warren.jobs('old', { groupHeader: 'other' })).rejects.toMatchObject({ code: 'INEQUIVALENT' });
});

it('yields to policies from priority 0 on, but never lets its limit drop jobs', async () => {
  const definition = { 'delivery-limit': 30, overflow: 'drop-head', 'dead-letter-routing-key': 'other' };
  await policy('ruled', -1, definition);
  const jobs = await warren.jobs('ruled', { attempts: 3, maxMessages: 1 });
  expect(await settingsOf('ruled')).toMatchObject({ 'delivery-limit': '2 job settings' });
  await jobs.publish(1);
  await expect(Promise.all([jobs.publish(2), jobs.publish(3)])).rejects.toMatchObject({ code: 'REJECTED' });
  await policy('ruled', 0, definition);
  await warren.jobs('ruled');
  const settings = await settingsOf('ruled');
  expect([settings['delivery-limit'], settings['max-length']]).toEqual(['30 policy', undefined]);
  expect(settings['dead-letter-routing-key']).toBe('ruled.failed job defaults');
  expect(warnings).toContain("queue 'ruled': 'delivery-limit' is overridden by policy 'ruled' (option attempts)");
});

it.each<object>([
  ...[
    { 'message-ttl': 1 },
    { expires: 1 },
    { overflow: 'drop-head' },
    { 'dead-letter-exchange': 'x' },
    { track: 7 },
  ].map(settings => ({ settings })),
  ...[{ 'x-queue-type': 'stream' }, { 'x-expires': 1_000 }, { 'x-max-priority': 'high' }].map(given => ({
    arguments: given,
  })),
])('refuses %j in a call and in an import, and leaves nothing behind', async body => {
  const imported = await http.ask('POST', '/api/definitions', {
    queues: [{ vhost: '/', name: 'bad', preset: 'jobs', ...body }],
  });
  expect([(await put('warren/job-queues/%2F/bad', body)).status, imported.status]).toEqual([400, 400]);
  expect(await exists('queues/%2F/bad.failed')).toBe(false);
});

it('comes from a definitions file, and survives an export', async () => {
  const queue = { vhost: '/', name: 'filed\r\n', preset: 'jobs' };
  for (const entry of [{ ...queue, settings: { 'rate-limit': 5 } }, queue])
    await http.ask('POST', '/api/definitions', { queues: [entry] });
  const exported = await http.get<object>('/api/definitions/%2F');
  await warren.existingQueue('filed').delete();
  await http.ask('POST', '/api/definitions/%2F', exported);
  expect([(await settingsOf('filed'))['rate-limit'], await exists('queues/%2F/filed.failed')]).toEqual([
    '5 job settings',
    true,
  ]);
});

it.each([{ configure: '^guarded$' }, { configure: 'failed' }, { read: 'failed' }, { write: 'guarded' }])(
  'lets a user with only %j repeat calls, but change nothing',
  async lacking => {
    await (await warren.jobs('guarded', { attempts: 3 })).schedule('weekly', { every: '7d' }, 1);
    await cluster.administration().putUser({ user: 'app', password: { clear: 'app' }, tags: [] });
    await cluster
      .administration()
      .setPermissions({ user: 'app', vhost: '/', configure: '.*', write: '.*', read: '.*', ...lacking });
    const app = await connect(addressOf(0), { user: 'app', password: 'app' });
    onTestFinished(() => app.close());
    const jobs = await app.jobs('guarded', { attempts: 3 });
    await jobs.schedule('weekly', { every: '7d' }, 1);
    const changes = [
      app.jobs('guarded', { attempts: 4 }),
      jobs.schedule('weekly', { every: '7d' }, 2),
      jobs.unschedule('weekly'),
    ];
    expect(await Promise.all(changes.map(change => change.catch(({ code }) => code)))).toEqual(
      Array(3).fill('ACCESS_REFUSED'),
    );
  },
);

describe('a declaration warns', () => {
  const declared = async (name: string, body: object = {}): Promise<string> =>
    ((await put(`warren/job-queues/%2F/${name}`, body)).json as { warnings: string[] }).warnings.join('; ');

  async function expectWarning(name: string, body: object, text: string, isRefused = false): Promise<void> {
    const queues = [{ vhost: '/', name, preset: 'jobs', ...body }];
    const { json } = await http.ask('POST', '/api/definitions?results=true', { queues });
    expect(json).toMatchObject({ results: [{ detail: expect.stringContaining(text) }] });
    if (isRefused) expect(await put(`warren/job-queues/%2F/${name}`, body)).toMatchObject({ status: 400 });
    else expect(await declared(name, body)).toContain(text);
  }

  it.each(['message-ttl', 'expires', 'max-length', 'max-length-bytes'])('of %s on its dead letters', async key => {
    await policy('emptied.failed', 0, { [key]: 600_000, overflow: 'drop-head' });
    await expectWarning('emptied', {}, `'${key}' of policy 'emptied.failed' removes dead letters`);
    await policy('emptied.failed', 0, { 'max-length': 1, overflow: 'reject-publish' });
    expect(await declared('emptied')).toBe('');
  });

  it('of dead letters that go elsewhere', async () => {
    const loop = { arguments: { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'wait' } };
    await expectWarning('looped', loop, "to queue 'wait' instead of queue 'looped.failed'");
    await policy('diverted', -1, { 'dead-letter-exchange': 'amq.fanout' });
    await expectWarning('diverted', {}, "policy 'diverted' sends dead letters to exchange 'amq.fanout'");
  });

  it('also as a parameter, which takes the same durations', async () => {
    await warren.jobs('raw');
    await policy('raw.failed', 0, { expires: 600_000 });
    const set = await runHere([
      'parameters',
      'set',
      'job-settings',
      'raw',
      '{"track":"7d"}',
      '--address',
      addressOf(0),
    ]);
    expect(set).toMatchObject({ code: 0, error: expect.stringContaining('removes dead letters') });
    expect(await http.get('/api/parameters/job-settings/%2F/raw')).toMatchObject({ value: { track: '7D' } });
  });

  it('of fields without effect', async () => {
    await expectWarning('outside', { 'delivery-limit': 0 }, `put 'delivery-limit' into "settings"`, true);
    await expectWarning('among', { arguments: { 'delivery-limit': 0 } }, `put 'delivery-limit' into "settings"`);
    await expectWarning('misspelt', { setings: {} }, "the field 'setings' has no effect", true);
  });

  it("of an operator's rate, but not of its own earlier one", async () => {
    await (await warren.jobs('paced', { rateLimit: 5 })).publish(1);
    expect(await declared('paced', { settings: { 'rate-limit': 50 } })).toBe('');
    await runHere(['queues', 'rate', 'paced', '2', '--address', addressOf(0)]);
    expect(await declared('paced', { settings: { 'rate-limit': 50 } })).toContain('queues rate has set it to 2');
  });

  it('a worker, but no publisher, of the settings of an earlier deploy', async () => {
    await warren.jobs('rolled', { attempts: 1 });
    const jobs = await warren.jobs('rolled');
    const told = () => warnings.filter(text => text.includes("'rolled'"));
    await jobs.publish(1);
    expect(told()).toEqual([]);
    await jobs.work(() => {}).stop();
    expect(told()).toEqual([expect.stringContaining('{"delivery-limit":0}')]);
  });

  it('a publisher that may not create the deleted dead-letter queue', async () => {
    await warren.jobs('tidied');
    await warren.existingQueue('tidied.failed').delete();
    await put('users/api', { password: 'api', tags: '' });
    await put('permissions/%2F/api', { configure: '', write: '.*', read: '' });
    const api = await connect(addressOf(0), {
      user: 'api',
      password: 'api',
      onError: ({ message }) => warnings.push(message),
    });
    onTestFinished(() => api.close());
    await (await api.jobs('tidied')).publish(1);
    expect(warnings).toContainEqual(expect.stringContaining("'tidied.failed' is missing"));
    expect(await exists('queues/%2F/tidied.failed')).toBe(false);
    await warren.jobs('tidied');
    expect(await exists('queues/%2F/tidied.failed')).toBe(true);
  });
});

it('shows operators its refusals and the ids of its jobs, which are persistent', async () => {
  const jobs = await warren.jobs('crowded', { maxMessages: 1 });
  await jobs.publish(1, { id: 'order-1' });
  await expect(Promise.all([jobs.publish(2), jobs.publish(3)])).rejects.toMatchObject({ code: 'REJECTED' });
  const run = async (...words: string[]) => (await runHere([...words, '--address', addressOf(1)])).out;
  await expect.poll(() => http.get('/api/queues/%2F/crowded')).toMatchObject({ message_stats: { refused: 2 } });
  await expect.poll(() => run('status')).toContain('queue crowded has refused 2 publishes');
  expect(await run('messages', 'peek', 'crowded', '--columns', 'jobId')).toContain('order-1');
  expect(await run('messages', 'peek', 'crowded')).not.toContain('jobId');
  const channel = await (await cluster.connect('guest')).createChannel();
  expect(await channel.get('crowded')).toMatchObject({ properties: { deliveryMode: 2 } });
});

describe('a schedule', () => {
  async function stateOf(path: string): Promise<string> {
    const { state, reason } = await http.get<{ state: string; reason?: string }>(`/api/${path}`);
    // RabbitMQ's API has no such state for shovels.
    return reason?.includes('paused') ? 'paused' : state;
  }

  it("publishes only to its queue, and leaves an operator's schedule alone", async () => {
    const jobs = await warren.jobs('timed');
    for (const more of [{ key: 'other' }, { exchange: 'amq.fanout' }, { properties: { headers: { CC: ['other'] } } }])
      expect((await put('warren/job-queues/%2F/timed/schedules/a', { value: { every: '7d', ...more } })).status).toBe(
        400,
      );
    await put('parameters/schedule/%2F/timed%2Fforeign', { value: { every: '7d', key: 'other' }, paused: true });
    await expect(jobs.schedule('foreign', { every: '1d' }, 1)).rejects.toThrow('does not belong');
    await expect(jobs.unschedule('foreign')).rejects.toThrow('does not belong');
  });

  it("keeps an operator's pause through deploys", async () => {
    const jobs = await warren.jobs('timed');
    const path = 'schedules/vhost/%2F/timed%2Fweekly';
    await jobs.schedule('weekly', { every: '7d' }, 1);
    await put(`${path}/pause`);
    for (const data of [1, 2, 2]) await jobs.schedule('weekly', { every: '7d' }, data);
    expect(await stateOf(path)).toBe('paused');
    await Promise.all([jobs.unschedule('weekly'), jobs.unschedule('weekly')]);
    await jobs.schedule('weekly', { every: '7d' }, 1);
    expect(await stateOf(path)).toBe('active');
    const exported = await http.get<object>('/api/definitions/%2F');
    await jobs.unschedule('weekly');
    await http.ask('POST', '/api/definitions/%2F', exported);
    await jobs.schedule('weekly', { every: '7d' }, 1);
    expect(await stateOf(path)).toBe('paused');
  });

  it.each([
    ['schedule', { every: '7d', key: 'timed' }],
    ['shovel', { 'src-uri': 'amqp://', 'src-queue': 'from', 'dest-uri': 'amqp://', 'dest-queue': 'to' }],
    ['shovel', { 'src-uri': 'amqp://', 'src-queue': 'from', 'dest-uri': 'http://127.0.0.1:1/' }],
  ])('or other work that is set again starts after an import, but not after a pause: %s', async (component, value) => {
    const [parameter, path] = [`parameters/${component}/%2F/again`, `${component}s/vhost/%2F/again`];
    await http.ask('POST', '/api/definitions', { parameters: [{ vhost: '/', component, name: 'again', value }] });
    expect((await put(parameter, { value })).text).toBe('');
    expect(await stateOf(path)).not.toBe('paused');
    await put(`${path}/pause`);
    await put(parameter, { value });
    expect(await stateOf(path)).toBe('paused');
    await http.ask('DELETE', `/api/${parameter}`);
  });
});
