import { afterAll, beforeAll, expect, it } from 'vitest';
import { ENDPOINTS } from '../../src/protocols/http/endpoints.ts';
import { methodsOf } from '../../src/protocols/http/requests/endpoint.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

const QUEUE = 'warren/queues/%2F/mails';
const DELETE = `${QUEUE}/delete-messages`;

let cluster: RunningCluster;
let http: HttpTestClient;
const messages = (...words: string[]) => runWarren(cluster, 'messages', ...words);

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  http = new HttpTestClient(cluster.ports[0]!.management);
  await runWarren(cluster, 'queues', 'declare', 'mails', '--preset', 'jobs');
});

afterAll(() => cluster.stop());

async function refusalOf(method: string, path: string, body?: object): Promise<string> {
  const { status, json } = await http.ask(method, `/api/${path}`, body);
  return `${status} ${(json as { reason?: string } | undefined)?.reason}`;
}

it('each route below /warren refuses an unknown field and an unknown query parameter', async () => {
  for (const [pattern, endpoint] of Object.entries(ENDPOINTS)) {
    const path = pattern.slice(1).replaceAll(/:\w+/g, 'x');
    for (const method of path.startsWith('warren/') ? methodsOf(endpoint) : []) {
      expect(await refusalOf(method, `${path}?odd=1`), `${method} ${path}`).toMatch(
        /^400 unknown query parameter 'odd'/,
      );
      const body = path === 'warren/cli/changes' ? { kind: 'delete-user', odd: 1 } : { odd: 1 };
      // The dry run of an import takes the same documents as RabbitMQ's route.
      if (method !== 'GET' && !path.startsWith('warren/definitions/'))
        expect(await refusalOf(method, path, body), `${method} ${path}`).toMatch(/^400 unknown field 'odd'/);
    }
  }
});

it.each<[method: string, path: string, body: object | undefined, reason: string]>([
  ['POST', DELETE, { key: '#', olderThan: 60 }, "unknown field 'olderThan'; did you mean 'older_than'?"],
  ['POST', DELETE, { key: '#', also: [{ nmae: 'a' }] }, "unknown field 'also.0.nmae'; did you mean 'name'?"],
  ['POST', DELETE, { key: '#', dry_run: true }, "unknown field 'dry_run'; POST warren/queues/VHOST/QUEUE/dry-run"],
  ['POST', `${DELETE}?dry_run=true`, { key: '#' }, "unknown query parameter 'dry_run'; the request takes none"],
  ['POST', DELETE, { key: '#', vhost: 'other' }, "unknown field 'vhost'"],
  ['POST', DELETE, { key: '#', name: null }, "the field 'name' is null"],
  ['POST', DELETE, { key: '#', also: [{ name: null }] }, "the field 'also.0.name' is null"],
  ['POST', DELETE, { text: '' }, "the field 'text' is empty"],
  ['POST', 'queues/%2F/mails.failed/redrive', { count: null }, "the field 'count' is null"],
  ['POST', `${QUEUE}/replay`, { dry_run: null }, "the field 'dry_run' is null"],
  ['POST', `${QUEUE}/replay`, { offsets: [] }, "the field 'offsets' is empty"],
  ['POST', `${QUEUE}/replay`, { after: 17 }, 'after and details have no effect without dry_run'],
  [
    'POST',
    'warren/job-queues/%2F/mails/retry',
    { state: 'failed', request_id: 'a', id: null },
    "the field 'id' is null",
  ],
  ['DELETE', 'warren/dead-letters/%2F?all=true', { queues: ['a'] }, 'use either queues or all=true'],
  ['DELETE', 'warren/delays/%2F/later?all=true', { ids: ['1'] }, 'use either ids or all=true'],
  ['DELETE', 'warren/messages/%2F/a?queu=mails', undefined, "unknown query parameter 'queu'; did you mean 'queue'?"],
  ['DELETE', 'warren/messages/%2F/a?keep_dead_letters=true', undefined, "has no effect without 'revoke'"],
  ['GET', 'warren/work-queues?name=mails', undefined, "the query parameter 'name' has no effect without 'page'"],
  ['GET', 'schedules?paused=yes', undefined, 'paused must be true or false'],
  ['PUT', 'warren/job-queues/%2F/mails', { delivery_limit: 3 }, `put 'delivery-limit' into "settings"`],
  ['PUT', 'warren/job-queues/%2F/mails', { name: 'other' }, 'name differs from the queue in the path'],
])('refuses %s %s with %j', async (method, path, body, reason) => {
  const refusal = await refusalOf(method, path, body);
  expect([refusal.slice(0, 3), refusal]).toEqual(['400', expect.stringContaining(reason)]);
});

it.each<[method: string, path: string, body: object | undefined]>([
  ['PUT', 'queues/%2F/plain?odd=1', { odd: 1, durable: null, arguments: { 'x-odd': 1 } }],
  ['PUT', 'warren/job-queues/%2F/mails', { vhost: '/', name: 'mails', preset: 'jobs', settings: null }],
  ['POST', `${QUEUE}/dry-run`, { operation: 'move', to: 'mails.failed', wait: false, after: null }],
  ['POST', `${QUEUE}/dry-run`, { operation: 'redrive', without_expiration: true, rate: 5 }],
  ['POST', `${QUEUE}/find`, { name: null, where: { any: 'header' } }],
])('accepts %s %s with %j', async (method, path, body) => {
  expect(await refusalOf(method, path, body)).toMatch(/^20/);
});

it('keeps all digits of a long integer in headers and filters', async () => {
  await runWarren(cluster, 'queues', 'declare', 'accounts');
  for (const account of ['9007199254740992', '9007199254740993'])
    expect(await messages('publish', 'accounts', account, '--headers', `{"account":${account}}`)).toMatchObject({
      code: 0,
    });
  const search = { where: { account: JSON.rawJSON('9007199254740993') } };
  expect((await http.ask('POST', '/api/warren/queues/%2F/accounts/find', search)).json).toMatchObject({
    messages: [{ payload: '9007199254740993' }],
  });
  expect((await messages('peek', 'accounts', '--json')).out).toContain('"account":9007199254740993');
  expect((await messages('get', 'accounts', '--count', '2', '--json')).out).toContain('"account":9007199254740993');
});
