import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type RequestListener, type ServerResponse } from 'node:http';
import { createServer as createSecured } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import type { ConfirmChannel, Options } from 'amqplib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { signaturesOf } from '../../src/service-definitions/shovel/webhook-signature.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { warrenCommandsIn } from '../harness/documents/samples.ts';
import { Certificates } from '../harness/nodes/certificates.ts';
import { freePort } from '../harness/nodes/free-port.ts';
import { disown, own } from '../harness/nodes/owned-processes.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const certificates = new Certificates();
let cluster: RunningCluster;
let channel: ConfirmChannel;
let http: HttpTestClient;

interface Received {
  readonly body: string;
  readonly url: string;
  readonly headers: IncomingMessage['headers'];
}

type Reply = (response: ServerResponse, request: IncomingMessage) => void;

/** An endpoint that keeps all calls, and answers each body as the test wants it. */
class Receiver {
  readonly calls: Received[] = [];
  readonly #replies: Readonly<Record<string, Reply>>;
  readonly #server: ReturnType<typeof createServer>;

  private constructor(replies: Readonly<Record<string, Reply>>, isSecured: boolean) {
    this.#replies = replies;
    const listener: RequestListener = (request, response) => void this.#answer(request, response);
    const { certificateFile, keyFile } = certificates.tls;
    this.#server = isSecured
      ? createSecured({ cert: readFileSync(certificateFile), key: readFileSync(keyFile) }, listener)
      : createServer(listener);
    receivers.push(this);
  }

