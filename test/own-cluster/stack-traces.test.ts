import { randomBytes } from 'node:crypto';
import { type ConsumeMessage, connect as connectAmqp, type GetMessage } from 'amqplib';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { AuditEvent } from '../../src/broker/audit/events.ts';
import { type ConnectOptions, connect } from '../../src/client/client.ts';
import { ReturnKind, SettleAction } from '../../src/gen/warren/v1/broker_pb.ts';
import type { JobStates } from '../../src/http-api/jobs.ts';
import type { Message, MessagePage, StackTrace } from '../../src/http-api/messages.ts';
import type { QueueDetails, QueueRow } from '../../src/http-api/queues.ts';
import { STACK_TRACE_BYTES_MAX } from '../../src/message/stack-trace.ts';
import { startCutProxy } from '../harness/clients/cut-proxy.ts';
import { GrpcTestClient } from '../harness/clients/grpc-client.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const DAY_MS = 86_400_000;

let cluster: RunningCluster;
let node: HttpTestClient;

beforeAll(async () => {
  cluster = await RunningCluster.start(1, { audit: { keep: '1D' } });
  node = new HttpTestClient(cluster.ports[0]!.management!);
});

afterAll(() => cluster.stop());

const messagesOf = (queue: string): string => `/api/warren/queues/%2F/${queue}/messages`;

/** The first message of the queue, when it is in this state, and its stack trace. */
async function first(queue: string, state: Message['state'], failures = 0) {
  const message = await eventually(`a message in ${queue}`, async () => {
    const [one] = (await node.get<MessagePage>(messagesOf(queue))).messages;
    return one?.state === state && one.delivery_count === failures ? one : undefined;
  });
  const path = `${messagesOf(queue)}/${message.position}/stack-trace`;
  return { message, path, trace: (await node.get<StackTrace>(path)).stack_trace };
}

/** Publishes a job whose attempts throw these values. */
async function failing(queue: string, thrown: readonly unknown[], options: ConnectOptions = {}): Promise<void> {
  const warren = await connect(`127.0.0.1:${cluster.ports[0]!.grpc}`, { name: 'pay-2', onError() {}, ...options });
  onTestFinished(() => warren.close());
  const jobs = await warren.jobs(queue, { attempts: thrown.length, retryAfterMs: DAY_MS });
  await jobs.publish({ amount: 5 }, { id: queue });
  jobs.work((_, job) => Promise.reject(thrown[job.attempt - 1]));
}

const retryNow = (queue: string) => runWarren(cluster, 'messages', 'retry', queue);

function payOut(text: string, options?: ErrorOptions): Error {
  return new Error(text, options);
}

it('shows the trace of the last failure of a job that waits for a retry, and of its dead letter', async () => {
  const huge = payOut('ü'.repeat(100_000), { cause: payOut('refused') });
  await failing('payouts', [payOut('status 503', { cause: new TypeError('reset') }), 'no error', huge]);
  const waiting = await first('payouts', 'resting', 1);
  expect(waiting.trace).toMatch(/^Error: status 503\n +at payOut .*\nCaused by: TypeError: reset\n +at /s);
  expect(waiting.message.properties.headers ?? {}).not.toHaveProperty('x-failure-trace');

  await retryNow('payouts');
  expect((await first('payouts', 'resting', 2)).trace).toBeUndefined();
  const { states } = await node.get<JobStates>('/api/warren/messages/%2F/payouts?attempts=true');
  expect(states[0]!.failed_attempts).toMatchObject([
    { worker: 'pay-2', reason: 'status 503: reset' },
    { worker: 'pay-2', reason: 'no error' },
  ]);

  await retryNow('payouts');
  const dead = await first('payouts.failed', 'ready');
  expect(dead.trace).toMatch(/^Error: ü+\n +at payOut .*\nCaused by: Error: refused\n +at payOut /s);
  expect(Buffer.byteLength(dead.trace!)).toBeLessThanOrEqual(STACK_TRACE_BYTES_MAX);
  expect((await node.ask('GET', waiting.path)).status).toBe(404);

  const { attempts } = await node.get<QueueDetails>('/api/queues/%2F/payouts?attempts=true');
  expect(attempts!.failed.reduce((sum, count) => sum + count)).toBe(3);
  const rows = await node.get<QueueRow[]>('/api/queues?attempts=true');
  expect(rows.filter(row => row.attempts !== undefined).map(({ name }) => name)).toEqual(['payouts']);
  expect(await node.get('/api/queues/%2F/payouts')).not.toHaveProperty('attempts');
});

/** Returns the name of a queue with a job whose trace, but not its reason, has the address. */
async function withAddressInTrace(name: string, attempts: number, address: string): Promise<string> {
  const error = Object.assign(new Error('bounced'), { stack: `Error: bounced\n    at send (${address})` });
  await failing(name, Array(attempts).fill(error));
  const queue = attempts === 1 ? `${name}.failed` : name;
  const find = () =>
    node.ask('POST', `/api/warren/queues/%2F/${queue}/find`, { count: 0, state: attempts === 1 ? 'ready' : 'resting' });
  await expect.poll(async () => (await find()).json).toMatchObject({ free: 1 });
  return queue;
}

