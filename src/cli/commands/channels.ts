import type { ListedRows } from '../../http-api/command-line.ts';
import type { Command } from '../lib/command.ts';
import { listCommand } from '../lib/list-command.ts';
import { fieldColumns, pagesOf } from '../lib/node-lists.ts';
import { VHOST_FLAG } from '../lib/vhost-option.ts';

export const CHANNEL_COMMANDS: readonly Command[] = [
  listCommand<ListedRows['channels']>({
    name: 'channels list',
    help: 'List the channels of all connections',
    flags: [VHOST_FLAG],
    columns: fieldColumns(
      'connection',
      'number',
      'node',
      'user',
      'vhost',
      'consumers',
      'unacked',
      'unconfirmed',
      'prefetch',
      'globalPrefetch',
    ),
    order: ['node', 'connection', 'number'],
    pages: pagesOf('channels'),
  }),
];
