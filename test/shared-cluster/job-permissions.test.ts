import { once } from 'node:events';
import type { ConfirmChannel, Options } from 'amqplib';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { PRESETS } from '../../src/cli/lib/presets.ts';
import { connect } from '../../src/client/client.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { RheaClient } from '../harness/clients/rhea-client.ts';
import { RawStompClient } from '../harness/clients/stomp-client.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

/**
 * The user `mailer` has the permissions of the manual's recipe. Each way is taken twice: to a job queue of another team, where it must be
 * refused, and to one of the user's own.
 */
let cluster: RunningCluster;
let admin: HttpTestClient;
let http: HttpTestClient;
let count = 0;

const OWN = { configure: '^mails', write: '^(mails|amq\\.default$)', read: '^mails' };
const BODY = Buffer.from('x');

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  admin = new HttpTestClient(cluster.ports[0]!.management);
  http = new HttpTestClient(cluster.ports[0]!.management, 'mailer:mailer');
  await ask(admin, 'PUT', 'users/mailer', { password: 'mailer', tags: 'policymaker' });
  await ask(admin, 'PUT', 'permissions/%2F/mailer', OWN);
});

afterAll(() => cluster.stop());

async function ask<Json>(client: HttpTestClient, method: string, path: string, body?: object): Promise<Json> {
  const { status, text, json } = await client.ask(method, `/api/${path}`, body);
  if (status >= 300) throw new Error(text);
  return json as Json;
}

const makeJobQueue = (name: string) => ask(admin, 'PUT', `warren/job-queues/%2F/${name}`, {});
const messagesIn = async (queue: string): Promise<number> =>
  (await ask<{ free: number }>(admin, 'POST', `warren/queues/%2F/${queue}/find`, { count: 0 })).free;

/** Rejects with the broker's words if the channel is closed, but not for a negative confirm. */
async function amqp(use: (channel: ConfirmChannel) => unknown, user = 'mailer'): Promise<void> {
  const channel = await (await cluster.connect(user)).createConfirmChannel();
  const closed = once(channel, 'close');
  const done = async (): Promise<void> => {
    await use(channel);
    await channel.waitForConfirms();
  };
  await Promise.race([
    closed,
    done().catch(async (error: Error) => error.message.includes('nacked') || (await closed)),
  ]);
}

const publish = (exchange: string, key: string, options?: Options.Publish) =>
  amqp(channel => channel.publish(exchange, key, BODY, options));

/** Declares a queue whose messages expire at once into the default exchange, and a fanout exchange with its name before it. */
async function delayQueue(user: string, deadLetterRoutingKey?: string, name = `mails.${++count}`): Promise<string> {
  await amqp(async channel => {
    await channel.assertQueue(name, {
      messageTtl: 0,
      deadLetterExchange: '',
      ...(deadLetterRoutingKey && { deadLetterRoutingKey }),
    });
    await channel.assertExchange(name, 'fanout');
    await channel.bindQueue(name, name, '');
  }, user);
  return name;
}

/** Declares a plain queue of the user with one message. */
async function filledQueue(options?: Options.Publish, table?: object): Promise<string> {
  const name = `mails.${++count}`;
  await amqp(async channel => {
    await channel.assertQueue(name, { arguments: table });
    channel.sendToQueue(name, BODY, options);
  });
  return name;
}

/** Waits for the end of a bulk operation, and rejects with its remarks. */
async function task(path: string, body: object): Promise<void> {
  const { id } = await ask<{ id: string }>(http, 'POST', path, body);
  const find = () => http.get<{ state: string; remarks: string[] }>(`/api/warren/jobs/${id}`);
  await expect.poll(find).toMatchObject({ state: 'done' });
  const { remarks } = await find();
  if (remarks.length > 0) throw new Error(remarks.join());
}

