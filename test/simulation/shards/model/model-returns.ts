import { VERSIONS } from '../../../../src/lib/versions.ts';
import { Settlement } from '../../../../src/queue/commands/commands.ts';
import { NO_TERMS, type SettleTerms } from '../../../../src/queue/commands/settle-terms.ts';
import type { ModelQueues } from './model-queues.ts';
import type { Departure, ModelConsumer, ModelQueue, ModelSession } from './model-state.ts';

type Work =
  | {
      readonly kind: 'settle';
      readonly consumer: ModelConsumer;
      how: Settlement;
      readonly first: number;
      readonly last: number;
      readonly terms: SettleTerms;
    }
  | { readonly kind: 'close'; readonly consumer: ModelConsumer }
  | { readonly kind: 'fence'; readonly session: ModelSession };

/**
 * What is done with messages that consumers hold: a share with each entry, one message after the other. What is left over goes on with
 * the next entry in the order in which it was asked for, and nothing of a consumer is overtaken.
 */
export class ModelReturns {
  readonly #queues: ModelQueues;
  readonly #works: Work[] = [];
  /** Messages that the entry may still settle or return; -1 after the last consumer of a fenced session. */
  left = 0;

  constructor(queues: ModelQueues) {
    this.#queues = queues;
  }

  /** Sessions that are fenced, whose consumers are still being closed. */
  get ending(): number {
    return this.#works.filter(({ kind }) => kind === 'fence').length;
  }

  /** Returns how the delivery ends when its turn comes; undefined if no command has requested it. */
  endOf(consumer: ModelConsumer, number: number): Departure | 'returned' | undefined {
    for (const work of this.#works) {
      if (work.kind !== 'settle' || work.consumer !== consumer || number < work.first || number > work.last) continue;
      if (work.how === Settlement.settle || work.how === Settlement.moved || work.how === Settlement.neutral)
        return 'settled';
      return work.how === Settlement.discard ? 'discarded' : 'returned';
    }
    return undefined;
  }

  /** Whether messages that no client has seen are still on their way back to the queue, which then delivers nothing. */
  holdsBack(queue: ModelQueue): boolean {
    if (this.#queues.version < VERSIONS.v74 || queue.config.messageTtlMs === 0) return false;
    return this.#works.some(
      one => one.kind === 'settle' && one.how === Settlement.unseen && one.consumer.queue === queue,
    );
  }

  continue(): void {
    while (this.#works.length > 0 && this.left > 0 && this.#step(this.#works[0]!)) this.#works.shift();
  }

  settle(consumer: ModelConsumer, how: Settlement, first: number, last: number, terms: SettleTerms): void {
    const through = Math.min(last, consumer.last);
    this.#begin({ kind: 'settle', consumer, how, first, last: through, terms }, this.#isBusy(consumer));
  }

  close(consumer: ModelConsumer): void {
    consumer.isLeaving = true;
    this.#begin({ kind: 'close', consumer }, this.#isBusy(consumer));
  }

  fence(session: ModelSession): void {
    this.#begin({ kind: 'fence', session }, this.#works.length > 0);
  }

  #isBusy(consumer: ModelConsumer): boolean {
    return this.#works.some(work => work.kind !== 'fence' && work.consumer === consumer);
  }

  #begin(work: Work, mustWait: boolean): void {
    if (mustWait || this.left <= 0 || !this.#step(work)) this.#works.push(work);
  }

  /** Whether that is all. */
  #step(work: Work): boolean {
    switch (work.kind) {
      case 'settle': {
        const { consumer, first, last, terms } = work;
        const isDone = this.#end(consumer, work, first, last, terms);
        this.#queues.offer(consumer);
        return isDone;
      }
      case 'close':
        return this.#close(work.consumer);
      case 'fence':
        return this.#releaseAll(work.session);
    }
  }

  #end(consumer: ModelConsumer, work: { how: Settlement }, first: number, last: number, terms: SettleTerms): boolean {
    for (const number of [...consumer.held.keys()]) {
      if (number < first || number > last) continue;
      if (this.left <= 0) return false;
      this.#queues.end(consumer, work.how, number, terms);
      this.left--;
      // Without isolation, only the first message may have caused the end.
      if (work.how === Settlement.ended && consumer.isExclusive) work.how = Settlement.spared;
    }
    return true;
  }

  #close(consumer: ModelConsumer): boolean {
    const ended = this.#queues.version >= VERSIONS.delayedMessages ? Settlement.lost : Settlement.return;
    const isNodeLost = consumer.session.isEnded && this.#queues.version >= VERSIONS.v75;
    const how = consumer.state === 'operator' || isNodeLost ? Settlement.spared : ended;
    const isDone = this.#end(consumer, { how }, 1, consumer.last, NO_TERMS);
    if (isDone) this.#queues.forget(consumer);
    return isDone;
  }

  /** A consumer costs its share even if it holds nothing. */
  #releaseAll(session: ModelSession): boolean {
    for (const consumer of [...session.consumers.values()]) {
      if (this.left <= 0 || !this.#close(consumer)) return false;
      this.left--;
    }
    return true;
  }
}
