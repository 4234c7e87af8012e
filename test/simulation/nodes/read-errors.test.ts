import { expect, it } from 'vitest';
import { segmentFile } from '../../../src/storage/journal/journal-work.ts';
import { RECORD_HEADER_BYTES, RecordType, recordBytes } from '../../../src/storage/journal/record-codec.ts';
import { recordsOf } from '../../harness/storage/segment-records.ts';
import type { ReadFault } from '../../harness/storage/simulated-files.ts';
import { withFewEntries } from './disasters.ts';
import { runReadErrors, tryStart } from './read-errors.ts';
import { ShellCluster } from './shell-cluster.ts';

const PAGE_BYTES = 4096;
const FIRST = segmentFile(1);

async function publish(cluster: ShellCluster, name: string, count: number, bytes = 500): Promise<void> {
  const client = await cluster.client(name);
  await client.declare('q');
  await cluster.world.until('publishes are allowed', () => client.connection.mayPublish);
  for (let i = 0; i < count; i++) client.publish('q', '.'.repeat(bytes));
  await cluster.world.until('all are confirmed', () => client.confirmedNumbers.size === count);
}

/** The disk cannot read anything from the last record with messages on. */
function failAtEnd(cluster: ShellCluster, name: string): void {
  const { files } = cluster.diskOf(name);
  const { position } = recordsOf(files, FIRST).findLast(({ length }) => length > 500)!;
  files.failReads(FIRST, { from: position + RECORD_HEADER_BYTES, to: Number.POSITIVE_INFINITY });
}

const count = async (cluster: ShellCluster, name: string) => (await cluster.client(name)).count('q');

it.each([1, 35, 82, 98, 52_294_356, 52_294_596, 70_000_128])(
  'no confirmed message is lost in run %i with read errors',
  async seed => {
    expect(await runReadErrors(seed)).toMatchObject({ seed, violation: undefined });
  },
);

it('a node with an unreadable end does not start, and its messages are there when the disk works again', async () => {
  const cluster = await ShellCluster.formed();
  await publish(cluster, 'node-0', 20);
  cluster.kill('node-2');
  await publish(cluster, 'node-0', 20);
  cluster.kill('node-1');
  cluster.start('node-2');
  await cluster.allReady();
  failAtEnd(cluster, 'node-1');
  const { files } = cluster.diskOf('node-1');
  const before = files.list();
  expect([tryStart(cluster, 'node-1'), files.list()]).toEqual([false, before]);
  for (const name of ['node-0', 'node-2']) cluster.kill(name);
  files.endReadFaults();
  for (const name of ['node-1', 'node-2']) cluster.start(name);
  await cluster.allReady();
  expect(await count(cluster, 'node-1')).toBe(40);
});

/** A cluster that has started again, whose leader cannot read a part of the first of five large messages. */
async function withUnreadableMessage(nodes: number, fault: (position: number, end: number) => ReadFault) {
  const cluster = await ShellCluster.formed({ nodes, change: withFewEntries });
  for (let i = 0; i < 5; i++) await publish(cluster, 'node-0', 1, 5 * PAGE_BYTES);
  await cluster.world.run(2_000);
  for (const name of cluster.names) cluster.kill(name);
  for (const name of cluster.names) cluster.start(name);
  await cluster.allReady();
  const leader = cluster.leaderOf(cluster.homeOf('q'))!;
  const { files } = cluster.diskOf(leader.name);
  const { position, length } = recordsOf(files, FIRST).find(
    one => one.type === RecordType.entry && one.length > PAGE_BYTES,
  )!;
  files.failReads(FIRST, fault(position, position + recordBytes(length)));
  return { cluster, leader, files };
}

async function takeAll(cluster: ShellCluster, name: string): Promise<void> {
  const client = await cluster.client(name);
  await client.consume('q', 1);
  await cluster.world.until('all messages come', () => client.received.length === 5);
}

it('a single node ends at a message that it cannot read, and delivers it when the disk works again', async () => {
  const { cluster, leader, files } = await withUnreadableMessage(1, (from, to) => ({ from, to }));
  await (await cluster.client('node-0')).consume('q', 1);
  await cluster.world.until('the node ends', () => leader.life.isOver);
  expect(cluster.log.at(-1)).toContain('the journal could not be read: EIO');
  files.endReadFaults();
  cluster.start('node-0');
  await cluster.allReady();
  await takeAll(cluster, 'node-0');
});

it.each<[string, (position: number, end: number) => ReadFault]>([
  ['that is written again', at => ({ from: at + PAGE_BYTES, to: at + 2 * PAGE_BYTES, endsWithWrite: true })],
  ['that the disk reads later', (from, to) => ({ from, to, count: 4 })],
])('a leader continues after a read error in a page %s', async (_, fault) => {
  const { cluster, leader, files } = await withUnreadableMessage(3, fault);
  await takeAll(cluster, leader.name);
  expect([files.readErrors > 0, leader.life.isOver]).toEqual([true, false]);
});

it('a leader that can never read a message again stops, and others deliver it', async () => {
  const { cluster, leader } = await withUnreadableMessage(3, at => ({
    from: at + PAGE_BYTES,
    to: at + 2 * PAGE_BYTES,
  }));
  await takeAll(cluster, cluster.names.find(name => name !== leader.name)!);
  await cluster.world.until('the former leader stops', () => leader.life.isOver);
  if (!tryStart(cluster, leader.name)) {
    cluster.replaceDisk(leader.name);
    cluster.start(leader.name);
  }
  const isWhole = () =>
    cluster.node(leader.name).isReady && cluster.node(leader.name).cluster!.replicas.problems().size === 0;
  await cluster.world.until('it is filled', () => !cluster.node(leader.name).life.isOver && isWhole());
});

it('another node delivers a message that the leader cannot read, without waiting for the leader to stop', async () => {
  const { cluster, leader } = await withUnreadableMessage(3, (from, to) => ({ from, to }));
  await takeAll(cluster, leader.name);
  expect(leader.life.isOver).toBe(false);
});
