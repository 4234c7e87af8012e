import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Channel, GetMessage } from 'amqplib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

let cluster: RunningCluster;
let channel: Channel;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  channel = await (await cluster.connect('guest')).createChannel();
  await channel.assertQueue('jobs', { deadLetterExchange: 'none' });
  await channel.assertQueue('others');
  await channel.bindQueue('jobs', 'amq.topic', 'job.#');
});

afterAll(() => cluster.stop());

/** Returns the command's output. */
async function warren(...words: string[]): Promise<string> {
  const { code, out } = await runWarren(cluster, ...words);
  expect(code).toBe(0);
  return out.trimEnd();
}

const table = (text: string): string[][] => text.split('\n').map(line => line.split(/ {2,}/));

describe('warren', () => {
  it('peeks into a queue and moves what is there', async () => {
    const confirming = await (await cluster.connect('guest')).createConfirmChannel();
    for (const body of ['one', 'two \u001b[2J', 'three']) {
      confirming.publish('amq.topic', 'job.new', Buffer.from(body), { headers: { n: 1 } });
    }
    await confirming.waitForConfirms();
    channel.nack((await channel.get('jobs')) as GetMessage);
    await expect
      .poll(async () => table(await warren('messages', 'peek', 'jobs', '--count', '2')))
      .toEqual([
        ['position', 'ready', 'deliveries', 'exchange', 'routingKey', 'headers', 'bytes', 'body'],
        ['0', 'true', '1', 'amq.topic', 'job.new', '{"n":1}', '3', 'one'],
        ['1', 'true', '0', 'amq.topic', 'job.new', '{"n":1}', '8', 'two \\x1b[2J'],
      ]);
    expect(await warren('messages', 'move', 'jobs', 'others', '--count', '1')).toBe('moved 1 message');
    expect(await warren('messages', 'move', 'jobs', 'others')).toBe('moved 2 messages');
    const moved = JSON.parse(await warren('messages', 'peek', 'others', '--json')) as { body: string }[];
    expect(moved.map(({ body }) => body)).toEqual(['one', 'two \u001b[2J', 'three']);
    const columns = ['name', 'published', 'acknowledged', 'moved', 'dropped'];
    const rows = table(await warren('queues', 'list', '--columns', columns.join()));
    // The claim of the task that moved them may be there for another moment.
    expect(rows.filter(([name]) => !name!.startsWith('job-keeper-of-'))).toEqual([
      columns,
      ['jobs', '3', '0', '3', '0'],
      ['others', '3', '0', '0', '0'],
    ]);
  });

  it('adds users with the permissions of a preset', async () => {
    await warren('vhosts', 'add', 'shop');
    await warren('users', 'add', 'ada', 'secret', '--preset', 'look', '--vhost', 'shop');
    const mistyped = await runWarren(
      cluster,
      'users',
      'add',
      'billing',
      'secret',
      '--preset',
      'consume',
      '--vhost',
      'shpo',
    );
    expect(mistyped).toMatchObject({ code: 1, error: expect.stringContaining('shpo') });
    await warren('users', 'add', 'billing', 'secret', '--preset', 'consume');
    expect(table(await warren('users', 'list', '--columns', 'name,tags'))).toContainEqual(['ada', 'viewer']);
    const permissions = JSON.parse(await warren('permissions', 'list', '--json')) as { user: string }[];
    expect(permissions.filter(({ user }) => user !== 'guest')).toEqual([
      { user: 'ada', vhost: 'shop', configure: '', write: '', read: '' },
      { user: 'billing', vhost: '/', configure: '', write: '', read: '.*' },
    ]);
    const { code, error } = await runWarren(cluster, 'users', 'add', 'eve', 'secret', '--preset', 'peek');
    expect([code, error]).toEqual([1, expect.stringContaining('it must be look, consume, publish, celery, all')]);
  });

  it('names queues whose dead letters have nowhere to go when it has imported them', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'warren-test-'));
    const file = join(directory, 'definitions.json');
    const misspelt = { name: 'careless', vhost: '/', arguments: { 'x-dead-letter-exchange': 'leters' } };
    writeFileSync(file, JSON.stringify({ queues: [misspelt] }));
    const { code, out, error } = await runWarren(cluster, 'definitions', 'import', file);
    rmSync(directory, { recursive: true });
    expect([code, out]).toEqual([0, '1 created\n']);
    expect(error).toContain("warren: dead letters of queue 'careless' have no queue to go to: exchange 'leters' does");
    await channel.deleteQueue('careless');
  });

  it('adds shovels, pauses and resumes them, and names those that wait', async () => {
    const definition = {
      'src-uri': 'amqp://',
      'src-queue': 'a',
      'dest-uri': 'amqp://guest:guest@/',
      'dest-queue': 'b',
    };
    await warren('shovels', 'add', 'mine', JSON.stringify(definition));
    await warren('shovels', 'pause', 'mine');
    expect(await warren('status')).toContain('paused shovels, until "warren shovels resume": mine (/)');
    expect(await warren('shovels', 'list', '--columns', 'name,state,source,destination')).toBe(
      'name  state   source   destination\nmine  paused  amqp://  amqp:///',
    );
    await warren('shovels', 'resume', 'mine');
    expect(await warren('status')).not.toContain('shovels');
    await warren('shovels', 'delete', 'mine');
    expect(JSON.parse(await warren('shovels', 'list', '--json'))).toEqual([]);
  });

  it('tells where messages go, and what is wrong there', async () => {
    expect(await warren('trace-route', 'amq.topic', 'job.new')).toBe(
      [
        'source                destination   goes  reason',
        "exchange 'amq.topic'  queue 'jobs'  yes   the binding key 'job.#' matches the routing key",
        '',
        "queue 'jobs' gets the message",
      ].join('\n'),
    );
    const text = await warren('topology', '--around', 'queue:jobs');
    expect(text).toContain('exchange:amq.topic  queue:jobs');
    expect(text).toContain("exchange 'none' does not exist");
    expect(JSON.parse(await warren('topology', '--json'))).toMatchObject({ leftOut: 0, findings: [{}, {}] });
  });
});
