import { delayedExchangeType } from '../../broker/exchange-types/exchange-type.ts';
import type { ExchangeRecord, QueueRecord, TopologyChange } from '../../broker/records/topology-records.ts';
import { delayQueueId } from '../../broker/topology/delay-queues.ts';
import type { GroupId, QueueId } from '../../lib/ids.ts';

export interface QueueEndsDependencies {
  /** All queues of the shard. */
  readonly queues: () => Iterable<QueueId>;
  readonly has: (queue: QueueId) => boolean;
  /** Whether the exchange of the delay queue, or the queue of the partition, was deleted, as far as this node knows. */
  readonly isOver: (queue: QueueId) => boolean;
  /** Asks the shard to delete the queue, if that can be proposed now. */
  readonly remove: (queue: QueueId) => void;
}

/**
 * Deletes delay queues whose exchange was deleted, and further partitions of deleted queues (R34). No client asks for it, so the shard's leader
 * looks for them when it begins to lead, when it creates a queue, and when an exchange or such a queue is deleted.
 */
export class QueueEnds {
  readonly #deps: QueueEndsDependencies;
  /** Queues that remain to be deleted. */
  readonly #over = new Set<QueueId>();
  #isServing = false;

  constructor(deps: QueueEndsDependencies) {
    this.#deps = deps;
  }

  serve(): void {
    this.#isServing = true;
    this.check(this.#deps.queues());
    this.reconcile();
  }

  /** Called with new queues, too: the command that creates one can arrive after the deletion. */
  check(queues: Iterable<QueueId>): void {
    for (const queue of queues) if (this.#deps.isOver(queue)) this.#over.add(queue);
  }

  stop(): void {
    this.#isServing = false;
    this.#over.clear();
  }

  /** Called when the exchange or the queue to which this one belongs was deleted. */
  ended(queue: QueueId): void {
    if (!this.#isServing) return;
    this.#over.add(queue);
    this.reconcile();
  }

  /** Called regularly. */
  reconcile(): void {
    for (const queue of this.#over) {
      if (!this.#deps.has(queue)) this.#over.delete(queue);
      else this.#deps.remove(queue);
    }
  }
}

type Shards = Iterable<{ readonly group: GroupId; readonly leaderRole: { readonly queueEnds: QueueEnds } }>;

/** Deletes what the changes leave behind in the shards that this node leads. */
export function endLeftQueues(changes: readonly TopologyChange[], shards: () => Shards): void {
  for (const change of changes) {
    if (change.kind === 'queue-removed') endPartitions(change.queue, undefined, shards());
    if (change.kind === 'queue-changed') endPartitions(change.queue, change.now, shards());
    if (change.kind === 'exchange-removed') endDelays(change.exchange, shards());
  }
}

/** Deletes the delay queues of a deleted exchange in all shards that this node leads. */
function endDelays({ id, type }: ExchangeRecord, shards: Shards): void {
  if (type !== delayedExchangeType.name) return;
  for (const { group, leaderRole } of shards) leaderRole.queueEnds.ended(delayQueueId(id, group));
}

/** Deletes partitions that the queue has lost, in all shards that this node leads. `now`: its record, if it still exists. */
function endPartitions({ siblings = [] }: QueueRecord, now: QueueRecord | undefined, shards: Shards): void {
  const partitions = siblings.slice(now?.siblings?.length ?? 0);
  if (partitions.length === 0) return;
  for (const { group, leaderRole } of shards) {
    for (const { id, home } of partitions)
      if (home.kind === 'shard' && home.group === group) leaderRole.queueEnds.ended(id);
  }
}
