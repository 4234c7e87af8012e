import { useState } from 'preact/hooks';
import type { UserRow } from '../../../src/http-api/access.ts';
import { api, at } from '../lib/api.ts';
import { plural } from '../lib/format.ts';
import { usePolled } from '../lib/polled.ts';
import { go, href } from '../lib/route.ts';
import { isAdministrator, useUser } from '../lib/user.ts';
import { FormDialog } from '../parts/dialog.tsx';
import { TextField, Tick } from '../parts/fields.tsx';
import { say } from '../parts/notices.tsx';
import { useRowCount } from '../parts/removal.tsx';
import { Heading, Mark, Outdated, Page, Waiting } from '../parts/small.tsx';
import { Permissions, TopicPermissions } from './user/permissions.tsx';
import { TagChoice } from './user/records.tsx';

const LIMITS = [
  ['max-connections', 'Maximum connections'],
  ['max-channels', 'Maximum channels'],
] as const;

type Opened = 'password' | 'change' | 'delete';

export function UserPage({ name }: { readonly name: string }) {
  const { data: user, error, reload } = usePolled(at('users/:user', name));
  const [opened, setOpened] = useState<Opened | undefined>();
  const title = (
    <>
      <small>
        <a href={href(['users'])}>Users</a> /{' '}
      </small>
      {name}
    </>
  );
  if (user === undefined || error?.status === 404) {
    return (
      <Page>
        <Heading title={title} />
        {error?.status === 404 ? <p class="empty">This user does not exist.</p> : <Waiting error={error} />}
      </Page>
    );
  }
  const dialog = { user, onClose: () => setOpened(undefined), onDone: reload };
  return (
    <Page>
      <Heading title={title} note={user.tags.map(tag => <Mark key={tag}>{tag}</Mark>)}>
        <button type="button" onClick={() => setOpened('password')}>
          Set password…
        </button>
        <button type="button" onClick={() => setOpened('change')}>
          Tags and limits…
        </button>
        <button type="button" onClick={() => setOpened('delete')}>
          Delete…
        </button>
      </Heading>
      <Outdated error={error} />
      {user.password_hash === '' && (
        <p class="warning">Without a password, this user can log in only with a certificate.</p>
      )}
      <Permissions user={name} />
      <TopicPermissions user={name} />
      {opened === 'password' && <SetPassword {...dialog} />}
      {opened === 'change' && <ChangeUser {...dialog} />}
      {opened === 'delete' && <DeleteUser {...dialog} />}
    </Page>
  );
}

const LAST =
  'You are the only administrator with a password: create another one first, or no user can be changed any more.';

/** Whether this user is the last one who can administer the cluster. */
function useIsLastAdministrator({ name, tags }: UserRow): boolean {
  const asker = useUser();
  const { data: users = [] } = usePolled('users?columns=name,tags,password_hash');
  const isOther = (other: UserRow): boolean =>
    other.name !== name && isAdministrator(other) && other.password_hash !== '';
  return tags.includes('administrator') && asker.name === name && !users.some(isOther);
}

interface ActionProps {
  readonly user: UserRow;
  readonly onClose: () => void;
  readonly onDone: () => void;
}

function SetPassword({ user: { name, tags }, onClose, onDone }: ActionProps) {
  const [password, setPassword] = useState('');
  const [isClosing, setClosing] = useState(false);
  const connections = at('connections/username/:user', name);
  const open = useRowCount(connections, '');
  const isOwn = useUser().name === name;
  const run = async (): Promise<void> => {
    const close = () => api('DELETE', connections);
    // A user's own new password ends the session. For other users it comes first, so that no client reconnects with the old one.
    if (isClosing && isOwn) await close();
    await api('PUT', at('users/:user', name), { tags, password });
    if (isClosing && !isOwn) await close();
    onDone();
    say(`${name} has a new password.${isClosing ? ' Its connections were closed.' : ''}`);
  };
  return (
    <FormDialog title={`New password for ${name}`} action="Set the password" run={run} onClose={onClose}>
      <TextField
        label="Password"
        type="password"
        value={password}
        onChange={setPassword}
        autoComplete="new-password"
        isRequired
        hasFocus
      />
      <p>
        Open connections stay logged in with the old password.
        {open !== undefined && ` The user has ${open === 0 ? 'none' : plural(open, 'connection')} now.`}
      </p>
      <Tick label={`Close the connections of ${name}`} isOn={isClosing} onChange={setClosing} />
      {isClosing && isOwn && (
        <p class="warning">
          They are closed first, because your own session ends with the change. A client that reconnects at once can
          stay.
        </p>
      )}
    </FormDialog>
  );
}

function ChangeUser({ user, onClose, onDone }: ActionProps) {
  const { name, password_hash, hashing_algorithm } = user;
  const [tags, setTags] = useState(user.tags);
  const isLast = useIsLastAdministrator(user) && !tags.includes('administrator');
  const [limits, setLimits] = useState<Readonly<Record<string, string>>>(() =>
    Object.fromEntries(LIMITS.map(([limit]) => [limit, String(user.limits[limit] ?? '')])),
  );
  const run = async (): Promise<void> => {
    // The password would be deleted if the request had no hash.
    await api('PUT', at('users/:user', name), { tags, password_hash, hashing_algorithm });
    for (const [limit] of LIMITS) {
      if (limits[limit] === String(user.limits[limit] ?? '')) continue;
      if (limits[limit] === '') await api('DELETE', at('user-limits/:user/:limit', name, limit));
      else await api('PUT', at('user-limits/:user/:limit', name, limit), { value: Number(limits[limit]) });
    }
    onDone();
    say(`Changed ${name}.`);
  };
  return (
    <FormDialog title={`Change ${name}`} action="Save" isReady={!isLast} run={run} onClose={onClose}>
      <TagChoice tags={tags} onChange={setTags} />
      {isLast && <p class="warning">{LAST}</p>}
      <div class="pair">
        {LIMITS.map(([limit, title]) => (
          <TextField
            key={limit}
            label={title}
            type="number"
            min={0}
            value={limits[limit]!}
            onChange={value => setLimits({ ...limits, [limit]: value })}
            placeholder="no limit"
          />
        ))}
      </div>
    </FormDialog>
  );
}

function DeleteUser({ user, onClose }: ActionProps) {
  const { name } = user;
  const isLast = useIsLastAdministrator(user);
  const run = async (): Promise<void> => {
    await api('DELETE', at('users/:user', name));
    say(`Deleted ${name}.`);
    go(['users']);
  };
  return (
    <FormDialog
      title={`Delete ${name}?`}
      action="Delete the user"
      isDangerous
      isReady={!isLast}
      run={run}
      onClose={onClose}
    >
      <p>
        Applications that log in as <b>{name}</b> lose their connections. The permissions are deleted with the user.
      </p>
      {isLast && <p class="warning">{LAST}</p>}
    </FormDialog>
  );
}
