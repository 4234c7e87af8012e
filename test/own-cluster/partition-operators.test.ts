import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Channel, ConfirmChannel, ConsumeMessage, GetMessage } from 'amqplib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { connect } from '../../src/client/client.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { RawMqttClient } from '../harness/clients/mqtt-client.ts';
import { RheaClient } from '../harness/clients/rhea-client.ts';
import { RawStompClient } from '../harness/clients/stomp-client.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

interface PartitionJson {
  readonly shard: number;
  readonly state: string;
  readonly messages: number;
}

interface QueueJson extends PartitionJson {
  readonly name: string;
  readonly message_bytes: number;
  readonly consumer_details: readonly { readonly consumer_tag: string; readonly active: boolean }[];
  readonly single_active_consumer_tag: string | null;
  readonly getter_details: readonly object[];
  readonly parts?: readonly PartitionJson[];
}

interface MessagePage {
  readonly messages: readonly { readonly position: string; readonly payload: string; readonly state: string }[];
  readonly next?: string;
}

const [PARTITIONS, HELD, COUNT] = [3, 3, 60];
const ALL = Array.from({ length: COUNT }, (_, i) => `job ${i}`);
const SEVERAL = { 'x-parts': PARTITIONS };

let cluster: RunningCluster;
let http: HttpTestClient;
let publisher: ConfirmChannel;

beforeAll(async () => {
  cluster = await RunningCluster.start(3);
  http = new HttpTestClient(cluster.ports[1]!.management);
  publisher = await (await cluster.connect('guest')).createConfirmChannel();
});

afterAll(() => cluster.stop());

const read = (queue: string) => http.get<QueueJson>(`/api/queues/%2F/${queue}`);
const page = (queue: string, query = 'count=100') =>
  http.get<MessagePage>(`/api/warren/queues/%2F/${queue}/messages?${query}`);
const bodiesIn = async (queue: string): Promise<string[]> =>
  (await page(queue)).messages.map(({ payload }) => payload).toSorted();
const sorted = (bodies: Iterable<string>): string[] => [...bodies].toSorted();

/** Runs a command that must succeed, at least partly, and returns its output. */
async function run(...words: readonly string[]): Promise<string> {
  const { code, out, error } = await runWarren(cluster, ...words);
  if (code === 1) throw new Error(error);
  return out;
}

async function publish(queue: string, bodies: readonly string[]): Promise<void> {
  for (const [i, body] of bodies.entries())
    publisher.sendToQueue(queue, Buffer.from(body), { messageId: body, headers: { group: `group ${i % 5}` } });
  await publisher.waitForConfirms();
}

interface Filled {
  readonly consumer: Channel;
  readonly held: ConsumeMessage[];
}

/** A consumer on another node that holds `HELD` messages of the queue. */
async function consumerOf(queue: string): Promise<Filled> {
  const consumer = await (await cluster.connect('guest', { node: 2, name: 'holder' })).createChannel();
  await consumer.prefetch(HELD);
  const held: ConsumeMessage[] = [];
  await consumer.consume(queue, message => held.push(message!));
  await expect.poll(() => held.length).toBe(HELD);
  return { consumer, held };
}

type Fill = (queue: string, settings?: object) => Promise<Filled>;

/** The queue moves while a consumer holds its first messages, and gets others afterwards. */
const moved: Fill = async (queue, settings = {}) => {
  await publisher.assertQueue(queue, { arguments: settings });
  await publish(queue, ALL.slice(0, 40));
  const filled = await consumerOf(queue);
  const { shard } = await read(queue);
  // A busy machine may not answer in time. Then nothing has moved.
  await expect.poll(async () => (await runWarren(cluster, 'queues', 'relocate', queue)).error).toBe('');
  await expect.poll(async () => (await read(queue)).shard).not.toBe(shard);
  await publish(queue, ALL.slice(40));
  return filled;
};

