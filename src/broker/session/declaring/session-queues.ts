import { type Failure, failed } from '../../../lib/result.ts';
import type { Command, CommandOf } from '../../../queue/commands/command-table.ts';
import { isHistory, queueOfHistory } from '../../../queue/commands/histories.ts';
import { PURGED_MAX } from '../../../queue/commands/limits.ts';
import { ask, type PartitionCommand } from '../../gateway/ask-home.ts';
import type { ClusterGateway, Decision, Home, QueueCount } from '../../gateway/gateway.ts';
import type { PurgeBound, QueueDeclared, Result } from '../../port/broker.ts';
import type { BrokerError } from '../../port/broker-error.ts';
import { type ConnectionOwner, homeKey, partitionsOf, type QueueRecord } from '../../records/topology-records.ts';
import { queueNameOfHistory } from '../../topology/history-queues.ts';
import { isReplyQueue } from './session-requests.ts';
import { retryUntilKnown } from './until-known.ts';

/** A move takes about ten milliseconds, or until the shards have leaders. Each attempt waits at most 50 ms for a new topology. */
const MOVING_TRIES_MAX = 200;
const MOVING = { kind: 'moving' } as const;

export interface QueuePartition {
  readonly record: QueueRecord;
  readonly home: Home;
}

const request = async ({ record, home }: QueuePartition, command: PartitionCommand): Promise<Decision | undefined> => {
  const decided = await ask(home, { ...command, queue: record.id } as Command);
  // This node hears later that an empty partition has left its queue (R34).
  return decided?.kind === 'no-such-queue' && record.partOf !== undefined ? MOVING : decided;
};

/** Finds queues for the requests of a session, and their homes. */
export class SessionQueues {
  readonly #options: { readonly vhost: string; readonly owner: ConnectionOwner };
  readonly #gateway: Pick<ClusterGateway, 'topology' | 'home' | 'settings' | 'changed'>;
  /** Homes that can have deliveries for the session. */
  readonly homes = new Set<Home>();

  constructor(
    options: { readonly vhost: string; readonly owner: ConnectionOwner },
    gateway: Pick<ClusterGateway, 'topology' | 'home' | 'settings' | 'changed'>,
  ) {
    this.#options = options;
    this.#gateway = gateway;
  }

  /** The queue, or the history of a queue, with this name. */
  find(name: string): Result<QueueRecord> {
    const { vhost, owner } = this.#options;
    const { topology, settings } = this.#gateway;
    if (isReplyQueue(name)) return failed({ code: 'no-queue', vhost, name });
    const keeper = queueNameOfHistory(name);
    if (keeper === undefined) return topology.checkQueue(vhost, name, owner);
    const found = topology.checkQueue(vhost, keeper, owner);
    const history = found.ok ? settings.historyOf(found.value) : undefined;
    return history === undefined ? failed({ code: 'no-queue', vhost, name }) : { ok: true, value: history };
  }

  /**
   * The home of a queue, which then knows the queue. Undefined if the queue was deleted, because the home may have forgotten this and would
   * create the queue again (R3).
   */
  home(queue: QueueRecord): Home | undefined {
    const { topology, settings } = this.#gateway;
    // The home learns of a history together with its queue.
    const named = isHistory(queue.id) ? topology.queueById(queueOfHistory(queue.id)) : this.current(queue);
    if (named === undefined || topology.isRemoved(named.id)) return undefined;
    const home = this.#gateway.home(this.current(queue).home);
    home?.introduce(named.id, settings.of(named));
    return home;
  }

  /** The latest record of the queue, which may have moved to another shard. */
  current(queue: QueueRecord): QueueRecord {
    return this.#gateway.topology.current(queue);
  }

  /** Resolves when the topology has changed, or a moment later. */
  changed(): Promise<void> {
    return this.#gateway.changed();
  }

  /** The partitions of the queue with their homes, the one with the earlier messages first (R33, R34). Empty if the queue was deleted. */
  partitions(queue: QueueRecord): readonly QueuePartition[] {
    if (this.home(queue) === undefined) return [];
    const current = this.current(queue);
    const { previous, siblings } = current;
    const records = siblings && previous ? [previous, ...partitionsOf(current)] : partitionsOf(current);
    return records.flatMap(record => {
      const home = record === previous ? this.#gateway.home(record.home) : this.home(record);
      return home === undefined ? [] : [{ record, home }];
    });
  }

