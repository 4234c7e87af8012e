import { useState } from 'preact/hooks';
import type { DelayedPage } from '../../../../src/http-api/messages.ts';
import { api, at } from '../../lib/api.ts';
import { bytes, dateTime, plural } from '../../lib/format.ts';
import { usePolled } from '../../lib/polled.ts';
import { FormDialog } from '../../parts/dialog.tsx';
import { say } from '../../parts/notices.tsx';
import { ActionsTitle, Waiting } from '../../parts/small.tsx';

/** The first messages that an exchange delays. */
export function DelayedMessages({ vhost, path }: { readonly vhost: string; readonly path: string }) {
  const place = at('warren/delays/:vhost/:exchange', vhost, path);
  const { data, error, reload } = usePolled(place);
  const [cancelled, setCancelled] = useState<DelayedPage['messages'][number] | undefined>();
  const cancel = async (id: string): Promise<void> => {
    const answer = await api('DELETE', place, { ids: [id] });
    say(answer.cancelled === 0 ? 'The message is no longer delayed.' : 'The message will not be sent.');
    reload();
  };
  const rows = data && [...data.messages].sort((a, b) => a.due_at - b.due_at);
  const hasNames = rows?.some(message => message.job_name !== undefined);
  return (
    <section class="panel">
      <h2>Delayed messages</h2>
      {rows === undefined && <Waiting error={error} />}
      {rows?.length === 0 && <p class="empty">No message is delayed.</p>}
      {rows !== undefined && rows.length > 0 && (
        <table class="plain stacks">
          <thead>
            <tr>
              <th>Due</th>
              <th>Routing key</th>
              <th>Message id</th>
              {hasNames && <th>Job</th>}
              <th class="number">Size</th>
              <ActionsTitle />
            </tr>
          </thead>
          <tbody>
            {rows.map(message => (
              <tr key={message.id}>
                <td>{dateTime(message.due_at)}</td>
                <td class="value">{message.routing_key}</td>
                <td class="value">{message.message_id}</td>
                {hasNames && <td class="value">{message.job_name}</td>}
                <td class="number">{bytes(message.payload_bytes)}</td>
                <td class="number">
                  <button type="button" class="quiet" onClick={() => setCancelled(message)}>
                    Cancel…
                  </button>
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {cancelled !== undefined && (
        <FormDialog
          title="Cancel this message?"
          action="Delete the message"
          isDangerous
          run={() => cancel(cancelled.id)}
          onClose={() => setCancelled(undefined)}
        >
          <p>
            It would be sent to <b>{cancelled.routing_key || 'its queues'}</b> on {dateTime(cancelled.due_at)}. This
            cannot be undone.
          </p>
        </FormDialog>
      )}
      {data?.next !== undefined && (
        <p class="note">
          There are more than these {plural(data.messages.length, 'message')}; <code>warren delays list</code> shows
          all.
        </p>
      )}
    </section>
  );
}
