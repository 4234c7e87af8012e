import { afterAll, beforeAll, expect, it } from 'vitest';
import type { ResultWithStates } from '../../src/http-api/jobs.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

interface Page {
  readonly results: readonly { readonly id: string; readonly version: number; readonly payload: string }[];
  readonly read: number;
}

let cluster: RunningCluster;

/** Asks every time at another node. */
let asked = 0;
const ask = (method: string, path: string, body?: object, user = 'guest') =>
  new HttpTestClient(cluster.ports[asked++ % 3]!.management!, `${user}:${user}`).ask(
    method,
    `/api/warren/results/%2F/${path}`,
    body,
  );
const statusOf = async (...request: Parameters<typeof ask>): Promise<number> => (await ask(...request)).status;
const read = async (path: string): Promise<Page> => (await ask('GET', path)).json as Page;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  const channel = await (await cluster.connect('guest')).createChannel();
  await channel.assertQueue('jobs', { arguments: { 'x-track': '1D' } });
  await channel.assertQueue('untracked');
});

afterAll(() => cluster.stop());

it('writes a result under any id, again, finally, and deletes it', async () => {
  expect(await read('jobs/a%2Fb')).toEqual({ results: [], read: 1 });
  expect(await statusOf('PUT', 'jobs/a%2Fb', { payload: '40 %' })).toBe(204);
  const last = { payload: '/w==', payload_encoding: 'base64', content_type: 'image/png' };
  expect(await statusOf('PUT', 'jobs/a%2Fb', { ...last, final: true })).toBe(204);
  expect(await statusOf('PUT', 'jobs/a%2Fb', { payload: '50 %' })).toBe(409);
  expect((await read('jobs/a%2Fb')).results).toEqual([{ id: 'a/b', version: expect.any(Number), ...last }]);
  for (let times = 0; times < 2; times++) expect(await statusOf('DELETE', 'jobs/a%2Fb')).toBe(204);
  expect((await read('jobs/a%2Fb')).results).toEqual([]);
});

it('reads other results with a write, so that the last of several writers sees all', async () => {
  const ids = ['part-1', 'part-2', 'part-3'];
  const responses = await Promise.all(ids.map(id => ask('PUT', `jobs/${id}`, { payload: id, then_read: ids })));
  const seen = responses.map(({ json }) => (json as Page).results.map(({ payload }) => payload));
  expect(ids.filter((id, i) => seen[i]!.includes(id))).toEqual(ids);
  expect(seen).toContainEqual(ids);
});

it('waits for a result that does not exist yet, and for its next version', async () => {
  const first = read('jobs/awaited?wait=60');
  expect((await read('jobs/awaited?wait=0.1')).results).toEqual([]);
  await ask('PUT', 'jobs/awaited', { payload: 'begun' });
  const [begun] = (await first).results;
  expect(begun).toMatchObject({ payload: 'begun' });
  const second = read(`jobs/awaited?wait=60&version=${begun!.version}`);
  expect((await read(`jobs/awaited?wait=0.1&version=${begun!.version}`)).results).toEqual([begun]);
  await ask('PUT', 'jobs/awaited', { payload: 'done' });
  expect((await second).results).toMatchObject([{ payload: 'done' }]);
});

it('reads many results at once, and says how many ids it has read if they are large', async () => {
  const ids = Array.from({ length: 12 }, (_, i) => `large ${i}`);
  await Promise.all(ids.map(id => ask('PUT', `jobs/${encodeURIComponent(id)}`, { payload: id.padEnd(65_536) })));
  const found: string[] = [];
  let pages = 0;
  for (let left = ['missing', ...ids]; left.length > 0; pages++) {
    const page = (await ask('POST', 'jobs', { ids: left })).json as Page;
    found.push(...page.results.map(({ id, payload }) => `${id}: ${payload.trim()}`));
    left = left.slice(page.read);
  }
  expect([pages, found]).toEqual([2, ids.map(id => `${id}: ${id}`)]);
});

