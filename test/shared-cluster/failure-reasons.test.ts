import type { ConfirmChannel, GetMessage } from 'amqplib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { connect, type Warren } from '../../src/client/client.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { RawStompClient } from '../harness/clients/stomp-client.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

/** Consumers say why messages have failed, and dead letters tell it. */
let cluster: RunningCluster;
let channel: ConfirmChannel;
let warren: Warren;
let node: HttpTestClient;

const JOBS = 'reasons';
const PARKED = 'reasons.parked';

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  const connection = await cluster.connect('guest');
  channel = await connection.createConfirmChannel();
  node = new HttpTestClient(cluster.ports[0]!.management!);
  warren = await connect(`127.0.0.1:${cluster.ports[0]!.grpc}`, { name: 'pay-2' });
  const quorum = { 'x-queue-type': 'quorum' };
  await channel.assertQueue(PARKED, { durable: true, arguments: quorum });
  const deadLetters = { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': PARKED };
  await channel.assertQueue(JOBS, { durable: true, arguments: { ...quorum, ...deadLetters } });
});

afterAll(async () => {
  await warren?.close();
  await cluster?.stop();
});

const taken = (queue: string): Promise<GetMessage> =>
  eventually(`a message in ${queue}`, async () => {
    const found = await channel.get(queue, { noAck: queue === PARKED });
    return found === false ? undefined : found;
  });

describe('the reason that a consumer gives', () => {
  it.each([
    [
      'AMQP',
      async (reason: string) => {
        const message = await taken(JOBS);
        channel.publish('', `amq.reason.${message.fields.deliveryTag}`, Buffer.from(reason));
        channel.reject(message, false);
        // The broker confirms the reason like any other publish.
        await channel.waitForConfirms();
      },
    ],
    [
      'STOMP',
      async (reason: string) => {
        const stomp = await RawStompClient.enter(cluster.ports[0]!.stomp!);
        stomp.send('SUBSCRIBE', { id: '1', destination: `/amq/queue/${JOBS}`, ack: 'client-individual' });
        const { headers } = await stomp.next('MESSAGE');
        stomp.send('NACK', { id: headers.ack!, requeue: 'false', reason });
        stomp.send('DISCONNECT', { receipt: 'bye' });
        await stomp.next('RECEIPT');
      },
    ],
    [
      'gRPC',
      async (reason: string) => {
        const consumer = warren.existingQueue(JOBS).consume({ prefetch: 1 });
        for await (const message of consumer) {
          message.reject({ reason: new Error(reason) });
          break;
        }
        await consumer.close();
      },
    ],
  ])('is a header of the dead letter: %s', async (protocol, refuse) => {
    channel.sendToQueue(JOBS, Buffer.from(protocol));
    await refuse(`${protocol}: timeout after 30 s`);
    const { headers } = (await taken(PARKED)).properties;
    expect(headers).toMatchObject({
      'x-death': [{ queue: JOBS, reason: 'rejected' }],
      'x-failure-reason': `${protocol}: timeout after 30 s`,
      'x-failure-worker': protocol === 'gRPC' ? 'pay-2' : '127.0.0.1',
    });
  });
});

const messagesIn = async (queue: string): Promise<number> => (await channel.checkQueue(queue)).messageCount;

