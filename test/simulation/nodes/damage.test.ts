import { describe, expect, it } from 'vitest';
import type { ClusterOptions } from '../../../src/cluster/cluster-options.ts';
import { historyId } from '../../../src/queue/commands/histories.ts';
import { parseFileName, segmentFile } from '../../../src/storage/journal/journal-work.ts';
import { RECORD_HEADER_BYTES, RecordType } from '../../../src/storage/journal/record-codec.ts';
import { table, text } from '../../harness/broker/metadata.ts';
import { TINY_BUNDLES } from '../../harness/cluster/tiny-bundles.ts';
import { checkInvariants } from '../../harness/queue/invariants.ts';
import { wreck } from '../../harness/storage/journal-damage.ts';
import { recordsOf } from '../../harness/storage/segment-records.ts';
import { type ShellClient, ShellCluster } from './shell-cluster.ts';

/**
 * Five nodes, three of them with the shard. A confirmed message is on two disks, and one of these loses all records of the shard.
 * The node starts, and ends before it opens the shard. When it starts again, it must not elect the third replica, which is empty.
 */
it.each([0, 1, 2])('a confirmed message outlives a damaged disk and %i starts that are cut off', async starts => {
  const cluster = new ShellCluster({ seed: 3, nodes: 5 });
  const { world } = cluster;
  const disks = new Map(cluster.names.map(name => [name, cluster.replaceDisk(name)]));
  for (const name of cluster.names) cluster.start(name);
  await cluster.allReady();
  const client = await cluster.client('node-0');
  await client.declare('q');
  const shard = cluster.homeOf('q');
  const leader = cluster.leaderOf(shard)!.name;
  const { replicas } = cluster.leaderOf()!.cluster!.replicas.metadata.machine.shards.get(shard)!;
  const followers = cluster.names.filter(name => name !== leader && replicas.includes(cluster.idOf(name)));
  const [damaged, absent] = followers as [string, string];
  cluster.kill(absent);
  client.publish('q', 'precious');
  await world.until('it is confirmed', () => client.confirmedNumbers.size === 1);
  // Later records of other groups show that the damage is no write that was cut off.
  for (let i = 0; i < 9; i++) {
    await client.declare(`other ${i}`);
    client.publish(`other ${i}`, 'x');
  }
  await world.run(2_000);
  cluster.kill(damaged);
  const { files } = disks.get(damaged)!;
  for (const { group, position } of recordsOf(files, segmentFile(1)))
    if (group === shard) wreck(files, 1, position + 30);
  for (let i = 0; i < starts; i++) {
    cluster.start(damaged);
    await world.run(300);
    cluster.kill(damaged);
    await world.run(2_000);
  }
  cluster.kill(leader);
  cluster.start(damaged);
  cluster.start(absent);
  await world.run(30_000);
  expect(cluster.leaderOf(shard)).toBeUndefined();
  cluster.start(leader);
  await cluster.allReady();
  await world.until('the shard has a leader', () => cluster.leaderOf(shard) !== undefined);
  expect(await (await cluster.client(absent)).count('q')).toBe(1);
});

it('one damaged message of a cluster of one node does not keep the other shards from being served', async () => {
  const change = (options: ClusterOptions) => ({ ...options, metadata: { ...options.metadata, shardsPerNode: 2 } });
  const cluster = await ShellCluster.formed({ nodes: 1, change });
  const { world } = cluster;
  const client = await cluster.client('node-0');
  const queues = Array.from({ length: 8 }, (_, i) => `q${i}`);
  for (const queue of queues) await client.declare(queue);
  const damaged = cluster.homeOf('q0');
  const spared = queues.find(queue => cluster.homeOf(queue) !== damaged)!;
  const other = cluster.homeOf(spared);
  await world.until('publishes are allowed', () => client.connection.mayPublish);
  client.publish('q0', 'wrecked');
  await world.until('it is confirmed', () => client.unanswered === 0);
  client.publish(spared, 'spared');
  await world.until('it is confirmed, too', () => client.unanswered === 0);
  cluster.kill('node-0');
  const { files } = cluster.diskOf('node-0');
  const entries = recordsOf(files, segmentFile(1)).filter(
    ({ type, group }) => type === RecordType.entry && group === damaged,
  );
  wreck(files, 1, entries.at(-1)!.position + RECORD_HEADER_BYTES + 20);
  const first = cluster.start('node-0');
  await world.until('the node ends, and says why', () => first.life.isOver);
  expect(cluster.log.at(-1)).toContain('start this node again to use the other shards');
  const second = cluster.start('node-0');
  await world.until('the other shard is there', () => cluster.leaderOf(other) !== undefined);
  await world.until('clients may enter', () => second.broker.service !== undefined);
  const received = await (await cluster.client('node-0')).get(spared);
  expect(received).toMatchObject({ body: 'spared' });
  expect([...second.cluster!.replicas.problems()].map(([group]) => group)).toEqual([damaged]);
});

