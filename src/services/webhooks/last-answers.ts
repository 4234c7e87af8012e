import { STATUS_CODES } from 'node:http';
import type { LastAnswer } from '../../broker/operators/shovel-row.ts';

/** The maximum number of endpoints that have accepted their last call, and that of the others. Beyond it, the oldest answer is forgotten. */
export const ANSWERS_MAX = 20;

interface Answer {
  readonly atMs: number;
  /** The status of an accepted call, or the reason of a failure. */
  readonly outcome: number | string;
}

/** The last answers of the endpoints that a shovel has called most recently. Many working endpoints do not displace a failing one. */
export class LastAnswers {
  readonly #accepted = new Map<string, Answer>();
  readonly #failed = new Map<string, Answer>();

  /** `endpoint`: its name for operators. */
  add(endpoint: string, outcome: Answer['outcome'], atMs: number): void {
    this.#accepted.delete(endpoint);
    this.#failed.delete(endpoint);
    const answers = typeof outcome === 'number' ? this.#accepted : this.#failed;
    answers.set(endpoint, { atMs, outcome });
    if (answers.size > ANSWERS_MAX) answers.delete(answers.keys().next().value!);
  }

  all(): LastAnswer[] {
    return [...this.#failed, ...this.#accepted].map(([endpoint, { atMs, outcome }]) => {
      const isAccepted = typeof outcome === 'number';
      const text = isAccepted ? `${outcome} ${STATUS_CODES[outcome] ?? ''}`.trimEnd() : outcome;
      return { endpoint, atMs, isAccepted, text };
    });
  }
}
