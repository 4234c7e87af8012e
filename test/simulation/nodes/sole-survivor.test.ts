import { describe, expect, it } from 'vitest';
import type { ClusterOptions } from '../../../src/cluster/cluster-options.ts';
import { METADATA_GROUP } from '../../../src/lib/ids.ts';
import { SeededRandom } from '../../../src/lib/random.ts';
import { segmentFile } from '../../../src/storage/journal/journal-work.ts';
import { RECORD_HEADER_BYTES, RecordType } from '../../../src/storage/journal/record-codec.ts';
import { damage, wreck } from '../../harness/storage/journal-damage.ts';
import { recordsOf } from '../../harness/storage/segment-records.ts';
import { ShellCluster } from './shell-cluster.ts';

const HOUR_MS = 3_600_000;

describe('the only disk that is left', () => {
  it('brings the cluster up, which takes in empty nodes in the place of the others', async () => {
    const cluster = await ShellCluster.formed();
    const { world } = cluster;
    const client = await cluster.client('node-0');
    const queues = ['a', 'b', 'c'];
    for (const queue of queues) await client.declare(queue);
    for (let i = 0; i < 300; i++) client.publish(queues[i % 3]!, `message ${i}`);
    await world.until('all are confirmed', () => client.unanswered === 0);
    // Waits until it has everything, which nothing would guarantee for a real node.
    await world.run(3_000);
    for (const name of cluster.names) cluster.kill(name);
    const found = await cluster.recover('node-1');
    expect(found).toMatchObject({ self: 2, whole: [1, 2, 3], absent: [], damaged: [] });
    cluster.start('node-1');
    await cluster.allReady();
    for (const name of ['node-0', 'node-2']) {
      cluster.replaceDisk(name);
      cluster.start(name);
    }
    await world.until(
      'the others are members',
      () => cluster.running().every(node => node.cluster?.nodeSession),
      60_000,
    );
    await world.until('any disk may be lost again', () => cluster.isRedundant, 120_000);
    cluster.kill('node-1');
    const reader = await cluster.client('node-0');
    for (const queue of queues) expect((await reader.consume(queue, 1)).ok).toBe(true);
    await world.until('everything has come', () => reader.received.length >= 300, 60_000);
    expect(new Set(reader.bodies).size).toBe(300);
  });

  it('starts empty shards that only other nodes had, and keeps the names of their queues', async () => {
    const cluster = await ShellCluster.formed({ nodes: 5 });
    const { world } = cluster;
    const client = await cluster.client('node-0');
    const queues = Array.from({ length: 10 }, (_, i) => `q${i}`);
    for (const queue of queues) await client.declare(queue);
    for (const queue of queues) client.publish(queue, `before in ${queue}`);
    await world.until('all are confirmed', () => client.unanswered === 0);
    await world.run(3_000);
    const homes = new Map(queues.map(queue => [queue, cluster.homeOf(queue)]));
    for (const name of cluster.names) cluster.kill(name);
    const { absent, whole } = await cluster.recover('node-4');
    expect([absent.length, whole.length]).toEqual([2, 3]);
    const kept = queues.filter(queue => whole.includes(homes.get(queue)!));
    cluster.start('node-4');
    await cluster.allReady();
    const again = await cluster.client('node-4');
    for (const queue of queues) {
      // New shards may have no leader yet.
      await world.until('the next one is taken', () => again.connection.mayPublish);
      again.publish(queue, `after in ${queue}`);
    }
    await world.until('all are confirmed again', () => again.unanswered === 0, 30_000);
    for (const queue of queues) expect((await again.consume(queue, 1)).ok).toBe(true);
    const expected = [...kept.map(queue => `before in ${queue}`), ...queues.map(queue => `after in ${queue}`)];
    await world.until('what is left has come', () => again.received.length >= expected.length);
    expect(again.bodies.toSorted()).toEqual(expected.toSorted());
  });

  it.each(['behind', 'before'])('lacks only a message that it cannot read: %s the checkpoint', async where => {
    const checkpoints = { entries: where === 'behind' ? 1_000_000 : 20, idleMs: 1_000_000_000 };
    const change = (options: ClusterOptions) => ({
      ...options,
      replica: { ...options.replica, checkpoints: { ...options.replica.checkpoints, ...checkpoints } },
    });
    const cluster = await ShellCluster.formed({ change });
    const { world } = cluster;
    const client = await cluster.client('node-0');
    for (let i = 0; i < 30; i++) await client.declare(`q${i}`);
    for (let i = 0; i < 50; i++) {
      client.publish('q0', `message ${i} ${'.'.repeat(100)}`);
      await world.until('it is confirmed', () => client.unanswered === 0);
    }
    await world.run(3_000);
    const shard = cluster.homeOf('q0');
    for (const name of cluster.names) cluster.kill(name);
    const { files } = cluster.diskOf('node-1');
    const messages = recordsOf(files, segmentFile(1)).filter(
      ({ type, group, length }) => type === RecordType.entry && group === shard && length > 130,
    );
    wreck(files, 1, messages[5]!.position + RECORD_HEADER_BYTES + 80);
    // Group 0 needs no entry that its checkpoint contains.
    if (where === 'before')
      damage(
        files,
        1,
        ({ type, group, length }) => type === RecordType.entry && group === METADATA_GROUP && length > 30,
      );
    const { rests } = await cluster.recover('node-1');
    expect([...rests.keys()]).toEqual([shard]);
    cluster.start('node-1');
    await cluster.allReady();
    for (const name of ['node-0', 'node-2']) {
      cluster.replaceDisk(name);
      cluster.start(name);
    }
    await world.until('any disk may be lost again', () => cluster.isRedundant, 120_000);
    cluster.kill('node-1');
    const reader = await cluster.client('node-0');
    expect((await reader.consume('q0', 1)).ok).toBe(true);
    await world.until('the others come', () => reader.received.length >= 49);
    expect(new Set(reader.bodies).size).toBe(49);
  });
});

