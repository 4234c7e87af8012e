import { get, type IncomingMessage } from 'node:http';
import type { ConfirmChannel, GetMessage } from 'amqplib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { connect, type Warren } from '../../src/client/client.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

interface State {
  readonly queue: string;
  readonly state: string;
  readonly at?: number;
}

interface Answer {
  readonly states: readonly State[];
  readonly tracked_since?: number;
}

let cluster: RunningCluster;
let channel: ConfirmChannel;
let warren: Warren;

const TRACKED = { 'x-track': '1D' };

/** Asks every time at another node. */
let asked = 0;
async function askFor(id: string, { method = 'GET', query = '', user = 'guest', status = 200 } = {}): Promise<Answer> {
  const http = new HttpTestClient(cluster.ports[asked++ % 3]!.management!, `${user}:${user}`);
  const answer = await http.ask(method, `/api/warren/messages/%2F/${encodeURIComponent(id)}${query}`);
  expect([answer.status, answer.json]).toEqual([status, answer.json]);
  return answer.json as Answer;
}

const statesOf = async (id: string, options = {}): Promise<readonly State[]> => (await askFor(id, options)).states;

async function send(queue: string, ...ids: readonly string[]): Promise<void> {
  for (const messageId of ids) channel.sendToQueue(queue, Buffer.from('x'), { messageId });
  await channel.waitForConfirms();
}

const taken = (queue: string, noAck = false): Promise<GetMessage> =>
  eventually(`a message in ${queue}`, async () => (await channel.get(queue, { noAck })) || undefined);

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  channel = await (await cluster.connect('guest', { name: 'pay-2' })).createConfirmChannel();
  await channel.assertQueue('parked', { arguments: TRACKED });
  const deadLetter = { deadLetterExchange: '', deadLetterRoutingKey: 'parked' };
  await channel.assertQueue('jobs', { ...deadLetter, arguments: { ...TRACKED, 'x-delayed-retry-min': 50 } });
  await channel.assertQueue('untracked');
  warren = await connect(
    cluster.ports.map(({ grpc }) => `127.0.0.1:${grpc}`),
    { name: 'shop' },
  );
});

afterAll(async () => {
  await warren.close();
  await cluster.stop();
});

it('follows a message until it is done', async () => {
  const before = Date.now();
  await send('jobs', 'order/1');
  expect(await statesOf('order/1')).toEqual([{ queue: 'jobs', state: 'waiting', attempts: 0 }]);
  const first = await taken('jobs');
  const running = { queue: 'jobs', state: 'running', since: expect.any(Number), attempts: 1, worker: 'pay-2' };
  expect(await statesOf('order/1')).toEqual([running]);
  channel.publish('', `amq.reason.${first.fields.deliveryTag}`, Buffer.from('card declined'));
  channel.nack(first);
  const second = await taken('jobs');
  expect(await statesOf('order/1')).toMatchObject([{ state: 'running', attempts: 2, reason: 'card declined' }]);
  channel.ack(second);
  const [done] = await eventually('its end', async () => {
    const states = await statesOf('order/1');
    return states[0]?.state === 'done' ? states : undefined;
  });
  expect(done).toEqual({
    queue: 'jobs',
    state: 'done',
    at: done!.at,
    took_ms: expect.any(Number),
    attempts: 2,
    worker: 'pay-2',
  });
  expect(done!.at! - before).toBeGreaterThan(-1_000);
});

it('follows a dead letter into its new queue', async () => {
  await send('jobs', 'order/2');
  const message = await taken('jobs');
  channel.publish('', `amq.reason.${message.fields.deliveryTag}`, Buffer.from('no such customer'));
  channel.reject(message, false);
  const states = await eventually('both states', async () => {
    const found = await statesOf('order/2');
    return found.length === 2 && found.every(({ state }) => state !== 'running') ? found : undefined;
  });
  const sentTo = { exchange: '', routing_key: 'parked' };
  const failed = { state: 'failed', cause: 'rejected', reason: 'no such customer', worker: 'pay-2', sent_to: sentTo };
  expect([...states].sort((a, b) => a.queue.localeCompare(b.queue))).toMatchObject([
    { queue: 'jobs', ...failed },
    { queue: 'parked', state: 'waiting' },
  ]);
  expect(await statesOf('order/2', { query: '?queue=parked' })).toHaveLength(1);
});

