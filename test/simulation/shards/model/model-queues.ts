import type { QueueId } from '../../../../src/lib/ids.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import { type FailedAttempt, normalizeReason } from '../../../../src/message/failure-reason.ts';
import { Settlement } from '../../../../src/queue/commands/commands.ts';
import type { ConsumerAddress } from '../../../../src/queue/commands/effects.ts';
import { historyId } from '../../../../src/queue/commands/histories.ts';
import { SUSPECT_CRASHES } from '../../../../src/queue/commands/limits.ts';
import { NO_TERMS, type SettleTerms } from '../../../../src/queue/commands/settle-terms.ts';
import { DayTimes } from '../../../../src/queue/pages/day-times.ts';
import type { PastAttempt } from '../../../../src/queue/rules/failing/failures.ts';
import { countsAsAttempt, pauseMsOf } from '../../../../src/queue/rules/failing/retry-pause.ts';
import type { MessageCounters } from '../../../../src/queue/state/shard-state.ts';
import { excusesNothing, isHalfOpen, isHeldBack, judge, trialists } from './model-circuits.ts';
import { ModelCommands } from './model-commands.ts';
import { ModelDeadLetters } from './model-dead-letters.ts';
import { delay, firstSuspect, waits } from './model-delays.ts';
import { ModelEndings } from './model-endings.ts';
import { forgetPurgedIds, isOutdated } from './model-ids.ts';
import { available, beginTurns, isInTime, noteRates, noteTurn } from './model-message-groups.ts';
import { nextFor } from './model-needs.ts';
import { bytesOfNotes, settleStackTrace } from './model-notes.ts';
import { hasPermit, usePermit } from './model-permits.ts';
import { ModelPublishers } from './model-publishers.ts';
import { ModelPublishes } from './model-publishes.ts';
import { forgetResultOf, removeResults } from './model-results.ts';
import { ModelReturns } from './model-returns.ts';
import { isPseudo, type ModelConsumer, type ModelListener, type ModelMessage, type ModelQueue } from './model-state.ts';
import { deliverable, isStream } from './model-streams.ts';
import { ModelTombstones } from './model-tombstones.ts';
import { beginTotals, countRemoved } from './model-totals.ts';
import { endTracked } from './model-tracking.ts';
import { canTake, isConsuming, isDelayed, nextReader, takeTurn } from './model-turns.ts';

/** The attempt at a message that was lost with this consumer. */
const lostWith = ({ worker, tag }: ModelConsumer, version: number): FailedAttempt => ({
  worker: version >= VERSIONS.runtimes ? worker || tag : '',
  reason: 'consumer disconnected',
});

/** Tests have too few different reasons to make a queue leave out their numbers. */
const pastAttempt = ({ worker, reason }: FailedAttempt, timeMs: number, version: number): PastAttempt => ({
  worker,
  reason: version >= VERSIONS.v2_0_0 ? reason : normalizeReason(reason),
  timeMs: Math.max(1, Math.floor(timeMs / 1_000)) * 1_000,
});

/** A graceful shutdown is a failure of a suspect, and of a message that cannot become one, but never if this consumer has saved progress. */
function endOf({ isExclusive }: ModelConsumer, { losses, hasProgressed }: ModelMessage): Settlement {
  if (hasProgressed) return Settlement.spared;
  return isExclusive || losses >= SUSPECT_CRASHES ? Settlement.lost : Settlement.ended;
}

/** Queues, their messages and their consumers, one message at a time. */
export class ModelQueues {
  readonly all = new Map<QueueId, ModelQueue>();
  readonly tombstones = new ModelTombstones();
  readonly returns = new ModelReturns(this);
  readonly publishes = new ModelPublishes(this);
  readonly commands = new ModelCommands(this);
  readonly endings = new ModelEndings(this);
  readonly counters: MessageCounters = {
    enqueued: 0,
    ready: 0,
    resting: 0,
    checkedOut: 0,
    settled: 0,
    purged: 0,
    deleted: 0,
    discarded: 0,
    expired: 0,
    dead: 0,
    deadLettered: 0,
    cycled: 0,
    ignoredSettlements: 0,
  };
  readonly deadLetters: ModelDeadLetters;
  readonly known = new ModelPublishers();
  /** The highest term whose permits for shared limits were accepted. */
  permitTerm = 0;
  /** How the machine behaves. */
  version: number;
  readonly listener: ModelListener;
  /** The current entry: its index, its shard time, consumers that must learn that their queue is gone, and deleted queues. */
  index = 0;
  timeMs = 0;
  /** Messages that leave now leave together with those of earlier entries. */
  isBehindLate = false;
  /** `test/simulation/nodes/times-of-day.test.ts` checks the conversions themselves. */
  readonly dayTimes = new DayTimes();
  cancelled: ConsumerAddress[] = [];
  deleted: QueueId[] = [];

