import type { ConfirmChannel, ConsumeMessage } from 'amqplib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

/** Circuit breakers from the clients' view. */
let cluster: RunningCluster;
let publisher: ConfirmChannel;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  publisher = await (await cluster.connect('guest')).createConfirmChannel();
});

afterAll(() => cluster.stop());

async function declare(queue: string, jobs: number): Promise<void> {
  await publisher.assertQueue(queue, { arguments: { 'x-circuit-breaker': 3, 'x-delivery-limit': 4 } });
  for (let i = 0; i < jobs; i++) publisher.sendToQueue(queue, Buffer.from(`${i}`));
  await publisher.waitForConfirms();
}

/** Starts a worker that takes one job at a time. */
async function work(queue: string, name: string, isDone: () => boolean): Promise<ConsumeMessage[]> {
  const channel = await (await cluster.connect('guest', { name })).createChannel();
  const taken: ConsumeMessage[] = [];
  await channel.prefetch(1);
  await channel.consume(queue, message => {
    taken.push(message!);
    if (isDone()) return channel.ack(message!);
    channel.publish('', `amq.reason.${message!.fields.deliveryTag}`, Buffer.from('bank is closed'));
    channel.reject(message!, true);
  });
  return taken;
}

const rowOf = (queue: string) =>
  new HttpTestClient(cluster.ports[0]!.management).get(`/api/queues/%2F/${queue}?disable_stats=false`);

const isProbe = ({ properties }: ConsumeMessage): boolean => properties.headers?.['x-probe'] === true;

const problems = async (): Promise<string> => (await runWarren(cluster, 'status')).out;

it('neutral acknowledgements between failures do not keep the circuit closed', async () => {
  await declare('polled', 10);
  const channel = await (await cluster.connect('guest', { name: 'poller' })).createChannel();
  await channel.prefetch(1);
  await channel.consume('polled', message => {
    const key = `amq.reason.${message!.fields.deliveryTag}`;
    if (Number(message!.content) % 2 === 0) channel.publish('', key, Buffer.alloc(0), { type: 'neutral' });
    else channel.publish('', key, Buffer.from('bank is closed'));
    channel.ack(message!);
  });
  await expect.poll(() => rowOf('polled')).toHaveProperty('circuit_open_since', expect.anything());
  await publisher.deleteQueue('polled');
});

it('a worker that fails each job gets few, and is named', async () => {
  await declare('orders', 0);
  const failing = await work('orders', 'broken-worker', () => false);
  const working = await work('orders', 'sound-worker', () => true);
  for (let i = 0; i < 500; i++) publisher.sendToQueue('orders', Buffer.from(`${i}`));
  await expect.poll(() => new Set(working.map(({ content }) => `${content}`)).size).toBe(500);
  expect(failing.length).toBeLessThan(20);
  // It is named once it has failed a probe.
  await expect
    .poll(() => publisher.sendToQueue('orders', Buffer.from('more')) && failing.some(isProbe), { interval: 500 })
    .toBe(true);
  await expect.poll(() => rowOf('orders')).toMatchObject({ messages: 0, consumers_on_trial: 1 });
  const text = 'client broken-worker fails the messages of queue orders that others process, and gets one at a time';
  await expect.poll(problems).toContain(`${text}; last reason: bank is closed`);
  const metrics = async (path: string): Promise<string> => {
    const monitors = cluster.ports.map(({ metrics }) => new HttpTestClient(metrics!, ''));
    return (await Promise.all(monitors.map(monitor => monitor.ask('GET', path)))).map(({ text }) => text).join('');
  };
  const row = 'rabbitmq_detailed_queue_consumers_on_trial{vhost="/",queue="orders"} 1\n';
  expect(await metrics('/metrics/detailed?family=queue_consumer_count')).toContain(row);
  await expect.poll(() => metrics('/metrics')).toMatch(/^warren_failing_client\{connection="127\.0\.0\.1:.*"\} 1$/m);
});

it('the circuit of a queue is open while all of its jobs fail, and the queue gives none up', async () => {
  let isDown = true;
  await declare('payments', 30);
  const taken = await work('payments', 'worker', () => !isDown);
  await expect.poll(() => rowOf('payments')).toMatchObject({ circuit_open_since: expect.any(String), messages: 30 });
  const resting =
    /the circuit of queue payments is open, because all of its messages have failed since .*; most frequent reason: bank is closed$/m;
  await expect.poll(problems).toMatch(resting);
  const { out } = await runWarren(cluster, 'queues', 'list', '--columns', 'name,circuitOpenSince', '--json');
  expect(JSON.parse(out)).toContainEqual({ name: 'payments', circuitOpenSince: expect.anything() });
  await expect.poll(() => taken.length).toBeGreaterThan(4);
  expect(taken.slice(0, 5).map(isProbe)).toEqual([false, false, false, true, true]);
  expect(taken[3]!.fields.redelivered).toBe(false);
  isDown = false;
  await expect.poll(() => rowOf('payments')).toMatchObject({ messages: 0 });
  expect(new Set(taken.map(({ content }) => `${content}`)).size).toBe(30);
  expect(await rowOf('payments')).not.toHaveProperty('circuit_open_since');
});

it('policies set circuit breakers, and queues with a single active consumer refuse them', async () => {
  const http = new HttpTestClient(cluster.ports[0]!.management);
  const policy = { pattern: '^bank$', definition: { 'circuit-breaker': 3 }, 'apply-to': 'queues' };
  expect(await http.ask('PUT', '/api/policies/%2F/bank', policy)).toMatchObject({ status: 201 });
  const wrong = { ...policy, definition: { 'circuit-breaker': 1 } };
  expect(await http.ask('PUT', '/api/policies/%2F/bank', wrong)).toMatchObject({ status: 400 });
  await publisher.assertQueue('bank');
  for (let i = 0; i < 5; i++) publisher.sendToQueue('bank', Buffer.from(`${i}`));
  await work('bank', 'worker', () => false);
  await expect.poll(() => rowOf('bank')).toMatchObject({ circuit_open_since: expect.any(String) });
  const channel = await (await cluster.connect('guest')).createChannel();
  channel.on('error', () => {});
  const both = { 'x-circuit-breaker': 3, 'x-single-active-consumer': true };
  await expect(channel.assertQueue('single', { arguments: both })).rejects.toThrow('would overtake');
});