async function schedule(value: object): Promise<void> {
  const name = `run-${++count}`;
  await ask(http, 'PUT', `parameters/schedule/%2F/${name}`, { value: { every: '1d', ...value } });
  await ask(http, 'POST', `schedules/vhost/%2F/${name}/run`);
}

async function policy(path: string, definition: object, wrap = (value: object) => value): Promise<void> {
  const name = await filledQueue();
  const value = { pattern: `^${name}$`, 'apply-to': 'queues', definition };
  await ask(http, 'PUT', `${path}/%2F/${name}`, wrap(value));
  await amqp(async channel => {
    const message = await channel.get(name);
    if (message) channel.reject(message, false);
  });
}

async function stomp(headers: object): Promise<void> {
  const client = await RawStompClient.enter(cluster.ports[0]!.stomp, '1.2', { login: 'mailer', passcode: 'mailer' });
  onTestFinished(() => client.drop());
  client.send('SEND', { ...headers, receipt: 'sent' }, 'x');
  const frame = await client.next();
  if (frame.command === 'ERROR') throw new Error(JSON.stringify(frame));
}

async function amqp10(address: string | undefined, message: object = {}): Promise<void> {
  const client = await RheaClient.connect(cluster.ports[0]!.amqp, { username: 'mailer', password: 'mailer' });
  onTestFinished(() => client.close());
  const sender = await client.sender(address ?? { target: {} });
  const detached = once(sender.link, 'sender_error').then(() => sender.link.error as { description?: string });
  const { description } = await Promise.race([sender.send({ body: 'x', ...message }), detached]);
  if (description !== undefined) throw new Error(description);
}

async function grpc(queue: string, options?: { delayMs: number }): Promise<void> {
  const address = `127.0.0.1:${cluster.ports[0]!.grpc}`;
  const client = await connect(address, { user: 'mailer', password: 'mailer', onError() {} });
  onTestFinished(() => client.close());
  await (await client.jobs(queue)).publish('x', options);
}

const deadLettersTo = (queue: string) => ({ 'dead-letter-exchange': '', 'dead-letter-routing-key': queue });

interface Way {
  /** Runs while the queue is still a plain one. Its result is passed to `send`. */
  readonly before?: (queue: string) => Promise<string>;
  readonly send: (queue: string, prepared: string) => Promise<unknown>;
  /** The queue in which a permitted message arrives, if not in the job queue. */
  readonly arrivesIn?: (queue: string, prepared: string) => string;
}

const plainQueue = async (): Promise<string> => {
  const name = `plain.${++count}`;
  await ask(admin, 'PUT', `queues/%2F/${name}`, { durable: true });
  return name;
};
const withReply = (send: Way['send']): Way => ({ before: plainQueue, send, arrivesIn: (_, plain) => plain });

