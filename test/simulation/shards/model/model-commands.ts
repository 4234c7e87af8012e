import { assert } from '../../../../src/lib/assert.ts';
import type { QueueId } from '../../../../src/lib/ids.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import type { Command, CommandOf } from '../../../../src/queue/commands/command-table.ts';
import { Settlement } from '../../../../src/queue/commands/commands.ts';
import { isHistory } from '../../../../src/queue/commands/histories.ts';
import type { Outcome } from '../../../../src/queue/commands/outcomes.ts';
import type { QueueConfig } from '../../../../src/queue/commands/queue-config.ts';
import { NO_TERMS } from '../../../../src/queue/commands/settle-terms.ts';
import {
  changeCircuit,
  isExempt,
  isHeldBack,
  isMarked,
  mayBeTried,
  probeDelivered,
  probeFor,
} from './model-circuits.ts';
import { countFor, firstSuspect, wake } from './model-delays.ts';
import { changeHistory, named, readable } from './model-histories.ts';
import { forgetIds, isFollower, remember } from './model-ids.ts';
import { fitsBehindEarlier, noteRates, restartTurns, useRate } from './model-message-groups.ts';
import { nextFor } from './model-needs.ts';
import { changePermits, givePermits, hasPermit, keepPermit, usePermit } from './model-permits.ts';
import type { ModelQueues } from './model-queues.ts';
import {
  consumerOf,
  isPseudo,
  type ModelConsumer,
  type ModelMessage,
  type ModelQueue,
  type ModelSession,
  newQueue,
} from './model-state.ts';
import { isStream, placeOf, toldPlace } from './model-streams.ts';
import { countRemoved } from './model-totals.ts';
import { changeTracking, endTracked, knowSince, statusIn, withId } from './model-tracking.ts';
import { isConsuming } from './model-turns.ts';

const NO_SUCH_QUEUE: Outcome = { kind: 'no-such-queue' };

function newConsumer(
  session: ModelSession,
  queue: ModelQueue,
  added: Pick<ModelConsumer, 'id' | 'tag' | 'worker' | 'isExclusive' | 'priority' | 'cursor' | 'state' | 'credit'>,
): ModelConsumer {
  const start = { queueId: queue.id, isAlone: false, isLeaving: false, last: 0, bytes: 0, held: new Map() };
  return { session, queue, ...start, ...added };
}

/** Which of these messages the machine has chosen for the probe of a `get`. */
export type Tried = (messages: readonly ModelMessage[]) => ModelMessage | undefined;

/** Commands of nodes about queues and consumers, except publishes and settlements. */
export class ModelCommands {
  readonly #queues: ModelQueues;

  constructor(queues: ModelQueues) {
    this.#queues = queues;
  }

