import { useState } from 'preact/hooks';
import { at } from '../lib/api.ts';
import { usePolled } from '../lib/polled.ts';
import { href, useRoute } from '../lib/route.ts';
import { Heading, Outdated, Page, Waiting } from '../parts/small.tsx';
import { Unavailable } from '../parts/uncounted.tsx';
import { NO_ID } from './job/address.ts';
import { JobBatch } from './job/job-batch.tsx';
import { JobActions, JobDetails, LeftDeadLetters } from './job/job-details.tsx';
import { isOfLaterJob, type SoughtJob, useJobMessage } from './job/job-message.ts';
import { useWorkQueue } from './jobs/work-queue.ts';
import { CancelJob } from './timeline/cancel-job.tsx';
import { eventsOf } from './timeline/events.ts';
import { Workflow } from './timeline/workflow.tsx';
import { Steps } from './timeline.tsx';

interface JobProps {
  readonly vhost: string;
  readonly queue: string;
  readonly id: string;
}

const STAGES: Readonly<Record<string, 'failed' | 'past'>> = { failed: 'failed', done: 'past' };

/** The page of one job whose queue is known. Unlike `TimelinePage`, which has only an id, this page need not search all queues. */
export function JobPage({ vhost, queue, id }: JobProps) {
  const { query } = useRoute();
  const { data: work, error: workError } = useWorkQueue(vhost, queue);
  const isTracked = work?.tracked === true && id !== NO_ID;
  const path =
    `${at('warren/messages/:vhost/:id', vhost, id)}?attempts=true&short_result=true&queue=${encodeURIComponent(queue)}` as const;
  const { data: known, error, reload } = usePolled(isTracked ? path : undefined);
  const [recorded] = known?.states ?? [];
  const [isDeleted, setDeleted] = useState(false);
  /** A counter that makes `useJobMessage` fetch the message again. It is incremented after each user action, such as a retry. */
  const [turn, setTurn] = useState(0);
  const seen: SoughtJob['seen'] =
    query.at === undefined ? undefined : { in: STAGES[query.in ?? ''] ?? 'queue', position: query.at };
  // Look for the job's message only when the request for the job's state has finished, if there is such a request. A failed request counts,
  // too: it fails for a user who may see messages, but has no read permission on the queue.
  const isReady = work !== undefined && (!isTracked || known !== undefined || error !== undefined);
  const found = useJobMessage(
    isReady ? { work: { ...work, tracked: known !== undefined }, id, status: recorded, seen } : undefined,
    turn,
  );
  const { message } = found;
  const hasLaterJob = recorded !== undefined && isOfLaterJob(recorded, message);
  const states = hasLaterJob ? [] : (known?.states ?? []);
  const [status] = states;
  const isSearched = !found.isLooking && found.error === undefined && work?.state !== 'down';
  const hasLeft =
    isSearched && work?.dead_letter_queue !== undefined && status?.sent_to !== undefined && message?.in !== 'failed';
  const done = (wasDeleted = false): void => {
    setDeleted(wasDeleted);
    setTurn(before => before + 1);
    reload();
  };
  const events = eventsOf(states, message === undefined ? [] : [message]);
  const title = (
    <>
      <small>
        <a href={href(['jobs'])}>Jobs</a> {vhost !== '/' && <>/ {vhost} </>}/{' '}
        <a href={href(['jobs', vhost, queue])}>{queue}</a> /{' '}
      </small>
      <bdi>{message?.job_name ?? (id === NO_ID ? 'Unnamed job' : id)}</bdi>
    </>
  );
  if (isDeleted) {
    return (
      <Page>
        <Heading title={title} />
        <section class="job-state" aria-label="State">
          <p>
            <b>Deleted</b> You have deleted this job. <a href={href(['jobs', vhost, queue])}>All jobs of {queue}</a>
          </p>
        </section>
      </Page>
    );
  }
  return (
    <Page>
      <Heading title={title} note={message?.job_name !== undefined && id !== NO_ID && <code>{id}</code>}>
        {message !== undefined && <JobActions status={status} message={message} onDone={done} />}
        <CancelJob
          vhost={vhost}
          id={id}
          states={states.filter(({ state }) => state === 'running')}
          onCancelled={done}
        />
      </Heading>
      {work === undefined ? (
        <Waiting error={workError} />
      ) : (
        <Outdated error={error?.status === 401 || error?.status === 403 ? undefined : error} />
      )}
      {work?.state === 'down' && <Unavailable />}
      {hasLaterJob && (
        <p class="note">
          A <a href={href(['search', vhost, id])}>later job</a> has the same id.
        </p>
      )}
      {hasLeft && <LeftDeadLetters status={status} />}
      <JobDetails status={status} message={message} />
      {known !== undefined && <JobBatch vhost={vhost} queue={queue} id={id} />}
      {work !== undefined && (found.error !== undefined || (found.isLooking && status === undefined)) && (
        <Waiting error={found.error} />
      )}
      {isSearched && !hasLeft && message === undefined && (
        <p class="empty">
          {status === undefined
            ? 'This job was not found. It may have ended or been deleted'
            : 'The data of this job was not found'}
          {work?.has_history ? '.' : '; only a queue with a history keeps the data of jobs that have left it.'}
        </p>
      )}
      {events.length > 0 && (
        <section class="panel timeline" aria-label="Attempts">
          <h2>Attempts</h2>
          <Steps vhost={vhost} of={events} />
          {id !== NO_ID && (
            <p class="note">
              {work?.tracked === false && 'Without x-track, the queue knows only the last attempt. '}
              <a href={href(['search', vhost, id])}>Search all queues for this id</a>
            </p>
          )}
        </section>
      )}
      {isTracked && <Workflow vhost={vhost} id={id} />}
    </Page>
  );
}
