import { partitionsOf, type QueueRecord } from '../../../src/broker/records/topology-records.ts';
import { type GroupId, groupId, type QueueId } from '../../../src/lib/ids.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import type { ShardMachine } from '../../../src/queue/shard-machine.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { type ShellClient, ShellCluster } from './shell-cluster.ts';

/** The messages of the queue `q` in each of these states. */
export const MESSAGES: readonly string[] = Array.from({ length: 90 }, (_, i) => `${i}`);

export const recordOn = (cluster: ShellCluster, node: string): QueueRecord =>
  cluster.node(node).cluster!.replicas.metadata.machine.topology.queue('/', 'q')!;

async function publish(cluster: ShellCluster, client: ShellClient, bodies: readonly string[]): Promise<void> {
  for (const body of bodies) {
    const headers = table({ 'x-deduplication-header': text(body) });
    client.publish('q', body, '', { headers: () => headers, properties: encodeProperties({ headers }) });
  }
  await cluster.world.until('all is confirmed', () => client.unanswered === 0);
}

function move(cluster: ShellCluster, to: GroupId) {
  const leader = cluster.leaderOf(cluster.homeOf('q'))!.cluster!;
  return leader.members.queueMoves.move({ queue: recordOn(cluster, 'node-0').id, to }, leader.self);
}

/** A queue on its way from the first shard to the second. It has moved there and back before, and left messages behind. */
async function moving(
  isUnderWay: (machine: ShardMachine, queue: QueueId) => boolean,
  shard: GroupId,
): Promise<ShellCluster> {
  const cluster = await ShellCluster.formed();
  const { world } = cluster;
  const client = await cluster.client('node-0');
  await client.declare('q');
  const earlier = ['earlier 1', 'earlier 2'];
  for (const to of [groupId(2), groupId(1)]) {
    await publish(cluster, client, earlier);
    if (cluster.homeOf('q') !== to) await world.answer('the queue moves', move(cluster, to));
    for (const _ of earlier) await client.get('q', true);
    await world.until('it has one part', () => cluster.names.every(name => !recordOn(cluster, name).previous));
  }
  await publish(cluster, client, MESSAGES);
  await world.run(200);
  void move(cluster, groupId(2));
  const { id } = recordOn(cluster, 'node-0');
  const { machine } = cluster.leaderOf(shard)!.cluster!.replicas.shard(shard)!;
  await world.until('the state', () => isUnderWay(machine, id));
  return cluster;
}

/** A queue that gets five partitions instead of three, while all nodes hold their publishes back. It had one partition at first. */
async function changingPartitions(): Promise<ShellCluster> {
  const cluster = await ShellCluster.formed({
    change: options => ({ ...options, metadata: { ...options.metadata, shardsPerNode: 2 } }),
  });
  const { world } = cluster;
  const client = await cluster.client('node-0');
  const known = { 'x-message-deduplication': { type: 'boolean', value: true }, 'x-cache-ttl': int(600_000) } as const;
  await client.declare('q', { arguments: table(known) });
  const change = (count: number) => {
    const { members } = cluster.node('node-1').cluster!;
    return world.answer('the request is taken', members.partitionChanges.change(recordOn(cluster, 'node-1'), count));
  };
  await publish(cluster, client, MESSAGES.slice(0, 30));
  await change(3);
  const have = (count: number): boolean =>
    cluster.names.every(name => {
      const { partCount, partsChange } = recordOn(cluster, name);
      return partCount === count && !partsChange!.isHeld;
    });
  await world.until('three parts', () => have(3));
  await publish(cluster, client, MESSAGES.slice(30));
  await world.run(200);
  await change(5);
  await world.until('the state', () => cluster.names.every(name => recordOn(cluster, name).partsChange!.isHeld));
  return cluster;
}

/** States that last some milliseconds, and in which a release may leave its data. */
export const STATES_UNDER_WAY: Readonly<Record<string, () => Promise<ShellCluster>>> = {
  'queue-leaves': () => moving((machine, queue) => machine.isDeparting(queue), groupId(1)),
  'queue-arrives': () => moving((machine, queue) => machine.queueCounts(queue) !== undefined, groupId(2)),
  'parts-change': changingPartitions,
};

/** Whether the queue has its new place, or its new partitions. */
export function hasArrived(cluster: ShellCluster, state: string): boolean {
  if (cluster.leaderOf() === undefined) return false;
  return cluster.names.every(name => {
    const record = recordOn(cluster, name);
    if (state === 'parts-change') return partitionsOf(record).length === 5 && !record.partsChange!.isHeld;
    return record.home.kind === 'shard' && record.home.group === groupId(2);
  });
}
