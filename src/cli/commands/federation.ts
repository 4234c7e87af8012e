import { at } from '../../http-api/paths.ts';
import type { FederationLink } from '../../http-api/services.ts';
import { CONNECTION_FLAGS, sendRequest } from '../lib/admin-client.ts';
import type { Command } from '../lib/command.ts';
import { listCommand, onePage } from '../lib/list-command.ts';
import { IN_VHOST, listPath, VHOST_FLAG, vhostIn } from '../lib/vhost-option.ts';

/** Returns a command for all links of an upstream. */
const changeCommand = (word: string, help: string, change: 'pause' | 'resume'): Command => ({
  name: `federation ${word}`,
  positionals: [{ name: 'UPSTREAM', count: 'one' }],
  flags: [IN_VHOST, ...CONNECTION_FLAGS],
  help,
  run: ({ positionals: [name], flags }) =>
    sendRequest(flags, 'PUT', at(`federation-upstreams/vhost/:vhost/:name/${change}`, vhostIn(flags), name!)),
});

export const FEDERATION_COMMANDS: readonly Command[] = [
  listCommand<FederationLink>({
    name: 'federation list',
    help: 'List links to other clusters and their states',
    details: 'Upstreams are parameters, and policies name them: see docs/operate/federation.md.',
    flags: [VHOST_FLAG],
    columns: [
      { name: 'vhost', value: ({ vhost }) => vhost },
      { name: 'type', value: ({ type }) => type },
      { name: 'name', value: ({ exchange, queue }) => exchange ?? queue },
      { name: 'upstream', value: ({ upstream }) => upstream },
      { name: 'status', value: ({ status }) => status },
      { name: 'node', value: ({ node }) => node },
      { name: 'uri', value: ({ uri }) => uri },
      { name: 'last_message', value: ({ last_message: last }) => last },
      { name: 'waiting', value: ({ messages_waiting: waiting }) => waiting },
      { name: 'received', value: ({ messages_received: received }) => received },
      { name: 'reason', value: ({ error }) => error },
    ],
    order: ['vhost', 'type', 'name', 'upstream'],
    pages: (client, { flags }) => onePage(client.api('GET', listPath('federation-links', flags))),
  }),
  changeCommand('pause', 'Stop the links of an upstream until it is resumed', 'pause'),
  changeCommand('resume', 'Start the links of an upstream that was paused, stored or imported', 'resume'),
  changeCommand('restart', 'Restart the links of an upstream', 'resume'),
];
