import { afterAll, beforeAll, expect, it } from 'vitest';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { RETRIED, RetryingWorker } from '../harness/clients/retrying-worker.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

interface Workflow {
  readonly jobs: readonly { readonly id: string; readonly depth: number; readonly state?: string }[];
  readonly complete: boolean;
  readonly gaps: readonly string[];
}

const RECORDED = { 'x-track': '1h', 'x-history-max-age': '1h' };

let cluster: RunningCluster;
let worker: RetryingWorker;
let http: HttpTestClient;

const pathOf = (id: string): string => `/api/warren/messages/%2F/${encodeURIComponent(id)}`;
const statesOf = async (id: string, query = '', method = 'GET'): Promise<unknown> =>
  ((await http.ask(method, pathOf(id) + query)).json as { states: unknown }).states;
const workflowOf = (id: string, client = http): Promise<Workflow> => client.get(`${pathOf(id)}/workflow`);
const treeOf = async (id: string, client = http): Promise<string[]> =>
  (await workflowOf(id, client)).jobs.map(job => `${'-'.repeat(job.depth)}${job.id} ${job.state}`);

const publishTask = (queue: string, id: string, root: string, parent?: string): Promise<void> =>
  worker.publish(queue, id, { headers: { id, task: `shop.${id}`, root_id: root, parent_id: parent } });

/** More messages than the search reads around an attempt. */
async function publishOthers(count: number): Promise<void> {
  for (let i = 0; i < count; i++) worker.channel.sendToQueue('busy', Buffer.alloc(0));
  await worker.channel.waitForConfirms();
  await worker.channel.purgeQueue('busy');
}

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  http = new HttpTestClient(cluster.ports[1]!.management!);
  worker = new RetryingWorker(await (await cluster.connect('guest', { name: 'pay-2' })).createConfirmChannel());
  await worker.channel.assertQueue('failed', { arguments: { 'x-track': '1h' } });
  for (const queue of ['jobs', 'slow', 'busy']) {
    const deadLetter = { deadLetterExchange: '', deadLetterRoutingKey: 'failed' };
    await worker.channel.assertQueue(queue, { ...deadLetter, arguments: RECORDED });
  }
});

afterAll(() => cluster.stop());

it('gives a job one state and all attempts, also if a retry goes to another queue', async () => {
  await worker.publish('jobs', 'pay');
  const waited = statesOf('pay', '?wait=30');
  await worker.retry(await worker.take('jobs'));
  await worker.retry(await worker.take('jobs'), 'slow');
  await expect.poll(() => statesOf('pay')).toMatchObject([{ state: 'waiting', attempts: 2, reason: RETRIED }]);
  await worker.finish(await worker.take('slow'));
  expect(await waited).toMatchObject([{ queue: 'slow', state: 'done' }]);
  // An answer leaves out a queue that has no leader at that moment.
  await expect.poll(() => statesOf('pay')).toMatchObject([{ queue: 'slow', attempts: 3 }]);
  const failed = { queue: 'jobs', reason: RETRIED };
  expect(await statesOf('pay#retry-1', '?attempts=true')).toMatchObject([{ failed_attempts: [failed, failed] }]);
  const replay = await http.ask('POST', '/api/warren/queues/%2F/jobs/replay', { states: ['failed'], dry_run: true });
  expect(replay.json).toEqual({ messages: 0, undecided: 1, states_at: expect.any(Number), shown: expect.any(String) });
  const found = await http.ask('POST', '/api/warren/find/%2F', { where: { '': 'pay' } });
  expect((found.json as { messages: unknown[] }).messages).toHaveLength(3);
});

it('counts a job whose retry has not arrived among those that a replay by state leaves out', async () => {
  await worker.channel.assertQueue('lossy', { arguments: RECORDED });
  await worker.publish('lossy', 'lost');
  await worker.retry(await worker.take('lossy'));
  const failed = async (): Promise<unknown> =>
    (await http.ask('POST', '/api/warren/queues/%2F/lossy/replay', { states: ['failed'], dry_run: true })).json;
  expect(await failed()).toEqual({ messages: 0, states_at: expect.any(Number), shown: expect.any(String) });
  await worker.retry(await worker.take('lossy'), 'nowhere');
  await expect.poll(() => statesOf('lost')).toMatchObject([{ state: 'failed', attempts: 2 }]);
  expect(await failed()).toEqual({
    messages: 0,
    undecided: 1,
    states_at: expect.any(Number),
    shown: expect.any(String),
  });
});

it('gives the whole number in the first answer of a dry run without conditions, and only states in later ones', async () => {
  await worker.channel.assertQueue('counted', { arguments: RECORDED });
  for (const id of ['a', 'b', 'c']) await worker.publish('counted', id);
  const count = async (more = {}): Promise<unknown> =>
    (await http.ask('POST', '/api/warren/queues/%2F/counted/replay', { dry_run: true, all_states: true, ...more }))
      .json;
  await expect
    .poll(() => count())
    .toEqual({ messages: 3, states: { waiting: 3 }, states_at: expect.any(Number), shown: expect.any(String) });
  expect(await count({ after: 1 })).toEqual({
    messages: 0,
    states: { waiting: 2 },
    states_at: expect.any(Number),
    shown: expect.any(String),
  });
});

