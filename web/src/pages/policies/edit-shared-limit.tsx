import { useState } from 'preact/hooks';
import type { SharedLimit } from '../../../../src/http-api/settings.ts';
import { api, at } from '../../lib/api.ts';
import { FormDialog } from '../../parts/dialog.tsx';
import { ChoiceField, NameField, TextField } from '../../parts/fields.tsx';
import { say } from '../../parts/notices.tsx';
import { useChosenVhost, usePickedVhost, useVhosts } from '../../parts/vhosts.tsx';

type Place = Pick<SharedLimit, 'vhost' | 'name'>;
type Values = Pick<SharedLimit, 'per_second' | 'at_once'>;

export const limitPath = ({ vhost, name }: Place): string => at('warren/shared-limits/:vhost/:name', vhost, name);

export const limitBody = ({ per_second: perSecond, at_once: atOnce }: Values): unknown => ({
  per_second: perSecond ?? undefined,
  at_once: atOnce ?? undefined,
});

/** Throws if the shared limit already exists. The request that creates a limit would otherwise overwrite the existing limit. */
async function refuseExisting({ vhost, name }: Place): Promise<void> {
  const limits = await api('GET', at('warren/shared-limits/:vhost', vhost));
  if (limits.some(one => one.name === name)) {
    throw new Error(`A shared limit called ${name} exists already. Nothing was changed.`);
  }
}

interface EditProps {
  /** Undefined for a new limit. */
  readonly limit?: SharedLimit | undefined;
  /** The place of a new limit, if a queue names it already. */
  readonly wanted?: Place;
  readonly onClose: () => void;
  readonly onDone: () => void;
}

const numberOf = (text: string): number | null => (text === '' ? null : Number(text));

/** Creates a shared limit, or changes one. */
export function EditSharedLimit({ limit, wanted, onClose, onDone }: EditProps) {
  const place = limit ?? wanted;
  const chosen = useChosenVhost();
  const vhosts = useVhosts();
  const [vhost, setVhost] = usePickedVhost(place?.vhost ?? chosen);
  const [name, setName] = useState(place?.name ?? '');
  const [perSecond, setPerSecond] = useState(String(limit?.per_second ?? ''));
  const [atOnce, setAtOnce] = useState(String(limit?.at_once ?? ''));
  const run = async (): Promise<void> => {
    if (limit === undefined) await refuseExisting({ vhost, name });
    const body = limitBody({ per_second: numberOf(perSecond), at_once: numberOf(atOnce) });
    await api('PUT', limitPath({ vhost, name }), body);
    onDone();
    say(`${limit ? 'Saved' : 'Created'} the shared limit ${name}.`);
  };
  return (
    <FormDialog
      title={place ? `Shared limit ${name}` : 'New shared limit'}
      action={limit ? 'Save' : 'Create'}
      isReady={perSecond !== '' || atOnce !== ''}
      run={run}
      onClose={onClose}
    >
      {place === undefined && vhosts.length > 1 && (
        <ChoiceField label="Virtual host" value={vhost} onChange={setVhost} options={vhosts.map(one => [one, one])} />
      )}
      {place === undefined && (
        <NameField
          label="Name"
          value={name}
          onChange={setName}
          hint="Queues name it in the policy key shared-limit or the argument x-shared-limit."
          isRequired
          hasFocus
        />
      )}
      <div class="pair">
        <TextField
          label="Messages per second"
          type="number"
          value={perSecond}
          onChange={setPerSecond}
          placeholder="no limit"
          hint="Deliveries of all its queues together."
          hasFocus={place !== undefined}
        />
        <TextField
          label="Messages in flight"
          type="number"
          min={1}
          value={atOnce}
          onChange={setAtOnce}
          placeholder="no limit"
          hint="Unacknowledged messages, including prefetched ones."
        />
      </div>
      <p class="note">Set at least one. A change applies at once; consumers keep the messages that they have.</p>
    </FormDialog>
  );
}