  /**
   * Sends a request to the queue. If it has several partitions, they are asked one after the other, and `before` receives all decisions except the
   * last one. If `before` returns a decision, this is the answer. All partitions are asked again if one of them was not there: `isFirst` is then
   * true again.
   */
  #ask(
    queue: QueueRecord,
    command: PartitionCommand,
    before: (earlier: Decision | undefined, isFirst: boolean) => Decision | undefined,
    partitionsOfQueue: () => readonly QueuePartition[] = () => this.partitions(queue),
  ): Promise<Decision | undefined> {
    const attempt = async (): Promise<Decision | undefined> => {
      const partitions = partitionsOfQueue();
      const last = partitions.at(-1);
      if (last === undefined) return { kind: 'no-such-queue' };
      for (const [i, partition] of partitions.slice(0, -1).entries()) {
        const decided = before(await request(partition, command), i === 0);
        if (decided !== undefined) return decided;
      }
      return partitions.length === 1 || this.current(last.record) === last.record ? request(last, command) : MOVING;
    };
    return this.whenThere(queue, () => retryUntilKnown(attempt));
  }

  /** Sends the same request to all partitions of the queue. */
  askAll(queue: QueueRecord, command: PartitionCommand): Promise<Decision | undefined> {
    return this.#ask(queue, command, earlier => earlier);
  }

  async purge(queue: QueueRecord): Promise<Decision | undefined> {
    let messages = 0;
    const purged = await this.#ask(queue, { kind: 'purge' }, earlier => {
      if (earlier?.kind !== 'purged') return earlier;
      messages += earlier.messages;
      return undefined;
    });
    return purged?.kind === 'purged' ? { kind: 'purged', messages: messages + purged.messages } : purged;
  }

  /** Purges only the messages that are within the bound, in steps. */
  async purgeEarlier(queue: QueueRecord, { entries, messagesMax }: PurgeBound): Promise<Decision | undefined> {
    let messages = 0;
    const attempt = async (): Promise<Decision | undefined> => {
      const partitions = this.partitions(queue);
      if (partitions.length === 0) return { kind: 'no-such-queue' };
      for (const partition of partitions) {
        const through = entries[homeKey(partition.record)] ?? 0;
        for (let hasMore = true; hasMore;) {
          const countMax = Math.min(PURGED_MAX, messagesMax - messages);
          const purged = await request(partition, { kind: 'purge-earlier', through, countMax });
          if (purged?.kind !== 'purged') return purged;
          messages += purged.messages;
          hasMore = purged.messages === PURGED_MAX;
        }
      }
      return { kind: 'purged', messages };
    };
    return this.whenThere(queue, () => retryUntilKnown(attempt));
  }

  async delete(
    queue: QueueRecord,
    conditions: Pick<CommandOf<'delete-queue'>, 'ifUnused' | 'ifEmpty' | 'messagesMax'>,
  ): Promise<Decision | undefined> {
    const { siblings } = this.current(queue);
    // Without further partitions, the request must not wait here, or later publishes would overtake it (R1).
    const others = siblings === undefined ? 0 : await this.#waitingIn(siblings);
    let left = 0;
    const deleted = await this.#ask(
      queue,
      { kind: 'delete-queue', ...conditions },
      earlier => {
        // The shard that the queue has left only checks the conditions, and deletes its partition later.
        if (earlier?.kind !== 'deleted') return earlier;
        left = earlier.messages;
        return undefined;
      },
      // All consumers and leases are in the first partition or its former shard, so these decide. The others are deleted when the queue has lost its name (R34).
      () => this.partitions(queue).filter(({ record }) => record.partOf === undefined),
    );
    return deleted?.kind === 'deleted' ? { ...deleted, messages: others + left + deleted.messages } : deleted;
  }

  /** The ready and delayed messages. The first count follows the publishes of this node (R1), but tells only the ready ones. */
  async #waitingIn(partitions: readonly QueueRecord[]): Promise<number> {
    const counts = await Promise.all(
      partitions.map(async partition => {
        const counted = await this.count(partition);
        if (!counted.ok) return 0;
        const seen = await this.home(partition)?.peekCount?.(partition.id);
        return seen === undefined ? counted.value.messageCount : seen.ready + seen.delayed;
      }),
    );
    return counts.reduce((sum, count) => sum + count, 0);
  }

  /** Repeats the request while the queue is moving to another shard. */
  async whenThere<Answer extends object | undefined>(
    queue: QueueRecord,
    ask: () => Promise<Answer>,
  ): Promise<Answer | typeof MOVING> {
    for (let tries = 1; ; tries++) {
      // The request must not overtake earlier publishes of its channel (R1).
      const { home, siblings = [] } = this.current(queue);
      const isHeld = [{ id: queue.id, home }, ...siblings].some(partition =>
        this.#gateway.home(partition.home)?.hasHeld(partition.id),
      );
      const answer = isHeld ? MOVING : await ask();
      const isMoving = answer !== undefined && 'kind' in answer && answer.kind === 'moving';
      if (!isMoving || tries === MOVING_TRIES_MAX) return answer;
      await this.#gateway.changed();
    }
  }

  /** Counts the messages and consumers without a command. Undefined: only commands can count them now. */
  async inspect(queue: QueueRecord): Promise<QueueCount | undefined> {
    const { previous, siblings } = this.current(queue);
    if (previous !== undefined || siblings !== undefined || isHistory(queue.id)) return undefined;
    return this.home(queue)?.count(queue.id, this.#gateway.settings.of(queue).expiresMs);
  }

  async count(queue: QueueRecord): Promise<Result<QueueDeclared>> {
    const { name } = queue;
    const seen = await this.inspect(queue);
    if (seen !== undefined)
      return { ok: true, value: { name, messageCount: seen.ready, consumerCount: seen.consumers } };
    let [left, consumers] = [0, 0];
    const outcome = await this.#ask(queue, { kind: 'count' }, (earlier, isFirst) => {
      if (earlier?.kind !== 'counted') return earlier;
      left = (isFirst ? 0 : left) + earlier.ready;
      // A lease is only in the partition that its consumer has begun with.
      consumers = Math.max(isFirst ? 0 : consumers, earlier.consumers);
      return undefined;
    });
    if (outcome?.kind !== 'counted') return this.gone(queue, outcome);
    const consumerCount = Math.max(consumers, outcome.consumers);
    return { ok: true, value: { name, messageCount: left + outcome.ready, consumerCount } };
  }

  /** The error for a result that only occurs if the queue was deleted or the node has a problem. */
  gone(queue: QueueRecord, outcome?: Decision): Failure<BrokerError> {
    if (outcome?.kind === 'abandoned')
      return failed({
        code: 'unavailable',
        text: 'this node left the cluster, or the shard of the queue was recovered',
      });
    if (outcome?.kind === 'stale-topology') return failed({ code: 'unavailable', text: 'this node is catching up' });
    if (outcome?.kind === 'moving')
      return failed({ code: 'unavailable', text: 'the queue is being moved to another shard' });
    return failed({ code: 'no-queue', vhost: queue.vhost, name: queue.name });
  }
}
