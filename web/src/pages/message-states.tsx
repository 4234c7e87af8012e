import type { JobState, JobStates } from '../../../src/http-api/jobs.ts';
import { count, dateTime, runtime } from '../lib/format.ts';
import { href } from '../lib/route.ts';
import { Mark } from '../parts/small.tsx';
import { progressText, RESULT_CHARS, resultText } from './queue/message.ts';
import { CancelJob } from './timeline/cancel-job.tsx';
import { Workflow } from './timeline/workflow.tsx';
import { Timeline, useCopies, useStates } from './timeline.tsx';

function timeText({ at: endedMs, since, until, took_ms: tookMs }: JobState): string {
  if (endedMs !== undefined) return `${dateTime(endedMs)}${tookMs === undefined ? '' : `, after ${runtime(tookMs)}`}`;
  if (since !== undefined) return `since ${dateTime(since)}`;
  return until === undefined ? '' : `until ${dateTime(until)}`;
}

function detailText(state: JobState): string {
  const { reason, sent_to: to, result, progress } = state;
  const target = to && `sent to ${to.exchange || to.routing_key}`;
  const given = result && resultText(result).slice(0, RESULT_CHARS);
  const saved = [progressText(state), progress?.slice(0, RESULT_CHARS)].filter(Boolean).join(': ');
  return [...new Set([reason, target, given ?? saved])].filter(Boolean).join('; ');
}

/** The state and the timeline of the message with this id, in the queues of a virtual host that track their messages. Empty if no queue knows it. */
export function MessageStates({ id, vhost }: { readonly id: string; readonly vhost: string }) {
  const { data, reload } = useStates(vhost, id);
  if (data === undefined) return null;
  // The id may be that of a workflow, or of a job that has not been published yet.
  if (data.states.length === 0)
    return data.tracked_since === undefined ? null : <Workflow key={id} vhost={vhost} id={id} />;
  return <States key={id} id={id} vhost={vhost} data={data} onChanged={reload} />;
}

interface StatesProps {
  readonly id: string;
  readonly vhost: string;
  readonly data: JobStates;
  readonly onChanged: () => void;
}

function States({ id, vhost, data, onChanged }: StatesProps) {
  const search = useCopies(vhost, id, data.states);
  const cancelled = (): void => {
    search.again();
    onChanged();
  };
  const place = vhost === '/' ? '' : ` in ${vhost}`;
  return (
    <>
      <section aria-label={`State of message ${id}${place}`}>
        <h2>
          State of message {id}
          {place}
        </h2>
        <table class="plain stacks">
          <thead>
            <tr>
              <th>Queue</th>
              <th>State</th>
              <th>Time</th>
              <th class="number">Attempts</th>
              <th>Worker</th>
              <th>Reason or result</th>
            </tr>
          </thead>
          <tbody>
            {data.states.map(state => (
              <tr key={state.queue}>
                <td>
                  <a href={href(['queues', vhost, state.queue])}>{state.queue}</a>
                </td>
                <td>
                  {state.dead_letter && state.state === 'waiting' ? 'dead letter' : state.state}{' '}
                  {state.cancelled && <Mark>cancelled</Mark>}
                </td>
                <td>{timeText(state)}</td>
                <td data-title="Attempts" class="number">
                  {count(state.attempts)}
                </td>
                <td>{state.worker}</td>
                <td>{detailText(state)}</td>
              </tr>
            ))}
          </tbody>
        </table>
        <CancelJob vhost={vhost} id={id} states={data.states} hasMessage={search.hasMessage} onCancelled={cancelled} />
      </section>
      <Workflow key={id} vhost={vhost} id={id} />
      <section aria-label={`Timeline${place}`}>
        <h2>Timeline</h2>
        <Timeline vhost={vhost} search={search} {...data} />
      </section>
    </>
  );
}
