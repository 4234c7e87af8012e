import type { DeathReason } from '../../message/death-headers.ts';
import type { QueueKind } from '../session/listing/traffic.ts';

/** RabbitMQ's names. `disabled`: the queue has no dead-letter exchange. */
export const DEAD_LETTER_STRATEGIES = ['disabled', 'at_most_once', 'at_least_once'] as const;
export type DeadLetterStrategy = (typeof DEAD_LETTER_STRATEGIES)[number];

/** The reasons for which messages were dead-lettered, and the results: `confirmed` by all targets, or lost. */
export type DeadLetterCount = DeathReason | 'confirmed' | 'cycled' | 'dropped';

/** Counts the dead letters of the queues that this node has led since its start. */
export class DeadLetterCounts {
  readonly #counts = new Map<string, number>();

  add(kind: QueueKind, strategy: DeadLetterStrategy, what: DeadLetterCount, count: number): void {
    const key = `${kind} ${strategy} ${what}`;
    this.#counts.set(key, (this.#counts.get(key) ?? 0) + count);
  }

  of(kind: QueueKind, strategy: DeadLetterStrategy, what: DeadLetterCount): number {
    return this.#counts.get(`${kind} ${strategy} ${what}`) ?? 0;
  }
}