describe('failed messages', () => {
  it('are grouped by why they failed, and sent back by group', async () => {
    const reasons = ['timeout after 1 s', 'timeout after 20 s', 'invalid IBAN DE89370400440532013000'];
    await channel.prefetch(0);
    const { consumerTag } = await channel.consume(JOBS, message => {
      channel.publish('', `amq.reason.${message!.fields.deliveryTag}`, message!.content);
      channel.reject(message!, false);
    });
    for (const reason of reasons) channel.sendToQueue(JOBS, Buffer.from(reason));
    await eventually('the dead letters', async () => (await messagesIn(PARKED)) === reasons.length);
    await channel.cancel(consumerTag);
    const { out } = await runWarren(cluster, 'messages', 'failures', '--json');
    expect(JSON.parse(out)).toMatchObject([
      { queue: PARKED, messages: 2, reason: 'timeout after # s', failedIn: JOBS },
      { queue: PARKED, messages: 1, reason: 'invalid IBAN #', failedIn: JOBS },
    ]);
    await eventually('a note for operators', async () => {
      const { out: status } = await runWarren(cluster, 'status');
      return (
        /^warning: 3 jobs are dead-lettered \(reasons 3\); most frequent reason: timeout after 1 s/m.test(status) ||
        undefined
      );
    });
    expect(await runWarren(cluster, 'messages', 'redrive', PARKED, '--failure', 'timeout')).toMatchObject({
      code: 0,
      out: 'moved 0 messages\n',
      error: expect.stringContaining("matches the reason 'timeout': warren messages failures lists the reasons"),
    });
    const group = { failure: 'timeout after # s', failed_in: JOBS };
    const { status } = await node.ask('POST', `/api/queues/%2F/${PARKED}/redrive`, group);
    expect(status).toBe(201);
    await eventually('the messages of the group', async () => (await messagesIn(JOBS)) === 2);
    expect(await messagesIn(PARKED)).toBe(1);
    const { headers } = (await taken(JOBS)).properties;
    expect(headers).toMatchObject({ 'x-sent-back': [{ failure: reasons[0], queue: JOBS }] });
    expect(Object.keys(headers!).filter(name => /death|failure/.test(name))).toEqual([]);
  });

  it('tell in their queue who had them last, and why they failed', async () => {
    await channel.assertQueue('reasons.retried', { arguments: { 'x-delayed-retry-min': 600_000 } });
    channel.sendToQueue('reasons.retried', Buffer.from('job'));
    const message = await taken('reasons.retried');
    channel.publish('', `amq.reason.${message.fields.deliveryTag}`, Buffer.from('HTTP 503'));
    channel.reject(message, true);
    const row = await eventually('the failure', async () => {
      const { json } = await node.ask('GET', '/api/warren/queues/%2F/reasons.retried/messages');
      return (json as { messages: { last_failure?: object }[] }).messages[0]?.last_failure;
    });
    expect(row).toEqual({ at: expect.any(Number), worker: '127.0.0.1', reason: 'HTTP 503' });
  });
});

it('an operator sets another rate than the arguments of a queue, and the old one again', async () => {
  const queue = 'slow';
  await channel.assertQueue(queue, { arguments: { 'x-rate-limit': 0.01 } });
  for (let i = 0; i < 50; i++) channel.sendToQueue(queue, Buffer.from('x'));
  let count = 0;
  await channel.consume(queue, () => count++, { noAck: true });
  await eventually('the first message', () => count === 1);
  expect(await runWarren(cluster, 'queues', 'rate', queue, '1000')).toMatchObject({ code: 0 });
  await eventually('all others', () => count === 50);
  const limitOf = async () =>
    ((await node.ask('GET', `/api/queues/%2F/${queue}`)).json as { rate_limit: number }).rate_limit;
  await eventually('the new rate', async () => (await limitOf()) === 1_000);
  expect(await runWarren(cluster, 'queues', 'rate', queue, 'default')).toMatchObject({ code: 0 });
  await eventually('the old rate', async () => (await limitOf()) === 0.01);
  const policy = { pattern: `^${queue}$`, definition: { 'rate-limit': 5 }, 'apply-to': 'queues' };
  await node.ask('PUT', '/api/operator-policies/%2F/slow', policy);
  const refused = await node.ask('PUT', `/api/queues/%2F/${queue}/rate`, { rate: 6 });
  expect(refused).toMatchObject({
    status: 400,
    json: { reason: expect.stringContaining('allows at most 5 messages') },
  });
});