  static async start(replies: Readonly<Record<string, Reply>> = {}, isSecured = false): Promise<Receiver> {
    const receiver = new Receiver(replies, isSecured);
    await new Promise<void>(resolve => receiver.#server.listen(0, '127.0.0.1', resolve));
    return receiver;
  }

  get authority(): string {
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  of(body: string): Received[] {
    return this.calls.filter(call => call.body === body);
  }

  close(): void {
    this.#server.closeAllConnections();
    this.#server.close();
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = Buffer.concat(await request.toArray()).toString();
    this.calls.push({ body, url: request.url!, headers: request.headers });
    const reply = this.#replies[body];
    if (reply === undefined) response.writeHead(204).end();
    else reply(response, request);
  }
}

const receivers: Receiver[] = [];

beforeAll(async () => {
  cluster = await RunningCluster.start(1, { push: { hosts: ['127.0.0.1'] } });
  channel = await (await cluster.connect('guest')).createConfirmChannel();
  http = new HttpTestClient(cluster.ports[0]!.management);
});

afterAll(async () => {
  await cluster?.stop();
  for (const receiver of receivers) receiver.close();
  certificates.remove();
});

async function addWebhook(name: string, value: object, options: Options.AssertQueue = {}): Promise<void> {
  await channel.assertQueue(`${name}-dead`);
  await channel.assertQueue(name, { deadLetterExchange: '', deadLetterRoutingKey: `${name}-dead`, ...options });
  const definition = { 'src-uri': 'amqp://', 'src-queue': name, ...value };
  const { status, text } = await http.ask('PUT', `/api/parameters/shovel/%2F/${name}`, { value: definition });
  expect([status, text]).toEqual([201, '']);
}

async function send(queue: string, bodies: readonly string[], options: Options.Publish = {}): Promise<void> {
  for (const body of bodies) channel.sendToQueue(queue, Buffer.from(body), { messageId: body, ...options });
  await channel.waitForConfirms();
}

interface Row {
  readonly exact_state: string;
  readonly reason?: string;
  readonly forwarded: number;
  readonly pending: number;
  readonly endpoints_resting: number;
}

const rowOf = (name: string): Promise<Row> => http.get<Row>(`/api/shovels/vhost/%2F/${name}`);
const countOf = async (queue: string): Promise<number> => (await channel.checkQueue(queue)).messageCount;

const status =
  (code: number, headers: Readonly<Record<string, string>> = {}): Reply =>
  response =>
    response.writeHead(code, headers).end(`because of ${code}`);

/** Fails the first call, and accepts the second one. */
const once = (first: Reply): Reply => {
  let calls = 0;
  return (response, request) => {
    if (calls++ === 0) first(response, request);
    else response.writeHead(200).end();
  };
};

describe('each answer', () => {
  const RETRIES = { arguments: { 'x-delayed-retry-min': 1, 'x-delivery-limit': 2 } };

  it('acknowledges with 2xx only; all else is tried again', async () => {
    const elsewhere = await Receiver.start();
    const failures: Readonly<Record<string, Reply>> = {
      400: status(400),
      404: status(404),
      500: status(500),
      redirect: status(307, { location: `http://${elsewhere.authority}/` }),
      reset: (_, request) => request.socket.resetAndDestroy(),
      broken: (_, request) => request.socket.end('HTTP/1.1 2'),
      silent: () => {},
      busy: status(429, { 'retry-after': '1' }),
    };
    const replies = Object.entries(failures).map(([body, reply]) => [body, once(reply)] as const);
    const receiver = await Receiver.start(Object.fromEntries(replies));
    const uri = { 'dest-uri': `http://${receiver.authority}/in`, 'dest-timeout': 1, 'src-prefetch-count': 1 };
    await addWebhook('answers', uri, RETRIES);
    const bodies = ['good', ...Object.keys(failures)];
    await send('answers', bodies);
    await eventually('all messages to be accepted', async () => (await rowOf('answers')).forwarded === 9);
    expect(await countOf('answers')).toBe(0);
    expect(await countOf('answers-dead')).toBe(0);
    expect(bodies.map(body => [body, receiver.of(body).length])).toEqual(
      bodies.map(body => [body, body === 'good' ? 1 : 2]),
    );
    // A repeated call has the same id, and a time of its own.
    for (const body of bodies) {
      expect(new Set(receiver.of(body).map(({ headers }) => headers['webhook-id']))).toEqual(new Set([body]));
    }
    expect(elsewhere.calls).toEqual([]);
  });

  it('makes a dead letter with the reason at 410, and after the last attempt', async () => {
    const receiver = await Receiver.start({ gone: status(410), wrong: status(422) });
    await addWebhook('refusals', { 'dest-uri': `http://${receiver.authority}/in` }, RETRIES);
    await send('refusals', ['gone', 'wrong']);
    const reasons = new Map<string, unknown>();
    await eventually('two dead letters', async () => {
      const deadLetter = await channel.get('refusals-dead', { noAck: true });
      if (deadLetter !== false)
        reasons.set(deadLetter.content.toString(), deadLetter.properties.headers?.['x-failure-reason']);
      return reasons.size === 2;
    });
    expect(Object.fromEntries(reasons)).toEqual({
      gone: '410 Gone: because of 410',
      wrong: '422 Unprocessable Entity: because of 422',
    });
    expect([receiver.of('gone').length, receiver.of('wrong').length]).toEqual([1, 3]);
  });

  it('leaves a message in a queue that would drop it, and says so', async () => {
    const receiver = await Receiver.start({ gone: status(410) });
    await channel.assertQueue('keeps');
    const value = { 'src-uri': 'amqp://', 'src-queue': 'keeps', 'dest-uri': `http://${receiver.authority}` };
    await http.ask('PUT', '/api/parameters/shovel/%2F/keeps', { value });
    await send('keeps', ['gone']);
    const { out } = await eventually('the problem', async () => {
      const result = await runWarren(cluster, 'status');
      return result.out.includes('queue keeps keeps messages') && result;
    });
    expect(out).toContain('dead-letter-exchange');
    expect(out).toContain('410 Gone: because of 410');
    expect(receiver.calls).toHaveLength(1);
    await eventually('the message to wait in its queue', async () => {
      const { messages } = await http.get<{ messages: number }>('/api/queues/%2F/keeps');
      return messages === 1;
    });
    expect(JSON.stringify(await http.get('/api/warren/queues/%2F/keeps/messages'))).toContain(
      '410 Gone: because of 410',
    );
  });

  it('does not trust a wrong certificate, and trusts that of a named authority', async () => {
    const receiver = await Receiver.start({}, true);
    const retries = { arguments: { 'x-delayed-retry-min': 1 } };
    await addWebhook('secured', { 'dest-uri': `https://${receiver.authority}/in` }, retries);
    const bodies = ['1', '2', '3', '4', '5'];
    await send('secured', bodies);
    await eventually('a failure', async () => (await rowOf('secured')).exact_state === 'blocked');
    expect((await rowOf('secured')).reason).toMatch(/certificate/);
    expect(receiver.calls).toEqual([]);
    const uri = `https://${receiver.authority}/in?key=1&cacertfile=${certificates.tls.authorityFile}`;
    const value = { 'src-uri': 'amqp://', 'src-queue': 'secured', 'dest-uri': uri };
    await http.ask('PUT', '/api/parameters/shovel/%2F/secured', { value });
    await eventually('the calls', () => receiver.calls.length === 5);
    expect(receiver.calls.map(({ body }) => body).sort()).toEqual(bodies);
    expect(receiver.calls[0]!.url).toBe('/in?key=1');
  });
});

it('the steps of the manual lead to a message with a valid signature', async () => {
  const port = String(await freePort());
  const steps = readFileSync(join(import.meta.dirname, '../../docs/use/webhooks.md'), 'utf8').split(/^## /m)[1]!;
  const code = steps.replace(/^ {3}/gm, '').replace(/`(warren [^`]*)`/g, '\n$1\n');
  const commands = warrenCommandsIn(code.replaceAll(':8080', `:${port}`));
  expect(commands.map(([group, word]) => `${group} ${word}`)).toEqual([
    'shovels add',
    'shovels secret',
    'messages publish',
  ]);
  await runWarren(cluster, ...commands[0]!);
  const { out: secret } = await runWarren(cluster, ...commands[1]!);
  const program = join(import.meta.dirname, '../..', /node (examples\S*\.mjs)/.exec(steps)![1]!);
  const receiver = spawn(process.execPath, [program], { env: { ...process.env, SECRET: secret.trim(), PORT: port } });
  own(receiver.pid!);
  let printed = '';
  receiver.stdout.on('data', chunk => {
    printed += chunk;
  });
  const forged = () => fetch(`http://127.0.0.1:${port}/`, { method: 'POST', body: 'forged' });
  expect((await eventually('the receiver', forged)).status).toBe(401);
  await eventually('the queue', async () => (await runWarren(cluster, ...commands[2]!)).code === 0);
  await eventually('the message', () => printed.includes('a first invoice'));
  expect(printed).not.toContain('forged');
  receiver.kill();
  disown(receiver.pid!);
});

it('a definition of LavinMQ works unchanged', async () => {
  const receiver = await Receiver.start();
  await channel.assertQueue('old');
  await send('old', ['one', 'two'], { contentType: 'text/plain', headers: { a: 'b', uri_path: '/pp?q=1' } });
  const value = {
    'src-uri': 'amqp://guest:guest@localhost',
    'src-queue': 'old',
    'src-prefetch-count': 1000,
    'src-delete-after': 'queue-length',
    'reconnect-delay': 5,
    'ack-mode': 'on-publish',
    'dest-uri': `http://a:b@${receiver.authority}`,
    'dest-exchange': '',
    'dest-timeout': 30,
  };
  await http.ask('PUT', '/api/parameters/shovel/%2F/old', { value });
  const isGone = async () => (await http.ask('GET', '/api/parameters/shovel/%2F/old')).status === 404;
  await eventually('the shovel to end', isGone);
  expect(receiver.calls.map(({ body }) => body).sort()).toEqual(['one', 'two']);
  expect(receiver.of('one')[0]).toMatchObject({
    url: '/pp?q=1',
    headers: {
      'content-type': 'text/plain',
      authorization: `Basic ${btoa('a:b')}`,
      'x-shovel': 'old',
      'x-message-id': 'one',
      'x-a': 'b',
    },
  });
  expect(await countOf('old')).toBe(0);
});

it('messages name their addresses, and each customer has a secret of its own', async () => {
  const [one, other] = [await Receiver.start(), await Receiver.start()];
  await addWebhook('customers', { 'dest-uri-header': 'callback', 'dest-key-header': 'customer' });
  const url = `http://${one.authority}/a`;
  const secret = await runWarren(cluster, 'shovels', 'secret', 'customers', '--key', 'ann');
  expect(secret).toMatchObject({ code: 0, out: expect.stringMatching(/^whsec_\S{44}\n$/) });
  await send('customers', ['1'], { headers: { callback: url } });
  await send('customers', ['2'], { headers: { callback: `http://${other.authority}/b` } });
  await send('customers', ['no address']);
  await send('customers', ['not allowed'], { headers: { callback: url.replace('127.0.0.1', 'localhost') } });
  await send('customers', ['no endpoint'], { headers: { callback: `ftp://${one.authority}/` } });
  await eventually('the dead letters', async () => (await countOf('customers-dead')) === 3);
  await eventually('the calls', () => one.calls.length + other.calls.length === 2);
  expect([one.calls, other.calls]).toMatchObject([[{ body: '1', url: '/a' }], [{ body: '2', url: '/b' }]]);
  expect(await http.get('/api/shovels/vhost/%2F/customers')).toMatchObject({
    dest_protocol: 'http',
    dest_uri: 'the address in the header callback',
    calls_per_second: expect.any(Number),
    endpoints_resting: 0,
  });
});

it('an endpoint that is down gets few calls, and all messages when it works', async () => {
  let isDown = true;
  const answer: Reply = response => response.writeHead(isDown ? 502 : 204).end();
  const bodies = Array.from({ length: 200 }, (_, i) => `job ${i}`);
  const receiver = await Receiver.start(Object.fromEntries(bodies.map(body => [body, answer])));
  await addWebhook('down', { 'dest-uri': `http://${receiver.authority}/` }, { arguments: { 'x-delivery-limit': 3 } });
  await send('down', bodies);
  await eventually('the endpoint to rest', async () => (await rowOf('down')).exact_state === 'blocked');
  expect(receiver.calls.length).toBeLessThanOrEqual(14);
  expect((await rowOf('down')).reason).toMatch(/^http:\/\/127.0.0.1:\d+ has an open circuit: 502/);
  isDown = false;
  await eventually('all messages', async () => (await rowOf('down')).forwarded === 200);
  expect(await countOf('down-dead')).toBe(0);
  expect((await rowOf('down')).exact_state).toBe('running');
});

it('an endpoint that backs off gets its probe from a single consumer', async () => {
  let isOpen = false;
  let probes = 0;
  const answer: Reply = response => {
    if (!isOpen) response.writeHead(500).end();
    // A probe stays without an answer.
    else probes++;
  };
  const bodies = Array.from({ length: 500 }, (_, i) => `job ${i}`);
  const receiver = await Receiver.start(Object.fromEntries(bodies.map(body => [body, answer])));
  await addWebhook('trial', { 'dest-uri': `http://${receiver.authority}/`, 'src-prefetch-count': 100 });
  await send('trial', bodies);
  await eventually('the endpoint to rest', async () => (await rowOf('trial')).exact_state === 'blocked');
  await eventually('the end of all calls', async () => (await rowOf('trial')).pending === 0);
  isOpen = true;
  await eventually('the trial', () => probes > 0);
  expect((await channel.checkQueue('trial')).consumerCount).toBe(1);
});

it('a message that no endpoint can take does not hold up later ones', async () => {
  const receiver = await Receiver.start({ poison: status(500) });
  const retries = { arguments: { 'x-delayed-retry-min': 1, 'x-delayed-retry-max': 1 } };
  await addWebhook('poisoned', { 'dest-uri': `http://${receiver.authority}/` }, retries);
  await send('poisoned', ['poison']);
  await eventually('the dead letter', async () => (await countOf('poisoned-dead')) === 1);
  expect(receiver.of('poison')).toHaveLength(21);
  expect(await rowOf('poisoned')).toMatchObject({ exact_state: 'running', endpoints_resting: 0, failed_calls: 21 });
});

it('the queue of a shovel with an exchange outlasts a pause, which uses no attempt', async () => {
  const bodies = ['1', '2', '3', '4', '5', '6'];
  const receiver = await Receiver.start({ 1: once(status(429)), 2: once(status(429, { 'retry-after': '1' })) });
  await channel.assertExchange('events', 'fanout');
  const value = {
    'src-uri': 'amqp:///',
    'src-exchange': 'events',
    'src-queue-args': { 'x-delivery-limit': 0 },
    'src-prefetch-count': 2,
    'dest-uri': `http://${receiver.authority}/secret-path`,
  };
  await http.ask('PUT', '/api/parameters/shovel/%2F/events', { value });
  await eventually('the shovel', async () => (await rowOf('events')).exact_state === 'running');
  for (const body of bodies) channel.publish('events', '', Buffer.from(body));
  await eventually('all messages', async () => (await rowOf('events')).forwarded === bodies.length);
  expect(JSON.stringify(await rowOf('events'))).not.toContain('secret-path');
  // The messages have no ids of their own.
  const ids = bodies.map(body => new Set(receiver.of(body).map(({ headers }) => headers['webhook-id'])));
  expect(ids.map(({ size }) => size)).toEqual(bodies.map(() => 1));
  expect(new Set(ids.flatMap(one => [...one])).size).toBe(bodies.length);
});

describe('the queue of a webhook with an exchange', () => {
  const definitionOf = (name: string, more: object = {}) => ({
    'src-uri': 'amqp://',
    'src-exchange': 'amq.direct',
    'src-exchange-key': name,
    'dest-uri-header': 'callback',
    'dest-key-header': 'customer',
    ...more,
  });
  const define = (name: string, more: object = {}) =>
    http.ask('PUT', `/api/parameters/shovel/%2F/${name}`, { value: definitionOf(name, more) });
  const runs = (name: string) => eventually('the shovel', async () => (await rowOf(name)).exact_state === 'running');
  const queuesOf = async (name: string): Promise<string[]> =>
    (await http.get<{ name: string }[]>('/api/queues/%2F'))
      .map(queue => queue.name)
      .filter(queue => queue.startsWith(`webhook-${name}-`));
  const keysOf = async (queue: string): Promise<string[]> =>
    (await http.get<{ source: string; routing_key: string }[]>(`/api/queues/%2F/${queue}/bindings`))
      .filter(({ source }) => source !== '')
      .map(binding => binding.routing_key);

  it.concurrent('keeps its messages while the shovel is paused or changed, and ends with the shovel', async () => {
    const receiver = await Receiver.start({ waits: once(status(429, { 'retry-after': '1' })) });
    const headers = { callback: `http://${receiver.authority}/` };
    await define('lasting');
    await runs('lasting');
    channel.publish('amq.direct', 'lasting', Buffer.from('waits'), { headers });
    await eventually('the first call', () => receiver.calls.length > 0);
    await http.ask('PUT', '/api/shovels/vhost/%2F/lasting/pause');
    channel.publish('amq.direct', 'lasting', Buffer.from('later'), { headers });
    await channel.waitForConfirms();
    await define('lasting', { 'src-exchange-key': 'changed' });
    await runs('lasting');
    await eventually('both messages', () => receiver.of('waits').length > 1 && receiver.of('later').length > 0);
    const [queue] = await queuesOf('lasting');
    expect(await keysOf(queue!)).toEqual(['changed']);
    await http.ask('DELETE', '/api/parameters/shovel/%2F/lasting');
    await eventually('the queue to end', async () => (await queuesOf('lasting')).length === 0);
  });

  it.concurrent.each(['set', 'imported'])('stays without its binding when another source is %s', async name => {
    await define(name);
    await runs(name);
    const other = { 'src-exchange': undefined, 'src-queue': `source-${name}` };
    const parameter = { vhost: '/', component: 'shovel', name, value: definitionOf(name, other) };
    await (name === 'set' ? define(name, other) : http.ask('POST', '/api/definitions', { parameters: [parameter] }));
    expect(await Promise.all((await queuesOf(name)).map(keysOf))).toEqual([[]]);
  });

  it.concurrent('stays bound when a definition with a mistake is imported', async () => {
    await define('mistyped');
    await runs('mistyped');
    const value = definitionOf('mistyped', { 'dest-timeout': 'soon' });
    const parameters = [{ vhost: '/', component: 'shovel', name: 'mistyped', value }];
    await http.ask('POST', '/api/definitions', { parameters });
    expect((await rowOf('mistyped')).exact_state).toBe('terminated');
    expect(await Promise.all((await queuesOf('mistyped')).map(keysOf))).toEqual([['mistyped']]);
  });

  it.concurrent('in another virtual host is deleted only with the permission of the user in the URI', async () => {
    await http.ask('PUT', '/api/vhosts/tenant', {});
    await http.ask('PUT', '/api/users/reader', { password: 'reader', tags: '' });
    await http.ask('PUT', '/api/permissions/%2F/reader', { configure: '', write: '.*', read: '.*' });
    const path = '/api/parameters/shovel/tenant/foreign';
    const set = (login: string) =>
      http.ask('PUT', path, { value: definitionOf('foreign', { 'src-uri': `amqp://${login}@` }) });
    await set('guest:guest');
    const row = () => http.get<{ exact_state: string }>('/api/shovels/vhost/tenant/foreign');
    await eventually('the shovel', async () => (await row()).exact_state === 'running');
    for (const login of ['guest:wrong', 'reader:reader']) {
      await set(login);
      expect((await http.ask('DELETE', path)).status).toBe(204);
      expect(await queuesOf('foreign')).toHaveLength(1);
    }
    await set('guest:guest');
    await http.ask('DELETE', path);
    await eventually('the queue to end', async () => (await queuesOf('foreign')).length === 0);
  });

  it.concurrent.each(['configure', 'write', 'read'])('needs a user who may %s it, also after an import', async user => {
    await http.ask('PUT', `/api/users/${user}`, { password: user, tags: '' });
    const permissions = { configure: '.*', write: '.*', read: '.*', [user]: '^amq' };
    await http.ask('PUT', `/api/permissions/%2F/${user}`, permissions);
    const login = { 'src-uri': `amqp://${user}:${user}@` };
    expect(await define(user, login)).toMatchObject({
      status: 400,
      text: expect.stringContaining(`may not declare the queue 'webhook-${user}-`),
    });
    const parameters = [{ vhost: '/', component: 'shovel', name: user, value: definitionOf(user, login) }];
    await http.ask('POST', '/api/definitions', { parameters });
    expect((await define(user, login)).status).toBe(400);
    expect(await queuesOf(user)).toEqual([]);
  });
});

it('customers that hang, fail or want a pause do not stop another one on their host', async () => {
  const receiver = await Receiver.start({
    hang: () => {},
    fail: status(500),
    busy: status(429, { 'retry-after': '300' }),
  });
  const value = {
    'dest-uri-header': 'callback',
    'dest-key-header': 'customer',
    'dest-timeout': 600,
    'src-prefetch-count': 20,
  };
  await addWebhook('neighbours', value, { arguments: { 'x-circuit-breaker': 2 } });
  const to = (path: string) => ({ headers: { callback: `http://${receiver.authority}/${path}` } });
  for (const body of ['hang', 'fail', 'busy'])
    await send(
      'neighbours',
      Array.from({ length: 50 }, () => body),
      to(body),
    );
  await eventually('two rests', async () => (await rowOf('neighbours')).endpoints_resting === 2);
  // An answer can quote a message, so it is as secret as the queue.
  await cluster.administration().putUser({ user: 'mona', password: { clear: 'mona' }, tags: ['monitoring'] });
  const listFor = async (login: string) => (await runWarren(cluster, 'shovels', 'list', '--json', '--user', login)).out;
  expect(await listFor('guest:guest')).toContain('because of');
  expect(await listFor('mona:mona')).toContain('neighbours');
  expect(await listFor('mona:mona')).not.toContain('because of');
  await send(
    'neighbours',
    Array.from({ length: 50 }, () => 'good'),
    to('good'),
  );
  await eventually('the messages of the other customer', () => receiver.of('good').length === 50);
  expect(receiver.of('hang')).toHaveLength(10);
  expect(receiver.of('busy').length).toBeLessThan(10);
});

it('the answers of an endpoint are shown by the permissions in the virtual host of the queue', async () => {
  const receiver = await Receiver.start({ gone: status(410) });
  await http.ask('PUT', '/api/vhosts/defining');
  await http.ask('PUT', '/api/users/nina', { password: 'nina', tags: 'monitoring' });
  const all = { configure: '.*', write: '.*', read: '.*' };
  for (const user of ['guest', 'nina']) await http.ask('PUT', `/api/permissions/defining/${user}`, all);
  await channel.assertQueue('afar');
  await send('afar', ['gone']);
  const value = { 'src-uri': 'amqp://', 'src-queue': 'afar', 'dest-uri': `http://${receiver.authority}` };
  await http.ask('PUT', '/api/parameters/shovel/defining/afar', { value });
  const rowFor = async (user: string): Promise<string> =>
    (await new HttpTestClient(cluster.ports[0]!.management, `${user}:${user}`).ask('GET', '/api/shovels/defining'))
      .text;
  await eventually('the answer', async () => (await rowFor('guest')).includes('because of'));
  expect(await rowFor('nina')).toContain('afar');
  expect(await rowFor('nina')).not.toContain('because of');
});

it('the steps of the manual for many customers sign each call with the secret of its key', async () => {
  const steps = readFileSync(join(import.meta.dirname, '../../docs/use/webhooks.md'), 'utf8').split(
    /^## Many customers$/m,
  )[1]!;
  const [add, secretOfKey] = warrenCommandsIn(steps.split(/^##/m)[0]!);
  await runWarren(cluster, ...add!);
  const secret = (await runWarren(cluster, ...secretOfKey!)).out.trim();
  const renewal = await runWarren(cluster, 'shovels', 'secret', 'hooks', '--renew');
  expect(renewal).toMatchObject({ code: 0, out: '', error: expect.stringContaining('all endpoints') });
  const receiver = await Receiver.start();
  await channel.assertQueue('hooks');
  for (const customer of ['customer-17/1', 'customer-18/1']) {
    await send('hooks', [customer], { headers: { callback: `http://${receiver.authority}/in`, customer } });
  }
  await eventually('the calls', () => receiver.calls.length === 2);
  const signed = receiver.calls.filter(({ headers, body }) => {
    const call = {
      id: `${headers['webhook-id']}`,
      seconds: Number(headers['webhook-timestamp']),
      body: [Buffer.from(body)],
    };
    return headers['webhook-signature']!.includes(signaturesOf([secret], call));
  });
  expect(signed.map(({ body }) => body)).toEqual(['customer-17/1']);
});

it('without push.hosts, nothing is called', async () => {
  const other = await RunningCluster.start(1);
  try {
    const receiver = await Receiver.start();
    const client = new HttpTestClient(other.ports[0]!.management);
    const value = { 'src-uri': 'amqp://', 'src-queue': 'q', 'dest-uri': `http://${receiver.authority}` };
    const publisher = await (await other.connect('guest')).createConfirmChannel();
    await publisher.assertQueue('q');
    publisher.sendToQueue('q', Buffer.from('x'));
    await publisher.waitForConfirms();
    const refused = await client.ask('PUT', '/api/parameters/shovel/%2F/q', { value });
    expect([refused.status, refused.text]).toEqual([400, expect.stringContaining('push.hosts')]);
    await client.ask('PUT', '/api/parameters/shovel/%2F/q', { value, paused: true });
    await client.ask('PUT', '/api/shovels/vhost/%2F/q/resume');
    await eventually('the reason', async () => {
      const [row] = await client.get<Row[]>('/api/shovels');
      return row?.reason?.includes('push.hosts');
    });
    expect(receiver.calls).toEqual([]);
    expect((await publisher.checkQueue('q')).messageCount).toBe(1);
  } finally {
    await other.stop();
  }
});
