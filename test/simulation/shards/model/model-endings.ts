import { VERSIONS } from '../../../../src/lib/versions.ts';
import type { DeathReason } from '../../../../src/message/death-headers.ts';
import type { FailedAttempt } from '../../../../src/message/failure-reason.ts';
import type { CommandOf } from '../../../../src/queue/commands/command-table.ts';
import { historyId, isHistory, resultsId } from '../../../../src/queue/commands/histories.ts';
import { oldestOf } from './model-bundles.ts';
import { isOver } from './model-dead-letters.ts';
import { nextOf, wake } from './model-delays.ts';
import { available } from './model-message-groups.ts';
import type { ModelQueues } from './model-queues.ts';
import { leastWanted, type ModelConsumer, type ModelMessage, type ModelQueue } from './model-state.ts';
import { isStream, mustDrop } from './model-streams.ts';
import { endTracked } from './model-tracking.ts';
import { unusedUntil } from './model-turns.ts';

/** Automatic ends: messages that have expired or exceed a limit, and unused queues. */
export class ModelEndings {
  readonly #queues: ModelQueues;

  constructor(queues: ModelQueues) {
    this.#queues = queues;
  }

  /** Removes everything that has expired: messages from the front of their queues, then unused queues. */
  expire(): void {
    for (const queue of this.#queues.all.values()) {
      if (isStream(queue))
        while (mustDrop(queue, this.#queues.timeMs)) for (const _ of oldestOf(queue)) this.#expireFirst(queue);
      else this.#expireReady(queue, ({ expiryMs }) => expiryMs <= this.#queues.timeMs);
    }
    const unused = [...this.#queues.all.values()].filter(
      queue => unusedUntil(queue) <= this.#queues.timeMs && this.#queues.deadLetters.mayExpire(queue),
    );
    unused.sort((a, b) => unusedUntil(a) - unusedUntil(b) || a.id - b.id);
    for (const queue of unused) this.#queues.deleteQueue(queue);
  }

  /**
   * The same for messages that can no longer be delivered. One that the current entry looks at may still be delivered, and so may later
   * ones that expire in the same millisecond: in a queue with priorities, these may be older.
   */
  expireUndeliverable(): void {
    for (const queue of this.#queues.all.values()) {
      if (isStream(queue)) continue;
      this.#expireReady(queue, message => this.isUndeliverable(message));
    }
  }

  isUndeliverable({ expiryMs, pieces }: ModelMessage): boolean {
    return (
      expiryMs < this.#queues.timeMs || (expiryMs === this.#queues.timeMs && pieces[0]!.entry !== this.#queues.index)
    );
  }

  /** The earliest first. At the first version a message waits until it is the queue's first. */
  #expireReady(queue: ModelQueue, isOver: (message: ModelMessage) => boolean, untilMs = this.#queues.timeMs): void {
    if (this.#queues.version < VERSIONS.deadLetters) {
      while (queue.ready.length > 0 && isOver(queue.ready[0]!)) this.#expireFirst(queue);
      return;
    }
    const over = queue.ready.filter(({ expiryMs }) => expiryMs <= untilMs);
    for (const message of over.sort((a, b) => a.expiryMs - b.expiryMs || a.place - b.place)) {
      if (!isOver(message)) return;
      if (!this.#queues.deadLetters.mayExpire(queue)) return;
      this.giveUpReady(queue, message, 'expired', 'expired');
    }
  }

  #expireFirst(queue: ModelQueue): void {
    this.#queues.counters.ready--;
    this.#queues.counters.expired++;
    if (isStream(queue)) {
      queue.totals.truncated++;
      const { cameMs } = queue.ready[0]!;
      const { maxAgeMs = Number.POSITIVE_INFINITY } = queue.config.stream!;
      if (cameMs + maxAgeMs > this.#queues.timeMs) queue.totals.cutMs = Math.floor(cameMs);
    } else queue.totals.gaveUp('expired', true);
    this.#queues.listener.departed(queue.ready.shift()!, 'expired', undefined, undefined);
  }

  /** Histories drop what came with this entry or before. The results of messages stay. */
  cutHistories(through: number): void {
    for (const queue of this.#queues.all.values()) {
      if (!isHistory(queue.id) || !isStream(queue)) continue;
      const over = queue.ready.filter(one => (one.row?.last ?? one).pieces[0]!.entry <= through);
      for (const _ of over) this.#expireFirst(queue);
    }
  }

  dropRecords({ queue: id, areResults, throughMs }: CommandOf<'drop-records'>): void {
    const queue = this.#queues.all.get(areResults ? resultsId(id) : id);
    if (queue === undefined) return;
    queue.totals.cutMs = Math.max(queue.totals.cutMs, Math.floor(throughMs));
    if (areResults) this.#expireReady(queue, ({ cameMs }) => cameMs <= throughMs, Number.POSITIVE_INFINITY);
    const history = areResults ? undefined : this.#queues.all.get(historyId(id));
    for (const _ of history?.ready.filter(({ cameMs }) => cameMs <= throughMs) ?? []) this.#expireFirst(history!);
    if (queue.tracking === undefined) return;
    const ends = new Map([...queue.tracking.ends].filter(([, { atMs }]) => atMs > throughMs));
    queue.tracking = { ...queue.tracking, ends, sinceMs: Math.max(queue.tracking.sinceMs, throughMs) };
  }

  giveUpReady(queue: ModelQueue, message: ModelMessage, reason: DeathReason, loss: 'expired' | 'discarded'): void {
    queue.ready.splice(queue.ready.indexOf(message), 1);
    this.#queues.counters.ready--;
    this.giveUp(queue, message, reason, loss, undefined, undefined);
  }

  /** The message goes where the queue sends its dead letters; without that it is lost. */
  giveUp(
    queue: ModelQueue,
    message: ModelMessage,
    reason: DeathReason,
    loss: 'expired' | 'discarded',
    consumer: ModelConsumer | undefined,
    number: number | undefined,
    cause?: FailedAttempt,
  ): void {
    const isLost = this.#queues.deadLetters.mayLose(queue, this.#queues.timeMs);
    const attempt = consumer && cause;
    endTracked(queue, message, reason, this.#queues.timeMs, {
      consumer,
      attempt,
      isDead: !isLost,
      version: this.#queues.version,
    });
    if (!isLost) this.#queues.deadLetters.add(queue, message, reason, this.#queues.timeMs);
    this.#queues.counters[isLost ? loss : 'dead']++;
    queue.totals.gaveUp(reason, isLost);
    this.#queues.listener.departed(message, loss, consumer, number);
  }

  /** The first ones go while there are too many. */
  dropSurplus(): void {
    for (const queue of this.#queues.all.values()) {
      if (queue.config.length?.overflow !== 'drop-head' || this.#queues.returns.holdsBack(queue)) continue;
      while (isOver(queue, -queue.surplus.messages, -queue.surplus.bytes) && !this.#mustKeepSurplus(queue)) {
        const isByAge = this.#queues.version >= VERSIONS.v72;
        const waiting = [...queue.ready, ...queue.suspects].sort(
          (a, b) => b.priority - a.priority || a.place - b.place,
        );
        if (isByAge && waiting.length > 0 && queue.suspects.includes(leastWanted(waiting)))
          wake(queue, leastWanted(waiting), this.#queues.counters);
        if (queue.ready.length === 0) wake(queue, nextOf(queue), this.#queues.counters);
        // In earlier versions, messages that wait for others of their group are dropped last.
        const first = isByAge ? [] : [...available(queue, this.#queues.timeMs)];
        if (queue.config.fairTurns) first.sort((a, b) => a.place - b.place);
        this.giveUpReady(queue, leastWanted(first.length === 0 ? queue.ready : first), 'maxlen', 'discarded');
      }
    }
  }

  /** From this version on a queue waits for room among its dead letters. */
  #mustKeepSurplus(queue: ModelQueue): boolean {
    return (
      this.#queues.version >= VERSIONS.liveSettings && this.#queues.deadLetters.refuses(queue, this.#queues.timeMs)
    );
  }
}
