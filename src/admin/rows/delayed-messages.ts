import { ask } from '../../broker/gateway/ask-home.ts';
import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import { removedBy, removeMessages } from '../../broker/operators/remove-messages.ts';
import type { Result } from '../../broker/port/broker.ts';
import { INTERRUPTED } from '../../broker/port/broker-error.ts';
import { delayQueueId } from '../../broker/topology/delay-queues.ts';
import type { GroupId } from '../../lib/ids.ts';
import { failed } from '../../lib/result.ts';

/** A message that waits in a delayed exchange. */
export interface DelayedRow {
  readonly shard: GroupId;
  /** The position in the exchange's delay queue in this shard. */
  readonly position: number;
  /** The end of the delay. The time of shards follows the clocks of the nodes (R28). */
  readonly dueMs: number;
  readonly routingKey: string;
  readonly messageId: string | undefined;
  readonly jobName?: string | undefined;
  readonly bytes: number;
}

/** The beginning of a page. Each node lists the shards that it leads. */
export interface DelayedCursor {
  readonly node: number;
  readonly shard: number;
  readonly position: number;
}

export interface DelayedPage {
  readonly rows: readonly DelayedRow[];
  /** The name of a node that did not answer. */
  readonly silentNode: string | undefined;
  /** Undefined on the last page. */
  readonly next: DelayedCursor | undefined;
}

/** Deletes the delayed messages of an exchange in a shard at these positions, or all of them. Returns how many were still waiting. */
export async function cancelDelayed(
  gateway: Pick<ClusterGateway, 'home'>,
  exchange: number,
  shard: GroupId,
  positions: readonly number[] | 'all',
): Promise<Result<number>> {
  const queue = delayQueueId(exchange, shard);
  const home = gateway.home({ kind: 'shard', group: shard });
  // The same request may have deleted messages in other shards.
  if (home === undefined) return failed(INTERRUPTED);
  const count =
    positions === 'all'
      ? removedBy([await ask(home, { kind: 'purge', queue })])
      : await removeMessages(
          home,
          queue,
          positions.map(position => ({ position })),
        );
  return count === undefined ? failed(INTERRUPTED) : { ok: true, value: count };
}
