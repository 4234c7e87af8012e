import type { Message } from '../../../../src/http-api/messages.ts';
import { now } from '../../lib/clock.ts';
import type { WorkQueue } from '../../lib/counts.ts';
import { count, dateTime, duration } from '../../lib/format.ts';
import { ActionsTitle, Mark } from '../../parts/small.tsx';
import { jobAddress } from '../job/address.ts';
import { lastReasonOf, progressText } from '../queue/message.ts';
import { TASK_TITLES, type TaskKind } from '../queue/message-tasks.tsx';
import type { JobTab } from './work-queue.ts';

const PREVIEW_CHARS = 200;

const TIME_TITLES: Readonly<Record<JobTab, string>> = {
  waiting: 'Runs next',
  running: 'Running for',
  retrying: 'Runs next',
  scheduled: 'Runs next',
  failed: 'Failed',
  done: 'Done',
};

interface TableProps {
  readonly work: WorkQueue;
  readonly tab: JobTab;
  readonly jobs: readonly Message[];
  readonly operations: readonly TaskKind[];
  /** The queue positions of the jobs whose checkboxes are selected. */
  readonly chosen: ReadonlySet<string>;
  readonly onChoose: (positions: ReadonlySet<string>) => void;
  readonly onOpen: (kind: TaskKind, job: Message) => void;
  /** Called when the user clicks a job's cancel button. Undefined if the user cannot cancel these jobs; the button is then hidden. */
  readonly onCancel: ((job: Message) => void) | undefined;
}

export function JobTable({ jobs, ...props }: TableProps) {
  const { tab, operations, chosen, onChoose } = props;
  const isAll = jobs.every(({ position }) => chosen.has(position));
  return (
    <table class={`plain job-table of-${tab}`} aria-label={`Jobs that are ${tab}`}>
      <thead>
        <tr>
          {operations.length > 0 && (
            <th class="tick">
              <input
                type="checkbox"
                aria-label="Select all jobs shown"
                checked={isAll}
                onChange={() => onChoose(new Set(isAll ? [] : jobs.map(({ position }) => position)))}
              />
            </th>
          )}
          <th class="name">Name</th>
          <th class="id">Id</th>
          <th class="number attempt">Attempt</th>
          <th class="reason">Last reason</th>
          <th class="time">{TIME_TITLES[tab]}</th>
          <ActionsTitle />
        </tr>
      </thead>
      <tbody>
        {jobs.map(job => (
          <JobRow key={job.position} job={job} {...props} />
        ))}
      </tbody>
    </table>
  );
}

/** Returns the number of a job's current or last attempt. Undefined for a done or dead-lettered job that the queue has not tracked. */
const attemptOf = ({ job, died, delivery_count: failed, state }: Message, tab: JobTab): number | undefined =>
  job?.attempts ?? (tab === 'done' || (tab === 'failed' && died) ? undefined : failed + Number(state === 'unacked'));

function JobRow({
  work,
  tab,
  job,
  operations,
  chosen,
  onChoose,
  onOpen,
  onCancel,
}: Omit<TableProps, 'jobs'> & { readonly job: Message }) {
  const { position, job_id: id, job_name: name, job_arguments: given, payload, payload_encoding: encoding } = job;
  const label = id ?? `at position ${position}`;
  const data = given ?? (encoding === 'string' ? payload.slice(0, PREVIEW_CHARS) : 'binary');
  const address = jobAddress(work, job, tab);
  const reason = lastReasonOf(job);
  const attempt = attemptOf(job, tab);
  const toggle = (): void =>
    onChoose(new Set(chosen.has(position) ? [...chosen].filter(one => one !== position) : [...chosen, position]));
  return (
    <tr class={chosen.has(position) ? 'selected' : ''}>
      {operations.length > 0 && (
        <td class="tick">
          <input type="checkbox" aria-label={`Select job ${label}`} checked={chosen.has(position)} onChange={toggle} />
        </td>
      )}
      <td class="name">
        <a href={address}>
          <bdi>{name ?? 'Unnamed job'}</bdi>
        </a>{' '}
        <code>{data}</code>
      </td>
      <td class="id" title={id}>
        {id !== undefined && (
          <a href={address} dir="ltr">
            {id}
          </a>
        )}
      </td>
      <td class={attempt ? 'number attempt' : 'number attempt nothing'} data-title="Attempt">
        {attempt ? count(attempt) : '–'}
      </td>
      <td class="reason" title={reason}>
        {reason && <span>{reason}</span>}
      </td>
      <td class="time">
        <Time of={job} tab={tab} />
      </td>
      <td class="number buttons">
        {operations.map(kind => (
          <button key={kind} type="button" class="quiet" onClick={() => onOpen(kind, job)}>
            {TASK_TITLES[kind]}
          </button>
        ))}
        {job.job?.cancelled && <Mark>cancelled</Mark>}
        {onCancel !== undefined && id !== undefined && !job.job?.cancelled && (
          <button type="button" class="quiet" onClick={() => onCancel(job)}>
            Cancel…
          </button>
        )}
      </td>
    </tr>
  );
}

function Time({ of: message, tab }: { readonly of: Message; readonly tab: JobTab }) {
  const { job, died, rests_until: dueAt, stored_at: storedAt } = message;
  const time = (at: number | undefined, text: (span: string) => string) =>
    at === undefined ? (
      <span class="nothing">–</span>
    ) : (
      <time title={dateTime(at)}>{text(duration(Math.abs(at - now())))}</time>
    );
  switch (tab) {
    case 'waiting':
      return time(storedAt, span => `due for ${span}`);
    case 'running':
      return (
        <>
          {time(job?.since, span => span)}{' '}
          <small>{[job?.worker, progressText(message)].filter(Boolean).join(', ')}</small>
        </>
      );
    case 'failed':
      return time(message.on_hold ? message.last_failure?.at : died?.at, span => `${span} ago`);
    case 'done':
      return time(job?.at, span => `${span} ago`);
    default:
      return time(dueAt, span => (dueAt! > now() ? `in ${span}` : 'now'));
  }
}
