import type { Channel } from 'amqplib';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { DatabaseKind } from '../../src/service-definitions/shovel/database-address.ts';
import type { Database } from '../../src/services/outbox/database.ts';
import { BODIES, FullQueue, groupOf } from '../harness/broker/full-queue.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { clientOf, expectJobsToRun, JOB_IDS, TWO_ATTEMPTS } from '../harness/clients/travelling-jobs.ts';
import { hasDatabase, MISSING_DATABASES, OwnDatabase } from '../harness/nodes/own-database.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

let cluster: RunningCluster;
let http: HttpTestClient;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  http = new HttpTestClient(cluster.ports[0]!.management);
});

afterAll(() => cluster?.stop());

describe.each<DatabaseKind>(['postgresql', 'mysql'])('a table in %s', kind => {
  let database: OwnDatabase;
  let shop: Database;
  let channel: Channel;

  beforeAll(async () => {
    if (!hasDatabase(kind)) throw new Error(MISSING_DATABASES);
    database = await OwnDatabase.start(kind);
    shop = await database.createOutbox();
    channel = await (await cluster.connect('guest')).createChannel();
    await channel.assertQueue('jobs');
    await define(kind);
  });

  afterAll(async () => {
    await http.ask('DELETE', `/api/parameters/shovel/%2F/${kind}`);
    await channel?.deleteQueue('jobs');
    await shop?.close();
    await database?.stop();
  });

  const define = (name: string) => {
    const value = { 'src-uri': database.readerUri, 'src-table': 'warren_outbox', 'dest-uri': 'amqp://' };
    return http.ask('PUT', `/api/parameters/shovel/%2F/${name}`, { value });
  };

  const insert = (row: Readonly<Record<string, string>>) =>
    shop.query(
      `INSERT INTO warren_outbox (${Object.keys(row).join(', ')}) VALUES (${Object.keys(row).map(() => '?')})`,
      Object.values(row),
    );

  const next = async (queue = 'jobs') => (await channel.get(queue, { noAck: true })) || undefined;
  const nextText = async (queue?: string) => (await next(queue))?.content.toString();
  const left = async () => (await shop.query('SELECT routing_key, error FROM warren_outbox')).rows;

  it('publishes committed rows, and no others', async () => {
    for (const [body, end] of [
      ['one', 'COMMIT'],
      ['two', 'ROLLBACK'],
      ['three', 'COMMIT'],
    ] as const) {
      await shop.query('START TRANSACTION');
      await insert({ routing_key: 'jobs', body });
      await shop.query(end);
    }
    await expect.poll(() => nextText()).toBe('one');
    await expect.poll(() => nextText()).toBe('three');
    await expect.poll(left).toEqual([]);
    expect(await next()).toBeUndefined();
  });

  it('passes on texts of any length, headers, and what identifies the message', async () => {
    const body = 'ä€😀'.repeat(10_000);
    const headers = '{"try": 1, "of": {"a": ["b"]}}';
    await insert({ routing_key: 'jobs', body, headers, group_id: 'DE-1', message_id: 'm', content_type: 'text/plain' });
    const found = await eventually('the message', () => next());
    expect(found.content.toString()).toBe(body);
    expect(found.properties).toMatchObject({
      headers: { try: 1, of: { a: ['b'] }, 'x-group': 'DE-1' },
      messageId: 'm',
      contentType: 'text/plain',
      deliveryMode: 2,
    });
  });

  it('publishes rows as the jobs of a job queue', async () => {
    const [warren, name] = [await clientOf(cluster.ports[0]!), `payments-${kind}`];
    await warren.jobs(name, TWO_ATTEMPTS);
    for (const id of JOB_IDS) await insert({ routing_key: name, message_id: id, body: JSON.stringify({ order: id }) });
    await expectJobsToRun(warren, name);
  });

  it('holds up only the rows that no queue takes', async () => {
    for (const body of ['1', '2', '3']) await insert({ routing_key: 'later', body });
    await insert({ routing_key: 'jobs', body: 'now' });
    await expect.poll(() => nextText()).toBe('now');
    await channel.assertQueue('later');
    const came: string[] = [];
    while (came.length < 3) came.push(await eventually('a message', () => nextText('later')));
    expect(came.sort()).toEqual(['1', '2', '3']);
    expect(await next('later')).toBeUndefined();
    await channel.deleteQueue('later');
  });

  it('brings each row to each queue once, in the order of its group, although one queue is full', async () => {
    const key = `rows-${kind}`;
    const queues = await FullQueue.declare(await (await cluster.connect('guest')).createConfirmChannel(), key);
    for (const body of BODIES) {
      const headers = JSON.stringify(groupOf(body));
      await insert({ exchange: 'amq.topic', routing_key: key, body, headers, group_id: body[0]! });
    }
    await queues.expectEachOnce();
  });

  it('publishes a waiting row as it is after a correction', async () => {
    for (const group_id of ['1', '2']) await insert({ routing_key: 'jobz', body: `typo ${group_id}`, group_id });
    const state = async () => (await http.get<{ exact_state: string }>(`/api/shovels/vhost/%2F/${kind}`)).exact_state;
    await expect.poll(state).toBe('blocked');
    // The second row waits for the first, which is sent again.
    for (const group of ['2', '1']) {
      await shop.query("UPDATE warren_outbox SET routing_key = 'jobs' WHERE group_id = ?", [group]);
      await expect.poll(() => nextText()).toBe(`typo ${group}`);
    }
    await expect.poll(left).toEqual([]);
    await expect.poll(state).toBe('running');
  });

  it('publishes a corrected row to its new queues, although their shards have stored it for others', async () => {
    const declare = async (key: string, name: string, more = {}) => {
      const { queue } = await channel.assertQueue(`${kind}-${name}`, more);
      onTestFinished(async () => void (await channel.deleteQueue(queue)));
      await channel.bindQueue(queue, 'amq.direct', key);
      return queue;
    };
    await declare('order', 'full', { maxLength: 0, arguments: { 'x-overflow': 'reject-publish' } });
    // Queues that are declared in turn lie in different shards.
    for (const i of [1, 2, 3, 4]) await declare('order', `audit-${i}`);
    const spares: string[] = [];
    for (const i of [1, 2, 3, 4]) spares.push(await declare('spare', `spare-${i}`));
    for (const body of ['1', '2']) await insert({ exchange: 'amq.direct', routing_key: 'order', body, group_id: 'g' });
    const shovel = `/api/shovels/vhost/%2F/${kind}`;
    await expect.poll(async () => (await http.get<{ exact_state: string }>(shovel)).exact_state).toBe('blocked');
    await http.ask('PUT', `${shovel}/pause`);
    await expect
      .poll(async () => (await shop.query('SELECT token FROM warren_outbox_reader')).rows)
      .toEqual([{ token: null }]);
    await shop.query("UPDATE warren_outbox SET routing_key = 'spare'");
    await http.ask('PUT', `${shovel}/resume`);
    await expect.poll(left).toEqual([]);
    for (const queue of spares) {
      expect([await nextText(queue), await nextText(queue), await nextText(queue)]).toEqual(['1', '2', undefined]);
    }
  });

  it('sets a row aside that can never be published, until it is corrected', async () => {
    await insert({ routing_key: 'jobs', body: 'wrong', headers: '[1]' });
    await expect.poll(left).toEqual([{ routing_key: 'jobs', error: 'headers: must be an object' }]);
    await shop.query('UPDATE warren_outbox SET headers = NULL, error = NULL');
    await expect.poll(() => nextText()).toBe('wrong');
  });

  if (kind === 'postgresql') {
    // PostgreSQL sends it as 600 million hexadecimal digits, which no string of V8 can hold.
    it('sets a binary body of 300 MiB aside without reading it', async () => {
      await shop.query("ALTER TABLE warren_outbox ALTER body TYPE BYTEA USING convert_to(body, 'UTF8')");
      const huge = "convert_to(repeat(repeat('x', 1024), 300 * 1024), 'UTF8')";
      await shop.query(`INSERT INTO warren_outbox (routing_key, body) VALUES ('jobs', ${huge}), ('jobs', 'small')`);
      await expect.poll(() => nextText()).toBe('small');
      const error = expect.stringMatching(/^the body has 314572800 bytes; at most \d+$/);
      await expect.poll(left).toEqual([{ routing_key: 'jobs', error }]);
      await shop.query('DELETE FROM warren_outbox');
    });
  }

  it('has one reader', async () => {
    await define('second');
    const reason = async () => (await http.get<{ reason?: string }>('/api/shovels/vhost/%2F/second')).reason;
    await expect.poll(reason).toMatch(new RegExp(`warren_outbox is read by shovel ${kind} in virtual host /`));
    await http.ask('DELETE', '/api/parameters/shovel/%2F/second');
  });
});
