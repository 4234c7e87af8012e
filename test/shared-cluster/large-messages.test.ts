import { status } from '@grpc/grpc-js';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import type { ConsumeOpen } from '../../src/gen/warren/v1/broker_pb.ts';
import { LIMITS } from '../../src/node/config/limits.ts';
import { GrpcTestClient, type StreamCall } from '../harness/clients/grpc-client.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

/** gRPC clients take responses of 4 MiB unless told otherwise. */
const LARGE = Buffer.alloc(5 * 1024 * 1024, 'large');
const USUAL = 4 * 1024 * 1024;

let cluster: RunningCluster;
let client: GrpcTestClient;
let queue: string;
let queues = 0;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  client = new GrpcTestClient(cluster.ports[1]!.grpc);
});
afterAll(async () => {
  client.close();
  await cluster.stop();
});

/** A large message, and two behind it. */
beforeEach(async () => {
  queue = `large-${++queues}`;
  const amqp = await cluster.connect('guest');
  const channel = await amqp.createConfirmChannel();
  await channel.assertQueue(queue);
  for (const body of [LARGE, Buffer.from('a'), Buffer.from('b')]) channel.sendToQueue(queue, body);
  await channel.waitForConfirms();
  await amqp.close();
});

function consume(more: Partial<Pick<ConsumeOpen, 'responseBytesMax' | 'inParts' | 'autoSettle'>> = {}) {
  const stream = client.consume();
  stream.send({ request: { case: 'open', value: { queue, window: 1, ...more } } });
  let settled = 0n;
  stream.call.on('data', () => {
    const last = deliveries(stream).at(-1)?.number ?? 0n;
    if (last === settled || isUnfinished(stream)) return;
    settled = last;
    stream.send({ request: { case: 'settle', value: { first: last, last } } });
  });
  return stream;
}

const deliveries = (stream: StreamCall<'consume'>) =>
  stream.responses.flatMap(({ response }) => (response.case === 'deliveries' ? response.value.deliveries : []));
const parts = (stream: StreamCall<'consume'>): Uint8Array[] =>
  stream.responses.flatMap(({ response }) => (response.case === 'part' ? [response.value.body] : []));
const isUnfinished = (stream: StreamCall<'consume'>): boolean => {
  const last = deliveries(stream).at(-1)!;
  const bytes = parts(stream).reduce((sum, part) => sum + part.length, last.message!.body.length);
  return last.bodyBytes > 0n && BigInt(bytes) < last.bodyBytes;
};
const smallBodies = (stream: StreamCall<'consume'>): string[] =>
  deliveries(stream)
    .filter(({ message }) => message!.body.length < 10)
    .map(({ message }) => Buffer.from(message!.body).toString());

async function bodyForOthers(): Promise<Buffer> {
  const amqp = await cluster.connect('guest', { node: 2 });
  const channel = await amqp.createChannel();
  const body = await new Promise<Buffer>(resolve => {
    void channel.consume(queue, message => {
      channel.ack(message!);
      resolve(message!.content);
    });
  });
  await amqp.close();
  return body;
}

it('goes to others, and a client that says what it takes hears why, and gets what is behind', async () => {
  const stream = consume({ responseBytesMax: USUAL });
  await stream.until(() => smallBodies(stream).length === 2);
  expect(deliveries(stream).map(({ number }) => number)).toEqual([1n, 2n]);
  const [withheld] = stream.responses.flatMap(({ response }) => (response.case === 'withheld' ? [response.value] : []));
  expect(Number(withheld!.responseBytes)).toBeGreaterThan(LARGE.length);
  expect(withheld!.text).toMatch(/the client takes 4194304; raise the maximum receive message size of the client/);
  expect((await bodyForOthers()).equals(LARGE)).toBe(true);
  stream.call.end();
});

it('comes in parts to a client that asks for it, each of them as small as it says', async () => {
  const stream = consume({ responseBytesMax: 1024 * 1024, inParts: true });
  await stream.until(() => smallBodies(stream).length === 2);
  const [first, ...rest] = deliveries(stream);
  expect(Buffer.concat([first!.message!.body, ...parts(stream)]).equals(LARGE)).toBe(true);
  expect([Number(first!.bodyBytes), parts(stream).length]).toEqual([LARGE.length, 5]);
  expect(rest.map(({ bodyBytes }) => bodyBytes)).toEqual([0n, 0n]);
  stream.call.end();
});

it('does not keep a client that says nothing from what is behind for ever', async () => {
  for (let i = 0; i < 2; i++) expect((await consume().failure()).code).toBe(status.RESOURCE_EXHAUSTED);
  const stream = consume();
  await stream.until(() => smallBodies(stream).length === 2);
  expect(stream.responses.map(({ response }) => response.case)).toEqual(['opened', 'deliveries', 'deliveries']);
  expect((await bodyForOthers()).equals(LARGE)).toBe(true);
  stream.call.end();
});

it('is no reason to take less than there must be room for', async () => {
  const error = await consume({ responseBytesMax: 1_000 }).failure();
  expect(error.details).toBe('response_bytes_max is 1000; it must be 0 or at least 65536');
});

it('becomes a dead letter, and lets others follow, even if it is larger than the caches of its node', async () => {
  const channel = await (await cluster.connect('guest')).createConfirmChannel();
  await channel.assertQueue('failed-scans');
  await channel.assertQueue('scans', { deadLetterExchange: '', deadLetterRoutingKey: 'failed-scans' });
  const next = (from: string) => eventually(`a message in ${from}`, () => channel.get(from));
  const bodies = [Buffer.alloc(LIMITS.cachedBytesMax + 2 * LIMITS.bodyCacheBytesMax, 'scan '), Buffer.from('a')];
  for (const body of bodies) {
    channel.sendToQueue('scans', body);
    channel.reject(await next('scans'), false);
  }
  for (const body of bodies) expect((await next('failed-scans')).content.equals(body)).toBe(true);
});
