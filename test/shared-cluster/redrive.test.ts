import type { ConfirmChannel, GetMessage, Options } from 'amqplib';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import type { TaskRow } from '../harness/load/redriven-jobs.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

let cluster: RunningCluster;
let nodes: HttpTestClient[];
let channel: ConfirmChannel;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  nodes = cluster.ports.map(({ management }) => new HttpTestClient(management!));
  channel = await (await cluster.connect('guest')).createConfirmChannel();
  await channel.assertExchange('tasks', 'topic');
});

afterAll(() => cluster.stop());

beforeEach(async () => {
  await channel.deleteQueue('parked');
  await channel.assertQueue('parked');
  for (const queue of ['mail', 'print']) {
    await channel.deleteQueue(queue);
    await channel.assertQueue(queue, { deadLetterExchange: '', deadLetterRoutingKey: 'parked' });
    await channel.bindQueue(queue, 'tasks', `${queue}.#`);
  }
});

async function get(queue: string): Promise<GetMessage> {
  const message = await eventually(`a message in ${queue}`, () => channel.get(queue));
  return message as GetMessage;
}

/** Has a message fail in the queue that the key names. */
async function fail(key: string, options: Options.Publish = {}): Promise<void> {
  channel.publish('tasks', key, Buffer.from(key), options);
  await channel.waitForConfirms();
  channel.reject(await get(key.slice(0, key.indexOf('.'))), false);
}

const parked = async (count: number): Promise<void> => {
  await eventually(
    `${count} parked messages`,

    async () => (await channel.checkQueue('parked')).messageCount === count,
  );
};

const numberOf = async (queue: string): Promise<unknown> => (await get(queue)).properties.headers!.n;

/** The positions of the parked messages. */
async function positions(): Promise<readonly string[]> {
  const path = '/api/warren/queues/%2F/parked/messages';
  const { messages } = await nodes[0]!.get<{ messages: readonly { readonly position: string }[] }>(path);
  return messages.map(({ position }) => position);
}

async function begin(body: object, queue = 'parked', node = 0): Promise<TaskRow> {
  const { status, json, text } = await nodes[node]!.ask('POST', `/api/queues/%2F/${queue}/redrive`, body);
  expect([status, text]).toEqual([201, text]);
  return json as TaskRow;
}

const ended = (id: string): Promise<TaskRow> =>
  eventually(`the end of task ${id}`, async () => {
    const task = await nodes[1]!.get<TaskRow>(`/api/warren/jobs/${id}`);
    return task.ended_at !== undefined && task;
  });

const redrive = async (body: object): Promise<TaskRow> => ended((await begin(body)).id);

