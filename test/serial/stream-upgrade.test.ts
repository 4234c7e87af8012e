import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ConfirmChannel } from 'amqplib';
import { expect, it, onTestFinished } from 'vitest';
import { BUNDLE_SIZES } from '../../src/queue/commands/limits.ts';
import { buildCommit, PREVIOUS_RELEASE } from '../harness/nodes/builds.ts';
import { runHere } from '../harness/nodes/run-warren.ts';
import { open } from '../harness/nodes/stored-data.ts';
import { PROGRAM, ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { delay, eventually } from '../harness/waiting.ts';

const WAIT = { timeoutMs: 180_000 };
const SOURCES = ['events', 'amq.history.jobs'];
/** Enough for bundles. */
const COUNT = BUNDLE_SIZES.messagesMin + 1_000;
/** A message of this size gets a row of its own. */
const LARGE_BYTES = BUNDLE_SIZES.copiedBytesMax + 1;

const bodyOf = (number: number): string =>
  String(number).padEnd(number % 20_000 === 7 ? LARGE_BYTES * Math.ceil(number / 10_000) : 0);

/** Reads the stream and the history from their beginnings. It acknowledges the first `through` messages of each. */
async function reader(cluster: ServerCluster, node: number, through = Number.POSITIVE_INFINITY) {
  const { client, channel } = await open(cluster, node);
  const counts = SOURCES.map(() => 0);
  const wrong: string[] = [];
  let limit = through;
  await channel.prefetch(500);
  for (const [i, source] of SOURCES.entries()) {
    await channel.consume(
      source,
      message => {
        if (`${message!.content}` !== bodyOf(counts[i]!++)) wrong.push(`${source} at ${counts[i]! - 1}`);
        if (counts[i]! <= limit) channel.ack(message!);
      },
      { arguments: { 'x-stream-offset': 'first' } },
    );
  }
  const hasRead = async (count: number): Promise<void> => {
    await eventually(`${count} messages`, () => wrong.length > 0 || counts.every(one => one >= count), WAIT);
    expect(wrong.slice(0, 5)).toEqual([]);
  };
  const finish = async (count: number): Promise<void> => {
    if (limit < count) channel.ackAll();
    limit = count;
    await hasRead(count);
    expect(counts).toEqual([count, count]);
    await client.close();
  };
  return { hasRead, finish };
}

async function warren({ nodes }: ServerCluster, ...words: string[]): Promise<string> {
  const { code, out, error } = await runHere([...words, '--address', `127.0.0.1:${nodes[0]!.grpc}`]);
  expect(code, error).toBe(0);
  return out;
}

it(`a stream and a history of ${PREVIOUS_RELEASE} are read whole through an upgrade, a rollback and a restore`, async () => {
  const directory = mkdtempSync(join(tmpdir(), 'warren-builds-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const earlier = buildCommit(directory, PREVIOUS_RELEASE);
  const programs = new Map<string, string>();
  const cluster = await ServerCluster.start({
    program: name => programs.get(name) ?? earlier,
    readyTimeoutMs: WAIT.timeoutMs,
  });
  onTestFinished(() => cluster.stop());
  const restart = async (name: string, program: string): Promise<void> => {
    programs.set(name, program);
    await cluster.stopNode(name, 'SIGTERM');
    cluster.startNode(name);
    await cluster.serving(name, WAIT.timeoutMs);
  };
  let count = 0;
  const publish = async (channel: ConfirmChannel, more: number): Promise<void> => {
    for (const end = count + more; count < end; count++)
      for (const queue of ['events', 'jobs']) channel.sendToQueue(queue, Buffer.from(bodyOf(count)));
    await channel.waitForConfirms();
  };

  const first = await open(cluster, 0);
  await first.channel.assertQueue('events', { arguments: { 'x-queue-type': 'stream' } });
  await first.channel.assertQueue('jobs', { arguments: { 'x-history-max-age': '7D' } });
  while (count < COUNT) await publish(first.channel, 1_000);
  await first.client.close();
  await (await reader(cluster, 0)).finish(count);

  for (const { name } of cluster.nodes) await restart(name, PROGRAM);
  const second = await open(cluster, 0);
  await publish(second.channel, 1_000);
  await second.client.close();
  for (const { name } of cluster.nodes) await restart(name, earlier);
  await (await reader(cluster, 1)).finish(count);

  // One reader stays at the tail, and one holds old messages.
  await restart('warren-0', PROGRAM);
  const [current, slow] = [await reader(cluster, 0), await reader(cluster, 0, 1_000)];
  const { client, channel } = await open(cluster, 0);
  let isPublishing = true;
  const load = (async () => {
    for (; isPublishing; await delay(50)) await publish(channel, 5);
  })();
  await restart('warren-1', PROGRAM);
  await restart('warren-2', PROGRAM);
  await current.hasRead(count);
  await slow.hasRead(1_500);
  await warren(cluster, 'cluster', 'finish-upgrade');
  const isBundled = async (): Promise<boolean> => {
    const nodes = await cluster.ask(admin => admin.api('GET', 'nodes'));
    return nodes.every(({ mem_by_kind: bytes }) => bytes !== undefined && bytes.streams + bytes.histories < 10 * COUNT);
  };
  await eventually('the bundles', isBundled, WAIT);
  isPublishing = false;
  await load;
  await client.close();
  await current.finish(count);
  await slow.finish(count);

  // A backup has no histories. The restored jobs begin a new one.
  const file = join(directory, 'backup');
  await warren(cluster, 'backup', file);
  const restored = await ServerCluster.start({ nodes: 1, readyTimeoutMs: WAIT.timeoutMs });
  onTestFinished(() => restored.stop());
  await warren(restored, 'restore', file);
  await (await reader(restored, 0)).finish(count);
}, 900_000);
