/**
 * A client with a prefetch gets new messages when its acknowledgements are committed, so a client that acknowledges at
 * once would wait for the log most of the time. Its node therefore requests more: as many messages as this client can
 * acknowledge in 20 ms, the surplus. They are parked on the node until the client has room. The client never has
 * more than its prefetch, and nothing is read ahead for a slow client.
 *
 * Parked messages go back to their positions, neither `redelivered` nor counted:
 *
 * - when the client has acknowledged nothing for some 50 ms, returns a message, cancels, or closes its channel;
 * - before a purge, so that it removes and counts them, too.
 *
 * Another consumer may then get them after later ones; with a single active consumer, the next one gets all of them in
 * order. If the node stops, they are `redelivered`, but not counted. If it fails, its shards do not know which messages its
 * clients have seen, so all of them are `redelivered` and count as one delivery.
 *
 * Only replicated queues that are no streams are read ahead, and not where a message on a node could do harm
 * (`mayReadAhead`):
 *
 * - in queues with `x-max-priority`, because a more urgent message may arrive in the meantime;
 * - in queues with message groups, a rate, a circuit breaker, a canary deployment or a shared limit, and for consumers
 *   with a priority, because the next message may be for another consumer, or for a later time;
 * - in queues with a delivery limit of 0, and for exclusive consumers of queues with any limit, because messages that
 *   are lost with the node would be dead-lettered although no client has seen them.
 */

import { Arena } from '../../../lib/arena.ts';
import { pause } from '../../../lib/clock.ts';
import type { QueueId } from '../../../lib/ids.ts';
import { consumerPriority } from '../../arguments/consumer-arguments.ts';
import type { ClusterGateway, HomeDelivery } from '../../gateway/gateway.ts';
import type { ConsumeRequest } from '../../port/broker.ts';
import type { QueueRecord } from '../../records/topology-records.ts';

/** The maximum time of work for which messages are sent ahead. */
const AHEAD_MS = 20;
/** The minimum of acknowledgements in `AHEAD_MS`. A slower client works on its messages, and others could process them meanwhile. */
const ACKNOWLEDGED_LEAST = 4;
/** A client that needs longer than this to acknowledge its whole prefetch would hardly be faster with more messages. */
const TURNOVER_MS_MAX = 100;
/** The minimum of acknowledgements between two measurements. */
const MEASURED_LEAST = 16;
/** A client counts as fast after this number of fast measurements in a row. */
const FAST_LEAST = 4;
/** If messages stay parked for this number of checks, `AHEAD_MS` apart, all are returned. This takes 40 to 60 ms. */
const CHECKS = 3;
/** After a request to give a queue's messages back, none are parked for this time, so that the purge that follows misses none. */
const BARRED_MS = 2_000;
/** A purge asks the nodes for this time, which outlasts a failover, and with this pause. Then it is refused. */
const ASKING_MS = 30_000;
const ASKING_PAUSE_MS = 100;

export function mayReadAhead(
  queue: QueueRecord,
  request: ConsumeRequest,
  settings: ClusterGateway['settings'],
): boolean {
  const hasNoPrefetch = request.autoAck || request.isCredited === true;
  if (hasNoPrefetch || queue.home.kind !== 'shard') return false;
  const { stream, deliveryLimit } = settings.of(queue);
  const scopes = settings.scopesOf(queue);
  const isPlain =
    stream === undefined && !(['order', 'group', 'pace', 'shared'] as const).some(scope => scopes.has(scope));
  const mayBeDeadLettered = deliveryLimit === 0 || (deliveryLimit !== undefined && request.exclusive);
  return isPlain && !mayBeDeadLettered && consumerPriority(request.arguments) === 0;
}

export interface CreditDependencies {
  monotonicMs(): number;
  after(delayMs: number, callback: () => void): void;
  /** Calls `giveBack` on all other nodes. Returns false if one does not answer. */
  readonly giveBackElsewhere: (queue: QueueId) => Promise<boolean>;
}

/** The parked messages of a node's consumers, and their memory. */
export class ParkedDeliveries {
  readonly memory = new Arena();
  readonly deps: CreditDependencies;
  /** Consumers that may have parked messages, or messages in flight. */
  readonly active = new Set<ReadAhead>();
  readonly #waiting = new Set<ReadAhead>();
  /** Messages that are being returned, by queue. Each promise resolves when the queue has them. */
  readonly #returning = new Map<QueueId, Set<Promise<void>>>();
  /** The time until which a queue is not read ahead, the earliest first. */
  readonly #barredUntilMs = new Map<QueueId, number>();
  /** The time of the next check. Undefined while nothing is parked. */
  #dueMs: number | undefined;

