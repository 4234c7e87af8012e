import { digestOf } from '../../../lib/digest.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { trackedDigestIn } from '../../../message/message-block.ts';
import { RETRIES_COUNTED_MAX } from '../../commands/limits.ts';
import { REPLAYED } from '../../pages/end-page.ts';
import { NOT_FOUND } from '../../pages/id-table.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { offsetOfCopy } from '../remembering/history-copies.ts';
import { lastReplayOf } from '../remembering/job-keys.ts';
import { lastStatus } from '../remembering/tracking.ts';

/**
 * A replay runs a copy of a job, while the original may still be in a dead-letter queue or in a backup. So an operator cannot bring the
 * original back as long as the queue remembers the replay. A further replay, an edited copy and a full restore are not checked. Nor is
 * the message of a shovel, which would acknowledge it at the source, and so lose it.
 */

/** Whether the arriving message comes back to its queue, which has got a replay of its job in the meantime. */
export function isReplacedByReplay(state: ShardState, queue: QueueState): boolean {
  const { again, ids, origin, stage } = state.arriving;
  const { config, tracking, messages } = queue;
  if (again === undefined || again.isAboveLimit || stage?.kind === 'restarts' || origin.isShovelled) return false;
  const id = trackedDigestIn(ids);
  if (id === undefined || config.track === undefined || state.version < VERSIONS.v2_0_0) return false;
  const end = tracking!.ends.find(id, state.timeMs, config.track);
  const replay = lastReplayOf(state, queue, id);
  if (replay !== undefined) {
    const isIdUsedAgain = end !== undefined && end.page.timeAt(end.slot) > replay.atMs;
    return !isIdUsedAgain && lastStatus(state, queue.id, digestOf(replay.jobId), false)!.state !== 'purged';
  }
  // The replay of a Celery task keeps the id. If it has failed, there are two dead letters, and only one of them may come back.
  const wasReplayed = tracking!.ends
    .entriesOf(id, state.timeMs, config.track)
    .take(RETRIES_COUNTED_MAX)
    .some(({ page, slot }) => page.offsetAt(slot) === REPLAYED);
  const position = tracking!.living.find(id);
  if (position === NOT_FOUND) return wasReplayed && end?.page.endAt(end.slot).how === 'done';
  if (!messages.isInQueue(position)) return false;
  const chunk = messages.chunkOfHeld(position);
  return wasReplayed || offsetOfCopy(queue, chunk, chunk.slotOf(position)) === REPLAYED;
}
