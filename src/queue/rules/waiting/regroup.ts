import { reached } from '../../../lib/reached.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { NEVER } from '../../commands/shard-time.ts';
import { ReferenceState } from '../../pages/chunk-storage.ts';
import type { ReferenceChunk } from '../../pages/reference-chunks.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { rescheduleExpiry } from '../leaving/expiry-tracking.ts';
import { scheduleDeadline } from '../next-deadline.ts';
import { wake } from './delayed-messages.ts';
import { setReadyTime, updateOffers } from './message-group-turns.ts';
import { takeTurnOf } from './waiting.ts';

/**
 * Called when the concurrency or the turns of groups have changed. Consumers keep what they have. All messages are lined up again in the
 * order of their arrival, in bounded steps (R21). Until then, the queue takes messages and settlements, but nothing else leaves it.
 */
export function regroup(state: ShardState, queue: QueueState): void {
  reached('shard.groups-changed');
  queue.grouped!.beginRegrouping();
  queue.turns = queue.grouped!.hasTurns ? queue.grouped : undefined;
  state.pending.regroups.add(queue);
  if (state.version < VERSIONS.v71) state.regroupsLeft = Number.POSITIVE_INFINITY;
  continueRegroups(state);
}

export function continueRegroups(state: ShardState): void {
  for (const queue of state.pending.regroups) {
    const list = queue.grouped!;
    state.tracker.touch(queue);
    for (const chunk of list.chunks?.values() ?? []) {
      if (chunk.origin + chunk.count <= list.regroupFrom) continue;
      for (let i = 0; i < chunk.slots; i++) {
        if (chunk.storage!.states[i] === ReferenceState.gone || chunk.positionAt(i) < list.regroupFrom) continue;
        if (state.regroupsLeft === 0) return;
        state.regroupsLeft--;
        lineUpAnother(state, queue, chunk, i);
      }
    }
    list.endRegrouping();
    state.pending.regroups.delete(queue);
    state.pending.touch(queue);
    scheduleDeadline(state, queue);
  }
}

/** A message of a group waits for others at first, unless it has expired and is about to leave. */
function lineUpAnother(state: ShardState, queue: QueueState, chunk: ReferenceChunk, i: number): void {
  const [list, storage, position] = [queue.grouped!, chunk.storage!, chunk.positionAt(i)];
  const messageGroup = storage.messageGroupOf(i);
  const isCurrent = chunk.generation === list.generation;
  const isSuspect = storage.states[i] === ReferenceState.suspect && state.version >= VERSIONS.v72;
  if (isSuspect && isCurrent && !hasSlotInGroup(queue, chunk, i)) wake(state, queue, position);
  const now = storage.states[i];
  const isOffered = now === ReferenceState.ready || now === ReferenceState.paced || now === ReferenceState.reserved;
  state.tracker.touch(chunk);
  if (isOffered && messageGroup !== 0 && isCurrent) setReadyTime(state, queue, position, NEVER);
  if (list.isReady(position)) rescheduleExpiry(list, position, storage.times?.[i] ?? NEVER);
  list.adopt(chunk, i);
  if (list.hasTurns) updateOffers(state, queue, list.turnOf(messageGroup));
  else if (messageGroup !== 0 && list.headOf(messageGroup) === position) takeTurnOf(state, queue, position);
}

/** Whether the new concurrency lets a message run beside the earlier ones of its group, which are lined up already. */
function hasSlotInGroup({ grouped, config }: QueueState, chunk: ReferenceChunk, i: number): boolean {
  if (config.groupConcurrency === undefined) return grouped!.isHead(chunk, i);
  return (grouped!.turnOf(chunk.storage!.messageGroupOf(i))?.out ?? 0) < config.groupConcurrency;
}
