import { ExpiringCache } from '../../../lib/brief-memory.ts';
import type { Route } from '../../routing/router.ts';
import { isDelayQueue } from '../../topology/delay-queues.ts';
import type { Traffic } from './traffic.ts';

/** A user whose clients publish to durable queues without confirms. */
export interface UnconfirmedPublisher {
  readonly user: string;
  readonly vhost: string;
  /** The name of the last of these clients. */
  readonly clientName: string | undefined;
  /** The last of these queues. */
  readonly queue: string;
}

/** The time for which a publisher is remembered, because some programs open a connection for each message. */
const KEPT_MS = 10 * 60_000;
const KEPT_MAX = 100;

/** Finds publishers without confirms. Channels are checked when they close and when an operator asks, not for each message. */
export class UnconfirmedPublishers {
  /** Publishers by user and virtual host, the most recent one last. */
  readonly #seen = new ExpiringCache<UnconfirmedPublisher>(KEPT_MS, KEPT_MAX);

  check(
    client: Omit<UnconfirmedPublisher, 'queue'>,
    { traffic, lastRoute }: { readonly traffic: Traffic; readonly lastRoute: Route },
    nowMs: number,
  ): void {
    if (traffic.published === traffic.toConfirm) return;
    const queue = lastRoute.find(({ id, durable, autoDelete }) => durable && !autoDelete && !isDelayQueue(id));
    if (queue === undefined) return;
    this.#seen.set(JSON.stringify([client.user, client.vhost]), { ...client, queue: queue.name }, nowMs);
  }

  /** The most recent publishers without confirms, at most `max`. */
  list(max: number, nowMs: number): UnconfirmedPublisher[] {
    return this.#seen
      .entries(nowMs)
      .slice(-max)
      .map(([, publisher]) => publisher);
  }
}