const divided: Fill = async (queue, settings = {}) => {
  await publisher.assertQueue(queue, { arguments: { ...SEVERAL, ...settings } });
  await publish(queue, ALL);
  return consumerOf(queue);
};

/** The messages are in the order of their arrival, if the queue has one. */
describe.each<[string, Fill, (bodies: readonly string[]) => readonly string[]]>([
  ['moved', moved, bodies => bodies],
  ['divided', divided, sorted],
])('a queue with messages in several shards that has %s', (kind, fill, ordered) => {
  it('has the numbers of all its messages', async () => {
    const queue = `numbers-${kind}`;
    const { consumer, held } = await fill(queue);
    const counts = { messages: COUNT, messages_ready: COUNT - HELD, messages_unacknowledged: HELD, consumers: 1 };
    // On a busy machine, some deliveries return to their partition before the client sees them.
    const stats = { publish: COUNT, deliver: expect.any(Number), ack: 0 };
    await expect.poll(() => read(queue)).toMatchObject({ ...counts, message_stats: stats });
    expect((await read(queue)).message_bytes).toBeGreaterThan(COUNT * 5);
    const rows = await http.get<readonly QueueJson[]>('/api/queues');
    expect(rows.filter(({ name }) => name === queue)).toEqual([expect.objectContaining(counts)]);
    const row = { name: queue, ready: COUNT - HELD, unacked: HELD, consumers: 1 };
    expect(JSON.parse(await run('queues', 'list', '--json'))).toContainEqual(expect.objectContaining(row));

    const done: string[] = [];
    const finish = () => {
      for (const message of held.splice(0)) {
        done.push(`${message.content}`);
        consumer.ack(message);
      }
      return read(queue);
    };
    await expect
      .poll(finish)
      .toMatchObject({ messages: 0, consumers: 1, message_stats: { publish: COUNT, ack: COUNT } });
    expect(ordered(done)).toEqual(ordered(ALL));
  });

  it('has lists and searches, in which a position names one message', async () => {
    const queue = `listed-${kind}`;
    const held = new Set((await fill(queue)).held.map(({ content }) => `${content}`));
    // Some messages may still be on their way between the partitions and the client.
    const areHeld = async () => (await page(queue)).messages.filter(({ state }) => state === 'unacked');
    await expect.poll(async () => new Set((await areHeld()).map(({ payload }) => payload))).toEqual(held);
    const { messages, next: end } = await page(queue);
    expect(ordered(messages.map(({ payload }) => payload))).toEqual(ordered(ALL));
    expect(end).toBeUndefined();
    const places = new Map(messages.map(({ payload, position }) => [payload, position]));
    expect(new Set(places.values()).size).toBe(COUNT);
    const inPages: string[] = [];
    let next: string | undefined = '0';
    while (next !== undefined) {
      const found: MessagePage = await page(queue, `count=7&after=${next}`);
      inPages.push(...found.messages.map(({ payload }) => payload));
      next = found.next;
    }
    expect(inPages).toEqual(messages.map(({ payload }) => payload));

    const startingWith = (start: string): string[] => ALL.filter(body => body.startsWith(start));
    const found = JSON.parse(await run('messages', 'find', queue, '--json', '--text', 'job 1'));
    expect(ordered(found.map(({ body }: { readonly body: string }) => body))).toEqual(ordered(startingWith('job 1')));

    const ready = ALL.filter(body => !held.has(body));
    for (const body of [ready[5]!, ready[50]!]) {
      const place = places.get(body)!;
      expect((await http.ask('GET', `/api/warren/queues/%2F/${queue}/messages/${place}/body`)).text).toBe(body);
      expect(await run('messages', 'delete', queue, '--position', place)).toMatch(/1 message/);
    }
    await run('messages', 'delete', queue, '--text', 'job 2');
    const gone = new Set([ready[5], ready[50], ...startingWith('job 2').filter(body => !held.has(body))]);
    expect(await bodiesIn(queue)).toEqual(sorted(ALL.filter(body => !gone.has(body))));
    const left = { messages: COUNT - gone.size, message_stats: { purged: gone.size } };
    await expect.poll(() => read(queue)).toMatchObject(left);
  });

  it('has charts and metrics of all its messages', async () => {
    const queue = `charted-${kind}`;
    await fill(queue);
    interface Charted {
      readonly messages_details: { readonly samples?: readonly { readonly sample: number }[] };
    }
    const range = 'lengths_age=60&lengths_incr=5&msg_rates_age=60&msg_rates_incr=5';
    const lastSample = async () =>
      (await http.get<Charted>(`/api/queues/%2F/${queue}?${range}`)).messages_details.samples?.[0]?.sample;
    await expect.poll(lastSample).toBe(COUNT);
    const sumOf = async (metric: string): Promise<number> => {
      let sum = 0;
      for (const { metrics } of cluster.ports) {
        const answer = await fetch(`http://127.0.0.1:${metrics}/metrics/detailed?family=queue_metrics`);
        const lines = (await answer.text()).split('\n').filter(line => line.includes(`queue="${queue}"`));
        for (const line of lines.filter(one => one.includes(`${metric}{`))) sum += Number(line.split(' ').at(-1));
      }
      return sum;
    };
    await expect.poll(() => sumOf('queue_messages_ready')).toBe(COUNT - HELD);
    await expect.poll(() => sumOf('queue_consumers')).toBe(1);
  });

  it('has messages that operators move to another queue, and back', async () => {
    const queue = `operated-${kind}`;
    const target = `target-${kind}`;
    const held = new Set((await fill(queue)).held.map(({ content }) => `${content}`));
    const free = ALL.filter(body => !held.has(body));
    await publisher.assertQueue(target);
    const places = new Map((await page(queue)).messages.map(({ payload, position }) => [payload, position]));
    const chosen = [free[1]!, free[50]!];
    const positions = chosen.flatMap(body => ['--position', places.get(body)!]);
    expect(await run('messages', 'move', queue, target, ...positions)).toBe('moved 2 messages\n');
    expect(await bodiesIn(target)).toEqual(sorted(chosen));
    expect(await run('messages', 'move', queue, target, '--count', '5')).toBe('moved 5 messages\n');
    expect(await run('messages', 'move', queue, target)).toBe(`moved ${free.length - 7} messages\n`);
    await expect.poll(() => read(queue)).toMatchObject({ messages: HELD, message_stats: { moved: free.length } });
    expect(await run('messages', 'move', target, queue)).toBe(`moved ${free.length} messages\n`);
    expect(await bodiesIn(queue)).toEqual(sorted(ALL));
  });

  it('has groups that are listed once', async () => {
    const queue = `grouped-${kind}`;
    await fill(queue, { 'x-group-header': 'group' });
    const groups = JSON.parse(await run('queues', 'groups', queue, '--json')) as readonly { messages: number }[];
    expect(groups.map(({ messages }) => messages)).toEqual(Array(5).fill(COUNT / 5));
  });
});

