import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { clientOf, expectJobsToRun, publishJobs, TWO_ATTEMPTS } from '../harness/clients/travelling-jobs.ts';
import { CuttablePort } from '../harness/nodes/cuttable-port.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { PROGRAM } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const PASSWORD = 's3cret@/?';

let there: RunningCluster;
let here: RunningCluster;
let other: readonly string[];

beforeAll(async () => {
  there = await RunningCluster.start(1);
  here = await RunningCluster.start(1);
  const { amqp, management } = there.ports[0]!;
  const uri = `amqp://mover:${encodeURIComponent(PASSWORD)}@127.0.0.1:${amqp}`;
  other = [uri, '--management', `http://127.0.0.1:${management}`];
  const http = new HttpTestClient(management);
  const all = { configure: '.*', write: '.*', read: '.*' };
  const calls: readonly (readonly [path: string, body: object])[] = [
    ['/api/vhosts/shop', {}],
    ['/api/users/mover', { password: PASSWORD, tags: 'administrator' }],
    ['/api/users/former', { password: 'former', tags: '' }],
    ['/api/users/app', { password: 'app', tags: '' }],
    ...['%2F', 'shop'].flatMap(vhost =>
      ['mover', 'app'].map(user => [`/api/permissions/${vhost}/${user}`, all] as const),
    ),
    ['/api/exchanges/shop/events', { type: 'topic', durable: true }],
    ['/api/queues/shop/orders', { durable: true }],
    ['/api/queues/%2F/log', { durable: true, arguments: { 'x-queue-type': 'stream' } }],
  ];
  for (const [path, body] of calls) expect((await http.ask('PUT', path, body)).text).toBe('');
  await http.ask('POST', '/api/bindings/shop/e/events/q/orders', { routing_key: 'order.#' });
});

afterAll(() => Promise.all([there.stop(), here.stop()]));

const said: string[] = [];

async function migrate(...words: readonly string[]): Promise<{ readonly code: number; readonly text: string }> {
  const { code, out, error } = await runWarren(here, 'migrate', ...words);
  said.push(out, error);
  return { code, text: out + error };
}

