import { VERSIONS } from '../../../lib/versions.ts';
import type { KnownId } from '../../commands/command-table.ts';
import type { IdWindowLimits } from '../../commands/queue-config.ts';
import type { QueueConsumer } from '../../state/consumers.ts';
import type { IdWindow } from '../../state/id-window.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';

/** Rules of earlier versions for queues that move or change their partitions. */

/** Before version 74, a partition that learns ids fills its window anew with all of them. */
export function refillWindow(
  state: ShardState,
  known: IdWindow,
  all: readonly KnownId[],
  window: IdWindowLimits,
): void {
  known.clear(state.tracker);
  for (const { digest, cameMs } of all.toSorted((a, b) => a.cameMs - b.cameMs)) {
    if (cameMs + window.ms > state.timeMs) known.add(state.tracker, digest, Math.min(cameMs, state.timeMs), window);
  }
}

/** In one version, a `get` waits for the messages in the former shard if an operator has set the rate. */
export function awaitsFormerShard(state: ShardState, queue: QueueState, consumer: QueueConsumer | undefined): boolean {
  const isLater = queue.rateSet !== undefined && (queue.totals?.elsewhere?.ready ?? 0) > 0;
  return isLater && consumer?.isPseudo === true && state.version === VERSIONS.rateOfBoth;
}