  constructor(listener: ModelListener, deadLettersMax: number, version: number) {
    this.listener = listener;
    this.deadLetters = new ModelDeadLetters(deadLettersMax, this);
    this.version = version;
  }

  /** Returns the first message that may be handed out: it has not expired, or its expiry waits for room. */
  front(queue: ModelQueue): ModelMessage | undefined {
    const [first] = available(queue, this.timeMs);
    if (first === undefined || this.deadLetters.mayExpire(queue)) return first;
    // Before 1.1.0, the first message to expire decided for a front that expires now.
    const [deciding] =
      this.version < VERSIONS.v1_1_0 && first.expiryMs === this.timeMs
        ? queue.ready.toSorted((a, b) => a.expiryMs - b.expiryMs || a.place - b.place)
        : [first];
    return this.endings.isUndeliverable(deciding!) ? undefined : first;
  }

  /** A message that could be handed out and a consumer that could take it; undefined if there is no such pair. */
  unserved(): { readonly queue: ModelQueue; readonly consumer: ModelConsumer } | undefined {
    for (const queue of this.all.values()) {
      const [halfOpen] = this.trialists(queue);
      const consumer = halfOpen ?? queue.consumers.find(one => canTake(one) && this.offered(queue, one) !== undefined);
      if (consumer !== undefined) return { queue, consumer };
    }
    return undefined;
  }

  /** Whether the consumers of the queue wait for dead letters to leave, or for unseen messages to return. */
  holdsBack(queue: ModelQueue): boolean {
    return this.deadLetters.holdsBack(queue) || this.returns.holdsBack(queue);
  }

  /** Whether the rate of the queue lets a message go. */
  mayGo(queue: ModelQueue): boolean {
    return queue.config.rate === undefined || (!this.isBehindLate && isInTime(queue, queue.config.rate, this.timeMs));
  }

  /** Whether only earlier entries hold messages back. */
  isOnlyLate(queue: ModelQueue): boolean {
    const { rate } = queue.config;
    return rate !== undefined && this.isBehindLate && isInTime(queue, rate, this.timeMs);
  }

  /** Returns the message that the consumer gets if it is its turn. */
  offered(queue: ModelQueue, consumer: ModelConsumer, isPermitted = hasPermit(queue)): ModelMessage | undefined {
    if (queue.isPaused || this.holdsBack(queue) || !this.mayGo(queue) || !isPermitted) return undefined;
    const isFree = !isHeldBack(queue, consumer) && queue.ring.includes(consumer);
    const suspect = isFree ? firstSuspect(queue, consumer) : undefined;
    if (suspect !== undefined) return suspect;
    if (isHeldBack(queue, consumer)) return undefined;
    return isStream(queue) ? deliverable(queue, consumer) : nextFor(queue, consumer, this.front(queue), this.timeMs);
  }

  /** Who is served next, if anybody. Those who cannot take a message any more lose their turn; those who have read all of a stream wait. */
  next(queue: ModelQueue): ModelConsumer | undefined {
    if (isStream(queue)) return nextReader(queue);
    const free = queue.ring.find(
      one => canTake(one) && !isHeldBack(queue, one) && firstSuspect(queue, one) !== undefined,
    );
    if (free !== undefined) return free;
    const isReserved = (one: ModelConsumer): boolean => canTake(one) && this.offered(queue, one) !== undefined;
    if (this.front(queue) === undefined && queue.ring.some(isReserved)) return queue.ring.find(isReserved);
    while (queue.ring.length > 0 && (!canTake(queue.ring[0]!) || isHalfOpen(queue, queue.ring[0]!))) queue.ring.shift();
    return queue.ring[0];
  }

  /** Makes the consumer that got a message the last one of its priority. */
  rotate(queue: ModelQueue, consumer: ModelConsumer): void {
    queue.ring = queue.ring.filter(other => other !== consumer);
    takeTurn(queue.ring, consumer);
  }

