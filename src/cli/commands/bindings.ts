import type { ListedRows } from '../../http-api/command-line.ts';
import type { Command } from '../lib/command.ts';
import { listCommand } from '../lib/list-command.ts';
import { fieldColumns, pagesOf } from '../lib/node-lists.ts';
import { VHOST_FLAG } from '../lib/vhost-option.ts';
import { BINDING_CHANGE_COMMANDS } from './bindings-changes.ts';

export const BINDING_COMMANDS: readonly Command[] = [
  listCommand<ListedRows['bindings']>({
    name: 'bindings list',
    help: 'List bindings, including those of the default exchange',
    flags: [VHOST_FLAG],
    columns: [
      ...fieldColumns('vhost', 'source', 'destinationType', 'destination', 'routingKey'),
      { name: 'arguments', value: row => ({ json: row.arguments }) },
    ],
    order: ['vhost', 'source', 'destinationType', 'destination', 'routingKey'],
    pages: pagesOf('bindings'),
  }),
  ...BINDING_CHANGE_COMMANDS,
];