/** Three nodes, and the messages that node-0 has confirmed in a queue. */
class Published {
  readonly cluster: ShellCluster;
  #count = 0;

  constructor(cluster: ShellCluster) {
    this.cluster = cluster;
  }

  async more(name: string): Promise<void> {
    const client = await this.cluster.client(name);
    await client.declare('q');
    for (let i = 0; i < 50; i++) client.publish('q', `message ${this.#count++}`);
    await this.cluster.world.until('all are confirmed', () => client.unanswered === 0);
    await this.cluster.world.run(3_000);
  }

  async expectAll(name: string): Promise<void> {
    expect(await (await this.cluster.client(name)).count('q')).toBe(this.#count);
  }
}

describe('a cluster that was recovered from one disk', () => {
  it('goes on when the lost nodes come back with their disks, and these end for good', async () => {
    const cluster = await ShellCluster.formed();
    const { world } = cluster;
    const published = new Published(cluster);
    await published.more('node-0');
    for (const name of cluster.names) cluster.kill(name);
    await cluster.recover('node-0');
    cluster.start('node-0');
    await cluster.allReady();
    await published.more('node-0');
    const lost = ['node-1', 'node-2'];
    for (const name of lost) cluster.start(name);
    await world.until('they have ended', () => lost.every(name => cluster.node(name).life.isOver));
    for (const name of lost)
      expect(cluster.node(name).refusal).toMatch(/recovered at .* without this node: start it with/);
    await published.expectAll('node-0');
    // A supervisor starts them again, also while the recovered node is down.
    cluster.kill('node-0');
    for (const name of lost) cluster.start(name);
    await world.run(10_000);
    for (const name of lost) expect(cluster.node(name).life.isOver).toBe(true);
    cluster.start('node-0');
    await cluster.allReady();
    await published.expectAll('node-0');
  });

  it('goes on when the lost nodes had found each other before they heard of it', async () => {
    const cluster = await ShellCluster.formed();
    const { world } = cluster;
    const published = new Published(cluster);
    await published.more('node-0');
    for (const name of cluster.names) cluster.kill(name);
    await cluster.recover('node-0');
    cluster.start('node-0');
    await cluster.allReady();
    await published.more('node-0');
    cluster.isolate('node-0', 0);
    const lost = ['node-1', 'node-2'];
    for (const name of lost) cluster.start(name);
    await world.until('they serve clients', () => lost.every(name => cluster.node(name).isReady));
    cluster.healAll();
    await world.until('they have ended', () => lost.every(name => cluster.node(name).life.isOver));
    await published.expectAll('node-0');
  });

  it.each(['runs', 'starts again', 'was restarted before'])('ends for good if the other one %s', async how => {
    const cluster = await ShellCluster.formed();
    const { world } = cluster;
    const published = new Published(cluster);
    cluster.kill('node-2');
    await cluster.recover('node-2');
    await published.more('node-0');
    const healthy = ['node-0', 'node-1'];
    if (how !== 'runs') for (const name of healthy) cluster.kill(name);
    if (how === 'was restarted before') {
      for (const name of healthy) cluster.start(name);
      await cluster.allReady();
    }
    cluster.start('node-2');
    if (how === 'starts again') for (const name of healthy) cluster.start(name);
    await world.until('it has ended', () => cluster.node('node-2').life.isOver);
    expect(cluster.node('node-2').refusal).toMatch(
      /the cluster was alive when it was recovered .* start node node-2 with/,
    );
    await cluster.allReady();
    expect(cluster.running().map(({ name }) => name)).toEqual(healthy);
    for (const name of healthy) cluster.kill(name);
    cluster.start('node-2');
    for (const name of healthy) cluster.start(name);
    await cluster.allReady();
    await published.expectAll('node-1');
  });

  it('goes on whatever the clocks of the lost nodes say, and in whichever order all start', async () => {
    for (let seed = 1; seed <= 12; seed++) {
      const random = new SeededRandom(seed);
      const cluster = new ShellCluster({ seed });
      const { world } = cluster;
      const start = (name: string): void => {
        cluster.start(name).clock.wallAheadMs = random.integer(-1, 1) * random.integer(0, 2 * HOUR_MS);
      };
      for (const name of cluster.names) cluster.start(name);
      await cluster.allReady();
      const published = new Published(cluster);
      await published.more('node-0');
      for (const name of cluster.names) cluster.kill(name);
      const left = cluster.names[random.integer(0, 2)]!;
      const lost = cluster.names.filter(name => name !== left);
      await cluster.recover(left);
      await world.run(random.integer(0, 60_000));
      cluster.start(left);
      await cluster.allReady();
      await published.more(left);
      if (random.next() < 0.5) cluster.isolate(left, 0);
      for (const name of lost) {
        start(name);
        await world.run(random.integer(0, 20_000));
      }
      cluster.healAll();
      await world.until(`they have ended, seed ${seed}`, () => lost.every(name => cluster.node(name).life.isOver));
      await published.expectAll(left);
    }
  });
});
