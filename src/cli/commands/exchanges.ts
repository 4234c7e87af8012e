import type { ListedRows } from '../../http-api/command-line.ts';
import type { Command } from '../lib/command.ts';
import { listCommand } from '../lib/list-command.ts';
import { fieldColumns, pagesOf } from '../lib/node-lists.ts';
import { VHOST_FLAG } from '../lib/vhost-option.ts';
import { EXCHANGE_CHANGE_COMMANDS } from './exchanges-changes.ts';

export const EXCHANGE_COMMANDS: readonly Command[] = [
  listCommand<ListedRows['exchanges']>({
    name: 'exchanges list',
    help: 'List exchanges',
    flags: [VHOST_FLAG],
    columns: [
      ...fieldColumns('vhost', 'name', 'type', 'durable', 'autoDelete', 'internal'),
      { name: 'arguments', value: row => ({ json: row.arguments }) },
      { name: 'policy', value: ({ policy }) => policy, isDetail: true },
    ],
    order: ['vhost', 'name'],
    pages: pagesOf('exchanges'),
  }),
  ...EXCHANGE_CHANGE_COMMANDS,
];