  constructor(deps: CreditDependencies) {
    this.deps = deps;
  }

  /** Resolves when all messages parked on this node are back in the queue. */
  async giveBack(queue: QueueId): Promise<void> {
    this.#bar(queue);
    for (const one of this.active) if (one.queue === queue) one.giveBack();
    await Promise.all(this.#returning.get(queue) ?? []);
  }

  #bar(queue: QueueId): void {
    const barred = this.#barredUntilMs;
    barred.delete(queue);
    for (const other of barred.keys()) {
      if (this.isBarred(other)) break;
      barred.delete(other);
    }
    barred.set(queue, this.deps.monotonicMs() + BARRED_MS);
  }

  isBarred(queue: QueueId): boolean {
    return this.deps.monotonicMs() < (this.#barredUntilMs.get(queue) ?? -Infinity);
  }

  /** Calls `giveBack` on all nodes, so that every consumer can get the messages. Returns false if a node did not answer. */
  async giveBackEverywhere(queue: QueueId): Promise<boolean> {
    const [, isBack] = await Promise.all([this.giveBack(queue), this.deps.giveBackElsewhere(queue)]);
    return isBack;
  }

  /**
   * Runs `purge` when all nodes have given back the messages of these queues, and keeps them from parking others until it has ended. During
   * a failover, both take as long as the election. Undefined: a node has not responded, and `purge` has not run.
   */
  async whileNoneParked<Purged>(queues: readonly QueueId[], purge: () => Promise<Purged>): Promise<Purged | undefined> {
    const { deps } = this;
    const areBack = async () => (await Promise.all(queues.map(queue => this.giveBackEverywhere(queue)))).every(Boolean);
    let hasEnded = false;
    const barAgain = (): void => {
      if (hasEnded) return;
      void areBack();
      deps.after(BARRED_MS / 2, barAgain);
    };
    deps.after(BARRED_MS / 2, barAgain);
    try {
      const deadlineMs = deps.monotonicMs() + ASKING_MS;
      while (!(await areBack())) {
        if (deps.monotonicMs() >= deadlineMs) return undefined;
        await pause(deps, ASKING_PAUSE_MS);
      }
      return await purge();
    } finally {
      hasEnded = true;
    }
  }

  /** Registers a return to a queue. The returned function must be called when the queue has the messages. */
  returning(queue: QueueId): () => void {
    const { promise: back, resolve: isBack } = Promise.withResolvers<void>();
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
    this.#dueMs = this.deps.monotonicMs() + AHEAD_MS;
    this.deps.after(AHEAD_MS, () => this.#check(this.#dueMs!));
  }

  #check(dueMs: number): void {
    // If the event loop was blocked, acknowledgements may still be unread.
    const isLate = this.deps.monotonicMs() > dueMs + AHEAD_MS;
    for (const one of this.#waiting) if (!one.check(isLate)) this.#waiting.delete(one);
    this.#dueMs = undefined;
    if (this.#waiting.size > 0) this.#plan();
  }
}

/** The messages beyond the prefetch of one client: how many it can use, and those that are parked. */
export class ReadAhead {
  readonly queue: QueueId;
  /** Returns everything that has not been sent to the client. */
  readonly giveBack: () => void;
  readonly #node: ParkedDeliveries;
  /** Whether more messages than the client's prefetch may be parked or in flight. */
  isActive = false;
  /** The number of messages to request beyond the prefetch. */
  surplus = 0;

  /** The time of the last measurement of the client's speed, and what has happened since. */
  #measuredMs: number;
  #acknowledged = 0;
  #waitedMs = 0;
  #wasStarved = false;
  /** The number of measurements in a row in which the client was fast. */
  #fast = 0;
  /** The time since which the client has had no message. */
  #idleSinceMs: number | undefined;
  /** The time in which Nagle's algorithm may have delayed the client's acknowledgements. */
  #heldSinceMs: number | undefined;
  #heldUntilMs: number | undefined;
  /** Whether the client's last acknowledgements arrived together. */
  #wereTogether = false;

  /** Parked deliveries: those in `#front` from `#at` on come first, and then those in `#back`. */
  #front: HomeDelivery[] = [];
  #at = 0;
  #back: HomeDelivery[] = [];
  #checks = 0;
  /** The last parked delivery when the checks began. */
  #through = 0;

  constructor(node: ParkedDeliveries, queue: QueueId, giveBack: () => void) {
    this.queue = queue;
    this.giveBack = giveBack;
    this.#node = node;
    this.#measuredMs = node.deps.monotonicMs();
    this.#idleSinceMs = this.#measuredMs;
  }

  // ---- How many messages the client can use ----

  /** Called when a message is sent to the client. */
  sent(): void {
    if (this.#idleSinceMs !== undefined) {
      this.#waitedMs += this.#node.deps.monotonicMs() - this.#idleSinceMs;
      this.#idleSinceMs = undefined;
    } else if (this.#heldSinceMs !== undefined) this.#heldUntilMs ??= this.#node.deps.monotonicMs();
  }

  /**
   * `isIdle`: the client has no message left. `isStarved`: it had its whole prefetch, and has less now. With Nagle's algorithm, such a
   * client may be idle, too, because its next acknowledgements wait for data from the server. Returns whether the surplus has changed.
   */
  acknowledged(count: number, prefetch: number, isIdle: boolean, isStarved: boolean): boolean {
    this.#acknowledged += count;
    this.#wasStarved ||= isStarved;
    // A client that processes messages acknowledges them one by one.
    const areTogether = count > 1;
    if (this.#heldUntilMs !== undefined && (areTogether || this.#wereTogether)) {
      this.#waitedMs += this.#heldUntilMs - this.#heldSinceMs!;
    }
    this.#wereTogether = areTogether;
    this.#heldSinceMs = isStarved && !isIdle ? this.#node.deps.monotonicMs() : undefined;
    this.#heldUntilMs = undefined;
    const isEnough = this.#acknowledged >= Math.max(prefetch, MEASURED_LEAST);
    if (!isEnough && !isIdle) return false;
    const nowMs = this.#node.deps.monotonicMs();
    if (isIdle) this.#idleSinceMs = nowMs;
    const tookMs = nowMs - this.#measuredMs;
    if (!isEnough || tookMs < AHEAD_MS) return false;
    const before = this.surplus;
    this.surplus = this.#nextSurplus(tookMs, prefetch);
    this.#measuredMs = nowMs;
    this.#acknowledged = 0;
    this.#waitedMs = 0;
    this.#wasStarved = false;
    if (this.surplus === before) return false;
    this.isActive = true;
    this.#node.active.add(this);
    return true;
  }

  /** The surplus doubles while a fast client has to wait for messages, up to what it can acknowledge in `AHEAD_MS`. */
  #nextSurplus(tookMs: number, prefetch: number): number {
    const before = this.surplus;
    const usable = Math.floor((this.#acknowledged * AHEAD_MS) / Math.max(tookMs - this.#waitedMs, 1));
    const isFast = usable >= (before > 0 ? ACKNOWLEDGED_LEAST / 2 : ACKNOWLEDGED_LEAST);
    this.#fast = isFast ? this.#fast + 1 : 0;
    if (this.#fast < FAST_LEAST || this.#node.isBarred(this.queue)) return 0;
    const hasWaited = this.#waitedMs > 0 || this.#wasStarved;
    const isShort = hasWaited && (tookMs * prefetch) / this.#acknowledged <= TURNOVER_MS_MAX;
    const next = Math.min(usable, isShort ? Math.max(2 * before, prefetch) : before);
    // Small changes are not worth a command.
    return next >= before * 1.5 || next <= before / 4 ? next : before;
  }

  // ---- Parked messages ----

  /** The number of the first parked delivery. */
  get firstParked(): number | undefined {
    return (this.#front[this.#at] ?? this.#back[0])?.number;
  }

  park({ number, deliveryCount, offset, content, more }: HomeDelivery): void {
    if (this.firstParked === undefined) {
      this.#checks = 0;
      this.#through = number;
      this.#node.watch(this);
    }
    const { memory } = this.#node;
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

  /** Gives the messages back if they have been parked for too long. Returns false if no further checks are needed. */
  check(isLate: boolean): boolean {
    if (this.firstParked === undefined) return false;
    if (!isLate && this.firstParked > this.#through) {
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
    this.isActive = false;
    this.#node.active.delete(this);
    this.#fast = 0;
    this.surplus = 0;
  }
}

export function releaseCopy({ content, more }: HomeDelivery): void {
  Arena.release(content);
  for (const part of more) Arena.release(part);
}