it('calls a message delivered, not done, if its consumer does not acknowledge', async () => {
  await send('jobs', 'order/3');
  await taken('jobs', true);
  // The node acknowledges after it has sent the message, and the question may go to another node.
  await expect.poll(() => statesOf('order/3')).toMatchObject([{ state: 'delivered', worker: 'pay-2' }]);
});

it('cancels waiting and running messages, any number at the same time', async () => {
  const ids = Array.from({ length: 20 }, (_, i) => `cancelled ${i}`);
  await send('jobs', ...ids);
  const held = await taken('jobs');
  const answers = await Promise.all(ids.map(id => statesOf(id, { method: 'DELETE' })));
  expect(answers.map(([answer]) => answer!.state)).toEqual(['running', ...ids.slice(1).map(() => 'cancelled')]);
  expect(answers[0]).toMatchObject([{ cancelled: true }]);
  channel.nack(held);
  const isOver = async () => (await statesOf(ids[0]!))[0]!.state === 'cancelled';
  await eventually('the end of the running one', isOver);
  expect(await channel.get('jobs')).toBe(false);
});

it('answers every user, but only for queues that it may read', async () => {
  await send('jobs', 'order/4');
  const access = cluster.administration();
  await access.putUser({ user: 'shop', password: { clear: 'shop' }, tags: [] });
  await access.setPermissions({ user: 'shop', vhost: '/', configure: '^$', write: '^$', read: '^jobs$' });
  await access.putUser({ user: 'other', password: { clear: 'other' }, tags: [] });
  await access.setPermissions({ user: 'other', vhost: '/', configure: '^$', write: '.*', read: '^parked$' });
  expect(await statesOf('order/4', { user: 'shop' })).toHaveLength(1);
  const unknown = await askFor('order/4', { user: 'other', method: 'DELETE' });
  expect(unknown).toEqual({ states: [], tracked_since: expect.any(Number) });
  expect(await statesOf('order/4')).toMatchObject([{ state: 'waiting' }]);
  await channel.purgeQueue('jobs');
  expect(await statesOf('order/4')).toMatchObject([{ state: 'purged' }]);
});

it('answers when the message has ended', async () => {
  await send('jobs', 'order/5');
  const held = await taken('jobs');
  const waiting = statesOf('order/5', { query: '?wait=60' });
  expect(await statesOf('order/5', { query: '?wait=1' })).toMatchObject([{ state: 'running' }]);
  channel.ack(held);
  expect(await waiting).toMatchObject([{ state: 'done' }]);
});

it('answers others while a hundred requests wait', async () => {
  await send('jobs', 'order/6');
  const held = await taken('jobs');
  // More than a node has places for requests that do not wait.
  const http = new HttpTestClient(cluster.ports[0]!.management!);
  const waiting = Array.from({ length: 100 }, () => http.get<Answer>('/api/warren/messages/%2F/order%2F6?wait=60'));
  await http.get('/api/overview');
  expect(await Promise.race([Promise.all(waiting), 'waits'])).toBe('waits');
  channel.ack(held);
  for (const { states } of await Promise.all(waiting)) expect(states).toMatchObject([{ state: 'done' }]);
});

