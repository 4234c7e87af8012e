import { useEffect, useState } from 'preact/hooks';
import { doubtTexts } from '../../../../src/http-api/doubts.ts';
import type { Message } from '../../../../src/http-api/messages.ts';
import { useAccess } from '../../lib/access.ts';
import { amountOf, isSome, UNKNOWN, type WorkQueue } from '../../lib/counts.ts';
import { count, plural } from '../../lib/format.ts';
import { href, refine, useRoute } from '../../lib/route.ts';
import { OldList, useListAge, useTurn } from '../../parts/old-list.tsx';
import type { Search } from '../../parts/searches.ts';
import { Waiting, Warnings } from '../../parts/small.tsx';
import { useFoundMessages } from '../queue/found-messages.ts';
import { MoreButton } from '../queue/found-status.tsx';
import { TASK_DIALOGS, TASK_TITLES, type TaskKind } from '../queue/message-tasks.tsx';
import { SearchForm, TimeFields, useDraft } from '../queue/search.tsx';
import { SOUGHT_IN_JOBS, searchOf } from '../queue/search-fields.ts';
import type { Wanted } from '../queue/wanted.ts';
import { CancelDialog } from '../timeline/cancel-job.tsx';
import { JobReasons } from './job-reasons.tsx';
import { inTab, isEmpty, jobsIn } from './job-search.ts';
import { JobTable } from './job-table.tsx';
import { holderOf, type JobTab, useOperations } from './work-queue.ts';

/** A list with more rows than this is not refreshed automatically, because a refresh would drop the further pages that the user loaded. */
const RENEWED_ROWS_MAX = 50;

const ALL_TITLES: Readonly<Record<TaskKind, string>> = {
  retry: 'Retry all now…',
  send: 'Send all back…',
  delete: 'Delete all…',
};

const NONE: Readonly<Record<JobTab, string>> = {
  waiting: 'No job waits for a worker.',
  running: 'No job is running.',
  retrying: 'No job waits for a retry.',
  scheduled: 'No job is scheduled for later.',
  failed: 'No job has failed.',
  done: 'The history has no job that is done.',
};

/** Differs whenever the jobs of a tab may: an attempt can replace a job by another, and leave their number as it is. */
function markOf(work: WorkQueue, tab: JobTab): string {
  const { done, failed } = work.attempts ?? {};
  if (tab === 'done') return JSON.stringify([done]);
  return JSON.stringify([work[tab], tab !== 'scheduled' && failed, tab === 'waiting' && done]);
}

interface ListProps {
  readonly work: WorkQueue;
  readonly tab: JobTab;
  readonly onChanged: () => void;
}

function OnHoldNote({ work }: { readonly work: WorkQueue }) {
  const { vhost, on_hold: onHold, dead_letter_queue: letters } = work;
  const failed = amountOf(work, 'failed');
  if (!onHold) return null;
  return (
    <p class="note">
      These jobs are on hold: their groups wait until you send them back or delete them.{' '}
      {isSome(failed) && failed > onHold && letters !== undefined && (
        <a href={href(['queues', vhost, letters], { tab: 'messages' })}>
          {plural(failed - onHold, 'other failed job')} in {letters}
        </a>
      )}
    </p>
  );
}

