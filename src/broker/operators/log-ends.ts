/**
 * A bulk operation names its messages by log indexes, positions and offsets. A shard that loses entries gives these numbers to new messages:
 * after a recovery, or when it continues from an older copy of a disk. So the operation stores the end of each log at its start, and goes on
 * only while the log has that entry. Two logs with the same index and term are equal up to there (Raft, section 5.3).
 */

import type { GroupId, LogIndex, Term } from '../../lib/ids.ts';
import type { AskLeader } from './leader-queries.ts';

/** The last committed entry of a shard at some moment. */
export interface LogEnd {
  readonly group: GroupId;
  readonly index: LogIndex;
  readonly term: Term;
}

/** Returns undefined if a leader does not respond. Returns false also if a log no longer remembers the term of the entry. */
export async function areInLogs(ask: AskLeader, ends: readonly LogEnd[]): Promise<boolean | undefined> {
  const found = await Promise.all(
    ends.map(async ({ group, index, term }) => {
      const runs = await ask('log-terms', { home: { kind: 'shard', group } }, {});
      return runs?.some(run => run.term === term && run.last >= index);
    }),
  );
  return found.includes(false) ? false : found.every(Boolean) || undefined;
}

export const lostEntriesText = (queue: string): string =>
  `the shard of queue '${queue}' has lost data, so the operation could take newer messages: start it again`;
