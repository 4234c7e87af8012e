import type { Digest } from '../../../lib/digest.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { hasJobIds } from '../../commands/queue-config.ts';
import { ReferenceState } from '../../pages/chunk-storage.ts';
import { NOT_FOUND } from '../../pages/id-table.ts';
import type { ReferenceChunk } from '../../pages/reference-chunks.ts';
import type { QueueState } from '../../state/queue-state.ts';
import { QueuedIds } from '../../state/queued-ids.ts';
import type { ShardState } from '../../state/shard-state.ts';

/**
 * In a job queue, each job holds its deduplication id until it leaves. So the id outlasts the window while the job waits or runs, and a
 * purge frees the ids of its jobs and no others. If several jobs have one id, the last one holds it.
 *
 * A published retry has a deduplication id of its own, and the jobs of release 1.1.0 hold none. Both hold the id of their job instead.
 */

export const holdsIds = ({ version }: ShardState, { config }: QueueState): boolean =>
  version >= VERSIONS.v2_0_0 && hasJobIds(config);

/** Gives the id to the job that has just arrived at `position`. */
export function holdId(state: ShardState, queue: QueueState, id: Digest, position: number): void {
  queue.queuedIds ??= new QueuedIds(queue.messages);
  const earlier = queue.queuedIds.find(id);
  if (earlier === NOT_FOUND) {
    queue.queuedIds.add(id, position);
    return;
  }
  const chunk = queue.messages.chunkOfHeld(earlier);
  state.tracker.touch(chunk);
  queue.queuedIds.pass(id, chunk, chunk.slotOf(earlier), position);
}

const ownHolderOf = ({ queuedIds }: QueueState, id: Digest): number => queuedIds?.find(id) ?? NOT_FOUND;

function holderOf(queue: QueueState, id: Digest): number {
  const position = ownHolderOf(queue, id);
  return position === NOT_FOUND ? queue.tracking!.living.find(id) : position;
}

/** A purge drops its references in steps, but its ids are free at once. */
function isPurgedAt({ messages }: QueueState, position: number): boolean {
  const chunk = messages.chunkOfHeld(position);
  const isWithConsumer = chunk.storage!.states[chunk.slotOf(position)] === ReferenceState.checkedOut;
  return chunk.generation !== messages.generation && !isWithConsumer;
}

/** Whether a purge has taken the job with this id, although the window still has the id. */
export function isIdPurged(state: ShardState, queue: QueueState, id: Digest): boolean {
  const position = holdsIds(state, queue) ? holderOf(queue, id) : NOT_FOUND;
  return position !== NOT_FOUND && isPurgedAt(queue, position);
}

/** Whether a job with this deduplication id waits, is delayed or runs, and was not cancelled. */
export function isIdHeld(state: ShardState, queue: QueueState, id: Digest): boolean {
  const position = holdsIds(state, queue) ? ownHolderOf(queue, id) : NOT_FOUND;
  if (position === NOT_FOUND || isPurgedAt(queue, position)) return false;
  const chunk = queue.messages.chunkOfHeld(position);
  return chunk.storage!.cancelled?.[chunk.slotOf(position)] !== 1;
}

/** Frees the ids of a job that a purge takes. Must be called before its end is tracked. */
export function freePurgedIds(state: ShardState, queue: QueueState, chunk: ReferenceChunk, slot: number): void {
  if (queue.idWindow === undefined || queue.isDeleted || !holdsIds(state, queue)) return;
  for (const column of ['ids', 'tracked'] as const) {
    const id = chunk.storage!.idOf(slot, column);
    if (id !== undefined && holderOf(queue, id) === chunk.positionAt(slot))
      queue.idWindow.free(state.tracker, id, state.timeMs, queue.config.deduplication!.window!);
  }
}