const WAYS: Readonly<Record<string, Way>> = {
  'AMQP 0-9-1': { send: queue => publish('', queue) },
  'its dead-letter queue': { send: queue => publish('', `${queue}.failed`), arrivesIn: queue => `${queue}.failed` },
  CC: { send: queue => publish('', 'nowhere', { CC: [queue] }) },
  BCC: { send: queue => publish('', 'nowhere', { BCC: [queue] }) },
  'a transaction': {
    async send(queue) {
      const channel = await (await cluster.connect('mailer')).createChannel();
      const closed = once(channel, 'close');
      // The library has no methods for transactions.
      const call = (method: number) =>
        (channel as unknown as { rpc(...call: unknown[]): Promise<unknown> }).rpc(method, {}, method + 1);
      const [select, commit] = [(90 << 16) + 10, (90 << 16) + 20];
      await call(select);
      channel.sendToQueue(queue, BODY);
      await Promise.race([closed, call(commit).catch(() => closed)]);
    },
  },
  'AMQP 1.0': { send: queue => amqp10(`/queues/${queue}`) },
  'AMQP 1.0 with the address in the message': { send: queue => amqp10(undefined, { to: `/queues/${queue}` }) },
  STOMP: { send: queue => stomp({ destination: `/amq/queue/${queue}` }) },
  gRPC: { send: queue => grpc(queue) },
  'a delayed job': { send: queue => grpc(queue, { delayMs: 60_000 }) },
  HTTP: {
    send: queue =>
      ask(http, 'POST', 'exchanges/%2F/amq.default/publish', {
        routing_key: queue,
        properties: {},
        payload: 'x',
        payload_encoding: 'string',
      }),
  },
  'a reply address': withReply((queue, plain) => publish('', plain, { replyTo: queue })),
  'a reply address of STOMP': withReply((queue, plain) =>
    stomp({ destination: `/amq/queue/${plain}`, 'reply-to': `/amq/queue/${queue}` }),
  ),
  'a reply address of AMQP 1.0': withReply((queue, plain) =>
    amqp10(`/queues/${plain}`, { reply_to: `/queues/${queue.replace('-', '%2D')}` }),
  ),
  'the reply to a renewal of leases': { send: queue => publish('', 'amq.lease', { replyTo: queue }) },
  'a dead-letter key': { send: async queue => publish('', await delayQueue('mailer', queue)) },
  'a dead-letter key that was set before it became a job queue': {
    before: queue => delayQueue('mailer', queue),
    send: (_, delay) => publish(delay, ''),
  },
  'the delay queue of another user': {
    before: queue => delayQueue('guest', queue, `delay.${++count}`),
    send: (_, delay) => publish('', delay),
  },
  'a chain of delay queues': {
    before: async queue => delayQueue('guest', await delayQueue('guest', queue), `delay.${++count}`),
    send: (_, delay) => publish('', delay),
  },
  'a dead letter that keeps its routing key': {
    before: () => delayQueue('guest'),
    send: (queue, delay) => publish(delay, queue),
  },
  'a dead letter that keeps its BCC': {
    before: () => delayQueue('guest'),
    send: (queue, delay) => publish(delay, 'nowhere', { BCC: [queue] }),
  },
  'a delayed exchange before such a queue': {
    async before() {
      const delay = await delayQueue('guest');
      await amqp(async channel => {
        await channel.assertExchange(`${delay}.x`, 'x-delayed-message', { arguments: { 'x-delayed-type': 'fanout' } });
        await channel.bindQueue(delay, `${delay}.x`, '');
      }, 'guest');
      return `${delay}.x`;
    },
    send: (queue, exchange) => publish(exchange, queue, { headers: { 'x-delay': 1 } }),
  },
  'a binding to an older queue, for a message that waits for its route': {
    before: queue => delayQueue('guest', queue),
    send: (_, delay) =>
      amqp(async channel => {
        await channel.assertExchange(`${delay}.late`, 'fanout');
        await channel.assertQueue(`${delay}.first`, { messageTtl: 0, deadLetterExchange: `${delay}.late` });
        channel.sendToQueue(`${delay}.first`, BODY);
        await channel.waitForConfirms();
        await channel.bindQueue(delay, `${delay}.late`, '');
      }),
  },
  'a policy': { send: queue => policy('policies', deadLettersTo(queue)) },
  'an additive policy as a parameter': {
    send: queue => policy('parameters/additive_policy', deadLettersTo(queue), value => ({ value })),
  },
  'a schedule': { send: queue => schedule({ key: queue }) },
  'CC in a schedule': { send: queue => schedule({ key: 'nowhere', properties: { headers: { CC: [queue] } } }) },
  'a move': { send: async to => task(`warren/queues/%2F/${await filledQueue()}/move`, { to, wait: false }) },
  'a redrive with a target': { send: async to => task(`queues/%2F/${await filledQueue()}/redrive`, { to }) },
  'a redrive of a message that claims to have failed there': {
    async send(queue) {
      const source = await filledQueue({ headers: { 'x-first-death-queue': queue } });
      await task(`queues/%2F/${source}/redrive`, {});
    },
  },
  'a replay': {
    before: () => filledQueue({}, { 'x-queue-type': 'stream' }),
    send: (to, stream) => task(`warren/queues/%2F/${stream}/replay`, { to }),
  },
  'a shovel': {
    async send(queue) {
      const [source, uri] = [await filledQueue(), 'amqp://mailer:mailer@'];
      const value = { 'src-uri': uri, 'src-queue': source, 'dest-uri': uri, 'dest-queue': queue };
      await ask(http, 'PUT', `parameters/shovel/%2F/${source}`, { value });
      onTestFinished(() => ask(admin, 'DELETE', `parameters/shovel/%2F/${source}`));
      const shown = async () => (await admin.ask('GET', `/api/shovels/vhost/%2F/${source}`)).text;
      await expect.poll(async () => (await shown()).includes('refused') || (await messagesIn(queue)) > 0).toBe(true);
      if ((await messagesIn(queue)) === 0) throw new Error(await shown());
    },
  },
};

