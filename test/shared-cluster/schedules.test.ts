import type { MessageProperties } from 'amqplib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

const JSON_TYPE = { 'content-type': 'application/json' };
let cluster: RunningCluster;
let http: HttpTestClient;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  http = new HttpTestClient(cluster.ports[0]!.management);
});

afterAll(() => cluster.stop());

const ask = (method: string, path: string, body?: object, as = http) => as.ask(method, `/api/${path}`, body, JSON_TYPE);
const set = (name: string, value: object, as = http) => ask('PUT', `parameters/schedule/%2F/${name}`, { value }, as);

it('publishes what is due, and tells when that was and will be', async () => {
  const channel = await (await cluster.connect('guest')).createChannel();
  await channel.assertQueue('jobs');
  const came: string[] = [];
  await channel.consume('jobs', message => came.push(String(message!.properties.headers!['x-schedule'])));
  expect((await set('often', { every: '1s', key: 'jobs' })).status).toBe(201);
  await expect.poll(() => came.length).toBeGreaterThan(2);
  expect(new Set(came)).toEqual(new Set(['often']));
  const shown = () => http.get<Record<string, unknown>>('/api/schedules/vhost/%2F/often');
  const node = expect.stringMatching(/^rabbit@node-[012]$/);
  await expect.poll(shown).toMatchObject({ state: 'active', times: '1s', node, last: expect.stringMatching(/Z$/) });
  expect((await shown()).next).toHaveLength(5);

  expect((await ask('PUT', 'schedules/vhost/%2F/often/pause')).status).toBe(204);
  expect(await shown()).toMatchObject({ state: 'paused' });
  expect((await ask('POST', 'schedules/vhost/%2F/often/run', {})).json).toEqual({ routed: true });
  expect((await ask('DELETE', 'schedules/vhost/%2F/often')).status).toBe(204);
  expect(await http.get('/api/schedules')).toEqual([]);
});

it('refuses what makes no sense, and what its user may not publish', async () => {
  const administration = cluster.administration();
  await administration.putUser({ user: 'joe', password: { clear: 'joe' }, tags: ['policymaker'] });
  await administration.setPermissions({ user: 'joe', vhost: '/', configure: '', write: '^mine$', read: '' });
  const joe = new HttpTestClient(cluster.ports[0]!.management, 'joe:joe');
  expect((await set('a', { cron: '0 3 * * *', exchange: 'mine' }, joe)).text).toContain("there is no exchange 'mine'");
  const channel = await (await cluster.connect('guest')).createChannel();
  await channel.assertExchange('mine', 'fanout');
  await channel.bindQueue((await channel.assertQueue('of-joe')).queue, 'mine', '');
  expect((await set('a', { cron: '0 3 * * *', exchange: 'mine', key: 'x' }, joe)).status).toBe(201);
  expect((await set('b', { cron: '0 3 * * *', exchange: 'amq.topic', key: 'x' }, joe)).text).toContain('refused');
  expect((await set('c', { cron: '61 * * * *', key: 'x' })).text).toContain('minute');
  expect((await set('c', { cron: '0 3 * * *', every: '1m' })).text).toContain('either');
});

it('waits for an operator when it comes with definitions', async () => {
  const value = { cron: '0 3 * * *', key: 'jobs' };
  const parameters = [{ vhost: '/', component: 'schedule', name: 'imported', value }];
  expect((await ask('POST', 'definitions', { parameters })).status).toBe(204);
  const state = async () => (await http.get<{ state: string }>('/api/schedules/vhost/%2F/imported')).state;
  expect(await state()).toBe('paused');
  expect((await ask('PUT', 'schedules/vhost/%2F/imported/resume')).status).toBe(204);
  expect(await state()).toBe('active');
});

it('gives each run an id of its own, and the properties of the command', async () => {
  const channel = await (await cluster.connect('guest')).createChannel();
  await channel.assertQueue('tasks');
  const set = (...words: string[]) => runWarren(cluster, 'schedules', 'set', 'task', '1s', '--key', 'tasks', ...words);
  expect((await set('--property', 'colour=red')).error).toContain("there is no property 'colour'");
  expect((await set('--property', 'priority=high')).error).toContain('priority should be a number');
  const properties = ['--property', 'priority=5', '--property', 'reply-to=42', '--content-type', 'application/json'];
  expect((await set('--id-header', 'id', ...properties)).code).toBe(0);
  for (let i = 0; i < 2; i++) await ask('POST', 'schedules/vhost/%2F/task/run', {});
  const came: MessageProperties[] = [];
  await channel.consume('tasks', message => came.push(message!.properties));
  await expect.poll(() => came.length).toBeGreaterThan(3);
  await ask('DELETE', 'schedules/vhost/%2F/task');
  for (const one of came) {
    const headers = { id: one.messageId };
    expect(one).toMatchObject({ contentType: 'application/json', priority: 5, replyTo: '42', headers });
  }
  expect(new Set(came.map(({ messageId }) => messageId)).size).toBe(came.length);
});

it('warns of a zone that is an abbreviation', async () => {
  await (await (await cluster.connect('guest')).createChannel()).assertQueue('teas');
  const meant = "'BST' is an abbreviation, and is read as Asia/Dhaka";
  const set = await runWarren(cluster, 'schedules', 'set', 'tea', '0 17 * * *', '--zone', 'BST', '--key', 'teas');
  expect(set).toMatchObject({ code: 0, error: expect.stringContaining(meant) });
  expect((await runWarren(cluster, 'status')).out).toContain(meant);
  await ask('DELETE', 'schedules/vhost/%2F/tea');
});

it('is set, listed, paused and run by commands', async () => {
  const warren = async (...words: string[]) => {
    const { code, out } = await runWarren(cluster, ...words);
    expect([words, code, out]).toEqual([words, 0, out]);
    return out.trimEnd();
  };
  const channel = await (await cluster.connect('guest')).createChannel();
  await channel.assertQueue('reports');
  const options = [
    '--zone',
    'Europe/Berlin',
    '--key',
    'reports',
    '--body',
    'daily',
    '--id',
    'report',
    '--header',
    'a=b',
  ];
  await warren('schedules', 'set', 'nightly', '0 3 * * *', ...options);
  await warren('schedules', 'run', 'nightly');
  const message = await channel.get('reports');
  expect(message && [message.content.toString(), message.properties.messageId, message.properties.headers]).toEqual([
    'daily',
    'report',
    { a: 'b', 'x-schedule': 'nightly' },
  ]);
  await warren('schedules', 'pause', 'nightly');
  expect(await warren('status')).toContain('paused schedules, until "warren schedules resume": nightly (/)');
  await warren('schedules', 'resume', 'nightly');
  expect(await warren('status')).not.toContain('schedules');
  const [listed] = JSON.parse(await warren('schedules', 'list', '--json')).filter(
    ({ name = '' }) => name === 'nightly',
  );
  expect(listed).toMatchObject({ state: 'active', times: '0 3 * * *', zone: 'Europe/Berlin', key: 'reports' });
  expect(listed.next.split(' ')).toHaveLength(5);
  await warren('schedules', 'delete', 'nightly');
});
