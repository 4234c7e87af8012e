import { useState } from 'preact/hooks';
import type { JobState } from '../../../../src/http-api/jobs.ts';
import { api, at } from '../../lib/api.ts';
import { FormDialog } from '../../parts/dialog.tsx';

interface CancelProps {
  readonly vhost: string;
  readonly id: string;
  readonly states: readonly JobState[];
  readonly onCancelled: () => void;
}

/** Whether a worker can still get the job, at least after a redrive. */
const mayRun = ({ state, cancelled, sent_to: target }: JobState): boolean =>
  !cancelled && state !== 'cancelled' && (target !== undefined || ['waiting', 'delayed', 'running'].includes(state));

/** A user sees a state only with the permission to read its queue, which also allows the cancellation. */
export function CancelJob({ vhost, id, states, onCancelled }: CancelProps) {
  const [isAsked, setAsked] = useState(false);
  const cancel = async (): Promise<void> => {
    await api('DELETE', at('warren/messages/:vhost/:id', vhost, id));
    onCancelled();
  };
  return (
    <>
      {states.some(mayRun) && (
        <button type="button" onClick={() => setAsked(true)}>
          Cancel job…
        </button>
      )}
      {isAsked && (
        <FormDialog
          title={`Cancel job ${id}`}
          action="Cancel the job"
          isDangerous
          run={cancel}
          onClose={() => setAsked(false)}
        >
          <p>
            The job is deleted with its retries and its dead letter. An attempt that a worker has now can still succeed.
          </p>
        </FormDialog>
      )}
    </>
  );
}
