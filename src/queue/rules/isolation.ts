import { VERSIONS } from '../../lib/versions.ts';
import { SUSPECT_LOSSES } from '../commands/limits.ts';
import type { ReferenceChunk } from '../pages/reference-chunks.ts';
import type { QueueState } from '../state/queue-state.ts';
import type { ShardState } from '../state/shard-state.ts';
import { hasPlaceAlone } from './message-group-turns.ts';

/**
 * Whether a suspect is isolated. If not, it is no suspect until its next loss. Without a delivery limit, no message is at risk. `wasOut`: it
 * had a place in its group until now.
 */
export function mayIsolate(state: ShardState, queue: QueueState, chunk: ReferenceChunk, i: number, wasOut: boolean) {
  const isNeeded = queue.config.deliveryLimit !== undefined || state.version < VERSIONS.v0_5_0;
  if (isNeeded && hasPlaceAlone(queue, chunk, i, wasOut)) return true;
  state.tracker.touch(chunk);
  chunk.storage!.setLosses(i, SUSPECT_LOSSES - 1);
  return false;
}
