import { ask } from '../../broker/gateway/ask-home.ts';
import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import type { Result } from '../../broker/port/broker.ts';
import { isInFormerShard, type QueueRecord } from '../../broker/records/topology-records.ts';
import { shardsAfter } from '../../broker/topology/queue-partitions.ts';
import { assert } from '../../lib/assert.ts';
import type { GroupId, LogIndex, QueueId } from '../../lib/ids.ts';
import type { PartitionNumbers } from '../../queue/commands/partition-numbers.ts';
import { moveNumberOf } from '../../queue/rules/moving/moving.ts';
import type { Departure, LeftPartition } from '../../queue/state/departures.ts';
import type { PartitionEnd } from '../shard/shard-departures.ts';
import { endPartition, moveQueue, type PlacementChange } from './metadata-commands.ts';
import type { MetadataGroup } from './metadata-group.ts';

/**
 * A queue that has moved with messages has two partitions with the same id, and its record in group 0 names both shards
 * (R33). No shard can read the state of the other one, so the leader of the old shard reports to the new one, until the
 * old partition has ended:
 *
 * 1. `bring` makes the new shard adopt the queue, and group 0 change its record.
 * 2. While messages are left, `endPartition` tells the new shard their numbers whenever they have changed, and a last time
 *    before the end. So the new shard knows the numbers of the whole queue, and its counters go on.
 * 3. When the old partition has no more messages, group 0 removes it from the record, and the consumers leave it.
 * 4. The old shard forgets the queue when its dead letters have arrived. Until then, the queue does not move again.
 *
 * A report also lists the message groups with messages in the old partition. These wait in the new partition, and no others do.
 * The list only shrinks, so an outdated one holds back too much, but never too little. While the old partition has more than
 * 5,000 message groups, the new one delivers nothing.
 *
 * Counts, purges and conditions such as `if-empty` include both partitions. A node that does not know the second partition yet
 * gets no answer about the first one, because it would take that for the whole queue.
 */

type MoverGateway = Pick<ClusterGateway, 'home' | 'mayRoute'> & {
  changePlaces(change: PlacementChange): Promise<Result<void>>;
};

export interface QueueMoverDependencies {
  readonly metadata: () => MetadataGroup;
  /** Returns undefined while this node has no incarnation. */
  readonly gateway: () => MoverGateway | undefined;
}

/** The maximum number of bytes that `writeAdopt` writes before the state. */
const COMMAND_HEAD_BYTES = 32;

/** A list of held groups is told again after one look for each of this many groups, because it is a large entry in the log. */
const GROUPS_PER_CHECK = 250;

interface LastReport {
  /** The numbers that the new shard knows. */
  readonly text: string;
  /** The number of checks until it hears newer ones. */
  checksLeft: number;
}

/** Moves queues that have left their shard to the other one, and tells group 0. Each step may be repeated. */
export class QueueMover {
  readonly #deps: QueueMoverDependencies;
  /** By queue with two partitions, of which this node leads or has led the old one. */
  readonly #lastReports = new Map<QueueId, LastReport>();

  constructor(deps: QueueMoverDependencies) {
    this.#deps = deps;
  }

  /**
   * Resolves when every node that may route has applied the move; the returned index is that of the move or a later one. Rejects if a step
   * was not answered. `leavesMessages`: the shard `from` keeps the messages of the queue.
   */
  async bring(departure: Departure, from: GroupId, leavesMessages: boolean): Promise<LogIndex> {
    const gateway = this.#gateway();
    const { machine, driver } = this.#deps.metadata();
    const { queue, state } = departure;
    // Old data can have a queue that was sent to the shard that it left, which never took it. Each leader chooses the same other shard.
    const to = departure.to === from ? shardsAfter(from, machine.shards.groups)[0] : departure.to;
    assert(to !== undefined && to !== from, 'a queue moves to another shard');
    const number = moveNumberOf(state);
    const isThere = (): boolean => {
      const record = machine.topology.queueById(queue);
      if (record?.home.kind !== 'shard' || record.home.group !== from) return true;
      return number !== undefined && (record.moves ?? 0) >= number;
    };
    if (!isThere()) {
      const home = gateway.home({ kind: 'shard', group: to });
      if (home === undefined) throw new Error('this node has no place in the cluster');
      const outcome = await ask(home, { kind: 'adopt', queue, state }, state.length + COMMAND_HEAD_BYTES);
      // A tombstone there is no reason to go on: either group 0 removes the name, or the shard forgets a copy from a recovery.
      if (outcome !== undefined) throw new Error(`shard ${to} cannot take queue ${queue} now: ${outcome.kind}`);
    }
    // If an earlier leader has made the move, this changes nothing. But only the answer shows that the other nodes have applied it (R2).
    const moved = await gateway.changePlaces(moveQueue({ queue, from, to, number, leavesMessages }));
    if (!moved.ok || !isThere()) throw new Error(`group 0 has not moved queue ${queue}`);
    return driver.applied.index;
  }

