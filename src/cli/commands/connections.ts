import type { ListedRows } from '../../http-api/command-line.ts';
import { at } from '../../http-api/paths.ts';
import { CONNECTION_FLAGS, withAdmin } from '../lib/admin-client.ts';
import { sendChange } from '../lib/change-command.ts';
import { type Command, complain, EXIT_OK } from '../lib/command.ts';
import { durationMs } from '../lib/duration.ts';
import { listCommand } from '../lib/list-command.ts';
import { fieldColumns, pagesOf } from '../lib/node-lists.ts';
import { VHOST_FLAG } from '../lib/vhost-option.ts';

export const CONNECTION_COMMANDS: readonly Command[] = [
  listCommand<ListedRows['connections']>({
    name: 'connections list',
    help: 'List the client connections to all nodes',
    flags: [VHOST_FLAG],
    columns: [
      ...fieldColumns('id', 'node', 'user', 'vhost', 'peerAddress', 'protocol', 'clientName', 'product', 'version'),
      { name: 'platform', value: ({ platform }) => platform, isDetail: true },
      ...fieldColumns('state', 'channels'),
      { name: 'heartbeatSeconds', value: ({ heartbeatSeconds }) => heartbeatSeconds, isDetail: true },
      { name: 'channelMax', value: ({ channelMax }) => channelMax, isDetail: true },
      { name: 'frameMax', value: ({ frameMax }) => frameMax, isDetail: true },
      { name: 'since', value: ({ connectedAtMs }) => new Date(connectedAtMs).toISOString() },
    ],
    order: ['node', 'since', 'id'],
    pages: pagesOf('connections'),
  }),
  {
    name: 'connections close',
    positionals: [{ name: 'ID', count: 'one' }],
    flags: [
      { name: 'reason', value: 'TEXT', help: 'reason that is sent to the client' },
      {
        name: 'rest',
        value: 'TIME',
        help: 'suspend the client: after it has reconnected, it gets no messages for this time, such as 10m',
      },
      ...CONNECTION_FLAGS,
    ],
    help: 'Close a client connection to any node',
    details:
      'The client receives 320 CONNECTION_FORCED and the reason. warren connections list shows the ids. --rest has no effect if another connection has the same name, user and host; --rest 0 ends a suspension.',
    run: ({ positionals: [id], flags }) =>
      withAdmin(flags, async client => {
        if (flags.has('rest')) {
          const seconds = Math.ceil(durationMs('rest', flags.get('rest')!) / 1_000);
          const query = new URLSearchParams({ rest: String(seconds), reason: flags.get('reason') ?? '' });
          const path = `${at('connections/:connection', id!)}?${query}` as const;
          const refusal = await client.api('DELETE', path);
          if (refusal !== undefined)
            complain(`the connection is closed, but its client is not suspended: ${refusal.reason}`);
          return EXIT_OK;
        }
        await sendChange(client, { kind: 'close-connection', id: id!, reason: flags.get('reason') ?? '' });
        return EXIT_OK;
      }),
  },
];
