import type { ListedRows } from '../../http-api/command-line.ts';
import { at } from '../../http-api/paths.ts';
import { splitNames } from '../../lib/typed-values.ts';
import { WrongInput } from '../../node/config/text-input.ts';
import { CONNECTION_FLAGS, sendRequest, withAdmin } from '../lib/admin-client.ts';
import type { FlagSpec } from '../lib/arguments.ts';
import { changeCommand, sendChange } from '../lib/change-command.ts';
import { type Command, EXIT_OK } from '../lib/command.ts';
import { DELETION_FLAGS, deleteWithMessages } from '../lib/deletion.ts';
import { listCommand } from '../lib/list-command.ts';
import { fieldColumns, pagesOf } from '../lib/node-lists.ts';

const FLAGS: readonly FlagSpec[] = [
  { name: 'description', value: 'TEXT', help: 'description' },
  { name: 'tags', value: 'TAG,...', help: 'tags' },
];

function put(vhost: string, flags: ReadonlyMap<string, string>, mustBeNew: boolean) {
  const tags = flags.has('tags') ? splitNames(flags.get('tags')!) : undefined;
  return { kind: 'vhost', vhost, mustBeNew, description: flags.get('description'), tags } as const;
}

const protectCommand = (word: string, method: 'POST' | 'DELETE', help: string): Command => ({
  name: `vhosts ${word}`,
  positionals: [{ name: 'NAME', count: 'one' }],
  flags: CONNECTION_FLAGS,
  help,
  run: ({ positionals: [name], flags }) => sendRequest(flags, method, at('vhosts/:vhost/deletion/protection', name!)),
});

export const VHOST_COMMANDS: readonly Command[] = [
  listCommand<ListedRows['vhosts']>({
    name: 'vhosts list',
    help: 'List virtual hosts',
    columns: [
      ...fieldColumns('name', 'description', 'tags', 'maxConnections', 'maxQueues'),
      { name: 'state', value: ({ isLeaving }) => (isLeaving ? 'being deleted' : 'running') },
    ],
    order: ['name'],
    pages: pagesOf('vhosts'),
  }),
  changeCommand({
    name: 'vhosts add',
    positionals: [{ name: 'NAME', count: 'one' }],
    flags: FLAGS,
    help: 'Add a virtual host; use warren permissions set to give users access',
    change: ({ positionals: [name], flags }) => put(name!, flags, true),
  }),
  changeCommand({
    name: 'vhosts set',
    positionals: [{ name: 'NAME', count: 'one' }],
    flags: FLAGS,
    help: 'Change the description or tags of a virtual host',
    change: ({ positionals: [name], flags }) => {
      if (flags.has('description') || flags.has('tags')) return put(name!, flags, false);
      throw new WrongInput('warren vhosts set needs --description or --tags');
    },
  }),
  protectCommand('protect', 'POST', 'Protect a virtual host from deletion'),
  protectCommand('unprotect', 'DELETE', 'Lift the protection of a virtual host from deletion'),
  {
    name: 'vhosts delete',
    positionals: [{ name: 'NAME', count: 'one' }],
    flags: [...DELETION_FLAGS, ...CONNECTION_FLAGS],
    help: 'Delete a virtual host with its queues, messages, exchanges and permissions; its connections are closed',
    details: 'The command returns when everything is deleted.',
    run: ({ positionals: [name], flags }) =>
      withAdmin(flags, client =>
        deleteWithMessages(flags, {
          what: `virtual host '${name}'`,
          dryRun: () => client.api('GET', at('warren/vhosts/:vhost/removal', name!)),
          remove: shown => sendChange(client, { kind: 'delete-vhost', vhost: name!, shown }).then(() => EXIT_OK),
        }),
      ),
  },
];