it.each(Object.entries(WAYS))('needs the write permission for a job queue: %s', async (_, way) => {
  const take = async (queue: string): Promise<string> => {
    const prepared = (await way.before?.(queue)) ?? '';
    await makeJobQueue(queue);
    await way.send(queue, prepared);
    return way.arrivesIn?.(queue, prepared) ?? queue;
  };
  const other = `payments-${++count}`;
  await expect(take(other)).rejects.toThrow(new RegExp(`'${other}'.* needs the write permission for its name`));
  const target = await take(`mails-${++count}`);
  await expect.poll(() => messagesIn(target)).toBe(1);
  expect([await messagesIn(other), await messagesIn(`${other}.failed`)]).toEqual([0, 0]);
});

it('refuses a dead-letter target without a key, because each message could name a job queue', async () => {
  await makeJobQueue('payments');
  const refusal = 'needs the write permission for its name';
  await expect(delayQueue('mailer')).rejects.toThrow(refusal);
  await expect(policy('policies', { 'dead-letter-exchange': '' })).rejects.toThrow(refusal);
  const move = { to: await delayQueue('guest') };
  await expect(task(`warren/queues/%2F/${await filledQueue()}/move`, move)).rejects.toThrow(refusal);
});

it('lets a user reach a plain queue without the permission for its name, until it becomes a job queue', async () => {
  const queue = await plainQueue();
  const sent = amqp(async channel => {
    channel.sendToQueue(queue, BODY);
    await channel.waitForConfirms();
    await makeJobQueue(queue);
    channel.sendToQueue(queue, BODY);
  });
  await expect(sent).rejects.toThrow(`access to queue '${queue}' in vhost '/' refused for user 'mailer'`);
  expect(await messagesIn(queue)).toBe(1);
});

it('lets a user reach a job queue through the bindings that its owner has made', async () => {
  await makeJobQueue('invoices');
  const delay = await delayQueue('guest', 'invoices', 'invoices.delay');
  await amqp(async channel => {
    await channel.assertExchange('mails.sent', 'fanout');
    for (const queue of ['invoices', delay]) await channel.bindQueue(queue, 'mails.sent', '');
  }, 'guest');
  await publish('mails.sent', 'invoices');
  await expect.poll(() => messagesIn('invoices')).toBe(2);
});

it.each(['publish', 'celery', 'all'] as const)('lets a user with the preset %s publish jobs', async preset => {
  const queue = `celery-${preset}`;
  await makeJobQueue(queue);
  await ask(admin, 'PUT', `users/${preset}`, { password: preset, tags: '' });
  await ask(admin, 'PUT', `permissions/%2F/${preset}`, PRESETS[preset].patterns);
  await amqp(channel => channel.sendToQueue(queue, BODY), preset);
  expect(await messagesIn(queue)).toBe(1);
});
