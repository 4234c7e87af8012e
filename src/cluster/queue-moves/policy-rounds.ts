import { PARTITIONS } from '../../broker/arguments/partition-arguments.ts';
import { beginUnusedTime } from '../../broker/gateway/declare-queue.ts';
import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import { policyPartitions } from '../../broker/policies/effective-settings.ts';
import { isInFormerShard, type QueueRecord } from '../../broker/records/topology-records.ts';
import { partitionsRefusal } from '../../broker/topology/partition-refusals.ts';
import { type GroupId, type QueueId, queueId } from '../../lib/ids.ts';

/** The maximum number of queues that one tick checks, and the maximum time for it: names are matched with patterns (R10). */
const QUEUES_PER_TICK = 1_000;
const TICK_MS_MAX = 4;

type Gateway = Pick<ClusterGateway, 'topology' | 'settings' | 'parameters' | 'home'>;

export interface PolicyRoundsDependencies {
  readonly changePartitions: (queue: QueueRecord, wanted: number) => void;
  readonly lostShards: () => readonly GroupId[];
  readonly monotonicMs: () => number;
}

/**
 * Goes through all queues after each change of a policy, and then through those that are declared later, on the node that leads group 0.
 * Tells homes about unused queues that expire, and gives queues the number of partitions that policies ask for (R34).
 */
export class PolicyRounds {
  readonly #deps: PolicyRoundsDependencies;
  /** The remaining queues of a round, and the version of the settings for which it began. */
  #left: Iterator<QueueRecord | undefined> = [].values();
  #version = 0;
  /** Queues from this id on were declared after the round had begun. */
  #firstNew = queueId(1);
  /** Queues that have just moved. Their number of partitions can change when their former shards have nothing of them any more. */
  readonly #moved = new Set<QueueId>();
  /** Shards that were lost when a queue asked for partitions. A new round begins when one of them works again. */
  #missed: readonly GroupId[] = [];

  constructor(deps: PolicyRoundsDependencies) {
    this.#deps = deps;
  }

  /** Called with every tick; `gateway` is defined only while this node leads group 0. */
  tick(gateway: Gateway | undefined): void {
    if (gateway === undefined) {
      this.#version = 0;
      this.#moved.clear();
      return;
    }
    const { settings, topology } = gateway;
    const hasMoreShards = this.#missed.some(group => !this.#deps.lostShards().includes(group));
    if (this.#version !== settings.version || hasMoreShards) {
      this.#missed = [];
      this.#version = settings.version;
      this.#left = presentAndLater(topology);
      this.#firstNew = topology.counters.nextQueue;
    }
    for (const id of this.#moved) {
      const queue = topology.queueById(id);
      if (isInFormerShard(queue)) continue;
      this.#moved.delete(id);
      if (queue !== undefined) this.#applyPartitionPolicy(gateway, queue);
    }
    const untilMs = this.#deps.monotonicMs() + TICK_MS_MAX;
    for (let i = 0; i < QUEUES_PER_TICK && this.#deps.monotonicMs() < untilMs; i++) {
      const queue = this.#left.next().value;
      if (queue === undefined) return;
      // The node that declares a queue does this for a new one.
      if (queue.id < this.#firstNew) beginUnusedTime(gateway, queue);
      this.#applyPartitionPolicy(gateway, queue);
    }
  }

  #applyPartitionPolicy({ settings, parameters }: Gateway, queue: QueueRecord): void {
    if (!parameters.hasPolicies(queue.vhost)) return;
    const wanted = policyPartitions(settings.policies.ofQueue(queue));
    if (wanted === undefined || (wanted === 1 && !queue.arguments.has(PARTITIONS))) return;
    if (partitionsRefusal(queue, settings, wanted) !== undefined) return;
    this.#missed = [...new Set([...this.#missed, ...this.#deps.lostShards()])];
    if (isInFormerShard(queue)) this.#moved.add(queue.id);
    else this.#deps.changePartitions(queue, wanted);
  }
}

/** Yields undefined when there are no further queues at the moment. */
function* presentAndLater(topology: Gateway['topology']): Generator<QueueRecord | undefined, undefined> {
  yield* topology.eachQueue();
  for (let next = topology.counters.nextQueue; ; next = queueId(next + 1)) {
    while (next >= topology.counters.nextQueue) yield undefined;
    const queue = topology.queueById(next);
    if (queue !== undefined && queue.partOf === undefined) yield queue;
  }
}