it('a backup contains the messages of all shards, and the known ids', async () => {
  await moved('saved-moved');
  await divided('saved-divided');
  await publisher.assertQueue('once', {
    arguments: { ...SEVERAL, 'x-message-deduplication': true, 'x-cache-ttl': 600_000 },
  });
  const send = async (channel: ConfirmChannel): Promise<void> => {
    for (const body of ALL)
      channel.sendToQueue('once', Buffer.from(body), { headers: { 'x-deduplication-header': body } });
    await channel.waitForConfirms();
  };
  await send(publisher);
  for (let i = 0; i < COUNT; i++) await publisher.get('once', { noAck: true });
  const directory = mkdtempSync(join(tmpdir(), 'warren-parts-'));
  const other = await RunningCluster.start(1);
  try {
    const file = join(directory, 'backup');
    await run('backup', file);
    expect(await runWarren(other, 'restore', file)).toMatchObject({ code: 0, error: '' });
    const restored = async (queue: string): Promise<string[]> => {
      const { out } = await runWarren(other, 'messages', 'peek', queue, '--count', '100', '--json');
      return JSON.parse(out).map(({ body }: { readonly body: string }) => body);
    };
    expect(await restored('saved-moved')).toEqual(ALL);
    expect(sorted(await restored('saved-divided'))).toEqual(sorted(ALL));
    const channel = await (await other.connect('guest')).createConfirmChannel();
    await send(channel);
    expect(await channel.checkQueue('once')).toMatchObject({ messageCount: 0 });
  } finally {
    await other.stop();
    rmSync(directory, { recursive: true, force: true });
  }
});