  /** Perhaps it can take a message now: its turn comes after all others of its priority. */
  offer(consumer: ModelConsumer): void {
    const ring = consumer.queue?.ring;
    if (canTake(consumer) && ring?.includes(consumer) === false) takeTurn(ring, consumer);
  }

  /** Consumers of which one gets a message as a probe now. */
  trialists(queue: ModelQueue, isPermitted = hasPermit(queue)): readonly ModelConsumer[] {
    return this.mayGo(queue) && isPermitted && !this.holdsBack(queue)
      ? trialists(queue, this.front(queue), this.timeMs)
      : [];
  }

  /** Whether the queue would deliver a message if it had a permit. */
  needsPermit(queue: ModelQueue): boolean {
    const isReady = (one: ModelConsumer): boolean => canTake(one) && this.offered(queue, one, true) !== undefined;
    return !hasPermit(queue) && (this.trialists(queue, true).length > 0 || queue.consumers.some(isReady));
  }

  handOut(queue: ModelQueue, consumer: ModelConsumer, message: ModelMessage): number {
    noteRates(queue, message, this.timeMs);
    usePermit(queue);
    return this.handOutMessage(queue, consumer, message);
  }

  handOutMessage(queue: ModelQueue, consumer: ModelConsumer, message: ModelMessage): number {
    const number = ++consumer.last;
    consumer.bytes += message.bytes + bytesOfNotes(message.notes);
    consumer.held.set(number, message);
    message.handedOutMs = this.timeMs;
    queue.totals[isPseudo(consumer) ? 'got' : 'delivered']++;
    if (isStream(queue)) consumer.cursor = message.place + 1;
    else {
      const isSuspect = queue.suspects.includes(message);
      const { deliveryLimit } = queue.config;
      if (consumer.state !== 'operator' && isSuspect && deliveryLimit !== undefined) {
        consumer.suspect = message;
        consumer.isAlone = message.attempts - message.pardons >= deliveryLimit;
      } else if (consumer.state !== 'operator') message.losses = Math.min(message.losses, SUSPECT_CRASHES - 1);
      if (isSuspect) queue.suspects.splice(queue.suspects.indexOf(message), 1);
      else queue.ready.splice(queue.ready.indexOf(message), 1);
      this.counters.ready--;
      this.counters.checkedOut++;
      noteTurn(queue, message);
    }
    this.listener.handedOut(message, consumer, number);
    return number;
  }

  settleRange(consumer: ModelConsumer, how: Settlement, first: number, last: number, terms = NO_TERMS): void {
    const holdsAny = [...consumer.held.keys()].some(number => number >= first && number <= last);
    if (holdsAny) this.returns.settle(consumer, how, first, last, terms);
    else this.counters.ignoredSettlements++;
  }

