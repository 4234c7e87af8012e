import { VERSIONS } from '../../../lib/versions.ts';
import { resultsId } from '../../commands/histories.ts';
import type { QueueConfig } from '../../commands/queue-config.ts';
import { NEVER } from '../../commands/shard-time.ts';
import { Deadline } from '../../state/deadlines.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { Tracking } from '../../state/tracking.ts';
import { purge } from '../leaving/drop-reference.ts';
import { restoreExpiries } from '../leaving/expiry-tracking.ts';
import { scheduleDeadline } from '../next-deadline.ts';
import { endFollowing } from '../waiting/message-groups.ts';
import { resultsConfig } from './results.ts';

/** Begins or ends the tracking of messages, according to the settings of the queue. */
export function changeTracking(state: ShardState, queue: QueueState, before: QueueConfig['track']): void {
  const isWanted = queue.config.track !== undefined;
  changeResults(state, queue);
  // Higher limits bring back nothing that the former ones have deleted.
  if (isWanted && before !== undefined && state.version >= VERSIONS.v74)
    queue.tracking!.sinceMs = queue.tracking!.knownSinceMs(state.timeMs, before);
  if (isWanted === (before !== undefined)) return;
  if (isWanted) {
    if (queue.tracking === undefined) {
      queue.tracking = new Tracking(queue.id, queue.messages);
      for (const page of queue.tracking.pages()) state.tracker.touch(page);
    }
    queue.tracking.sinceMs = state.timeMs;
    queue.deadline ??= new Deadline(queue);
    return;
  }
  const tracking = queue.tracking!;
  const followers = [...tracking.keys.followers];
  tracking.sinceMs = NEVER;
  tracking.clear(state.tracker);
  tracking.earlier.clear();
  for (const chunk of queue.messages.chunks?.values() ?? []) {
    if (chunk.storage?.tracked === undefined) continue;
    state.tracker.touch(chunk);
    chunk.storage.tracked = chunk.storage.keys = chunk.storage.keyedIds = undefined;
  }
  ({ living: tracking.living, keys: tracking.keys } = new Tracking(queue.id, queue.messages));
  for (const position of followers) endFollowing(state, queue, position);
}

/** Results are remembered as long as the ends of their messages. */
function changeResults(state: ShardState, { id, config }: QueueState): void {
  const results = state.histories.get(resultsId(id));
  if (results === undefined) return;
  state.tracker.touch(results);
  const beforeMs = results.messageTtlMs;
  if (config.track === undefined) purge(state, results);
  else results.configure(resultsConfig(config));
  if (config.track !== undefined && state.version >= VERSIONS.v74) {
    if (results.messageTtlMs !== beforeMs) shiftExpiries(state, results, results.messageTtlMs - beforeMs);
    if (results.messages.ready > config.track.idsMax) state.pending.touch(results);
  }
  scheduleDeadline(state, results);
}

/** Gives the stored results the new time. */
function shiftExpiries(state: ShardState, results: QueueState, byMs: number): void {
  for (const chunk of results.messages.chunks?.values() ?? []) {
    if (chunk.storage?.times === undefined) continue;
    state.tracker.touch(chunk);
    // A checkpoint may still contain the former column.
    const times = chunk.storage.times.slice();
    for (let slot = 0; slot < chunk.slots; slot++) times[slot]! += byMs;
    chunk.storage.times = times;
  }
  restoreExpiries(state, results);
}