it('failed messages return to the queue with partitions from which they came', async () => {
  await publisher.assertQueue('failed');
  await divided('work', { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'failed' });
  const rejecting = await (await cluster.connect('guest')).createChannel();
  const got: GetMessage[] = [];
  for (let i = HELD; i < COUNT; i++) got.push((await rejecting.get('work')) as GetMessage);
  await expect
    .poll(async () => (await read('work')).getter_details)
    .toEqual([expect.objectContaining({ messages_unacknowledged: COUNT - HELD })]);
  for (const message of got) rejecting.reject(message, false);
  await expect.poll(() => read('failed')).toMatchObject({ messages: COUNT - HELD });
  expect(await run('messages', 'redrive', 'failed')).toContain(`${COUNT - HELD} messages`);
  expect(await bodiesIn('work')).toEqual(sorted(ALL));
});

it('consumers are listed once, also those that came after the move, with the single active one', async () => {
  await moved('single', { 'x-single-active-consumer': true });
  const other = await (await cluster.connect('guest')).createChannel();
  await other.consume('single', () => {}, { consumerTag: 'other' });
  // The new shard accepts the consumer after the old one.
  await expect.poll(() => read('single')).toMatchObject({ consumers: 2, messages_unacknowledged: HELD });
  // A node caches the list for a moment.
  await expect
    .poll(async () => (await read('single')).consumer_details.map(one => one.consumer_tag))
    .toContain('other');
  const { consumer_details: all, single_active_consumer_tag: active } = await read('single');
  expect(all.filter(one => one.active).map(one => one.consumer_tag)).toEqual([active]);
  expect([all.length, active === 'other']).toEqual([2, false]);
});

it('a queue that compares ids with its messages does not move, and the command gives the reason', async () => {
  await publisher.assertQueue('full', { arguments: { 'x-message-deduplication': true } });
  await publish('full', ['waits']);
  const { code, error } = await runWarren(cluster, 'queues', 'relocate', 'full');
  expect([code, error]).toEqual([1, expect.stringMatching(/queue 'full' has not moved: the queue compares ids/)]);
});

it('a command and a policy change the number of partitions, unless the queue needs all messages in one shard', async () => {
  await publisher.assertQueue('growing');
  const partitions = JSON.parse(await run('queues', 'parts', 'growing', '4', '--json')) as readonly PartitionJson[];
  expect(partitions.map(({ state }) => state)).toEqual(Array(4).fill('running'));
  await publish('growing', ALL);
  await publisher.purgeQueue('growing');
  const policy = (definition: object) =>
    http.ask('PUT', '/api/policies/%2F/some', { pattern: '^(growing|urgent)$', definition, 'apply-to': 'queues' });
  await policy({ parts: 2 });
  await expect.poll(async () => (await read('growing')).parts?.length).toBe(2);
  const refused = await runWarren(cluster, 'queues', 'parts', 'growing', '3');
  expect(refused).toMatchObject({ code: 1, error: expect.stringContaining('a policy sets the number of partitions') });
  await publisher.assertQueue('urgent', { arguments: { 'x-max-priority': 3 } });
  expect(await run('queues', 'settings', 'urgent')).toContain('a queue with x-parts has no maximum priority');
  await policy({ parts: 1 });
  await expect.poll(async () => (await read('growing')).parts).toBeUndefined();
  await expect.poll(() => read('growing')).toMatchObject({ message_stats: { publish: COUNT, purged: COUNT } });
  await policy({ 'history-max-age': '1h' });
  await publish('growing', ALL);
  await expect.poll(() => read('growing')).toMatchObject({ history: { messages: COUNT } });
  await http.ask('DELETE', '/api/policies/%2F/some');
  const unable = await runWarren(cluster, 'queues', 'parts', 'urgent', '3');
  expect(unable.error).toContain('keeps its number of partitions: a queue with x-parts has no maximum priority');
});

