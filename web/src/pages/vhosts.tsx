import { useState } from 'preact/hooks';
import type { Vhost } from '../../../src/http-api/access.ts';
import { api, at, putNew } from '../lib/api.ts';
import type { CsvColumn } from '../lib/csv.ts';
import { plural } from '../lib/format.ts';
import { usePolled } from '../lib/polled.ts';
import { BoundedDialog, useLook } from '../parts/bounded.tsx';
import { CsvButton } from '../parts/csv-button.tsx';
import { FormDialog } from '../parts/dialog.tsx';
import { ChoiceField, NameField, TextField } from '../parts/fields.tsx';
import { say } from '../parts/notices.tsx';
import { ActionsTitle, Heading, Outdated, Page, Waiting } from '../parts/small.tsx';

const LIMITS = [
  ['max-connections', 'Maximum connections'],
  ['max-queues', 'Maximum queues'],
] as const;

export function VhostsPage() {
  const { data, error, reload } = usePolled('vhosts');
  const { data: limits, reload: reloadLimits } = usePolled('vhost-limits');
  const [edited, setEdited] = useState<Vhost | 'new' | undefined>();
  const [deleted, setDeleted] = useState<Vhost | undefined>();
  const limitsOf = (name: string) => limits?.find(({ vhost }) => vhost === name)?.value ?? {};
  const changed = (): void => {
    reload();
    reloadLimits();
  };
  const columns: readonly CsvColumn<Vhost>[] = [
    { title: 'Name', value: ({ name }) => name },
    { title: 'Description', value: ({ description }) => description },
    ...LIMITS.map(([limit, title]) => ({ title, value: ({ name }: Vhost) => limitsOf(name)[limit] })),
  ];
  return (
    <Page>
      <Heading title="Virtual hosts" note="Each has its own queues, exchanges and permissions">
        <CsvButton name="virtual-hosts" columns={columns} rows={() => data ?? []} />
        <button type="button" class="primary" onClick={() => setEdited('new')}>
          New virtual host
        </button>
      </Heading>
      {data === undefined ? <Waiting error={error} /> : <Outdated error={error} />}
      <table class="plain stacks">
        <thead>
          <tr>
            <th>Name</th>
            <th>Description</th>
            {LIMITS.map(([limit, title]) => (
              <th key={limit} class="number">
                {title}
              </th>
            ))}
            <ActionsTitle />
          </tr>
        </thead>
        <tbody>
          {data?.map(vhost => (
            <tr key={vhost.name}>
              <td>{vhost.name}</td>
              <td>{vhost.description}</td>
              {LIMITS.map(([limit, title]) => (
                <td key={limit} class="number" data-title={title}>
                  {limitsOf(vhost.name)[limit] ?? <span class="nothing">no limit</span>}
                </td>
              ))}
              <td class="number">
                <button type="button" class="quiet" onClick={() => setEdited(vhost)}>
                  Change…
                </button>
                <button type="button" class="quiet" onClick={() => setDeleted(vhost)}>
                  Delete…
                </button>
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      {edited !== undefined && (
        <EditVhost
          vhost={edited === 'new' ? undefined : edited}
          limits={edited === 'new' ? {} : limitsOf(edited.name)}
          onClose={() => setEdited(undefined)}
          onDone={changed}
        />
      )}
      {deleted !== undefined && (
        <DeleteVhost name={deleted.name} onClose={() => setDeleted(undefined)} onDone={changed} />
      )}
    </Page>
  );
}

interface EditProps {
  readonly vhost: Vhost | undefined;
  readonly limits: Readonly<Record<string, number>>;
  readonly onClose: () => void;
  readonly onDone: () => void;
}

function EditVhost({ vhost, limits, onClose, onDone }: EditProps) {
  const [name, setName] = useState(vhost?.name ?? '');
  const [description, setDescription] = useState(vhost?.description ?? '');
  const initialType = vhost?.default_queue_type === 'quorum' ? 'quorum' : 'classic';
  const [queueType, setQueueType] = useState<string>(initialType);
  const [given, setGiven] = useState<Readonly<Record<string, string>>>(() =>
    Object.fromEntries(Object.entries(limits).map(([limit, value]) => [limit, String(value)])),
  );
  const run = async (): Promise<void> => {
    const type = queueType === initialType ? {} : { default_queue_type: queueType };
    if (vhost === undefined) {
      await putNew(`a virtual host called ${name}`, at('vhosts/:vhost', name), { description, ...type });
    } else {
      await api('PUT', at('vhosts/:vhost', name), { description, ...type, tags: vhost.tags });
    }
    for (const [limit] of LIMITS) {
      const value = given[limit] ?? '';
      if (value === String(limits[limit] ?? '')) continue;
      if (value === '') await api('DELETE', at('vhost-limits/:vhost/:limit', name, limit));
      else await api('PUT', at('vhost-limits/:vhost/:limit', name, limit), { value: Number(value) });
    }
    onDone();
    say(vhost === undefined ? `Created ${name}.` : `Changed ${name}.`);
  };
  return (
    <FormDialog
      title={vhost === undefined ? 'New virtual host' : `Change ${vhost.name}`}
      action={vhost === undefined ? 'Create' : 'Save'}
      run={run}
      onClose={onClose}
    >
      {vhost === undefined && <NameField label="Name" value={name} onChange={setName} isRequired hasFocus />}
      <TextField label="Description" value={description} onChange={setDescription} />
      <ChoiceField
        label="Default queue type"
        value={queueType}
        onChange={setQueueType}
        options={[
          ['classic', 'Classic'],
          ['quorum', 'Quorum'],
        ]}
        hint="Both work alike; only clients may notice."
      />
      <div class="pair">
        {LIMITS.map(([limit, title]) => (
          <TextField
            key={limit}
            label={title}
            type="number"
            min={0}
            value={given[limit] ?? ''}
            onChange={value => setGiven({ ...given, [limit]: value })}
            placeholder="no limit"
          />
        ))}
      </div>
    </FormDialog>
  );
}

interface DeleteProps {
  readonly name: string;
  readonly onClose: () => void;
  readonly onDone: () => void;
}

function DeleteVhost({ name, onClose, onDone }: DeleteProps) {
  const [typed, setTyped] = useState('');
  const look = useLook(name, async signal => {
    const [dry, queues] = await Promise.all([
      api('GET', at('warren/vhosts/:vhost/removal', name), undefined, signal),
      api('GET', `${at('queues/:vhost', name)}?page=1&page_size=1&columns=name`, undefined, signal),
    ]);
    return { ...dry, queues: queues.total_count };
  });
  return (
    <BoundedDialog
      title={`Delete the virtual host ${name}?`}
      action="Delete the virtual host"
      isDangerous
      isWhole
      isReady={typed === name}
      look={look}
      run={async (answer, bound) => {
        await api('DELETE', `${at('vhosts/:vhost', name)}?${bound(answer).query}`);
        onDone();
        say(`Deleted ${name}.`);
      }}
      onClose={onClose}
    >
      <p>Its queues, exchanges, policies and permissions are deleted with it. This cannot be undone.</p>
      {look.answer !== undefined && (
        <p class="warning">
          {plural(look.answer.queues, 'queue')} and {plural(look.answer.messages, 'message')} will be deleted.
        </p>
      )}
      <TextField label={`Type ${name} to continue`} value={typed} onChange={setTyped} hasFocus />
    </BoundedDialog>
  );
}
