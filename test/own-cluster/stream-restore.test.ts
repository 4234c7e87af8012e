import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { Code, Key } from '../../src/protocols/stream/spec.ts';
import { data, entry, type Received, StreamClient } from '../harness/clients/stream-client.ts';
import { runHere } from '../harness/nodes/run-warren.ts';
import { streamPortOf, withStreamPort } from '../harness/nodes/stream-ports.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const STREAM = 'orders';
const COUNT = 100;

it('translates the stored offsets of a truncated stream, so that no reader skips a message', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'warren-offsets-'));
  const cluster = await ServerCluster.start({ nodes: 1, configuration: withStreamPort });
  const node = cluster.nodes[0]!;
  let client = await StreamClient.open(streamPortOf(node), 'guest');
  onTestFinished(async () => {
    client.socket.destroy();
    await cluster.stop();
    rmSync(directory, { recursive: true });
  });
  const warren = (command: string, file: string, ...more: string[]) =>
    runHere([command, join(directory, file), ...more, '--address', `127.0.0.1:${node.grpc}`]);
  const storedBy = (reader: string) => client.query(Key.queryOffset, STREAM, reader);
  const read = async (subscription: number): Promise<Received[]> => {
    const received: Received[] = [];
    await client.subscribe(subscription, STREAM, { take: chunk => received.push(...chunk) });
    await eventually('the last message', () => Number(received.at(-1)?.body) === COUNT - 1);
    return received;
  };

  await client.create(STREAM, { 'max-length-bytes': '20000', 'stream-max-segment-size-bytes': '2000' });
  await client.declare(0, STREAM, '');
  for (let i = 0; i < COUNT; i++) {
    client.publish(0, [entry(i + 1, data(`${i}`.padEnd(1_000)))]);
    await eventually('the confirm', () => client.confirmed.length > i, { pauseMs: 2 });
  }
  const first = (await read(0))[0]!.offset;
  expect(first).toBeGreaterThan(10);
  expect(await warren('backup', 'without-offsets')).toMatchObject({ code: 0 });
  const stored = { truncated: 5, first, middle: 95, last: COUNT - 1, beyond: 500 };
  for (const [reader, offset] of Object.entries(stored)) client.store(STREAM, reader, offset);
  await storedBy('beyond');

  expect(await warren('backup', 'running')).toMatchObject({ code: 0 });
  await cluster.stopNode(node.name, 'SIGTERM');
  const offline = ['backup', join(directory, 'stopped'), '--from-directory', cluster.dataDirectory(node.name)];
  expect(await runHere(offline)).toMatchObject({ code: 0 });
  cluster.startNode(node.name);
  await cluster.serving(node.name);
  client = await StreamClient.open(streamPortOf(node), 'guest');

  for (const [i, file] of ['running', 'stopped'].entries()) {
    await cluster.ask(admin => admin.api('DELETE', `queues/%2F/${STREAM}`));
    expect(await warren('restore', file)).toMatchObject({ code: 0 });
    const restored = await read(i + 1);
    expect(restored[0]!.offset).toBe(1);
    const nextOf = async (reader: string) => {
      const { code, value } = await storedBy(reader);
      expect(code).toBe(Code.ok);
      return Number(restored.find(({ offset }) => offset > value)?.body ?? COUNT);
    };
    expect(await Promise.all(Object.keys(stored).map(nextOf))).toEqual([first, first + 1, 96, COUNT, COUNT]);
  }

  // A restore of one queue changes no offset, and recognises a backup that differs only in the offsets.
  client.store(STREAM, 'middle', 0);
  await storedBy('middle');
  expect(await warren('restore', 'running', '--queue', STREAM)).toMatchObject({ code: 1 });
  expect(await warren('restore', 'running', '--queue', STREAM, '--all-states')).toMatchObject({ code: 0 });
  expect((await warren('restore', 'without-offsets', '--queue', STREAM)).out).toContain('skipped');
  expect(await storedBy('middle')).toEqual({ code: Code.ok, value: 0 });
});

it('keeps the times of a stream, and says where the backup is from', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'warren-times-'));
  let cluster = await ServerCluster.start({ nodes: 1 });
  onTestFinished(async () => {
    await cluster.stop();
    rmSync(directory, { recursive: true });
  });
  const warren = (command: string, file: string, ...more: string[]) =>
    runHere([command, join(directory, file), ...more, '--address', `127.0.0.1:${cluster.nodes[0]!.grpc}`]);
  const api = (method: 'PUT' | 'POST' | 'DELETE', path: string, body?: object): Promise<unknown> =>
    cluster.ask(admin => admin.api(method, path, body));
  const publish = (queue: string) =>
    api('POST', 'exchanges/%2F/amq.default/publish', {
      routing_key: queue,
      payload: 'x',
      payload_encoding: 'string',
      properties: {},
    });
  const countBefore = async (timeMs: number): Promise<number> => {
    const body = { until: new Date(timeMs).toISOString(), dry_run: true };
    return ((await api('POST', `warren/queues/%2F/${STREAM}/replay`, body)) as { readonly messages: number }).messages;
  };

  await api('PUT', `queues/%2F/${STREAM}`, { durable: true, arguments: { 'x-queue-type': 'stream' } });
  await publish(STREAM);
  const betweenMs = Date.now() + 100;
  await eventually('the time between the messages', () => Date.now() > betweenMs + 100);
  await publish(STREAM);
  expect(await warren('backup', 'running')).toMatchObject({ code: 0, out: expect.stringMatching(/^2 messages/) });
  const madeByMs = Date.now();
  await cluster.stopNode(cluster.nodes[0]!.name, 'SIGTERM');
  await runHere([
    'backup',
    join(directory, 'stopped'),
    '--from-directory',
    cluster.dataDirectory(cluster.nodes[0]!.name),
  ]);
  await cluster.stop();

  cluster = await ServerCluster.start({ nodes: 1 });
  const afterMs = madeByMs + 100;
  await eventually('a time after the backup', () => Date.now() > afterMs + 100);
  const running = await warren('restore', 'running');
  expect(running.code).toBe(0);
  const [, id, madeAt] = /is a backup of the cluster '\w+' with the id (\w+), made at (\S+)\n/.exec(running.out)!;
  expect(Date.parse(madeAt!)).toBeGreaterThan(betweenMs - 1_000);
  expect(Date.parse(madeAt!)).toBeLessThan(madeByMs);
  expect(await countBefore(betweenMs)).toBe(1);

  await api('DELETE', `queues/%2F/${STREAM}`);
  expect((await warren('restore', 'stopped')).out).toMatch(
    new RegExp(`with the id ${id}, made at \\S+ from the data directory`),
  );
  expect(await countBefore(betweenMs)).toBe(1);
  expect((await warren('restore', 'running', '--queue', STREAM, '--all-states')).out).toContain(
    `with the id ${id}, made at ${madeAt}`,
  );
  expect(await countBefore(afterMs)).toBe(2);
});
