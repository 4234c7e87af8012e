import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import { oneResult } from '../../broker/gateway/split-publish.ts';
import { partitionsOf, type QueueRecord, shardOf } from '../../broker/records/topology-records.ts';
import { PartitionTargets } from '../../broker/session/publishing/targets.ts';
import { assert } from '../../lib/assert.ts';
import type { QueueId } from '../../lib/ids.ts';
import { writeCommand } from '../../queue/commands/command-table.ts';
import type { HeldPublish } from '../shard/held-publishes.ts';
import type { ShardClient } from '../shard/shard-client.ts';

/**
 * A queue can change its shard, or its number of partitions, only when no publish to it is in flight. So each node holds
 * further publishes, unconfirmed, and tells the number of its last command. The shard waits for all of these commands.
 *
 * A hold ends when the change is done or given up, and the publishes then go to where the queue is. If the time for a move
 * is over, the node asks the shard, and holds on only while the queue is moving. Each held publish is sent or answered.
 */

export interface QueueHoldsDependencies {
  readonly gateway: Pick<ClusterGateway, 'topology' | 'settings' | 'home' | 'isEnded'>;
  readonly client: (home: QueueRecord['home']) => ShardClient | undefined;
  readonly wakeClient: (client: ShardClient) => void;
  readonly monotonicMs: () => number;
}

/** A hold that ends with its time unless the queue has left its shard. */
interface MoveHold {
  readonly client: ShardClient;
  /** The latest term in which a leader of the shard has asked for the hold. */
  readonly term: number;
  readonly forMs: number;
  untilMs: number;
}

/** This node holds its publishes to queues that are about to leave their shards (R33), and to those whose partitions change (R34). */
export class QueueHolds {
  readonly #deps: QueueHoldsDependencies;
  readonly #moving = new Map<QueueId, MoveHold>();
  /** By partition. */
  readonly #changing = new Map<QueueId, Pick<MoveHold, 'client'>>();

  constructor(deps: QueueHoldsDependencies) {
    this.#deps = deps;
  }

  get size(): number {
    return this.#moving.size + this.#changing.size;
  }

  /** The queues and partitions whose publishes are held. */
  *queues(): Iterable<QueueId> {
    yield* this.#moving.keys();
    yield* this.#changing.keys();
  }

  /** Returns the number of the last command that the shard receives from this node before `release`, or before the time is over. */
  hold({ id, home }: QueueRecord, forMs: number, term = 0): number | undefined {
    const client = this.#hold(id, home);
    if (client === undefined) return undefined;
    const before = this.#moving.get(id);
    assert((before?.client ?? client) === client, 'the hold of a queue ends when the queue gets another shard');
    const latest = Math.max(term, before?.term ?? 0);
    this.#moving.set(id, { client, term: latest, forMs, untilMs: this.#deps.monotonicMs() + forMs });
    return client.sendBuffer.lastSequence;
  }

