import { useState } from 'preact/hooks';
import type { Permission, TopicPermission } from '../../../../src/http-api/access.ts';
import { api, at, putNew } from '../../lib/api.ts';
import type { CsvColumn } from '../../lib/csv.ts';
import { plural } from '../../lib/format.ts';
import { usePolled } from '../../lib/polled.ts';
import { CsvButton } from '../../parts/csv-button.tsx';
import { FormDialog } from '../../parts/dialog.tsx';
import { ChoiceField, NameField, TextField } from '../../parts/fields.tsx';
import { say } from '../../parts/notices.tsx';
import { Removal, useRowCount } from '../../parts/removal.tsx';
import { ActionsTitle, Waiting } from '../../parts/small.tsx';
import { usePickedVhost, useVhosts } from '../../parts/vhosts.tsx';
import { ALL } from './presets.ts';

interface UserProps {
  readonly user: string;
}

const COLUMNS: readonly CsvColumn<Permission>[] = [
  { title: 'User', value: ({ user }) => user },
  { title: 'Virtual host', value: ({ vhost }) => vhost },
  { title: 'Configure', value: ({ configure }) => configure },
  { title: 'Write', value: ({ write }) => write },
  { title: 'Read', value: ({ read }) => read },
];

export function Permissions({ user }: UserProps) {
  const { data, error, reload } = usePolled(at('users/:user/permissions', user));
  const [edited, setEdited] = useState<Permission | 'new' | undefined>();
  const [removed, setRemoved] = useState<Permission | undefined>();
  return (
    <section class="panel">
      <h2>
        Permissions
        <button type="button" class="quiet" onClick={() => setEdited('new')}>
          Add…
        </button>
        {data !== undefined && data.length > 0 && (
          <CsvButton name={`permissions-${user}`} columns={COLUMNS} rows={() => data} isQuiet />
        )}
      </h2>
      <p class="note">
        Patterns of names: Configure to declare and delete, Write to publish, Read to consume and purge.
      </p>
      {data === undefined && <Waiting error={error} />}
      {data?.length === 0 && <p class="empty">{user} may not use any virtual host.</p>}
      {data !== undefined && data.length > 0 && (
        <table class="plain stacks">
          <thead>
            <tr>
              <th>Virtual host</th>
              <th>Configure</th>
              <th>Write</th>
              <th>Read</th>
              <ActionsTitle />
            </tr>
          </thead>
          <tbody>
            {data.map(permission => (
              <tr key={permission.vhost}>
                <td>{permission.vhost}</td>
                <td class="value" data-title="Configure">
                  {permission.configure || '–'}
                </td>
                <td class="value" data-title="Write">
                  {permission.write || '–'}
                </td>
                <td class="value" data-title="Read">
                  {permission.read || '–'}
                </td>
                <td class="number">
                  <button type="button" class="quiet" onClick={() => setEdited(permission)}>
                    Change…
                  </button>
                  <button type="button" class="quiet" onClick={() => setRemoved(permission)}>
                    Remove…
                  </button>
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {removed !== undefined && (
        <RemovePermission permission={removed} onClose={() => setRemoved(undefined)} onDone={reload} />
      )}
      {edited !== undefined && (
        <EditPermission
          user={user}
          permission={edited === 'new' ? undefined : edited}
          taken={data?.map(({ vhost }) => vhost) ?? []}
          onClose={() => setEdited(undefined)}
          onDone={reload}
        />
      )}
    </section>
  );
}

interface RemoveProps<Removed> {
  readonly permission: Removed;
  readonly onClose: () => void;
  readonly onDone: () => void;
}

function RemovePermission({ permission, ...dialog }: RemoveProps<Permission>) {
  const { user, vhost, configure, write, read } = permission;
  const place = at('permissions/:vhost/:user', vhost, user);
  const connections = useRowCount(at('connections/username/:user', user), `vhost=${vhost}`);
  return (
    <Removal
      title={`Remove the permissions of ${user} in ${vhost}?`}
      action="Remove them"
      remove={() => api('DELETE', place)}
      done={`${user} has no permissions in ${vhost} any more.`}
      restore={() => api('PUT', place, { configure, write, read })}
      {...dialog}
    >
      <p>
        <b>{user}</b> has {connections === undefined ? '–' : plural(connections, 'connection')} there now. Their next
        attempts to publish, consume or declare are refused.
      </p>
    </Removal>
  );
}

function RemoveTopicPermission({ permission, ...dialog }: RemoveProps<TopicPermission>) {
  const { user, vhost, exchange, write, read } = permission;
  return (
    <Removal
      title={`Remove the limit on routing keys of ${user} in ${exchange}?`}
      action="Remove the limit"
      remove={() =>
        api('DELETE', at('topic-permissions/:vhost/:user/:exchange', vhost, user, exchange || 'amq.default'))
      }
      done={`${user} may use any routing key in ${exchange}.`}
      restore={() => api('PUT', at('topic-permissions/:vhost/:user', vhost, user), { exchange, write, read })}
      {...dialog}
    >
      <p>
        So far <b>{user}</b> may use only keys that match <code>{write}</code> to publish, and <code>{read}</code> to
        bind queues.
      </p>
    </Removal>
  );
}

interface EditProps<Edited> extends UserProps {
  readonly permission: Edited | undefined;
  readonly onClose: () => void;
  readonly onDone: () => void;
}

interface PermissionProps extends EditProps<Permission> {
  /** The virtual hosts in which the user has permissions. */
  readonly taken: readonly string[];
}

function EditPermission({ user, permission, taken, onClose, onDone }: PermissionProps) {
  const vhosts = useVhosts();
  const [vhost, setVhost] = usePickedVhost(permission?.vhost ?? vhosts.find(one => !taken.includes(one)));
  const [patterns, setPatterns] = useState<typeof ALL>(permission ?? ALL);
  const { configure, write, read } = patterns;
  const run = async (): Promise<void> => {
    const place = at('permissions/:vhost/:user', vhost, user);
    if (permission === undefined) await putNew(`a permission in ${vhost}`, place, { configure, write, read });
    else await api('PUT', place, { configure, write, read });
    onDone();
    say(`Permissions of ${user} in ${vhost} are set.`);
  };
  return (
    <FormDialog title={`Permissions of ${user}`} action="Set" run={run} onClose={onClose}>
      {permission === undefined && (
        <ChoiceField label="Virtual host" value={vhost} onChange={setVhost} options={vhosts.map(one => [one, one])} />
      )}
      <TextField
        label="Configure"
        value={configure}
        onChange={value => setPatterns({ ...patterns, configure: value })}
        hint="Declare and delete"
      />
      <TextField
        label="Write"
        value={write}
        onChange={value => setPatterns({ ...patterns, write: value })}
        hint="Publish to exchanges"
      />
      <TextField
        label="Read"
        value={read}
        onChange={value => setPatterns({ ...patterns, read: value })}
        hint="Consume from queues and purge them. An empty pattern allows nothing, .* everything."
      />
    </FormDialog>
  );
}

export function TopicPermissions({ user }: UserProps) {
  const { data, reload } = usePolled(at('users/:user/topic-permissions', user));
  const [isAdding, setAdding] = useState(false);
  const [removed, setRemoved] = useState<TopicPermission | undefined>();
  return (
    <section class="panel">
      <h2>
        Topic permissions
        <button type="button" class="quiet" onClick={() => setAdding(true)}>
          Add…
        </button>
      </h2>
      {data?.length === 0 && <p class="note">In topic exchanges any routing key is allowed.</p>}
      {data !== undefined && data.length > 0 && (
        <table class="plain stacks">
          <thead>
            <tr>
              <th>Virtual host</th>
              <th>Exchange</th>
              <th>Write</th>
              <th>Read</th>
              <ActionsTitle />
            </tr>
          </thead>
          <tbody>
            {data.map(permission => (
              <tr key={`${permission.vhost} ${permission.exchange}`}>
                <td>{permission.vhost}</td>
                <td data-title="Exchange">{permission.exchange}</td>
                <td class="value" data-title="Write">
                  {permission.write}
                </td>
                <td class="value" data-title="Read">
                  {permission.read}
                </td>
                <td class="number">
                  <button type="button" class="quiet" onClick={() => setRemoved(permission)}>
                    Remove…
                  </button>
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {removed !== undefined && (
        <RemoveTopicPermission permission={removed} onClose={() => setRemoved(undefined)} onDone={reload} />
      )}
      {isAdding && (
        <AddTopicPermission user={user} known={data ?? []} onClose={() => setAdding(false)} onDone={reload} />
      )}
    </section>
  );
}

interface AddProps extends Omit<EditProps<never>, 'permission'> {
  readonly known: readonly TopicPermission[];
}

function AddTopicPermission({ user, known, onClose, onDone }: AddProps) {
  const vhosts = useVhosts();
  const [vhost, setVhost] = usePickedVhost();
  const [exchange, setExchange] = useState('amq.topic');
  const [write, setWrite] = useState('.*');
  const [read, setRead] = useState('.*');
  const run = async (): Promise<void> => {
    if (known.some(one => one.vhost === vhost && one.exchange === exchange)) {
      throw new Error(`Routing keys in ${exchange} are limited already. Remove that limit first.`);
    }
    await api('PUT', at('topic-permissions/:vhost/:user', vhost, user), { exchange, write, read });
    onDone();
    say(`Routing keys of ${user} in ${exchange} are limited.`);
  };
  return (
    <FormDialog title={`Topic permissions of ${user}`} action="Set" run={run} onClose={onClose}>
      {vhosts.length > 1 && (
        <ChoiceField label="Virtual host" value={vhost} onChange={setVhost} options={vhosts.map(one => [one, one])} />
      )}
      <NameField label="Topic exchange" value={exchange} onChange={setExchange} isRequired hasFocus />
      <TextField label="Write" value={write} onChange={setWrite} hint="Routing keys for publishing" />
      <TextField label="Read" value={read} onChange={setRead} hint="Binding keys for queues" />
    </FormDialog>
  );
}