describe('a cluster of one node whose operator accepts the loss of damaged messages', () => {
  it.each(['in the log', 'below a checkpoint'])('serves all others: %s', async where => {
    const checkpoints = { entries: where === 'in the log' ? 1_000_000 : 20, idleMs: 1_000_000_000 };
    const change = (options: ClusterOptions) => ({
      ...options,
      replica: { ...options.replica, checkpoints: { ...options.replica.checkpoints, ...checkpoints } },
    });
    const cluster = await ShellCluster.formed({ nodes: 1, change });
    const { world } = cluster;
    const client = await cluster.client('node-0');
    await client.declare('q');
    const shard = cluster.homeOf('q');
    await world.until('publishes are allowed', () => client.connection.mayPublish);
    for (let i = 0; i < 100; i++) {
      client.publish('q', `message ${i} ${'.'.repeat(100)}`);
      await world.until('it is confirmed', () => client.unanswered === 0);
    }
    // A consumer has some of them when the node stops.
    await client.consume('q', 1, { window: 10 });
    await world.until('some are delivered', () => client.received.length > 0);
    await world.run(2_000);
    const { files } = cluster.diskOf('node-0');
    const messagesIn = (segment: number) =>
      recordsOf(files, segmentFile(segment)).filter(
        ({ type, group, length }) => type === RecordType.entry && group === shard && length > 130,
      );
    const written = messagesIn(1);
    const received = new Set<string>();
    const open = async (): Promise<ShellClient> => {
      const node = cluster.start('node-0');
      await world.until('clients may enter, or the node ends', () => node.life.isOver || node.isReady, 20_000);
      return cluster.client('node-0');
    };
    // The loss of a shard can be accepted again, after another accident.
    for (const at of [5, 50]) {
      cluster.kill('node-0', 'process');
      const { index } = written[at]!;
      const later = files.list().flatMap(({ name }) => parseFileName(name) ?? []);
      const again = later
        .filter(({ number, isSpare }) => !isSpare && number > 1)
        .flatMap(({ number }) => messagesIn(number));
      for (const record of [written[at]!, ...again.filter(one => one.index === index)])
        wreck(files, record.segment, record.position + RECORD_HEADER_BYTES + 80);
      if (where === 'in the log') {
        const first = cluster.start('node-0');
        await world.until('the node ends', () => first.life.isOver);
      } else {
        const reader = await open();
        await reader.consume('q', 1, { autoAck: true });
        await world.until('the node ends', () => reader.node.life.isOver);
        for (const body of reader.bodies) received.add(body);
      }
      const { rests, damaged } = await cluster.recover('node-0');
      expect(damaged).toEqual([]);
      expect([...rests.keys()]).toEqual([shard]);
    }
    const reader = await open();
    await reader.consume('q', 1, { autoAck: true });
    const all = (): Set<string> => new Set([...received, ...reader.bodies]);
    await world.until('the others come', () => all().size >= 98);
    await world.run(5_000);
    expect(all().size).toBe(98);
    expect(reader.node.life.isOver).toBe(false);
    // The shard takes new messages, too.
    reader.publish('q', 'a new one');
    await world.until('it is confirmed', () => reader.unanswered === 0);
  });

  it.each(
    ['q', 'amq.history.q'].flatMap(source =>
      [1, 1_000_000].flatMap(entries => [8, 1_000].map(messagesMin => ({ source, entries, messagesMin }))),
    ),
  )(
    'reads $source past unnoticed damage: checkpoints after $entries, bundles from $messagesMin',
    async ({ source, entries, messagesMin }) => {
      const change = (options: ClusterOptions) => ({
        ...options,
        bundles: { ...TINY_BUNDLES, messagesMin },
        replica: { ...options.replica, checkpoints: { ...options.replica.checkpoints, entries, idleMs: 1e9 } },
      });
      const cluster = await ShellCluster.formed({ nodes: 1, change });
      const { world } = cluster;
      const publish = async (client: ShellClient, bodies: readonly string[]): Promise<void> => {
        await world.until('publishes are allowed', () => client.connection.mayPublish);
        for (const body of bodies) {
          client.publish('q', body);
          await world.run(300);
        }
      };
      const client = await cluster.client('node-0');
      const kind =
        source === 'q'
          ? { 'x-queue-type': text('stream'), 'x-max-age': text('60s') }
          : { 'x-history-max-age': text('60s') };
      await client.declare('q', { arguments: table(kind) });
      const shard = cluster.homeOf('q');
      const sent = Array.from({ length: 40 }, (_, i) => `<message ${i}>`);
      await publish(client, sent.slice(0, 30));
      cluster.kill('node-0', 'process');
      const { files } = cluster.diskOf('node-0');
      const damaged = [sent[1]!, sent[13]!, sent[26]!];
      for (const { position, length } of recordsOf(files, segmentFile(1))) {
        const payload = Buffer.from(files.read(segmentFile(1), position + RECORD_HEADER_BYTES, length));
        if (damaged.some(body => payload.includes(body))) wreck(files, 1, position + RECORD_HEADER_BYTES + 20);
      }
      const { losses, lostEntries } = (await cluster.recover('node-0')).rests.get(shard)!;
      const announced =
        losses.find(loss => loss.kind === (source === 'q' ? 'messages' : 'history entries'))?.count ?? 0;
      expect((await cluster.recover('node-0')).rests.size).toBe(0);

      const node = cluster.start('node-0');
      await cluster.allReady();
      const reader = await cluster.client('node-0');
      await publish(reader, sent.slice(30));
      const request = { consumer: 1, tag: '', autoAck: false, exclusive: false, arguments: new Map(), window: 100 };
      void reader.session.consume({ ...request, queue: source, start: { from: 'first' } });
      await world.until('the last one comes', () => reader.bodies.at(-1) === sent.at(-1));
      const missing = sent.filter(body => !reader.bodies.includes(body));
      expect(missing).toEqual(expect.arrayContaining(damaged));
      expect(missing.length).toBeLessThanOrEqual(announced + lostEntries);
      expect(missing.length).toBeLessThanOrEqual(9);

      await world.run(65_000);
      const { machine } = node.cluster!.replicas.shard(shard)!;
      const { id } = node.cluster!.replicas.metadata.machine.topology.queue('/', 'q')!;
      expect(machine.queueCounts(source === 'q' ? id : historyId(id))).toMatchObject({ ready: 0 });
      checkInvariants(machine);
      expect(node.life.isOver).toBe(false);
    },
  );
});

