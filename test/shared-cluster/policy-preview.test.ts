import { afterAll, beforeAll, expect, it } from 'vitest';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

let cluster: RunningCluster;
let http: HttpTestClient;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  http = new HttpTestClient(cluster.ports[0]!.management!);
  const channel = await (await cluster.connect('guest')).createConfirmChannel();
  await channel.assertQueue('tmp.a');
  await channel.assertQueue('tmp.b', { maxLength: 2 });
  await channel.assertQueue('tmp.c', { arguments: { 'x-overflow': 'reject-publish' } });
  await channel.assertQueue('other');
  for (const queue of ['tmp.a', 'tmp.b', 'tmp.c', 'other']) {
    for (let n = 0; n < 10; n++) channel.sendToQueue(queue, Buffer.from('12345678'));
  }
  await channel.waitForConfirms();
});

afterAll(() => cluster.stop());

const preview = async (body: object, path = 'policies/%2F/short') => {
  const { status, json } = await http.ask('POST', `/api/warren/${path}/preview`, body);
  return { status, ...(json as object) };
};

it('tells which queues a policy would change, what it replaces, and how many messages would go', async () => {
  await http.ask('PUT', '/api/policies/%2F/old', {
    pattern: '^tmp',
    definition: { 'max-length': 8 },
    'apply-to': 'all',
  });
  const wanted = { pattern: '^tmp\\.', priority: 1, definition: { 'max-length': 3 } };
  // The present policy drops two messages first.
  await expect
    .poll(() => preview(wanted))
    .toEqual({
      status: 200,
      queues: 3,
      exchanges: 0,
      outranked: 0,
      changed: 2,
      surplus: 5,
      messages: 5,
      deletes_data: true,
      shown: expect.any(String),
      warnings: expect.arrayContaining([expect.stringContaining('5 messages above the new limit are deleted')]),
      losses: [{ kind: 'dropped', queues: 1, messages: 5 }],
      first: [
        {
          queue: 'tmp.a',
          policy_before: 'old',
          surplus: 5,
          losses: [{ kind: 'dropped', messages: 5 }],
          changes: [{ name: 'x-max-length', before: 8, after: 3 }],
        },
        {
          queue: 'tmp.c',
          policy_before: 'old',
          surplus: 0,
          losses: [],
          changes: [{ name: 'x-max-length', before: 8, after: 3 }],
        },
      ],
    });
  const policies = await http.get<readonly { readonly name: string }[]>('/api/policies');
  expect(policies.map(({ name }) => name)).toEqual(['old']);
});

it('finds the existing policy when it would change, and refuses an invalid one', async () => {
  const same = { pattern: '^tmp', definition: { 'max-length': 8 }, 'apply-to': 'all' };
  expect(await preview(same, 'policies/%2F/old')).toMatchObject({ queues: 3, changed: 0, surplus: 0 });
  const operator = { pattern: 'other', definition: { 'max-length-bytes': 40 }, 'apply-to': 'queues' };
  expect(await preview(operator, 'operator-policies/%2F/cap')).toMatchObject({ queues: 1, changed: 1 });
  const weak = { pattern: '^tmp.a', priority: -1, definition: { 'max-length': 1 } };
  expect(await preview(weak)).toMatchObject({ queues: 0, outranked: 1, changed: 0 });
  const refused = await preview({ pattern: '(', definition: { 'max-length': 8 } });
  expect(refused).toMatchObject({ status: 400, reason: expect.stringContaining('regular expression') });
});
