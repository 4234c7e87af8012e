import type { FailingCalls } from '../../broker/operators/shovel-row.ts';
import { SEVERAL } from '../../message/failure-reason.ts';

/** The time for which a dead-lettered message still counts as work of the webhook. */
const GIVEN_UP_MS = 60_000;

export interface FailedCall {
  /** Identifies the message. */
  readonly message: string;
  readonly reason: string;
  readonly beganMs: number;
  /** Whether any other message would have failed, too. */
  readonly isOfEndpoint: boolean;
}

/** The calls of a webhook that have failed since its last success. */
export class FailedCalls {
  /** At most `SEVERAL`. */
  readonly #messages = new Set<string>();
  #series: { sinceMs: number; lastMs: number; reason: string; isOfEndpoint: boolean } | undefined;
  #givenUpMs = Number.NEGATIVE_INFINITY;

  succeeded(): void {
    if (this.#series === undefined) return;
    this.#series = undefined;
    this.#messages.clear();
  }

  failed({ message, reason, beganMs, isOfEndpoint }: FailedCall, nowMs: number): void {
    const { sinceMs = beganMs, isOfEndpoint: wasOfEndpoint = false } = this.#series ?? {};
    this.#series = { sinceMs, lastMs: nowMs, reason, isOfEndpoint: isOfEndpoint || wasOfEndpoint };
    if (this.#messages.size < SEVERAL) this.#messages.add(message);
  }

  gaveUp(nowMs: number): void {
    this.#givenUpMs = nowMs;
  }

  /** Undefined unless the last call has failed. */
  at(nowMs: number): FailingCalls | undefined {
    if (this.#series === undefined) return undefined;
    const { sinceMs, lastMs, reason, isOfEndpoint } = this.#series;
    const triedMs = isOfEndpoint || this.#messages.size === SEVERAL ? lastMs - sinceMs : 0;
    return { triedMs, reason, hasGivenUp: nowMs - this.#givenUpMs < GIVEN_UP_MS };
  }
}
