import { createHash } from 'node:crypto';
import { cpSync, existsSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type ConfirmChannel, connect } from 'amqplib';
import { expect, it, onTestFinished } from 'vitest';
import { listedStandbys } from '../../src/cli/commands/cluster/standby.ts';
import { DataDirectory } from '../../src/storage/files/data-directory.ts';
import { runHere } from '../harness/nodes/run-warren.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const PRIMARY = 'warren-0';
const ONCE = { 'x-message-deduplication': true, 'x-deduplication-header': 'message-id', 'x-cache-ttl': 3_600_000 };

async function start(options: Parameters<typeof ServerCluster.start>[0]): Promise<ServerCluster> {
  const cluster = await ServerCluster.start(options);
  onTestFinished(() => cluster.stop());
  return cluster;
}

async function channelOf(cluster: ServerCluster, node = PRIMARY): Promise<ConfirmChannel> {
  const client = await connect(cluster.url(node), { noDelay: true });
  return (await client.on('error', () => {}).createConfirmChannel()).on('error', () => {});
}

const warren = (cluster: ServerCluster, words: readonly string[], node = PRIMARY) =>
  runHere([...words, '--address', `127.0.0.1:${cluster.node(node).grpc}`]);

/** Waits until the standby has everything until now, and returns the time until which it has everything. */
function followed(cluster: ServerCluster): Promise<string> {
  const now = new Date().toISOString();
  return eventually('the standby to have everything', async () => {
    const [row] = await cluster.ask(listedStandbys, PRIMARY);
    return row?.state === 'ready' && row.has_everything_until! > now ? row.has_everything_until! : undefined;
  });
}

const bytesOf = (directory: string): string[] =>
  readdirSync(directory, { recursive: true, withFileTypes: true }).map(entry => {
    const path = join(entry.parentPath, entry.name);
    return entry.isFile() ? `${path} ${createHash('sha1').update(readFileSync(path)).digest('hex')}` : path;
  });

/** A copy is recognised by the time of its creation, which must differ from that of the original. */
async function replaceByCopy(directory: string): Promise<void> {
  renameSync(directory, `${directory}-original`);
  await eventually('a copy that counts as one', () => {
    rmSync(directory, { recursive: true, force: true });
    cpSync(`${directory}-original`, directory, { recursive: true });
    return DataDirectory.read(directory).owner?.isOutdated;
  });
}

const publish = (channel: ConfirmChannel, queue: string, id: string, options = {}): Promise<void> =>
  new Promise((resolve, reject) =>
    channel.sendToQueue(queue, Buffer.from(id), { messageId: id, ...options }, error =>
      error ? reject(error) : resolve(),
    ),
  );

// The steps go against the order in which a backup reads the queues.
const STEPS = ['reserve', 'charge', 'ship'];

/** Runs the steps of all chains. The last step of a chain leaves a message in the queue `ended`. */
async function work(channel: ConfirmChannel): Promise<void> {
  await channel.prefetch(20);
  for (const [i, step] of STEPS.entries()) {
    await channel.consume(step, message => {
      const next = publish(channel, STEPS[i + 1] ?? 'ended', String(message!.content));
      next.then(() => channel.ack(message!)).catch(() => {});
    });
  }
}

it('restores a backup from a standby to a cluster in which every chain over three queues ends once', async () => {
  const cluster = await start({ nodes: 1, nodesMax: 2 });
  const standby = cluster.addNode('standby: true');
  const channel = await channelOf(cluster);
  for (const queue of ['ended', ...STEPS.toReversed()]) await channel.assertQueue(queue, { arguments: ONCE });
  await followed(cluster);
  await work(channel);
  let [begun, isOver] = [0, false];
  const shop = (async () => {
    while (!isOver) await Promise.all(Array.from({ length: 10 }, () => publish(channel, STEPS[0]!, String(begun++))));
  })();
  await eventually('chains to run', () => begun > 200);
  await followed(cluster);
  await cluster.stopNode(standby);
  isOver = true;
  await shop;
  await cluster.stopNode(PRIMARY);
  const file = join(cluster.directory, 'backup');
  const saved = await runHere(['backup', file, '--from-directory', cluster.dataDirectory(standby)]);
  expect(saved).toMatchObject({ code: 0, out: expect.stringContaining('All queues are as they were at') });

  const restored = await start({ nodes: 1 });
  expect(await warren(restored, ['restore', file])).toMatchObject({ code: 0 });
  const next = await channelOf(restored);
  const counts = await Promise.all(STEPS.map(async step => (await next.checkQueue(step)).messageCount));
  expect(counts.reduce((sum, count) => sum + count)).toBeGreaterThan(0);
  await work(next);
  await eventually('all steps to be done', async () => {
    const { ready, unacked } = JSON.parse((await warren(restored, ['status', '--json'])).out);
    return unacked === 0 && ready === (await next.checkQueue('ended')).messageCount;
  });
  const ended: number[] = [];
  const { messageCount } = await next.checkQueue('ended');
  await next.prefetch(0);
  await next.consume('ended', message => ended.push(Number(message!.content)), { noAck: true });
  await eventually('all ends', () => ended.length === messageCount);
  // The chains began in the order of their numbers, so the moment has all up to some number.
  expect(messageCount).toBeGreaterThan(200);
  expect(ended.toSorted((a, b) => a - b)).toEqual([...Array(messageCount).keys()]);
});

