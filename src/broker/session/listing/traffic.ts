import { isQuorumQueue, isStream } from '../../arguments/queue-type.ts';
import type { QueueRecord } from '../../records/topology-records.ts';

export type QueueKind = 'classic' | 'quorum' | 'stream';

export const queueKind = ({ arguments: table }: Pick<QueueRecord, 'arguments'>): QueueKind =>
  isStream(table) ? 'stream' : isQuorumQueue(table) ? 'quorum' : 'classic';

/** Messages from queues of one kind. A mutable object, because it changes with every message. */
export class TakenTraffic {
  delivered = 0;
  deliveredAutoAck = 0;
  got = 0;
  gotAutoAck = 0;
  gotNothing = 0;
  redelivered = 0;
  acknowledged = 0;
}

/** The traffic of one session, for all kinds of queues together. */
export type ChannelTraffic = Pick<Traffic, 'published' | 'confirmed' | 'dropped' | 'returned'> &
  Pick<TakenTraffic, keyof TakenTraffic>;

/** The messages of one session, or of all sessions of a protocol. */
export class Traffic {
  published = 0;
  /** Published messages with a confirm. */
  toConfirm = 0;
  /** The number of queues that the messages entered in total. */
  routed = 0;
  confirmed = 0;
  /** Messages that reached no queue. Their publishers did not learn of it. */
  dropped = 0;
  /** The dropped messages that `warren status` reports. */
  lost = 0;
  /** Messages that reached no queue. Their publishers learned of it. */
  returned = 0;
  readonly taken = new Map<QueueKind, TakenTraffic>();

  takenFrom(kind: QueueKind): TakenTraffic {
    let taken = this.taken.get(kind);
    if (taken === undefined) {
      taken = new TakenTraffic();
      this.taken.set(kind, taken);
    }
    return taken;
  }

  /** Counters above 0. */
  row(): Partial<ChannelTraffic> {
    const { published, confirmed, dropped, returned } = this;
    const taken = new TakenTraffic();
    for (const one of this.taken.values()) addTaken(taken, one);
    const counts = Object.entries({ published, confirmed, dropped, returned, ...taken });
    return Object.fromEntries(counts.filter(([, count]) => count > 0));
  }

  add(other: Traffic): void {
    this.published += other.published;
    this.toConfirm += other.toConfirm;
    this.routed += other.routed;
    this.confirmed += other.confirmed;
    this.dropped += other.dropped;
    this.lost += other.lost;
    this.returned += other.returned;
    for (const [kind, taken] of other.taken) addTaken(this.takenFrom(kind), taken);
  }
}

function addTaken(sum: TakenTraffic, taken: TakenTraffic): void {
  for (const count of Object.keys(taken) as (keyof TakenTraffic)[]) sum[count] += taken[count];
}
