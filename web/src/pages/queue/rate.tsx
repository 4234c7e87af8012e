import { useState } from 'preact/hooks';
import { api, at } from '../../lib/api.ts';
import { FormDialog } from '../../parts/dialog.tsx';
import { TextField } from '../../parts/fields.tsx';
import { say } from '../../parts/notices.tsx';
import type { ActionProps } from './actions.tsx';

/** Sets or removes a rate that replaces the one in the queue's arguments and policies. */
export function SetRate({ queue: { vhost, name, rate_limit: limit }, onClose, onDone }: ActionProps) {
  const [rate, setRate] = useState(limit === undefined ? '' : String(limit));
  const run = async (): Promise<void> => {
    const path = at('queues/:vhost/:queue/rate', vhost, name);
    await (rate === '' ? api('DELETE', path) : api('PUT', path, { rate: Number(rate) }));
    onDone();
    say(rate === '' ? `Reset the rate limit of ${name}.` : `Limited ${name} to ${rate}/s.`);
  };
  return (
    <FormDialog
      title={`Rate limit of ${name}`}
      action={rate === '' ? 'Reset the limit' : 'Set the limit'}
      run={run}
      onClose={onClose}
    >
      <TextField
        label="Messages per second"
        type="number"
        value={rate}
        onChange={setRate}
        placeholder="from its arguments and policies"
        hint="Replaces x-rate-limit of the queue and of its policies. Operator policies remain the upper limit."
        hasFocus
      />
    </FormDialog>
  );
}
