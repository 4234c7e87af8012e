import { IDS_PER_PAGE } from '../commands/limits.ts';
import type { EndPage } from '../pages/end-page.ts';
import type { QueueState } from '../state/queue-state.ts';

/** The number of done jobs in each full page that was counted. */
const counted = new WeakMap<EndPage, number>();

/** Counts the jobs that were done within the time of the queue's history, as far as it has their states. Undefined without either. */
export function doneJobs({ config: { history, track }, tracking }: QueueState, nowMs: number): number | undefined {
  if (history === undefined || track === undefined || tracking === undefined) return undefined;
  const sinceMs = nowMs - Math.min(track.ms, history.maxAgeMs ?? track.ms);
  const first = tracking.ends.end - track.idsMax;
  const countIn = (page: EndPage): number => {
    let count = 0;
    for (let slot = Math.max(0, first - page.number * IDS_PER_PAGE); slot < page.count; slot++)
      if (page.howAt(slot) === 'done' && page.timeAt(slot) > sinceMs) count++;
    return count;
  };
  let done = 0;
  for (const page of tracking.ends.pages()) {
    if (page.count === 0 || page.lastMs <= sinceMs) continue;
    const isWhole = page.isFull && page.number * IDS_PER_PAGE >= first && page.timeAt(0) > sinceMs;
    done += isWhole ? counted.getOrInsertComputed(page, countIn) : countIn(page);
  }
  return done;
}