/** The list of a queue's jobs in one state (`tab`), with a search form and buttons for bulk operations. */
export function JobList({ work, tab, onChanged }: ListProps) {
  const { failure } = useRoute().query;
  const holder = holderOf(work, tab);
  const operations = useOperations(holder, tab);
  const mayCancel = useAccess(work.vhost, work.name).read && work.tracked && tab === 'running';
  const draft = useDraft(SOUGHT_IN_JOBS, () => look());
  const narrowed = (search: Search | undefined): Search =>
    inTab(work, tab, { ...search, ...(failure && { failure, exact: true }) });
  const search = narrowed(searchOf(draft.fields));
  const isSearch = searchOf(draft.fields) !== undefined || failure !== undefined;
  const { found, load, stop } = useFoundMessages<Search>((sought, after, count, signal) =>
    jobsIn(work, tab, { ...sought, after, count }, signal),
  );
  const { messages: jobs = [], error } = found;
  const [chosen, setChosen] = useState<ReadonlySet<string>>(new Set());
  const [opened, setOpened] = useState<{ readonly kind: TaskKind; readonly wanted: Wanted } | undefined>();
  const [cancelled, setCancelled] = useState<Message | undefined>();
  /** A counter that forces a reload of the list. It is incremented after each user action, such as a retry or a deletion. */
  const [turn, setTurn] = useState(0);
  const age = useListAge({
    polled: work,
    mark: markOf(work, tab),
    isLive: (tab === 'running' && jobs.length > 0) || error !== undefined,
    isHeld: () =>
      chosen.size > 0 ||
      jobs.length > RENEWED_ROWS_MAX ||
      (isSearch && jobs.length > 0) ||
      found.isLooking ||
      document.querySelector('.job-table tbody:is(:hover, :has(:focus-visible))') !== null,
    renew: () => look(true),
  });
  const look = (keepsRows = false): void => {
    age.loaded();
    setChosen(new Set());
    void load(search, undefined, keepsRows);
  };
  useEffect(() => {
    look();
    return stop;
  }, [JSON.stringify(search)]);

  useTurn(turn, () => {
    age.acted();
    look(true);
  });
  const done = (): void => {
    setTurn(before => before + 1);
    onChanged();
  };

  const picked = jobs.filter(({ position }) => chosen.has(position));
  const open = (kind: TaskKind, wanted: Wanted): void => setOpened({ kind, wanted: { ...wanted, noun: 'job' } });
  // The filter for bulk operations is what the search form contains now, even if the user has not submitted the search.
  const matching = { search: narrowed(searchOf(draft.typed)), found };
  const Dialog = opened && TASK_DIALOGS[opened.kind];
  const total = tab === 'done' || isSearch ? UNKNOWN : amountOf(work, tab);
  if (tab === 'failed' && isEmpty(work, tab)) {
    return (
      <p class="empty">
        This queue has no dead-letter queue, so it keeps no failed jobs. A <a href={href(['policies'])}>policy</a> can
        give it one.
      </p>
    );
  }
  return (
    <>
      {tab === 'failed' && <OnHoldNote work={work} />}
      {(tab === 'failed' || tab === 'retrying') && Boolean(work[tab]) && failure === undefined && (
        <JobReasons key={turn} work={work} tab={tab} offered={operations} onDone={done} />
      )}
      {(jobs.length > 0 || isSearch) && (
        <div class="job-tools">
          <SearchForm draft={draft} isShort>
            <TimeFields {...draft} />
          </SearchForm>
          {jobs.length > 0 && operations.length > 0 && (
            <div role="toolbar" aria-label="Actions" class={picked.length > 0 ? 'has-chosen' : ''}>
              {picked.length > 0 && <b>{plural(picked.length, 'job')} selected</b>}
              {picked.length === 0 && isSearch && <span>Matching jobs:</span>}
              {operations.map(kind => (
                <button
                  key={kind}
                  type="button"
                  class={kind === 'delete' ? '' : 'primary'}
                  onClick={() => open(kind, picked.length > 0 ? { chosen: picked } : matching)}
                >
                  {(picked.length > 0 ? TASK_TITLES : ALL_TITLES)[kind]}
                </button>
              ))}
            </div>
          )}
        </div>
      )}
      {failure !== undefined && (
        <p class="note">
          Only the jobs with one reason are shown.{' '}
          <button type="button" class="quiet" onClick={() => refine({ failure: '' })}>
            Show all reasons
          </button>
        </p>
      )}
      {tab === 'done' && !work.tracked && (
        <p class="note">Without x-track, the queue does not know how its jobs ended, so these are all past jobs.</p>
      )}
      <Warnings of={found.doubts ? doubtTexts(found.doubts, 'included') : []} />
      {error !== undefined && <Waiting error={error} />}
      {jobs.length > 0 && (
        <JobTable
          work={work}
          tab={tab}
          jobs={jobs}
          operations={operations}
          chosen={chosen}
          onChoose={setChosen}
          onOpen={(kind, job) => open(kind, { chosen: [job] })}
          onCancel={mayCancel ? setCancelled : undefined}
        />
      )}
      <p class="note job-count" role="status">
        {found.isAll && jobs.length === 0 && (isSearch ? 'No job matches.' : NONE[tab])}
        {found.isLooking && jobs.length === 0 && (found.looked > 0 ? `${count(found.looked)} searched…` : 'Loading…')}
        {jobs.length > 0 && found.isAll && plural(jobs.length, isSearch ? 'matching job' : 'job')}
        {jobs.length > 0 &&
          !found.isAll &&
          `The first ${count(jobs.length)}${isSome(total) ? ` of ${count(total)}` : ''}`}{' '}
        {found.isLooking && found.looked > 0 && (
          <button type="button" class="quiet" onClick={stop}>
            Stop searching
          </button>
        )}
        <MoreButton of={found} onClick={() => void load(search, found.next)} />
        {tab === 'done' && jobs.length > 0 && (
          <a href={href(['queues', work.vhost, work.name], { tab: 'history' })}>Replay jobs from the history</a>
        )}
      </p>
      {age.isOld && <OldList onRefresh={() => look(true)} />}
      {Dialog && <Dialog queue={holder} wanted={opened.wanted} onDone={done} onClose={() => setOpened(undefined)} />}
      {cancelled !== undefined && (
        <CancelDialog
          vhost={work.vhost}
          id={cancelled.job_id!}
          queue={work.name}
          state="running"
          onCancelled={done}
          onClose={() => setCancelled(undefined)}
        />
      )}
    </>
  );
}
