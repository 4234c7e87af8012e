import { reached } from '../../../lib/reached.ts';
import { keepsLast } from '../../commands/queue-config.ts';
import { ReferenceState } from '../../pages/chunk-storage.ts';
import { NOT_FOUND } from '../../pages/id-table.ts';
import type { ReferenceChunk } from '../../pages/reference-chunks.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { releaseReference } from '../leaving/drop-reference.ts';
import { trackEnd } from '../remembering/tracking.ts';
import { wake } from '../waiting/delayed-messages.ts';
import { countDuplicate, idOf } from './deduplication.ts';

/**
 * Queues that keep the last message with each id. A new message replaces the waiting one with its id, or waits for it while a consumer
 * has it (`QueuedIds`).
 */

/** The position of the waiting message that the arriving one replaces; `NOT_FOUND`: there is none. */
export function findReplaced(state: ShardState, queue: QueueState): number {
  const { config, queuedIds } = queue;
  const id = queuedIds && keepsLast(config) ? idOf(state, config.deduplication!) : undefined;
  const position = id === undefined ? NOT_FOUND : queuedIds!.find(id);
  if (position === NOT_FOUND) return NOT_FOUND;
  const chunk = queue.messages.chunkOfHeld(position);
  return chunk.storage!.states[chunk.slotOf(position)] === ReferenceState.checkedOut ? NOT_FOUND : position;
}

/** Puts the arriving message in the place of the one at `position`, as a ready message. */
export function replace(state: ShardState, queue: QueueState, position: number): void {
  reached('shard.waiting-message-replaced');
  const { messages } = queue;
  const { arriving } = state;
  if (messages.isAside(position)) wake(state, queue, position);
  const chunk = messages.chunkOfHeld(position);
  state.tracker.touch(chunk);
  const slot = chunk.slotOf(position);
  const { tracked } = chunk.storage!;
  if (tracked !== undefined) trackEnd(state, queue, chunk, slot, 'replaced');
  messages.readyBytes += arriving.length - arriving.uncountedBytes - chunk.storage!.sizeAt(slot);
  releaseReference(state, chunk, slot);
  chunk.replace(state.pool, slot, arriving);
  countDuplicate(state, queue);
}

/**
 * The time until which the arriving message at `position` is delayed. The first waiting message with its id has set the latest possible
 * time.
 */
export function delayedUntilMs(state: ShardState, queue: QueueState, position: number, askedMs: number): number {
  const { deduplication } = queue.config;
  if (deduplication?.delayMaxMs === undefined || !keepsLast(queue.config)) return askedMs;
  if (idOf(state, deduplication) === undefined) return askedMs;
  const chunk = queue.messages.chunkOfHeld(position);
  const slot = chunk.slotOf(position);
  const ends = chunk.storage!.delayEndColumn();
  ends[slot] ||= Math.max(askedMs, state.timeMs + deduplication.delayMaxMs);
  return Math.min(askedMs, ends[slot]!);
}

/** Whether a later message with the same id waits for this one, which a consumer has. */
export const isOutdated = ({ queuedIds }: QueueState, chunk: ReferenceChunk, slot: number): boolean =>
  queuedIds?.followerOf(chunk, slot) !== undefined;