  /** The consumer does not hold the message any more. */
  end(consumer: ModelConsumer, asked: Settlement, number: number, terms: SettleTerms): void {
    const message = consumer.held.get(number)!;
    const told = asked === Settlement.ended ? endOf(consumer, message) : asked;
    consumer.held.delete(number);
    const { totals, config } = consumer.queue!;
    if (consumer.suspect === message) {
      Object.assign(consumer, { suspect: undefined, isAlone: false });
      if (told === Settlement.unseen && config.rate !== undefined && this.version >= VERSIONS.v1_1_0)
        consumer.queue!.nextMs = Math.max(0, consumer.queue!.nextMs - 1_000 / config.rate.perSecond);
    }
    const { deliveryLimit = Number.POSITIVE_INFINITY } = config;
    const isLast = countsAsAttempt(config, told) && message.attempts - message.pardons >= deliveryLimit;
    const isGone = [Settlement.settle, Settlement.taken, Settlement.moved, Settlement.neutral].some(
      one => one === told,
    );
    const failure = isGone && this.version >= VERSIONS.v72 ? terms.attempt : undefined;
    const judged = judge(consumer, message, failure ? Settlement.failed : told, isLast && !isGone, isGone, this.timeMs);
    const how = isGone || excusesNothing(consumer.queue!, this.version) ? told : judged;
    message.hasProgressed = false;
    message.wasLost ||= how === Settlement.lost || how === Settlement.ended;
    const isSkipped = told === Settlement.neutral && !failure && message.isCancelled && this.version >= VERSIONS.v74;
    const isDone = isGone && !isSkipped;
    const departure = isDone ? 'settled' : 'discarded';
    const isReturned = !isDone && how !== Settlement.discard;
    if (isStream(consumer.queue!)) {
      if (!isReturned) totals.settled++;
      this.listener.letGo(message, isReturned ? 'returned' : departure, consumer, number);
      return;
    }
    this.counters.checkedOut--;
    const isLost = how === Settlement.lost && this.version >= VERSIONS.failureReasons;
    const attempt = isLost ? lostWith(consumer, this.version) : terms.attempt;
    const hasFailed = how !== Settlement.unseen && countsAsAttempt(config, how);
    const { timeMs } = this;
    const isReplaced = isReturned && isOutdated(consumer.queue!, message);
    if ((message.isCancelled && !isDone) || isReplaced) {
      if (how === Settlement.unseen) consumer.bytes -= message.bytes + bytesOfNotes(message.notes);
      this.counters.purged++;
      countRemoved(consumer.queue!, 1, message.isCancelled, this.version);
      endTracked(consumer.queue!, message, message.isCancelled ? 'cancelled' : 'replaced', timeMs, {
        consumer,
        version: this.version,
      });
      this.listener.departed(message, isReplaced ? 'replaced' : 'purged', consumer, number);
      return;
    }
    if (isReturned && (!hasFailed || message.attempts - message.pardons < deliveryLimit)) {
      if (how === Settlement.unseen) consumer.bytes -= message.bytes + bytesOfNotes(message.notes);
      else {
        message.attempts++;
        if (!hasFailed) message.pardons++;
        if ((how === Settlement.lost || how === Settlement.ended) && !consumer.isExclusive) {
          const isLastChance = message.attempts - message.pardons >= deliveryLimit;
          message.losses = isLastChance ? SUSPECT_CRASHES : Math.min(message.losses + 1, SUSPECT_CRASHES);
        }
        totals.returned++;
      }
      if (attempt !== undefined) message.failure = pastAttempt(attempt, this.timeMs, this.version);
      settleStackTrace(message, attempt !== undefined);
      forgetResultOf(this, consumer.queue!, message);
      this.#comeBack(consumer.queue!, message, how, terms.pauseMs);
      this.listener.returned(message, consumer, number);
      return;
    }
    if (!isDone) {
      const reason = isReturned ? 'delivery_limit' : 'rejected';
      if (attempt?.reason) settleStackTrace(message, true);
      // A reason that was given earlier counts, if this time there is none.
      if (attempt !== undefined) {
        message.failure = { ...attempt, reason: attempt.reason || (message.failure?.reason ?? ''), timeMs: 0 };
      }
      this.endings.giveUp(consumer.queue!, message, reason, 'discarded', consumer, number, attempt);
      return;
    }
    const end = how === Settlement.moved ? 'moved' : how === Settlement.taken ? 'delivered' : 'done';
    endTracked(consumer.queue!, message, failure ? 'rejected' : end, timeMs, {
      consumer,
      attempt: failure,
      version: this.version,
    });
    this.counters[departure]++;
    totals[how === Settlement.moved ? 'moved' : 'settled']++;
    this.listener.departed(message, departure, consumer, number);
  }