it('sends each state of a watched message, until it has ended', async () => {
  const http = new HttpTestClient(cluster.ports[1]!.management!);
  const path = '/api/warren/messages/%2F/order%2F7/events';
  const [all, named] = [http.ask('GET', path), http.ask('GET', `${path}?queue=jobs`)];
  const queue = warren.existingQueue('jobs');
  const states = queue.watch('order/7');
  expect((await states.next()).value).toMatchObject({ state: 'unknown' });
  await queue.publish('x', { messageId: 'order/7' });
  expect((await states.next()).value).toMatchObject({ state: 'waiting' });
  const messages = queue.consume({ prefetch: 1, name: 'reporter' });
  const message = (await messages.next()).value!;
  expect((await states.next()).value).toMatchObject({ state: 'running', worker: 'shop' });
  await message.saveProgress({ page: 60 }, { percent: 60 });
  expect((await states.next()).value).toMatchObject({ progress: { value: { page: 60 }, percent: 60 } });
  message.ack({ result: 'r9.pdf' });
  expect((await states.next()).value).toMatchObject({ state: 'done' });
  expect((await states.next()).done).toBe(true);
  await messages.close();
  for (const { text, headers } of await Promise.all([all, named])) {
    expect(headers.get('content-type')).toBe('text/event-stream; charset=utf-8');
    const events = text.split('\n\n').filter(event => event.includes('data:'));
    expect(events[0]).toMatch(/^data: {.*"state":"unknown"/);
    expect(events.at(-1)).toMatch(/^id: end\ndata: {"queue":"jobs","state":"done",.*"payload":"r9.pdf"/);
  }
  const again = await http.ask('GET', path, undefined, { 'last-event-id': 'end' });
  expect(again.status).toBe(204);
  const { out } = await runWarren(cluster, 'messages', 'watch', 'order/7');
  expect(out).toMatch(/^queue +state .*\njobs +done /);
});

it('serves a thousand watchers that connect at once', async () => {
  await send('jobs', 'order/9');
  const url = `http://guest:guest@127.0.0.1:${cluster.ports[2]!.management}/api/warren/messages/%2F/order%2F9/events`;
  const watch = () =>
    new Promise<IncomingMessage>((resolve, reject) => get(url, { agent: false }, resolve).on('error', reject));
  const answers = await Promise.all(Array.from({ length: 1_000 }, watch));
  await statesOf('order/9', { method: 'DELETE' });
  const texts = await Promise.all(answers.map(async answer => (await answer.toArray()).join('')));
  expect(texts.filter(text => /"waiting".*id: end.*"cancelled"/s.test(text))).toHaveLength(1_000);
});

it('ends a watch when the user may no longer read the queue', async () => {
  await send('jobs', 'order/8');
  const access = cluster.administration();
  await access.putUser({ user: 'viewer', password: { clear: 'viewer' }, tags: [] });
  const permissions = { user: 'viewer', vhost: '/', configure: '^$', write: '^$' };
  await access.setPermissions({ ...permissions, read: '^jobs$' });
  const http = new HttpTestClient(cluster.ports[1]!.management!, 'viewer:viewer');
  const path = '/api/warren/messages/%2F/order%2F8/events?queue=jobs';
  const watching = http.ask('GET', path);
  const held = await taken('jobs');
  await access.setPermissions({ ...permissions, read: '^other$' });
  channel.ack(held);
  expect((await watching).text).not.toContain('"done"');
  expect((await http.ask('GET', path)).status).toBe(401);
});

it('tells clients of warren-client, also how many messages with a header are left', async () => {
  const queue = warren.existingQueue('jobs');
  for (const messageId of ['part 1', 'part 2', 'part 3']) {
    await queue.publish(messageId, { messageId, headers: { report: 'r9' } });
  }
  const messages = queue.consume({ prefetch: 1 });
  const { value: first } = await messages.next();
  expect(await queue.status('part 1')).toMatchObject({ state: 'running', worker: 'shop', attempts: 1 });
  expect(await queue.cancel('part 2')).toMatchObject({ state: 'cancelled', time: expect.any(Date) });
  expect(await queue.countUnfinished({ report: 'r9' })).toBe(2);
  first!.ack();
  const { value: last } = await messages.next();
  expect(await queue.countUnfinished({ report: 'r9' })).toBe(1);
  last!.ack();
  await eventually('no message left', async () => (await queue.countUnfinished({ report: 'r9' })) === 0);
  expect(await queue.status('part 4')).toMatchObject({ state: 'unknown', trackedSince: expect.any(Date) });
  await messages.close();
  await expect(warren.existingQueue('untracked').status('1')).rejects.toMatchObject({ code: 'INVALID' });
});

it('tells a worker that its job was cancelled', async () => {
  const queue = warren.existingQueue('jobs');
  await send('jobs', 'long');
  const messages = queue.consume({ prefetch: 1 });
  const { signal } = (await messages.next()).value!;
  const cancelled = new Promise(resolve => signal.addEventListener('abort', () => resolve(signal.reason)));
  expect(await queue.cancel('long')).toMatchObject({ state: 'running', isCancelled: true });
  expect(await cancelled).toMatchObject({ code: 'CANCELLED' });
  await messages.close();
  expect(await queue.status('long')).toMatchObject({ state: 'cancelled' });
});

it('stores the results of jobs, whatever protocol the worker speaks', async () => {
  const queue = warren.existingQueue('jobs');
  const wait = { signal: AbortSignal.timeout(60_000) };
  await send('jobs', 'sum 1', 'sum 2', 'sum 3', 'sum 4');
  const sum = queue.result('sum 1', wait);
  const messages = queue.consume({ prefetch: 1 });
  (await messages.next()).value!.ack({ result: { total: 17 } });
  expect(await sum).toEqual({ total: 17 });
  await messages.close();
  const overAmqp = await taken('jobs');
  channel.publish('', `amq.result.${overAmqp.fields.deliveryTag}`, Buffer.from('18'), { contentType: 'text/plain' });
  channel.ack(overAmqp);
  expect(await queue.result('sum 2', wait)).toBe('18');
  const http = new HttpTestClient(cluster.ports[0]!.management!);
  const given = { payload: '19', content_type: 'application/json' };
  const path = '/api/warren/messages/%2F/sum%203/result';
  expect((await http.ask('PUT', path, given)).status).toBe(204);
  channel.ack(await taken('jobs'));
  expect(await queue.result('sum 3', wait)).toBe(19);
  expect((await http.ask('PUT', path, { ...given, payload: '20' })).status).toBe(404);
  expect(await queue.result('sum 3', wait)).toBe(19);
  expect((await http.ask('PUT', path.replace('3', '5'), given)).status).toBe(404);
  const rejected = await taken('jobs');
  channel.reject(rejected, false);
  await expect(queue.result('sum 4', wait)).rejects.toMatchObject({ code: 'NO_RESULT' });
  await send('jobs', 'sum 6');
  await expect(queue.result('sum 6', { signal: AbortSignal.timeout(100) })).rejects.toMatchObject({ code: 'ABORTED' });
  await channel.purgeQueue('jobs');
});

it('brings back what a purge by mistake took, without the jobs that were done', async () => {
  await channel.assertQueue('purged', { arguments: { ...TRACKED, 'x-history-max-age': '1D' } });
  await send('purged', 'done', 'lost 1', 'lost 2');
  channel.ack(await taken('purged'));
  await eventually('the end', async () => (await statesOf('done'))[0]!.state === 'done');
  await channel.purgeQueue('purged');
  // The queue cannot know how a message without an id has ended.
  channel.sendToQueue('purged', Buffer.from('no id'));
  channel.ack(await taken('purged'));
  await send('purged', 'new');
  const { out, error } = await runWarren(cluster, 'messages', 'replay', 'purged', '--not-done');
  expect(out).toBe('replayed 2 messages\n');
  expect(error).toContain('1 was left out: the queue does not remember whether it was done');
  const ids = [await taken('purged'), await taken('purged'), await taken('purged')].map(
    ({ properties }) => properties.headers?.['x-replayed-from']?.id ?? properties.messageId,
  );
  expect(ids).toEqual(['new', 'lost 1', 'lost 2']);
});

it('lists and replays a job once that failed, came again and was done', async () => {
  await channel.assertQueue('twice', { arguments: { ...TRACKED, 'x-history-max-age': '1D' } });
  const ends = (state: string) =>
    eventually(
      'the end',

      async () => (await statesOf('sent twice', { query: '?queue=twice' }))[0]!.state === state,
    );
  const states = async (...flags: readonly string[]) => {
    const { out } = await runWarren(cluster, 'messages', 'history', 'twice', ...flags, '--json');
    return (JSON.parse(out) as { state: string }[]).map(({ state }) => state);
  };
  await send('twice', 'sent twice');
  channel.reject(await taken('twice'), false);
  await ends('failed');
  expect(await states('--state', 'failed')).toEqual(['failed']);
  await send('twice', 'sent twice');
  channel.ack(await taken('twice'));
  await ends('done');
  expect(await states()).toEqual(['failed', 'done']);
  expect(await states('--state', 'failed')).toEqual([]);
  const { out } = await runWarren(cluster, 'messages', 'replay', 'twice', '--done-by', 'pay-*');
  expect(out).toBe('replayed 1 message\n');
});

it('lists past jobs by their states, and the failed attempts at one', async () => {
  await channel.assertQueue('payments', {
    arguments: { ...TRACKED, 'x-history-max-age': '1D', 'x-delayed-retry-min': 1 },
  });
  await send('payments', 'pay 1', 'pay 2', 'pay 3');
  const [done, first] = [await taken('payments'), await taken('payments')];
  channel.ack(done);
  channel.publish('', `amq.reason.${first.fields.deliveryTag}`, Buffer.from('bank is closed'));
  channel.nack(first);
  const again = await eventually('the second attempt', async () => {
    const message = await taken('payments');
    if (message.properties.messageId === 'pay 2') return message;
    channel.ack(message);
    return undefined;
  });
  channel.reject(again, false);
  await eventually('the end', async () => (await statesOf('pay 2', { query: '?queue=payments' }))[0]!.at);
  const ids = async (...flags: readonly string[]) => {
    const { out } = await runWarren(cluster, 'messages', 'history', 'payments', ...flags, '--json');
    return (JSON.parse(out) as { messageId: string; state: string; worker: string }[]).map(
      ({ messageId, state, worker }) => [messageId, state, worker],
    );
  };
  expect(await ids('--state', 'failed')).toEqual([['pay 2', 'failed', 'pay-2']]);
  expect((await ids('--state', 'failed', '--state', 'done')).length).toBe(3);
  const { out } = await runWarren(
    cluster,
    'messages',
    'status',
    'pay 2',
    '--queue',
    'payments',
    '--attempts',
    '--json',
  );
  expect(JSON.parse(out)).toMatchObject([
    { state: 'failed', attempts: 1, reason: 'bank is closed', worker: 'pay-2', seconds: expect.any(Number) },
    { state: 'failed', attempts: 2, worker: 'pay-2' },
  ]);
  const unknown = await runWarren(cluster, 'messages', 'history', 'payments', '--state', 'lost');
  expect(unknown.error).toContain('states must be waiting or delayed');
});

it('refuses a queue that does not track its messages', async () => {
  const { reason } = (await askFor('1', { query: '?queue=untracked', status: 400 })) as unknown as { reason: string };
  expect(reason).toContain("queue 'untracked' does not track its messages");
});

it('is a command, too', async () => {
  await send('jobs', '4711');
  const warren = async (...words: readonly string[]) => (await runWarren(cluster, 'messages', ...words)).out;
  expect(await warren('status', '4711')).toMatch(/^queue +state +time +attempts +worker\njobs +waiting +- +0/);
  expect(JSON.parse(await warren('cancel', '4711', '--json'))).toMatchObject([{ queue: 'jobs', state: 'cancelled' }]);
  const unknown = await runWarren(cluster, 'messages', 'status', 'nobody');
  expect(unknown.error).toContain("no queue with x-track has had a message with the id 'nobody' since 20");
});