it('clients of all protocols stay subscribed while their queues get partitions, lose them and move', async () => {
  const { amqp, grpc, stomp, mqtt } = cluster.ports[2]!;
  const got: string[] = [];
  await publisher.assertQueue('spoken');
  await publisher.bindQueue('spoken', 'amq.topic', 'a.b');

  const channel = await (await cluster.connect('guest', { node: 1 })).createChannel();
  await channel.prefetch(5);
  await channel.consume('spoken', message => {
    got.push(`${message!.content}`);
    channel.ack(message!);
  });
  const rhea = await RheaClient.connect(amqp);
  const receiver = await rhea.receiver('/queues/spoken');
  void (async () => {
    for (;;) {
      const { message, delivery } = await receiver.next();
      got.push(`${(message.body as { readonly content: Buffer }).content}`);
      delivery.accept();
    }
  })().catch(() => {});
  const texts = await RawStompClient.enter(stomp);
  texts.send('SUBSCRIBE', {
    id: 'all',
    destination: '/amq/queue/spoken',
    ack: 'client-individual',
    'prefetch-count': 3,
  });
  void (async () => {
    for (;;) {
      const { headers, body } = await texts.next('MESSAGE');
      got.push(body);
      texts.send('ACK', { id: headers.ack });
    }
  })().catch(() => {});
  const warren = await connect([`127.0.0.1:${grpc}`]);
  void (async () => {
    for await (const message of (await warren.queue('spoken')).consume({ prefetch: 7 })) {
      got.push(message.text());
      message.ack();
    }
  })().catch(() => {});
  const session = await RawMqttClient.enter(mqtt, { clientId: 'lasting', clean: false });
  session.send({ cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: 'a/b', qos: 1 }] });
  await session.next('suback');
  const bySession: string[] = [];
  void (async () => {
    for (;;) {
      const { payload, messageId } = await session.next('publish');
      bySession.push(`${payload}`);
      session.send({ cmd: 'puback', messageId });
    }
  })().catch(() => {});
  const rows = await http.get<readonly QueueJson[]>('/api/queues');
  const ofSession = rows.find(({ name }) => name.includes('lasting'))!.name;

  const published: string[] = [];
  const send = (): void => {
    published.push(`message ${published.length}`);
    publisher.publish('amq.topic', 'a.b', Buffer.from(published.at(-1)!), { persistent: true });
  };
  const timer = setInterval(send, 5);
  for (const words of [['parts', '3'], ['parts', '1'], ['relocate'], ['parts', '4'], ['parts', '1']]) {
    const [verb, ...count] = words;
    // The queue of a session expires, so it has one partition.
    for (const queue of verb === 'relocate' ? ['spoken', ofSession] : ['spoken'])
      await expect.poll(async () => (await runWarren(cluster, 'queues', verb!, queue, ...count)).error).toBe('');
    const before = published.length;
    await expect.poll(() => new Set(got).size).toBeGreaterThan(before);
  }
  clearInterval(timer);
  await publisher.waitForConfirms();
  await expect.poll(() => [got.length, bySession.length]).toEqual([published.length, published.length]);
  expect([sorted(got), sorted(bySession)]).toEqual([sorted(published), sorted(published)]);
  await Promise.all([texts.leave(), rhea.close(), warren.close()]);
  session.drop();
});
