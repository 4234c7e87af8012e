import { useState } from 'preact/hooks';
import { isUnfinished } from '../../../../src/http-api/job-states.ts';
import type { JobState } from '../../../../src/http-api/jobs.ts';
import { useAccess } from '../../lib/access.ts';
import { api, at } from '../../lib/api.ts';
import { plural } from '../../lib/format.ts';
import { FormDialog } from '../../parts/dialog.tsx';
import { say } from '../../parts/notices.tsx';
import { useWorkQueue } from '../jobs/work-queue.ts';
import { DryRunResult, useDryRuns, withRunning } from '../queue/dry-run.tsx';

interface CancelProps {
  readonly vhost: string;
  readonly id: string;
  readonly states: readonly JobState[];
  /** Whether a queue may still have a message of the job. The state of a failed job does not tell if its dead letter was deleted. */
  readonly hasMessage?: boolean;
  readonly onCancelled: () => void;
}

/** Whether a worker can still get the job, at least after a redrive. */
const mayRun = ({ state, cancelled, sent_to: target }: JobState, hasMessage: boolean): boolean =>
  !cancelled && state !== 'cancelled' && ((target !== undefined && hasMessage) || isUnfinished(state));

/**
 * One button for each queue, because jobs of different queues can have the same id. A user sees a state only with the permission to read
 * its queue, which also allows the cancellation.
 */
export function CancelJob({ vhost, id, states, hasMessage = false, onCancelled }: CancelProps) {
  const [asked, setAsked] = useState<JobState | undefined>();
  const jobs = states.filter(state => !state.dead_letter);
  return (
    <>
      {jobs
        .filter(job => mayRun(job, hasMessage))
        .map(job => (
          <button key={job.queue} type="button" onClick={() => setAsked(job)}>
            {jobs.length === 1 ? 'Cancel job…' : `Cancel job in ${job.queue}…`}
          </button>
        ))}
      {asked !== undefined && (
        <CancelDialog
          vhost={vhost}
          id={id}
          queue={asked.queue}
          state={asked.state}
          onCancelled={onCancelled}
          onClose={() => setAsked(undefined)}
        />
      )}
    </>
  );
}

interface DialogProps extends Omit<CancelProps, 'states' | 'hasMessage'>, Pick<JobState, 'queue' | 'state'> {
  readonly onClose: () => void;
}

export function CancelDialog({ vhost, id, queue, state, onCancelled, onClose }: DialogProps) {
  const { data: work, error } = useWorkQueue(vhost, queue);
  const letters = work?.dead_letter_queue;
  const mayReadLetters = useAccess(vhost, letters ?? queue).read;
  // A cancellation takes each job of the queue that has the id, and their dead letters.
  const asked = [
    { vhost, name: queue, order: { where: { '@id': id } } },
    ...(letters && mayReadLetters ? [{ vhost, name: letters, order: { where: { '@id': id }, failed_in: queue } }] : []),
  ];
  const dry = useDryRuns('delete', (work ?? error) && asked);
  const cancel = async (): Promise<void> => {
    const path = at('warren/messages/:vhost/:id', vhost, id);
    const { states, deleted_dead_letters: deleted } = await api('DELETE', `${path}?queue=${encodeURIComponent(queue)}`);
    const isCancelled = states.some(job => job.cancelled || job.state === 'cancelled');
    if (deleted) say(`Deleted ${plural(deleted, 'dead letter')}.`);
    else say(isCancelled ? 'Cancelled the job.' : 'The job had already ended.');
    onCancelled();
  };
  return (
    <FormDialog
      title={`Cancel job ${id}`}
      action="Cancel the job"
      refusal="Keep the job"
      isDangerous
      run={cancel}
      onClose={onClose}
    >
      <DryRunResult of={withRunning(dry)} from={queue} matching={`the id ${id}`} />
      {dry.look.problem !== undefined && <p class="problem">The dry run has failed: {dry.look.problem}</p>}
      <p>
        The {state} job of the queue <b>{queue}</b> is deleted with its retries and its dead letter. An attempt that a
        worker has now can still succeed.
      </p>
    </FormDialog>
  );
}
