import { useEffect } from 'preact/hooks';
import type { JobState, JobStates } from '../../../src/http-api/jobs.ts';
import type { FoundMessage } from '../../../src/http-api/messages.ts';
import { useAccess } from '../lib/access.ts';
import { api, at } from '../lib/api.ts';
import { dateTime } from '../lib/format.ts';
import { type Polled, usePolled } from '../lib/polled.ts';
import { href } from '../lib/route.ts';
import { Heading, Outdated, Page, Waiting } from '../parts/small.tsx';
import { JobActions, JobDetails, LeftDeadLetters } from './job/job-details.tsx';
import { useWorkQueue } from './jobs/work-queue.ts';
import { useFoundMessages } from './queue/found-messages.ts';
import { Unsearched } from './queue/found-status.tsx';
import { idOf, jobIdOf } from './queue/message.ts';
import { useSettingValues } from './queue/setting-values.ts';
import { CancelJob } from './timeline/cancel-job.tsx';
import { eventsOf, type JobEvent } from './timeline/events.ts';
import { Workflow } from './timeline/workflow.tsx';

/** The maximum number of queues for which missing records are named. */
const QUEUES_MAX = 3;

interface JobProps {
  readonly vhost: string;
  readonly id: string;
}

/** The states of a message in the queues of a virtual host that track their messages. */
export const useStates = (vhost: string, id: string): Polled<JobStates> =>
  usePolled(`${at('warren/messages/:vhost/:id', vhost, id)}?attempts=true&short_result=true`);

/** The page of a job of which only the id is known. The page searches all queues of the virtual host for the job. */
export function TimelinePage({ vhost, id }: JobProps) {
  const { data, error, reload } = useStates(vhost, id);
  const search = useCopies(vhost, id, data?.states);
  const jobs = data?.states.filter(state => !state.dead_letter) ?? [];
  // Show a state only if exactly one job has this id: jobs in different queues can share an id.
  const status = jobs.length === 1 ? jobs[0] : undefined;
  const present = search.copies.filter(copy => copy.in !== 'past' && copy.queue !== undefined);
  const [message] =
    jobs.length > 1 || present.length > 1 ? [] : [...present, ...search.copies.filter(copy => copy.in === 'past')];
  const done = (): void => {
    search.again();
    reload();
  };
  const title = (
    <>
      <small>
        <a href={href(['search'], { text: id })}>Find a message</a> {vhost !== '/' && <>/ {vhost} </>}/{' '}
      </small>
      {id}
    </>
  );
  return (
    <Page>
      <Heading title={title}>
        {message !== undefined && <JobActions status={status} message={message} onDone={done} />}
        <CancelJob
          vhost={vhost}
          id={id}
          states={data?.states ?? []}
          hasMessage={search.hasMessage}
          onCancelled={done}
        />
      </Heading>
      <JobDetails status={status} message={message} />
      {search.isComplete && !search.hasMessage && status !== undefined && <IfLeft vhost={vhost} status={status} />}
      <Workflow key={`${vhost} ${id}`} vhost={vhost} id={id} />
      <section class="panel" aria-label="Timeline">
        <h2>Timeline</h2>
        {data === undefined ? <Waiting error={error} /> : <Outdated error={error} />}
        {data !== undefined && <Timeline vhost={vhost} search={search} {...data} />}
      </section>
    </Page>
  );
}

/** The search covers only the queues that the user may read. */
function IfLeft({ vhost, status }: { readonly vhost: string; readonly status: JobState }) {
  const letters = useWorkQueue(vhost, status.queue).data?.dead_letter_queue;
  const mayRead = useAccess(vhost, letters ?? status.queue).read;
  return letters !== undefined && mayRead ? <LeftDeadLetters status={status} /> : null;
}

/** Searches all queues of a virtual host for the messages with a job's id. The search starts when `states` has been loaded. */
export function useCopies(vhost: string, id: string, states: readonly JobState[] | undefined) {
  const { found, load, stop } = useFoundMessages<string, FoundMessage>((sought, after, count, signal) =>
    api('POST', at('warren/find/:vhost', vhost), { where: { '': sought }, after, count }, signal),
  );
  const again = (): void => void load(jobIdOf(id), undefined, true);
  // The search takes time, so it is repeated only when the job has left a queue or entered one.
  const stays = JSON.stringify(states?.map(state => [state.queue, state.at, state.earlier_ends?.at(-1)?.at]));
  useEffect(() => {
    if (states !== undefined) again();
    return stop;
  }, [stays]);
  const copies = found.messages?.filter(copy => idOf(copy) === jobIdOf(id)) ?? [];
  const isComplete = found.isAll && found.silent === 0;
  // An incomplete search may have missed it.
  const hasMessage =
    found.messages !== undefined &&
    (found.messages.some(copy => copy.in !== 'past') || !(isComplete || found.isLooking));
  return { found, copies, isComplete, hasMessage, stop, again, more: () => void load(jobIdOf(id), found.next) };
}

