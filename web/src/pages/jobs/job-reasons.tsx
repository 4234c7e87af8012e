import { useState } from 'preact/hooks';
import type { WorkQueue } from '../../../../src/http-api/work-queues.ts';
import { count, plural } from '../../lib/format.ts';
import { href } from '../../lib/route.ts';
import { isNarrow } from '../../lib/screen.ts';
import { partsOf, ReasonTable, useReasons } from '../failed/failures.tsx';
import type { TaskKind } from '../queue/message-tasks.tsx';
import { holderOf } from './work-queue.ts';

/** The number of failure reasons that are shown until the user expands the list. */
const GROUPS_SHOWN = 4;

interface ReasonsProps {
  readonly work: WorkQueue;
  readonly tab: 'failed' | 'retrying';
  readonly offered: readonly TaskKind[];
  readonly onDone: () => void;
}

/** Shows the failure reasons of the jobs in a tab. On a phone the list starts collapsed, so that the jobs are visible without scrolling. */
export function JobReasons({ work, tab, offered, onDone }: ReasonsProps) {
  const [areAllShown, setAll] = useState(false);
  const holder = holderOf(work, tab);
  const isOnHold = tab === 'failed' && Boolean(work.on_hold);
  const jobs = (isOnHold ? work.on_hold : work[tab]) ?? 0;
  const { groups: all = [], looked, isLooking } = useReasons({ ...holder, messages: jobs }, tab === 'retrying');
  const isOwn = (failedIn: string): boolean => !work.shares_dead_letter_queue || failedIn === work.name;
  const groups = all.filter(({ retried, failed_in: failedIn }) => retried === (tab === 'retrying') && isOwn(failedIn));
  if (groups.length === 0) return null;
  const hasMore = groups.length > GROUPS_SHOWN || groups.some(group => partsOf(group).length > 0);
  return (
    <details class="job-reasons" open={!isNarrow()}>
      <summary>
        {plural(groups.length, 'reason')}
        {looked < jobs && (
          <small>
            {' '}
            among the first {count(looked)} jobs{isLooking && '…'}
          </small>
        )}
      </summary>
      <ReasonTable
        queue={holder}
        groups={areAllShown ? groups : groups.slice(0, GROUPS_SHOWN)}
        offered={offered}
        placeOf={({ failure }) => href(['jobs', work.vhost, work.name], { tab, failure })}
        isOfJobs
        hasExactReasons={areAllShown}
        onDone={onDone}
      />
      {tab === 'retrying' && !work.tracked && groups.some(({ failure }) => failure.includes('#')) && (
        <p class="note">
          # stands for a number or an id. Only a queue with x-track keeps the exact reasons of retries.
        </p>
      )}
      {hasMore && (
        <button type="button" class="quiet" onClick={() => setAll(!areAllShown)}>
          {areAllShown ? 'Show fewer' : groups.length > GROUPS_SHOWN ? 'Show all reasons' : 'Show exact reasons'}
        </button>
      )}
    </details>
  );
}
