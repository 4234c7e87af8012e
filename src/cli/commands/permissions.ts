import type { FlagSpec, Given } from '../lib/arguments.ts';
import { changeCommand } from '../lib/change-command.ts';
import type { Command } from '../lib/command.ts';
import { listCommand, onePage } from '../lib/list-command.ts';
import { fieldColumns } from '../lib/node-lists.ts';
import { IN_VHOST, VHOST_FLAG, vhostIn } from '../lib/vhost-option.ts';

export const OF_USER: FlagSpec = { name: 'of', value: 'USER', help: 'only of this user' };
export const PATTERNS =
  'Patterns are regular expressions that match any part of a name; an empty pattern allows nothing. To use a pattern that begins ' +
  'with a hyphen, write -- before it.';

interface UserInVhost {
  readonly user: string;
  readonly vhost: string;
}

export const isWanted =
  ({ flags }: Given) =>
  ({ user, vhost }: UserInVhost): boolean =>
    user === (flags.get('of') ?? user) && vhost === (flags.get('vhost') ?? vhost);

export const PERMISSION_COMMANDS: readonly Command[] = [
  listCommand<Readonly<Record<'user' | 'vhost' | 'configure' | 'write' | 'read', string>>>({
    name: 'permissions list',
    help: 'List the permissions to configure, write and read',
    flags: [VHOST_FLAG, OF_USER],
    columns: fieldColumns('user', 'vhost', 'configure', 'write', 'read'),
    order: ['user', 'vhost'],
    pages: (client, given) => onePage(client.api('GET', 'permissions'), isWanted(given)),
  }),
  changeCommand({
    name: 'permissions set',
    positionals: [
      { name: 'USER', count: 'one' },
      { name: 'CONFIGURE', count: 'one' },
      { name: 'WRITE', count: 'one' },
      { name: 'READ', count: 'one' },
    ],
    flags: [IN_VHOST],
    help: 'Set the permissions of a user in a virtual host',
    details: PATTERNS,
    change: ({ positionals: [user, configure, write, read], flags }) => ({
      kind: 'permissions',
      user: user!,
      vhost: vhostIn(flags),
      configure: configure!,
      write: write!,
      read: read!,
    }),
  }),
  changeCommand({
    name: 'permissions clear',
    positionals: [{ name: 'USER', count: 'one' }],
    flags: [IN_VHOST],
    help: 'Remove the permissions of a user in a virtual host',
    change: ({ positionals: [user], flags }) => ({ kind: 'clear-permissions', user: user!, vhost: vhostIn(flags) }),
  }),
];
