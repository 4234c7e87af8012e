import type { QueueRecord } from '../../../../src/broker/records/topology-records.ts';
import { arePartitionsChanging } from '../../../../src/broker/records/topology-records.ts';
import type { Random } from '../../../../src/lib/random.ts';
import type { ShellCluster } from '../shell-cluster.ts';
import type { Slot } from './slots.ts';
import { pick } from './worker.ts';

/** Changes the number of partitions of queues, while everybody works and everything breaks. */
export class PartitionChanger {
  readonly #cluster: ShellCluster;
  readonly #slots: readonly Slot[];
  readonly #random: Random;
  /** The last records that were seen, by the name of the queue. */
  readonly #seen = new Map<string, QueueRecord>();
  isActive = true;
  /** The number of times that a queue had other partitions than before. */
  changed = 0;

  constructor(cluster: ShellCluster, slots: readonly Slot[], random: Random) {
    this.#cluster = cluster;
    this.#slots = slots;
    this.#random = random;
  }

  /** To be called now and then. */
  step(): void {
    const machine = this.#cluster.leaderOf()?.cluster?.replicas.metadata.machine;
    if (machine === undefined) return;
    for (const slot of this.#slots) {
      const queue = machine.topology.queue('/', slot.name);
      if (queue === undefined) continue;
      const before = this.#seen.get(slot.name);
      if (before?.id === queue.id && before.partCount !== queue.partCount) this.changed++;
      this.#seen.set(slot.name, queue);
    }
    const slot = pick(this.#random, this.#slots);
    const queue = this.#seen.get(slot.name);
    const node = pick(this.#random, this.#cluster.running());
    if (!this.isActive || queue === undefined || node?.cluster === undefined || arePartitionsChanging(queue)) return;
    void node.cluster.members.partitionChanges.change(queue, this.#random.integer(1, machine.shards.count));
  }

  /** Queues whose partitions are still changing. */
  unfinished(): string[] {
    const topology = this.#cluster.leaderOf()?.cluster?.replicas.metadata.machine.topology;
    if (topology === undefined) return ['group 0 has no leader'];
    return topology.changingQueues().map(({ name, partsChange }) => `${name}: ${JSON.stringify(partsChange)}`);
  }
}
