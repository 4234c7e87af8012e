import { shardOf } from '../../../src/broker/records/topology-records.ts';
import type { GroupId } from '../../../src/lib/ids.ts';
import { plainPublish } from '../../harness/broker/plain-publish.ts';
import { type ShellClient, ShellCluster } from './shell-cluster.ts';
import type { ShellNode } from './shell-node.ts';

/**
 * Plays the situations in which mistakes of moves have lost confirmed messages, and prints what became of the publishes, as JSON. The builds
 * with these mistakes are made by `test/standalone/moves-mistakes.ts`. The argument is the version of the cluster.
 */
const version = Number(process.argv[2]);

export interface SceneReport {
  readonly scene: string;
  readonly refused: number;
  /** Confirmed messages that no shard has. */
  readonly lost: number;
  /** The assertion at which a node has stopped. */
  readonly stop: string | undefined;
}

/** Publishes to the queue `q` with this client, and returns the results of publishes that were answered at once. */
type Scene = (cluster: ShellCluster, publisher: ShellClient) => Promise<readonly unknown[]>;

const recordOf = ({ cluster }: ShellNode) => cluster!.replicas.metadata.machine.topology.queue('/', 'q')!;

/** The publisher's node has not heard of a move that is over, and becomes the leader of the old shard. */
const lateLeader =
  (mayRoute: boolean): Scene =>
  async (cluster, publisher) => {
    const { world, network } = cluster;
    const first = cluster.leaderOf()!;
    const late = publisher.node;
    const mover = cluster.running().find(node => node !== first && node !== late)!;
    const { id } = recordOf(first);
    const from = shardOf(recordOf(first))!;
    const to = first.cluster!.replicas.metadata.machine.shards.groups.find(group => group !== from)!;
    const lead = async (group: GroupId, node: ShellNode): Promise<void> => {
      cluster.leaderOf(group)!.cluster!.replicas.driver(group)!.raft.transferLeadership(node.cluster!.self);
      await world.until(`${node.name} leads`, () => node.cluster!.replicas.driver(group)!.isServing);
      await world.run(100);
    };
    for (const group of [from, to]) await lead(group, mover);
    network.cut(first.name, late.name, 10_000);
    void mover.cluster!.members.queueMoves.move({ queue: id, to }, mover.cluster!.self);
    await world.until('group 0 has the move', () => shardOf(recordOf(first)) === to);
    for (let i = 0; i < 3; i++) publisher.publish('q', 'held');
    await lead(from, first);
    if (!mayRoute) {
      network.cut(mover.name, late.name, 10_000);
      const isOver = (): boolean => !first.cluster!.replicas.shard(from)!.machine.isDeparting(id);
      await world.until('the move has ended', () => !publisher.gateway.mayRoute() && isOver());
      network.heal(mover.name, late.name);
    }
    await lead(from, mover);
    await lead(from, late);
    network.heal(first.name, late.name);
    await world.until('all is answered', () => publisher.unanswered === 0);
    return [];
  };

/** The publisher's node loses its lease while it holds a publish, and routes another one afterwards. */
const lostLease: Scene = async (cluster, publisher) => {
  publisher.gateway.holds.hold(recordOf(publisher.node), 3_000);
  publisher.publish('q', 'held');
  const results: unknown[] = [];
  publisher.onDecided = () => {
    if (results.length === 0) results.push(publisher.session.publish(plainPublish('other', 'late', { sequence: 9 })));
  };
  cluster.isolate(publisher.node.name, 1_000);
  await cluster.world.until('the lease is lost', () => publisher.gateway.isEnded);
  return results;
};

async function play(scene: string, run: Scene): Promise<SceneReport> {
  const cluster = await ShellCluster.formed({ version });
  await (await cluster.client('node-0')).declare('q');
  const publisher = await cluster.client(cluster.running().findLast(node => node !== cluster.leaderOf())!.name);
  await publisher.declare('other');
  for (let i = 0; i < 3; i++) publisher.publish('q', 'earlier');
  await cluster.world.until('all is confirmed', () => publisher.unanswered === 0);
  let stop: string | undefined;
  const results = await run(cluster, publisher).catch((error: Error) => {
    if (error.name !== 'InvariantError') throw error;
    stop = error.message;
    return [];
  });
  const { id } = recordOf(publisher.node);
  const shards = cluster.running().flatMap(node => [...node.cluster!.replicas.shards()]);
  const keptIn = (group: GroupId): number =>
    Math.max(...shards.filter(one => one.group === group).map(({ machine }) => machine.queueCounts(id)?.ready ?? 0));
  if (stop === undefined) await cluster.world.run(1_000);
  const kept = [...new Set(shards.map(({ group }) => group))].reduce((sum, group) => sum + keptIn(group), 0);
  // An unroutable message is confirmed.
  const unroutable = results.filter(result => result === 'unroutable').length;
  const refused = publisher.rejectedNumbers.size + results.length - unroutable;
  return { scene, refused, lost: Math.max(0, publisher.confirmedNumbers.size - kept) + unroutable, stop };
}

console.log(
  JSON.stringify([
    await play('late leader with a lease', lateLeader(true)),
    await play('late leader without a lease', lateLeader(false)),
    await play('lost lease', lostLease),
  ]),
);
