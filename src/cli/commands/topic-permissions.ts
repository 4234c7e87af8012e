import { changeCommand } from '../lib/change-command.ts';
import type { Command } from '../lib/command.ts';
import { listCommand, onePage } from '../lib/list-command.ts';
import { fieldColumns } from '../lib/node-lists.ts';
import { IN_VHOST, VHOST_FLAG, vhostIn } from '../lib/vhost-option.ts';
import { isWanted, OF_USER, PATTERNS } from './permissions.ts';

export const TOPIC_PERMISSION_COMMANDS: readonly Command[] = [
  listCommand<Readonly<Record<'user' | 'vhost' | 'exchange' | 'write' | 'read', string>>>({
    name: 'topic-permissions list',
    help: 'List topic permissions',
    flags: [VHOST_FLAG, OF_USER],
    columns: fieldColumns('user', 'vhost', 'exchange', 'write', 'read'),
    order: ['user', 'vhost', 'exchange'],
    pages: (client, given) => onePage(client.api('GET', 'topic-permissions'), isWanted(given)),
  }),
  changeCommand({
    name: 'topic-permissions set',
    positionals: [
      { name: 'USER', count: 'one' },
      { name: 'EXCHANGE', count: 'one' },
      { name: 'WRITE', count: 'one' },
      { name: 'READ', count: 'one' },
    ],
    flags: [IN_VHOST],
    help: 'Limit the routing keys with which a user can publish to or bind from a topic exchange',
    details: `${PATTERNS} {username}, {vhost} and {client_id} (MQTT) are replaced by their values.`,
    change: ({ positionals: [user, exchange, write, read], flags }) => ({
      kind: 'topic-permissions',
      user: user!,
      vhost: vhostIn(flags),
      exchange: exchange!,
      write: write!,
      read: read!,
    }),
  }),
  changeCommand({
    name: 'topic-permissions clear',
    positionals: [
      { name: 'USER', count: 'one' },
      { name: 'EXCHANGE', count: 'maybe' },
    ],
    flags: [IN_VHOST],
    help: 'Remove the topic permissions of a user, for one exchange or all',
    change: ({ positionals: [user, exchange], flags }) => ({
      kind: 'clear-topic-permissions',
      user: user!,
      vhost: vhostIn(flags),
      exchange,
    }),
  }),
];
