import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { JobState, Progress } from '../../../../src/http-api/jobs.ts';
import type { FoundMessage } from '../../../../src/http-api/messages.ts';
import { useAccess } from '../../lib/access.ts';
import { api, at, textOf } from '../../lib/api.ts';
import { copy } from '../../lib/copy.ts';
import { laidOutJson } from '../../lib/json-layout.ts';
import { complain, say } from '../../parts/notices.tsx';
import { type JobTab, useOperations } from '../jobs/work-queue.ts';
import { progressText, resultText } from '../queue/message.ts';
import { MessageBody } from '../queue/message-row.tsx';
import { TASK_DIALOGS, TASK_TITLES, type TaskKind } from '../queue/message-tasks.tsx';
import { StateBanner, stateOf } from './job-state.tsx';

interface DetailsProps {
  readonly status: JobState | undefined;
  readonly message: FoundMessage | undefined;
}

const Part = ({ title, children }: { readonly title: string; readonly children: ComponentChildren }) => (
  <section class="panel job-part" aria-label={title}>
    <h2>{title}</h2>
    {children}
  </section>
);

const Text = ({ children }: { readonly children: string }) => <pre>{laidOutJson(children) ?? children}</pre>;

/** Shows the state of a job and, where present, its stack trace, progress, result and data. */
export function JobDetails({ status, message }: DetailsProps) {
  const progress: Progress = status ?? message ?? {};
  const hasFailed = (message?.died ?? message?.last_failure) !== undefined && message?.in !== 'past';
  return (
    <>
      <StateBanner status={status} message={message} />
      {progressText(progress) !== '' && (
        <Part title="Progress">
          <p class="meter">
            {progressText(progress)}
            {progress.progress_percent !== undefined && (
              <meter min={0} max={100} value={progress.progress_percent} aria-label="Progress" />
            )}
          </p>
          {status?.progress && <Text>{status.progress}</Text>}
        </Part>
      )}
      {status?.result !== undefined && status.state === 'done' && (
        <Part title="Result">
          <Text>{resultText(status.result)}</Text>
          {status.result.truncated && (
            <p class="note">These are the first 64 KiB. The client and the HTTP API return the whole result.</p>
          )}
        </Part>
      )}
      {message !== undefined && <Data of={message} />}
      {message !== undefined && hasFailed && <StackTrace of={message} />}
    </>
  );
}

/** Shown for a job whose dead letter was searched in vain. Its own queue still records it as failed. */
export const LeftDeadLetters = ({ status }: Pick<DetailsProps, 'status'>) =>
  status?.sent_to === undefined ? null : (
    <p class="warning">This job is deleted, or was moved elsewhere: it is not in its dead-letter queue.</p>
  );

function Data({ of: message }: { readonly of: FoundMessage }) {
  const { vhost, queue, position, job_name: name, job_arguments: given } = message;
  const mayEdit = useAccess(vhost, queue!).read;
  const place =
    message.in === 'past'
      ? at('warren/queues/:vhost/:queue/history', vhost, queue!)
      : at('warren/queues/:vhost/:queue/messages', vhost, queue!);
  return (
    <Part title="Data">
      {given !== undefined && <pre>{`${name}(${given})`}</pre>}
      <MessageBody key={`${place} ${position}`} place={place} message={message} mayEdit={mayEdit} isOnJobPage />
    </Part>
  );
}

function StackTrace({ of: { vhost, queue, position, last_failure: last } }: { readonly of: FoundMessage }) {
  const [known, setKnown] = useState<{ readonly trace?: string | undefined; readonly problem?: string } | undefined>();
  useEffect(() => {
    const abort = new AbortController();
    const path = at('warren/queues/:vhost/:queue/messages/:position/stack-trace', vhost, queue!, position);
    api('GET', path, undefined, abort.signal).then(
      ({ stack_trace: trace }) => setKnown({ trace }),
      error => abort.signal.aborted || setKnown({ problem: textOf(error) }),
    );
    return () => abort.abort();
  }, [vhost, queue, position, last?.at]);
  if (known === undefined) return null;
  const { trace, problem } = known;
  return (
    <Part title="Stack trace of the last failure">
      {trace === undefined ? (
        <p class={problem === undefined ? 'note' : 'problem'}>{problem ?? 'The worker has sent no stack trace.'}</p>
      ) : (
        <>
          <pre class="trace">{trace}</pre>
          <button type="button" class="quiet" onClick={() => void copy(trace).then(() => say('Copied.'), complain)}>
            Copy the stack trace
          </button>
        </>
      )}
    </Part>
  );
}

/** The action buttons on a job's page. Which operations are offered depends on the job's state and the user's permissions. */
export function JobActions({
  status,
  message,
  onDone,
}: DetailsProps & { readonly message: FoundMessage; readonly onDone: (isDeleted: boolean) => void }) {
  const [opened, setOpened] = useState<TaskKind | undefined>();
  const queue = { vhost: message.vhost, name: message.queue! };
  const tab = message.in === 'past' ? 'done' : (stateOf(undefined, message) as JobTab);
  const isRetrying = tab === 'scheduled' && stateOf(status, message) === 'retrying';
  const operations = useOperations(queue, isRetrying ? 'retrying' : tab);
  const Dialog = opened && TASK_DIALOGS[opened];
  return (
    <>
      {operations.map(kind => (
        <button key={kind} type="button" class={kind === 'delete' ? '' : 'primary'} onClick={() => setOpened(kind)}>
          {TASK_TITLES[kind]}
        </button>
      ))}
      {Dialog && (
        <Dialog
          queue={queue}
          wanted={{ chosen: [message], noun: 'job' }}
          onDone={gone => onDone(opened === 'delete' && Boolean(gone?.length))}
          onClose={() => setOpened(undefined)}
        />
      )}
    </>
  );
}