  /** The queue or the consumer may want a delay before the next delivery. */
  #comeBack(queue: ModelQueue, message: ModelMessage, how: Settlement, askedMs: number): void {
    const failures = message.attempts - message.pardons;
    const isAsked = askedMs > 0 || how === Settlement.postponed;
    const ownMs = isAsked ? askedMs : pauseMsOf(queue.config, how, failures, message.place);
    const pauseMs = Math.max(how === Settlement.unseen ? 0 : ownMs, message.delayedAgainUntilMs - this.timeMs);
    message.delayedAgainUntilMs = 0;
    if ((pauseMs > 0 || message.deferral !== undefined) && message.expiryMs > this.timeMs) {
      delay(queue, message, this.timeMs + pauseMs, this.counters);
      return;
    }
    this.counters.ready++;
    waits(queue, message, this.timeMs);
  }

  raiseVersion(version: number): void {
    const hadTotals = this.version >= VERSIONS.queueTotals;
    this.version = Math.max(this.version, version);
    if (hadTotals || this.version < VERSIONS.queueTotals) return;
    for (const queue of this.all.values()) beginTotals(queue, this.deadLetters.waiting(queue.id));
  }

  addConsumer(consumer: ModelConsumer): void {
    consumer.session.consumers.set(consumer.id, consumer);
    consumer.queue!.consumers.push(consumer);
  }

  /** Nothing more is handed out to it; an auto-delete queue goes with its last consumer. */
  stop(consumer: ModelConsumer): void {
    const { queue } = consumer;
    if (!isConsuming(consumer) || queue === undefined) return;
    consumer.state = 'cancelled';
    queue.usedMs = this.timeMs;
    queue.ring = queue.ring.filter(other => other !== consumer);
    if (queue.config.autoDelete && !queue.consumers.some(isConsuming)) this.deleteQueue(queue);
  }

  /** If this was the active consumer, the one with the highest priority that has waited longest becomes active. */
  handOver(consumer: ModelConsumer): void {
    const { queue } = consumer;
    if (queue === undefined || queue.turn !== consumer) return;
    const all = queue.consumers.filter(({ state }) => state === 'waiting');
    const awake = all.filter(one => !isDelayed(one, this.version));
    const waiting = awake.length > 0 ? awake : all;
    const highest = Math.max(...waiting.map(({ priority }) => priority));
    queue.turn = waiting.find(({ priority }) => priority === highest);
    if (queue.turn === undefined) return;
    queue.turn.state = 'active';
    this.offer(queue.turn);
  }

  /** The active consumer gives its place to another one if its client is suspended. */
  passOver(queue: ModelQueue | undefined): void {
    const active = queue?.turn;
    if (queue === undefined || active === undefined || !isConsuming(active) || !isDelayed(active, this.version)) return;
    if (!queue.consumers.some(one => one.state === 'waiting' && !isDelayed(one, this.version))) return;
    this.handOver(active);
    active.state = 'waiting';
    queue.ring = queue.ring.filter(other => other !== active);
  }

  /** It holds nothing any more. */
  forget(consumer: ModelConsumer): void {
    this.stop(consumer);
    consumer.session.consumers.delete(consumer.id);
    const { queue } = consumer;
    queue?.circuit?.failures.delete(consumer);
    queue?.consumers.splice(queue.consumers.indexOf(consumer), 1);
    this.handOver(consumer);
  }

  /** All that waits goes. Returns how many messages that were. */
  purge(queue: ModelQueue): number {
    forgetPurgedIds(queue, this.version);
    const purged = [...queue.ready, ...queue.suspects, ...queue.delayed];
    this.counters.ready -= queue.ready.length + queue.suspects.length;
    this.counters.resting -= queue.delayed.length;
    queue.ready = [];
    queue.delayed = [];
    queue.suspects = [];
    if (purged.length > 0) beginTurns(queue);
    this.counters.purged += purged.length;
    queue.totals.purged += purged.length;
    for (const message of purged) {
      endTracked(queue, message, 'purged', this.timeMs, {});
      this.listener.departed(message, 'purged', undefined, undefined);
    }
    return purged.length;
  }

  deleteQueue(queue: ModelQueue): void {
    this.deadLetters.queueDeleted(queue.id);
    this.tombstones.add(queue.id);
    this.deleted.push(queue.id);
    this.#remove(queue);
    const history = this.all.get(historyId(queue.id));
    if (history !== undefined) this.#remove(history);
    removeResults(this, queue);
  }

  #remove(queue: ModelQueue): void {
    this.all.delete(queue.id);
    this.counters.ready -= queue.ready.length + queue.suspects.length;
    this.counters.resting -= queue.delayed.length;
    for (const message of [...queue.ready, ...queue.suspects, ...queue.delayed]) {
      this.counters.deleted++;
      this.listener.departed(message, 'deleted', undefined, undefined);
    }
    for (const consumer of queue.consumers) {
      for (const [number, message] of consumer.held) {
        if (isStream(queue)) {
          this.listener.letGo(message, 'deleted', consumer, number);
          continue;
        }
        this.counters.checkedOut--;
        this.counters.deleted++;
        this.listener.departed(message, 'deleted', consumer, number);
      }
      consumer.held.clear();
      if (isConsuming(consumer)) {
        const { node, incarnation } = consumer.session;
        this.cancelled.push({ node, incarnation, consumer: consumer.id, queue: queue.id });
      }
      consumer.state = 'queue-deleted';
      consumer.queue = undefined;
    }
    this.listener.queueDeleted(queue);
  }
}
