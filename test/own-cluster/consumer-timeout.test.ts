import type { Channel, ConsumeMessage, Options } from 'amqplib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { errorInfoOf, GrpcTestClient } from '../harness/clients/grpc-client.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

let cluster: RunningCluster;

beforeAll(async () => {
  cluster = await RunningCluster.start(1, { consumerTimeoutMs: 60_000 });
});

afterAll(() => cluster?.stop());

async function queueWith(queue: string, body: string, args: Record<string, unknown> = {}): Promise<Channel> {
  const channel = await (await cluster.connect('guest')).createConfirmChannel();
  await channel.assertQueue(queue, { durable: true, arguments: args });
  channel.sendToQueue(queue, Buffer.from(body));
  await channel.waitForConfirms();
  return channel;
}

/** Takes a message and does nothing. Resolves with the error that closes the channel. */
async function idler(queue: string, options: Options.Consume): Promise<Promise<Error>> {
  const channel = await (await cluster.connect('guest')).createChannel();
  const closed = new Promise<Error>(resolve => channel.once('error', resolve));
  let taken: ConsumeMessage | null = null;
  await channel.consume(
    queue,
    message => {
      taken = message;
    },
    options,
  );
  await eventually('the message', () => taken !== null);
  return closed;
}

it.each([
  ['the consumer says', {}, { arguments: { 'x-consumer-timeout': 1_000 } }],
  ['the queue says', { 'x-consumer-timeout': 1_000 }, {}],
])('closes the channel of a consumer that does not acknowledge in the time that %s', async (name, args, options) => {
  const queue = `until ${name}`;
  const channel = await queueWith(queue, 'job', args);
  const error = await await idler(queue, options);
  expect(error.message).toContain(
    '406 (PRECONDITION-FAILED) with message "PRECONDITION_FAILED - delivery acknowledgement on channel 1 timed out. ' +
      'Timeout value used: 1000 ms. This timeout value can be configured, see consumers doc guide to learn more"',
  );
  const again = await eventually('the message to come back', async () => {
    const message = await channel.get(queue, { noAck: true });
    return message === false ? undefined : message;
  });
  expect(again.content.toString()).toBe('job');
  expect(again.fields.redelivered).toBe(true);
});

it('shows the timeout that applies to each consumer in the HTTP API', async () => {
  const http = new HttpTestClient(cluster.ports[0]!.management);
  const channel = await queueWith('shown', 'job');
  await channel.assertQueue('shown with its own', { durable: true, arguments: { 'x-consumer-timeout': 70_000 } });
  await channel.consume('shown', () => {}, { consumerTag: 'of the node' });
  await channel.consume('shown with its own', () => {}, { consumerTag: 'of the queue' });
  await channel.consume('shown with its own', () => {}, {
    consumerTag: 'own',
    arguments: { 'x-consumer-timeout': 80_000 },
  });
  await expect
    .poll(
      async () => {
        const consumers = await http.get<{ consumer_tag: string; consumer_timeout: number }[]>('/api/consumers');
        return Object.fromEntries(consumers.map(one => [one.consumer_tag, one.consumer_timeout]));
      },
      { timeout: 20_000 },
    )
    .toMatchObject({ 'of the node': 60_000, 'of the queue': 70_000, own: 80_000 });
});

it('ends the stream of such a gRPC consumer', async () => {
  await queueWith('grpc', 'job');
  const client = new GrpcTestClient(cluster.ports[0]!.grpc);
  const consumer = client.consume();
  const timeout = { value: { case: 'int32', value: 1_000 } } as const;
  consumer.send({
    request: { case: 'open', value: { queue: 'grpc', window: 1, arguments: { 'x-consumer-timeout': timeout } } },
  });
  const error = await consumer.failure();
  expect(errorInfoOf(error)?.reason).toBe('ACKNOWLEDGEMENT_TIMEOUT');
  expect(error.details).toBe('a delivery was not settled for 1000 ms: all of them go back to the queue');
  client.close();
});