it('a move by the guide: plan, begin, clients move one by one, finish; and all of it back', async () => {
  const plan = await migrate('plan', '--from', ...other);
  expect(plan.text).toMatch(/^To move: 1 queue with/);
  expect(plan.text).toContain("queue 'log' in vhost '/'");
  expect(await migrate('status')).toEqual({ code: 1, text: expect.stringMatching(/no migration is in progress/) });

  expect(await migrate('begin', '--from', ...other)).toEqual({
    code: 0,
    text: expect.stringMatching(/^joined 1 queue with 127.*: clients may move now/),
  });
  const [near, far] = [here, there].map(({ ports }) => new HttpTestClient(ports[0]!.management));
  await near!.ask('DELETE', '/api/permissions/%2F/app');
  await far!.ask('DELETE', '/api/users/former');
  // It can be run again, and knows what it was told. A bridge that was paused, as for the order of its queue, stays paused.
  await runWarren(here, 'shovels', 'pause', 'bridge-of-orders', '--vhost', 'shop');
  const again = await migrate('begin');
  expect(again).toEqual({
    code: 0,
    text: expect.stringContaining("permission of user 'app' in vhost '/': it is not copied again"),
  });
  expect(again.text).toMatch(/these bridges stay paused .*bridge-of-orders/);
  await runWarren(here, 'shovels', 'resume', 'bridge-of-orders', '--vhost', 'shop');
  await expect.poll(async () => (await migrate('status')).text).not.toContain('does not run');
  expect((await near!.ask('GET', '/api/permissions/%2F/app')).status).toBe(404);

  // Operators who know nothing of the move are told of it, and see the queues that they know.
  const { out: status } = await runWarren(here, 'status');
  expect(status).toMatch(
    /note: a migration from 127.0.0.1:\d+ is in progress, with 1 queue\n {2}see the next step for each queue: warren migrate status/,
  );
  expect(status).toMatch(/^queues +ready.*\n2 /m);

  const publisher = await there.connect('app', { vhost: 'shop', password: 'app' });
  const old = await publisher.createConfirmChannel();
  for (let i = 0; i < 20; i++) old.publish('events', 'order.new', Buffer.from(String(i)));
  await old.waitForConfirms();
  await expect
    .poll(async () => (await migrate('status')).text)
    .toMatch(/20 .* 0 .* 0 .* 0 .*\n\nNext: one client is connected to 127/s);
  const refused = await migrate('finish');
  expect(refused).toEqual({ code: 1, text: expect.stringMatching(/clients are still connected to .*user 'app'/) });

  // The user came with the password.
  const consumer = await here.connect('app', { vhost: 'shop', password: 'app' });
  const young = await consumer.createChannel();
  const got: string[] = [];
  await young.consume('orders', message => {
    got.push(`${message!.fields.routingKey} ${message!.content}`);
    young.ack(message!);
  });
  await eventually('all messages', () => got.length === 20);
  expect(got[19]).toBe('order.new 19');
  // Otherwise amqplib writes the end of the connection before the acknowledgements.
  await young.close();
  await consumer.close();
  old.publish('events', 'order.last', Buffer.from('last'));
  await old.waitForConfirms();
  await publisher.close();

  // The stream stays. The other broker may still list the client that has just left.
  await expect
    .poll(() => migrate('finish'))
    .toEqual({
      code: 2,
      text: expect.stringMatching(/^moved 1 queue, now empty in 127/),
    });
  const count = async (cluster: RunningCluster): Promise<number> => {
    const client = await cluster.connect('app', { vhost: 'shop', password: 'app' });
    const { messageCount } = await (await client.createChannel()).checkQueue('orders');
    await client.close();
    return messageCount;
  };
  expect([await count(there), await count(here)]).toEqual([0, 1]);

  await near!.ask('PUT', '/api/users/young', { password: 'young', tags: '' });
  const shovel = { 'src-uri': 'amqp://', 'src-queue': 'a', 'dest-uri': 'amqp://', 'dest-queue': 'b' };
  await near!.ask('POST', '/api/definitions', {
    parameters: [{ vhost: '/', component: 'shovel', name: 'idle', value: shovel }],
  });
  expect((await migrate('plan', '--to', ...other)).text).toMatch(/Created:\n.*\n {4}user 'young'\n\n/);
  expect((await migrate('begin', '--to', ...other)).code).toBe(0);
  const copied = ['users/young', 'users/former', 'parameters/shovel/%2F/idle'].map(path =>
    far!.ask('GET', `/api/${path}`),
  );
  expect((await Promise.all(copied)).map(({ status }) => status)).toEqual([200, 404, 404]);
  expect((await migrate('finish')).text).toMatch(/now empty in this cluster/);
  expect([await count(there), await count(here)]).toEqual([1, 0]);
  const left = await new HttpTestClient(there.ports[0]!.management).get<readonly { readonly name: string }[]>(
    '/api/exchanges',
  );
  expect(left.filter(({ name }) => name.startsWith('warren-bridge'))).toEqual([]);
  expect(JSON.stringify([said, here.warnings, there.warnings])).not.toMatch(/s3cret|not used by Warren/);
});

it('says what is wrong with the other broker, and what to do', async () => {
  const [uri = '', , url = ''] = other;
  expect((await migrate('plan')).text).toMatch(/--from amqp:\/\/USER@HOST names the broker/);
  expect((await migrate('plan', '--from', 'http://x')).text).toMatch(/is named as amqp:/);
  const wrong = uri.replace('mover', 'nobody');
  expect((await migrate('plan', '--from', wrong, '--management', url)).text).toMatch(
    /user 'nobody' cannot log in at .*Login failed/,
  );
  const silent = await migrate('plan', '--from', uri, '--management', 'http://127.0.0.1:1');
  expect(silent.text).toMatch(/no answer from http:\/\/127.0.0.1:1 .*enable the plugin/);
  const misspelt = await migrate('begin', '--from', `${uri}/shpo`, '--management', url);
  expect(misspelt).toEqual({
    code: 1,
    text: expect.stringMatching(/no virtual host 'shpo' in .*: it has '\/', 'shop'/),
  });
  const refusing = uri.replace(/@.*/, '@127.0.0.1:1');
  for (const step of ['plan', 'begin']) {
    expect((await migrate(step, '--from', refusing, '--management', url)).text).toMatch(
      /connect ECONNREFUSED 127.0.0.1:1/,
    );
  }
  const port = await CuttablePort.open();
  port.cut();
  const cut = `${uri.replace(/@.*/, `@${port.leadTo(1)}`)}?connection_timeout=300`;
  expect((await migrate('begin', '--from', cut, '--management', url)).text).toMatch(
    /no answer from 127.0.0.1:\d+ within 0.3 s.*; nothing has been changed/,
  );
  await port.close();
  expect((await migrate('status')).text).toMatch(/no migration is in progress/);
  const named = url.replace('//', '//a:b@');
  expect((await migrate('plan', '--from', uri, '--management', named)).text).toMatch(/takes no user/);
});

