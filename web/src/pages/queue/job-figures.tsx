import { createContext } from 'preact';
import { useContext } from 'preact/hooks';
import { QUEUED_JOB_STATES } from '../../../../src/http-api/job-states.ts';
import { amountOf, type WorkQueue } from '../../lib/counts.ts';
import { capitalized, count } from '../../lib/format.ts';
import { Figure } from '../../parts/small.tsx';
import { tabOf } from '../jobs/work-queue.ts';

/** Whether the page is that of a job queue. */
export const IsJobQueue = createContext(false);

const JOB_WORDS: Readonly<Record<string, string>> = { Ready: 'Waiting', Unacked: 'Running', Unacknowledged: 'Running' };

/** Returns columns or lines of a chart, on the page of a job queue with the names of job states in `field`. */
export function useJobWords<Field extends string, Item extends Readonly<Record<Field, string>>>(
  field: Field,
  items: readonly Item[],
): readonly Item[] {
  return useContext(IsJobQueue)
    ? items.map(item => ({ ...item, [field]: JOB_WORDS[item[field]] ?? item[field] }))
    : items;
}

/** Shows a queue's job count for each state. Each count links to the list of those jobs, if the user may see messages (`mayLook`). */
export const JobFigures = ({
  of: work,
  mayLook,
}: {
  readonly of: WorkQueue | undefined;
  readonly mayLook: boolean;
}) => (
  <>
    {QUEUED_JOB_STATES.map(state => (
      <Figure
        key={state}
        label={capitalized(state)}
        value={count(work && amountOf(work, state))}
        isBad={state === 'failed' && Boolean(work?.failed)}
        isWarning={state === 'retrying' && Boolean(work?.retrying)}
        href={mayLook && work !== undefined ? tabOf(work, state) : undefined}
      />
    ))}
  </>
);
