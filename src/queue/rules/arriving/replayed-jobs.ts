import { type Digest, digestOf } from '../../../lib/digest.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { trackedDigestIn } from '../../../message/message-block.ts';
import { RETRIES_COUNTED_MAX } from '../../commands/limits.ts';
import { REPLAYED } from '../../pages/end-page.ts';
import { NOT_FOUND } from '../../pages/id-table.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { offsetOfCopy } from '../remembering/history-copies.ts';
import { addRecord, findRecord, lastReplayOf } from '../remembering/job-keys.ts';
import { lastStatus } from '../remembering/tracking.ts';
import { idOf } from './deduplication.ts';

/**
 * A replay runs a copy of a job, while the original may still be in a dead-letter queue or in a backup. So an operator cannot bring the
 * original back as long as the queue remembers the replay. A further replay, an edited copy and a full restore are not checked.
 *
 * A shovel or a script acknowledges the dead letter at its source. So the queue drops that only if the replay is done, and if the dead
 * letter has a deduplication id, which promises that it is the same job.
 */

/** The replay of a Celery task keeps the id, and leaves no end if it gives way to a retry. So it has a record among the ends. */
const replayRecordOf = (id: Digest): Digest => digestOf(`replayed ${id.join()}`);

/** Records the arriving message, which the queue has stored, if it is a replay without an id of its own. */
export function recordReplay(state: ShardState, queue: QueueState): void {
  const { ids, isReplayed, replayOf } = state.arriving;
  if (!isReplayed || replayOf !== undefined || queue.config.track === undefined) return;
  const id = trackedDigestIn(ids);
  if (id !== undefined && state.version >= VERSIONS.v2_0_0) addRecord(state, queue, replayRecordOf(id), '');
}

/** Whether the arriving message comes back to its queue, which has got a replay of its job in the meantime. */
export function isReplacedByReplay(state: ShardState, queue: QueueState): boolean {
  const { again, ids, origin, stage } = state.arriving;
  const { track, deduplication } = queue.config;
  const isByOperator = again !== undefined && !origin.isShovelled;
  const isDeadLetter =
    origin.isShovelled && again !== undefined ? stage !== undefined : origin.isDeadLetter && !stage?.retry;
  if (!(isByOperator || isDeadLetter) || again?.isAboveLimit || stage?.kind === 'restarts') return false;
  const id = trackedDigestIn(ids);
  if (id === undefined || track === undefined || state.version < VERSIONS.v2_0_0) return false;
  const replay = replayState(state, queue, id);
  if (isByOperator) return replay !== undefined;
  return replay === 'done' && deduplication !== undefined && idOf(state, deduplication) !== undefined;
}

/** Undefined: the queue knows of no replay that stands for the job with this id. */
function replayState(state: ShardState, queue: QueueState, id: Digest): 'done' | 'unfinished' | undefined {
  const { config, tracking, messages } = queue;
  const end = tracking!.ends.find(id, state.timeMs, config.track!);
  const replay = lastReplayOf(state, queue, id);
  if (replay !== undefined) {
    const isIdUsedAgain = end !== undefined && end.page.timeAt(end.slot) > replay.atMs;
    const last = lastStatus(state, queue.id, digestOf(replay.jobId), false)!.state;
    if (isIdUsedAgain || last === 'purged') return undefined;
    return last === 'done' ? 'done' : 'unfinished';
  }
  // The replay of a Celery task keeps the id. If it has failed, there are two dead letters, and only one of them may come back.
  const wasReplayed =
    findRecord(state, queue, replayRecordOf(id)) !== undefined ||
    tracking!.ends
      .entriesOf(id, state.timeMs, config.track!)
      .take(RETRIES_COUNTED_MAX)
      .some(({ page, slot }) => page.offsetAt(slot) === REPLAYED);
  const position = tracking!.living.find(id);
  if (position === NOT_FOUND) return wasReplayed && end?.page.endAt(end.slot).how === 'done' ? 'done' : undefined;
  if (!messages.isInQueue(position)) return undefined;
  const chunk = messages.chunkOfHeld(position);
  return wasReplayed || offsetOfCopy(queue, chunk, chunk.slotOf(position)) === REPLAYED ? 'unfinished' : undefined;
}
