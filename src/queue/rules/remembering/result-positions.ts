import type { Digest } from '../../../lib/digest.ts';
import type { QueueId } from '../../../lib/ids.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { ResultMode } from '../../../message/message-block.ts';
import { resultsId } from '../../commands/histories.ts';
import { NOT_FOUND } from '../../pages/id-table.ts';
import type { ShardState } from '../../state/shard-state.ts';

/** The modes in which an id can have a result. */
export const STORED_MODES = [ResultMode.final, ResultMode.kept, ResultMode.ofMessage] as const;
export type StoredMode = (typeof STORED_MODES)[number];
/** The first result that an id has counts. A kept one removes that of the message, so it is the older one if both exist. */
const LATEST_FIRST = [ResultMode.final, ResultMode.ofMessage, ResultMode.kept] as const;

/** The id under which a result is stored. It implies the mode, so the references of results need no field for it. */
export const keyOf = ([first, second, third]: Digest, mode: StoredMode): Digest => [
  first,
  second,
  (third ^ mode) >>> 0,
];

/** The position of the result that was given in this mode, in the queue with results. */
export function positionOf(state: ShardState, queue: QueueId, id: Digest, mode: StoredMode): number | undefined {
  const position = state.histories.get(resultsId(queue))?.queuedIds?.find(keyOf(id, mode)) ?? NOT_FOUND;
  return position === NOT_FOUND ? undefined : position;
}

/** The position of the result of an id in the queue with results. */
export function resultPosition(state: ShardState, queue: QueueId, id: Digest): number | undefined {
  for (const mode of state.version >= VERSIONS.v75 ? LATEST_FIRST : STORED_MODES) {
    const position = positionOf(state, queue, id, mode);
    if (position !== undefined) return position;
  }
  return undefined;
}

/** The time by which a result may come before the acknowledgement of its job. */
const RESULT_LEAD_MS = 1_000;

/** The result of a job that has ended before this time may have been dropped for room. */
export function resultsSinceMs(state: ShardState, queue: QueueId): number {
  const cutMs = state.histories.get(resultsId(queue))?.totals?.cutMs;
  return cutMs ? cutMs + RESULT_LEAD_MS : 0;
}

/** The reason that the end of a job has if its result was stored. So pages and backups tell a deleted result from none without a field. */
export const HAD_RESULT = '';

/** Returns the reason to store with a job that is done: the worker's `remark`, or else `HAD_RESULT` if a result was stored. */
export function reasonOfDone(
  state: ShardState,
  queue: QueueId,
  id: Digest | undefined,
  remark = '',
): string | undefined {
  if (state.version < VERSIONS.v75) return undefined;
  if (remark !== '') return remark;
  return id && positionOf(state, queue, id, ResultMode.ofMessage) !== undefined ? HAD_RESULT : undefined;
}
