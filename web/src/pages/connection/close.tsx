import { useState } from 'preact/hooks';
import { api, at } from '../../lib/api.ts';
import { plural } from '../../lib/format.ts';
import { isAdministrator, useUser } from '../../lib/user.ts';
import { FormDialog } from '../../parts/dialog.tsx';
import { TextField, Tick } from '../../parts/fields.tsx';
import { say } from '../../parts/notices.tsx';

/** The time for which a client gets no messages, if the user enters no other. */
const SUSPENSION_MINUTES = '10';

interface CloseProps {
  /** The name of the connection. */
  readonly name: string;
  /** The name that the client has chosen, or its address. */
  readonly client: string;
  /** The messages that it holds. */
  readonly held: number;
  readonly onDone: () => void;
  readonly onClose: () => void;
}

/** Closes a connection, and keeps messages from the client for a while, which would otherwise take the same ones again. */
export function CloseConnection({ name, client, held, onDone, onClose }: CloseProps) {
  const maySuspend = isAdministrator(useUser());
  const [isSuspended, setSuspended] = useState(maySuspend && held > 0);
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
    <FormDialog title={`Close ${client}?`} action="Close the connection" isDangerous run={run} onClose={onClose}>
      <p>
        {held > 0
          ? `${plural(held, 'unacknowledged message')} will be requeued.`
          : 'It has no unacknowledged messages.'}{' '}
        Most clients reconnect at once.
      </p>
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
