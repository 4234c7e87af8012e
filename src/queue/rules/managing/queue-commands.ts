import { reached } from '../../../lib/reached.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import type { Command, CommandOf } from '../../commands/command-table.ts';
import { isHistory } from '../../commands/histories.ts';
import type { Outcome } from '../../commands/outcomes.ts';
import type { ClientSession } from '../../state/client-sessions.ts';
import { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { endBackoff } from '../delivering/backoff.ts';
import { useOwnRepeats } from '../moving/partition-changes.ts';
import { restartIdleTime } from '../next-deadline.ts';
import { changeTracking } from '../remembering/change-tracking.ts';
import { changeHistory } from '../remembering/history.ts';
import { changeSettings } from './change-settings.ts';
import { deleteQueue } from './deletion.ts';

/** Commands whose outcome depends on the ready messages. */
export const LOOK_AT_READY: ReadonlySet<Command['kind']> = new Set([
  'consume',
  'get',
  'purge',
  'purge-earlier',
  'remove-messages',
  'message-status',
  'cancel-job',
  'revoke-job',
  'count',
  'delete-queue',
  'cancel',
]);

/** Creates a queue at its first use (R3). A queue whose deletion is still remembered is not created again. */
export function ensureQueue(
  state: ShardState,
  session: ClientSession,
  command: CommandOf<'ensure-queue'>,
): Outcome | undefined {
  const { queues, tombstones, departures, tracker } = state;
  // A history exists only with its queue.
  if (isHistory(command.queue)) return { kind: 'no-such-queue' };
  const known = queues.get(command.queue);
  if (known) {
    changeSettings(state, known, command.config);
    return undefined;
  }
  if (tombstones.has(command.queue)) {
    reached('shard.deleted-queue-not-created');
    return { kind: 'no-such-queue' };
  }
  if (departures.has(command.queue)) return { kind: 'moving' };
  if (tombstones.mayBeGone(command.queue, session.topologyIndex)) {
    reached('shard.stale-topology-refused');
    return { kind: 'stale-topology' };
  }
  const queue = new QueueState(command.queue, command.config);
  tracker.touch(queue);
  queue.deadLetters = state.deadLetterBoxes.get(queue.id);
  queues.set(command.queue, queue);
  state.effects.queuesCreated.push(queue.id);
  if (queue.permits !== undefined) state.effects.addLimited(queue.id);
  if (command.config.isPart === true) useOwnRepeats(state, queue);
  changeHistory(state, queue);
  changeTracking(state, queue, undefined);
  restartIdleTime(state, queue);
  return undefined;
}

export function pauseQueue(state: ShardState, queue: QueueState, isPaused: boolean): undefined {
  if (!isPaused && queue.pausedMs === undefined) endBackoff(state, queue);
  if (isPaused === (queue.pausedMs !== undefined)) return;
  state.tracker.touch(queue);
  // On the queue's page, this field follows the totals, which must exist.
  state.totalsOf(queue);
  queue.pausedMs = isPaused ? state.timeMs : undefined;
  state.pending.touch(queue);
  if (queue.isStream) state.effects.addStream(queue.id);
  state.hash.mixWide(queue.id);
}

/** Counts as a use of the queue, because each declaration of an existing queue sends this command. */
export function countQueue(state: ShardState, command: CommandOf<'count'>): Outcome {
  const queue = state.readable(command.queue);
  if (!queue) return { kind: 'no-such-queue' };
  restartIdleTime(state, queue);
  const leases = state.version >= VERSIONS.v76 ? queue.leaseCount : 0;
  return { kind: 'counted', ready: queue.messages.waiting, consumers: queue.consumerCount + leases };
}

/** Deletes a queue if it meets the conditions of the command. */
export function deleteQueueIf(state: ShardState, command: CommandOf<'delete-queue'>): Outcome {
  const queue = state.queues.get(command.queue);
  if (!queue) return { kind: 'no-such-queue' };
  if (command.ifUnused && (queue.consumerCount > 0 || queue.firstLeased !== undefined)) return { kind: 'in-use' };
  const { waiting, delayed, unacked } = queue.messages;
  const { ifEmpty, messagesMax = Number.POSITIVE_INFINITY } = command;
  if ((ifEmpty && waiting + delayed > 0) || waiting + delayed + unacked > messagesMax) return { kind: 'not-empty' };
  // The new shard deletes the queue, and then the leader of this one ends its partition.
  if (queue.isSealed) return { kind: 'deleted', messages: waiting + delayed };
  return { kind: 'deleted', messages: deleteQueue(state, queue) };
}
