import { reached } from '../../../lib/reached.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import type { CommandOf } from '../../commands/command-table.ts';
import { NEVER } from '../../commands/shard-time.ts';
import type { ReferenceChunk } from '../../pages/reference-chunks.ts';
import { WAITED } from '../../state/canary-deployment.ts';
import { stepMsOf } from '../../state/pace.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { pauseOffered } from '../waiting/message-group-turns.ts';
import { dropPermits } from './permits.ts';

/** Whether the rate of the queue allows a delivery now. */
export const rateAllows = ({ timeMs, isBehindLate }: ShardState, { pace, config: { rate } }: QueueState): boolean =>
  pace === undefined || rate === undefined || (!isBehindLate && pace.goMs(rate) <= timeMs);

/** Whether the rate would allow a delivery if earlier entries had not been late. The next entry may bring it. */
export const isOnlyLate = ({ timeMs, isBehindLate }: ShardState, { pace, config: { rate } }: QueueState): boolean =>
  isBehindLate && pace !== undefined && rate !== undefined && pace.goMs(rate) <= timeMs;

/** Called when the rate holds a message back. The queue is checked again when that ends. Its page must have been touched. */
export function holdForRate({ pace, config: { rate } }: QueueState): void {
  reached('shard.rate-holds-queue');
  pace!.heldUntilMs = pace!.goMs(rate!);
}

/** Called when `heldUntilMs` has passed. */
export function endRateHold(state: ShardState, queue: QueueState): void {
  state.tracker.touch(queue);
  dropPermits(state, queue);
  for (const held of [queue.pace, queue.circuit]) if (held !== undefined) held.heldUntilMs = NEVER;
  const { canary } = queue;
  if (canary !== undefined && canary.waitsUntilMs <= state.timeMs) canary.waitsUntilMs = WAITED;
  state.pending.touch(queue);
}

/** Counts a delivery towards the rates of the queue and of the message group. */
export function countForRate(
  { timeMs, effects }: ShardState,
  { id, pace, config }: QueueState,
  chunk: ReferenceChunk,
  i: number,
): void {
  const { rate, groupRate } = config;
  if (rate !== undefined) pace!.step(timeMs, rate);
  const messageGroup = chunk.storage!.messageGroupOf(i);
  if (groupRate !== undefined && messageGroup !== 0) pace!.pause(messageGroup, timeMs, timeMs + stepMsOf(groupRate));
  effects.paced.push({ queue: id, group: messageGroup });
}

/** Called when messages of the queue were sent late. The time until the next ones counts from then. */
export function deliveredLate(
  state: ShardState,
  { queue: id, byMs, sentMs, groups }: CommandOf<'delivered-late'>,
): void {
  const queue = state.queues.get(id);
  if (queue?.pace === undefined) return;
  reached('shard.delivered-late');
  state.tracker.touch(queue);
  const { pace, config } = queue;
  if (config.rate !== undefined) pace.nextMs += byMs;
  if (config.groupRate === undefined) return;
  for (const messageGroup of groups) {
    // The group may have had another delivery since `sentMs`.
    const keptMs = state.version >= VERSIONS.v72 ? pace.pauseEndMs(messageGroup) : 0;
    pace.pause(messageGroup, state.timeMs, Math.max(keptMs, sentMs + stepMsOf(config.groupRate)));
    pauseOffered(state, queue, messageGroup, pace.pauseEndMs(messageGroup));
  }
}