describe.each([
  ['a job that waits for a retry', 2],
  ['a dead letter', 1],
])('the trace of %s', (_, attempts) => {
  it('is read by the search in whole messages, which a deletion can use, but not by `--text`', async () => {
    const address = `ada-${attempts}@example.com`;
    const queue = await withAddressInTrace(`erased-${attempts}`, attempts, address);
    expect((await runWarren(cluster, 'messages', 'search', address.toUpperCase())).out).toContain(queue);
    const count = async (search: object) =>
      (await node.ask('POST', `/api/warren/queues/%2F/${queue}/find`, { count: 0, ...search })).json;
    expect(await count({ text: address })).toMatchObject({ free: 0 });
    const deleted = await runWarren(cluster, 'messages', 'delete', queue, '--where', `=${address}`, '--part', '--yes');
    expect(deleted).toMatchObject({ code: 0 });
    expect(await count({})).toMatchObject({ free: 0 });
  });

  it('is shown only by requests that leave an audit event', async () => {
    const queue = await withAddressInTrace(`audited-${attempts}`, attempts, 'bob@example.com');
    const listed = await node.get<MessagePage>(`${messagesOf(queue)}?truncate=0`);
    const search = { where: { '': 'bob@example.com' }, match: 'part', truncate: 0 };
    const found = await node.ask('POST', `/api/warren/queues/%2F/${queue}/find`, search);
    expect(found.json).toMatchObject({ free: 1 });
    expect(JSON.stringify([listed, found.json])).not.toContain('bob@example.com');
    const path = `${messagesOf(queue)}/${listed.messages[0]!.position}/stack-trace`;
    expect((await node.get<StackTrace>(path)).stack_trace).toContain('bob@example.com');
    const reads = async () =>
      (await node.get<{ events: AuditEvent[] }>('/api/warren/audit?count=1000')).events.filter(
        ({ event, object }) => event === 'messages.read' && object === queue,
      );
    await expect.poll(reads).toMatchObject([{ user: 'guest', messages: 1 }]);
  });
});

it('gets no trace from a client with `stackTraces: false`', async () => {
  await failing('secrets', [payOut('refused'), 'last'], { stackTraces: false });
  const { message, trace } = await first('secrets', 'resting', 1);
  expect([message.last_failure?.reason, trace]).toEqual(['refused', undefined]);
});

it('takes a trace with the reason of an AMQP worker, and leaves it out of frames that are too small', async () => {
  const connection = await connectAmqp(`amqp://127.0.0.1:${cluster.ports[0]!.amqp}?frameMax=4096`);
  onTestFinished(() => connection.close());
  const small = await connection.createChannel();
  const channel = await (await cluster.connect('guest')).createConfirmChannel();
  await channel.assertQueue('parked');
  await channel.assertQueue('mails', { deadLetterExchange: '', deadLetterRoutingKey: 'parked' });
  for (const body of 'abc') channel.sendToQueue('mails', Buffer.from(body));
  await channel.waitForConfirms();
  const taken = [await channel.get('mails'), await channel.get('mails'), await channel.get('mails')] as GetMessage[];
  const headers = { 'x-failure-trace': 'x'.repeat(2 * STACK_TRACE_BYTES_MAX) };
  for (const message of taken) {
    channel.publish('', `amq.reason.${message.fields.deliveryTag}`, Buffer.from('bounced'), { headers });
    channel.reject(message, false);
  }
  await eventually(
    'the dead letters',
    async () => (await channel.checkQueue('parked')).messageCount === 3 || undefined,
  );
  const { messages } = await node.get<MessagePage>(messagesOf('parked'));
  expect(messages.map(({ properties }) => String(properties.headers!['x-failure-trace']).length)).toEqual(
    Array(3).fill(STACK_TRACE_BYTES_MAX),
  );

  const got = (await small.get('parked', { noAck: true })) as GetMessage;
  await small.prefetch(1);
  const consumed = await new Promise<unknown>(
    resolve => void small.consume('parked', one => resolve(one!.properties.headers)),
  );
  for (const delivered of [got.properties.headers, consumed]) {
    expect(delivered).toHaveProperty('x-failure-reason', 'bounced');
    expect(delivered).not.toHaveProperty('x-failure-trace');
  }

  await runWarren(cluster, 'messages', 'redrive', 'parked');
  expect((await first('mails', 'ready')).trace).toBeUndefined();
});