interface TimelineProps extends JobStates {
  readonly vhost: string;
  readonly search: ReturnType<typeof useCopies>;
}

/** Shows the recorded events of a job, from all queues of the virtual host that the user may read. */
export function Timeline({
  vhost,
  states,
  silent_queues: silent,
  search: { found, copies, isComplete, stop, more },
}: TimelineProps) {
  const events = eventsOf(states, copies);
  return (
    <div class="timeline">
      {events.length > 0 && <Steps vhost={vhost} of={events} />}
      {found.error !== undefined && <Waiting error={found.error} />}
      {silent !== undefined && <p class="warning">Events may be missing: no answer from {silent.join(', ')}.</p>}
      {silent === undefined && <Unsearched of={found} />}
      {!found.isAll && found.error === undefined && found.messages !== undefined && (
        <p class="note">
          {found.isLooking
            ? 'Searching for the times at which it was published…'
            : 'Not all messages are searched yet.'}{' '}
          <button type="button" class="quiet" onClick={found.isLooking ? stop : more}>
            {found.isLooking ? 'Stop searching' : 'Continue'}
          </button>
        </p>
      )}
      {isComplete && events.length === 0 && silent === undefined && (
        <p class="empty">
          No queue that you may read has a record of this id. To record jobs, give their queue an <PolicyLink /> with{' '}
          <code>track: 7D</code> and <code>history-max-age: 7D</code>.
        </p>
      )}
      {workQueues(states, copies)
        .slice(0, QUEUES_MAX)
        .map(queue => (
          <MissingRecords key={queue} vhost={vhost} queue={queue} />
        ))}
    </div>
  );
}

/** The queues in which the job ran or waits, without those that only received its dead letter. */
function workQueues(states: readonly JobState[], copies: readonly FoundMessage[]): readonly string[] {
  const isForDeadLetters = (queue: string): boolean =>
    copies.some(copy => copy.queue === queue && copy.died !== undefined);
  const tracking = states.map(({ queue }) => queue).filter(queue => !isForDeadLetters(queue));
  return [...new Set([...copies.flatMap(({ died, queue }) => died?.queue ?? queue ?? []), ...tracking])];
}

/** An ordinary policy would displace the one that the queue has. */
const PolicyLink = () => <a href={href(['policies'])}>additive policy</a>;

export const Steps = ({ vhost, of }: { readonly vhost: string; readonly of: readonly JobEvent[] }) => (
  <ol>
    {of.map((event, i) => (
      <Step key={i} vhost={vhost} of={event} />
    ))}
  </ol>
);

function Step({
  vhost,
  of: { at: atMs, kind, title, queue, worker, text },
}: {
  readonly vhost: string;
  readonly of: JobEvent;
}) {
  return (
    <li class={`is-${kind}`}>
      <time>{atMs === undefined ? kind === 'now' && 'now' : dateTime(atMs)}</time>
      <div>
        <b>{title}</b>{' '}
        <small>
          {queue !== undefined && (
            <>
              queue <a href={href(['queues', vhost, queue])}>{queue}</a>
            </>
          )}
          {worker && `, worker ${worker}`}
        </small>
        {text && <p>{text}</p>}
      </div>
    </li>
  );
}

/** Says which records of a queue are off, and how to enable them. */
function MissingRecords({ vhost, queue }: { readonly vhost: string; readonly queue: string }) {
  const settings = useSettingValues(vhost, queue);
  if (settings === undefined || settings.get('x-queue-type') === 'stream') return null;
  const isTracked = settings.has('x-track');
  const hasHistory = settings.has('x-history-max-age') || settings.has('x-history-max-length-bytes');
  if (isTracked && hasHistory) return null;
  const missing = [!isTracked && 'attempts and how jobs end', !hasHistory && 'when jobs were published or sent back'];
  return (
    <p class="note">
      Queue {queue} does not record {missing.filter(Boolean).join(', or ')}. To record this for new jobs, give it an{' '}
      <PolicyLink /> with {!isTracked && <code>track: 7D</code>}
      {!isTracked && !hasHistory && ' and '}
      {!hasHistory && <code>history-max-age: 7D</code>}.
    </p>
  );
}