it('does not call a workflow complete whose chord has no body', async () => {
  const errback = { options: { task_id: 'part' } };
  const body = [[], {}, { chord: { options: { task_id: 'book', link_error: [errback] } } }];
  const headers = { id: 'part', task: 'shop.part', root_id: 'part', group: 'parts' };
  worker.channel.sendToQueue('jobs', Buffer.from(JSON.stringify(body)), { messageId: 'part', headers });
  await worker.finish(await worker.take('jobs'));
  expect(await workflowOf('part')).toMatchObject({
    complete: false,
    gaps: [expect.stringMatching(/body of the chord/)],
  });
  await publishTask('jobs', 'book', 'part', 'part');
  await worker.finish(await worker.take('jobs'));
  expect(await workflowOf('part')).toMatchObject({ complete: true, gaps: [] });
});

it('cancels the waiting retry of a job', async () => {
  await worker.publish('jobs', 'cancelled');
  await worker.retry(await worker.take('jobs'));
  expect(await statesOf('cancelled', '', 'DELETE')).toMatchObject([{ state: 'cancelled' }]);
  expect(await worker.channel.get('jobs')).toBe(false);
});

it('finds all jobs of a workflow from each of them, with many other messages between them', async () => {
  await publishTask('busy', 'charge', 'charge');
  const charge = await worker.take('busy');
  await publishTask('jobs', 'pack', 'charge', 'charge');
  await publishTask('slow', 'mail', 'charge', 'charge');
  await worker.finish(charge);
  await publishOthers(10_000);
  const pack = await worker.take('jobs');
  await publishTask('busy', 'ship', 'charge', 'pack');
  await worker.finish(pack);
  await worker.giveUp(await worker.take('slow'), 'mailbox is full');
  await eventually('the dead letter', async () => (await worker.channel.checkQueue('failed')).messageCount === 1);
  // The times of shards differ, so jobs that arrive in two queues at almost the same time have no certain order.
  const branches = [['-pack done', '--ship waiting'], ['-mail failed']];
  const trees = [branches, branches.toReversed()].map(order => ['charge done', ...order.flat()]);
  for (const id of ['charge', 'mail', 'ship']) expect(await treeOf(id)).toBeOneOf(trees);
  expect(await workflowOf('ship')).toMatchObject({ complete: true, gaps: [] });

  const { out, error } = await runWarren(cluster, 'messages', 'workflow', 'ship');
  expect(out).toMatch(/^> +└ shop.ship +busy +waiting +0 +ship +-$/m);
  expect(out).toMatch(/^! +└ shop.mail +slow +failed +1 +mail +mailbox is full/m);
  const command = /To send shop.mail back: warren (.*)/.exec(error)![1]!;
  await runWarren(cluster, ...command.split(' '));
  await worker.finish(await worker.take('slow'));
  await expect.poll(() => treeOf('charge')).toContain('-mail done');
  await worker.channel.purgeQueue('busy');
});

it('joins the tasks of a chord that begins a workflow, although they have no common root', async () => {
  const publishRoot = (id: string, headers: object) =>
    worker.publish('busy', id, { headers: { id, root_id: id, ...headers } });
  await publishRoot('poll', { task: 'celery.chord_unlock', argsrepr: "('all', {'task': 'shop.sum'})" });
  for (const id of ['one', 'two']) await publishRoot(id, { task: 'shop.add', group: 'all' });
  const poll = await worker.take('busy');
  await publishTask('busy', 'sum', 'poll', 'poll');
  await worker.finish(poll);
  for (const id of ['one', 'sum']) expect(await treeOf(id)).toEqual(['one waiting', 'two waiting', 'sum waiting']);
});

it('joins jobs by their correlation id, and names the queues without a history', async () => {
  // Without a root job, the search reads this long history, which can take a loaded machine more than the time limit.
  await worker.channel.deleteQueue('busy');
  await worker.channel.assertQueue('plain');
  for (const [queue, step] of Object.entries({ jobs: 'charge', slow: 'ship', plain: 'mail' })) {
    await worker.publish(queue, `17/${step}`, { correlationId: '17', type: step });
  }
  await worker.finish(await worker.take('jobs'));
  for (const id of ['17/ship', '17']) expect((await treeOf(id)).sort()).toEqual(['17/charge done', '17/ship waiting']);
  expect((await workflowOf('17/ship')).gaps).toContain('Jobs may be missing: no history in queue plain.');

  await http.ask('PUT', '/api/users/clerk', { password: 'clerk', tags: 'management' });
  await http.ask('PUT', '/api/permissions/%2F/clerk', { configure: '', write: '', read: '^jobs$' });
  const clerk = new HttpTestClient(cluster.ports[1]!.management!, 'clerk:clerk');
  expect(await treeOf('17/charge', clerk)).toEqual(['17/charge done']);
  expect(JSON.stringify(await workflowOf('17/ship', clerk))).not.toMatch(/slow|plain|charge/);
});

it('shows jobs that name each other as their parents, and says when it stops at 1,000 jobs', async () => {
  await publishTask('jobs', 'hen', 'farm', 'egg');
  await publishTask('jobs', 'egg', 'farm', 'hen');
  expect(await treeOf('egg')).toEqual(['hen waiting', '-egg waiting']);
  await Promise.all(Array.from({ length: 1_000 }, (_, i) => publishTask('jobs', `chick-${i}`, 'farm', 'hen')));
  const { complete, gaps } = await workflowOf('egg');
  expect([complete, gaps[0]]).toEqual([false, expect.stringContaining('the search has stopped')]);
});