it('moves a job queue that was declared after the first begin, and says when definitions are not copied', async () => {
  expect(await migrate('begin', '--from', ...other)).toEqual({
    code: 0,
    text: expect.stringContaining('not all definitions are copied'),
  });
  await publishJobs(await (await clientOf(there.ports[0]!)).jobs('payments', TWO_ATTEMPTS));
  expect((await migrate('status')).text).toContain('not all definitions are copied');
  expect(await migrate('begin')).toEqual({ code: 0, text: expect.not.stringMatching(/payments|may move now/) });
  await expectJobsToRun(await clientOf(here.ports[0]!), 'payments');
});

it('shows the status with a warning if the other broker fails to export its definitions', async () => {
  let isSlow = false;
  const proxy = createServer(({ url: path, headers }, response) => {
    if (isSlow && path === '/api/definitions') return void response.writeHead(504).end();
    request(other[2]!, { path, headers }, answer =>
      answer.pipe(response.writeHead(answer.statusCode!, answer.headers)),
    ).end();
  });
  onTestFinished(() => void proxy.close());
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  const { port } = proxy.address() as AddressInfo;
  expect(await migrate('begin', '--from', other[0]!, '--management', `http://127.0.0.1:${port}`)).toMatchObject({
    code: 0,
  });
  isSlow = true;
  expect(await migrate('status')).toEqual({
    code: 0,
    text: expect.stringMatching(/orders.*warning: the definitions were not compared: .* 504/s),
  });
});

it('names the messages that wait for a time, and says when it is safe to finish', async () => {
  const far = new HttpTestClient(there.ports[0]!.management);
  const timer = { 'x-message-ttl': 3_600_000, 'x-dead-letter-exchange': '' };
  await far.ask('PUT', '/api/queues/shop/timer', { durable: true, arguments: timer });
  const delaying = { type: 'x-delayed-message', durable: true, arguments: { 'x-delayed-type': 'direct' } };
  await far.ask('PUT', '/api/exchanges/shop/later', delaying);
  const publish = (exchange: string, key: string, headers: object) =>
    far.ask('POST', `/api/exchanges/shop/${exchange}/publish`, {
      routing_key: key,
      payload: 'x',
      payload_encoding: 'string',
      properties: { headers },
    });
  await publish('amq.default', 'timer', {});
  await publish('amq.default', 'orders', { 'x-opt-delivery-time': Date.now() + 7_200_000 });
  await publish('later', 'any', { 'x-delay': 7_200_000 });
  await migrate('begin', '--from', ...other);
  for (const words of [['plan', '--from', ...other], ['status']]) {
    const { text } = await migrate(...words);
    expect(text).toMatch(
      /safe to finish .* by 2\S+Z .*\n +queue 'timer' in vhost 'shop' \(1 message, TTL 60 minutes\)/,
    );
    expect(text).toMatch(
      /only when they are due.*\n +queue 'orders' in vhost 'shop' \(1 delayed, the next until 2\S+Z\)\n +exchange 'later'/,
    );
  }
});

it('finish warns of queues whose TTL would start again, and moves nothing if it is interrupted then', async () => {
  const far = new HttpTestClient(there.ports[0]!.management);
  await far.ask('DELETE', '/api/exchanges/shop/later');
  const words = [PROGRAM, 'migrate', 'finish', '--address', `127.0.0.1:${here.ports[0]!.grpc}`];
  const finish = spawn(process.execPath, words);
  const ended = once(finish, 'exit');
  onTestFinished(() => void finish.kill());
  let text = '';
  for (const output of [finish.stdout, finish.stderr]) output.on('data', piece => (text += piece));
  await eventually('the warning', () => text.includes('Ctrl+C') || finish.exitCode !== null);
  expect(text).toMatch(
    /warning: the TTL of messages can start again\n.*\n +queue 'timer' in vhost 'shop' \(1 message, TTL 60 minutes\)\n.*Ctrl\+C leaves everything/,
  );
  finish.kill('SIGINT');
  await ended;
  expect(await far.get('/api/queues/shop/timer')).toMatchObject({ messages: 1, consumers: 0 });
});
