import { useState } from 'preact/hooks';
import { amountOf, isSome, type WorkQueue } from '../../lib/counts.ts';
import { count, plural } from '../../lib/format.ts';
import { href } from '../../lib/route.ts';
import { isNarrow } from '../../lib/screen.ts';
import { isRepeated, partsOf, ReasonTable, useReasons } from '../failed/failures.tsx';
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
  const jobs = (tab === 'failed' && work.on_hold) || amountOf(work, tab);
  const { groups: all = [], looked, isLooking } = useReasons({ ...holder, messages: jobs }, tab === 'retrying');
  const isOwn = (failedIn: string): boolean => !work.shares_dead_letter_queue || failedIn === work.name;
  const groups = all.filter(({ retried, failed_in: failedIn }) => retried === (tab === 'retrying') && isOwn(failedIn));
  if (groups.length === 0) return null;
  const reasons = groups.reduce((sum, group) => sum + ((isRepeated(group) && partsOf(group).length) || 1), 0);
  const hasMore = groups.length > GROUPS_SHOWN || groups.some(group => !isRepeated(group) && partsOf(group).length > 0);
  return (
    <details class="job-reasons" open={!isNarrow()}>
      <summary>
        {plural(reasons, 'reason')}
        {isSome(jobs) && looked < jobs && (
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
        hasSingleReasons={areAllShown}
        onDone={onDone}
      />
      {groups.some(({ failure, example }) => example === undefined && failure.includes('#')) && (
        <p class="note"># stands for a number or an id that the queue has not kept.</p>
      )}
      {hasMore && (
        <button type="button" class="quiet" onClick={() => setAll(!areAllShown)}>
          {areAllShown ? 'Show fewer' : groups.length > GROUPS_SHOWN ? 'Show all reasons' : 'Show exact reasons'}
        </button>
      )}
    </details>
  );
}