it('reads the past of a superseded standby, also expired messages, and opens it as a copy', async () => {
  const cluster = await start({ nodes: 1, nodesMax: 2 });
  const standby = cluster.addNode('standby: true\nstandbyBehindMs: 10m');
  const channel = await channelOf(cluster);
  await channel.assertQueue('payments', { arguments: ONCE });
  await channel.assertQueue('replies', { durable: false });
  await followed(cluster);
  await publish(channel, 'payments', 'paid');
  await publish(channel, 'payments', 'brief', { expiration: 8_000 });
  const before = await followed(cluster);
  await channel.get('payments', { noAck: true });
  await eventually('a message to expire', async () => (await channel.checkQueue('payments')).messageCount === 0);
  await followed(cluster);
  expect((await warren(cluster, ['status'], standby)).out).toMatch(/is a standby; it has everything until \d{4}-/);

  const [file, directory] = [join(cluster.directory, 'backup'), cluster.dataDirectory(standby)];
  const backUp = (...more: string[]) => runHere(['backup', file, '--from-directory', directory, ...more]);
  expect(await backUp()).toMatchObject({ code: 1, error: expect.stringContaining('in use by another process') });
  // A superseded node does not note that it has stopped, so a copy of its directory looks like that of a running node.
  await cluster.stopNode(standby);
  await replaceByCopy(directory);
  writeFileSync(join(directory, 'superseded'), 'another standby became the primary\n');
  const bytes = bytesOf(directory);
  expect((await backUp('--at', '2999-01-01')).error).toContain('in the future');
  expect((await backUp('--at', '2001-01-01')).error).toContain('it can only return to');
  expect(existsSync(file)).toBe(false);
  for (const says of [/^2 messages/, /2 messages skipped/]) {
    const saved = await backUp('--at', before);
    expect(saved).toMatchObject({ code: 0, out: expect.stringContaining("'replies' in vhost '/' is not durable") });
    expect((await warren(cluster, ['restore', file, '--queue', 'payments'])).out).toMatch(says);
    expect((await channel.checkQueue('payments')).messageCount).toBe(2);
  }
  expect(bytesOf(directory)).toEqual(bytes);

  const failOver = ['cluster', 'failover', '--config', join(cluster.directory, `${standby}.yaml`), '--accept-loss'];
  expect((await runHere([...failOver, '--old-site-is-cut-off'])).error).toContain('must not be used again');
  expect(await runHere([...failOver, '--as-copy', '--at', before])).toMatchObject({ code: 0 });
  cluster.startNode(standby);
  await cluster.serving(standby);
  expect((await warren(cluster, ['status'], standby)).out).toContain('this cluster is a copy');
});

it('fails over with a copy of the directory of a crashed standby', async () => {
  const cluster = await start({ nodes: 1, nodesMax: 2 });
  const standby = cluster.addNode('standby: true');
  const channel = await channelOf(cluster);
  await channel.assertQueue('payments');
  await publish(channel, 'payments', 'paid');
  await followed(cluster);
  await Promise.all(cluster.nodes.map(({ name }) => cluster.stopNode(name)));
  const directory = cluster.dataDirectory(standby);
  await replaceByCopy(directory);

  const config = join(cluster.directory, `${standby}.yaml`);
  const failedOver = await runHere(['cluster', 'failover', '--config', config, '--accept-loss']);
  expect(failedOver).toMatchObject({ code: 0, out: expect.stringContaining('continues the cluster') });
  cluster.startNode(standby);
  await cluster.serving(standby);
  expect(await (await channelOf(cluster, standby)).get('payments')).toMatchObject({ content: Buffer.from('paid') });
});