  execute(session: ModelSession, command: Command, tried: Tried): Outcome | undefined {
    switch (command.kind) {
      case 'ensure-queue':
        if (isHistory(command.queue)) return NO_SUCH_QUEUE;
        if (this.#queues.all.has(command.queue))
          return this.changeSettings(this.#queues.all.get(command.queue)!, command.config);
        if (this.#queues.tombstones.has(command.queue)) return NO_SUCH_QUEUE;
        if (this.#queues.tombstones.isStale(command.queue, session.topologyIndex)) return { kind: 'stale-topology' };
        this.#create(command.queue, command.config);
        return undefined;
      case 'require-version':
        this.#queues.raiseVersion(command.version);
        return undefined;
      case 'letters-over':
        for (let number = 1; number <= command.through; number++)
          this.#queues.deadLetters.known.add(`${command.source}/${number}`);
        return undefined;
      case 'consume':
        return this.#consume(session, command);
      case 'withdraw': {
        const consumer = consumerOf(session, command.consumer);
        if (consumer === undefined) return undefined;
        const { first, last } = command;
        const given = consumer.last;
        consumer.last = Math.max(given, last);
        const hasEnded = consumer.state !== 'active' && consumer.state !== 'waiting';
        const isOvertaken = hasEnded && consumer.queue?.turn !== undefined && consumer.queue.turn !== consumer;
        const how = isOvertaken && this.#queues.version >= VERSIONS.v74 ? Settlement.spared : Settlement.unseen;
        if ([...consumer.held.keys()].some(number => number >= first && number <= given))
          this.#queues.returns.settle(consumer, how, first, given, NO_TERMS);
        return undefined;
      }
      case 'report-reading': {
        const reader = consumerOf(session, command.consumer);
        if (reader?.queue === undefined) return undefined;
        reader.cursor = Math.max(reader.cursor, command.offset);
        reader.queue.totals.delivered += command.delivered;
        reader.queue.totals.settled += command.settled;
        return undefined;
      }
      case 'bar-suspects': {
        const consumer = consumerOf(session, command.consumer);
        if (consumer?.queue === undefined) return undefined;
        consumer.isBarred = command.isBarred;
        this.#queues.offer(consumer);
        return undefined;
      }
      case 'credit':
      case 'drain':
      case 'grant': {
        const consumer = consumerOf(session, command.consumer);
        if (consumer === undefined) return undefined;
        consumer.credit = command;
        this.#queues.offer(consumer);
        this.#queues.passOver(consumer.queue);
        return undefined;
      }
      case 'give-permits': {
        if (command.term < this.#queues.permitTerm) return undefined;
        this.#queues.permitTerm = command.term;
        const queue = this.#queues.all.get(command.to);
        if (queue !== undefined) givePermits(queue, command);
        return undefined;
      }
      case 'cancel':
      case 'close': {
        const consumer = consumerOf(session, command.consumer);
        if (consumer === undefined) return undefined;
        this.#queues.stop(consumer);
        if (command.kind === 'close') this.#queues.returns.close(consumer);
        else this.#queues.handOver(consumer);
        return undefined;
      }
      default:
        return this.#executeOnQueue(session, command, tried);
    }
  }

  #create(id: QueueId, config: QueueConfig): void {
    const queue = newQueue(id, config, this.#queues.timeMs, this.#queues.deadLetters.waiting(id));
    this.#queues.all.set(id, queue);
    changeHistory(this.#queues, queue);
    changeTracking(queue, this.#queues.timeMs);
    changeCircuit(queue);
    changePermits(queue);
  }

  /** Newer settings replace older ones, but for what the queue is. */
  changeSettings(queue: ModelQueue, news: QueueConfig): undefined {
    const { config } = queue;
    const isNewer = (news.revision ?? 0) > (config.revision ?? 0);
    if (!isNewer || (news.stream === undefined) !== (config.stream === undefined)) return;
    const { vhost, name, autoDelete, exclusive, singleActive, maxPriority, defaultPriority, delays } = config;
    const { groupHeader } = config;
    const { groupConcurrency, fairTurns } =
      groupHeader === undefined || this.#queues.version < VERSIONS.changedGroups ? config : news;
    const kept = { vhost, name, autoDelete, exclusive, singleActive, maxPriority, defaultPriority, delays };
    queue.config = { ...news, ...kept, groupHeader, groupConcurrency, fairTurns };
    const areTurnsNew =
      groupConcurrency !== config.groupConcurrency || (fairTurns ?? false) !== (config.fairTurns ?? false);
    if (areTurnsNew) restartTurns(queue);
    if (areTurnsNew && this.#queues.version >= VERSIONS.v72)
      for (const suspect of queue.suspects.toSorted((a, b) => a.place - b.place))
        if (!fitsBehindEarlier(queue, suspect)) wake(queue, suspect, this.#queues.counters);
    queue.ownRate = news.rate;
    useRate(queue);
    const { rate } = queue.config;
    const isRateNew = rate?.perSecond !== config.rate?.perSecond || rate?.burst !== config.rate?.burst;
    if (rate !== undefined && isRateNew && this.#queues.version >= VERSIONS.v71)
      queue.nextMs = Math.min(queue.nextMs, this.#queues.timeMs + rate.burst * (1_000 / rate.perSecond));
    if (news.groupRate !== config.groupRate) queue.pauses.clear();
    if (news.expiresMs !== config.expiresMs) queue.usedMs = this.#queues.timeMs;
    const [one, other] = [news.deduplication, config.deduplication];
    if (one?.header !== other?.header || (one?.window === undefined) !== (other?.window === undefined))
      forgetIds(queue);
    changeHistory(this.#queues, queue);
    if (config.track && this.#queues.version >= VERSIONS.v74) knowSince(queue, this.#queues.timeMs - config.track.ms);
    changeTracking(queue, this.#queues.timeMs);
    changeCircuit(queue);
    changePermits(queue);
    // Those that got probes only were out of the ring.
    if (news.circuitBreaker !== config.circuitBreaker) for (const one of queue.consumers) this.#queues.offer(one);
  }

  #executeOnQueue(session: ModelSession, command: Command, tried: Tried): Outcome | undefined {
    assert('queue' in command, 'a command of a leader in a batch of a node');
    const find = command.kind === 'count' ? readable : named;
    const queue = find(this.#queues, command.queue);
    if (queue === undefined) return NO_SUCH_QUEUE;
    const consumers = queue.consumers.filter(isConsuming).length;
    switch (command.kind) {
      case 'get':
        if (isStream(queue)) return { kind: 'no-get' };
        queue.usedMs = this.#queues.timeMs;
        return this.#get(session, queue, command, tried);
      case 'count':
        queue.usedMs = this.#queues.timeMs;
        return { kind: 'counted', ready: queue.ready.length + queue.suspects.length, consumers };
      case 'pause':
        queue.isPaused = command.isPaused;
        return undefined;
      case 'set-rate':
        if (isStream(queue)) return NO_SUCH_QUEUE;
        queue.perSecondSet = command.perSecond;
        useRate(queue);
        if (queue.config.rate !== undefined) {
          queue.nextMs = Math.min(queue.nextMs, this.#queues.timeMs + 1_000 / queue.config.rate.perSecond);
        }
        return undefined;
      case 'remember-ids':
        remember(queue, command.ids, this.#queues.timeMs);
        return undefined;
      case 'purge':
        return { kind: 'purged', messages: this.#queues.purge(queue) };
      case 'remove-messages': {
        const { positions, entries } = command;
        const isMeant = ({ place, pieces }: ModelMessage): boolean =>
          positions.some((one, i) => one === place && (entries === undefined || entries[i] === pieces[0]!.entry));
        return { kind: 'purged', messages: isStream(queue) ? 0 : this.#remove(queue, isMeant, 'purged') };
      }
      case 'retry-now': {
        const { timeMs } = this.#queues;
        const isMeant = ({ place, attempts, pardons }: ModelMessage): boolean =>
          attempts > 0 &&
          command.retries.some(one => one.position === place && one.failures === (attempts - pardons || 1));
        const retries = queue.delayed.filter(one => isMeant(one) && !one.deferral && one.restsUntilMs > timeMs);
        for (const message of retries) message.restsUntilMs = timeMs;
        return { kind: 'retried', messages: retries.length };
      }
      case 'message-status': {
        const { id, isCancelled } = command;
        for (const message of isCancelled ? withId(queue, id.join('-')) : []) {
          const wasThere = this.#remove(queue, one => one === message, 'cancelled') > 0;
          message.isCancelled = !wasThere;
        }
        return { kind: 'status', status: this.#queues.dayTimes.datedStatus(statusIn(queue, id, this.#queues.timeMs)) };
      }
      case 'delete-queue': {
        if (command.ifUnused && consumers > 0) return { kind: 'in-use' };
        const messages = queue.ready.length + queue.suspects.length + queue.delayed.length;
        if (command.ifEmpty && messages > 0) return { kind: 'not-empty' };
        this.#queues.deleteQueue(queue);
        return { kind: 'deleted', messages };
      }
      default:
        assert(false, () => `command ${command.kind} from a node`);
    }
  }

  /** Removes messages that no consumer has, and returns their number. */
  #remove(queue: ModelQueue, isMeant: (message: ModelMessage) => boolean, how: 'purged' | 'cancelled'): number {
    for (const message of [...queue.delayed, ...queue.suspects].filter(isMeant))
      wake(queue, message, this.#queues.counters);
    const removed = queue.ready.filter(isMeant);
    queue.ready = queue.ready.filter(message => !removed.includes(message));
    this.#queues.counters.ready -= removed.length;
    this.#queues.counters.purged += removed.length;
    countRemoved(queue, removed.length, how === 'cancelled', this.#queues.version);
    for (const message of removed) {
      endTracked(queue, message, how, this.#queues.timeMs, {});
      this.#queues.listener.departed(message, 'purged', undefined, undefined);
    }
    return removed.length;
  }

  #consume(session: ModelSession, command: Extract<Command, { kind: 'consume' }>): Outcome | undefined {
    const queue = readable(this.#queues, command.queue);
    if (queue === undefined) return NO_SUCH_QUEUE;
    if (session.consumers.has(command.consumer)) return { kind: 'consumer-exists' };
    const { singleActive } = queue.config;
    const others = queue.consumers.filter(isConsuming);
    if (others.some(other => other.isExclusive) || (command.exclusive && (others.length > 0 || singleActive))) {
      return { kind: 'exclusive-refused' };
    }
    queue.usedMs = this.#queues.timeMs;
    const { consumer: id, tag, worker = '', exclusive: isExclusive } = command;
    const state = singleActive && queue.turn !== undefined ? 'waiting' : 'active';
    const priority = isStream(queue) ? 0 : command.priority;
    const start = isStream(queue)
      ? placeOf(queue, this.#queues.dayTimes.start(command.offset, this.#queues.timeMs), this.#queues.timeMs)
      : -1;
    const cursor = toldPlace(queue, command.offset, start);
    const added = { id, tag, worker, isExclusive, priority, cursor, state, credit: command } as const;
    const consumer = newConsumer(session, queue, added);
    consumer.start = start;
    this.#queues.addConsumer(consumer);
    if (singleActive && state === 'active') queue.turn = consumer;
    this.#queues.offer(consumer);
    this.#queues.passOver(queue);
    const isTold = isStream(queue) && this.#queues.version >= VERSIONS.streamOffsets;
    return isTold ? { kind: 'reading', offset: cursor } : undefined;
  }

  /** The next message for a `get`. A circuit breaker treats a getter like a consumer. */
  #next(
    queue: ModelQueue,
    getter: ModelConsumer,
    tried: Tried,
  ): { message?: ModelMessage | undefined; isProbe?: boolean } {
    const { timeMs } = this.#queues;
    const front = this.#queues.front(queue);
    const next = nextFor(queue, getter, front, timeMs);
    const suspect = firstSuspect(queue, getter);
    if (isExempt(getter)) return { message: next ?? suspect };
    if (getter.isAlone) return {};
    if (!isHeldBack(queue, getter)) return { message: suspect ?? next };
    if (queue.circuit!.nextProbeMs > timeMs) return {};
    const probe = probeFor(queue, getter, front, timeMs);
    return { message: probe && (tried(mayBeTried(queue, getter, timeMs)) ?? probe), isProbe: true };
  }

  #get(
    session: ModelSession,
    queue: ModelQueue,
    { consumer: id, autoSettle, position: chosen, entry: chosenEntry, worker = '', isOperator }: CommandOf<'get'>,
    tried: Tried,
  ): Outcome {
    const known = session.consumers.get(id);
    if (known !== undefined && (known.queue !== queue || !isPseudo(known) || known.isLeaving))
      return { kind: 'consumer-exists' };
    if (chosen === undefined && this.#queues.returns.holdsBack(queue)) return { kind: 'late' };
    const areNamed = this.#queues.version >= VERSIONS.namedMessages;
    const state = isOperator || (areNamed && chosen !== undefined) ? 'operator' : 'getter';
    const credit = { prefetch: 0, deliverThrough: 0, bytesThrough: 0 };
    const added = { id, tag: '', worker, isExclusive: false, priority: 0, cursor: -1, state, credit } as const;
    const getter = known ?? newConsumer(session, queue, added);
    const next = chosen === undefined ? this.#next(queue, getter, tried) : undefined;
    const waiting =
      next !== undefined
        ? next.message
        : [...queue.ready, ...queue.delayed, ...queue.suspects].find(
            one =>
              one.place === chosen &&
              (chosenEntry === undefined || one.pieces[0]!.entry === chosenEntry) &&
              one.expiryMs > this.#queues.timeMs &&
              !isFollower(queue, one),
          );
    const isLate = chosen === undefined && !this.#queues.mayGo(queue);
    const isPaused = queue.isPaused && (chosen === undefined || this.#queues.version < VERSIONS.v1_1_0);
    const message = isPaused || isLate ? undefined : waiting;
    if (isLate && areNamed && !queue.isPaused && this.#queues.isOnlyLate(queue)) return { kind: 'late' };
    if (message === undefined) return { kind: 'empty' };
    if (chosen === undefined) {
      keepPermit(queue, this.#queues.timeMs, this.#queues.version);
      if (!hasPermit(queue)) return { kind: 'late' };
      usePermit(queue);
    }
    const isDelayed = areNamed && chosen !== undefined && queue.delayed.includes(message);
    message.delayedAgainUntilMs = isDelayed ? message.restsUntilMs : 0;
    if (chosen !== undefined) {
      message.wasChosen = true;
      if (!queue.ready.includes(message)) wake(queue, message, this.#queues.counters);
    } else noteRates(queue, message, this.#queues.timeMs);
    if (next?.isProbe) {
      message.wasChosen = true;
      probeDelivered(queue.circuit!, message, this.#queues.timeMs);
    }
    if (known === undefined) this.#queues.addConsumer(getter);
    const number = this.#queues.handOutMessage(queue, getter, message);
    const { entry, position } = message.pieces[0]!;
    const pieces = message.pieces.length > 1 ? message.pieces : undefined;
    return {
      kind: 'message',
      consumer: id,
      number,
      body: { entry, position, length: message.bytes, pieces },
      deliveryCount: countFor(
        getter,
        message,
        this.#queues.version,
        isMarked(getter, this.#queues.timeMs, this.#queues.version),
      ),
      readyLeft: queue.ready.length + queue.suspects.length,
      autoSettle,
      ...(isDelayed && { restsUntilMs: this.#queues.dayTimes.dayMs(message.delayedAgainUntilMs) }),
    };
  }
}
