import { Arena } from '../../lib/arena.ts';
import type { QueueId } from '../../lib/ids.ts';
import type { HomeDelivery } from '../gateway/gateway.ts';
import { AHEAD_MS, ClientPace } from './client-pace.ts';

/**
 * A client with a prefetch gets new messages when its acknowledgements are committed, so a client that acknowledges at
 * once would wait for the log most of the time. Its node therefore requests more: as many messages as this client can
 * acknowledge in 20 ms (`client-pace.ts`). They are parked on the node until the client has room. The client never has
 * more than its prefetch, and nothing is read ahead for a slow client.
 *
 * Parked messages go back to their old places, neither `redelivered` nor counted:
 *
 * - when the client has acknowledged nothing for some 50 ms, returns a message, cancels, or closes its channel;
 * - before a purge, so that it removes and counts them, too.
 *
 * Another consumer may then get them after later ones; with a single active consumer, the next one gets all of them in
 * order. If the node stops, they are `redelivered`, but not counted. If it fails, its shards do not know which messages its
 * clients have seen, so all of them are `redelivered` and count as one delivery.
 *
 * Only replicated queues that are no streams are read ahead, and not where a message on a node would be in the wrong
 * place (`consumer-options.ts`):
 *
 * - in queues with `x-max-priority`, because a more urgent message may arrive in the meantime;
 * - in queues with message groups, a rate, a circuit breaker, shares for releases or a shared limit, and for consumers
 *   with a priority, because the next message may be for another consumer, or for a later time;
 * - in queues with a delivery limit of 0, and for exclusive consumers of queues with any limit, because messages that
 *   are lost with the node would be dead-lettered although no client has seen them.
 */

/** If messages stay parked for this number of checks, `AHEAD_MS` apart, all are returned. This takes 40 to 60 ms. */
const CHECKS = 3;

export interface ReadAheadClock {
  monotonicMs(): number;
  after(delayMs: number, callback: () => void): void;
}

export interface ParkedDeliveriesDeps extends ReadAheadClock {
  /** Calls `giveBack` on all other nodes. Returns false if one does not answer. */
  readonly giveBackElsewhere: (queue: QueueId) => Promise<boolean>;
}

/** The parked messages of a node's consumers, and their memory. */
export class ParkedDeliveries {
  readonly memory = new Arena();
  readonly clock: ReadAheadClock;
  readonly #giveBackElsewhere: (queue: QueueId) => Promise<boolean>;
  /** Consumers that may have parked messages, or messages on their way. */
  readonly open = new Set<ReadAhead>();
  readonly #waiting = new Set<ReadAhead>();
  /** Messages that are being returned, by queue. Each promise resolves when the queue has them. */
  readonly #returning = new Map<QueueId, Set<Promise<void>>>();
  /** The time of the next check. Undefined while nothing is parked. */
  #dueMs: number | undefined;

  constructor(deps: ParkedDeliveriesDeps) {
    this.clock = deps;
    this.#giveBackElsewhere = deps.giveBackElsewhere;
  }

