import type { QueueId } from '../../../../src/lib/ids.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import { RETIRED_QUEUES_MAX } from '../../../../src/queue/commands/limits.ts';

/** Deleted queues: first their names wait for group 0, then they are kept until every session knows of the removal (R3). */
export class ModelTombstones {
  readonly named = new Set<QueueId>();
  #removed: { readonly queue: QueueId; readonly topologyIndex: number }[] = [];
  readonly #retired: { readonly queue: QueueId; readonly topologyIndex: number }[] = [];
  #forgottenThrough = 0;

  get size(): number {
    return this.named.size + this.#removed.length;
  }

  has(queue: QueueId): boolean {
    return this.named.has(queue) || this.#removed.some(removed => removed.queue === queue);
  }

  add(queue: QueueId): void {
    this.named.add(queue);
  }

  nameRemoved(queue: QueueId, topologyIndex: number): void {
    if (this.named.delete(queue)) this.#removed.push({ queue, topologyIndex });
  }

  prune(topologyIndexMin: number, version: number): void {
    const kept = this.#removed.findIndex(({ topologyIndex }) => topologyIndex > topologyIndexMin);
    const pruned = this.#removed.slice(0, kept === -1 ? this.#removed.length : kept);
    this.#removed = this.#removed.slice(pruned.length);
    this.#retired.push(...pruned);
    const keptMax = version >= VERSIONS.v72 ? RETIRED_QUEUES_MAX : 0;
    for (const { topologyIndex } of this.#retired.splice(0, this.#retired.length - keptMax))
      this.#forgottenThrough = Math.max(this.#forgottenThrough, topologyIndex);
  }

  isStale(queue: QueueId, known: number): boolean {
    return (
      known < this.#forgottenThrough || this.#retired.some(one => one.queue === queue && known < one.topologyIndex)
    );
  }
}
