import { afterEach, beforeEach, expect, it } from 'vitest';
import { Code, Key } from '../../src/protocols/stream/spec.ts';
import { data, entry, frame, map, StreamClient, u32 } from '../harness/clients/stream-client.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const STREAM = 'orders';

let cluster: RunningCluster;
let publisher: StreamClient;
const clients: StreamClient[] = [];

async function open(): Promise<StreamClient> {
  clients.push(await StreamClient.open(cluster.ports[0]!.stream));
  return clients.at(-1)!;
}

beforeEach(async () => {
  cluster = await RunningCluster.start(1, { listen: { streamPort: 0 } });
  publisher = await open();
  expect([await publisher.create(STREAM), await publisher.declare(0, STREAM, 'p')]).toEqual([Code.ok, Code.ok]);
});

afterEach(async () => {
  for (const { socket } of clients.splice(0)) socket.destroy();
  await cluster.stop();
});

it('holds publishers during an alarm, while readers read and store their offsets', async () => {
  publisher.publish(0, [entry(1, data('before'))]);
  await eventually('a confirm', () => publisher.confirmed.length === 1);
  cluster.memory[0]!.share = 0.9;
  const states = async () => {
    const url = `http://127.0.0.1:${cluster.ports[0]!.management}/api/stream/connections`;
    const response = await fetch(url, { headers: { authorization: `Basic ${btoa('guest:guest')}` } });
    return ((await response.json()) as { state: string }[]).map(({ state }) => state).join();
  };
  await eventually('the alarm', async () => (await states()) === 'blocking');
  publisher.publish(0, [entry(2, data('held'))]);
  await eventually('the publisher to be blocked', async () => (await states()) === 'blocked');

  const reader = await open();
  const bodies: string[] = [];
  await reader.subscribe(0, STREAM, { take: chunk => bodies.push(...chunk.map(({ body }) => body)) });
  await eventually('a message', () => bodies.length > 0);
  reader.store(STREAM, 'r', 0);
  expect(await reader.query(Key.queryOffset, STREAM, 'r')).toEqual({ code: Code.ok, value: 0 });
  expect([bodies, publisher.confirmed]).toEqual([['before'], [1]]);

  cluster.memory[0]!.share = 0.1;
  await eventually('the held message', () => bodies.length === 2 && publisher.confirmed.length === 2);
  expect([bodies, publisher.errors]).toEqual([['before', 'held'], []]);
});

it('confirms all that it has stored when it stops, and sends no Close frame', async () => {
  let last = 0;
  const publishing = setInterval(() => publisher.publish(0, [entry(++last, data('x'))]), 1);
  void publisher.closed.then(() => clearInterval(publishing));
  await eventually('confirms', () => publisher.confirmed.length > 20);
  await cluster.restart(0, {});
  await publisher.closed;
  expect([publisher.fault, publisher.errors]).toEqual([undefined, []]);
  const { value } = await (await open()).query(Key.queryPublisherSequence, STREAM, 'p');
  expect(publisher.confirmed).toEqual(Array.from({ length: value }, (_, i) => i + 1));
});

it('counts chunks without credit towards the limit of the output', async () => {
  const channel = await (await cluster.connect('guest')).createConfirmChannel();
  channel.sendToQueue(STREAM, Buffer.alloc(15 * 1024 * 1024));
  await channel.waitForConfirms();
  const reader = await open();
  for (let id = 0; id < 24; id++) await reader.subscribe(id, STREAM, { take: () => {} }, { credit: 0 });
  await eventually('the end of the connection', () => reader.socket.destroyed);
  expect(cluster.warnings.join()).toMatch(/connection ended: \d+ bytes of output wait for the client/);
});

it('collects no responses for a client that has not logged in', async () => {
  const client = new StreamClient(cluster.ports[0]!.stream);
  clients.push(client);
  client.socket.write(Buffer.concat(Array(3_000).fill(frame(Key.peerProperties, [u32(1), map({})]))));
  await client.closed;
  expect(cluster.warnings).toContain('connection ended: the client does not read its responses');
});
