import type { DroppingQueue } from '../broker/operators/cluster-state.ts';
import type { QueueId } from '../lib/ids.ts';
import type { Logger } from '../lib/logger.ts';
import type { DeathReason } from '../message/death-headers.ts';
import type { GivenUp } from '../queue/commands/effects.ts';

/** A queue is logged once in this time, and forgotten when it has dropped nothing for this time. */
const NAMED_EVERY_MS = 3_600_000;
/** The maximum number of queues and reasons that are remembered. Drops of further ones are counted, but not listed. */
const NAMED_MAX = 1_000;

/** The reason why a message is lost. The last three are for dead letters; `deleted`: their queue was deleted, too. */
export type DropReason = DeathReason | 'no-way' | 'cycle' | 'deleted';

const REASONS: Readonly<Record<DropReason, string>> = {
  expired: 'expired',
  maxlen: 'above the length limit',
  rejected: 'rejected by consumers',
  delivery_limit: 'returned too often',
  'no-way': 'dead letters could not be sent, and at-most-once allows their loss',
  cycle: 'its dead letters would return to it in a cycle',
  deleted: 'it is deleted, and its dead letters could not be sent',
};

/** Whether the loss is intended: the owner has set a limit, or deleted the queue. All other drops are failed work that is lost. */
const isIntendedLoss = (reason: DropReason): boolean =>
  reason === 'expired' || reason === 'maxlen' || reason === 'deleted';

/** One node's information about a queue that drops messages. */
interface Seen extends DroppingQueue {
  readonly id: QueueId;
  readonly why: DropReason;
}

interface Drops extends Seen {
  dropped: number;
  namedMs: number;
  lastMs: number;
}

/** The queues led by this node that drop messages: for the log, with one line an hour for each, and for `warren status`. */
export class DroppingQueues {
  readonly #logger: Logger;
  readonly #monotonicMs: () => number;
  /** Keys: queue and reason. */
  readonly #drops = new Map<string, Drops>();

  constructor(logger: Logger, monotonicMs: () => number) {
    this.#logger = logger;
    this.#monotonicMs = monotonicMs;
  }

  dropped({ id, config }: Pick<GivenUp, 'id' | 'config'>, reason: DropReason, count: number): void {
    const nowMs = this.#monotonicMs();
    // There may be thousands of deleted queues, so each virtual host has one entry for all of them.
    const key = `${reason === 'deleted' ? config.vhost : id} ${reason}`;
    let drops = this.#drops.get(key);
    if (drops === undefined) {
      if (this.#drops.size >= NAMED_MAX) this.#forget(nowMs);
      if (this.#drops.size >= NAMED_MAX) return;
      const { vhost, name: queue, deadLetter } = config;
      const isDeadLetter = reason === 'no-way' || reason === 'cycle' || reason === 'deleted';
      const missing =
        deadLetter === undefined ? 'there is no dead-letter exchange' : 'there was no room for dead letters';
      const text = isDeadLetter ? REASONS[reason] : `${REASONS[reason]}, and ${missing}`;
      const about = { id, why: reason, vhost, queue, reason: text, isFailure: !isIntendedLoss(reason) };
      drops = { ...about, dropped: 0, namedMs: Number.NEGATIVE_INFINITY, lastMs: nowMs };
      this.#drops.set(key, drops);
    }
    drops.dropped += count;
    drops.lastMs = nowMs;
    if (nowMs - drops.namedMs < NAMED_EVERY_MS) return;
    drops.namedMs = nowMs;
    const { vhost, queue, dropped } = drops;
    const fields = { vhost, queue, reason, dropped };
    const text = `a queue drops messages: ${drops.reason}`;
    if (drops.isFailure) this.#logger.warn(fields, text);
    else this.#logger.info(fields, text);
  }

  /** Returns failed work first, then the queues that dropped the most messages. */
  list(max: number, isThere: (queue: QueueId) => boolean): Seen[] {
    this.#forget(this.#monotonicMs());
    return [...this.#drops.values()]
      .filter(({ id }) => isThere(id))
      .sort((a, b) => Number(b.isFailure) - Number(a.isFailure) || b.dropped - a.dropped)
      .slice(0, max)
      .map(({ namedMs: _, lastMs: __, ...seen }) => seen);
  }

  #forget(nowMs: number): void {
    for (const [key, { lastMs }] of this.#drops) if (nowMs - lastMs >= NAMED_EVERY_MS) this.#drops.delete(key);
  }
}