  /**
   * Ends the partition of a queue that has moved in its old shard, when nothing is `left` there. Resolves with undefined if
   * something is, or if this node does not know of the move yet. Consumers leave the partition when it has no more messages, even if dead
   * letters are on their way. The new shard gets the numbers of the partition.
   */
  async endPartition(
    { queue, move, left }: LeftPartition,
    numbers: PartitionNumbers,
  ): Promise<PartitionEnd | undefined> {
    const gateway = this.#gateway();
    const { machine, driver } = this.#deps.metadata();
    const { topology } = machine;
    // Another leader may have ended the partition.
    for (const known of this.#lastReports.keys())
      if (!isInFormerShard(topology.queueById(known))) this.#lastReports.delete(known);
    const record = topology.queueById(queue);
    const end = (): PartitionEnd => ({ topologyIndex: driver.applied.index, isDeleted: record === undefined });
    // This node has not applied the move yet, so its record says nothing about this partition.
    if (record !== undefined && (record.moves ?? 0) < move) return undefined;
    // Group 0 has ended this partition before, and an earlier leader did not hear the answer. The new shard has heard the last numbers, and may be
    // waiting for this one to take the queue back.
    if (record === undefined || (record.moves ?? 0) > move || !isInFormerShard(record)) return end();
    assert(record.moves === move, 'only the partition of the last move tells its numbers');
    const told = this.#lastReports.get(queue);
    const isEarly = left === 'messages' && told !== undefined && told.checksLeft-- > 0;
    const text = isEarly ? told.text : JSON.stringify({ ...numbers, entry: 0 });
    if (left === undefined || told?.text !== text) {
      await this.#sendNumbers(gateway, record, numbers);
      this.#lastReports.set(queue, {
        text,
        checksLeft: Math.floor((numbers.heldGroups?.length ?? 0) / GROUPS_PER_CHECK),
      });
    }
    if (left === 'messages' || (left === 'letters' && record.previous === undefined)) return undefined;
    const { ready, unacked, resting } = numbers;
    assert(ready + unacked + resting === 0, 'consumers leave a partition only when it has no messages');
    const ended = await gateway.changePlaces(endPartition({ queue, number: move, leavesLetters: left === 'letters' }));
    if (!ended.ok) throw new Error(`group 0 has not ended the old partition of queue ${queue}`);
    if (left === 'letters') return undefined;
    this.#lastReports.delete(queue);
    return end();
  }

  async #sendNumbers(
    gateway: MoverGateway,
    { id: queue, home, moves }: QueueRecord,
    numbers: PartitionNumbers,
  ): Promise<void> {
    assert(moves !== undefined, 'a queue with an old partition has moved');
    const shard = gateway.home(home);
    if (shard === undefined) throw new Error('this node has no place in the cluster');
    const outcome = await ask(shard, { kind: 'part-numbers', queue, move: moves, numbers });
    // The new shard would hold back groups for ever if it missed the end of the partition.
    if (outcome !== undefined)
      throw new Error(`the shard of queue ${queue} has not heard the numbers: ${outcome.kind}`);
  }

  /** Rejects while this node may lack changes that group 0 has answered: a queue without a record would seem to be deleted. */
  #gateway(): MoverGateway {
    const gateway = this.#deps.gateway();
    if (gateway?.mayRoute() !== true) throw new Error('this node has no contact with the cluster');
    return gateway;
  }
}
