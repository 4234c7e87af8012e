import type { ListedRows } from '../../http-api/command-line.ts';
import type { Command } from '../lib/command.ts';
import { listCommand } from '../lib/list-command.ts';
import { fieldColumns, pagesOf } from '../lib/node-lists.ts';
import { VHOST_FLAG } from '../lib/vhost-option.ts';

export const CONSUMER_COMMANDS: readonly Command[] = [
  listCommand<ListedRows['consumers']>({
    name: 'consumers list',
    help: 'List the consumers of all channels',
    details:
      '"heldSeconds" is the age of the oldest unacknowledged message of the consumer. "succeeded" counts the messages that it has acknowledged, and "failed" those that it has returned or rejected. "client" is the name that the client has given to its connection.',
    flags: [VHOST_FLAG],
    columns: [
      ...fieldColumns('vhost', 'queue', 'tag', 'connection', 'channel', 'ackRequired', 'prefetch', 'unacked'),
      { name: 'heldSeconds', value: ({ heldForMs: ms }) => (ms === undefined ? undefined : Math.floor(ms / 1_000)) },
      ...fieldColumns('exclusive', 'active'),
      { name: 'arguments', value: row => ({ json: row.arguments }) },
      ...fieldColumns('succeeded', 'failed'),
      { name: 'client', value: ({ clientName }) => clientName },
    ],
    order: ['vhost', 'queue', 'tag'],
    pages: pagesOf('consumers'),
  }),
];
