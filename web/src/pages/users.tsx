import { useState } from 'preact/hooks';
import type { UserRow } from '../../../src/http-api/access.ts';
import { at, putNew } from '../lib/api.ts';
import { usePolled } from '../lib/polled.ts';
import { go, href } from '../lib/route.ts';
import { CsvButton, everyRow } from '../parts/csv-button.tsx';
import { FormDialog } from '../parts/dialog.tsx';
import { ChoiceField, NameField, TextField } from '../parts/fields.tsx';
import { Filter, NothingFound, useListQuery } from '../parts/filter.tsx';
import { say } from '../parts/notices.tsx';
import { useServerRows } from '../parts/server-rows.ts';
import { Heading, Mark, Outdated, Page, Waiting } from '../parts/small.tsx';
import { type Column, Table } from '../parts/table.tsx';
import { usePickedVhost, useVhosts } from '../parts/vhosts.tsx';
import { PRESETS, type Preset } from './user/presets.ts';
import { TagChoice } from './user/records.tsx';

export function UsersPage() {
  const { name: part, order, setOrder } = useListQuery({ sort: 'name', isReverse: false });
  const rows = useServerRows('users', { name: part, order });
  const { data: permissions } = usePolled('permissions');
  const [isMaking, setMaking] = useState(false);
  const vhostsOf = (name: string): readonly string[] | undefined =>
    permissions?.filter(({ user }) => user === name).map(({ vhost }) => vhost);
  const columns: readonly Column<UserRow>[] = [
    {
      title: 'Name',
      sort: 'name',
      value: ({ name }) => name,
      cell: ({ name }) => <a href={href(['users', name])}>{name}</a>,
    },
    {
      title: 'Tags',
      width: 190,
      value: ({ tags }) => tags.join(', '),
      cell: ({ tags }) => tags.map(tag => <Mark key={tag}>{tag}</Mark>),
    },
    {
      title: 'Virtual hosts',
      from: 520,
      value: ({ name }) => vhostsOf(name)?.join(', '),
      cell: ({ name }) => {
        const vhosts = vhostsOf(name);
        if (vhosts?.length === 0) return <span class="nothing">no virtual host</span>;
        return vhosts?.join(', ');
      },
    },
    {
      title: 'Password',
      width: 110,
      from: 700,
      value: ({ password_hash: hash }) => (hash === '' ? 'none' : 'set'),
      cell: ({ password_hash: hash }) => (hash === '' ? <span class="nothing">none</span> : 'set'),
    },
  ];
  return (
    <Page isFull>
      <Heading title="Users">
        <Filter label="Filter by name" />
        <CsvButton name="users" columns={columns} rows={() => everyRow('users', { name: part, order })} />
        <button type="button" class="primary" onClick={() => setMaking(true)}>
          New user
        </button>
      </Heading>
      {rows.count === undefined ? <Waiting error={rows.error} /> : <Outdated error={rows.error} />}
      <Table
        label="Users"
        columns={columns}
        rows={rows}
        keyOf={({ name }) => name}
        order={order}
        onOrder={setOrder}
        empty={<NothingFound what="user" filter={part} />}
      />
      {isMaking && <NewUser onClose={() => setMaking(false)} onDone={rows.reload} />}
    </Page>
  );
}

function NewUser({ onClose, onDone }: { readonly onClose: () => void; readonly onDone: () => void }) {
  const vhosts = useVhosts();
  const [name, setName] = useState('');
  const [password, setPassword] = useState('');
  const [preset, setPreset] = useState<Preset>('all');
  const [vhost, setVhost] = usePickedVhost();
  const [tags, setTags] = useState<readonly string[]>([]);
  const run = async (): Promise<void> => {
    const { patterns, tags: needed } = PRESETS[preset];
    const user = { password, tags: [...new Set([...tags, ...needed])], permissions: { [vhost]: patterns } };
    await putNew(`a user called ${name}`, at('users/:user', name), user);
    onDone();
    say(`Created ${name}.`);
    go(['users', name]);
  };
  return (
    <FormDialog title="New user" action="Create" run={run} onClose={onClose}>
      <NameField label="Name" value={name} onChange={setName} isRequired hasFocus />
      <TextField
        label="Password"
        type="password"
        value={password}
        onChange={setPassword}
        autoComplete="new-password"
        isRequired
      />
      <ChoiceField
        label="Permissions"
        value={preset}
        onChange={value => setPreset(value as Preset)}
        options={Object.entries(PRESETS).map(([key, { title }]) => [key, title])}
        hint="You can set other permissions on the user's page."
      />
      {vhosts.length > 1 && (
        <ChoiceField label="Virtual host" value={vhost} onChange={setVhost} options={vhosts.map(one => [one, one])} />
      )}
      <TagChoice tags={tags} onChange={setTags} />
    </FormDialog>
  );
}
