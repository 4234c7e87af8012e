import { useState } from 'preact/hooks';
import { api, at } from '../../lib/api.ts';
import { amountOf, UNKNOWN } from '../../lib/counts.ts';
import { namesText, plural } from '../../lib/format.ts';
import { useCurrent } from '../../lib/polled.ts';
import { isAdministrator, useUser } from '../../lib/user.ts';
import { FormDialog } from '../../parts/dialog.tsx';
import { TextField, Tick } from '../../parts/fields.tsx';
import { say } from '../../parts/notices.tsx';
import { Waiting } from '../../parts/small.tsx';

/** The time for which a client gets no messages, if the user enters no other. */
const SUSPENSION_MINUTES = '10';

interface CloseProps {
  /** The name of the connection. */
  readonly name: string;
  /** The name that the client has chosen, or its address. */
  readonly client: string;
  readonly onDone: () => void;
  readonly onClose: () => void;
}

/** What a connection has in all of its channels and queues. `holdings` is undefined until all of it is known. */
function useHoldings(name: string) {
  const path = at('connections/:connection', name);
  const connection = useCurrent(path);
  const channels = useCurrent(`${path}/channels`);
  const { vhost, id } = connection.data ?? {};
  const consumers = useCurrent(vhost === undefined ? undefined : at('consumers/:vhost', vhost));
  const query = new URLSearchParams({ page_size: '500', columns: 'name,messages', where: `exclusive_owner=${id}` });
  const own = useCurrent(vhost === undefined ? undefined : (`${at('queues/:vhost', vhost)}?page=1&${query}` as const));
  const error = connection.error ?? channels.error ?? consumers.error ?? own.error;
  if (channels.data === undefined || consumers.data === undefined || own.data === undefined) return { error };
  // A channel names only a few queues, but also those that it reads without a consumer.
  const queues = new Set([
    ...consumers.data.filter(row => row.channel_details.connection_name === name).map(({ queue }) => queue.name),
    ...channels.data.flatMap(channel => channel.queues ?? []),
  ]);
  const held = channels.data.reduce((sum, channel) => sum + channel.messages_unacknowledged, 0);
  return { error, holdings: { held, queues: [...queues].sort(), exclusive: own.data.items } };
}

/** Closes a connection, and keeps messages from the client for a while, which would otherwise take the same ones again. */
export function CloseConnection({ name, client, onDone, onClose }: CloseProps) {
  const maySuspend = isAdministrator(useUser());
  const { holdings, error } = useHoldings(name);
  const { held = 0, queues = [], exclusive = [] } = holdings ?? {};
  const [isTicked, setSuspended] = useState<boolean | undefined>();
  const isSuspended = isTicked ?? (maySuspend && held > 0);
  const doomed = exclusive.map(queue => {
    const messages = amountOf(queue, 'messages');
    return messages === UNKNOWN ? queue.name : `${queue.name} (${plural(messages, 'message')})`;
  });
  const [minutes, setMinutes] = useState(SUSPENSION_MINUTES);
  const run = async (): Promise<void> => {
    // 0 ends an earlier suspension.
    const seconds = isSuspended ? Math.round(Number(minutes) * 60) : 0;
    const path = at('connections/:connection', name);
    const refusal = await api('DELETE', maySuspend ? (`${path}?rest=${seconds}` as const) : path);
    const rest =
      refusal === undefined
        ? ` It is suspended for ${plural(Number(minutes), 'minute')}.`
        : ` It is not suspended: ${refusal.reason}.`;
    const back = held > 0 ? ` Requeued ${plural(held, 'message')}.` : '';
    say(`Closed ${client}.${back}${isSuspended ? rest : ''}`);
    onDone();
  };
  return (
    <FormDialog
      title={`Close ${client}?`}
      action="Close the connection"
      isDangerous
      isReady={(holdings ?? error) !== undefined}
      run={run}
      onClose={onClose}
    >
      {queues.length > 0 && <p>Its connection receives messages from {namesText(queues)}.</p>}
      {holdings === undefined ? (
        <Waiting error={error} />
      ) : (
        <p>
          {held > 0
            ? `${plural(held, 'unacknowledged message')} will be requeued.`
            : 'It has no unacknowledged messages.'}{' '}
          Most clients reconnect at once.
        </p>
      )}
      {doomed.length > 0 && <p class="warning">Its exclusive queues are deleted: {namesText(doomed)}.</p>}
      {maySuspend && <Tick label="Suspend deliveries to this client" isOn={isSuspended} onChange={setSuspended} />}
      {isSuspended && (
        <TextField
          label="Minutes"
          type="number"
          min={1}
          value={minutes}
          onChange={setMinutes}
          isRequired
          hint={`Applies when ${client} reconnects as the same user from the same host. Other consumers get its messages.`}
        />
      )}
    </FormDialog>
  );
}
