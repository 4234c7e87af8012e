import type { Digest } from '../../lib/digest.ts';
import type { QueueId } from '../../lib/ids.ts';
import { ATTEMPTS_MAX, ATTEMPTS_SHOWN_MAX, EARLIER_ENDS_SHOWN_MAX } from '../commands/limits.ts';
import type { EarlierRecords } from '../commands/message-status.ts';
import { NOT_FOUND } from '../pages/id-table.ts';
import { attemptAt, publishedRetries } from '../rules/remembering/published-retries.ts';
import { failedAttempts, isLiving, statusOf } from '../rules/remembering/tracking.ts';
import type { ShardState } from '../state/shard-state.ts';

/** The records about an id that `statusOf` and `failedAttempts` leave out, such as those of a job before it was sent back. */
export function earlierRecords(state: ShardState, queueId: QueueId, id: Digest): EarlierRecords {
  const queue = state.queues.get(queueId);
  const { config, tracking } = queue ?? {};
  const status = statusOf(state, queueId, id, false);
  if (status === undefined || config?.track === undefined || tracking === undefined) return { attempts: [], ends: [] };
  const hasEnded = !isLiving(status) && tracking.living.find(id) === NOT_FOUND;
  const retries = publishedRetries(state, queue!, id, hasEnded);
  const ownAttempts = retries ? retries.failed.length - retries.ends : failedAttempts(state, queueId, id).length;
  const ends = tracking.ends.entriesOf(id, state.timeMs, config.track);
  const attempts = tracking.attempts?.entriesOf(id, state.timeMs, { ...config.track, idsMax: ATTEMPTS_MAX }) ?? [];
  return {
    attempts: part(attempts, ownAttempts, ATTEMPTS_SHOWN_MAX).map(attemptAt),
    ends: part(ends, (hasEnded ? 1 : 0) + (retries?.ends ?? 0), EARLIER_ENDS_SHOWN_MAX).map(({ page, slot }) => {
      const { how, ...details } = page.endAt(slot);
      return { state: how, atMs: page.timeAt(slot), ...details, reason: details.reason || undefined };
    }),
  };
}

/** At most `max` places after the first `skipped`, in reverse order. */
function part<Place>(places: Iterable<Place>, skipped: number, max: number): Place[] {
  const found: Place[] = [];
  for (const place of places) if (found.push(place) === skipped + max) break;
  return found.slice(skipped).reverse();
}