it('a replica is intact after a restart although its snapshot had no bodies of messages that were gone already', async () => {
  const cluster = await ShellCluster.formed({ change: withShortLogs });
  const { world } = cluster;
  const client = await cluster.client('node-0');
  await client.declare('q');
  client.onDelivery = received => client.settle(received);
  await client.consume('q', 1);
  const name = cluster.names.findLast(one => one !== 'node-0' && one !== cluster.leaderOf()!.name)!;
  const publish = (): void => {
    if (client.connection.mayPublish) client.publish('q', '.'.repeat(300));
    world.schedule(2, publish);
  };
  publish();
  cluster.diskOf(name).segmentBytesMax = 24 * 1024;
  const count = (text: string): number => cluster.log.filter(line => line.includes(text)).length;
  for (let round = 1; round <= 5; round++) {
    cluster.kill(name, 'process');
    await world.run(3_000);
    cluster.start(name);
    const before = count('installed a snapshot');
    await world.until('it has a snapshot', () => count('installed a snapshot') > before);
    await world.run(40 * round);
    cluster.kill(name, 'process');
    cluster.start(name);
    await cluster.allReady();
  }
  expect(cluster.log.filter(line => line.includes('damaged'))).toEqual([]);
});

function withShortLogs(options: ClusterOptions): ClusterOptions {
  const checkpoints = { ...options.replica.checkpoints, entries: 300, trailingEntries: 50, trailingBytesMax: 20_000 };
  return { ...options, replica: { ...options.replica, checkpoints } };
}