describe('redriving', () => {
  it('brings messages back to where they died first, as what they were', async () => {
    await fail('mail.new', { headers: { n: 1 }, expiration: 600_000, CC: 'print.copy', messageId: 'one' });
    await fail('print.all');
    channel.reject(await get('print'), false);
    await parked(3);
    expect(await redrive({})).toMatchObject({ kind: 'redrive', user: 'guest', state: 'done', done: 3, remarks: [] });
    const { fields, properties } = await get('mail');
    expect(fields).toMatchObject({ exchange: 'tasks', routingKey: 'mail.new', redelivered: false });
    expect(properties).toMatchObject({ headers: { n: 1, CC: ['print.copy'] }, expiration: '600000', messageId: 'one' });
    const sentBack = { '!': 'timestamp', value: expect.any(Number) };
    const first = { time: sentBack, user: 'guest', queue: 'mail', reason: 'rejected' };
    expect(Object.keys(properties.headers!)).toEqual(['n', 'CC', 'x-sent-back']);
    expect(properties.headers!['x-sent-back']).toEqual([first]);
    const again = await get('print');
    channel.reject(again, false);
    const dead = await get('parked');
    expect(dead.properties.headers).toMatchObject({
      'x-death': [{ count: 1, queue: 'print', exchange: 'tasks' }],
      'x-sent-back': [{ ...first, queue: 'print' }],
    });
    expect((await channel.checkQueue('print')).messageCount).toBe(1);
  });

  it('delays expired messages again on request', async () => {
    channel.publish('tasks', 'mail.new', Buffer.from('late'), { expiration: 1 });
    await parked(1);
    await fail('mail.new', { expiration: 600_000 });
    await parked(2);
    expect(await redrive({ without_expiration: true })).toMatchObject({ state: 'done', done: 2 });
    const again = [await get('mail'), await get('mail')];
    expect(again.map(({ content, properties }) => [content.toString(), properties.expiration])).toEqual([
      ['late', undefined],
      ['mail.new', '600000'],
    ]);
  });

  it('takes those that are chosen, from the head, and leaves the others as they were', async () => {
    for (const n of [1, 2, 1, 1]) await fail('mail.new', { headers: { n, customer: 'ann' } });
    await parked(4);
    expect(await redrive({ older_than: 3600 })).toMatchObject({ state: 'done', done: 0 });
    const chosen = { where: { n: 1, customer: 'ann' }, older_than: 0, count: 2, to: 'print' };
    expect(await redrive(chosen)).toMatchObject({ done: 2 });
    const left = [await get('parked'), await get('parked')];
    expect(left.map(({ properties, fields }) => [properties.headers!.n, fields.redelivered])).toEqual([
      [2, false],
      [1, false],
    ]);
    expect((await channel.checkQueue('print')).messageCount).toBe(2);
  });

  it('also takes messages that wait for an idle consumer because theirs were lost twice', async () => {
    for (const n of [1, 2, 3, 4, 5]) await fail('mail.new', { headers: { n } });
    await parked(5);
    for (let losses = 0; losses < 2; losses++) {
      const reader = await (await cluster.connect('guest')).createChannel();
      expect([await reader.get('parked'), await reader.get('parked')]).not.toContain(false);
      await reader.close();
      await parked(5);
    }
    expect(await redrive({ where: { n: 5 } })).toMatchObject({ state: 'done', done: 1 });
    await parked(4);
    expect(await redrive({})).toMatchObject({ state: 'done', done: 4 });
    expect((await channel.checkQueue('mail')).messageCount).toBe(5);
  });

  it('takes single messages, wherever they stand, and says which were gone', async () => {
    for (const n of [1, 2, 3, 4, 5]) await fail('mail.new', { headers: { n } });
    await parked(5);
    const [first, second, , fourth] = await positions();
    const holder = await (await cluster.connect('guest')).createChannel();
    expect(await holder.get('parked')).toMatchObject({ properties: { headers: { n: 1 } } });
    const end = await redrive({ positions: [fourth, first, second, '99999'] });
    expect(end).toMatchObject({
      state: 'done',
      done: 2,
      total: 4,
      remarks: ['2 had left the queue or were with a consumer'],
    });
    expect([await numberOf('mail'), await numberOf('mail')]).toEqual([2, 4]);
    await holder.close();
    await parked(3);
    expect([await numberOf('parked'), await numberOf('parked'), await numberOf('parked')]).toEqual([1, 3, 5]);
    for (const wrong of [{ positions: [] }, { positions: ['x'] }, { positions: ['1'], text: 'x' }]) {
      expect((await nodes[0]!.ask('POST', '/api/queues/%2F/parked/redrive', wrong)).status).toBe(400);
    }
  });

  it('sends one again with changes, and removes the old one when the new one is safe', async () => {
    const at = { '!': 'timestamp', value: 1_700_000_000 };
    const headers = { n: 1, at, raw: Buffer.from('abc') };
    await fail('mail.new', { headers, expiration: 600_000, userId: 'guest' });
    await parked(1);
    const path = `/api/warren/queues/%2F/parked/messages/${(await positions())[0]}/resend`;
    const draft = await nodes[1]!.get<{ readonly properties: { readonly headers: object } }>(path);
    const known = { n: 1, at: at.value, raw: 'abc' };
    expect(draft).toMatchObject({ exchange: 'tasks', routing_key: 'mail.new', payload: 'mail.new' });
    expect(draft.properties).toMatchObject({ headers: known, expiration: '600000', user_id: 'guest' });
    const changed = { ...draft, properties: { headers: { ...known, n: 2 } }, remove: true };
    const nowhere = await nodes[1]!.ask('POST', path, { ...changed, routing_key: 'nowhere' });
    expect([nowhere.json, (await channel.checkQueue('parked')).messageCount]).toEqual([
      { routed: false, removed: false },
      1,
    ]);
    const sent = await nodes[1]!.ask('POST', path, { ...changed, payload: undefined });
    expect(sent.json).toEqual({ routed: true, removed: true });
    const { content, properties } = await get('mail');
    const past = { time: expect.any(Object), user: 'guest', queue: 'mail', reason: 'rejected' };
    expect([content.toString(), properties.headers]).toEqual(['mail.new', { ...headers, n: 2, 'x-sent-back': [past] }]);
    await parked(0);
    expect((await nodes[1]!.ask('POST', path, changed)).status).toBe(404);
  });

  it('deletes those that are chosen, or match, and never all', async () => {
    for (const n of [1, 2, 1, 4, 1]) await fail('mail.new', { headers: { n } });
    await parked(5);
    const remove = async (body: object): Promise<TaskRow> => {
      const path = '/api/warren/queues/%2F/parked/delete-messages';
      const { status, json, text } = await nodes[1]!.ask('POST', path, body);
      expect([status, text]).toEqual([201, text]);
      return ended((json as TaskRow).id);
    };
    const [, second] = await positions();
    expect(await remove({ positions: [second] })).toMatchObject({ kind: 'delete', state: 'done', done: 1, total: 1 });
    expect(await remove({ where: { n: 1 }, count: 2 })).toMatchObject({ state: 'done', done: 2 });
    expect([await numberOf('parked'), await numberOf('parked')]).toEqual([4, 1]);
    for (const all of [{}, { count: 1 }]) {
      expect((await nodes[0]!.ask('POST', '/api/warren/queues/%2F/parked/delete-messages', all)).status).toBe(400);
    }
    const { message_stats: stats } = await nodes[0]!.get<{ message_stats: Record<string, number> }>(
      '/api/queues/%2F/parked',
    );
    expect(stats).toMatchObject({ purged: 3, moved: 0 });
  });

  it('is for queues that are found by what they get, and why', async () => {
    const failed = () =>
      nodes[1]!.get<readonly { readonly name: string }[]>('/api/warren/failed-queues').then(([first, ...more]) => {
        expect(more).toEqual([]);
        return first;
      });
    // It gives its messages back to work.
    await channel.assertQueue('mail.retry', { deadLetterExchange: 'tasks' });
    channel.sendToQueue('mail.retry', Buffer.from('waits'));
    expect(await failed()).toBeUndefined();
    await fail('mail.new');
    await parked(1);
    expect(await eventually('the queue', failed)).toEqual({
      vhost: '/',
      name: 'parked',
      messages: 1,
      sources: ['mail', 'print'],
      source_count: 2,
      oldest: { queue: 'mail', reason: 'rejected', at: expect.any(Number) },
    });
    await channel.deleteQueue('mail.retry');
  });

  it('leaves what has nowhere to go, and names it', async () => {
    await fail('mail.new');
    await fail('print.new');
    channel.sendToQueue('parked', Buffer.from('never died'));
    await parked(3);
    await channel.deleteQueue('print');
    const { done, remarks } = await redrive({});
    expect(done).toBe(1);
    expect([...remarks].sort()).toEqual([
      "1 stays: queue 'print' does not exist any more; name another queue",
      '1 stays: their earlier queue is unknown; name a target queue',
    ]);
    await parked(2);
  });

  it('does not take again what fails meanwhile', async () => {
    for (let i = 0; i < 20; i++) await fail('mail.new');
    await parked(20);
    const { consumerTag } = await channel.consume('mail', message => channel.reject(message!, false));
    expect(await redrive({ rate: 50 })).toMatchObject({ state: 'done', done: 20 });
    await parked(20);
    await channel.cancel(consumerTag);
  });

  it.each(['reject-publish', 'reject-publish-dlx'])(
    'ends with the reason when a target with %s is full, and neither loses nor adds a message',
    async overflow => {
      await channel.deleteQueue('mail');
      await fail('print.new');
      await fail('print.new');
      await parked(2);
      const dead = { deadLetterExchange: '', deadLetterRoutingKey: 'parked' };
      await channel.assertQueue('mail', { ...dead, maxLength: 1, arguments: { 'x-overflow': overflow } });
      expect(await redrive({ to: 'mail' })).toMatchObject({
        state: 'failed',
        done: 1,
        reason: expect.stringMatching(/no room/),
      });
      await parked(1);
    },
  );
});

