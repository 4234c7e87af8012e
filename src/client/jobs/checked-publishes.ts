/**
 * A schema can be asynchronous. Jobs are still sent in the order of their calls, but a check that hangs must not block the queue.
 * So a job loses its place after some time, except within its group.
 */

import { afterRunning } from '../link/event-loop.ts';
import type { Link } from '../link/link.ts';
import { notSent } from '../values/errors.ts';

/** The time after which later jobs overtake a job that is not sent yet. */
const PLACE_MS = 5_000;

interface CheckedPublish {
  /** Rejects if the data is invalid. */
  readonly check: Promise<unknown>;
  readonly signal: AbortSignal | undefined;
  readonly group: string | undefined;
  readonly send: () => Promise<void>;
}

/** The publishes to one job queue that wait for its schema. */
export class CheckedPublishes {
  readonly #link: Pick<Link, 'after' | 'notices'>;
  readonly #queue: string;
  /** Resolves when all publishes so far are sent, have failed, or have lost their place. */
  #last: Promise<void> | undefined;
  readonly #lastOfGroup = new Map<string | undefined, Promise<void>>();
  /** The groups whose first job has lost its place. Their further jobs get none, or each would delay the whole queue again. */
  readonly #overtaken = new Set<string | undefined>();

  constructor(link: Pick<Link, 'after' | 'notices'>, queue: string) {
    this.#link = link;
    this.#queue = queue;
  }

  publish({ check, signal, group, send }: CheckedPublish): Promise<void> {
    return new Promise((resolve, reject) => {
      const { promise: verdict, resolve: pass, reject: fail } = Promise.withResolvers();
      const abort = (): void => {
        for (const end of [fail, reject]) end(notSent());
      };
      check.then(pass, fail);
      if (signal?.aborted) abort();
      signal?.addEventListener('abort', abort);
      const turn = Promise.allSettled([verdict, this.#last, this.#lastOfGroup.get(group)])
        .then(([outcome]) => {
          signal?.removeEventListener('abort', abort);
          this.#overtaken.delete(group);
          if (this.#lastOfGroup.get(group) === turn) this.#lastOfGroup.delete(group);
          if (outcome.status === 'rejected') reject(outcome.reason);
          else if (!signal?.aborted) resolve(send());
        })
        .catch(reject);
      if (group !== undefined) this.#lastOfGroup.set(group, turn);
      if (!this.#overtaken.has(group)) this.#last = this.#placeOf(turn, group);
    });
  }

  #placeOf(turn: Promise<void>, group: string | undefined): Promise<void> {
    return new Promise(leave => {
      const cancel = afterRunning(this.#link, PLACE_MS, () => {
        this.#link.notices.warn(
          `the schema of queue '${this.#queue}' has not checked a job within ${PLACE_MS} ms: later jobs overtake it, except those of its group`,
        );
        if (group !== undefined) this.#overtaken.add(group);
        leave();
      });
      void turn.then(cancel).then(leave);
    });
  }
}