it.each<[what: string, method: string, path: string, body: object | undefined, status: number, text: string]>([
  ['a queue without x-track', 'PUT', 'untracked/a', { payload: '' }, 400, 'it has no x-track'],
  ['a missing queue', 'GET', 'missing/a', undefined, 404, "no queue 'missing'"],
  ['a long content type', 'PUT', 'jobs/a', { payload: '', content_type: 'x'.repeat(256) }, 400, 'content_type'],
  ['invalid base64', 'PUT', 'jobs/a', { payload: '?', payload_encoding: 'base64' }, 400, 'not valid base64'],
  ['too many ids', 'POST', 'jobs', { ids: Array(1_001).fill('a') }, 400, 'at most 1000'],
  ['too many ids with a write', 'PUT', 'jobs/a', { payload: '', then_read: Array(1_001).fill('a') }, 400, '1000'],
  ['an invalid time', 'GET', 'jobs/a?wait=long', undefined, 400, 'wait must be a number'],
])('refuses %s', async (_what, method, path, body, status, text) => {
  expect(await ask(method, path, body)).toMatchObject({ status, json: { reason: expect.stringContaining(text) } });
});

it('hides the results from a user who may not read the queue', async () => {
  const administration = cluster.administration();
  await administration.putUser({ user: 'writer', password: { clear: 'writer' }, tags: [] });
  await administration.setPermissions({ user: 'writer', vhost: '/', configure: '.*', write: '.*', read: '' });
  await ask('PUT', 'jobs/secret', { payload: 'kept' });
  expect(await statusOf('GET', 'jobs/secret', undefined, 'writer')).toBe(404);
  expect(await statusOf('POST', 'jobs', { ids: ['secret'] }, 'writer')).toBe(404);
  expect(await statusOf('PUT', 'jobs/secret', { payload: 'other' }, 'writer')).toBe(404);
  expect(await statusOf('DELETE', 'jobs/secret', undefined, 'writer')).toBe(404);
  expect((await read('jobs/secret')).results).toMatchObject([{ payload: 'kept' }]);
});

it('finds a job among many queues, and marks only those in which a revoked one can arrive', async () => {
  const channel = await (await cluster.connect('guest')).createConfirmChannel();
  const queues = Array.from({ length: 30 }, (_, i) => `q${i}`);
  for (const queue of queues) await channel.assertQueue(queue, { arguments: { 'x-track': '1D' } });
  const publish = (messageId: string, ...targets: string[]): Promise<void> => {
    for (const queue of targets) channel.sendToQueue(queue, Buffer.alloc(0), { messageId });
    return channel.waitForConfirms();
  };
  const statesOf = async (id: string) => ((await ask('GET', `jobs/${id}?states=true`)).json as ResultWithStates).states;
  const http = new HttpTestClient(cluster.ports[0]!.management!);
  const cancelledIn = async (id: string, query = ''): Promise<string[]> => {
    await http.ask('DELETE', `/api/warren/messages/%2F/${id}?revoke=true${query}`);
    await publish(id, ...queues);
    return (await statesOf(id))!.flatMap(({ queue, state }) => (state === 'cancelled' ? queue : [])).sort();
  };
  await publish('waiting', 'q7');
  expect(await statesOf('waiting')).toMatchObject([{ queue: 'q7', state: 'waiting' }]);
  expect(await cancelledIn('waiting')).toEqual(['q7']);
  await publish('expected', 'q7');
  expect(await cancelledIn('expected', '&expected_in=q1,q2,missing')).toEqual(['q1', 'q2', 'q7']);
  expect(await cancelledIn('next-step', '&expected_in=q1')).toHaveLength(queues.length);
  expect(await cancelledIn('anywhere')).toHaveLength(queues.length);
  await ask('PUT', 'jobs/waiting', { payload: '', final: true });
  expect(await statesOf('waiting')).toBeUndefined();
});

it('reads the message of a job without the backlog before it', async () => {
  const channel = await (await cluster.connect('guest')).createConfirmChannel();
  await channel.assertQueue('backlog', { arguments: { 'x-track': '1D', 'x-max-priority': 2 } });
  for (let i = 0; i < 30; i++)
    channel.sendToQueue('backlog', Buffer.from(`${i}`), { messageId: `m${i}`, priority: i % 3 });
  await channel.waitForConfirms();
  const http = new HttpTestClient(cluster.ports[0]!.management!);
  const find = async (id: string) =>
    (await http.ask('POST', '/api/warren/queues/%2F/backlog/find', { where: { '@id': id }, from_id: id, count: 1 }))
      .json;
  // The search begins at the job, and skips the eleven behind it by their ids.
  expect(await find('m25')).toMatchObject({ messages: [{ payload: '25' }], looked: 12 });
  expect(await find('missing')).toMatchObject({ messages: [] });
});