  /** Resolves when all messages parked on this node are back in the queue. */
  async giveBack(queue: QueueId): Promise<void> {
    for (const one of this.open) if (one.queue === queue) one.giveBack();
    await Promise.all(this.#returning.get(queue) ?? []);
  }

  /** Calls `giveBack` on all nodes, so that every consumer can get the messages. Returns false if a node did not answer. */
  async giveBackEverywhere(queue: QueueId): Promise<boolean> {
    const [, isBack] = await Promise.all([this.giveBack(queue), this.#giveBackElsewhere(queue)]);
    return isBack;
  }

  /** Registers a return to a queue. The returned function must be called when the queue has the messages. */
  returning(queue: QueueId): () => void {
    let isBack = (): void => {};
    const back = new Promise<void>(resolve => {
      isBack = resolve;
    });
    const others = this.#returning.get(queue) ?? new Set();
    this.#returning.set(queue, others.add(back));
    return () => {
      others.delete(back);
      if (others.size === 0) this.#returning.delete(queue);
      isBack();
    };
  }

  watch(one: ReadAhead): void {
    this.#waiting.add(one);
    if (this.#dueMs === undefined) this.#plan();
  }

  #plan(): void {
    this.#dueMs = this.clock.monotonicMs() + AHEAD_MS;
    this.clock.after(AHEAD_MS, () => this.#check(this.#dueMs!));
  }

  #check(dueMs: number): void {
    // If the event loop was blocked, acknowledgements may still be unread.
    const isLate = this.clock.monotonicMs() > dueMs + AHEAD_MS;
    for (const one of this.#waiting) if (!one.check(isLate)) this.#waiting.delete(one);
    this.#dueMs = undefined;
    if (this.#waiting.size > 0) this.#plan();
  }
}

/** The messages beyond the prefetch of one fast client. */
export class ReadAhead {
  readonly queue: QueueId;
  /** Returns everything that has not been sent to the client. */
  readonly giveBack: () => void;
  readonly pace: ClientPace;
  readonly #parked: ParkedDeliveries;
  /** Parked deliveries: those in `#front` from `#at` on come first, and then those in `#back`. */
  #front: HomeDelivery[] = [];
  #at = 0;
  #back: HomeDelivery[] = [];
  #checks = 0;
  /** The last parked delivery when the checks began. */
  #through = 0;
  #isOpen = false;

  constructor(parked: ParkedDeliveries, queue: QueueId, giveBack: () => void) {
    this.queue = queue;
    this.giveBack = giveBack;
    this.#parked = parked;
    this.pace = new ClientPace(() => parked.clock.monotonicMs());
  }

  /** Whether more messages than the client's prefetch may be on their way. */
  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** The number of the first parked delivery. */
  get first(): number | undefined {
    return (this.#front[this.#at] ?? this.#back[0])?.number;
  }

  /** See `ClientPace`. */
  acknowledged(count: number, prefetch: number, isIdle: boolean, isStarved: boolean): boolean {
    const hasChanged = this.pace.acknowledged(count, prefetch, isIdle, isStarved);
    if (hasChanged) {
      this.#isOpen = true;
      this.#parked.open.add(this);
    }
    return hasChanged;
  }

  park({ number, deliveryCount, offset, content, more }: HomeDelivery): void {
    if (this.first === undefined) {
      this.#checks = 0;
      this.#through = number;
      this.#parked.watch(this);
    }
    const { memory } = this.#parked;
    const copies = { content: memory.copy(content), more: more.map(part => memory.copy(part)) };
    this.#back.push({ number, deliveryCount, offset, ...copies });
  }

  /** Returns the first parked delivery, whose memory the caller gives back with `releaseCopy`. */
  takeFirst(): HomeDelivery {
    if (this.#at === this.#front.length) {
      this.#front = this.#back;
      this.#back = [];
      this.#at = 0;
    }
    return this.#front[this.#at++]!;
  }

  /** Returns false if no further checks are needed. */
  check(isLate: boolean): boolean {
    if (this.first === undefined) return false;
    if (!isLate && this.first > this.#through) {
      this.#through = (this.#back.at(-1) ?? this.#front.at(-1)!).number;
      this.#checks = 1;
      return true;
    }
    if (isLate || ++this.#checks < CHECKS) return true;
    this.giveBack();
    return false;
  }

  /** Removes all parked deliveries. Nothing more is requested until the client is fast again. */
  end(): void {
    this.#front.slice(this.#at).forEach(releaseCopy);
    this.#back.forEach(releaseCopy);
    this.#front = [];
    this.#back = [];
    this.#at = 0;
    this.#isOpen = false;
    this.#parked.open.delete(this);
    this.pace.reset();
  }
}

export function releaseCopy({ content, more }: HomeDelivery): void {
  Arena.release(content);
  for (const part of more) Arena.release(part);
}
