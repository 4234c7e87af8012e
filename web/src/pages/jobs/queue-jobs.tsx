import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { QUEUED_JOB_STATES } from '../../../../src/http-api/job-states.ts';
import { useAccess } from '../../lib/access.ts';
import { amountOf, type WorkQueueDetails } from '../../lib/counts.ts';
import { capitalized, count, plural } from '../../lib/format.ts';
import { href, useRoute } from '../../lib/route.ts';
import { Heading, Mark, Outdated, Page, Waiting } from '../../parts/small.tsx';
import { Tabs } from '../../parts/tabs.tsx';
import { Tasks } from '../../parts/tasks.tsx';
import { Unavailable } from '../../parts/uncounted.tsx';
import { PauseButton } from '../queue/actions.tsx';
import { Explanation } from '../queue/explanation.tsx';
import { JobList } from './job-list.tsx';
import { holderOf, type JobTab, tabOf, useWorkQueue } from './work-queue.ts';

/** The order in which the default tab is chosen: if the URL names no tab, the page opens the first of these tabs that has jobs. */
const URGENT_FIRST = ['failed', 'retrying', 'running', 'waiting', 'scheduled'] as const;

/** The "Jobs" page of one queue, with a tab for each job state. Failed jobs come from the queue's dead-letter queue. */
export function QueueJobsPage({ vhost, name }: { readonly vhost: string; readonly name: string }) {
  const { data: work, error, reload } = useWorkQueue(vhost, name);
  const may = useAccess(vhost, name);
  const title = (
    <>
      <small>
        <a href={href(['jobs'])}>Jobs</a> {vhost !== '/' && <>/ {vhost} </>}/{' '}
      </small>
      {name}
    </>
  );
  if (work === undefined || error?.status === 404) {
    return (
      <Page>
        <Heading title={title} />
        {error?.status === 404 ? <p class="empty">This queue does not exist.</p> : <Waiting error={error} />}
      </Page>
    );
  }
  const marks = (
    <>
      {work.state === 'paused' && <Mark kind="warning">paused</Mark>}
      {work.workers !== undefined && <Mark>{plural(amountOf(work, 'workers'), 'worker')}</Mark>}
    </>
  );
  return (
    <Page>
      <Heading title={title} note={marks}>
        <a class="button" href={href(['queues', vhost, name])}>
          Charts and settings
        </a>
        {may.configure && <PauseButton queue={work} onDone={reload} />}
      </Heading>
      <Outdated error={error} />
      {work.state === 'down' && <Unavailable />}
      {work.dead_letters_of !== undefined && (
        <p class="note">
          This dead-letter queue keeps the failed jobs of{' '}
          {work.dead_letters_of.map((source, i) => (
            <span key={source}>
              {i > 0 && ', '}
              <a href={tabOf({ vhost, name: source }, 'failed')}>{source}</a>
            </span>
          ))}
          .
        </p>
      )}
      <Explanation vhost={vhost} name={name} needsConsumer={work.dead_letters_of === undefined} showsDelays />
      <JobTabs work={work} onChanged={reload} />
      {/* Below the jobs, so that their buttons stay where they are. */}
      <Tasks isShown={task => task.vhost === vhost && [name, work.dead_letter_queue].includes(task.queue)} />
    </Page>
  );
}

function JobTabs({ work, onChanged }: { readonly work: WorkQueueDetails; readonly onChanged: () => void }) {
  const { query } = useRoute();
  // Choose the default tab only once, so that the page does not switch tabs when the tab's last job is gone.
  const [usual] = useState<JobTab>(URGENT_FIRST.find(state => work[state]) ?? 'waiting');
  const tabs: (readonly [JobTab, ComponentChildren])[] = QUEUED_JOB_STATES.map(state => [
    state,
    <>
      {capitalized(state)}{' '}
      <span class={work[state] ? `tally is-${state}` : 'tally'}>{count(amountOf(work, state))}</span>
    </>,
  ]);
  if (work.has_history) tabs.push(['done', 'Done']);
  const tab = tabs.find(([one]) => one === query.tab)?.[0] ?? usual;
  return (
    <section class="job-tabs">
      <Tabs tabs={tabs} usual={usual} own={['failure']} />
      <JobList key={`${tab} ${holderOf(work, tab).name}`} work={work} tab={tab} onChanged={onChanged} />
    </section>
  );
}
