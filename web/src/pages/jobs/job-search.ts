import type { MessagePage } from '../../../../src/http-api/messages.ts';
import { api, at } from '../../lib/api.ts';
import type { WorkQueue } from '../../lib/counts.ts';
import type { Search } from '../../parts/searches.ts';
import type { Place } from '../queue/found.ts';
import { holderOf, type JobTab } from './work-queue.ts';

/** Returns `search` with the filter added that selects only the jobs of `tab`. */
export function inTab(work: WorkQueue, tab: JobTab, search: Search | undefined): Search {
  if (tab === 'failed' && !work.on_hold)
    return { ...search, ...(work.shares_dead_letter_queue && { failed_in: work.name }) };
  return { ...search, ...(tab !== 'done' && { job_state: tab }) };
}

/** Whether a tab is known to have no jobs from the queue's counts and settings alone, so that no search request is needed. */
export function isEmpty(work: WorkQueue, tab: JobTab): boolean {
  if (tab === 'done') return false;
  if (tab === 'failed') return work.dead_letter_queue === undefined && !work.on_hold;
  // The tab "Retrying" also needs `scheduled` to be 0, because the broker counts some retries that workers publish as scheduled jobs.
  return tab === 'retrying' ? work.retrying === 0 && work.scheduled === 0 : work[tab] === 0;
}

/** Fetches one page of the jobs that a tab lists: from the queue's history for "Done", and otherwise from the queue that stores them. */
export async function jobsIn(
  work: WorkQueue,
  tab: JobTab,
  request: Search & { readonly after: Place | undefined; readonly count: number },
  signal: AbortSignal,
): Promise<Omit<MessagePage, 'next'> & { readonly next?: Place }> {
  if (isEmpty(work, tab)) return { messages: [] };
  const { vhost, name } = holderOf(work, tab);
  if (tab === 'done') {
    const past = { ...request, newest_first: true, without_polls: true, ...(work.tracked && { states: ['done'] }) };
    return api('POST', at('warren/queues/:vhost/:queue/history', vhost, name), past, signal);
  }
  // For the tab "Waiting", select all ready messages instead of filtering by `job_state`. That filter would miss a job that has returned
  // from a TTL delay queue, because such a job carries dead-letter headers.
  const search = tab === 'waiting' ? { ...request, job_state: undefined, state: 'ready' } : request;
  return api('POST', at('warren/queues/:vhost/:queue/find', vhost, name), { ...search, with_states: true }, signal);
}
