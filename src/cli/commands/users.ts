import type { UserChange } from '../../broker/access/administration.ts';
import type { ExplainedLogin, UserRow } from '../../http-api/access.ts';
import { at } from '../../http-api/paths.ts';
import { printable } from '../../lib/printable.ts';
import { type AdminClient, CONNECTION_FLAGS, withAdmin } from '../lib/admin-client.ts';
import { AdminError } from '../lib/admin-error.ts';
import type { FlagSpec, Given } from '../lib/arguments.ts';
import { changeCommand, sendChange } from '../lib/change-command.ts';
import { type Command, complain, EXIT_ERROR, EXIT_OK, print } from '../lib/command.ts';
import { listCommand, OBJECT_FLAG, onePage } from '../lib/list-command.ts';
import { readNewPassword, readPassword } from '../lib/passwords.ts';
import { PRESETS, type Preset } from '../lib/presets.ts';
import { type Column, objectJson, textTable } from '../lib/table.ts';
import { tagsIn } from '../lib/tags.ts';
import { vhostIn } from '../lib/vhost-option.ts';

const PASSWORD_FLAGS: readonly FlagSpec[] = [
  { name: 'password-hash', value: 'HASH', help: "password hash in RabbitMQ's format, instead of a password" },
  { name: 'hashing', value: 'ALGORITHM', help: 'algorithm of the hash: sha256 (default), sha512 or md5' },
  { name: 'no-password', help: 'the user cannot log in with a password' },
];
const TAGS_FLAG: FlagSpec = {
  name: 'tags',
  value: 'TAG,...',
  help: 'tags of the user: administrator, monitoring, ...',
};
const PASSWORD_DETAILS =
  'Other users may see a password in the command line. Without a password there, the command asks for it, or reads the ' +
  'first line of standard input.';

const PRESET_FLAGS: readonly FlagSpec[] = [
  {
    name: 'preset',
    value: Object.keys(PRESETS).join('|'),
    help: 'permissions in a virtual host: see messages in the web UI, consume and purge, publish, run Celery, or everything',
  },
  { name: 'vhost', value: 'VHOST', help: 'with --preset: this virtual host (default: /)' },
];

/** Returns the new password or hash from the options, the command line, or standard input. Throws if they are invalid. */
async function secretOf(user: string, { positionals, flags }: Given): Promise<UserChange['password']> {
  const hash = flags.get('password-hash');
  const given = [positionals[1], hash, flags.get('no-password')].filter(value => value !== undefined);
  if (given.length > 1) throw new AdminError('a password, --password-hash and --no-password exclude each other');
  if (hash === undefined && flags.has('hashing')) throw new AdminError('--hashing needs --password-hash');
  if (flags.has('no-password')) return 'none';
  if (hash !== undefined) {
    const hashing = flags.get('hashing') ?? 'sha256';
    if (hashing !== 'sha256' && hashing !== 'sha512' && hashing !== 'md5')
      throw new AdminError(`--hashing is "${hashing}"; it must be sha256, sha512 or md5`);
    return { hashing: `rabbit_password_hashing_${hashing}`, hash };
  }
  const clear = positionals[1] ?? (await readNewPassword(user));
  if (clear === undefined) throw new AdminError('the two passwords differ');
  if (clear === '') throw new AdminError(`the password of ${user} is empty; --no-password makes a user without one`);
  return { clear };
}

async function addUser(given: Given): Promise<number> {
  const { flags } = given;
  const name = flags.get('preset');
  if (name !== undefined && !Object.hasOwn(PRESETS, name)) {
    return complain(`--preset is "${name}"; it must be ${Object.keys(PRESETS).join(', ')}`);
  }
  if (name === undefined && flags.has('vhost')) return complain('--vhost needs --preset');
  const preset = name === undefined ? undefined : PRESETS[name as keyof typeof PRESETS];
  return putSecret(given, true, tagsIn([flags.get('tags') ?? '', ...(preset?.tags ?? [])]), preset);
}

async function putSecret(
  given: Given,
  mustBeNew: boolean,
  tags: readonly string[] | undefined,
  preset?: Preset,
): Promise<number> {
  const name = given.positionals[0]!;
  const password = await secretOf(name, given);
  return withAdmin(given.flags, async client => {
    await sendChange(client, { kind: 'user', user: name, mustBeNew, password, tags });
    if (preset) await permitOrDelete(client, name, vhostIn(given.flags), preset);
    return EXIT_OK;
  });
}

/** A new user without its permissions is deleted again, so that the command can be repeated. */
async function permitOrDelete(client: AdminClient, user: string, vhost: string, { patterns }: Preset): Promise<void> {
  try {
    await sendChange(client, { kind: 'permissions', user, vhost, ...patterns });
  } catch (error) {
    await sendChange(client, { kind: 'delete-user', user }).catch((failure: Error) =>
      complain(`user ${user} may exist without permissions; use warren users delete (${failure.message})`),
    );
    throw error;
  }
}