it('names the queues that the directory of a node does not have, and recovers it as a copy', async () => {
  const cluster = await start({ nodes: 2, environment: { WARREN_REPLICAS_PER_SHARD: '1' } });
  const channels = await Promise.all(cluster.nodes.map(({ name }) => channelOf(cluster, name)));
  const queues = ['a', 'b', 'c', 'd', 'e', 'f'];
  for (const [i, queue] of queues.entries()) {
    // A new queue prefers a shard of the node at which it is declared.
    const channel = channels[i % channels.length]!;
    await channel.assertQueue(queue);
    await publish(channel, queue, queue);
  }
  const shovel = { 'src-uri': 'amqp://', 'src-queue': 'in', 'dest-uri': 'amqp://', 'dest-queue': 'out' };
  await warren(cluster, ['shovels', 'add', 'copying', JSON.stringify(shovel)]);
  const elsewhere: string[] = [];
  for (const queue of queues) if ((await cluster.leaderOf(queue)) !== PRIMARY) elsewhere.push(queue);
  await Promise.all(cluster.nodes.map(({ name }) => cluster.stopNode(name)));

  const words = ['backup', join(cluster.directory, 'backup'), '--from-directory', cluster.dataDirectory(PRIMARY)];
  const { code, out, error } = await runHere(words);
  expect([code, Number.parseInt(out, 10)]).toEqual([2, queues.length - elsewhere.length]);
  expect(queues.filter(queue => error.includes(`does not have the messages of queue '${queue}'`))).toEqual(elsewhere);
  expect((await runHere([...words, '--at', '1m'])).error).toContain('--at needs a recovery point');

  const config = join(cluster.directory, `${PRIMARY}.yaml`);
  const recovered = await runHere(['cluster', 'recover', '--config', config, '--as-copy', '--accept-loss']);
  expect(recovered.out).toContain('is a copy of the cluster');
  cluster.startNode(PRIMARY);
  await cluster.serving(PRIMARY);
  expect((await warren(cluster, ['status'])).out).toMatch(/is a copy[\s\S]*paused shovels/);
  const ofCopy = join(cluster.directory, 'backup-of-copy');
  expect((await warren(cluster, ['backup', words[1]!])).error).toContain('is a backup of another cluster');
  expect(await warren(cluster, ['backup', ofCopy])).toMatchObject({ code: 0 });
  for (const queue of queues) {
    const address = `127.0.0.1:${cluster.node(PRIMARY).grpc}`;
    const restored = await runHere(['restore', words[1]!, '--queue', queue, '--all-states', '--address', address]);
    expect([restored.code, restored.error.includes('incomplete')]).toEqual(
      elsewhere.includes(queue) ? [2, true] : [0, false],
    );
  }
  await cluster.stopNode(PRIMARY);
  expect((await runHere(words)).error).toContain('is a backup of another cluster');
  expect(await runHere(words.with(1, ofCopy))).toMatchObject({ code: 0 });
});

it('names the queues that can drop messages before a switchover, and those that it has waited for', async () => {
  const cluster = await start({ nodes: 1, nodesMax: 2 });
  const standby = cluster.addNode('standby: true');
  const channel = await channelOf(cluster);
  await channel.assertQueue('reports');
  await channel.assertQueue('quotes', { messageTtl: 5_000 });
  await channel.assertQueue('ticks', { maxLength: 10 });
  await channel.assertQueue('orders', { maxLength: 10, arguments: { 'x-overflow': 'reject-publish' } });
  await publish(channel, 'reports', 'long');
  await channel.get('reports');
  await followed(cluster);
  const { code, error } = await warren(cluster, ['cluster', 'switchover', standby, '--wait', '1s']);
  expect(code).toBe(1);
  expect(error).toMatch(/^While .*\n {2}quotes in \/ \(message-ttl\)\n {2}ticks in \/ \(drop-head\)\n(?! )/);
  expect(error).toContain('clients still had 1 message of queue reports in /');
});
