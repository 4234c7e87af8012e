import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import { type QueueId, queueId } from '../../lib/ids.ts';
import { reached } from '../../lib/reached.ts';
import { VERSIONS } from '../../lib/versions.ts';
import type { PageKey } from '../../raft/checkpoint.ts';
import type { NamedQueue } from '../commands/effects.ts';
import { RETIRED_QUEUES_MAX } from '../commands/limits.ts';
import { PageKind, StatePage } from './checkpoint-pages.ts';

export interface RemovedName {
  readonly queue: QueueId;
  readonly topologyIndex: number;
}

/**
 * Deleted queues that a late command may still name (R3). First, the queue's name waits for its removal from group 0. Then the tombstone is
 * kept until every client session has seen the removal. After that, the queue is retired, and so is one that has moved away: only a new
 * session that is behind can still name it. The latest retired queues are remembered one by one. For the others, only the highest index
 * is remembered, and sessions that are behind it cannot create any queue.
 */
export class Tombstones extends StatePage {
  readonly pageKey: PageKey = { space: 0, kind: PageKind.tombstones, number: 0 };
  readonly #named = new Map<QueueId, NamedQueue>();
  /** Names that were removed from group 0, in the order of the reports. */
  #removed: RemovedName[] = [];
  readonly #removedIds = new Set<QueueId>();
  /** By retired queue: the index of group 0's log at which it was gone from this shard. The oldest comes first. */
  readonly #retired = new Map<QueueId, number>();
  /** Client sessions with an older topology may know queues that are forgotten here. */
  #forgottenThrough = 0;

  get size(): number {
    return this.#named.size + this.#removed.length;
  }

  has(queue: QueueId): boolean {
    return this.#named.has(queue) || this.#removedIds.has(queue);
  }

  isNamed(queue: QueueId): boolean {
    return this.#named.has(queue);
  }

  named(): IterableIterator<NamedQueue> {
    return this.#named.values();
  }

  add(queue: NamedQueue): void {
    this.#named.set(queue.id, queue);
  }

  nameRemoved(queue: QueueId, topologyIndex: number): void {
    if (!this.#named.delete(queue)) return;
    this.#removed.push({ queue, topologyIndex });
    this.#removedIds.add(queue);
  }

  /** Queues whose names group 0 must still remove, ascending by id. */
  pendingNameRemovals(): NamedQueue[] {
    return [...this.#named.values()].sort((a, b) => a.id - b.id);
  }

  canPrune(topologyIndexMin: number): boolean {
    const first = this.#removed[0];
    return first !== undefined && first.topologyIndex <= topologyIndexMin;
  }

  /** Removes and returns the tombstones that all client sessions know. These have applied group 0 up to `topologyIndexMin`. */
  prune(topologyIndexMin: number): RemovedName[] {
    reached('shard.tombstones-pruned');
    const kept = this.#removed.findIndex(({ topologyIndex }) => topologyIndex > topologyIndexMin);
    const pruned = this.#removed.splice(0, kept === -1 ? this.#removed.length : kept);
    for (const { queue } of pruned) this.#removedIds.delete(queue);
    return pruned;
  }

  retire({ queue, topologyIndex }: RemovedName, version: number): void {
    const earlier = this.#retired.get(queue) ?? 0;
    this.#retired.delete(queue);
    this.#retired.set(queue, Math.max(earlier, topologyIndex));
    if (version >= VERSIONS.v72 && this.#retired.size <= RETIRED_QUEUES_MAX) return;
    const [oldest, goneAt] = this.#retired.entries().next().value!;
    this.#retired.delete(oldest);
    this.#forgottenThrough = Math.max(this.#forgottenThrough, goneAt);
  }

  /** Whether a session that has applied group 0 up to `topologyIndex` may not know that the queue is gone from this shard. */
  mayBeGone(queue: QueueId, topologyIndex: number): boolean {
    return topologyIndex < Math.max(this.#forgottenThrough, this.#retired.get(queue) ?? 0);
  }

  encode(out: ByteWriter): void {
    out.u48(this.#forgottenThrough);
    const named = this.pendingNameRemovals();
    out.u32(named.length);
    for (const { id, vhost, name } of named) {
      out.u48(id);
      out.string(vhost);
      out.string(name);
    }
    out.u32(this.#removed.length);
    for (const { queue, topologyIndex } of this.#removed) {
      out.u48(queue);
      out.u48(topologyIndex);
    }
    for (const [queue, topologyIndex] of this.#retired) {
      out.u48(queue);
      out.u48(topologyIndex);
    }
  }

  decode(from: ByteReader): void {
    this.#forgottenThrough = from.u48();
    for (let count = from.u32(); count > 0; count--) {
      this.add({ id: queueId(from.u48()), vhost: from.string(), name: from.string() });
    }
    for (let count = from.u32(); count > 0; count--) {
      const removed = { queue: queueId(from.u48()), topologyIndex: from.u48() };
      this.#removed.push(removed);
      this.#removedIds.add(removed.queue);
    }
    while (from.remaining > 0) this.#retired.set(queueId(from.u48()), from.u48());
  }
}