const STEP_COLUMNS: readonly Column<
  ExplainedLogin['methods'][number]['steps'][number] & { readonly method: string }
>[] = [
  { name: 'method', value: ({ method }) => method },
  { name: 'step', value: ({ name }) => name },
  { name: 'result', value: ({ result }) => result },
  { name: 'ok', value: ({ right }) => (right ? 'yes' : 'no') },
];
const PERMISSION_COLUMNS: readonly Column<ExplainedLogin['permissions'][number]>[] = (
  ['vhost', 'configure', 'write', 'read', 'user'] as const
).map(name => ({ name: name === 'user' ? 'from user' : name, value: row => row[name] }));

async function explainLogin({ positionals: [name], flags }: Given): Promise<number> {
  const password = flags.has('check-password') ? await readPassword(`Password of ${name}: `) : undefined;
  return withAdmin(flags, async client => {
    const answer = await client.api('POST', at('warren/users/:user/explain', name!), { password });
    const { methods, tags, permissions } = answer;
    const isLetIn = methods.some(({ steps }) => steps.every(({ right }) => right));
    if (flags.has('json')) print(objectJson(answer));
    else {
      const rows = methods.flatMap(({ method, steps }) => steps.map(step => ({ method, ...step })));
      const withTags = tags.length === 0 ? 'without tags' : `with the tags ${tags.join(', ')}`;
      const verdict = isLetIn ? `${name} can log in, ${withTags}` : `${name} cannot log in`;
      const table = permissions.length === 0 ? 'no permissions' : textTable(PERMISSION_COLUMNS, permissions);
      print(`${textTable(STEP_COLUMNS, rows)}\n\n${printable(verdict)}\n${isLetIn ? `\n${table}\n` : ''}`);
    }
    return isLetIn ? EXIT_OK : EXIT_ERROR;
  });
}

export const USER_COMMANDS: readonly Command[] = [
  listCommand<UserRow>({
    name: 'users list',
    help: 'List users',
    columns: [
      { name: 'name', value: ({ name }) => name },
      { name: 'tags', value: ({ tags }) => tags },
      { name: 'hasPassword', value: row => row.password_hash !== '' },
      { name: 'maxConnections', value: ({ limits }) => limits['max-connections'] },
      { name: 'maxChannels', value: ({ limits }) => limits['max-channels'] },
    ],
    order: ['name'],
    pages: client => onePage(client.api('GET', 'users')),
  }),
  {
    name: 'users explain',
    positionals: [{ name: 'NAME', count: 'one' }],
    flags: [
      { name: 'check-password', help: 'also check a password: it is asked for, or read from standard input' },
      OBJECT_FLAG,
      ...CONNECTION_FLAGS,
    ],
    help: 'Show each step of a login, and the permissions of the user',
    details:
      'The command works for stored users and for those of a directory (LDAP). Use "token explain" for tokens. The exit code is 1 if the user cannot log in.',
    run: explainLogin,
  },
  {
    name: 'users add',
    positionals: [
      { name: 'NAME', count: 'one' },
      { name: 'PASSWORD', count: 'maybe' },
    ],
    flags: [...PASSWORD_FLAGS, TAGS_FLAG, ...PRESET_FLAGS, ...CONNECTION_FLAGS],
    help: 'Add a user; use --preset or warren permissions set to give it access to a virtual host',
    details: PASSWORD_DETAILS,
    run: addUser,
  },
  changeCommand({
    name: 'users delete',
    positionals: [{ name: 'NAME', count: 'one' }],
    help: 'Delete a user and its permissions; its connections are closed',
    change: ({ positionals: [name] }) => ({ kind: 'delete-user', user: name! }),
  }),
  {
    name: 'users change-password',
    positionals: [
      { name: 'NAME', count: 'one' },
      { name: 'PASSWORD', count: 'maybe' },
    ],
    flags: [...PASSWORD_FLAGS, ...CONNECTION_FLAGS],
    help: 'Change the password of a user; its connections stay open',
    details: PASSWORD_DETAILS,
    run: given => putSecret(given, false, undefined),
  },
  changeCommand({
    name: 'users clear-password',
    positionals: [{ name: 'NAME', count: 'one' }],
    help: 'Remove the password of a user, who can then no longer log in with one',
    change: ({ positionals: [name] }) => ({ kind: 'user', user: name!, password: 'none' }),
  }),
  changeCommand({
    name: 'users set-tags',
    positionals: [
      { name: 'NAME', count: 'one' },
      { name: 'TAG', count: 'many' },
    ],
    help: 'Replace the tags of a user',
    details: 'The tag administrator permits all commands, and monitoring the lists of clients and queues.',
    change: ({ positionals: [name, ...tags] }) => ({ kind: 'user', user: name!, tags: tagsIn(tags) }),
  }),
];
