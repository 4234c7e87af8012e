import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import type { GroupId, QueueId } from '../../lib/ids.ts';
import { added, block, list, map, number, record, type ValueOf } from '../../lib/layout.ts';
import type { PageKey } from '../../raft/checkpoint.ts';
import { PageKind, StatePage } from '../pages/checkpoint-pages.ts';
import type { RemovedName } from '../pages/tombstones.ts';

const queue = number<QueueId>('u48');
/** `state`: the complete state of the queue: see `rules/moving/moving.ts`. */
const departure = record({ queue, to: number<GroupId>('u32'), state: block() });
/** A queue that is moving to another shard. */
export type Departure = ValueOf<typeof departure>;

const page = record({
  underWay: list('u32', departure),
  arrived: map('u32', queue, number('u48')),
  /** Missing if there are none. */
  sealed: added(map('u32', queue, number('u32'))),
});

/** The messages and dead letters that a queue has left in this shard. */
export interface LeftPartition {
  readonly queue: QueueId;
  /** The number of the move. The queue may have moved again since group 0 has ended this partition. */
  readonly move: number;
  readonly left: 'messages' | 'letters' | undefined;
}

/**
 * Queues that have left this shard (R33). The shard keeps the state of such a queue until group 0 says that the queue is in the other
 * shard, so the next leader can continue the move. Then it remembers the queue until all nodes know the new shard. One page of the
 * checkpoint, after the first queue has left.
 */
export class Departures extends StatePage {
  readonly pageKey: PageKey = { space: 0, kind: PageKind.departures, number: 0 };
  /** Whether a queue has ever left this shard. */
  isUsed = false;
  readonly #inProgress = new Map<QueueId, Departure>();
  /** By queue: the index of group 0's log since which it is in the other shard. Ascending. */
  readonly #arrived = new Map<QueueId, number>();
  /** Queues that have left messages here (see `QueueState.isSealed`), and the numbers of the moves that did. */
  readonly sealed = new Map<QueueId, number>();

  get size(): number {
    return this.#inProgress.size + this.#arrived.size;
  }

  has(queue: QueueId): boolean {
    return this.#inProgress.has(queue) || this.#arrived.has(queue);
  }

  underWay(): IterableIterator<Departure> {
    return this.#inProgress.values();
  }

  isUnderWay(queue: QueueId): boolean {
    return this.#inProgress.has(queue);
  }

  /** Whether a client session that has applied group 0 up to `topologyIndex` knows that the queue has left. Only such a session may bring it back. */
  isKnownBy(queue: QueueId, topologyIndex: number): boolean {
    return !this.#inProgress.has(queue) && (this.#arrived.get(queue) ?? 0) <= topologyIndex;
  }

  returned(queue: QueueId): void {
    this.#arrived.delete(queue);
  }

  add(departure: Departure): void {
    this.isUsed = true;
    this.#arrived.delete(departure.queue);
    this.#inProgress.set(departure.queue, departure);
  }

  arrived(queue: QueueId, topologyIndex: number): void {
    if (this.#inProgress.delete(queue)) this.#arrived.set(queue, topologyIndex);
  }

  /** Called when the last message of a sealed queue has left. Nodes that have applied group 0 up to `topologyIndex` know that. */
  unsealed(queue: QueueId, topologyIndex: number): void {
    this.sealed.delete(queue);
    this.#arrived.delete(queue);
    this.#arrived.set(queue, topologyIndex);
  }

  /** Removes and returns the departures that all client sessions know. These have applied group 0 up to `topologyIndexMin`. */
  prune(topologyIndexMin: number): RemovedName[] {
    const pruned: RemovedName[] = [];
    for (const [queue, topologyIndex] of this.#arrived) {
      if (topologyIndex > topologyIndexMin) continue;
      this.#arrived.delete(queue);
      pruned.push({ queue, topologyIndex });
    }
    return pruned;
  }

  canPrune(topologyIndexMin: number): boolean {
    for (const topologyIndex of this.#arrived.values()) if (topologyIndex <= topologyIndexMin) return true;
    return false;
  }

  encode(out: ByteWriter): void {
    const sealed = this.sealed.size === 0 ? undefined : this.sealed;
    page.write(out, { underWay: [...this.#inProgress.values()], arrived: this.#arrived, sealed });
  }

  decode(from: ByteReader): void {
    const { underWay, arrived, sealed } = page.read(from);
    this.isUsed = true;
    for (const departure of underWay) this.add(departure);
    for (const [queue, topologyIndex] of arrived) this.#arrived.set(queue, topologyIndex);
    for (const [queue, move] of sealed ?? []) this.sealed.set(queue, move);
  }
}