describe('a task', () => {
  it('keeps its rate limit, is the only one for its queue, and stops on request', async () => {
    for (let i = 0; i < 30; i++) await fail('mail.new');
    await parked(30);
    const { id } = await begin({ rate: 1 }, 'parked', 1);
    const second = await nodes[0]!.ask('POST', '/api/queues/%2F/parked/redrive', {});
    expect([second.status, second.text]).toEqual([400, expect.stringContaining(id)]);
    const listed = () => nodes[0]!.get<readonly TaskRow[]>('/api/warren/jobs');
    await eventually(
      'some progress',

      async () => ((await listed()).find(task => task.id === id)?.done ?? 0) > 1,
    );
    // It keeps from consumers what goes within some seconds, and no more.
    const { messages_unacknowledged: held } = await nodes[0]!.get<Record<string, number>>('/api/queues/%2F/parked');
    expect(held).toBeLessThanOrEqual(5);
    expect((await nodes[0]!.ask('DELETE', `/api/warren/jobs/${id}`)).status).toBe(204);
    const { state, done } = await ended(id);
    expect(state).toBe('stopped');
    expect(done).toBeLessThan(30);
    await parked(30 - done!);
    expect((await channel.checkQueue('mail')).messageCount).toBe(done);
    expect((await nodes[0]!.ask('DELETE', `/api/warren/jobs/${id}`)).status).toBe(204);
    expect((await nodes[1]!.ask('GET', `/api/warren/jobs/${id}`)).status).toBe(404);
  });

  it('is begun and stopped by those who may take from the queue', async () => {
    const access = cluster.administration();
    await access.putUser({ user: 'ann', password: { clear: 'ann' }, tags: ['management'] });
    await access.setPermissions({ user: 'ann', vhost: '/', configure: '', write: '.*', read: '^other' });
    const ann = new HttpTestClient(cluster.ports[0]!.management!, 'ann:ann');
    await fail('mail.new');
    await fail('mail.new');
    await parked(2);
    expect((await ann.ask('POST', '/api/queues/%2F/parked/redrive', {})).status).toBe(401);
    const { id } = await begin({ rate: 1 });
    expect((await ann.ask('DELETE', `/api/warren/jobs/${id}`)).status).toBe(401);
    expect(await ended(id)).toMatchObject({ state: 'done', done: 2 });
  });

  it('is no parameter that people see or set', async () => {
    expect(JSON.stringify(await nodes[0]!.get('/api/definitions'))).not.toContain('redrive');
    expect(await nodes[0]!.get('/api/parameters')).toEqual([]);
    const set = await nodes[0]!.ask('PUT', '/api/parameters/job/%2F/x', { value: {} });
    expect(set.status).toBe(400);
  });

  it('is begun, listed and stopped by commands', async () => {
    for (let i = 0; i < 3; i++) await fail('mail.new', { headers: { n: i } });
    await parked(3);
    const back = await runWarren(
      cluster,
      'messages',
      'redrive',
      'parked',
      '--where',
      'n=1',
      '--where',
      'x-first-death-queue=mail',
    );
    expect(back).toMatchObject({ code: 0, out: 'moved 1 message\n' });
    const gone = await runWarren(cluster, 'messages', 'delete', 'parked', '--position', '0');
    expect(gone).toMatchObject({ code: 0, out: 'deleted 1 message\n' });
    expect(await runWarren(cluster, 'messages', 'delete', 'parked')).toMatchObject({ code: 1 });
    // One a second: it is stopped before its end, however slow the machine is.
    for (let i = 0; i < 60; i++) channel.sendToQueue('parked', Buffer.from('more'));
    await channel.waitForConfirms();
    const begun = await runWarren(cluster, 'messages', 'move', 'parked', 'print', '--rate', '1', '--no-wait');
    const id = begun.out.trim();
    expect((await runWarren(cluster, 'tasks', 'stop', id)).code).toBe(0);
    await ended(id);
    const { out } = await runWarren(cluster, 'tasks', 'list', '--json');
    expect((JSON.parse(out) as TaskRow[]).find(task => task.id === id)).toMatchObject({
      kind: 'move',
      queue: 'parked',
      to: 'print',
      state: 'stopped',
      total: 61,
    });
    expect(await runWarren(cluster, 'messages', 'redrive', 'parked', '--where', 'n')).toMatchObject({ code: 1 });
  });
});

it('lists each of many dead-letter queues', async () => {
  await channel.assertExchange('lost', 'fanout');
  await channel.assertQueue('losing', { deadLetterExchange: 'lost' });
  for (let i = 0; i < 51; i++) {
    await channel.assertQueue(`lost-${i}`);
    await channel.bindQueue(`lost-${i}`, 'lost', '');
  }
  channel.sendToQueue('losing', Buffer.from('x'));
  channel.reject(await get('losing'), false);
  const listed = () => nodes[0]!.get<readonly { readonly name: string }[]>('/api/warren/failed-queues');
  await eventually(
    'all queues',
    async () => (await listed()).filter(({ name }) => name.startsWith('lost-')).length === 51,
  );
});
