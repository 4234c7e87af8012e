import { at } from '../../http-api/paths.ts';
import type { Task } from '../../http-api/services.ts';
import { CONNECTION_FLAGS, sendRequest } from '../lib/admin-client.ts';
import type { Command } from '../lib/command.ts';
import { listCommand, onePage } from '../lib/list-command.ts';
import { timeCell } from '../lib/shown-messages.ts';
import { VHOST_FLAG } from '../lib/vhost-option.ts';

export const TASK_COMMANDS: readonly Command[] = [
  listCommand<Task>({
    name: 'tasks list',
    help: 'List the bulk operations that move, replay or delete messages, and their progress',
    flags: [VHOST_FLAG],
    columns: [
      { name: 'id', value: ({ id }) => id },
      { name: 'kind', value: ({ kind }) => kind },
      { name: 'vhost', value: ({ vhost }) => vhost, isDetail: true },
      { name: 'queue', value: ({ queue }) => queue },
      { name: 'to', value: ({ to }) => to },
      { name: 'user', value: ({ user }) => user, isDetail: true },
      { name: 'state', value: ({ state }) => state },
      { name: 'done', value: ({ done }) => done },
      { name: 'total', value: ({ total }) => total },
      { name: 'node', value: ({ node }) => node },
      { name: 'started', value: task => timeCell(task.started_at) },
      { name: 'ended', value: task => timeCell(task.ended_at), isDetail: true },
      { name: 'reason', value: ({ reason, remarks }) => [reason ?? [], remarks].flat().join('; ') || undefined },
    ],
    order: ['started', 'id'],
    pages: (client, { flags }) =>
      onePage(client.api('GET', 'warren/jobs'), ({ vhost }) => vhost === (flags.get('vhost') ?? vhost)),
  }),
  {
    name: 'tasks stop',
    positionals: [{ name: 'ID', count: 'one' }],
    flags: CONNECTION_FLAGS,
    help: 'Stop a bulk operation, or remove one that has ended from the list',
    run: ({ positionals: [id], flags }) => sendRequest(flags, 'DELETE', at('warren/jobs/:id', id!)),
  },
];