  #hold(partition: QueueId, home: QueueRecord['home']): ShardClient | undefined {
    const client = this.#deps.client(home);
    if (client === undefined) return undefined;
    client.held.hold(partition);
    client.isAwaited = true;
    this.#deps.wakeClient(client);
    return client;
  }

  /** Holds the publishes to all partitions of a queue until the change of their number is decided, or sends them to the partitions of now. */
  partitionsChanged(queue: QueueRecord): void {
    for (const { id, home } of partitionsOf(queue)) {
      const before = this.#changing.get(id);
      const client = queue.partsChange?.isHeld === true ? this.#hold(id, home) : undefined;
      if (client === undefined) this.#changing.delete(id);
      else this.#changing.set(id, { client });
      if (before !== undefined && before.client !== client) this.#release(before.client);
    }
  }

  /** The queue has moved, or its partitions have changed. */
  changed(before: QueueRecord, now: QueueRecord): void {
    this.partitionsChanged(now);
    if (shardOf(before) !== shardOf(now)) this.release(now.id);
  }

  /** The queue has moved, or could not. Sends the held publishes to its current home, unless its partitions are changing. */
  release(queue: QueueId): void {
    const client = this.#moving.get(queue)?.client;
    this.#moving.delete(queue);
    if (client !== undefined) this.#release(client);
  }

  /** The leader of this home in this term has given the move up. A hold for a later leader, or for another shard, goes on. */
  giveUp(queue: QueueId, home: QueueRecord['home'], term: number): void {
    const hold = this.#moving.get(queue);
    if (hold !== undefined && hold.client === this.#deps.client(home) && hold.term <= term) this.release(queue);
  }

  /** The queue or partition is gone. */
  forget(queue: QueueId): void {
    const client = this.#changing.get(queue)?.client;
    this.#changing.delete(queue);
    if (client !== undefined) this.#release(client);
    this.release(queue);
  }

  /** Sends all publishes that are held at this client. Those to queues that are still held are held again. */
  #release(client: ShardClient): void {
    const publishes = client.held.release();
    client.isAwaited = false;
    for (const holds of [this.#moving, this.#changing]) {
      for (const [other, hold] of holds) {
        if (hold.client !== client) continue;
        client.held.hold(other);
        client.isAwaited = true;
      }
    }
    for (const publish of publishes) this.#forward(publish);
    assert(client.isAwaited || client.held.isEmpty, 'each held publish waits for a hold that will release it');
  }

  #forward({ queues: held, message, origin, number }: HeldPublish): void {
    const { gateway } = this.#deps;
    const { topology } = gateway;
    const route = held.flatMap(queue => topology.queueById(queue) ?? []);
    if (route.length === 0 || gateway.isEnded) {
      // A message for deleted queues is confirmed.
      origin?.published(number, number, { kind: route.length > 0 ? 'abandoned' : 'no-such-queue' });
      return;
    }
    const targets = new PartitionTargets(route, gateway).of(message, number);
    const sent = targets.reduce((sum, { queues }) => sum + queues.length, 0);
    assert(sent === route.length, 'a held publish goes to each of its queues that still exists');
    const { notBeforeEachMs: times } = message;
    const split = oneResult(origin, targets.length);
    for (const { home, queues, configs } of targets) {
      for (let i = 0; i < queues.length; i++) home.introduce(queues[i]!, configs[i]!);
      const timeOf = (partition: QueueId): number =>
        times?.[held.indexOf(topology.queueById(partition)?.partOf ?? partition)] ?? 0;
      const notBeforeEachMs = times && queues.map(timeOf);
      home.publish(queues, { ...message, notBeforeEachMs }, split, number);
    }
  }

  /** The queues that are about to leave this home. */
  in(client: ShardClient | undefined): QueueId[] {
    return [...this.#moving].filter(([, hold]) => hold.client === client).map(([queue]) => queue);
  }

  tick(): void {
    const nowMs = this.#deps.monotonicMs();
    for (const [queue, hold] of this.#moving) {
      if (nowMs < hold.untilMs) continue;
      // Beyond the limit, publishers to other queues of the shard would wait for this one.
      if (hold.client.held.isFull) this.release(queue);
      else this.#ask(queue, hold);
    }
  }

  /**
   * Asks the shard whether it still has the queue. If not, it would refuse the held publishes, so they wait until the queue has arrived, for
   * example until the new shard has a majority again.
   */
  #ask(queue: QueueId, hold: MoveHold): void {
    hold.untilMs = Number.POSITIVE_INFINITY;
    hold.client.request(
      out => writeCommand(out, { kind: 'count', queue }),
      outcome => {
        if (this.#moving.get(queue) !== hold) return;
        if (outcome?.kind === 'moving') hold.untilMs = this.#deps.monotonicMs() + hold.forMs;
        else this.release(queue);
      },
    );
  }
}
