import type { LogIndex } from '../lib/ids.ts';
import type { EntryId, SnapshotMeta } from './messages.ts';

/**
 * The terms of a log's committed entries, also of those that compaction has removed: ascending runs, perhaps with gaps. A replica compares
 * its log with them before a snapshot replaces it (R38).
 */
export type TermHistory = NonNullable<SnapshotMeta['history']>;
type TermRun = TermHistory[number];

/** The number of runs that are kept. A replica that has missed more elections cannot be compared. */
const RUNS_MAX = 200;

/** Returns the latest runs up to the index, with those of one term joined. */
export function historyTo(index: LogIndex, runs: readonly TermRun[]): TermHistory {
  const history: TermRun[] = [];
  for (const { term, first, last } of runs) {
    if (first > index) break;
    const begun = history.at(-1)?.term === term ? history.pop() : undefined;
    history.push({ term, first: begun?.first ?? first, last: Math.min(last, index) });
  }
  return history.slice(-RUNS_MAX);
}

/** Whether the history has another entry at this index. Terms never fall along a log. */
export const excludes = (history: TermHistory, { term, index }: EntryId): boolean =>
  history.some(run => (run.term > term && run.first <= index) || (run.term < term && run.last >= index));

/** Returns the history of a log that begins after `base`. Runs of another log, such as one that was deleted, are left out. */
export function historyBefore(base: EntryId, known: TermHistory): TermHistory {
  const fitting = known.filter(run => run.first <= base.index && !excludes([run], base));
  return base.index === 0 ? [] : historyTo(base.index, [...fitting, { ...base, first: base.index, last: base.index }]);
}