it('takes a trace with a failure that a worker reports by its lease', async () => {
  const proxy = await startCutProxy(cluster.ports[0]!.amqp);
  onTestFinished(proxy.close);
  const channel = await (await connectAmqp(`amqp://${proxy.address}`)).on('error', () => {}).createChannel();
  await channel.assertQueue('leased', { arguments: { 'x-delayed-retry-min': DAY_MS } });
  channel.sendToQueue('leased', Buffer.from('job'));
  const { properties } = await new Promise<ConsumeMessage>(
    resolve => void channel.consume('leased', one => resolve(one!), { arguments: { 'x-lease': true } }),
  );
  proxy.cut();
  await eventually(
    'the lease',
    async () => (await node.get<unknown[]>('/api/warren/queues/%2F/leased/leases')).length === 1,
  );
  const failure = { outcome: 'requeue', reason: 'bounced', stack_trace: 'in send\nOSError' };
  await node.ask('POST', '/api/warren/leases/%2F', {
    deliveries: [{ receipt: properties.headers!['x-receipt'], ...failure }],
  });
  expect((await first('leased', 'resting', 1)).trace).toBe(failure.stack_trace);
});

it('takes a trace with a failure in a renewal over gRPC', async () => {
  await node.ask('PUT', '/api/queues/%2F/renewed', { durable: true, arguments: { 'x-delayed-retry-min': DAY_MS } });
  (await (await cluster.connect('guest')).createChannel()).sendToQueue('renewed', Buffer.from('job'));
  const client = new GrpcTestClient(cluster.ports[0]!.grpc);
  onTestFinished(() => client.close());
  const [stream, lease] = [client.consume(), randomBytes(16)];
  stream.send({ request: { case: 'open', value: { queue: 'renewed', lease, window: 1 } } });
  await stream.until(() => stream.responses.length >= 2);
  const failure = {
    action: SettleAction.RETURN,
    returnKind: ReturnKind.FAILED,
    reason: 'bounced',
    stackTrace: 'in send',
  };
  await client.call('renewLease', {
    queue: 'renewed',
    lease,
    begunThrough: 1n,
    settles: [{ first: 1n, last: 1n, ...failure }],
  });
  expect((await first('renewed', 'resting', 1)).trace).toBe('in send');
});

it('gives a small frame to the receipt of a lease, and not to a trace', async () => {
  const connection = await connectAmqp(`amqp://127.0.0.1:${cluster.ports[0]!.amqp}?frameMax=4096`);
  onTestFinished(() => connection.close());
  const channel = await connection.createChannel();
  await channel.assertQueue('tight');
  channel.sendToQueue('tight', Buffer.from('job'), { headers: { 'x-failure-trace': 'x'.repeat(4_020) } });
  const { properties } = await new Promise<ConsumeMessage>(
    resolve => void channel.consume('tight', one => resolve(one!), { arguments: { 'x-lease': true } }),
  );
  expect(Object.keys(properties.headers!)).toEqual(['x-receipt']);
});

it('shovels a dead letter without its trace if the frames of the other end are too small', async () => {
  const other = await RunningCluster.start(1, { frameBytesMax: 8_192 });
  onTestFinished(() => other.stop());
  const channel = await (await cluster.connect('guest')).createChannel();
  await channel.assertQueue('outgoing');
  const headers = { 'x-failure-reason': 'bounced', 'x-failure-trace': 'x'.repeat(STACK_TRACE_BYTES_MAX) };
  channel.sendToQueue('outgoing', Buffer.from('job'), { headers });
  const value = {
    'src-uri': 'amqp://',
    'src-queue': 'outgoing',
    'dest-uri': `amqp://guest:guest@127.0.0.1:${other.ports[0]!.amqp}`,
    'dest-queue': 'archive',
  };
  const reader = await (await other.connect('guest')).createChannel();
  await reader.assertQueue('archive');
  await node.ask('PUT', '/api/parameters/shovel/%2F/archive', { value });
  const { properties } = await eventually('the message', async () => (await reader.get('archive')) || undefined);
  expect(properties.headers).toHaveProperty('x-failure-reason', 'bounced');
  expect(properties.headers).not.toHaveProperty('x-failure-trace');
});

it('has the traces and attempts of all partitions of a queue', async () => {
  const channel = await (await cluster.connect('guest')).createChannel();
  await channel.assertQueue('divided', {
    arguments: { 'x-parts': 2, 'x-group-header': 'customer', 'x-delayed-retry-min': DAY_MS },
  });
  await channel.consume('divided', message => {
    const headers = { 'x-failure-trace': message!.content.toString() };
    channel.publish('', `amq.reason.${message!.fields.deliveryTag}`, Buffer.from('bounced'), { headers });
    channel.reject(message!, true);
  });
  const bodies = [...'abcdefgh'];
  for (const body of bodies) channel.sendToQueue('divided', Buffer.from(body), { headers: { customer: body } });
  await eventually('all failures', async () => {
    const { attempts } = await node.get<QueueDetails>('/api/queues/%2F/divided?attempts=true');
    return attempts?.failed.reduce((sum, count) => sum + count) === bodies.length;
  });
  const { messages } = await node.get<MessagePage>(messagesOf('divided'));
  const traces = await Promise.all(
    messages.map(({ position }) => node.get<StackTrace>(`${messagesOf('divided')}/${position}/stack-trace`)),
  );
  expect(traces.map(({ stack_trace }) => stack_trace).sort()).toEqual(bodies);
});
