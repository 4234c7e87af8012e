import { VERSIONS } from '../../../lib/versions.ts';
import { isAside, ReferenceState } from '../../pages/chunk-storage.ts';
import type { ReferenceChunk } from '../../pages/reference-chunks.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { failureRulesOf } from '../failing/failure-rules.ts';
import { comeBackToMessageGroup, joinTurn, leaveTurn } from './message-group-turns.ts';
import { takeTurnOf } from './waiting.ts';

/** The group of the arriving message in this queue. */
export const arrivingGroup = ({ arriving }: ShardState, { config }: QueueState): number | undefined =>
  arriving.messageGroups?.find(({ header }) => header === config.groupHeader)?.number;

/** Adds the last message of the queue, which is at `position`, to the end of the group that its publisher has reported. */
export function joinMessageGroup(
  state: ShardState,
  queue: QueueState,
  position: number,
  reported: number | undefined,
  isBarrier: boolean,
): void {
  const messageGroup = reported && queue.grouped!.numberFor(reported, state.version >= VERSIONS.v72);
  if (queue.circuit !== undefined && messageGroup !== undefined)
    failureRulesOf(state).beforeJoiningGroup?.(state, queue, messageGroup);
  if (queue.turns !== undefined) joinTurn(queue.turns, position, messageGroup, isBarrier);
  else if (messageGroup !== undefined) {
    queue.grouped!.join(position, messageGroup);
    // The concurrency may grow later.
    const chunk = queue.messages.chunkOfHeld(position);
    if (isBarrier && state.version >= VERSIONS.changedGroups)
      chunk.storage!.barrierColumn()[chunk.slotOf(position)] = 1;
  }
}

/** Called when a message leaves its queue for any reason. The next one of its group may have its turn. */
export function leaveMessageGroup(state: ShardState, chunk: ReferenceChunk, i: number): void {
  const queue = state.queues.get(chunk.queue);
  if (queue?.turns !== undefined) {
    leaveTurn(state, queue, chunk, i);
    return;
  }
  const next = queue?.grouped?.leave(chunk, i);
  if (next !== undefined) takeTurnOf(state, queue!, next);
}

/** Called when the job at `position` no longer waits for a running one with its key. */
export function endFollowing(state: ShardState, queue: QueueState, position: number): void {
  const chunk = queue.messages.chunkOfHeld(position);
  const slot = chunk.slotOf(position);
  if (queue.turns === undefined || chunk.storage!.messageGroupOf(slot) === 0) takeTurnOf(state, queue, position);
  else comeBackToMessageGroup(state, queue, chunk, slot, false);
}

/** Called after a purge: only messages that consumers have are left of each group. Consumers may have taken them in any order. */
export function regroupHeld(state: ShardState, { grouped, turns, consumers }: QueueState): void {
  if (grouped === undefined) return;
  const held = [...(consumers?.values() ?? [])].flatMap(({ unsettled }) => [...unsettled.positions()]);
  for (const position of held.sort((a, b) => a - b)) {
    const chunk = grouped.chunkOfHeld(position);
    const messageGroup = chunk.storage!.messageGroupOf(chunk.slotOf(position));
    if (messageGroup === 0) continue;
    state.tracker.touch(chunk);
    if (turns === undefined) grouped.join(position, messageGroup);
    else joinTurn(turns, position, messageGroup, false);
  }
}

/** Adds all messages to their groups, after all chunks were restored. */
export function restoreMessageGroups({ grouped }: QueueState): void {
  for (const chunk of grouped?.chunks?.values() ?? []) {
    for (let i = 0; i < chunk.slots; i++) {
      if (isInMessageGroup(chunk, i, grouped!.generation))
        grouped!.join(chunk.positionAt(i), chunk.storage!.messageGroupOf(i));
    }
  }
}

/** Whether a message has a group, and is neither gone nor purged. `current`: the generation of the queue. */
export function isInMessageGroup({ storage, generation }: ReferenceChunk, i: number, current: number): boolean {
  const state = storage!.states[i]!;
  if (state === ReferenceState.gone || storage!.messageGroupOf(i) === 0) return false;
  return generation === current || (state !== ReferenceState.ready && !isAside(state));
}
