import { useEffect, useState } from 'preact/hooks';
import { isUnfinished } from '../../../../src/http-api/job-states.ts';
import type { WorkflowStep, WorkflowSteps } from '../../../../src/http-api/jobs.ts';
import type { FoundMessage } from '../../../../src/http-api/messages.ts';
import { useAccess } from '../../lib/access.ts';
import { api, at } from '../../lib/api.ts';
import { count, plural } from '../../lib/format.ts';
import { EVERY_MS, usePolled } from '../../lib/polled.ts';
import { href } from '../../lib/route.ts';
import { complain } from '../../parts/notices.tsx';
import { ActionsTitle, Mark, Outdated } from '../../parts/small.tsx';
import { hasDiedIn, idOf } from '../queue/message.ts';
import { RedriveMessages } from '../queue/message-tasks.tsx';
import { isFree } from '../queue/wanted.ts';

const RESTING_MS = 30_000;
const NOT_FOUND_MS = 600_000;
/** Deeper steps are not indented further. */
const DEPTH_MAX = 12;

/** Undefined: the state is unknown. */
function kindOf({ state }: WorkflowStep): 'done' | 'waits' | 'failed' | undefined {
  if (state === undefined) return undefined;
  if (state === 'done' || state === 'delivered') return 'done';
  return isUnfinished(state) ? 'waits' : 'failed';
}

const MARKS = { done: '', waits: 'warning', failed: 'bad' };

function summaryOf({ jobs, complete }: WorkflowSteps): string {
  const done = jobs.filter(step => kindOf(step) === 'done').length;
  const isAll = done === jobs.length && complete;
  return isAll ? `${plural(done, 'job')}, all done` : `${count(done)} of ${plural(jobs.length, 'job')} done`;
}

const isWorkflow = ({ workflow, jobs }: WorkflowSteps): boolean => workflow !== undefined || jobs.length > 1;

/** Each request is a search, so it is repeated often only while a step is about to change. */
function intervalFor(found: WorkflowSteps): number {
  if (!isWorkflow(found)) return NOT_FOUND_MS;
  return found.complete && found.jobs.some(step => (kindOf(step) ?? 'done') !== 'done') ? EVERY_MS : RESTING_MS;
}

/** All jobs of the workflow that has this job. Empty if the job belongs to none. */
export function Workflow({ vhost, id }: { readonly vhost: string; readonly id: string }) {
  const [everyMs, setEveryMs] = useState(EVERY_MS);
  const { data, error, reload } = usePolled(at('warren/messages/:vhost/:id/workflow', vhost, id), everyMs);
  useEffect(() => {
    if (data !== undefined) setEveryMs(intervalFor(data));
  }, [data]);
  if (data === undefined || !isWorkflow(data)) return null;
  return (
    <section class="panel workflow" aria-label="Workflow">
      <h2>
        Workflow <small>{summaryOf(data)}</small>
      </h2>
      <Outdated error={error} />
      <table class="plain stacks">
        <thead>
          <tr>
            <th>Job</th>
            <th>Queue</th>
            <th>State</th>
            <th class="number">Attempts</th>
            <th>Reason</th>
            <th>Id</th>
            <ActionsTitle />
          </tr>
        </thead>
        <tbody>
          {data.jobs.map(step => (
            <StepRow
              key={`${step.id} ${step.queue}`}
              vhost={vhost}
              step={step}
              isOwn={step.id === id}
              onSent={reload}
            />
          ))}
        </tbody>
      </table>
      {data.gaps.map(gap => (
        <p key={gap} class={data.complete ? 'note' : 'warning'}>
          {gap}
        </p>
      ))}
    </section>
  );
}

interface StepProps {
  readonly vhost: string;
  readonly step: WorkflowStep;
  /** Whether the user has asked for this job. */
  readonly isOwn: boolean;
  readonly onSent: () => void;
}

function StepRow({ vhost, step, isOwn, onSent }: StepProps) {
  const { id, name, arguments: given, queue, depth, state, attempts, reason } = step;
  const kind = kindOf(step);
  return (
    <tr class={kind && `is-${kind}`} aria-current={isOwn}>
      <td class={depth > 0 ? 'child' : ''} style={{ '--depth': Math.min(depth, DEPTH_MAX) }}>
        <a href={href(['search', vhost, id])}>
          <bdi>{name ?? id}</bdi>
        </a>
        {given !== undefined && <bdi class="arguments">({given})</bdi>}
      </td>
      <td>
        <a href={href(['queues', vhost, queue])}>{queue}</a>
      </td>
      <td>{kind && <Mark kind={MARKS[kind]}>{state}</Mark>}</td>
      <td data-title="Attempts" class="number">
        {attempts !== undefined && count(attempts)}
      </td>
      <td>{reason ?? step.failed_attempts?.at(-1)?.reason}</td>
      <td class="id">{id}</td>
      <td>
        {step.sent_to !== undefined && state !== 'cancelled' && <SendBack vhost={vhost} step={step} onSent={onSent} />}
      </td>
    </tr>
  );
}

/** Searches the queues for the dead letter of a step. A job that was routed to several queues can have one from each. */
async function deadLetterOf(vhost: string, { id, queue }: WorkflowStep): Promise<FoundMessage> {
  let after: string | undefined;
  do {
    const search = { where: { '': id }, after, truncate: 0 };
    const page = await api('POST', at('warren/find/:vhost', vhost), search);
    const letters = page.messages.filter(one => one.in !== 'past' && idOf(one) === id && hasDiedIn(one, queue));
    const found = letters.find(isFree);
    if (found?.queue !== undefined) return found;
    after = page.searching === 'past' ? undefined : page.next;
  } while (after !== undefined);
  throw new Error('The dead letter is in no queue that you may read, or a consumer holds it.');
}

function SendBack({ vhost, step, onSent }: Omit<StepProps, 'isOwn'>) {
  const [letter, setLetter] = useState<FoundMessage | undefined>();
  if (!useAccess(vhost, 'amq.default').write) return null;
  return (
    <>
      <button type="button" onClick={() => void deadLetterOf(vhost, step).then(setLetter, complain)}>
        Send back…
      </button>
      {letter !== undefined && (
        <RedriveMessages
          queue={{ vhost, name: letter.queue! }}
          wanted={{ chosen: [letter] }}
          onClose={() => setLetter(undefined)}
          onDone={onSent}
        />
      )}
    </>
  );
}
